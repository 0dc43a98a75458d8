//! Broadcasts while nodes crash: whichever node does the fan-out, each row is sent as if it were a single intent, and
//! the fan-out completes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{ActiveBroadcastPage, BroadcastStore, ChunkId, CreateBroadcastResult};
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner};
use belfry_core::ports::holds::HoldStore as _;
use belfry_domain::broadcast::{
    Audience, Broadcast, BroadcastCounts, BroadcastPlan, BroadcastState, HaltReason, LocalSendTime, NewBroadcast, Rate,
};
use belfry_domain::{BroadcastId, ChannelKind, NotificationId};
use belfry_service::broadcasts::fan_out;
use belfry_service::broadcasts::row::AudienceRow;
use belfry_test_support::size::sized;
use futures::FutureExt as _;

use super::accept_path::{AcceptPath, Intent};
use super::executor::{NodeId, SplitMix64, WORLD};
use super::faulty_store::FaultyStore;
use super::scenario::{RunPlan, SimRun, owner};
use super::{invariants, misses};

const CHUNK_COUNT: u32 = 4;
const ROWS_PER_CHUNK: u32 = 6;

#[derive(Clone, Copy, Debug)]
pub enum Interruption {
    Pause,
    Erasure,
}

#[async_trait]
impl BroadcastStore for FaultyStore {
    async fn create_broadcast(
        &self,
        broadcast: &Broadcast,
        content: &str,
    ) -> Result<CreateBroadcastResult, StoreError> {
        self.with_faults(self.inner.create_broadcast(broadcast, content)).await
    }

    async fn write_broadcast(&self, updated: &Broadcast) -> Result<bool, StoreError> {
        if updated.counts.processed > 0 {
            // The lanes gain room meanwhile, so that the fan-out prepares rows ahead.
            self.world.sim.sleep(Duration::from_millis(10 + self.world.sim.random_below(40))).await;
        }
        self.with_faults(self.inner.write_broadcast(updated)).await
    }

    async fn remove_broadcast(&self, broadcast: &Broadcast) -> Result<bool, StoreError> {
        self.with_faults(self.inner.remove_broadcast(broadcast)).await
    }

    async fn get_broadcast(&self, owner: &Owner, id: BroadcastId) -> Result<Option<Broadcast>, StoreError> {
        self.with_faults(self.inner.get_broadcast(owner, id)).await
    }

    async fn get_broadcast_content(&self, owner: &Owner, id: BroadcastId) -> Result<Option<String>, StoreError> {
        self.with_faults(self.inner.get_broadcast_content(owner, id)).await
    }

    async fn list_broadcasts(&self, owner: &Owner) -> Result<Vec<Broadcast>, StoreError> {
        self.with_faults(self.inner.list_broadcasts(owner)).await
    }

    async fn list_active_broadcasts(&self, after: Option<&str>, limit: u16) -> Result<ActiveBroadcastPage, StoreError> {
        self.with_faults(self.inner.list_active_broadcasts(after, limit)).await
    }

    async fn put_rows(&self, chunk_id: ChunkId, rows: &str) -> Result<(), StoreError> {
        self.with_faults(self.inner.put_rows(chunk_id, rows)).await
    }

    async fn swap_rows(&self, chunk_id: ChunkId, expected: &str, rows: &str) -> Result<bool, StoreError> {
        self.with_faults(self.inner.swap_rows(chunk_id, expected, rows)).await
    }

    async fn get_rows(&self, chunk_id: ChunkId) -> Result<Option<String>, StoreError> {
        let rows = self.with_faults(self.inner.get_rows(chunk_id)).await?;
        let broadcast = expect_ready(self.inner.list_broadcasts(&owner())).remove(0);
        let is_ahead = chunk_id.chunk_index == CHUNK_COUNT - 1 && broadcast.cursor.chunk < chunk_id.chunk_index;
        let interruption = self.world.observations().after_read_ahead.take_if(|_| is_ahead);
        match interruption {
            Some(Interruption::Pause) => {
                assert!(expect_ready(self.inner.write_broadcast(&broadcast.pause(self.world.now()).unwrap())));
            }
            Some(Interruption::Erasure) => {
                let stored = rows.as_deref().unwrap();
                assert!(expect_ready(self.inner.swap_rows(chunk_id, stored, &stored.replace("ann@example.com", ""))));
            }
            None => {}
        }
        Ok(rows)
    }

    async fn clear_rows(&self, broadcast: BroadcastId, upload: u32, chunks: Range<u32>) -> Result<(), StoreError> {
        self.with_faults(self.inner.clear_rows(broadcast, upload, chunks)).await
    }
}

/// Starts a node's fan-out worker, as the server does.
pub(super) fn start_fan_out_worker(node: NodeId, accept_path: AcceptPath, run: &SimRun) {
    let (runtime, policy) = (accept_path.runtime.clone(), accept_path.policy.clone());
    let faulty_store = FaultyStore {
        node,
        inner: run.store.clone(),
        world: run.world.clone(),
        bug: accept_path.bug,
        workflow_faults: None,
    };
    let fan_out_deps = fan_out::FanOutDeps {
        broadcasts: Arc::new(faulty_store),
        deliveries: accept_path.store.clone(),
        holds: run.store.clone(),
        rows: accept_path.services().broadcast_rows(),
        clock: runtime.clone(),
        telemetry: runtime,
        policy: Arc::new(move || policy.clone()),
        node: format!("fan-out-{node}-{}", run.world.observations().crash_count),
    };
    run.world.supervisor(node).spawn("broadcasts", fan_out_deps, fan_out::run);
}

/// Returns the result of a store call that must complete without waiting.
fn expect_ready<T>(future: impl Future<Output = Result<T, StoreError>>) -> T {
    future.now_or_never().expect("the inline store never waits").unwrap()
}

fn row_id(row_index: u32) -> String {
    // The last row of each chunk is duplicated as the first row of the next chunk.
    format!("row-{}", if row_index > 0 && row_index.is_multiple_of(ROWS_PER_CHUNK) { row_index - 1 } else { row_index })
}

fn row_indexes() -> Range<u32> {
    0..CHUNK_COUNT * ROWS_PER_CHUNK
}

fn row_notification_id(run: &SimRun, row_index: u32) -> NotificationId {
    NotificationId::from_broadcast_row("acme", "live", load_broadcast(run).id, &row_id(row_index))
}

pub(super) fn load_broadcast(run: &SimRun) -> Broadcast {
    expect_ready(run.store.list_broadcasts(&owner())).remove(0)
}

/// Returns one intent per row, keyed by the row id.
fn row_intents(class: &'static str) -> Vec<Intent> {
    let intent = |row_index| Intent {
        tenant: "acme",
        key: row_id(row_index),
        class,
        channel: ChannelKind::Email,
        request_at: Duration::ZERO,
        send_after: Duration::ZERO,
        duplicate_count: 0,
        should_cancel: false,
    };
    row_indexes().map(intent).collect()
}

/// Creates a broadcast, uploads its audience and starts it, without fault injection.
pub(super) fn start_broadcast(run: &SimRun, class: &str, send_plan: BroadcastPlan) {
    let now = run.world.now();
    let new_broadcast = NewBroadcast {
        id: BroadcastId::from_idempotency_key("acme", "live", "main", "the-broadcast"),
        tenant: "acme".into(),
        environment: "live".into(),
        name: "the broadcast".into(),
        class: class.into(),
        created_by: "key_1".into(),
        plan: send_plan,
    };
    let draft = Broadcast::new_broadcast(new_broadcast, now);
    // Use a template, because templates occasionally time out in the simulation.
    let content =
        format!(r#"{{"notification":{{"class":"{class}","channels":["email"],"template":"sale","data":{{"a":1}}}}}}"#);
    assert_eq!(expect_ready(run.store.create_broadcast(&draft, &content)), CreateBroadcastResult::Created);
    let uploading = draft.begin_upload(now).unwrap();
    let encode_row = |row_index: u32| {
        let to = r#"{"email":"ann@example.com"}"#.into();
        AudienceRow {
            line: u64::from(row_index) + 2,
            id: row_id(row_index),
            to,
            template_data: "{}".into(),
            cell_values: None,
        }
        .encode()
    };
    for chunk in 0..CHUNK_COUNT {
        let lines: Vec<String> = (chunk * ROWS_PER_CHUNK..(chunk + 1) * ROWS_PER_CHUNK).map(encode_row).collect();
        expect_ready(
            run.store
                .put_rows(ChunkId { broadcast: draft.id, upload_number: 1, chunk_index: chunk }, &lines.join("\n")),
        );
    }
    let audience = Audience {
        upload_number: 1,
        chunk_count: CHUNK_COUNT,
        row_count: u64::from(CHUNK_COUNT * ROWS_PER_CHUNK),
        unreadable_row_count: 0,
    };
    let uploaded = uploading.complete_upload(audience, Vec::new(), now).unwrap();
    for next_revision in [uploading, uploaded.clone(), uploaded.start(now).unwrap()] {
        assert!(expect_ready(run.store.write_broadcast(&next_revision)));
    }
}

/// Whether the broadcast has finished and all of its deliveries have ended.
pub(super) fn is_broadcast_finished(run: &SimRun) -> bool {
    let broadcast = load_broadcast(run);
    let is_row_finished = |row_index| {
        run.read_record(row_notification_id(run, row_index))
            .is_some_and(|record| record.deliveries.iter().all(|delivery| delivery.has_ended()))
    };
    broadcast.is_finished() && !broadcast.needs_worker() && row_indexes().all(is_row_finished)
}

pub(super) fn plan(seed: u64, nodes: usize) -> RunPlan {
    RunPlan {
        seed,
        node_count: nodes,
        intents: Vec::new(),
        inject_faults: false,
        bug: None,
        crash_polls: BTreeMap::new(),
        inject_clock_jumps: false,
        provider_latency: Duration::ZERO,
        pace: None,
        caps: BTreeMap::new(),
    }
}

fn run_and_check(plan: RunPlan, class: &'static str, send_plan: BroadcastPlan) -> (SimRun, Vec<String>) {
    let run = SimRun::with_fan_out(plan);
    start_broadcast(&run, class, send_plan);
    let finished = run.run_to_completion();
    let acknowledged_rows: Vec<_> =
        row_indexes().map(|row_index| (row_id(row_index), row_notification_id(&run, row_index))).collect();
    run.world.observations().acknowledged_ids.extend(acknowledged_rows);
    let mut violations = invariants::violations(&run, &row_intents(class), finished);
    violations.extend(broadcast_mismatches(&run));
    violations.extend(misses::violations(&run));
    (run, violations)
}

/// Returns every error in the broadcast's final state and counters, and any chunks that were not deleted.
pub(super) fn broadcast_mismatches(run: &SimRun) -> Vec<String> {
    let broadcast = load_broadcast(run);
    let BroadcastCounts { processed, accepted, duplicates, conflicting, refused, .. } = broadcast.counts;
    let mut mismatches = Vec::new();
    if broadcast.state != BroadcastState::Done {
        mismatches.push(format!("the broadcast is {:?}", broadcast.state));
    }
    if processed != u64::from(CHUNK_COUNT * ROWS_PER_CHUNK)
        || accepted + duplicates != processed
        || conflicting + refused > 0
    {
        mismatches.push(format!("{:?}", broadcast.counts));
    }
    let leftover_chunks = (0..CHUNK_COUNT).filter(|chunk| {
        expect_ready(run.store.get_rows(ChunkId { broadcast: broadcast.id, upload_number: 1, chunk_index: *chunk }))
            .is_some()
    });
    mismatches.extend(leftover_chunks.map(|chunk| format!("the rows of chunk {chunk} were not deleted")));
    mismatches
}

#[test]
fn slow_every_row_is_sent_once_despite_crashes_and_lost_replies() {
    for seed in 0..sized(30, 100) {
        let mut rng = SplitMix64(seed ^ 0xb40adca5);
        let nodes = 1 + usize::try_from(rng.below(3)).unwrap();
        let crashes = (1..=nodes).map(|node| (node, (0..rng.below(5)).map(|_| 1 + rng.below(1_200)).collect()));
        let crashes = crashes.collect();
        let plan = RunPlan {
            inject_faults: true,
            crash_polls: crashes,
            inject_clock_jumps: rng.chance(20),
            ..plan(seed, nodes)
        };
        let class = if rng.chance(50) { "marketing" } else { "receipt" };
        let (_, violations) = run_and_check(plan, class, BroadcastPlan::default());
        assert_eq!(violations, Vec::<String>::new(), "seed {seed}");
    }
}

/// The only node crashes and restarts at each poll of an otherwise fault-free run.
#[test]
fn slow_a_fan_out_interrupted_at_any_poll_sends_no_duplicates() {
    let (run, violations) = run_and_check(plan(5, 1), "marketing", BroadcastPlan::default());
    assert_eq!(violations, Vec::<String>::new());
    let counts = load_broadcast(&run).counts;
    assert_eq!((counts.accepted, counts.duplicates), (u64::from(CHUNK_COUNT * ROWS_PER_CHUNK - 3), 3));
    let poll_count = run.world.sim.poll_count(1);
    assert!(poll_count > 100, "{poll_count}");
    for poll in super::crash_polls(poll_count) {
        let crashes = [(1, vec![poll])].into();
        let (run, violations) =
            run_and_check(RunPlan { crash_polls: crashes, ..plan(5, 1) }, "marketing", BroadcastPlan::default());
        assert_eq!(violations, Vec::<String>::new(), "crashed before poll {poll}");
        let received_count = run.world.observations().received_messages.len();
        let distinct_rows =
            row_indexes().filter(|row_index| !row_index.is_multiple_of(ROWS_PER_CHUNK) || *row_index == 0);
        let unknown_rows = distinct_rows.filter(|row_index| {
            let record = run.read_record(row_notification_id(&run, *row_index)).unwrap();
            record.deliveries.iter().any(|delivery| delivery.state == belfry_domain::State::Unknown)
        });
        assert!(
            received_count + unknown_rows.count() >= 21 && received_count <= 21,
            "{received_count} messages received, crashed before poll {poll}"
        );
    }
}

#[test]
fn a_canary_waits_for_an_operator_and_the_rate_limit_is_respected() {
    let rate = Rate::new(2, Duration::from_secs(1)).ok();
    let send_plan = BroadcastPlan { canary_rows: Some(5), rate, ..BroadcastPlan::default() };
    let run = SimRun::with_fan_out(plan(9, 2));
    start_broadcast(&run, "marketing", send_plan);
    let started_at = run.world.sim.now();
    let (world, store) = (run.world.clone(), run.store.clone());
    run.world.sim.spawn(
        WORLD,
        Box::pin(async move {
            world.sim.sleep(Duration::from_secs(60)).await;
            let broadcast = store.list_broadcasts(&owner()).await.unwrap().remove(0);
            let progress = (broadcast.state, broadcast.counts.processed, world.observations().received_messages.len());
            if progress != (BroadcastState::Paused(HaltReason::Canary), 5, 5) {
                world.observations().violations.push(format!("after a minute: {progress:?}"));
            }
            assert!(store.write_broadcast(&broadcast.resume(world.now()).unwrap()).await.unwrap());
        }),
    );
    assert!(run.run_to_completion());
    assert_eq!(run.world.observations().violations, Vec::<String>::new());
    assert_eq!(broadcast_mismatches(&run), Vec::<String>::new());
    let mut call_times = run.world.observations().call_times.clone();
    call_times.sort_unstable();
    assert_eq!(call_times.len(), 21);
    // Nineteen rows at two per second, the first immediately. Duplicate rows send nothing.
    let elapsed = call_times[20] - (started_at + Duration::from_secs(60));
    assert!(elapsed >= Duration::from_secs(9) && elapsed < Duration::from_secs(16), "{elapsed:?}");
}

/// After a restore from backup, it is unknown which rows were sent between the backup and the data loss, so the fan-out
/// pauses.
#[test]
fn a_restored_fan_out_waits_for_an_operator() {
    let run = SimRun::with_fan_out(plan(4, 2));
    start_broadcast(&run, "marketing", BroadcastPlan::default());
    let hold = expect_ready(run.store.place_hold(run.world.now()));
    let (world, store) = (run.world.clone(), run.store.clone());
    world.clone().sim.spawn(
        WORLD,
        Box::pin(async move {
            world.sim.sleep(Duration::from_secs(30)).await;
            let broadcast = store.list_broadcasts(&owner()).await.unwrap().remove(0);
            let progress = (broadcast.state, broadcast.counts.processed);
            if progress != (BroadcastState::Paused(HaltReason::Restored), 0) {
                world.observations().violations.push(format!("while the hold is active: {progress:?}"));
            }
            store.lift_hold(hold).await.unwrap();
            assert!(store.write_broadcast(&broadcast.resume(world.now()).unwrap()).await.unwrap());
        }),
    );
    assert!(run.run_to_completion());
    assert_eq!(run.world.observations().violations, Vec::<String>::new());
    assert_eq!(broadcast_mismatches(&run), Vec::<String>::new());
}

#[test]
fn lost_rows_stop_the_fan_out() {
    let run = SimRun::with_fan_out(plan(3, 1));
    start_broadcast(&run, "marketing", BroadcastPlan::default());
    expect_ready(run.store.clear_rows(load_broadcast(&run).id, 1, 2..3));
    let (store, world) = (run.store.clone(), run.world.clone());
    let deadline = world.sim.now() + Duration::from_secs(120);
    run.start_all_nodes();
    let is_paused_for_lost_rows =
        || expect_ready(store.list_broadcasts(&owner()))[0].state == BroadcastState::Paused(HaltReason::RowsLost);
    assert!(world.sim.run(deadline, is_paused_for_lost_rows));
    assert_eq!(load_broadcast(&run).counts.processed, 12);
}

/// Aborts the broadcast before, during and after its first fan-out step.
#[test]
fn slow_no_row_that_is_accepted_after_an_abort_is_left_waiting() {
    let mut cancelled_count = 0;
    for seed in 0..200 {
        let run = SimRun::with_fan_out(plan(seed, 1));
        // Schedule it for tomorrow, so that no worker can send a row before it is cancelled.
        let tomorrow =
            belfry_request::instant::rfc3339(run.world.now().plus(Duration::from_secs(86_400)))[..19].to_owned();
        start_broadcast(
            &run,
            "marketing",
            BroadcastPlan {
                local_send_time: Some(LocalSendTime { local_time: tomorrow, fallback_zone: "UTC".into() }),
                ..BroadcastPlan::default()
            },
        );
        run.start_all_nodes();
        let (world, store) = (run.world.clone(), run.store.clone());
        let mut ids: Vec<_> = row_indexes().map(|row_index| row_notification_id(&run, row_index)).collect();
        let (ids_tx, ids_rx) = std::sync::mpsc::sync_channel(1);
        let abort_task = async move {
            world.sim.yield_times(seed / 4).await;
            let aborted_broadcast = expect_ready(store.list_broadcasts(&owner()))[0]
                .abort(HaltReason::OperatorRequested, world.now())
                .unwrap();
            assert!(expect_ready(store.write_broadcast(&aborted_broadcast)));
            ids.retain(|id| expect_ready(store.read(&owner(), *id)).is_none());
            ids_tx.send(ids).unwrap();
        };
        let sim = &run.world.sim;
        sim.spawn(WORLD, Box::pin(abort_task));
        sim.run(sim.now() + Duration::from_secs(5), || false);
        for record in ids_rx.try_recv().unwrap().into_iter().filter_map(|id| run.read_record(id)) {
            assert_eq!(record.deliveries[0].state, belfry_domain::State::Cancelled, "seed {seed}");
            cancelled_count += 1;
        }
    }
    assert!(cancelled_count > 0, "no abort happened during a step");
}

#[test]
fn rows_that_were_prepared_ahead_are_not_sent_after_a_pause_or_an_erasure() {
    for interruption in [Interruption::Pause, Interruption::Erasure] {
        let mut interrupted_count = 0;
        for seed in 0..20 {
            let run = SimRun::with_fan_out(plan(seed, 1));
            run.world.observations().after_read_ahead = Some(interruption);
            start_broadcast(&run, "marketing", BroadcastPlan::default());
            run.start_all_nodes();
            run.world.sim.run(run.world.sim.now() + Duration::from_secs(20), || false);
            if run.world.observations().after_read_ahead.is_some() {
                continue;
            }
            interrupted_count += 1;
            // The chunk's first row repeats an earlier one.
            for row_index in row_indexes().rev().take(ROWS_PER_CHUNK as usize - 1) {
                let record = run.read_record(row_notification_id(&run, row_index));
                assert!(record.is_none(), "{interruption:?}, seed {seed}, row {row_index}");
            }
        }
        assert!(interrupted_count > 0, "no rows were prepared ahead");
    }
}
