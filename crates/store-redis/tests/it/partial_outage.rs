//! One shard is unavailable while the others work.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::brand::Brand;
use belfry_core::brand::store::BrandStore;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::{Owner, PurgeRequest, RenewResult, SettleRequest, WriteResult};
use belfry_core::ports::records::{CommitResult, Due, RecordWrite, TakeDueRequest, Transaction, WorkQueue};
use belfry_core::ports::topics::SubscriberChanges;
use belfry_domain::{DeliveryId, State, UnixMs};
use belfry_store_contract::fixture::{acme, claim_request, due_in, ended, intent};
use belfry_store_contract::harness::{Harness, ManualClock, START};
use belfry_store_contract::samples::{manual_suppression, workflow_key, workflow_write};
use belfry_store_redis::client::{RedisClient, key_slot};
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::redis::cluster::Cluster;
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;

use crate::script_client::retry_until_ok;

const SHARD_COUNT: u16 = 16;
const INTENT_COUNT: usize = 96;

fn key_names() -> KeyNames {
    KeyNames::new("belfry".into(), SHARD_COUNT)
}

fn harness_for(cluster: &Cluster) -> Harness {
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let store = RedisStore::new(
        RedisClient::from_url(&cluster.url()).unwrap(),
        key_names(),
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    );
    Harness::with_store(store, &clock)
}

/// A manual clock whose monotonic time advances together with its wall time.
struct LinkedClock(Arc<ManualClock>);

#[async_trait]
impl Clock for LinkedClock {
    fn now(&self) -> UnixMs {
        self.0.now()
    }

    fn monotonic(&self) -> MonotonicTime {
        self.0.now().since(START)
    }

    async fn sleep_until(&self, _until: MonotonicTime) {
        panic!("a store must never sleep");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn while_one_shard_migrates_the_others_grant_claims_and_lose_none() {
    let cluster = Cluster::start();
    let harness = harness_for(&cluster);
    let mut all_ids = BTreeSet::new();
    for n in 0..INTENT_COUNT {
        let mut intent = intent(&harness, &format!("k{n}"));
        intent.notification.keep_content_ms = 0;
        all_ids.insert(intent.deliveries[0].id);
        harness.create(intent).await;
    }
    let migrating_shard = key_names().shard_of(&all_ids.first().unwrap().0);
    let (unavailable_ids, available_ids): (BTreeSet<DeliveryId>, BTreeSet<DeliveryId>) =
        all_ids.iter().partition(|id| key_names().shard_of(&id.0) == migrating_shard);
    assert!(!unavailable_ids.is_empty() && !available_ids.is_empty());
    let slot = key_slot(&key_names().sequence(migrating_shard));
    let source_index = cluster.slot_owner(slot);
    let target_index = (source_index + 1) % 3;
    cluster.begin_migration(slot, source_index, target_index);

    let mut claimed_ids = BTreeSet::new();
    for nonce in 0..4 {
        for claim in harness.claim_batch(claim_request(nonce, 100)).await.claims {
            assert!(claimed_ids.insert(claim.delivery.id), "claimed twice");
            harness.settle(&claim, &ended(&harness, &claim.delivery, State::Accepted)).await;
        }
    }
    assert_eq!(claimed_ids, available_ids);
    assert_eq!(harness.store.list_active_claims(100).await.unwrap(), []);
    let purge_request = PurgeRequest { now: harness.now(), record_retention: Duration::from_secs(60), limit: 1_000 };
    assert_eq!(harness.store.purge(purge_request).await.unwrap().contents as usize, available_ids.len());

    while cluster.move_keys(slot, source_index, target_index, 100) > 0 {}
    cluster.finish_migration(slot, source_index, target_index);
    // A node skips an unresponsive shard for a while, measured by its own clock, so use a fresh node.
    let fresh_node = harness_for(&cluster);
    // After a shard changes servers, nothing is claimed until every node has had time to restore its claims.
    assert!(fresh_node.claim_batch(claim_request(9, 100)).await.claims.is_empty());
    fresh_node.clock.step(3_000);
    let remaining_ids: BTreeSet<_> =
        fresh_node.claim_batch(claim_request(10, 100)).await.claims.iter().map(|claim| claim.delivery.id).collect();
    assert_eq!(remaining_ids, unavailable_ids);
}

/// Outcomes are settled and leases renewed wherever possible: one unavailable shard must not make the leases on all
/// other shards expire.
#[tokio::test(flavor = "multi_thread")]
async fn while_one_shard_migrates_the_others_renew_and_settle() {
    let cluster = Cluster::start();
    let harness = harness_for(&cluster);
    for n in 0..INTENT_COUNT {
        harness.create(intent(&harness, &format!("k{n}"))).await;
    }
    let claims = harness.claim_batch(claim_request(1, 100)).await.claims;
    assert_eq!(claims.len(), INTENT_COUNT);
    let migrating_shard = key_names().shard_of(&claims[0].delivery.id.0);
    let is_unavailable = |id: DeliveryId| key_names().shard_of(&id.0) == migrating_shard;
    let slot = key_slot(&key_names().sequence(migrating_shard));
    let source_index = cluster.slot_owner(slot);
    let target_index = (source_index + 1) % 3;
    cluster.begin_migration(slot, source_index, target_index);

    let claim_tokens = || claims.iter().map(|claim| (claim.delivery.id, claim.token)).collect();
    let renew_results: BTreeSet<_> = harness.store.renew(claim_tokens()).await.unwrap().into_iter().collect();
    let available_ids = claims.iter().map(|claim| claim.delivery.id).filter(|id| !is_unavailable(*id));
    assert_eq!(renew_results, available_ids.map(|id| RenewResult { id, is_held: true }).collect());
    let settles: Vec<SettleRequest> = claims
        .iter()
        .map(|claim| SettleRequest::new(ended(&harness, &claim.delivery, State::Accepted), claim.token))
        .collect();
    for (settle, result) in settles.iter().zip(harness.store.settle(settles.clone()).await.unwrap()) {
        assert_eq!(result, if is_unavailable(settle.next.id) { WriteResult::Unavailable } else { WriteResult::Done });
    }

    while cluster.move_keys(slot, source_index, target_index, 100) > 0 {}
    cluster.finish_migration(slot, source_index, target_index);
    for result in harness.store.settle(settles.clone()).await.unwrap() {
        assert_eq!(result, WriteResult::Done);
    }
    assert_eq!(harness.store.list_active_claims(100).await.unwrap(), []);
}

/// A dead server takes down only its own shards. If every node reported itself not ready, a load balancer would route
/// no traffic at all.
#[tokio::test(flavor = "multi_thread")]
async fn slow_a_cluster_missing_one_server_is_ready_and_reports_the_unavailable_shards() {
    let cluster = Cluster::start();
    let harness = harness_for(&cluster);
    assert_eq!(harness.store.probe().await.unwrap(), Vec::<String>::new());
    let is_available = |shard: u16| cluster.slot_owner(key_slot(&key_names().sequence(shard))) != 1;
    cluster.servers[1].signal(Signal::STOP);
    let warnings = harness.store.probe().await.unwrap();
    let unavailable_shards: Vec<String> =
        (0..SHARD_COUNT).filter(|shard| !is_available(*shard)).map(|shard| shard.to_string()).collect();
    assert!(!unavailable_shards.is_empty() && unavailable_shards.len() < usize::from(SHARD_COUNT));
    let reported_shards = warnings[0].strip_prefix("shards ").unwrap().split(" of 16: ").next().unwrap();
    assert_eq!(reported_shards.split(", ").collect::<Vec<_>>(), unavailable_shards, "{warnings:?}");
    cluster.servers[1].signal(Signal::CONT);
    cluster.wait_until_healthy();
    retry_until_ok(REDIS_TIMEOUT, async || match harness.store.probe().await?.is_empty() {
        true => Ok(()),
        false => Err(StoreError::Unavailable("some shards are still unavailable".into())),
    })
    .await;
    cluster.servers.iter().for_each(|server| server.signal(Signal::STOP));
    assert!(matches!(harness.store.probe().await, Err(StoreError::Unavailable(_))));
    cluster.servers.iter().for_each(|server| server.signal(Signal::CONT));
}

/// Suppressions are checked before provider calls. Sends to recipients on other shards must not wait for a dead server.
#[tokio::test(flavor = "multi_thread")]
async fn slow_suppression_lookups_succeed_for_every_address_whose_server_is_available() {
    let cluster = Cluster::start();
    let harness = harness_for(&cluster);
    let entries: Vec<_> = (0..INTENT_COUNT).map(|n| manual_suppression(&format!("ann {n}"), START)).collect();
    for entry in &entries {
        harness.suppress(&acme(), entry).await;
    }
    let is_available =
        |key: &belfry_domain::Key| cluster.slot_owner(key_slot(&key_names().sequence(key_names().shard_of(key)))) != 1;
    let expected_availability: Vec<bool> =
        entries.iter().map(|entry| is_available(&entry.addressee(&acme()).key())).collect();
    cluster.servers[1].signal(Signal::STOP);
    let lookup_results =
        harness.store.find_suppressions(entries.iter().map(|entry| entry.addressee(&acme())).collect()).await;
    cluster.servers[1].signal(Signal::CONT);
    for ((result, entry), available) in lookup_results.into_iter().zip(entries).zip(&expected_availability) {
        match result {
            Ok(suppressions) => assert!(*available && suppressions == [entry]),
            Err(error) => assert!(!available && matches!(error, StoreError::Unavailable(_)), "{error}"),
        }
    }
    assert!(expected_availability.contains(&true) && expected_availability.contains(&false));
}

/// Every send looks up its tenant's default brand, so that lookup must not depend on any one server.
#[tokio::test(flavor = "multi_thread")]
async fn slow_unused_and_cached_brands_are_looked_up_whichever_server_is_frozen() {
    let cluster = Cluster::start();
    for server in &cluster.servers {
        let () = server.query(&["CONFIG", "SET", "cluster-require-full-coverage", "no"]);
    }
    let (harness, clock) = (harness_for(&cluster), Arc::new(ShiftedClock::frozen()));
    let new_node = || BrandStore::new(Vault::new(harness.store.clone(), clock.clone(), "", &[7; 32]), clock.clone());
    let (node, brand) = (new_node(), Brand { id: "default".into(), name: "Acme".into(), ..Brand::default() });
    let (owner, other_owner) = (acme(), Owner { tenant: "other".into(), ..acme() });
    retry_until_ok(REDIS_TIMEOUT, async || node.put(&owner, &brand).await).await;
    for server in &cluster.servers {
        retry_until_ok(REDIS_TIMEOUT, async || node.get(&owner, "default").await).await;
        server.signal(Signal::STOP);
        clock.advance(Duration::from_secs(3_600));
        assert_eq!(retry_until_ok(REDIS_TIMEOUT, async || new_node().get(&other_owner, "default").await).await, None);
        let cached_brand = retry_until_ok(REDIS_TIMEOUT, async || node.get(&owner, "default").await).await;
        assert_eq!(cached_brand.as_deref(), Some(&brand));
        server.signal(Signal::CONT);
        cluster.wait_until_healthy();
    }
}

/// One request can poll a shard several times. If a later poll gets no answer, its recovery finds the earlier poll's
/// claims too, and a second attempt under the same claim would send an at-most-once message again.
#[tokio::test(flavor = "multi_thread")]
async fn recovering_an_unanswered_poll_does_not_repeat_the_claims_of_an_answered_one() {
    let mut server = RedisServer::start(RedisOptions::default().with_config_line("appendonly yes\nappendfsync always"));
    let clock = ManualClock::new();
    let store = RedisStore::new(
        RedisClient::from_url(&server.url()).unwrap(),
        KeyNames::new("belfry".into(), 1),
        Clocks { node: Arc::new(LinkedClock(clock.clone())), store: StoreClock::Custom(clock.clone()) },
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    );
    let harness = Harness::with_store(store, &clock);
    for key in ["marked", "unmarked"] {
        harness.create(intent(&harness, key)).await;
    }
    let claims = harness.claim_batch(claim_request(1, 2)).await.claims;
    assert_eq!(harness.mark_attempted(&claims[0], claims[0].delivery.rev).await, WriteResult::Done);

    server.kill();
    assert!(harness.store.claim(claim_request(1, 1)).await.is_err());
    server.restart();
    retry_until_ok(REDIS_TIMEOUT, async || harness.store.probe().await).await;
    for nonce in 2..5 {
        harness.clock.step(1_000);
        assert_eq!(harness.claim_batch(claim_request(nonce, 1)).await.claims.len(), 0);
    }
    assert!(harness.renew(&claims[0]).await && harness.renew(&claims[1]).await);
}

/// When it resumes, a frozen server runs claim requests that the worker has given up on. Those deliveries must not wait
/// for their leases to expire and then be sent as possible duplicates.
#[tokio::test(flavor = "multi_thread")]
async fn slow_claims_granted_by_a_frozen_server_when_it_resumes_are_recovered() {
    let cluster = Cluster::start();
    let clock = ManualClock::new();
    let clocks = Clocks { node: Arc::new(LinkedClock(clock.clone())), store: StoreClock::Custom(clock.clone()) };
    let client = RedisClient::from_url(&cluster.url()).unwrap();
    let harness = Harness::with_store(
        RedisStore::new(
            client,
            key_names(),
            clocks,
            Arc::new(NoopHealthListener),
            belfry_test_support::redis::unique_instance_id(),
        ),
        &clock,
    );
    for n in 0..INTENT_COUNT {
        harness.create(intent(&harness, &format!("k{n}"))).await;
    }
    let frozen_server = &cluster.servers[0];
    let is_available =
        |id: &DeliveryId| cluster.slot_owner(key_slot(&key_names().sequence(key_names().shard_of(&id.0)))) != 0;
    // Open the connections first, so that a claim request can reach the server while it is frozen.
    assert!(harness.claim_batch(claim_request(0, 0)).await.claims.is_empty());
    frozen_server.signal(Signal::STOP);
    let claims_while_frozen: Vec<_> = harness.claim_batch(claim_request(1, 100)).await.claims;
    assert!(!claims_while_frozen.is_empty() && claims_while_frozen.len() < INTENT_COUNT);
    assert!(claims_while_frozen.iter().all(|claim| is_available(&claim.delivery.id)));
    frozen_server.signal(Signal::CONT);
    let total_lease_count = || {
        let shards = (0..SHARD_COUNT).map(|shard| String::from_utf8(key_names().sequence(shard)).unwrap());
        let lease_count = |sequence_key: String| {
            frozen_server.try_query::<usize>(&["ZCARD", &sequence_key.replace("seq", "leases")]).unwrap_or(0)
        };
        shards.map(lease_count).sum::<usize>()
    };
    // The server runs the calls that had reached it, one for each of its shards.
    wait_until("the resumed server has granted claims", REDIS_TIMEOUT, || (total_lease_count() > 0).then_some(()));
    // The other servers may have marked the frozen server as failed.
    cluster.wait_until_healthy();
    let mut claims_after_resume = Vec::new();
    for nonce in 2..6 {
        // An unresponsive shard is skipped for a while.
        harness.clock.step(1_000);
        claims_after_resume.extend(harness.claim_batch(claim_request(nonce, 100)).await.claims);
    }
    assert_eq!(claims_while_frozen.len() + claims_after_resume.len(), INTENT_COUNT);
    assert!(claims_after_resume.iter().all(|claim| claim.token.fence == 1), "claimed twice");
    assert!(
        claims_after_resume.iter().any(|claim| claim.token.nonce == 1),
        "a recovered claim must keep its original nonce"
    );
}

/// Scheduled deliveries that keep waking a shard without being due must not delay claims already granted.
#[tokio::test(flavor = "multi_thread")]
async fn claim_returns_despite_continuous_scheduling() {
    let server = belfry_test_support::redis::RedisServer::start_default();
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let store = RedisStore::new(
        RedisClient::from_url(&server.url()).unwrap(),
        key_names(),
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    );
    let harness = Arc::new(Harness::with_store(store, &clock));
    harness.create(intent(&harness, "due")).await;
    let (stop_tx, stop_rx) = tokio::sync::watch::channel(false);
    let mut load_tasks = tokio::task::JoinSet::new();
    for caller in 0..16 {
        let (harness, stop_rx) = (harness.clone(), stop_rx.clone());
        load_tasks.spawn(async move {
            for n in 0..=u32::MAX {
                if *stop_rx.borrow() {
                    return;
                }
                harness.create(due_in(intent(&harness, &format!("{caller}/{n}")), 1_000_000)).await;
            }
        });
    }
    for nonce in 0..50 {
        let claims = harness.claim_batch(claim_request(nonce, 100)).await.claims;
        assert_eq!(claims.len(), usize::from(nonce == 0));
    }
    stop_tx.send_replace(true);
    while let Some(join_result) = load_tasks.join_next().await {
        join_result.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn while_one_shard_migrates_workflows_continue_on_the_others_and_no_topic_is_read_partially() {
    let cluster = Cluster::start();
    let store = harness_for(&cluster).store;
    let changes =
        SubscriberChanges { add: (0..INTENT_COUNT).map(|n| format!("user-{n}")).collect(), remove: Vec::new() };
    retry_until_ok(REDIS_TIMEOUT, async || store.update_subscribers(&acme(), "news", &changes).await).await;
    let keys = [workflow_key(0, 1), workflow_key(1, 1)];
    let write_both = |version: u8| {
        let due = Some(Due { queue: WorkQueue::Runs, at: START });
        let writes = keys.map(|key| RecordWrite { due, ..workflow_write(key, version - 1, version) });
        store.commit_records(writes.map(|write| Transaction { writes: vec![write], counters: Vec::new() }).to_vec())
    };
    assert_eq!(write_both(1).await, Ok(vec![CommitResult::Done; 2]));
    let slot = key_slot(&key_names().sequence(0));
    let source_index = cluster.slot_owner(slot);
    cluster.begin_migration(slot, source_index, (source_index + 1) % 3);

    assert_eq!(write_both(2).await, Ok(vec![CommitResult::Unavailable, CommitResult::Done]));
    assert_eq!(store.get_records(keys.to_vec()).await.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, true]);
    let requests = vec![TakeDueRequest { queue: WorkQueue::Runs, limit: 10 }];
    let due = store.take_due_records(requests, START, START).await.unwrap();
    assert_eq!(due.records.iter().map(|record| record.key).collect::<Vec<_>>(), [keys[1]]);
    assert!(store.list_subscribers(&acme(), "news", None, 10).await.is_err());
}
