//! A Redis server that is flushed, or taken over by another installation, while a node is running.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::due::{DueIndex, ProbeRequest};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::journal::JournalStore;
use belfry_core::system::SystemClock;
use belfry_store_contract::samples::api_key;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;

use crate::script_client::retry_until_ok;

const SECRET: [u8; 32] = [7; 32];
const INSTALL_KEY: &str = "belfry:{i}:install";
const DETECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Creates a node's store without initialising it.
pub fn new_store(server: &RedisServer) -> Arc<RedisStore> {
    let clocks = Clocks { node: Arc::new(SystemClock), store: StoreClock::Server };
    let client = RedisClient::from_url(&server.url()).unwrap();
    RedisStore::new(
        client,
        KeyNames::new("belfry".into(), 4),
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    )
}

/// Creates a node that has initialised the installation and monitors it.
async fn start_node(server: &RedisServer) -> Arc<RedisStore> {
    let store = new_store(server);
    store.prepare().await.unwrap();
    assert_eq!(store.get_or_init_secret(SECRET).await.unwrap(), SECRET);
    store.spawn_installation_monitor();
    store
}

fn expect_unavailable<T: std::fmt::Debug>(result: Result<T, StoreError>) -> String {
    match result {
        Err(StoreError::Unavailable(error)) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

/// Without the installation record, the next node to start would generate a new secret, under which every duplicate
/// looks like a new request. Lost API keys must give 503, which callers retry, and not 401, on which they give up.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_flush_the_installation_record_is_restored_and_lost_api_keys_are_reported() {
    let server = RedisServer::start_default();
    let store = start_node(&server).await;
    store.create(api_key(1)).await.unwrap();
    assert_eq!(store.find_key_by_hash(&api_key(2).hash).await.unwrap(), None);
    let () = server.query(&["FLUSHALL"]);
    let error = expect_unavailable(store.find_key_by_hash(&api_key(1).hash).await);
    assert!(error.contains("lost data, including the API keys"), "{error}");
    wait_until("the installation record is restored", DETECTION_TIMEOUT, || {
        server
            .try_query::<Vec<Option<Vec<u8>>>>(&["HMGET", INSTALL_KEY, "layout", "shards", "secret"])
            .is_ok_and(|fields| fields[1..] == [Some(b"4".to_vec()), Some(SECRET.to_vec())] && fields[0].is_some())
            .then_some(())
    });
    assert_eq!(start_node(&server).await.get_or_init_secret([9; 32]).await.unwrap(), SECRET);
    expect_unavailable(store.find_key_by_hash(&api_key(1).hash).await);
    // Creating a new key shows that the operator knows of the loss, so an unknown key is "not found" again.
    store.create(api_key(2)).await.unwrap();
    assert_eq!(store.find_key_by_hash(&api_key(1).hash).await.unwrap(), None);
    assert_eq!(store.find_key_by_hash(&api_key(2).hash).await.unwrap(), Some(api_key(2)));
}

/// An idle publisher does not read its journal, so nothing else would register its sink before the next change.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_flush_each_shard_has_its_sinks_again_before_it_is_used() {
    let server = RedisServer::start_default();
    let store = start_node(&server).await;
    store.register_sinks(vec!["audit".to_owned()], Duration::from_secs(3_600)).await.unwrap();
    let request = ProbeRequest::default();
    store.find_work(&request).await.unwrap();
    let () = server.query(&["FLUSHALL"]);
    retry_until_ok(DETECTION_TIMEOUT, async || store.find_work(&request).await).await;
    for shard in 0..4 {
        let sinks: Option<String> = server.query(&["GET", &format!("belfry:{{{shard}}}:sinks")]);
        assert_eq!(sinks.as_deref(), Some("audit"), "shard {shard}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_loss_report_says_that_earlier_ones_were_dropped() {
    let server = RedisServer::start_default();
    let store = start_node(&server).await;
    for n in 0..100 {
        let _: usize = server.query(&["RPUSH", "belfry:{0}:losses", &format!("loss {n}")]);
    }
    let () = server.query(&["SET", "belfry:{0}:seq", "1000"]);
    store.queue_depths().await.unwrap();
    let () = server.query(&["SET", "belfry:{0}:seq", "500"]);
    retry_until_ok(DETECTION_TIMEOUT, async || store.queue_depths().await).await;
    let findings = store.findings().await.unwrap();
    let reports = &findings[findings.iter().position(|finding| finding.starts_with("loss ")).unwrap()..];
    assert_eq!((reports.len(), reports[0].as_str()), (100, "loss 1; earlier reports are only in the log"));
    assert!(reports[99].starts_with("shard 0: possibly lost"), "{}", reports[99]);
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_node_is_unavailable_while_its_installation_is_replaced() {
    let server = RedisServer::start_default();
    let store = start_node(&server).await;
    store.probe().await.unwrap();
    let expect_probe_error = async |expected_text: &str| match store
        .probe()
        .await
        .err()
        .map(|error| error.to_string())
        .unwrap_or_default()
    {
        message if message.contains(expected_text) && message.is_empty() == expected_text.is_empty() => Ok(()),
        message => Err(StoreError::Unavailable(message.into())),
    };
    for (field, foreign_value) in [("secret", "another"), ("shards", "16"), ("layout", "99")] {
        let original: Vec<u8> = server.query(&["HGET", INSTALL_KEY, field]);
        let () = server.query(&["HSET", INSTALL_KEY, field, foreign_value]);
        retry_until_ok(DETECTION_TIMEOUT, async || expect_probe_error("another installation").await).await;
        expect_unavailable(store.find_key_by_hash(&api_key(1).hash).await);
        let () = server.query_bytes(&[b"HSET", INSTALL_KEY.as_bytes(), field.as_bytes(), &original]);
        retry_until_ok(DETECTION_TIMEOUT, async || expect_probe_error("").await).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_number_of_shards_is_refused() {
    let server = RedisServer::start_default();
    new_store(&server).prepare().await.unwrap();
    for shards in ["0", "257", "-1", "many"] {
        let () = server.query(&["HSET", INSTALL_KEY, "shards", shards]);
        // Use a new store: a connected one may have noticed the value already, and reports a different error.
        let error = new_store(&server).prepare().await.unwrap_err().to_string();
        assert!(error.contains("a number") || error.contains("the number of shards"), "{shards}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn api_keys_are_listed_across_multiple_pages() {
    let server = RedisServer::start_default();
    let store = start_node(&server).await;
    for n in 0..1_003 {
        store.create(api_key(n)).await.unwrap();
    }
    let listed_ids: Vec<String> = store.list().await.unwrap().into_iter().map(|api_key| api_key.id).collect();
    assert_eq!(listed_ids, (0..1_003).map(|n| api_key(n).id).collect::<Vec<_>>());
}
