//! This node's state for the fan-out of one broadcast.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::broadcast::{Broadcast, BroadcastState, FanOutProgress, RowCursor, RowRateLimiter};
use belfry_domain::{BroadcastId, Lane};
use futures::future::{join, try_join, try_join_all};

use super::backpressure::Backpressure;
use super::batch::{BatchReader, LoadedChunk, PREPARE_TIME_BUDGET, PreparedBatch};
use super::provider_pacing::ProviderPacing;
use super::{FanOutDeps, OWNERSHIP_TIMEOUT, STORE_TIMEOUT, misses, report_stop};
use crate::broadcasts::row::BroadcastContent;
use crate::broadcasts::row_service::{AcceptedRows, PreparedRow};

/// Delay before retrying a broadcast that cannot proceed now.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// A row whose template keeps timing out is retried for this long, then rejected.
const SLOW_TEMPLATE_RETRY_PERIOD: Duration = Duration::from_secs(600);
/// Number of rows in the first step, which reveals the lanes that the broadcast uses.
const FIRST_STEP_ROWS: u64 = 8;
/// A login code can wait behind each of a batch's store calls. Smaller batches would cost more calls for each row.
const MAX_BATCH_ROWS: usize = 64;
/// Minimum time between rate-limited steps. Otherwise a high rate would cost one write per row.
const MIN_STEP_INTERVAL: Duration = Duration::from_millis(20);

/// Result of one fan-out step.
pub(super) enum FanOutStep {
    Progressed,
    /// Nothing can be done before this time.
    WaitUntil(MonotonicTime),
    /// This node has nothing more to do for the broadcast.
    Finished,
}

pub(super) struct FanOut {
    broadcast: Broadcast,
    /// When this node first saw the broadcast's current revision (`rev`). The ownership timeout starts then.
    revision_seen_at: MonotonicTime,
    is_owner: bool,
    content: Option<Arc<BroadcastContent>>,
    chunk: Option<Arc<LoadedChunk>>,
    rate_limiter: Option<RowRateLimiter>,
    /// When rendering the next row first timed out.
    timing_out_since: Option<MonotonicTime>,
    /// The lanes that the broadcast's rows have gone to.
    lanes: BTreeSet<Lane>,
    pacing: ProviderPacing,
    /// When rows were last accepted.
    pub(super) progressed_at: MonotonicTime,
}

impl FanOut {
    pub(super) fn new(broadcast: Broadcast, now: MonotonicTime) -> Self {
        Self {
            broadcast,
            revision_seen_at: now,
            is_owner: false,
            content: None,
            chunk: None,
            rate_limiter: None,
            timing_out_since: None,
            lanes: BTreeSet::new(),
            pacing: ProviderPacing::default(),
            progressed_at: MonotonicTime::ZERO,
        }
    }

    pub(super) const fn id(&self) -> BroadcastId {
        self.broadcast.id
    }

    pub(super) fn belongs_to(&self, tenant: &str) -> bool {
        self.broadcast.tenant == tenant
    }

    /// Updates the cached broadcast to its current stored state.
    pub(super) fn refresh(&mut self, broadcast: Broadcast, now: MonotonicTime) {
        if broadcast.rev != self.broadcast.rev {
            self.revision_seen_at = now;
        }
        if broadcast.audience_brand != self.broadcast.audience_brand {
            self.content = None;
        }
        self.broadcast = broadcast;
    }

    /// Returns the broadcast state to write in order to take or renew ownership, or `None` while another node owns it.
    pub(super) fn claim_or_renew(&mut self, node: &str, now: MonotonicTime) -> Option<Broadcast> {
        self.is_owner = self.broadcast.is_owned_by(node);
        if self.is_owner {
            return Some(self.broadcast.renew_ownership());
        }
        let can_take_over = self.broadcast.fan_out_owner.is_none() || now >= self.revision_seen_at + OWNERSHIP_TIMEOUT;
        if can_take_over {
            self.is_owner = true;
            self.rate_limiter = None;
            return Some(self.broadcast.take_over(node));
        }
        None
    }

    /// Accepts one batch of rows, and more while `turn` lasts and the lanes have room.
    pub(super) async fn step(
        &mut self,
        deps: &FanOutDeps,
        backpressure: &mut Backpressure,
        turn: Duration,
    ) -> Result<FanOutStep, StoreError> {
        let now = deps.clock.monotonic();
        // A node that failed to record its ownership must not proceed.
        if !self.is_owner || !self.broadcast.is_owned_by(&deps.node) || !self.broadcast.is_due(deps.clock.now()) {
            return Ok(FanOutStep::WaitUntil(now + RETRY_DELAY));
        }
        if !(deps.policy)().classes.contains_key(&self.broadcast.class) {
            // Wait until the broadcast's class is configured.
            return Ok(FanOutStep::WaitUntil(now + RETRY_DELAY));
        }
        let max_rows = match self.next_batch_size(deps, backpressure).await? {
            Ok(max_rows) => max_rows,
            Err(until) => return Ok(FanOutStep::WaitUntil(until)),
        };
        let content = self.load_content(deps).await?;
        let mut reader = BatchReader { deps, broadcast: self.broadcast.clone(), content, chunk: self.chunk.clone() };
        let Some(mut batch) = reader.prepare(self.broadcast.cursor, max_rows).await? else {
            let paused_broadcast = self.broadcast.pause_for_lost_rows();
            return self.write_broadcast(deps, paused_broadcast).await;
        };
        // The next batch is prepared while this one is written, so that the node and the store work at once.
        while deps.clock.monotonic() < now + turn
            && let max_rows @ 1.. = self.rows_to_prepare_ahead(deps, &batch, backpressure)
        {
            let preparation = reader.prepare(batch.end(), max_rows);
            let (outcome, next_batch) = join(self.accept_batch(deps, backpressure, batch), preparation).await;
            let is_current = |next: &PreparedBatch| {
                next.start == self.broadcast.cursor && deps.clock.monotonic() <= next.read_at + PREPARE_TIME_BUDGET
            };
            match (outcome?, next_batch) {
                (FanOutStep::Progressed, Ok(Some(next))) if is_current(&next) => batch = next,
                // The next step reads those rows again, and reports any failure.
                (outcome, _) => return Ok(outcome),
            }
        }
        self.accept_batch(deps, backpressure, batch).await
    }

    /// Returns how many rows may follow `batch` whatever its outcome, on which a rate and a canary depend.
    fn rows_to_prepare_ahead(&self, deps: &FanOutDeps, batch: &PreparedBatch, backpressure: &Backpressure) -> usize {
        if self.broadcast.plan.rate.is_some() || self.broadcast.rows_until_canary().is_some() || self.lanes.is_empty() {
            return 0;
        }
        let capacity =
            usize::try_from(backpressure.capacity_at(deps.clock.monotonic(), &self.lanes)).unwrap_or(usize::MAX);
        let room = self.pacing.room(deps, &self.broadcast, backpressure);
        capacity.min(room).saturating_sub(batch.rows.len()).min(MAX_BATCH_ROWS)
    }

    /// Accepts the rows, then advances the cursor past them.
    async fn accept_batch(
        &mut self,
        deps: &FanOutDeps,
        backpressure: &mut Backpressure,
        mut batch: PreparedBatch,
    ) -> Result<FanOutStep, StoreError> {
        let clock = &*deps.clock;
        let now = batch.read_at;
        self.chunk = Some(batch.chunk.clone());
        // The rows may go to a provider that was not known when the batch's size was chosen.
        self.pacing.add_lanes(deps, &batch.rows);
        match self.pacing.room(deps, &self.broadcast, backpressure) {
            0 => return Ok(FanOutStep::WaitUntil(backpressure.next_sample_at())),
            room => batch.rows.truncate(room),
        }
        // Stop before the first row whose render timed out, so that it is retried. If the first row has used up its
        // retry period, keep it so that it is rejected; the rows after it get their own retry period.
        let expired_row_count =
            usize::from(self.timing_out_since.is_some_and(|since| now >= since + SLOW_TEMPLATE_RETRY_PERIOD));
        let first_timeout_index = batch.rows.iter().skip(expired_row_count).position(PreparedRow::is_render_timeout);
        batch.rows.truncate(first_timeout_index.map_or(batch.rows.len(), |index| expired_row_count + index));
        if batch.rows.is_empty() {
            self.timing_out_since.get_or_insert(now);
            return Ok(FanOutStep::WaitUntil(now + RETRY_DELAY));
        }
        if deps.rows.should_await_rollout(&batch.rows).await {
            return Ok(FanOutStep::WaitUntil(now + RETRY_DELAY));
        }
        // Reload the chunk and the broadcast: no row may be sent after its erasure or a pause has been acknowledged.
        let (is_stale, stored) = try_join(batch.chunk.is_stale(deps), self.load_broadcast(deps)).await?;
        if is_stale || stored.is_none_or(|stored| stored.rev != self.broadcast.rev) {
            return Ok(FanOutStep::Finished);
        }
        let cursor = batch.end();
        let accepted_rows =
            with_store_timeout(clock, STORE_TIMEOUT, deps.rows.accept(&self.broadcast, batch.rows)).await?;
        // A failure lets one step's rows exceed the rate, and must not keep them from being counted or cancelled.
        let save = deps.rows.save_send_times(&self.broadcast, &accepted_rows, batch.send_times);
        with_store_timeout(clock, STORE_TIMEOUT, save).await.ok();
        let processed_count = accepted_rows.counts.processed;
        self.timing_out_since = None;
        if let Some(rate_limiter) = &mut self.rate_limiter {
            rate_limiter.consume(processed_count, now);
        }
        self.progressed_at = now;
        self.pacing.record_queued(accepted_rows.last_queued);
        for lane in accepted_rows.created.iter().flat_map(|(_, lanes)| lanes) {
            backpressure.record_added(lane);
            self.lanes.insert(lane.clone());
        }
        self.record_progress(deps, accepted_rows, cursor).await
    }

    async fn record_progress(
        &mut self,
        deps: &FanOutDeps,
        accepted_rows: AcceptedRows,
        cursor: RowCursor,
    ) -> Result<FanOutStep, StoreError> {
        let clock = &*deps.clock;
        let progress =
            FanOutProgress { counts: accepted_rows.counts, refused_rows: accepted_rows.refused, next_cursor: cursor };
        let previous_revision = self.broadcast.rev;
        let outcome = self.write_broadcast(deps, self.broadcast.apply_step(progress, clock.now())).await?;
        if self.broadcast.rev != previous_revision {
            misses::report_rejected_rows(deps, &self.broadcast, &accepted_rows.rejections);
        }
        // If the broadcast was stopped between the check above and this write, the cancellation of its group may have
        // missed these rows, so cancel them here.
        if matches!(outcome, FanOutStep::Finished)
            && self.broadcast.state == BroadcastState::Running
            && self.load_broadcast(deps).await?.is_some_and(|stored| stored.cancels_in_flight_rows())
        {
            let cancel = |id| with_store_timeout(clock, STORE_TIMEOUT, deps.rows.cancel(&self.broadcast, id));
            try_join_all(accepted_rows.created.iter().map(|(id, _)| cancel(*id))).await?;
        }
        Ok(outcome)
    }

    async fn load_broadcast(&self, deps: &FanOutDeps) -> Result<Option<Broadcast>, StoreError> {
        with_store_timeout(
            &*deps.clock,
            STORE_TIMEOUT,
            deps.broadcasts.get_broadcast(&broadcast_owner(&self.broadcast), self.broadcast.id),
        )
        .await
    }

    async fn write_broadcast(&mut self, deps: &FanOutDeps, broadcast: Broadcast) -> Result<FanOutStep, StoreError> {
        if !with_store_timeout(&*deps.clock, STORE_TIMEOUT, deps.broadcasts.write_broadcast(&broadcast)).await? {
            // The broadcast was paused or taken over; the next poll reads its current state.
            return Ok(FanOutStep::Finished);
        }
        self.revision_seen_at = deps.clock.monotonic();
        let before = std::mem::replace(&mut self.broadcast, broadcast);
        if self.broadcast.state == BroadcastState::Running {
            return Ok(FanOutStep::Progressed);
        }
        report_stop(deps, &before, &self.broadcast);
        Ok(FanOutStep::Finished)
    }

    /// Returns how many rows may be accepted next or, if none, when to check again.
    async fn next_batch_size(
        &mut self,
        deps: &FanOutDeps,
        backpressure: &mut Backpressure,
    ) -> Result<Result<usize, MonotonicTime>, StoreError> {
        let now = deps.clock.monotonic();
        let mut max_rows = if self.chunk.is_some() { MAX_BATCH_ROWS as u64 } else { FIRST_STEP_ROWS };
        if let Some(rate) = self.broadcast.plan.rate {
            let rate_limiter = self.rate_limiter.get_or_insert_with(|| RowRateLimiter::new(rate, now));

            match rate_limiter.available_rows(now) {
                0 => {
                    return Ok(Err(rate_limiter.next_available_at().clamp(now + MIN_STEP_INTERVAL, now + RETRY_DELAY)));
                }
                available_rows => max_rows = max_rows.min(available_rows),
            }
        }
        match backpressure.available_capacity(&*deps.clock, &*deps.deliveries, &self.lanes).await? {
            Ok(capacity) => max_rows = max_rows.min(capacity),
            Err(until) => return Ok(Err(until)),
        }
        if let Some(rows_until_canary) = self.broadcast.rows_until_canary() {
            max_rows = max_rows.min(rows_until_canary.max(1));
        }
        Ok(match self.pacing.find_room(deps, &self.broadcast, backpressure).await? {
            0 => Err(backpressure.next_sample_at()),
            room => Ok(room.min(usize::try_from(max_rows).unwrap_or(MAX_BATCH_ROWS))),
        })
    }

    async fn load_content(&mut self, deps: &FanOutDeps) -> Result<Arc<BroadcastContent>, StoreError> {
        if let Some(content) = &self.content {
            return Ok(content.clone());
        }
        let stored_json = with_store_timeout(
            &*deps.clock,
            STORE_TIMEOUT,
            deps.broadcasts.get_broadcast_content(&broadcast_owner(&self.broadcast), self.broadcast.id),
        )
        .await?;
        let json = stored_json.ok_or_else(|| StoreError::Corrupt("the broadcast's content is missing".into()))?;
        let content = BroadcastContent::of_broadcast(&self.broadcast, &json)?;
        Ok(self.content.insert(Arc::new(content)).clone())
    }
}
