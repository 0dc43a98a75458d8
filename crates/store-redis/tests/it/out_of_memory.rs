//! A Redis server that is out of memory: new intents are refused, but work in progress is completed.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::caps::{CapLimit, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::{PurgeRequest, SettleRequest, WriteResult};
use belfry_domain::{KeyKind, State, derive_key};
use belfry_store_contract::fixture::{claim_request, ended, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;

#[tokio::test]
async fn deliveries_in_progress_are_settled_and_purged_when_memory_is_full() {
    let server = RedisServer::start_default();
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let names = KeyNames::new("belfry".into(), 2);
    let client = RedisClient::from_url(&server.url()).unwrap();
    let store = RedisStore::new(
        client,
        names,
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    );
    let harness = Harness::with_store(store, &clock);
    for n in 0..8 {
        let mut intent = intent(&harness, &format!("k{n}"));
        intent.notification.keep_content_ms = 0;
        harness.create(intent).await;
    }
    let mut claims = harness.claim_batch(claim_request(1, 6)).await.claims;
    assert_eq!(claims.len(), 6);

    let () = server.query(&["CONFIG", "SET", "maxmemory", "1mb"]);
    // Due deliveries are still claimed, because sending them is what eventually frees memory.
    claims.extend(harness.claim_batch(claim_request(2, 8)).await.claims);
    assert_eq!(claims.len(), 8);
    let accept_error = harness.store.accept(vec![intent(&harness, "new")]).await.unwrap_err().to_string();
    assert!(accept_error.contains("out of memory"), "{accept_error}");
    let cap = CapLimit {
        ledger_key: derive_key(KeyKind::Cap, &[b"cap"]),
        limit: 1,
        window: Duration::from_secs(60),
        group: None,
    };
    let reservation = derive_key(KeyKind::CapReservation, &[b"call"]);
    let reserve_request =
        ReserveRequest { limits: vec![cap], reservation_key: reservation, max_duration: Duration::ZERO };
    assert_eq!(harness.store.reserve_caps(vec![reserve_request]).await.unwrap(), [ReserveResult::Reserved]);
    for claim in &claims {
        assert!(harness.renew(claim).await);
        assert_eq!(harness.mark_attempted(claim, claim.delivery.rev).await, WriteResult::Done);
    }
    let settles = claims.iter().map(|claim| {
        let mut settled_delivery = ended(&harness, &claim.delivery, State::Accepted);
        settled_delivery.rev += 1;
        SettleRequest::new(settled_delivery, claim.token)
    });
    assert_eq!(harness.store.settle(settles.collect()).await.unwrap(), vec![WriteResult::Done; 8]);
    let purge_request = PurgeRequest { now: harness.now(), record_retention: Duration::from_secs(60), limit: 100 };
    assert_eq!(harness.store.purge(purge_request).await.unwrap().contents, 8);
}
