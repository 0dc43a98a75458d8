//! Copies the progress of a run's notifications (such as sent, seen or clicked) into the run's state. A
//! notification's record may expire during a long delay, so a run whose conditions read that progress wakes shortly
//! before the expiry. After the expiry, the tombstone still has the final state, and the inbox still knows whether its
//! message was read.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::loss_gate::LossGate;
use belfry_core::observe::circuits::OpenCircuitsFn;
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::records::Result;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::StateName;
use belfry_domain::workflow::{SendFact, SendProgress};
use belfry_domain::{Delivery, NotificationId, State, UnixMs};
use belfry_service::inbox::InboxService;

use super::record::ActiveRun;

/// Maximum time between copying a notification's progress and the expiry of its record.
const MAX_EXPIRY_MARGIN: Duration = Duration::from_secs(600);
pub(super) const MIN_OUTCOME_CHECK_DELAY: Duration = Duration::from_secs(5);
/// Minimum time between checks of a message that is held for long.
const HELD_CHECK_DELAY: Duration = Duration::from_secs(60);

/// The engine wakes a run only after it has written an outcome, so a crash can lose the wake. Checks at doubling
/// intervals make up for that while the delivery is unfinished.
fn next_outcome_check(delivery: &Delivery, now: UnixMs) -> UnixMs {
    let due_at = if delivery.state.is_waiting() {
        delivery.due_at
    } else {
        delivery.timeline.entries.last().map_or(delivery.created_at, |entry| entry.at)
    };
    now.max(due_at).plus(now.since(due_at).max(MIN_OUTCOME_CHECK_DELAY))
}

/// The time from which a wait's timeout counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WaitStart {
    pub at: UnixMs,
    /// Whether the awaited message has yet to leave.
    pub is_estimate: bool,
}

impl ActiveRun {
    pub(super) fn check_progress_by(&mut self, at: UnixMs) {
        self.progress_check_at = Some(self.progress_check_at.map_or(at, |earlier| earlier.min(at)));
    }

    /// Returns `left_at`, or else when all the deliveries had ended. While they are held, returns an estimate that is
    /// not in the past, and schedules a check in case they leave sooner.
    fn departure_time(
        &mut self,
        deliveries: &[&Delivery],
        left_at: Option<UnixMs>,
        timeout: Duration,
        now: UnixMs,
    ) -> Option<WaitStart> {
        let exactly = |at| WaitStart { at, is_estimate: false };
        if let Some(left_at) = left_at {
            // A message that leaves at once is not worth a second write of its run.
            let began_at = self.state().records.last()?.at;
            let is_prompt = left_at.since(began_at) < (timeout / 100).min(Duration::from_secs(1));
            return Some(exactly(if is_prompt { began_at } else { left_at }));
        }
        let estimate = |delivery: &&Delivery| match &delivery.state {
            State::Sending { .. } => Some(now),
            // The margin keeps a short timeout from polling a paused message.
            state if state.is_waiting() => {
                Some(delivery.due_at.max(now.plus((now.since(delivery.due_at) / 4).min(HELD_CHECK_DELAY))))
            }
            _ => None,
        };
        if let Some(earliest) = deliveries.iter().filter_map(estimate).min() {
            self.check_progress_by(now.plus(timeout.max(HELD_CHECK_DELAY)));
            return Some(WaitStart { at: earliest, is_estimate: true });
        }
        let ended_at = |delivery: &&Delivery| delivery.ended_at.or_else(|| Some(delivery.timeline.entries.last()?.at));
        deliveries.iter().filter_map(ended_at).max().map(exactly)
    }

    pub(super) fn awaits_outcome_of(&self, step: u8) -> bool {
        self.trigger.workflow.waiter(self.id(), step).is_some_and(|waiter| waiter.reads_outcome)
    }
}

/// Reads what has become of a run's notifications.
pub(crate) struct ProgressReader {
    pub inbox: InboxService,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub loss_gate: Arc<LossGate>,
    pub clock: Arc<dyn Clock>,
    pub policy: PolicySource,
    pub circuits: OpenCircuitsFn,
}

impl ProgressReader {
    /// Adds the latest progress of the run's notifications to its state, without writing it. Returns the time from
    /// which its open wait counts, if that depends on them.
    pub(super) async fn refresh_progress(&self, run: &mut ActiveRun) -> Result<Option<WaitStart>> {
        let (owner, workflow) = (run.trigger.state.owner(), run.trigger.workflow.clone());
        let send_steps: Vec<u8> = run.state().sends().collect();
        let mut wait_start = None;
        for index in send_steps {
            let Some(step) = workflow.step(index) else { continue };
            let id = run.state().inherited_from(index).unwrap_or(run.id()).notification_id(&step.name);
            let progress = match self.deliveries.read(&owner, id).await? {
                Some(record) => {
                    let now = self.clock.now();
                    let ended_at = record.deliveries.iter().map(|delivery| delivery.ended_at.unwrap_or(now)).max();
                    let progress = SendProgress::from_deliveries(&record.deliveries);
                    let unfinished = record.deliveries.iter().filter(|delivery| !delivery.has_ended());
                    if run.awaits_outcome_of(index) {
                        unfinished.for_each(|delivery| run.check_progress_by(next_outcome_check(delivery, now)));
                    }
                    if progress.seen_at.is_none() || workflow.reads_engagement() {
                        self.schedule_progress_check(run, ended_at.unwrap_or(now));
                    }
                    if let Some(wait) = run.state().open_wait(&workflow) {
                        let awaited = wait.awaited_deliveries(&step.name, &record.deliveries);
                        let left_at = awaited.iter().filter_map(|delivery| self.left_at(delivery, now)).min();
                        wait_start = wait_start.max(run.departure_time(&awaited, left_at, wait.timeout, now));
                    }
                    progress
                }
                None => self.progress_without_record(&owner, run, index, id).await?,
            };
            run.record.value.state.record_progress(index, progress);
        }
        Ok(wait_start)
    }

    /// Returns when the delivery was first tried, so that a provider's outage does not postpone the fallback.
    fn left_at(&self, delivery: &Delivery, now: UnixMs) -> Option<UnixMs> {
        let sent_at = SendProgress::from_deliveries(std::slice::from_ref(delivery)).sent_at;
        let circuit = (self.circuits)().into_iter().find(|circuit| {
            // These block only some deliveries, each of which records that.
            let is_partial = circuit.service.is_some()
                || matches!(circuit.reason, CircuitOpenReason::SenderRefused | CircuitOpenReason::RepeatedRefusals);
            circuit.provider == delivery.lane.provider && !is_partial
        });
        delivery.first_tried_at(circuit.map(|circuit| circuit.since), now).or(sent_at)
    }

    /// Schedules a progress check shortly before a notification's record can expire. `ended_at` is the time at which
    /// the notification ended, or the earliest at which it can end.
    pub(super) fn schedule_progress_check(&self, run: &mut ActiveRun, ended_at: UnixMs) {
        let retention = (self.policy)().record_retention;
        let check_at = ended_at.plus(retention).minus((retention / 4).min(MAX_EXPIRY_MARGIN));
        if check_at > self.clock.now() {
            run.check_progress_by(check_at);
        }
    }

    /// Derives a notification's progress from the inbox or its tombstone, for when its record has expired.
    async fn progress_without_record(
        &self,
        owner: &Owner,
        run: &ActiveRun,
        step: u8,
        id: NotificationId,
    ) -> Result<SendProgress> {
        let recipient = RecipientRef { owner: owner.clone(), recipient: run.recipient().to_owned() };
        let now = self.clock.now();
        if let Some(seen_at) = self.inbox.seen_at(&recipient, id).await? {
            return Ok(SendProgress::from_fact(SendFact::Seen, seen_at));
        }
        let tombstone = self.deliveries.get_tombstone(id).await?;
        let milestone = match tombstone.map(|tombstone| tombstone.state) {
            Some(StateName::Accepted) => SendFact::Sent,
            Some(StateName::Delivered) => SendFact::Delivered,
            // A tombstone has the state of the least successful delivery, so a failure in it is ignored if the run
            // already knows that a delivery was sent.
            Some(StateName::Bounced | StateName::Failed | StateName::Expired | StateName::Suppressed)
                if run.state().progress(step).is_some_and(|stored_progress| stored_progress.sent_at.is_none()) =>
            {
                SendFact::Failed
            }
            _ => return Ok(SendProgress::default()),
        };
        let accepted_at = run.state().steps().find(|(index, _)| *index == step).map(|(_, record)| record.at);
        let stored_timestamp =
            run.state().progress(step).and_then(|stored_progress| stored_progress.time_of(milestone));
        Ok(SendProgress::from_fact(milestone, stored_timestamp.or(accepted_at).unwrap_or(now)))
    }

    /// Whether the notification has a record or a tombstone. If it has a record, waits until that is durable.
    pub(crate) async fn notification_exists(&self, owner: &Owner, id: NotificationId) -> Result<bool> {
        let deliveries = &self.deliveries;
        let pin = self.loss_gate.pin_servers();
        if deliveries.read(owner, id).await?.is_some() {
            pin.confirm(deliveries.wait_until_durable_for(&[id.0])).await?;
            return Ok(true);
        }
        Ok(deliveries.get_tombstone(id).await?.is_some())
    }
}
