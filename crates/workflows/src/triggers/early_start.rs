//! Starts a trigger for one person as it is accepted, if this node's worker is idle. The trigger's own commit creates
//! its run, and the worker gets that run in memory, so it neither polls nor reads the trigger back.
//!
//! The stored records are those of a finished fan-out, with the run leased. So after a crash, or if the reply to the
//! commit is lost, any worker takes the run when the lease expires.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use belfry_core::observe::WorkflowEvent;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::records::{Change, Index, Result, Tracked};
use belfry_core::work_queue::Tier;
use belfry_domain::workflow::TriggerId;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::fan_out::FanOuts;
use super::record::{Phase, TriggerContent, TriggerState, content_key};
use crate::recovery::verdict::{Hold, repeated_loss};
use crate::runs::record::{ActiveRun, Run};

/// Shorter than the usual lease, because a caller that disconnects during the commit also leaves the run unstarted.
const START_LEASE: Duration = Duration::from_secs(2);
/// A run that has waited longer for the worker reads its trigger again, which may have been cancelled meanwhile.
const MAX_UNCHECKED_WAIT: Duration = Duration::from_millis(5);

/// A run that was stored with its trigger, and has taken no step.
pub(crate) struct NewRun {
    pub run: ActiveRun,
    stored_at: MonotonicTime,
}

/// Passes new runs from requests to the worker loop of their tier.
#[derive(Default)]
pub(crate) struct RunHandovers([Handover; Tier::ALL.len()]);

#[derive(Default)]
struct Handover {
    /// Set while the loop waits, until a trigger arrives. A run that skipped the queue at any other time could overtake
    /// earlier triggers and other tenants.
    is_idle: AtomicBool,
    runs: Mutex<Vec<NewRun>>,
    added: Notify,
}

impl Handover {
    fn runs(&self) -> MutexGuard<'_, Vec<NewRun>> {
        self.runs.lock()
    }
}

/// Clears [`Handover::is_idle`] when the wait ends or is dropped.
struct IdleGuard<'a>(&'a AtomicBool);

impl Drop for IdleGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

impl RunHandovers {
    const fn of(&self, tier: Tier) -> &Handover {
        &self.0[tier as usize]
    }

    /// Waits for a new run. The tier's loop counts as idle for as long as it awaits this.
    pub async fn wait(&self, tier: Tier) {
        let handover = self.of(tier);
        handover.is_idle.store(true, Ordering::SeqCst);
        let _guard = IdleGuard(&handover.is_idle);
        handover.added.notified().await;
    }
}

impl FanOuts {
    /// Called for every new trigger. Returns whether to store it with [`Self::store_with_run`].
    pub(super) fn reserve_idle_worker(&self, state: &TriggerState, content: &TriggerContent) -> bool {
        let was_idle = self.handovers.of(state.tier(state.is_bulk)).is_idle.swap(false, Ordering::SeqCst);
        was_idle
            && content.only_recipient.is_some()
            && content.attachments.is_none()
            && state.replacement.is_none()
            && state.start_at.is_none()
            && !state.has_pending_profiles()
            && self.records.store.can_lease_at_creation()
            // The trigger may repeat one that was cancelled, and that the store has lost since.
            && repeated_loss(&self.records, state.created_at).is_none()
    }

    /// Stores a trigger and its run in one transaction, and hands the run to the worker. Returns `false` and stores
    /// nothing if the recipient gets no run, or if one of the records exists.
    pub(super) async fn store_with_run(
        &self,
        id: TriggerId,
        state: &TriggerState,
        content: &TriggerContent,
    ) -> Result<bool> {
        let Phase::FanOut(audience) = &state.phase else { return Ok(false) };
        let mut page = self.read_audience_page(&state.owner(), audience, &state.skipped, 1, false).await?;
        let Some(recipient) = page.recipients.pop_first() else { return Ok(false) };
        let now = self.clock.now();
        let mut record = Tracked::new(id.0, state.clone());
        let finished_events = record.value.advance_cursor(id, page.rest, page.skipped, now).events;
        let trigger = self.trigger_records.assemble_trigger(id, record.value.clone(), content.clone()).await?;
        let mut run = ActiveRun::new(Run::start(&trigger, recipient, now), trigger);

        let mut change = Change::default();
        change.events.push(WorkflowEvent::Triggered { trigger: id, result: "accepted" });
        self.trigger_records.put_trigger(&mut change, &mut record);
        self.records.put(&mut change, &mut Tracked::new(content_key(id), content.clone()), None, |_| Index::default());
        self.run_records.put_run(&mut change, &mut run, now.plus(START_LEASE));
        change.events.extend(finished_events);
        change.misses.extend(run.trigger.audience_misses(&record.value.skipped, &(self.policy)()));
        if !self.records.commit_all(vec![change]).await? {
            return Ok(false);
        }
        let handover = self.handovers.of(state.tier(state.is_bulk));
        handover.runs().push(NewRun { run, stored_at: self.clock.monotonic() });
        handover.added.notify_one();
        Ok(true)
    }

    /// Returns the runs that were handed to the tier's loop. If the store would now refuse a lease, they are left to a
    /// later poll.
    pub(crate) fn take_new_runs(&self, tier: Tier) -> Vec<NewRun> {
        let mut runs = std::mem::take(&mut *self.handovers.of(tier).runs());
        runs.retain(|_| self.records.store.can_lease_at_creation());
        runs
    }

    /// Advances a new run until it waits or ends. Does nothing once its lease has expired.
    pub(crate) async fn start_new_run(&self, new_run: NewRun, hold: Option<Hold>) {
        let wait = self.clock.monotonic().saturating_sub(new_run.stored_at);
        if wait >= START_LEASE {
            return;
        }
        let runs = if wait > MAX_UNCHECKED_WAIT {
            self.run_records.attach_readable_triggers(vec![new_run.run.record]).await
        } else {
            vec![new_run.run]
        };
        self.runner.resume(runs, hold).await;
    }
}
