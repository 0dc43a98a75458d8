//! Previews, page by page, what would happen to a broadcast's rows if they were sent now. Nothing is accepted or sent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_accept::channels::is_missing_provider;
use belfry_accept::refusal::Refusal;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{ChunkId, broadcast_owner};
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_domain::broadcast::{Broadcast, BroadcastError, MAX_REPORTED_ROWS, RowProblem};
use belfry_domain::{ChannelKind, Delivery, NotificationId, State};
use belfry_request::warnings::Warnings;
use futures::{StreamExt as _, TryStreamExt as _, stream};

use super::BroadcastService;
use super::columns::{ColumnUse, describe_columns};
use super::duration::{ConnectionLimit, ProviderCalls, SendingTime, scale};
use super::row::{BroadcastContent, decode_chunk};
use super::row_service::{PreparedRow, broadcast_caller, row_problem};
use crate::cap_check::{check_caps_full, first_unsuppressed_call};

/// Maximum number of audience chunks examined in one call.
const MAX_PREVIEW_CHUNKS: u32 = 8;
/// No new chunk is started after this much time.
const PREVIEW_TIME_BUDGET: Duration = Duration::from_millis(700);
const MAX_CONCURRENT_READS: usize = 16;

/// The predicted outcome for one page of rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BroadcastPreview {
    /// Rows examined. Each is counted in one of the counts of sendable, duplicate, addressless, refused and suppressed rows.
    pub row_count: u64,
    /// Rows that would be sent, now or at their scheduled time.
    pub sendable_count: u64,
    /// The notifications of those rows.
    pub sendable_ids: Vec<NotificationId>,
    /// The start of their fingerprints, in the same order.
    pub sendable_hashes: Vec<String>,
    /// Rows that were accepted earlier or already appear on this page.
    pub duplicate_count: u64,
    /// Those of them whose values differ from the earlier row's.
    pub conflicting_count: u64,
    /// Rows with no usable address.
    pub no_address_count: u64,
    /// Rows that would be refused for another reason.
    pub refused_count: u64,
    /// Rows whose address is suppressed or whose recipient has opted out.
    pub suppressed_count: u64,
    /// Sendable rows that fall in their recipient's quiet hours.
    pub quiet_hours_count: u64,
    /// Sendable rows subject to a cap that is currently full.
    pub capped_count: u64,
    /// Sendable rows that are scheduled for later.
    pub scheduled_count: u64,
    /// The SMS segments of the sendable rows.
    pub sms_segments: u64,
    /// Sendable rows whose message would show a blank cell.
    pub gap_count: u64,
    /// A sample of those rows.
    pub gaps: Vec<RowProblem>,
    /// This page's share of the time that the audience takes, if a rate applies.
    pub sending_time: Option<SendingTime>,
    pub connection_limit: Option<ConnectionLimit>,
    pub class_expiry: Option<Duration>,
    /// The time from the start to the notification's `expires_at`, after which no row is sent.
    pub time_to_deadline: Option<Duration>,
    calls: ProviderCalls,
    /// Whether a real email would have an unsubscribe link that its recipient cannot open.
    pub has_unreachable_links: bool,
    /// A sample of the problems of refused rows.
    pub problems: Vec<RowProblem>,
    /// The template variables for whose absence those rows were refused.
    pub missing_variables: BTreeSet<String>,
    /// Whether a row's email would lack the unsubscribe link that its class offers.
    pub lacks_unsubscribe: bool,
    pub has_literal_placeholders: bool,
    /// Whether the column that identifies the rows holds the ids of stored recipients, whom the rows do not name.
    pub ids_are_recipients: bool,
    pub warnings: Warnings,
    /// How the audience's columns were understood. Only on the first page.
    pub columns: Vec<ColumnUse>,
    /// The chunk to continue from; `None` on the last page.
    pub next_chunk: Option<u32>,
}

impl BroadcastPreview {
    fn add_sendable(&mut self, policy: &Policy, row: &PlannedNotification, gap: Option<RowProblem>) {
        self.sendable_count += 1;
        self.sendable_ids.push(row.notification.id);
        self.sendable_hashes.push(row.notification.fingerprint.request_hash.chars().take(8).collect());
        self.calls.add(&row.deliveries);
        self.gap_count += u64::from(gap.is_some());
        if self.gaps.len() < MAX_REPORTED_ROWS {
            self.gaps.extend(gap);
        }
        self.has_unreachable_links |= row.deliveries.iter().any(|delivery| has_unreachable_link(policy, delivery));
    }

    fn add_refusal(&mut self, line: u64, refusal: Refusal) {
        let is_address_field = |pointer: &str| pointer.starts_with("/to") || pointer.starts_with("/channels");
        // A value that the template misses in a profile is reported at `/to/recipient`.
        let has_no_address = (refusal.errors.iter()).all(|error| {
            error.render_error.is_none() && !is_missing_provider(error) && is_address_field(&error.pointer)
        });
        if has_no_address {
            self.no_address_count += 1
        } else {
            self.refused_count += 1
        }
        if self.problems.len() < MAX_REPORTED_ROWS {
            let missing_variable = refusal.errors.first().and_then(|error| error.missing_variable.as_deref());
            self.missing_variables.extend(missing_variable.map(str::to_owned));
            self.problems.push(row_problem(line, refusal));
        }
    }
}

impl BroadcastService {
    /// Previews rows starting at the given chunk. The inner result is an error if the broadcast has no audience.
    pub async fn preview(
        &self,
        broadcast: &Broadcast,
        first_chunk: u32,
    ) -> Result<Result<BroadcastPreview, BroadcastError>, StoreError> {
        let Some(audience) = broadcast.audience else { return Ok(Err(BroadcastError::NoAudience)) };
        let content = self.store.get_broadcast_content(&broadcast_owner(broadcast), broadcast.id).await?;
        let mut content = BroadcastContent::of_broadcast(broadcast, &content.ok_or_else(missing_audience_error)?)?;
        content.is_preview = true;
        let deadline = self.platform.clock.monotonic() + PREVIEW_TIME_BUDGET;
        let mut preview =
            BroadcastPreview { has_literal_placeholders: content.has_literal_placeholders(), ..Default::default() };
        let mut end_chunk = audience.chunk_count.min(first_chunk.saturating_add(MAX_PREVIEW_CHUNKS));
        let chunk_indexes = first_chunk..end_chunk;
        let mut seen_hashes = BTreeMap::new();
        for chunk_index in chunk_indexes {
            if chunk_index > first_chunk && self.platform.clock.monotonic() >= deadline {
                end_chunk = chunk_index;
                break;
            }
            let chunk_id = ChunkId { broadcast: broadcast.id, upload_number: audience.upload_number, chunk_index };
            let rows = decode_chunk(&self.store.get_rows(chunk_id).await?.ok_or_else(missing_audience_error)?)?;
            if let (0, Some(layout), Some(row)) = (chunk_index, &broadcast.layout, rows.first()) {
                preview.columns = describe_columns(layout, &row.data_names(), &content);
                self.check_id_column(broadcast, layout, &rows, &mut preview).await?;
            }
            let inputs = self.load_row_inputs(broadcast, &content, &rows).await?;
            let (prepared_rows, gaps) = inputs.prepare_with_gaps(&content, &rows).await;
            let has_email = self.preview_rows(broadcast, prepared_rows, gaps, &mut seen_hashes, &mut preview).await?;
            if let Some(name) = content.template.as_deref()
                && has_email
                && (self.platform.policy)().offers_unsubscribe(&broadcast.class)
            {
                let content_check = inputs.templates.content_check(Some(name), &*self.loader.content_check);
                preview.lacks_unsubscribe = content_check.template_lacks_unsubscribe(name);
            }
        }
        preview.next_chunk = (end_chunk < audience.chunk_count).then_some(end_chunk);
        let policy = (self.platform.policy)();
        preview.class_expiry = policy.classes.get(&broadcast.class).map(|class| class.expiry);
        let start = broadcast.plan.starts_at.map_or(self.now(), |at| at.max(self.now()));
        preview.time_to_deadline = content.expires_at.map(|at| at.since(start));
        preview.connection_limit = preview.calls.connection_limit(&policy, &broadcast.class);
        // During a warm-up, later rows go faster, so the time is estimated for the whole audience and then divided.
        let total = preview.calls.sending_time(&policy, broadcast, preview.row_count, audience.row_count, self.now());
        preview.sending_time = total.map(|total| SendingTime {
            duration: scale(total.duration, preview.row_count, audience.row_count),
            ..total
        });
        Ok(Ok(preview))
    }

    /// Builds notifications from the first rows and returns the valid ones, each with its line number. Deliveries to
    /// those who have opted out are suppressed. Nothing is accepted.
    pub async fn plan_first_rows(
        &self,
        broadcast: &Broadcast,
    ) -> Result<Result<Vec<(u64, PlannedNotification)>, BroadcastError>, StoreError> {
        let Some(audience) = broadcast.audience else { return Ok(Err(BroadcastError::NoAudience)) };
        let content = self.store.get_broadcast_content(&broadcast_owner(broadcast), broadcast.id).await?;
        let content = BroadcastContent::of_broadcast(broadcast, &content.ok_or_else(missing_audience_error)?)?;
        let chunk_id = ChunkId { broadcast: broadcast.id, upload_number: audience.upload_number, chunk_index: 0 };
        let mut rows = decode_chunk(&self.store.get_rows(chunk_id).await?.unwrap_or_default())?;
        rows.truncate(MAX_REPORTED_ROWS);
        let prepared_rows = self.load_row_inputs(broadcast, &content, &rows).await?.prepare(&content, &rows).await;
        let (lines, mut planned): (Vec<_>, Vec<_>) =
            prepared_rows.into_iter().filter_map(|row| Some((row.line, row.candidate.into_planned().ok()?))).unzip();
        drop(self.intake.apply_suppressions(&mut planned).await);
        Ok(Ok(lines.into_iter().zip(planned).collect()))
    }

    /// Adds the predicted outcome of each row to the counts in `preview`. Returns whether any row has an email.
    async fn preview_rows(
        &self,
        broadcast: &Broadcast,
        prepared_rows: Vec<PreparedRow>,
        mut gaps: BTreeMap<NotificationId, RowProblem>,
        seen_hashes: &mut BTreeMap<NotificationId, String>,
        preview: &mut BroadcastPreview,
    ) -> Result<bool, StoreError> {
        let (mut details, mut batch) = (Vec::new(), Vec::new());
        let stored_matches = self.compare_with_accepted(broadcast, &prepared_rows).await?;
        for (row, matches_stored) in prepared_rows.into_iter().zip(stored_matches) {
            let PreparedRow { line, zone, send_at, id, mut candidate, .. } = row;
            preview.row_count += 1;
            let hash = candidate.fingerprint().request_hash.clone();
            if let Some(is_same) = matches_stored.or_else(|| Some(*seen_hashes.get(&id)? == hash)) {
                preview.conflicting_count += u64::from(!is_same);
                preview.duplicate_count += 1;
                continue;
            }
            preview.warnings.merge(std::mem::take(&mut candidate.warnings));
            let sms_segments = candidate.sms_segments as u64;
            match candidate.into_planned() {
                Ok(new_notification) => {
                    seen_hashes.insert(id, hash);
                    details.push((zone, send_at, sms_segments));
                    batch.push(new_notification);
                }
                Err(refusal) => preview.add_refusal(line, refusal),
            }
        }
        // Discard the returned telemetry events, since this is only a preview.
        drop(self.intake.apply_suppressions(&mut batch).await);
        let policy = (self.platform.policy)();
        self.add_row_warnings(&policy, &batch, &mut preview.warnings).await?;
        let calls = batch.iter().map(first_unsuppressed_call).collect();
        let is_capped = check_caps_full(&policy, &*self.caps, calls).await?;
        for (new_notification, ((zone, send_at, sms_segments), is_capped)) in
            batch.iter().zip(details.into_iter().zip(is_capped))
        {
            if new_notification.deliveries.iter().all(|delivery| delivery.state == State::Suppressed) {
                preview.suppressed_count += 1;
            } else {
                let now = self.now();
                let due_at = send_at.map_or(now, |at| at.max(now));
                let quiet_hours = policy.admission_rules(&new_notification.notification.class).quiet_hours.as_ref();
                preview.add_sendable(&policy, new_notification, gaps.remove(&new_notification.notification.id));
                preview.quiet_hours_count += u64::from(
                    quiet_hours
                        .is_some_and(|quiet_hours| quiet_hours.next_allowed_at(due_at, zone.as_deref()) > due_at),
                );
                preview.scheduled_count += u64::from(due_at > now);
                preview.capped_count += u64::from(is_capped);
                preview.sms_segments += sms_segments;
            }
        }
        Ok(batch.iter().flat_map(|planned| &planned.deliveries).any(|delivery| delivery.channel == ChannelKind::Email))
    }

    /// Returns for each row that was accepted earlier whether it had the same values, and `None` for the others.
    async fn compare_with_accepted(
        &self,
        broadcast: &Broadcast,
        rows: &[PreparedRow],
    ) -> Result<Vec<Option<bool>>, StoreError> {
        let ids = rows.iter().filter_map(|row| row.candidate.first_delivery()).collect();
        let accepted_ids =
            BTreeSet::from_iter(self.deliveries.load(ids).await?.iter().map(|stored| stored.notification));
        let caller = &broadcast_caller(broadcast);
        let mut comparisons = Vec::new();
        for row in rows {
            let is_accepted = accepted_ids.contains(&row.id);
            comparisons.push(async move {
                if is_accepted { self.intake.matches_stored_intent(caller, &row.candidate).await } else { Ok(None) }
            });
        }
        stream::iter(comparisons).buffered(MAX_CONCURRENT_READS).try_collect().await
    }
}

fn has_unreachable_link(policy: &Policy, delivery: &Delivery) -> bool {
    delivery.channel == ChannelKind::Email
        && !policy.is_outbox(&delivery.lane.provider)
        && policy.offers_unsubscribe(&delivery.class)
        && is_local_url(&policy.links.base_url)
}

/// Whether a URL works only on the server itself.
fn is_local_url(url: &str) -> bool {
    let Ok(url) = url.parse::<http::Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback() || ip.is_unspecified())
}

fn missing_audience_error() -> StoreError {
    StoreError::Corrupt("the broadcast's audience is missing".into())
}
