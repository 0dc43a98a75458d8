//! Stores a batch of candidates and returns the outcome of each.

use std::sync::Weak;

use belfry_core::observe::AcceptTrace;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{AcceptResult, PlannedNotification};
use belfry_domain::{ChannelKind, Delivery, NotificationId};
use belfry_request::caller::Caller;

use crate::Candidate;
use crate::IntakeService;
use crate::response::AcceptOutcome;
use crate::service::duplicates::{IntentSummary, StoredIntent};
use crate::submission::warnings;
use crate::unreadable;

/// What the store holds under one id of a batch.
struct BatchEntry {
    id: NotificationId,
    intent: StoredIntent,
    /// Whether a request in the batch has already been given an outcome based on this entry.
    has_outcome: bool,
}

impl IntakeService {
    pub(super) async fn accept(
        &self,
        caller: &Caller,
        mut candidates: Vec<Candidate>,
    ) -> Result<Vec<AcceptOutcome>, StoreError> {
        if let Some(error) = candidates.iter().find_map(|candidate| unreadable::store_error(candidate.problems())) {
            return Err(error);
        }
        self.bind_endpoints(caller, &mut candidates).await?;
        self.require_slack_connections(&mut candidates).await?;
        // A batch is small enough to be searched linearly. If an id occurs more than once, its first entry is used.
        let mut stored_intents = self.store_planned(caller, &mut candidates).await?;
        let position_of = |entries: &[BatchEntry], id| entries.iter().position(|entry| entry.id == id);
        let mut outcomes = Vec::with_capacity(candidates.len());
        let mut candidates = candidates.into_iter();
        while let Some(candidate) = candidates.next() {
            let mut position = position_of(&stored_intents, candidate.id);
            if let Err(refusal) = candidate.plan {
                // A request with only transient problems may have been accepted earlier, so check for a duplicate.
                if position.is_none()
                    && refusal.transient
                    && let Some(intent) = Box::pin(self.find_stored_intent(caller, candidate.id)).await?
                {
                    position = Some(stored_intents.len());
                    stored_intents.push(BatchEntry { id: candidate.id, intent, has_outcome: false });
                }
                if !position
                    .is_some_and(|index| stored_intents[index].intent.matches_fingerprint(&candidate.fingerprint))
                {
                    outcomes.push(AcceptOutcome::Refused(refusal));
                    continue;
                }
            }
            let entry = &mut stored_intents[position.ok_or_else(incomplete_reply_error)?];
            // The first request with a new id is the intent itself; the rest are duplicates of it.
            let is_first_in_batch = !std::mem::replace(&mut entry.has_outcome, true);
            if is_first_in_batch && let StoredIntent::Created(summary) = &mut entry.intent {
                summary.receipt.warnings.merge(candidate.warnings);
            }
            // The response is copied only if a later request needs it too.
            if is_first_in_batch
                && let StoredIntent::Created(summary) = &mut entry.intent
                && candidates.as_slice().iter().all(|later| later.id != candidate.id)
            {
                outcomes.push(AcceptOutcome::Created(std::mem::take(&mut summary.receipt)));
                continue;
            }
            outcomes.push(self.build_accept_outcome(
                candidate.id,
                candidate.entry_point,
                &candidate.fingerprint,
                &entry.intent,
                is_first_in_batch,
            ));
        }
        Ok(outcomes)
    }

    /// Passes the planned notifications to the store, which counts duplicates. Returns its result for each of them.
    async fn store_planned(
        &self,
        caller: &Caller,
        candidates: &mut [Candidate],
    ) -> Result<Vec<BatchEntry>, StoreError> {
        let take_planned = |candidate: &mut Candidate| {
            Some(PlannedNotification { entry_point: candidate.entry_point, ..*candidate.plan.as_mut().ok()?.take()? })
        };
        let mut batch: Vec<PlannedNotification> = candidates.iter_mut().filter_map(take_planned).collect();
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let usage = &self.directory.preferences.usage;
        let due_entries = usage.take_due(&batch);
        if !due_entries.is_empty() {
            Box::pin(usage.record(&caller.owner(), &due_entries)).await;
        }
        self.plan_email_headers(&mut batch);
        let consent = self.check_consent(&mut batch).await;
        self.assign_digest_slots(&mut batch).await?;
        let mut summaries: Vec<IntentSummary> = batch
            .iter()
            .zip(consent.events_by_item)
            .map(|(planned, events)| {
                let mut summary = IntentSummary::new(planned, events);
                warnings::check_suppressed(planned, &self.platform.policy, &mut summary.receipt.warnings);
                summary
            })
            .collect();
        if let [first, _, ..] = &mut summaries[..] {
            warnings::check_rate_limits(&batch, &(self.platform.policy)(), &mut first.receipt.warnings);
        }
        let tracer_and_traces =
            self.platform.telemetry.tracer().map(|tracer| (tracer, Vec::from_iter(batch.iter().map(AcceptTrace::new))));
        let store_results = self.store_batch(batch, !consent.has_unchecked_holders).await?;
        if let Some((tracer, traces)) = tracer_and_traces {
            traces.iter().zip(&store_results).for_each(|(trace, outcome)| tracer.record_accept(trace, outcome));
        }
        if store_results.len() != summaries.len() {
            return Err(incomplete_reply_error());
        }
        let entries = summaries.into_iter().zip(store_results).map(|(summary, store_result)| {
            let id = summary.id;
            let intent = match store_result {
                AcceptResult::Created => {
                    std::iter::once(&summary.accepted_event())
                        .chain(&summary.events)
                        .for_each(|event| self.platform.telemetry.report(event));
                    StoredIntent::Created(summary)
                }
                AcceptResult::Duplicate(record) => StoredIntent::Record(record),
                AcceptResult::Tombstoned(tombstone) => {
                    StoredIntent::Tombstone(tombstone, summary.dedup_until.since(summary.created_at))
                }
            };
            BatchEntry { id, intent, has_outcome: false }
        });
        Ok(entries.collect())
    }

    /// Gives emails the date at which they are due, and their origin if a provider may send receipts for them.
    pub(super) fn plan_email_headers(&self, batch: &mut [PlannedNotification]) {
        let is_email = |delivery: &Delivery| delivery.channel == ChannelKind::Email;
        if !batch.iter().flat_map(|planned| &planned.deliveries).any(is_email) {
            return;
        }
        let policy = (self.platform.policy)();
        let has_receipts = policy.providers.values().any(|provider| provider.adapter.mail_receipts().is_some());
        for planned in batch {
            for delivery in planned.deliveries.iter_mut().filter(|delivery| is_email(delivery)) {
                delivery.email_date = Some(delivery.due_at);
                planned.notification.marks_origin = has_receipts;
            }
        }
    }

    /// Stores the batch through this node's worker if the worker can send any of its deliveries immediately. Otherwise
    /// the worker returns the batch as `Err`, and the batch is stored directly.
    async fn store_batch(
        &self,
        batch: Vec<PlannedNotification>,
        may_claim: bool,
    ) -> Result<Vec<AcceptResult>, StoreError> {
        let store = &self.deliveries;
        let worker_result = match self.worker.get().filter(|_| may_claim).and_then(Weak::upgrade) {
            Some(worker) => worker.try_accept(store, batch),
            None => Err(batch),
        };
        match worker_result {
            Ok(pending_accept) => pending_accept.await,
            Err(batch) => store.accept(batch).await,
        }
    }
}

fn incomplete_reply_error() -> StoreError {
    StoreError::Corrupt("the store returned fewer results than the number of items submitted".into())
}
