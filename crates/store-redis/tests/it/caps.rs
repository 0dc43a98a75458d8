//! Cap ledgers use the Redis server's clock, so nodes with different clocks share them. They expire once no reservation
//! counts.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::caps::{CapLimit, CapStore, ReserveRequest, ReserveResult};
use belfry_domain::{KeyKind, derive_key};
use belfry_store_contract::harness::ManualClock;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::REDIS_TIMEOUT;
use belfry_test_support::wait::wait_until;
use futures::future::join_all;

/// Creates a node whose clock is `offset_ms` milliseconds off from the server's.
fn node_with_clock_offset(server: &RedisServer, offset_ms: i64) -> Arc<RedisStore> {
    let clock = ManualClock::new();
    clock.step(offset_ms);
    let client = RedisClient::from_url(&server.url()).unwrap();
    let clocks = Clocks { node: clock, store: StoreClock::Server };
    RedisStore::new(
        client,
        KeyNames::new("belfry".into(), 4),
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    )
}

fn reserve_request(call_number: u32, (limit, window_secs): (u32, u64)) -> Vec<ReserveRequest> {
    let cap = |name: &[u8]| {
        let ledger = derive_key(KeyKind::Cap, &[name]);
        CapLimit { ledger_key: ledger, limit, window: Duration::from_secs(window_secs), group: None }
    };
    let mut caps = vec![cap(b"one"), cap(b"two")];
    caps.sort_by_key(|entry| entry.ledger_key);
    let reservation = derive_key(KeyKind::CapReservation, &[&call_number.to_be_bytes()]);
    vec![ReserveRequest { limits: caps, reservation_key: reservation, max_duration: Duration::ZERO }]
}

#[tokio::test]
async fn nodes_whose_clocks_differ_share_one_count() {
    let server = RedisServer::start_default();
    let nodes = [
        node_with_clock_offset(&server, 0),
        node_with_clock_offset(&server, 3_600_000),
        node_with_clock_offset(&server, -3_600_000),
    ];
    let results = join_all((0..90).map(async |call_number| {
        let node = &nodes[usize::try_from(call_number % 3).unwrap()];
        node.reserve_caps(reserve_request(call_number, (10, 600))).await.unwrap()[0]
    }))
    .await;
    assert_eq!(results.iter().filter(|result| **result == ReserveResult::Reserved).count(), 10);
    let ledger_sizes: Vec<i64> = [b"one", b"two"]
        .iter()
        .map(|name| {
            let key = KeyNames::new("belfry".into(), 4).ledger(&derive_key(KeyKind::Cap, &[name.as_slice()]));
            server.query_bytes(&[b"ZCARD".as_slice(), &key])
        })
        .collect();
    assert_eq!(ledger_sizes, [10, 10]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_expires_once_no_reservation_counts() {
    let server = RedisServer::start_default();
    let node = node_with_clock_offset(&server, 0);
    assert_eq!(node.reserve_caps(reserve_request(1, (1, 1))).await.unwrap(), [ReserveResult::Reserved]);
    assert_eq!(server.query::<i64>(&["DBSIZE"]), 2);
    wait_until("both ledgers have expired", REDIS_TIMEOUT, || (server.query::<i64>(&["DBSIZE"]) == 0).then_some(()));
    assert_eq!(node.reserve_caps(reserve_request(2, (1, 1))).await.unwrap(), [ReserveResult::Reserved]);
}
