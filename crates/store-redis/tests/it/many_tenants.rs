//! Indexes and scans with more tenants or nodes than one call reads.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore};
use belfry_core::ports::deliveries::{PlannedNotification, PurgeRequest};
use belfry_core::ports::due::DueQuery;
use belfry_domain::{State, UnixMs};
use belfry_store_contract::fixture::{as_sms, due_in, intent_for, main_lane};
use belfry_store_contract::harness::{Harness, ManualClock, START};
use belfry_store_contract::samples::api_key;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::{RedisServer, unique_instance_id};

fn open_store(server: &RedisServer, clock: &Arc<ManualClock>) -> Arc<RedisStore> {
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let (client, names) = (RedisClient::from_url(&server.url()).unwrap(), KeyNames::new("belfry".into(), 1));
    RedisStore::new(client, names, clocks, Arc::new(NoopHealthListener), unique_instance_id())
}

fn start_node(server: &RedisServer) -> Harness {
    let clock = ManualClock::new();
    Harness::with_store(open_store(server, &clock), &clock)
}

async fn accept_all(node: &Harness, intents: &[PlannedNotification]) {
    for batch in intents.chunks(128) {
        node.store.accept(batch.to_vec()).await.unwrap();
    }
}

/// Returns the tenants that have sent an SMS to the test recipient Ann, in order.
async fn senders_to_ann(node: &Harness) -> Vec<String> {
    node.store.latest_sms_to("ann").await.unwrap().into_iter().map(|(owner, _)| owner.tenant).collect()
}

fn tenant_key(n: i64) -> ApiKey {
    ApiKey { tenant: format!("t{n:05}"), ..api_key(n) }
}

/// Stores API keys as Belfry's first release did, without adding them to the tenant index.
fn create_unindexed_keys(server: &RedisServer, keys: impl IntoIterator<Item = ApiKey>) {
    let existing_count: usize = server.query(&["HLEN", "belfry:{i}:keys"]);
    let (mut store_bodies, mut store_creation_times) = (redis::cmd("HSET"), redis::cmd("ZADD"));
    store_bodies.arg("belfry:{i}:keys");
    store_creation_times.arg("belfry:{i}:keyages");
    for (counter, key) in (existing_count + 1..).zip(keys) {
        store_bodies.arg(&key.id).arg(serde_json::to_string(&key).unwrap());
        store_creation_times.arg(key.created_at.0).arg(format!("{counter:012}{}", key.id));
    }
    for command in [store_bodies, store_creation_times] {
        let _: usize = command.query(&mut server.connection()).unwrap();
    }
}

#[tokio::test]
async fn keys_that_are_missing_from_the_index_are_added_to_it() {
    let server = RedisServer::start_default();
    create_unindexed_keys(&server, (1..=10_000).map(tenant_key));
    let node = start_node(&server);
    let list_tenants = async || -> Vec<String> {
        node.store.list_owners().await.unwrap().into_iter().map(|owner| owner.tenant).collect()
    };
    let expected_tenants =
        |last_tenant: i64| -> Vec<String> { (1..=last_tenant).map(|n| tenant_key(n).tenant).collect() };
    assert_eq!(list_tenants().await, expected_tenants(10_000));

    // The older node's clock is behind, so its key is not among the newest.
    let backdated_key = ApiKey { created_at: UnixMs(START.0 + 9_000), ..tenant_key(10_001) };
    create_unindexed_keys(&server, [backdated_key.clone()]);
    ApiKeyStore::create(&*node.store, tenant_key(10_002)).await.unwrap();
    assert_eq!(node.store.list_key_page(Some("t10001"), None, 10).await.unwrap().keys, [backdated_key]);
    assert_eq!(list_tenants().await, expected_tenants(10_002));
}

#[tokio::test]
async fn an_unreadable_api_key_does_not_prevent_listing_other_tenants() {
    let server = RedisServer::start_default();
    create_unindexed_keys(&server, (1..=3).map(tenant_key));
    let _: usize = server.query(&["HSET", "belfry:{i}:keys", &api_key(2).id, "{"]);
    let owners = start_node(&server).store.list_owners().await.unwrap();
    assert_eq!(owners.into_iter().map(|owner| owner.tenant).collect::<Vec<_>>(), ["t00001", "t00003"]);
}

#[tokio::test]
async fn due_deliveries_of_more_than_a_thousand_tenants_are_counted_and_listed() {
    let server = RedisServer::start_default();
    let node = start_node(&server);
    let intents: Vec<_> = (1..=1_010).map(|n| due_in(intent_for(&node, "k", &format!("t{n}"), 1), n)).collect();
    accept_all(&node, &intents).await;
    node.clock.step(2_000);
    assert_eq!(node.store.queue_depths().await.unwrap().lanes[0].due, 1_010);
    let query = DueQuery { lane: main_lane(), after: UnixMs(START.0 + 1_005), until: node.now(), limit: 10 };
    assert_eq!(node.store.list_earliest_due(query).await.unwrap().len(), 5);
}

#[tokio::test]
async fn every_node_of_a_large_installation_is_listed() {
    let server = RedisServer::start_default();
    for n in 0..300 {
        let _: usize = server.query(&["ZADD", "belfry:{i}:nodes", &START.0.to_string(), &format!("n{n}")]);
    }
    assert_eq!(open_store(&server, &ManualClock::new()).list_nodes().await.unwrap().len(), 300);
}

#[tokio::test]
async fn looking_up_a_phone_number_costs_the_same_however_many_records_exist() {
    let server = RedisServer::start_default();
    let node = start_node(&server);
    let sms = |key: &str, tenant: &str, phone_number: &str| as_sms(intent_for(&node, key, tenant, 1), phone_number);
    // Counts the commands that read records or indexes.
    let lookup_cost = async || {
        let () = server.query(&["CONFIG", "RESETSTAT"]);
        assert_eq!(senders_to_ann(&node).await.len(), 300);
        let stats: String = server.query(&["INFO", "commandstats"]);
        let call_count =
            |name: &str| Some(stats.split(&format!("cmdstat_{name}:")).nth(1)?.split(',').next()?.to_owned());
        ["get", "getrange", "zrange", "zrevrangebylex"].map(call_count)
    };
    let initial_intents: Vec<_> = (0..300).map(|n| sms("k", &format!("t{n}"), "ann")).collect();
    accept_all(&node, &initial_intents).await;
    let initial_cost = lookup_cost().await;
    // Enough SMS to fill more than one epoch (segment) of the search index, half of them to the same number.
    let additional_intents: Vec<_> = (0..4_200).map(|n| sms(&format!("k{n}"), "t0", ["ann", "bob"][n % 2])).collect();
    accept_all(&node, &additional_intents).await;
    assert_eq!(lookup_cost().await, initial_cost);
}

#[tokio::test]
async fn phone_numbers_that_an_older_release_did_not_index_are_found() {
    // What the last release that indexed has noted: nothing, that it got as far as "a", or also a gap before that.
    for noted in [&[][..], &["seen", "1"], &["from", "0", "to", "1", "seen", "1"]] {
        let server = RedisServer::start_default();
        let store = open_store(&server, &ManualClock::new());
        let node = Harness::with_store(store.clone(), &ManualClock::new());
        let sms = |tenant: &str| as_sms(intent_for(&node, "k", tenant, 1), "ann");
        node.create(sms("a")).await;
        let _: usize = server.query(&["COPY", "belfry:{0}:phones", "phones"]);
        // These emails put the two SMS notifications in different epochs of the search index.
        let emails =
            (0..if noted.is_empty() { 4_096 } else { 1 }).map(|n| intent_for(&node, &format!("k{n}"), "mail", 1));
        accept_all(&node, &Vec::from_iter(emails.chain([sms("b")]))).await;
        let _: usize = server.query(&["DEL", "belfry:{0}:phones"]);
        if noted.len() == 2 {
            let () = server.query(&["RENAME", "phones", "belfry:{0}:phones"]);
        }
        if !noted.is_empty() {
            let _: usize = server.query(&[&["HSET", "belfry:{0}:phonegap"], noted].concat());
        }
        store.fence_older_nodes().await.unwrap();
        node.create(sms("c")).await;
        assert_eq!(senders_to_ann(&node).await, ["a", "b", "c"], "{noted:?}");
    }
}

#[tokio::test]
async fn a_purged_sms_leaves_the_phone_index_and_an_older_one_is_still_found() {
    let server = RedisServer::start_default();
    let node = start_node(&server);
    let suppressed_sms = |key: &str, tenant: &str| {
        let mut sms = as_sms(intent_for(&node, key, tenant, 1), "ann");
        (sms.deliveries[0].state, sms.deliveries[0].ended_at) = (State::Suppressed, Some(node.now()));
        sms
    };
    let waiting_sms = as_sms(intent_for(&node, "waiting", "a", 1), "ann");
    accept_all(&node, &[waiting_sms, suppressed_sms("k", "a"), suppressed_sms("k", "b")]).await;
    node.clock.step(1);
    node.store.purge(PurgeRequest { now: node.now(), record_retention: Duration::ZERO, limit: 100 }).await.unwrap();
    assert_eq!(senders_to_ann(&node).await, ["a"]);
    assert_eq!(server.query::<usize>(&["ZCARD", "belfry:{0}:phones"]), 1);
}
