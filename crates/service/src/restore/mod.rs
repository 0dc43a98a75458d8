//! Operator actions on deliveries held since the store was restored from a backup: preview, release or cancel. Each
//! call does bounded work and is safe to repeat.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{BroadcastStore, MAX_ACTIVE_PAGE_SIZE};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, MAX_BATCH_ITEMS, WriteResult};
use belfry_core::ports::documents::DocumentStore;
use belfry_core::ports::holds::HoldStore;
use belfry_core::restored_work::restored_work_hold;
use belfry_domain::broadcast::{Broadcast, BroadcastState, HaltReason};
use belfry_domain::delivery::{StateName, StopRequest};
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{ChannelKind, Class, Delivery, DeliveryEvent, StepContext, UnixMs, step};
use belfry_request::instant::rfc3339;

/// Number of deliveries listed individually in a preview.
pub const SAMPLE_SIZE: usize = 20;
/// Pages of [`MAX_BATCH_ITEMS`] deliveries that one preview call reads.
const MAX_PREVIEW_PAGES: usize = 8;
/// Pages that one cancel call processes. Each waits for a disk write.
const MAX_CANCEL_PAGES: usize = 4;
/// Maximum attempts to cancel a delivery that changes concurrently.
const MAX_CANCEL_ATTEMPTS: usize = 4;

pub struct RestoreHoldService {
    holds: Arc<dyn HoldStore>,
    deliveries: Arc<dyn DeliveryStore>,
    documents: Arc<dyn DocumentStore>,
    broadcasts: Arc<dyn BroadcastStore>,
    clock: Arc<dyn Clock>,
    telemetry: Arc<dyn TelemetrySink>,
}

/// Counts of held deliveries for one class and channel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldCounts {
    pub held_count: u64,
    /// How many of these are past their expiry. If released, they end as expired.
    pub expired_count: u64,
}

/// Counts for one batch of held deliveries.
#[derive(Clone, Debug, Default)]
pub struct HoldPreview {
    /// Restore time of the active hold.
    pub restored_at: Option<UnixMs>,
    /// Total number of held deliveries, of which this call scanned some. A lower bound if there are very many.
    pub held_count: u64,
    /// Whether the runs and schedules from before the restore wait for the release, whenever they are due.
    pub holds_runs_and_schedules: bool,
    /// The broadcasts that a restore or a loss has paused. Only on the first page.
    pub paused_broadcasts: Vec<Broadcast>,
    pub by_class_and_channel: BTreeMap<(String, ChannelKind), HeldCounts>,
    pub oldest_due_at: Option<UnixMs>,
    pub newest_due_at: Option<UnixMs>,
    pub sample: Vec<Delivery>,
    /// Cursor for the next call.
    pub next_cursor: Option<String>,
}

/// An operator's request about a hold: who makes it, for which hold, and why.
#[derive(Clone, Debug)]
pub struct HoldRequest {
    pub requested_by: String,
    pub restored_at: UnixMs,
    /// Empty if no reason was given.
    pub note: String,
}

/// Result of releasing a hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReleaseResult {
    Done,
    /// No hold is active: it was released earlier.
    AlreadyReleased,
    /// A different hold is active.
    OtherHold(UnixMs),
}

/// Result of cancelling held deliveries. The counts are of deliveries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CancelHeldResult {
    pub cancelled_count: u64,
    /// Deliveries of other classes, which remain held.
    pub still_held_count: u64,
    /// Set if a different hold is active, in which case nothing was done.
    pub other_hold: Option<UnixMs>,
    /// Cursor for the next call.
    pub next_cursor: Option<String>,
}

impl RestoreHoldService {
    #[must_use]
    pub const fn new(
        holds: Arc<dyn HoldStore>,
        deliveries: Arc<dyn DeliveryStore>,
        documents: Arc<dyn DocumentStore>,
        broadcasts: Arc<dyn BroadcastStore>,
        clock: Arc<dyn Clock>,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> Self {
        Self { holds, deliveries, documents, broadcasts, clock, telemetry }
    }

    /// Returns the restore time of the active hold.
    ///
    /// # Errors
    /// [`StoreError`], as for every method here.
    pub async fn active_hold(&self) -> Result<Option<UnixMs>, StoreError> {
        self.holds.active_hold().await
    }

    /// Includes those that no worker has paused yet.
    async fn paused_broadcasts(&self, hold: Option<UnixMs>) -> Result<Vec<Broadcast>, StoreError> {
        let is_paused = |broadcast: &Broadcast| {
            broadcast.may_have_forgotten_run(|at| Some(at) <= hold)
                || broadcast.state == BroadcastState::Paused(HaltReason::Restored)
        };
        let mut paused = Vec::new();
        let mut cursor = None;
        loop {
            let page = self.broadcasts.list_active_broadcasts(cursor.as_deref(), MAX_ACTIVE_PAGE_SIZE).await?;
            paused.extend(page.broadcasts.into_iter().filter(is_paused));
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(paused);
            }
        }
    }

    /// Counts a bounded number of held deliveries, starting from the cursor `after`.
    ///
    /// # Errors
    /// As [`Self::active_hold`].
    pub async fn preview(&self, after: Option<String>) -> Result<HoldPreview, StoreError> {
        let mut summary =
            HoldPreview { restored_at: self.active_hold().await?, next_cursor: after, ..HoldPreview::default() };
        if summary.next_cursor.is_none() {
            summary.paused_broadcasts = self.paused_broadcasts(summary.restored_at).await?;
        }
        if summary.restored_at.is_none() {
            summary.next_cursor = None;
            return Ok(summary);
        }
        summary.held_count = self.deliveries.queue_depths().await?.on_hold_count;
        summary.holds_runs_and_schedules = restored_work_hold(&*self.documents, summary.restored_at).await?.is_some();
        let now = self.clock.now();
        for _ in 0..MAX_PREVIEW_PAGES {
            let page = self.holds.list_on_hold(summary.next_cursor.as_deref(), page_limit()).await?;
            page.deliveries.into_iter().for_each(|delivery| summary.record_delivery(delivery, now));
            summary.next_cursor = page.next_cursor;
            if summary.next_cursor.is_none() {
                break;
            }
        }
        Ok(summary)
    }

    /// Releases all deliveries held since the given restore.
    ///
    /// # Errors
    /// As [`Self::active_hold`]; retrying completes the operation.
    pub async fn release(&self, request: &HoldRequest) -> Result<ReleaseResult, StoreError> {
        let active_hold = self.active_hold().await?;
        if let Some(other_hold) = active_hold.filter(|active_hold| *active_hold != request.restored_at) {
            return Ok(ReleaseResult::OtherHold(other_hold));
        }
        // Release even if no hold is active: an earlier release may have been interrupted.
        self.holds.lift_hold(request.restored_at).await?;
        if active_hold.is_none() {
            return Ok(ReleaseResult::AlreadyReleased);
        }
        self.telemetry
            .record(&TelemetryEvent::HoldReleased { actor: request.requested_by.clone(), at: request.restored_at });
        Ok(ReleaseResult::Done)
    }

    /// Cancels a bounded number of held deliveries, starting from `after`. Only the given classes are cancelled, or all
    /// if `classes` is empty.
    ///
    /// # Errors
    /// As [`Self::active_hold`]; retrying completes the operation.
    pub async fn cancel(
        &self,
        request: &HoldRequest,
        classes: &[String],
        after: Option<String>,
    ) -> Result<CancelHeldResult, StoreError> {
        let mut progress = CancelHeldResult { next_cursor: after, ..CancelHeldResult::default() };
        let active_hold = self.active_hold().await?;
        if active_hold != Some(request.restored_at) {
            return Ok(CancelHeldResult { other_hold: active_hold, ..CancelHeldResult::default() });
        }
        let result = self.cancel_pages(request, classes, &mut progress).await;
        // Emit the event even after a failure, since these cancellations did happen.
        if progress.cancelled_count > 0 {
            let (actor, cancelled_count) = (request.requested_by.clone(), progress.cancelled_count);
            self.telemetry.record(&TelemetryEvent::HeldCancelled { actor, at: request.restored_at, cancelled_count });
        }
        result.map(|()| progress)
    }

    async fn cancel_pages(
        &self,
        request: &HoldRequest,
        classes: &[String],
        progress: &mut CancelHeldResult,
    ) -> Result<(), StoreError> {
        for _ in 0..MAX_CANCEL_PAGES {
            let page = self.holds.list_on_hold(progress.next_cursor.as_deref(), page_limit()).await?;
            let is_selected = |delivery: &Delivery| classes.is_empty() || classes.contains(&delivery.class);
            let (selected_deliveries, other_deliveries): (Vec<_>, Vec<_>) =
                page.deliveries.into_iter().partition(is_selected);
            progress.still_held_count += other_deliveries.len() as u64;
            self.cancel_deliveries(request, selected_deliveries, &mut progress.cancelled_count).await?;
            progress.next_cursor = page.next_cursor;
            if progress.next_cursor.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Cancels deliveries and adds their number to `cancelled_count`, even if a later write fails.
    async fn cancel_deliveries(
        &self,
        request: &HoldRequest,
        mut pending_deliveries: Vec<Delivery>,
        cancelled_count: &mut u64,
    ) -> Result<(), StoreError> {
        let step_context = StepContext {
            now: self.clock.now(),
            jitter: 0,
            outbox: OutboxUse::Chosen,
            expects_receipts: false,
            duplicate_protection: DuplicateProtection::None,
        };
        let stop_request = StopRequest::Cancel { cancelled_by: request.requested_by.clone(), reason: request.reason() };
        for _ in 0..MAX_CANCEL_ATTEMPTS {
            let mut transitions = Vec::with_capacity(pending_deliveries.len());
            for delivery in pending_deliveries {
                let class = Class::unconfigured(&delivery.class, delivery.lease);
                // A rejected transition means that an earlier cancellation already ended the delivery.
                transitions.extend(
                    step(&delivery, &class, DeliveryEvent::StopRequested(stop_request.clone()), step_context).ok(),
                );
            }
            if transitions.is_empty() {
                return Ok(());
            }
            let writes = transitions.iter().map(|transition| transition.next.clone()).collect();
            let write_results = self.deliveries.apply(writes).await?;
            pending_deliveries = Vec::new();
            let mut is_unavailable = false;
            for (transition, write_result) in transitions.into_iter().zip(write_results) {
                match write_result {
                    WriteResult::Done => {
                        *cancelled_count += u64::from(transition.next.state.name() == StateName::Cancelled);
                        for event in transition.telemetry {
                            self.telemetry.record(&TelemetryEvent::transition(&transition.next, event));
                        }
                    }
                    // Retry only if the delivery is still held.
                    WriteResult::Conflict(current) if current.is_on_hold(Some(request.restored_at)) => {
                        pending_deliveries.push(*current)
                    }
                    WriteResult::Unavailable => is_unavailable = true,
                    WriteResult::Conflict(_) | WriteResult::Stale | WriteResult::NotFound => {}
                }
            }
            if is_unavailable {
                return Err(StoreError::Unavailable("a shard is unreachable".into()));
            }
        }
        if pending_deliveries.is_empty() {
            Ok(())
        } else {
            Err(StoreError::Unavailable("some deliveries kept changing concurrently".into()))
        }
    }
}

impl HoldPreview {
    fn record_delivery(&mut self, delivery: Delivery, now: UnixMs) {
        let counts = self.by_class_and_channel.entry((delivery.class.clone(), delivery.channel)).or_default();
        counts.held_count += 1;
        counts.expired_count += u64::from(delivery.expires_at <= now);
        self.oldest_due_at = self.oldest_due_at.into_iter().chain([delivery.due_at]).min();
        self.newest_due_at = self.newest_due_at.max(Some(delivery.due_at));
        if self.sample.len() < SAMPLE_SIZE {
            self.sample.push(delivery);
        }
    }
}

impl HoldRequest {
    /// Returns the reason shown in the timeline.
    fn reason(&self) -> String {
        let base_reason = format!("held since the store was restored from a backup at {}", rfc3339(self.restored_at));
        if self.note.is_empty() { base_reason } else { format!("{base_reason}: {}", self.note) }
    }
}

fn page_limit() -> u16 {
    u16::try_from(MAX_BATCH_ITEMS).unwrap_or(u16::MAX)
}
