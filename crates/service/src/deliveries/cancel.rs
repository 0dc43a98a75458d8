//! Stops the messages of one notification, or of everything a query matches, page by page. Every way to cancel, replace
//! or withdraw ends here. Waiting deliveries end, deliveries being sent get no further attempt, and dead letters can no
//! longer be redriven. Repeating a call changes nothing.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::delivery::{StateName, StopRequest};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryEvent, DeliveryId, NotificationId};
use belfry_request::caller::Caller;

use super::DeliveryService;
use super::search::search_all_spellings;

/// Result of cancelling a notification, with its deliveries grouped by outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CancelResult {
    /// Deliveries that will not be sent.
    pub cancelled: Vec<DeliveryId>,
    /// Deliveries whose provider call may be in progress; no further call starts.
    pub in_flight: Vec<DeliveryId>,
    /// Deliveries that had already ended.
    pub ended: Vec<DeliveryId>,
    /// Those of `ended` that are dead letters, which no redrive will send.
    pub dead_letters: Vec<DeliveryId>,
    /// Whether one of `ended` or `cancelled` may have reached the recipient.
    pub may_have_arrived: bool,
}

/// What was stopped and what was not, in notifications. One with several deliveries can be in several counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StopCounts {
    pub cancelled: u64,
    pub in_flight: u64,
    pub already_sent: u64,
}

impl AddAssign for StopCounts {
    fn add_assign(&mut self, other: Self) {
        self.cancelled += other.cancelled;
        self.in_flight += other.in_flight;
        self.already_sent += other.already_sent;
    }
}

impl CancelResult {
    #[must_use]
    pub fn counts(&self) -> StopCounts {
        StopCounts {
            cancelled: u64::from(!self.cancelled.is_empty() || !self.dead_letters.is_empty()),
            in_flight: u64::from(!self.in_flight.is_empty()),
            already_sent: u64::from(self.may_have_arrived),
        }
    }
}

/// Result of one page of a cancellation by filter. The counts are of deliveries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CancelPageSummary {
    /// The notifications examined: at most one page of the query.
    pub notifications: Vec<NotificationId>,
    pub cancelled_count: u32,
    /// How many of the cancelled deliveries had already been cancelled before this call.
    pub already_cancelled_count: u32,
    pub in_flight_count: u32,
    pub ended_count: u32,
    /// How many of the ended deliveries are dead letters.
    pub dead_letter_count: u32,
    /// Whether a workflow sent one of the notifications.
    pub has_workflow_message: bool,
    /// How many deliveries, excluding those in flight, may have reached a recipient.
    pub possibly_sent_count: u32,
    /// Cursor for the next page.
    pub next_cursor: Option<u64>,
}

/// What a cancellation does to a delivery, or would do.
enum CancelOutcome {
    Cancelled,
    InFlight,
    Ended,
}

/// Returns a function that produces the cancel event for any delivery.
fn cancel_event(caller: &Caller, reason: &str) -> impl Fn(&Delivery) -> DeliveryEvent + Send + use<> {
    let event = DeliveryEvent::StopRequested(StopRequest::Cancel {
        cancelled_by: caller.key_id.clone(),
        reason: reason.to_owned(),
    });
    move |_| event.clone()
}

fn cancel_outcome(delivery: &Delivery) -> CancelOutcome {
    match delivery.state.name() {
        // The delivery is part of a digest that is being sent or has been sent.
        StateName::Cancelled if delivery.merged_into().is_some() => CancelOutcome::Ended,
        StateName::Deferred | StateName::Queued if delivery.merging_into().is_some() => CancelOutcome::InFlight,
        StateName::Scheduled | StateName::Queued | StateName::Deferred | StateName::Cancelled => {
            CancelOutcome::Cancelled
        }
        StateName::Sending => CancelOutcome::InFlight,
        StateName::Accepted
        | StateName::Delivered
        | StateName::Bounced
        | StateName::Failed
        | StateName::Expired
        | StateName::Suppressed
        | StateName::Superseded
        | StateName::Unknown
        | StateName::Parked => CancelOutcome::Ended,
    }
}

fn was_possibly_sent(delivery: &Delivery) -> bool {
    delivery.may_have_arrived() && delivery.state.name() != StateName::Sending
}

impl CancelPageSummary {
    fn record_delivery(&mut self, was_cancelled: bool, delivery: &Delivery) {
        let counter = match cancel_outcome(delivery) {
            CancelOutcome::Cancelled => &mut self.cancelled_count,
            CancelOutcome::InFlight => &mut self.in_flight_count,
            CancelOutcome::Ended => &mut self.ended_count,
        };
        *counter += 1;
        self.already_cancelled_count += u32::from(was_cancelled);
        self.dead_letter_count += u32::from(delivery.is_dead_letter());
        self.possibly_sent_count += u32::from(was_possibly_sent(delivery));
    }
}

impl DeliveryService {
    /// Cancels those of a notification's deliveries that can still be cancelled. Idempotent. Returns `None` if this
    /// owner has no such notification.
    ///
    /// # Errors
    /// [`StoreError`]: retrying completes the operation.
    pub async fn cancel(
        &self,
        caller: &Caller,
        id: NotificationId,
        reason: &str,
    ) -> Result<Option<(CancelResult, NotificationRecord)>, StoreError> {
        self.cancel_selected(caller, id, reason, &|_| true).await
    }

    /// Like [`Self::cancel`]. The deliveries that are not selected stay as they are, and count as ended.
    ///
    /// # Errors
    /// As [`Self::cancel`].
    pub async fn cancel_selected(
        &self,
        caller: &Caller,
        id: NotificationId,
        reason: &str,
        is_selected: &(dyn Fn(&Delivery) -> bool + Sync),
    ) -> Result<Option<(CancelResult, NotificationRecord)>, StoreError> {
        let owner = caller.owner();
        let Some(record) = self.deliveries.read(&owner, id).await? else { return Ok(None) };
        let (selected, others): (Vec<_>, Vec<_>) = record.deliveries.into_iter().partition(is_selected);
        let mut result =
            CancelResult { ended: others.iter().map(|delivery| delivery.id).collect(), ..CancelResult::default() };
        for delivery in self.apply_event_to_all(selected, cancel_event(caller, reason)).await? {
            result.dead_letters.extend(delivery.is_dead_letter().then_some(delivery.id));
            result.may_have_arrived |= was_possibly_sent(&delivery) || delivery.merged_into().is_some();
            match cancel_outcome(&delivery) {
                CancelOutcome::Cancelled => result.cancelled.push(delivery.id),
                CancelOutcome::InFlight => result.in_flight.push(delivery.id),
                CancelOutcome::Ended => result.ended.push(delivery.id),
            }
        }
        let record = self.deliveries.read(&owner, id).await?;
        Ok(record.map(|record| (result, record)))
    }

    /// Cancels one page of the notifications that match `query`. A dry run only counts what would happen.
    ///
    /// # Errors
    /// [`StoreError`]: retrying completes the operation.
    pub async fn cancel_page(
        &self,
        caller: &Caller,
        query: SearchQuery,
        address_variant_hashes: &[String],
        reason: &str,
        dry_run: bool,
    ) -> Result<CancelPageSummary, StoreError> {
        let page = search_all_spellings(&*self.deliveries, query, address_variant_hashes).await?;
        let mut summary = CancelPageSummary { next_cursor: page.next_cursor, ..CancelPageSummary::default() };
        let mut deliveries = Vec::new();
        for record in page.records {
            summary.notifications.push(record.notification.id);
            summary.has_workflow_message |= record.notification.workflow.is_some();
            deliveries.extend(record.deliveries);
        }
        let is_cancelled =
            |delivery: &Delivery| delivery.has_ended() && matches!(cancel_outcome(delivery), CancelOutcome::Cancelled);
        let cancelled_before: Vec<bool> = deliveries.iter().map(is_cancelled).collect();
        let updated_deliveries = if dry_run {
            deliveries
        } else {
            self.apply_event_to_all(deliveries, cancel_event(caller, reason)).await?
        };
        cancelled_before
            .into_iter()
            .zip(&updated_deliveries)
            .for_each(|(was_cancelled, delivery)| summary.record_delivery(was_cancelled, delivery));
        summary.possibly_sent_count += self.count_possibly_sent_in_digests(caller, &updated_deliveries).await?;
        let newly_cancelled_count = summary.cancelled_count - summary.already_cancelled_count;
        if !dry_run && newly_cancelled_count + summary.in_flight_count > 0 {
            let (actor, in_flight_count) = (caller.key_id.clone(), summary.in_flight_count);
            self.platform.telemetry.record(&TelemetryEvent::BulkCancelled {
                actor,
                cancelled_count: newly_cancelled_count,
                in_flight_count,
            });
        }
        Ok(summary)
    }

    /// Counts the deliveries that were merged into a digest that may have reached a recipient, or still may.
    async fn count_possibly_sent_in_digests(
        &self,
        caller: &Caller,
        deliveries: &[Delivery],
    ) -> Result<u32, StoreError> {
        let mut item_counts_by_digest: BTreeMap<NotificationId, u32> = BTreeMap::new();
        deliveries
            .iter()
            .filter_map(Delivery::merged_into)
            .for_each(|digest_id| *item_counts_by_digest.entry(digest_id).or_default() += 1);
        let mut possibly_sent_count = 0;
        for (digest_id, item_count) in item_counts_by_digest {
            let record = self.deliveries.read(&caller.owner(), digest_id).await?;
            if record.is_none_or(|digest| {
                digest.deliveries.iter().any(|delivery| delivery.may_have_arrived() || !delivery.has_ended())
            }) {
                possibly_sent_count += item_count;
            }
        }
        Ok(possibly_sent_count)
    }
}
