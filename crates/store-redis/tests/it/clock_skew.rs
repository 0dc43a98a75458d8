//! A node whose clock is hours off from the other nodes on the same Redis, or whose version is behind theirs.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use async_trait::async_trait;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::BroadcastStore as _;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::pauses::{PauseRecord, PauseStore as _};
use belfry_core::ports::records::RecordStore as _;
use belfry_core::ports::schedules::{Schedule, SchedulePause, ScheduleStore as _, WriteScheduleResult};
use belfry_core::system::SystemClock;
use belfry_domain::UnixMs;
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_store_contract::fixture::{acme, claim_request};
use belfry_store_contract::samples::schedule;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisServer};
use belfry_test_support::wait::wait_until;
use tokio::sync::mpsc;

const HOUR_MS: i64 = 3_600_000;
const NOW_MS: i64 = 1_796_083_200_000;

/// A frozen wall clock, offset from the store's by this many milliseconds. Monotonic time and sleeping use the system
/// clock.
struct OffsetClock(AtomicI64);

#[async_trait]
impl Clock for OffsetClock {
    fn now(&self) -> UnixMs {
        UnixMs(NOW_MS + self.0.load(Ordering::SeqCst))
    }

    fn monotonic(&self) -> MonotonicTime {
        SystemClock.monotonic()
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        SystemClock.sleep_until(until).await;
    }
}

struct SkewListener(mpsc::Sender<Option<i64>>);

impl StoreHealthListener for SkewListener {
    fn report(&self, event: StoreHealthEvent) {
        if let StoreHealthEvent::NodeClockSkewed { skew_ms } = event {
            self.0.try_send(skew_ms).unwrap();
        }
    }
}

struct Node {
    store: Arc<RedisStore>,
    clock: Arc<OffsetClock>,
    skew_events: mpsc::Receiver<Option<i64>>,
}

impl Node {
    fn connect(server: &RedisServer, offset_ms: i64) -> Self {
        let clock = Arc::new(OffsetClock(AtomicI64::new(offset_ms)));
        let clocks =
            Clocks { node: clock.clone(), store: StoreClock::Custom(Arc::new(OffsetClock(AtomicI64::new(0)))) };
        let (sender, skew_events) = mpsc::channel(16);
        let names = KeyNames::new("belfry".into(), 2);
        let client = RedisClient::from_url(&server.url()).unwrap();
        Self {
            store: RedisStore::new(
                client,
                names,
                clocks,
                Arc::new(SkewListener(sender)),
                belfry_test_support::redis::unique_instance_id(),
            ),
            clock,
            skew_events,
        }
    }

    /// Advances the schedule to its next due time, as a node would if its clock showed that the current one had passed.
    async fn advance_schedule(&self, current: &Schedule) -> Result<WriteScheduleResult, StoreError> {
        let stored_json = self.store.get_schedule(&acme(), "daily").await.unwrap().unwrap().raw;
        let advanced =
            Schedule { next_slot: current.next_slot.map(|slot_time| UnixMs(slot_time.0 + HOUR_MS)), ..current.clone() };
        self.store.write_schedule(&acme(), "daily", Some(&stored_json), Some(&advanced)).await
    }

    /// Waits for the node's next clock skew report.
    async fn next_skew_report(&mut self) -> Option<i64> {
        tokio::time::timeout(REDIS_TIMEOUT, self.skew_events.recv()).await.unwrap().unwrap()
    }
}

#[tokio::test]
async fn a_node_whose_clock_disagrees_with_the_others_does_no_work_until_it_is_fixed() {
    let server = RedisServer::start_default();
    let (accurate_node, mut skewed_node) = (Node::connect(&server, 0), Node::connect(&server, HOUR_MS));
    accurate_node.store.join("right", true).await;
    let pause_end = UnixMs(accurate_node.clock.now().0 + HOUR_MS / 2);
    let global_pause = Pause {
        target: PauseTarget::All,
        tenant: None,
        since: accurate_node.clock.now(),
        until: Some(pause_end),
        forced: false,
    };
    accurate_node
        .store
        .save_pause(&PauseRecord { pause: global_pause, set_by: "key_1".into(), reason: None })
        .await
        .unwrap();
    let daily = Schedule { next_slot: Some(pause_end), ..schedule("daily", 0) };
    assert_eq!(
        accurate_node.store.write_schedule(&acme(), "daily", None, Some(&daily)).await,
        Ok(WriteScheduleResult::Done)
    );
    // The first heartbeat only measures the node's clock offset; the next one reports it to the other nodes.
    skewed_node.store.join("wrong", false).await;
    assert_eq!(skewed_node.next_skew_report().await, Some(HOUR_MS));
    let now = skewed_node.clock.now();
    let assert_refused = |error: StoreError| {
        assert!(error.to_string().contains("this node's clock is 3600 s ahead of most other clocks"), "{error}");
    };
    assert_refused(skewed_node.store.claim(claim_request(1, 10)).await.unwrap_err());
    assert_refused(skewed_node.store.accept(Vec::new()).await.unwrap_err());
    assert_refused(skewed_node.store.remove_expired_pauses(now).await.unwrap_err());
    assert_refused(skewed_node.store.list_receipt_overdue(now, 10).await.unwrap_err());
    assert_refused(skewed_node.store.take_due_schedules(now, now, 10).await.unwrap_err());
    assert_refused(skewed_node.store.take_due_records(Vec::new(), now, now).await.unwrap_err());
    assert_refused(skewed_node.advance_schedule(&daily).await.unwrap_err());
    assert_refused(skewed_node.store.list_active_broadcasts(None, 10).await.unwrap_err());
    assert_refused(skewed_node.store.probe().await.unwrap_err());
    assert_eq!(accurate_node.store.list_pauses().await.unwrap().len(), 1);
    assert!(accurate_node.store.claim(claim_request(2, 10)).await.unwrap().claims.is_empty());
    accurate_node.store.probe().await.unwrap();
    // A schedule slot that is past only by the skewed clock stays pending for the accurate nodes.
    assert_eq!(
        accurate_node.store.take_due_schedules(accurate_node.clock.now(), now, 10).await.unwrap().next_due,
        daily.next_slot
    );
    // The skewed node may still settle and renew its claims, and it still serves reads.
    assert!(skewed_node.store.renew(Vec::new()).await.unwrap().is_empty());
    assert_eq!(skewed_node.store.list_pauses().await.unwrap().len(), 1);
    // Pausing a schedule does not depend on the clock.
    let paused = Schedule { paused: Some(SchedulePause { since: now, paused_by: "key_1".into() }), ..daily.clone() };
    let daily = accurate_node.store.get_schedule(&acme(), "daily").await.unwrap().unwrap();
    let result = skewed_node.store.write_schedule(&acme(), "daily", Some(&daily.raw), Some(&paused)).await;
    assert_eq!(result, Ok(WriteScheduleResult::Done));

    skewed_node.clock.0.store(0, Ordering::SeqCst);
    assert_eq!(skewed_node.next_skew_report().await, None);
    skewed_node.store.probe().await.unwrap();
    skewed_node.store.claim(claim_request(3, 10)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_whose_clocks_agree_keep_working_when_the_stores_clock_is_wrong() {
    let server = RedisServer::start_default();
    let (first_node, second_node) = (Node::connect(&server, HOUR_MS), Node::connect(&server, HOUR_MS + 400));
    let disconnected_node = Node::connect(&RedisServer::start_default(), 0);
    for (node, name) in [(&first_node, "one"), (&second_node, "other")] {
        node.store.join(name, true).await;
        // Two clocks cannot show which one is wrong. With three, the two nodes outvote the store's clock.
        node.store.claim(claim_request(1, 10)).await.unwrap();
    }
    wait_until("both nodes have reported their clocks", REDIS_TIMEOUT, || {
        (server.query::<i64>(&["HLEN", "belfry:{i}:clocks"]) == 2).then_some(())
    });
    first_node.store.join("one", true).await;
    first_node.store.claim(claim_request(2, 10)).await.unwrap();
    // While the store is unavailable, the clocks cannot be compared, but nothing can be claimed either.
    disconnected_node.store.join("alone", true).await;
    assert!(
        disconnected_node
            .store
            .claim(claim_request(1, 10))
            .await
            .unwrap_err()
            .to_string()
            .contains("has not yet compared its clock")
    );
}
