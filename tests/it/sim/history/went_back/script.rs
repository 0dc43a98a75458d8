//! What people do before the snapshot, in the period that is lost and afterwards, and what must then be true.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{HistoryEvent, MaintenanceEvent, TelemetryEvent};
use belfry_core::ports::broadcasts::BroadcastStore as _;
use belfry_core::ports::history::{HistoryStore as _, LiveRecordStore as _};
use belfry_core::ports::holds::HoldStore as _;
use belfry_domain::broadcast::{BroadcastPlan, BroadcastState, HaltReason, Rate};
use belfry_domain::{NotificationId, UnixMs};
use futures::future::{join, join_all, join4};
use serde_json::{Value, json};

use super::Rule;
use super::cluster::Cluster;
use super::operator::ERASED_PERSON;
use crate::sim::fan_out::{load_broadcast, start_broadcast};
use crate::sim::history::OutageKind;
use crate::sim::workflows::cluster::expect_ready;

/// The stored recipients: one who changes their address, one who is deleted and one who is erased.
pub const PEOPLE: [&str; 3] = ["moving", "leaving", ERASED_PERSON];
/// Each uses a code in the lost period. They differ in what they do next.
const USERS: [&str; 3] = ["hasty", "patient", "returning"];

struct Snapshot {
    at: UnixMs,
    /// At-most-once messages that are waiting.
    scheduled: Vec<NotificationId>,
    codes: Vec<NotificationId>,
    /// The messages of the person who will be erased.
    erased: Vec<NotificationId>,
    processed_rows: u64,
}

/// What was true when the live store failed.
struct Loss {
    duration: Duration,
    used_codes: Vec<String>,
    /// The at-most-once requests of the lost period, by key.
    requests: Vec<(String, NotificationId)>,
    /// The at-most-once messages whose outcome the history store has.
    moved: Vec<NotificationId>,
}

fn status_update(version: i64) -> Value {
    json!({"to": {"email": "status@example.com"}, "collapse": "order", "version": version})
}

pub async fn play(cluster: Arc<Cluster>) {
    let world = &cluster.run.world;
    let snapshot = cluster.work_until_snapshot().await;
    let loss = cluster.work_until_failure(&snapshot).await;
    cluster.fail_and_return().await;
    let earlier_mail_count = cluster.mail().len();
    let (new_messages, ()) = join(cluster.work_after_return(&loss), cluster.end_faults()).await;
    cluster.sleep(100).await;

    let mail = cluster.mail().split_off(earlier_mail_count);
    let was_sent = |id: &NotificationId| mail.iter().any(|mail| mail.id == *id);
    let has_mail = |name: &str| mail.iter().any(|mail| mail.to == name);
    cluster.require(new_messages.iter().all(was_sent), Rule::NewMessageArrives);
    cluster.require(!has_mail("leaving"), Rule::DeletedRecipientGetsNothing);
    cluster.require(!snapshot.codes.iter().any(was_sent), Rule::VoidCodeIsNotSent);
    // After 15 seconds without the history store, new requests are sent with what the live store has.
    let is_unverified = |event: &_| {
        matches!(event, TelemetryEvent::Maintenance(MaintenanceEvent::History(HistoryEvent::RedisUnverified { .. })))
    };
    let gave_up = world.observations().events.iter().any(is_unverified);
    cluster.require(
        !gave_up || cluster.plan.has_random_faults || cluster.plan.history_delay.as_secs() > 15,
        Rule::RecoveryEnds,
    );
    cluster.require(gave_up || !has_mail("previous"), Rule::AddressIsCurrent);
    cluster.require(gave_up || !has_mail("status"), Rule::VersionsOnlyRise);
    let mut protected = loss.moved.iter().filter(|id| !gave_up || snapshot.scheduled.contains(id));
    cluster.require(!protected.any(was_sent), Rule::MovedMessageIsNotRepeated);

    let broadcast = load_broadcast(&cluster.run);
    let is_paused = broadcast.state == BroadcastState::Paused(HaltReason::Restored);
    cluster.require(is_paused && broadcast.counts.processed == snapshot.processed_rows, Rule::BroadcastIsPaused);
    let is_held = expect_ready(cluster.run.store.active_hold()).is_some();
    cluster.require(is_held == (loss.duration.as_secs() > 300), Rule::OnlyALongLossIsHeld);

    if let Some(fresh) = mail.iter().find(|mail| mail.to == "returning") {
        cluster.require(!loss.used_codes.contains(&fresh.text), Rule::CodeIsUsedOnce);
        cluster.require(cluster.log_in("fresh", "returning", &fresh.text).await, Rule::NewCodeWorks);
    }
    // A clock that was set back reaches the time of the old codes again.
    world.step_wall_clock((snapshot.at.0 - world.now().0).max(0));
    cluster.require(!cluster.log_in("again", "patient", &loss.used_codes[1]).await, Rule::CodeIsUsedOnce);
    let code = cluster.read_code(cluster.request_code("last code", "patient").await).await;
    cluster.require(cluster.log_in("last", "patient", &code).await, Rule::NewCodeWorks);
    // An erasure waits for the lease of a delivery in flight, which a clock that was set back has prolonged until now.
    cluster.sleep(10).await;
    cluster.check_operator_changes(&snapshot.erased, &cluster.mail()[earlier_mail_count..]);
}

impl Cluster {
    async fn sleep(&self, seconds: u64) {
        self.run.world.sim.sleep(Duration::from_secs(seconds)).await;
    }

    async fn read_code(&self, id: NotificationId) -> String {
        self.wait_for(|| self.mail().into_iter().find(|mail| mail.id == id)).await.text
    }

    async fn wait_until_copied(&self) {
        let is_copied = || self.redis.is_mirrored() && expect_ready(self.run.store.pending_changes(0)).is_empty();
        self.wait_for(|| is_copied().then_some(())).await;
    }

    async fn work_until_snapshot(&self) -> Snapshot {
        let world = &self.run.world;
        self.set_address("moving", "previous").await;
        self.set_address("leaving", "leaving").await;
        let rate = Rate::new(1, Duration::from_secs(4)).ok();
        start_broadcast(&self.run, "marketing", BroadcastPlan { rate, ..BroadcastPlan::default() });
        self.wait_until_copied().await;
        self.sleep(1 + world.sim.random_below(15)).await;
        let erased = self.prepare_operator_changes().await;
        let time_in = |seconds| world.now().plus(Duration::from_secs(seconds)).to_rfc3339();
        let offer = json!({"to": {"recipient": "leaving"}, "send_at": time_in(self.plan.lost_period.as_secs() + 35)});
        self.send("offer", "marketing", offer).await;
        let mut scheduled = Vec::new();
        for seconds in [1, 5, 15, 60] {
            scheduled.push(
                self.send(&format!("scheduled-{seconds}"), "marketing", json!({"send_at": time_in(seconds)})).await,
            );
        }
        // Without a pause, the codes would be sent before the snapshot.
        self.redis.server().refuses_claims = true;
        let codes = join_all(USERS.map(|name| self.request_code(name, name))).await;
        self.redis.save_snapshot();
        self.redis.server().refuses_claims = false;
        Snapshot {
            at: world.now(),
            scheduled,
            codes,
            erased,
            processed_rows: load_broadcast(&self.run).counts.processed,
        }
    }

    async fn work_until_failure(&self, snapshot: &Snapshot) -> Loss {
        let world = &self.run.world;
        let started_at = world.sim.now();
        let mut used_codes = Vec::new();
        for (name, id) in USERS.into_iter().zip(&snapshot.codes) {
            let code = self.read_code(*id).await;
            assert!(self.log_in("first", name, &code).await);
            used_codes.push(code);
        }
        self.sleep(2).await;
        self.delete_recipient("leaving").await;
        self.make_operator_changes().await;
        self.read_code(self.send("version-2", "receipt", status_update(2)).await).await;
        self.sleep(1).await;
        if self.plan.sets_clock_back {
            world.step_wall_clock(-3_600_000);
        }
        world.observations().faults_enabled = self.plan.has_random_faults;
        self.set_address("moving", "current").await;
        if self.plan.aborts_broadcast {
            let aborted = load_broadcast(&self.run).abort(HaltReason::OperatorRequested, world.now()).unwrap();
            assert!(expect_ready(self.run.store.write_broadcast(&aborted)));
        }
        let mut requests = Vec::new();
        while world.sim.now() < started_at + self.plan.lost_period {
            let key = format!("request-{}", requests.len());
            requests.push((key.clone(), self.send(&key, "marketing", json!({})).await));
            world.sim.sleep(self.plan.lost_period / 20).await;
        }
        self.wait_until_copied().await;
        let mut moved = Vec::from_iter(requests.iter().map(|(_, id)| *id).chain(snapshot.scheduled.clone()));
        moved.retain(|id| expect_ready(self.rows.get(&[*id]))[0].is_some());
        Loss { duration: world.sim.now() - started_at, used_codes, requests, moved }
    }

    async fn fail_and_return(&self) {
        let world = &self.run.world;
        self.redis.server().is_down = true;
        let outage = if world.sim.chance(70) { OutageKind::Refusing } else { OutageKind::Hanging };
        world.observations().history_outage = (!self.plan.history_delay.is_zero()).then_some(outage);
        for node in (1..=self.plan.node_count).filter(|_| self.plan.restarts_nodes) {
            world.sim.schedule_crash(node, world.sim.poll_count(node) + 1);
        }
        world.sim.sleep(Duration::from_millis(600 + world.sim.random_below(8_000))).await;
        self.redis.return_to_snapshot(self.plan.is_failover);
    }

    async fn end_faults(&self) {
        let world = &self.run.world;
        world.sim.sleep(self.plan.history_delay).await;
        world.observations().history_outage = None;
        if self.plan.has_random_faults {
            // Often in the middle of the replay.
            world.sim.schedule_crash(1, world.sim.poll_count(1) + 1 + world.sim.random_below(300));
        }
        self.sleep(world.sim.random_below(20)).await;
        world.observations().faults_enabled = false;
    }

    /// Returns the new messages, which must arrive.
    async fn work_after_return(&self, loss: &Loss) -> Vec<NotificationId> {
        let new_messages = async {
            let mut ids = vec![self.request_code("new code", "returning").await];
            for index in 0..5 {
                ids.push(self.send(&format!("new-{index}"), "receipt", json!({})).await);
                self.sleep(1).await;
            }
            ids
        };
        let repeats = Vec::from_iter(loss.requests.iter().map(|(key, _)| self.send(key, "marketing", json!({}))));
        let (mut ids, to_profile, is_logged_in, _) = join4(
            new_messages,
            self.send("security", "receipt", json!({"to": {"recipient": "moving"}})),
            self.log_in("again", "hasty", &loss.used_codes[0]),
            join(join_all(repeats), self.send("version-1", "receipt", status_update(1))),
        )
        .await;
        self.require(!is_logged_in, Rule::CodeIsUsedOnce);
        ids.push(to_profile);
        ids
    }
}
