//! Creates a trigger's runs, one page at a time. The runs are created first and the cursor advances second, so after a
//! crash the page is processed again and its runs already exist. A run's id derives from its recipient, so a person who
//! is reached again, in any page, gets no second run.

use std::pin::pin;
use std::sync::Arc;

use belfry_core::observe::WorkflowEvent;
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::records::CommitResult;
use belfry_core::ports::topics::TopicStore;
use belfry_core::records::{Change, Records, Result, Tracked};
use belfry_domain::workflow::{RunError, TriggerId};
use belfry_domain::{Lane, UnixMs};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::audience::{Audience, AudiencePage, SkippedRecipients};
use super::cancellation::Cancellations;
use super::early_start::RunHandovers;
use super::erasure::TriggerErasure;
use super::people::TriggerPeople;
use super::record::{Phase, Trigger, TriggerContent, TriggerRecords, TriggerState, content_key};
use crate::WORK_LEASE;
use crate::recovery::verdict::{Hold, Verdict, repeated_loss};
use crate::runs::record::{ActiveRun, Run, RunRecords};
use crate::runs::runner::StepRunner;

/// The size of an audience page. A trigger whose audience fits one page bypasses the pacing of large ones.
pub const MAX_SMALL_AUDIENCE: u16 = 128;
/// Number of pages that are in progress at once, so that the node prepares one while the store writes another.
const MAX_CONCURRENT_PAGES: usize = 4;

/// A fan-out that this worker has leased.
struct FanOut {
    record: Tracked<TriggerState>,
    /// Cached when the first page is read. Any later change to the trigger makes the next write of `record` conflict.
    trigger: Option<Arc<Trigger>>,
    /// How many more recipients may be read before the lease is released.
    remaining_count: u16,
    /// Prefetched while the previous page's runs were written, which saves a round trip between pages.
    next_page: Option<AudiencePage>,
}

/// Creates the runs of a trigger's audience.
pub(crate) struct FanOuts {
    pub trigger_records: Arc<TriggerRecords>,
    pub run_records: Arc<RunRecords>,
    pub people: Arc<TriggerPeople>,
    pub cancellations: Arc<Cancellations>,
    pub runner: Arc<StepRunner>,
    pub trigger_erasure: Arc<TriggerErasure>,
    pub records: Arc<Records>,
    pub topics: Arc<dyn TopicStore>,
    pub clock: Arc<dyn Clock>,
    pub policy: PolicySource,
    pub handovers: RunHandovers,
}

impl FanOuts {
    /// Creates and starts the runs of up to `limit` more recipients, and returns the lanes of the new deliveries. Store
    /// errors are reported, and the work is repeated when its lease expires.
    pub(crate) async fn fan_out(&self, mut record: Tracked<TriggerState>, limit: u16, hold: Option<Hold>) -> Vec<Lane> {
        record.value.was_restored |= record.value.fan_out_work().verdict(hold, &self.records) == Verdict::Fail;
        let mut remaining_fan_out = Some(FanOut { record, trigger: None, remaining_count: limit, next_page: None });
        let (mut started_pages, mut lanes) = (FuturesUnordered::new(), Vec::<Vec<Lane>>::new());
        while let Some(fan_out) = remaining_fan_out.take() {
            let mut creation = pin!(self.create_page(fan_out));
            let creation_result = loop {
                let can_start_page = started_pages.len() < MAX_CONCURRENT_PAGES;
                tokio::select! {
                    biased;
                    creation_result = &mut creation, if can_start_page => break creation_result,
                    Some(page_lanes) = started_pages.next() => lanes.push(page_lanes),
                }
            };
            match creation_result {
                Ok((runs, rest)) => {
                    // Boxed, because the set copies a large future several times and allocates a spare one.
                    started_pages.push(Box::pin(self.runner.resume(runs, hold)));
                    remaining_fan_out = rest;
                }
                Err(error) => self.records.report(error),
            }
        }
        while let Some(page_lanes) = started_pages.next().await {
            lanes.push(page_lanes);
        }
        lanes.concat()
    }

    /// Creates the next page of runs and advances the cursor. Returns the runs to start, and the fan-out if this worker
    /// should continue it.
    async fn create_page(&self, fan_out: FanOut) -> Result<(Vec<ActiveRun>, Option<FanOut>)> {
        let FanOut { mut record, trigger, remaining_count, next_page } = fan_out;
        if record.value.has_pending_profiles() {
            return self.people.write_pending_profiles(record).await.map(|()| (Vec::new(), None));
        }
        if let Some(replacement) = record.value.pending_replacement() {
            Box::pin(self.cancellations.complete_replacement(TriggerId(record.key), replacement)).await?;
            return Ok((Vec::new(), None));
        }
        let (id, owner, now) = (TriggerId(record.key), record.value.owner(), self.clock.now());
        if record.value.awaits_start(now) {
            // Another node's clock is ahead. The write ends the lease.
            return self.trigger_records.save_trigger(record).await.map(|_| (Vec::new(), None));
        }
        let Phase::FanOut(audience) = &record.value.phase else { return Ok((Vec::new(), None)) };
        let page_size = remaining_count.min(MAX_SMALL_AUDIENCE);
        let Some(trigger) = self.trigger_of_fan_out(&record, trigger).await? else { return Ok((Vec::new(), None)) };
        let ignores_mutes = self.trigger_records.ignores_mutes(&trigger.workflow);
        let AudiencePage { recipients, rest, skipped } = match next_page {
            Some(page) => page,
            None => self.read_audience_page(&owner, audience, &record.value.skipped, page_size, ignores_mutes).await?,
        };
        record.value.due_at = now;
        if !record.value.is_bulk && !rest.is_empty() {
            record.value.is_bulk = true;
            return self.trigger_records.save_trigger(record).await.map(|_| (Vec::new(), None));
        }
        let remaining_count = if rest.is_empty() { 0 } else { remaining_count - page_size };
        let read_ahead = async {
            if remaining_count == 0 {
                return None;
            }
            let page_size = remaining_count.min(MAX_SMALL_AUDIENCE);
            // Ignore a failed read-ahead: the page is read again when it is needed.
            self.read_audience_page(&owner, &rest, &skipped, page_size, ignores_mutes).await.ok()
        };
        let earlier_loss = repeated_loss(&self.records, now);
        let (creation_result, next_page) =
            futures::future::join(self.create_runs(&trigger, recipients.into_iter().collect()), read_ahead).await;
        let (runs, is_page_durable) = creation_result?;
        // If the record store has lost the runs meanwhile, the cursor must not pass them.
        if repeated_loss(&self.records, now) != earlier_loss {
            return Ok((Vec::new(), None));
        }
        let mut change = record.value.advance_cursor(id, rest, skipped, now);
        if matches!(record.value.phase, Phase::Running) {
            change.misses = trigger.audience_misses(&record.value.skipped, &(self.policy)());
            self.trigger_erasure.erase_data_if_audience_was_erased(&mut change, &mut record).await?;
        }
        if remaining_count > 0 {
            self.trigger_records.put_leased_trigger(&mut change, &mut record);
        } else {
            self.trigger_records.put_trigger(&mut change, &mut record);
        }
        if !is_page_durable || !self.records.commit_all(vec![change]).await? {
            // Reload the runs' trigger, which may have been cancelled since it was read.
            return Ok((
                self.run_records.attach_readable_triggers(runs.into_iter().map(|run| run.record).collect()).await,
                None,
            ));
        }
        let fan_out = FanOut { record, trigger: Some(trigger), remaining_count, next_page };
        Ok((runs, (remaining_count > 0).then_some(fan_out)))
    }

    async fn trigger_of_fan_out(
        &self,
        record: &Tracked<TriggerState>,
        cached_trigger: Option<Arc<Trigger>>,
    ) -> Result<Option<Arc<Trigger>>> {
        if cached_trigger.is_some() {
            return Ok(cached_trigger);
        }
        let id = TriggerId(record.key);
        let Some(content) = self.records.get::<TriggerContent>(content_key(id)).await? else { return Ok(None) };
        self.trigger_records.assemble_trigger(id, record.value.clone(), content.value).await.map(Some)
    }

    /// Creates runs, leased to this worker. Returns the newly created runs that have not ended, and whether every
    /// recipient is known to have a run.
    async fn create_runs(&self, trigger: &Arc<Trigger>, recipients: Vec<String>) -> Result<(Vec<ActiveRun>, bool)> {
        let now = self.clock.now();
        let (mut runs, mut changes) = (Vec::new(), Vec::new());
        for recipient in recipients {
            let mut run = ActiveRun::new(Run::start(trigger, recipient, now), trigger.clone());
            if let Some(cancellation) = run.cancellation() {
                run.record.value.state.cancel_as(cancellation, now);
            } else if trigger.state.was_restored {
                run.record.value.state.fail(RunError::Restored, now);
            }
            let mut change = Change::default();
            self.run_records.put_run(&mut change, &mut run, now.plus(WORK_LEASE));
            runs.push(run);
            changes.push(change);
        }
        let results = self.records.commit(changes).await?;
        let created_runs = runs.into_iter().zip(&results).filter(|(_, result)| **result == CommitResult::Done);
        let created_runs = created_runs.map(|(run, _)| run).filter(|run| run.state().end().is_none()).collect();
        Ok((created_runs, !results.contains(&CommitResult::Unavailable)))
    }
}

impl TriggerState {
    /// Records what is left of the audience after a page, and returns a change that has only telemetry events.
    pub(super) fn advance_cursor(
        &mut self,
        id: TriggerId,
        rest: Audience,
        skipped: SkippedRecipients,
        now: UnixMs,
    ) -> Change {
        let mut change = Change::default();
        if rest.is_empty() {
            let empty_topic_count = skipped.empty_topics.len();
            change.events.push(WorkflowEvent::FanOutFinished { trigger: id, empty_topic_count });
            (self.phase, self.due_at) = (Phase::Running, now.plus(self.window));
        } else {
            self.phase = Phase::FanOut(rest);
        }
        self.skipped = skipped;
        change
    }
}
