//! Alerts operators once when an incident starts and once when it ends, however many nodes detect it. Does not
//! depend on the accept path or the engine, since those may be what is failing. See
//! `docs/decisions/operations.md#alerts-bypass-the-engine` for the rationale.

pub mod ledger;
mod send;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::history_status::HistoryStatus;
use belfry_core::observe::incidents::{Incident, IncidentKind};
use belfry_core::observe::{MonitoringEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::{DeliveryStore, QueueDepths};
use belfry_core::text::duration::ConfigDuration;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::{Key, KeyKind, Lane, Priority, UnixMs, derive_key};
use futures::FutureExt as _;
use futures::stream::{FuturesUnordered, StreamExt};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use self::ledger::{AlertLedger, AlertNotice, Observation};
pub use self::send::{AlertChannel, AlertDestination};
use crate::key_expiry::KeyExpiries;

/// A store that does not respond within this time counts as unavailable.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a node without alert targets counts the expiring API keys, for Prometheus.
const KEY_METRIC_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// A node that is silent for this many maximum check intervals loses its rank (its place in the order in which nodes
/// report a store outage).
const MAX_MISSED_CHECKS: u32 = 3;

/// The `[alerts]` configuration, with the targets' providers constructed.
pub struct AlertPlan {
    pub installation_name: String,
    pub check_interval: Duration,
    pub fire_after: Duration,
    pub takeover_delay: Duration,
    pub max_lane_age: BTreeMap<Priority, Duration>,
    pub max_unknown_age: Duration,
    pub muted_kinds: Vec<IncidentKind>,
    pub runbook_url: String,
    pub targets: BTreeMap<String, AlertDestination>,
}

impl AlertPlan {
    /// The longest time between two checks by a healthy node.
    fn max_check_interval(&self) -> Duration {
        self.check_interval * 3 + STORE_TIMEOUT
    }

    /// Returns incidents for deliveries that have waited too long or need an operator.
    fn backlog_incidents(&self, depths: &QueueDepths, is_paused: &dyn Fn(&Lane) -> bool, now: UnixMs) -> Vec<Incident> {
        let mut incidents = Vec::new();
        let age_if_exceeded =
            |since: Option<_>, max_age: Duration| Some(now.since(since?)).filter(|age| *age > max_age);
        for depth in depths.lanes.iter().filter(|depth| !is_paused(&depth.lane)) {
            let Lane { provider, priority } = &depth.lane;
            if let Some(age) =
                self.max_lane_age.get(priority).and_then(|max_age| age_if_exceeded(depth.oldest_due_at, *max_age))
            {
                let (priority, age) = (priority.name(), ConfigDuration::from_secs(age.as_secs()));
                let summary = format!(
                    "Deliveries due for {provider} at {priority} priority: {}; the oldest has waited for {age}.",
                    depth.due
                );
                incidents.push(Incident::new(IncidentKind::LaneStuck, provider, summary));
            }
        }
        if let Some(age) = age_if_exceeded(depths.oldest_unknown_at, self.max_unknown_age) {
            let (count, age) = (depths.unknown_count, ConfigDuration::from_secs(age.as_secs()));
            let summary = format!("Deliveries with an unknown outcome: {count}; the oldest has waited for {age}.");
            incidents.push(Incident::new(IncidentKind::UnknownOutcomes, "", summary));
        }
        if depths.parked_count > 0 {
            let summary = format!("Parked deliveries waiting for an operator: {}.", depths.parked_count);
            incidents.push(Incident::new(IncidentKind::Parked, "", summary));
        }
        if depths.on_hold_count > 0 {
            let summary = format!("Deliveries held since the store was restored: {}.", depths.on_hold_count);
            incidents.push(Incident::new(IncidentKind::HeldAfterRestore, "", summary));
        } else if depths.restored_at.is_some() {
            let summary = "The hold after a restore has not been released. Workflow runs and schedules may be waiting.";
            incidents.push(Incident::new(IncidentKind::HeldAfterRestore, "", summary));
        }
        incidents
    }

    fn should_notify(&self, target_name: &str, kind: IncidentKind) -> bool {
        !self.muted_kinds.contains(&kind)
            && self.targets.get(target_name).is_some_and(|target| kind.is_critical() || !target.only_critical)
    }
}

/// The dependencies that become available once the store is open.
pub struct AlertStores {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub vault: Arc<Vault>,
    pub key_expiries: KeyExpiries,
    /// Whether other nodes may use the same store.
    pub is_shared: bool,
    /// Whether pauses cover a whole lane, in which case its backlog is intentional.
    pub is_paused: Box<dyn Fn(&Lane) -> bool + Send + Sync>,
}

pub struct Alerts {
    pub node: String,
    pub plan: watch::Sender<Arc<AlertPlan>>,
    pub store: OnceLock<AlertStores>,
    /// Returns the incidents that this node detects by itself.
    pub local_incidents: Box<dyn Fn() -> Vec<Incident> + Send + Sync>,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
    /// Notices that this node tried to send, each with whether it arrived, that are not yet recorded in the store.
    pub unsaved_results: Mutex<Vec<(AlertNotice, bool)>>,
}

/// State that a node carries from one check to the next.
#[derive(Default)]
struct NodeAlertState {
    /// How many nodes ranked ahead of this one when it last reached the store; 0 if it never has.
    rank: u32,
    store_available_since: Option<MonotonicTime>,
    store_unavailable_since: Option<MonotonicTime>,
    /// Tracks the incident of the store being unavailable, which cannot be recorded in the store.
    outage_ledger: AlertLedger,
}

fn ledger_key() -> Key {
    derive_key(KeyKind::Document, &["alerts", "book", "", ""].map(str::as_bytes))
}

impl Alerts {
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let (mut state, mut plan_updates, started_at) =
            (NodeAlertState::default(), self.plan.subscribe(), self.clock.monotonic());
        loop {
            let plan = plan_updates.borrow_and_update().clone();
            if plan.targets.is_empty() {
                state = NodeAlertState::default();
                tokio::select! {
                    biased;
                    _ = plan_updates.changed() => {}
                    () = context.sleep(KEY_METRIC_INTERVAL) => self.count_expiring_keys().await,
                }
                continue;
            }
            let (notices, outage) =
                match with_store_timeout(&*self.clock, STORE_TIMEOUT, self.run_check(&plan, &state)).await {
                    Ok((rank, notices)) => {
                        (state.rank, state.store_unavailable_since) = (rank, None);
                        self.lock_unsaved_results().clear();
                        state.store_available_since.get_or_insert(self.clock.monotonic());
                        (notices, None)
                    }
                    Err(error) => (Vec::new(), self.handle_store_failure(&plan, &mut state, &error)),
                };
            let now = self.clock.now();
            state.outage_ledger.observe(
                Observation { now, incidents: outage.as_slice(), observed_for: self.clock.monotonic() - started_at },
                &plan,
            );
            let outage_notices = state.outage_ledger.claim_notices(now, &plan);
            let settle_outage_notice =
                |notice, has_arrived| state.outage_ledger.settle(&notice, has_arrived, self.clock.now(), &plan);
            let queue_result = |notice, has_arrived| self.lock_unsaved_results().push((notice, has_arrived));
            let (any_arrived, _) = tokio::join!(
                self.send_notices(&plan, notices, queue_result),
                self.send_notices(&plan, outage_notices, settle_outage_notice)
            );
            // After a send, skip the sleep so that the next check records the result at once: if the node dies before
            // that, the notice is sent again.
            if !any_arrived {
                context.sleep(plan.check_interval).await;
            }
        }
    }

    async fn count_expiring_keys(&self) {
        if let Some(store) = self.store.get()
            && let Ok(count) = with_store_timeout(&*self.clock, STORE_TIMEOUT, store.key_expiries.count().map(Ok)).await
        {
            self.telemetry.record(&TelemetryEvent::ExpiringKeys { count });
        }
    }

    /// Handles a check that could not reach the store, when nodes cannot coordinate. The first-ranked node reports the
    /// outage at once; every other node first waits one takeover delay for each node ranked ahead of it, in case those
    /// nodes are dead.
    fn handle_store_failure(
        &self,
        plan: &AlertPlan,
        state: &mut NodeAlertState,
        reason: &StoreError,
    ) -> Option<Incident> {
        let now = self.clock.monotonic();
        state.store_available_since = None;
        let outage_duration = now - *state.store_unavailable_since.get_or_insert(now);
        (outage_duration >= plan.takeover_delay.saturating_mul(state.rank)).then(|| {
            let reason: String = reason.to_string().chars().take(400).collect();
            Incident::new(IncidentKind::StoreUnavailable, "", format!("{} cannot accept or send: {reason}", self.node))
        })
    }

    /// Runs one check. Returns this node's rank and the notices that it should send.
    async fn run_check(&self, plan: &AlertPlan, state: &NodeAlertState) -> Result<(u32, Vec<AlertNotice>), StoreError> {
        let store = self
            .store
            .get()
            .ok_or_else(|| StoreError::Unavailable("the node is still waiting for the store to open".into()))?;
        let problems = store.deliveries.probe().await?;
        if !problems.is_empty() {
            return Err(StoreError::Unavailable(problems.join("; ").into()));
        }
        let mut incidents = (self.local_incidents)();
        if let Some(HistoryStatus::Unusable { reason }) = store.deliveries.history_status() {
            incidents.push(Incident::new(IncidentKind::HistoryDown, "", format!("On {}, {reason}", self.node)));
        }
        let depths = store.deliveries.queue_depths().await?;
        incidents.extend(plan.backlog_incidents(&depths, &*store.is_paused, self.clock.now()));
        incidents.extend(store.key_expiries.incidents().await);
        self.count_expiring_keys().await;
        let observed_for = state.store_available_since.map_or(Duration::ZERO, |since| self.clock.monotonic() - since);
        // Decide when a silent node counts as dead. If the store is not shared, any other node in the ledger is an
        // earlier process and certainly gone. Just after a store outage, the other nodes may not have had time to
        // report yet.
        let max_silence = match plan.max_check_interval() * MAX_MISSED_CHECKS {
            _ if !store.is_shared => Duration::ZERO,
            _ if observed_for < plan.max_check_interval() => Duration::MAX,
            max_silence => max_silence,
        };
        let update_ledger = store.vault.update(ledger_key().into(), |stored: &mut Option<AlertLedger>| {
            let (ledger, now) = (stored.get_or_insert_default(), self.clock.now());
            self.lock_unsaved_results().iter().for_each(|(notice, arrived)| ledger.settle(notice, *arrived, now, plan));
            ledger.observe(Observation { now, incidents: &incidents, observed_for }, plan);
            (ledger.register_node(&self.node, now, max_silence), ledger.claim_notices(now, plan))
        });
        match update_ledger.await {
            // The ledger was encrypted with a key that no longer exists, so discard it. Alerting twice is better than
            // never alerting.
            Err(StoreError::Corrupt(_)) => {
                store.vault.remove(ledger_key().into()).await.map(|()| (state.rank, Vec::new()))
            }
            other => other,
        }
    }

    /// Sends the notices concurrently, so that a hanging target delays no other. Calls `on_result` with whether each
    /// one arrived. Returns whether any arrived.
    async fn send_notices(
        &self,
        plan: &AlertPlan,
        notices: Vec<AlertNotice>,
        mut on_result: impl FnMut(AlertNotice, bool),
    ) -> bool {
        let send_notice = |notice: AlertNotice| async move { (plan.send(&notice, &*self.clock).await.err(), notice) };
        let (mut sends, mut any_arrived) = (FuturesUnordered::from_iter(notices.into_iter().map(send_notice)), false);
        while let Some((error, notice)) = sends.next().await {
            any_arrived |= error.is_none();
            on_result(notice.clone(), error.is_none());
            let AlertNotice { target, kind, incident_subject, resolved_at, .. } = notice;
            self.telemetry.record(&TelemetryEvent::Monitoring(MonitoringEvent::Alert {
                destination: target,
                kind,
                subject: incident_subject,
                resolved: resolved_at.is_some(),
                error,
            }));
        }
        any_arrived
    }

    fn lock_unsaved_results(&self) -> MutexGuard<'_, Vec<(AlertNotice, bool)>> {
        self.unsaved_results.lock()
    }

    /// Records unsaved results and deregisters this node. Call after the last check, so that nothing is sent twice and
    /// the next node takes over.
    pub async fn deregister(&self) {
        let plan = self.plan.borrow().clone();
        let Some(store) = self.store.get().filter(|_| !plan.targets.is_empty()) else { return };
        let update = |stored: &mut Option<AlertLedger>| {
            let Some(ledger) = stored else { return };
            self.lock_unsaved_results()
                .iter()
                .for_each(|(notice, arrived)| ledger.settle(notice, *arrived, self.clock.now(), &plan));
            ledger.remove_node(&self.node);
        };
        // If this fails, the other nodes drop this one once it has been silent long enough.
        tokio::time::timeout(Duration::from_secs(2), store.vault.update(ledger_key().into(), update)).await.ok();
    }
}
