//! Sends broadcast rows through the accept path. Each row's notification id derives from the broadcast and the row id,
//! so a row that is submitted again is recognised as a duplicate.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_accept::brands::LoadedBrands;
use belfry_accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::plan::Arrival;
use belfry_accept::refusal::Refusal;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::rollout::should_await_rollout;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_accept::unreadable::missing_key;
use belfry_accept::{Candidate, DerivedIntent, Intake, RowIntent};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::broadcast::{Broadcast, BroadcastCounts, RowProblem};
use belfry_domain::ending::Rejection;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Lane, NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::json::{Node, Value, parse};
use futures::StreamExt as _;
use futures::stream::FuturesOrdered;

use super::dedup_window;
use super::file::MessageInputs;
use super::profile_data::{NAME_VARIABLE, ProfileData};
use super::row::{AudienceRow, BroadcastContent};
use super::send_times::SendTimes;
use crate::deliveries::DeliveryService;
use crate::rejection::{rejection_for, rejection_for_recipient};

/// Result of accepting a batch of rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AcceptedRows {
    pub counts: BroadcastCounts,
    pub refused: Vec<RowProblem>,
    /// One for each row that was refused, or that differs from an earlier row with its id.
    pub rejections: Vec<Rejection>,
    /// The new notifications, each with the lanes of its deliveries.
    pub created: Vec<(NotificationId, Vec<Lane>)>,
    /// The last new notification that was not suppressed.
    pub last_queued: Option<NotificationId>,
}

/// A row that has been validated and planned, but not yet stored.
pub struct PreparedRow {
    pub(super) line: u64,
    pub(super) zone: Option<String>,
    pub(super) send_at: Option<UnixMs>,
    pub(super) id: NotificationId,
    pub(super) candidate: Candidate,
    /// Set if the row is refused whatever its content.
    rejection: Option<Rejection>,
    /// The recipient's id, if the row has one and is refused.
    refused_recipient: Option<String>,
}

impl PreparedRow {
    /// Whether the row's only problem is that rendering its template timed out.
    #[must_use]
    pub fn is_render_timeout(&self) -> bool {
        self.candidate.is_timed_out()
    }
}

/// Returns the caller on whose behalf a broadcast's rows are submitted.
pub(super) fn broadcast_caller(broadcast: &Broadcast) -> Caller {
    Caller {
        tenant: broadcast.tenant.clone(),
        environment: broadcast.environment.clone(),
        namespace: String::new(),
        key_id: broadcast.created_by.clone(),
        only: None,
    }
}

/// Prepares, accepts and cancels the rows of a broadcast.
#[derive(Clone)]
pub struct RowService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) delivery_service: DeliveryService,
}

impl RowService {
    /// Loads the stored recipients that the rows refer to.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_recipients(
        &self,
        broadcast: &Broadcast,
        rows: &[AudienceRow],
    ) -> Result<StoredRecipients, StoreError> {
        let recipient_ids: BTreeSet<String> = rows.iter().filter_map(|row| row.recipient_field("recipient")).collect();
        if recipient_ids.is_empty() {
            Ok(StoredRecipients::default())
        } else {
            self.loader.load_chosen_recipients(&broadcast_caller(broadcast), recipient_ids, broadcast.created_at).await
        }
    }

    /// Loads the current version of the broadcast's brand.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_brands(
        &self,
        broadcast: &Broadcast,
        content: &BroadcastContent,
    ) -> Result<LoadedBrands, StoreError> {
        self.loader.load_brands(&broadcast_caller(broadcast), content.brand.iter().cloned().collect()).await
    }

    /// Loads the current version of the broadcast's template, if the tenant has published one.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_templates(
        &self,
        broadcast: &Broadcast,
        content: &BroadcastContent,
    ) -> Result<LoadedTemplates, StoreError> {
        self.loader
            .load_templates(&broadcast_caller(broadcast).owner(), content.template.iter().cloned().collect())
            .await
    }

    pub(super) async fn load_send_times(&self, broadcast: &Broadcast) -> Result<SendTimes, StoreError> {
        let Some(key) = SendTimes::key(broadcast) else { return Ok(SendTimes::default()) };
        Ok(self.platform.vault.get(key).await.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default())
    }

    /// Rows that were all duplicates or refused reserve nothing, so a repeated upload does not delay its new rows.
    pub(super) async fn save_send_times(
        &self,
        broadcast: &Broadcast,
        rows: &AcceptedRows,
        send_times: SendTimes,
    ) -> Result<(), StoreError> {
        let Some(key) = SendTimes::key(broadcast).filter(|_| !rows.created.is_empty()) else { return Ok(()) };
        self.platform.vault.replace(key.into(), |stored| *stored = Some(send_times.clone())).await
    }

    /// Validates and plans rows until the deadline passes. The first row is always prepared.
    pub async fn prepare(
        &self,
        broadcast: &Broadcast,
        (content, recipients, brands, templates): (
            &BroadcastContent,
            &StoredRecipients,
            &LoadedBrands,
            &LoadedTemplates,
        ),
        rows: &[AudienceRow],
        deadline: Option<MonotonicTime>,
        send_times: &mut SendTimes,
    ) -> Vec<PreparedRow> {
        let caller = broadcast_caller(broadcast);
        let profiles = ProfileData {
            content,
            recipients,
            fills_name: self.fills_name(content, templates),
            fills_recipient_name: self.fills_recipient_name(content, templates),
        };
        let context = RequestContext { caller: &caller, recipients, brands, templates };
        // Concurrent renders reach the sandbox in batches. A row that reserves a send time must not be dropped.
        let concurrency = if SendTimes::key(broadcast).is_some() { 1 } else { MAX_CONCURRENT_RENDERS };
        let mut remaining_rows = rows.iter();
        let mut in_progress = FuturesOrdered::new();
        let mut prepared_rows = Vec::with_capacity(rows.len());
        loop {
            if in_progress.len() <= concurrency / 2 {
                // Planning rows takes as long as serving many requests, and sockets may not be polled until this yields.
                tokio::task::yield_now().await;
                for row in remaining_rows.by_ref().take(concurrency - in_progress.len()) {
                    let reserved_at = broadcast.plan.rate.and_then(|rate| {
                        let due_at = local_timing(broadcast, row, recipients).send_at?;
                        Some(send_times.reserve(rate, due_at, self.platform.clock.now()))
                    });
                    in_progress.push_back(self.prepare_row(broadcast, &profiles, row, context, reserved_at));
                }
            }
            let Some(row) = in_progress.next().await else { return prepared_rows };
            prepared_rows.push(row);
            if deadline.is_some_and(|deadline| self.platform.clock.monotonic() >= deadline) {
                return prepared_rows;
            }
        }
    }

    /// Returns what the broadcast's template reads from a row.
    pub(super) async fn message_inputs(
        &self,
        broadcast: &Broadcast,
        content: &BroadcastContent,
    ) -> Result<MessageInputs, StoreError> {
        let Some(name) = content.template.as_deref() else { return Ok(MessageInputs::default()) };
        let templates = self.load_templates(broadcast, content).await?;
        let variables = templates.content_check(Some(name), &*self.loader.content_check).variables_read(name);
        let is_digest = (self.platform.policy)().admission_rules(&broadcast.class).digest.is_some();
        Ok(MessageInputs::new(&variables, self.fills_recipient_name(content, &templates), is_digest))
    }

    /// Whether profiles fill the template's `name`.
    fn fills_name(&self, content: &BroadcastContent, templates: &LoadedTemplates) -> bool {
        let name = content.template.as_deref();
        let content_check = templates.content_check(name, &*self.loader.content_check);
        name.is_some_and(|name| content_check.variables_read(name).contains(NAME_VARIABLE))
    }

    /// Whether rows fill `belfry.recipient.name`.
    fn fills_recipient_name(&self, content: &BroadcastContent, templates: &LoadedTemplates) -> bool {
        let name = content.template.as_deref();
        let content_check = templates.content_check(name, &*self.loader.content_check);
        let template = name.and_then(|name| content_check.pin_template(name, None).ok());
        template.is_some_and(|template| content_check.people_used(&template).recipient)
    }

    /// Whether the rows should wait, because this node refuses the broadcast itself and another node may not.
    pub(super) async fn should_await_rollout(&self, rows: &[PreparedRow]) -> bool {
        const SHARED_FIELDS: [&str; 4] = ["/template", "/brand", "/content", "/content/from"];
        let shared_problem = rows
            .iter()
            .flat_map(|row| row.candidate.problems())
            .find(|problem| SHARED_FIELDS.contains(&problem.pointer.as_str()))
            .cloned();
        should_await_rollout(&self.platform.rollout, shared_problem.as_slice()).await
    }

    /// Accepts up to [`MAX_BATCH_ITEMS`](belfry_core::ports::deliveries::MAX_BATCH_ITEMS) rows.
    ///
    /// # Errors
    /// [`StoreError`]: no row is known to have been accepted. Retrying completes the operation.
    pub async fn accept(
        &self,
        broadcast: &Broadcast,
        prepared_rows: Vec<PreparedRow>,
    ) -> Result<AcceptedRows, StoreError> {
        // A refused row is never sent, whereas the key can be restored.
        if let Some(key) = prepared_rows.iter().find_map(|row| missing_key(row.candidate.problems())) {
            return Err(StoreError::for_missing_key(key));
        }
        let reads = Vec::from_iter(prepared_rows.iter().map(|row| self.rejection_of(broadcast, row)));
        let rejections = futures::future::try_join_all(reads).await?;
        let (rows, candidates): (Vec<_>, Vec<Candidate>) =
            prepared_rows.into_iter().map(|row| ((row.line, row.id, row.candidate.lanes()), row.candidate)).unzip();
        let outcomes = self.intake.accept(&broadcast_caller(broadcast), candidates).await?;
        let mut accepted_rows = AcceptedRows::default();
        for (((line, id, lanes), rejection), outcome) in rows.into_iter().zip(rejections).zip(outcomes) {
            if let AcceptOutcome::Created(receipt) = &outcome {
                accepted_rows.created.push((id, lanes));
                if receipt.state != "suppressed" {
                    accepted_rows.last_queued = Some(id);
                }
            }
            accepted_rows.record_outcome(broadcast, line, outcome, rejection);
        }
        Ok(accepted_rows)
    }

    async fn rejection_of(&self, broadcast: &Broadcast, row: &PreparedRow) -> Result<Option<Rejection>, StoreError> {
        let (None, Some(id)) = (row.rejection, &row.refused_recipient) else { return Ok(row.rejection) };
        let owner = broadcast_caller(broadcast).owner();
        rejection_for_recipient(&self.loader.recipients, &owner, Some(id), row.candidate.problems()).await.map(Some)
    }

    /// Cancels a row that was accepted while its broadcast was stopped.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn cancel(&self, broadcast: &Broadcast, id: NotificationId) -> Result<(), StoreError> {
        self.delivery_service.cancel(&broadcast_caller(broadcast), id, "its broadcast was stopped").await.map(drop)
    }

    async fn prepare_row(
        &self,
        broadcast: &Broadcast,
        profiles: &ProfileData<'_>,
        row: &AudienceRow,
        context: RequestContext<'_>,
        reserved_at: Option<UnixMs>,
    ) -> PreparedRow {
        let content = profiles.content;
        let id = NotificationId::from_broadcast_row(&broadcast.tenant, &broadcast.environment, broadcast.id, &row.id);
        let LocalTiming { send_at, zone } = local_timing(broadcast, row, context.recipients);
        let arrival = Arrival { key: row.id.clone(), via: EntryPoint::Broadcast, traceparent: None };
        let request = content.build_request(row, send_at);
        // Each part was valid JSON, but the assembled request may exceed the nesting limit. It then becomes `null`,
        // which validation rejects.
        let node = parse(request.as_bytes()).unwrap_or(Node { raw: "null", value: Value::Null });
        let layout = broadcast.layout.as_ref();
        let cell_formats = layout.and_then(|layout| layout.cells.as_ref()).filter(|_| content.uses_template());
        let data = profiles.fill(row, cell_formats);
        let people = profiles.named_recipient(row, layout);
        let now = self.platform.clock.now();
        let intent = DerivedIntent::Row(RowIntent {
            id,
            arrival: &arrival,
            cells: data.cells.as_ref(),
            data: data.json.as_deref(),
            people: people.as_ref(),
            send_at: reserved_at,
            is_preview: content.is_preview,
            keeps_rules_v5: !broadcast.has_rules_v6,
        });
        let mut candidate = self.intake.prepare_derived(intent, context, &node).await;
        let rejection = if let Some(reason) = row.removal_reason() {
            candidate.refuse(FieldProblem::new("/to", reason));
            Some(Rejection::PersonRemoved)
        } else if context.recipients.has_deleted(|| row.recipient_field("recipient")) {
            candidate.refuse(FieldProblem::new("/to/recipient", "was deleted after the broadcast was created"));
            Some(Rejection::PersonRemoved)
        } else if broadcast.upload_count > 1 && broadcast.may_repeat_rows(dedup_window(&self.platform, broadcast), now)
        {
            candidate.refuse(FieldProblem::new("/to", "may have got this broadcast before the class's dedup_window"));
            Some(Rejection::PossibleRepeat)
        } else {
            None
        };
        let refused_recipient = if candidate.problems().is_empty() { None } else { row.recipient_field("recipient") };
        PreparedRow { line: row.line, zone, send_at, id, candidate, rejection, refused_recipient }
    }
}

/// A row's time zone, and when the broadcast's `local_time` is there.
struct LocalTiming {
    zone: Option<String>,
    send_at: Option<UnixMs>,
}

fn local_timing(broadcast: &Broadcast, row: &AudienceRow, recipients: &StoredRecipients) -> LocalTiming {
    let stored_zone = || recipients.recipient_time_zone(&row.recipient_field("recipient")?).map(str::to_owned);
    let zone = row.recipient_field("time_zone").or_else(stored_zone);
    let send_at = broadcast.plan.local_send_time.as_ref().and_then(|local| local.resolve(zone.as_deref()));
    LocalTiming { zone, send_at }
}

/// Converts a refusal into the problem reported for the row. Only the first error is included.
pub(super) fn row_problem(line: u64, refusal: Refusal) -> RowProblem {
    let first_error = refusal.errors.into_iter().next();
    let (field, detail) = first_error.map(|first_error| (first_error.pointer, first_error.detail)).unwrap_or_default();
    RowProblem { line, field, problem: detail }
}

/// An earlier upload may have sent the same message, from a row with another number or with other unused cells.
fn conflict_problem(broadcast: &Broadcast) -> &'static str {
    let first_upload = broadcast.first_start.map(|first_start| first_start.upload);
    if first_upload == broadcast.audience.map(|audience| audience.upload_number) || broadcast.upload_count == 1 {
        "was not sent, because a row with its id or address was accepted with other values"
    } else {
        "was not sent by this upload, because a row with its id or address was accepted with other values; check what \
         the recipient has received, and send anything missing in a new broadcast"
    }
}

impl AcceptedRows {
    fn record_outcome(
        &mut self,
        broadcast: &Broadcast,
        line: u64,
        outcome: AcceptOutcome,
        rejection: Option<Rejection>,
    ) {
        let counts = &mut self.counts;
        counts.processed += 1;
        match outcome {
            AcceptOutcome::Created(receipt) => {
                counts.accepted += 1;
                counts.scheduled += u64::from(receipt.state == "scheduled");
                counts.suppressed += u64::from(receipt.state == "suppressed");
            }
            AcceptOutcome::Replayed(_) | AcceptOutcome::Remembered(_) => counts.duplicates += 1,
            AcceptOutcome::Mismatch { .. } => {
                counts.conflicting += 1;
                let problem = conflict_problem(broadcast).into();
                self.refused.push(RowProblem { line, field: String::new(), problem });
                self.rejections.push(rejection.unwrap_or(Rejection::InvalidRequest));
            }
            AcceptOutcome::Refused(refusal) => {
                counts.refused += 1;
                self.rejections.push(rejection.unwrap_or_else(|| rejection_for(&refusal.errors)));
                self.refused.push(row_problem(line, refusal));
            }
        }
    }
}
