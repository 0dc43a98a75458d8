//! Privacy endpoints that export or erase one person's data. Names and addresses are sent in request bodies, never in
//! URLs.

pub mod export_position;
mod workflows;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::generation::environment_name;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::Recipient;
use belfry_core::ports::topics::TopicPage;
use belfry_domain::UnixMs;
use belfry_domain::notification::NotificationRecord;
use belfry_request::fields::Problems;
use belfry_request::object::{Field, request};
use belfry_service::privacy::{DataSubject, ExportedRecord, SubjectExport, subject_addresses};
use belfry_service::replies::Reply;
use belfry_workflows::WorkflowExport;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use utoipa::ToSchema;

use self::export_position::ExportPosition;
use self::workflows::{ExportedWorkflowRun, ExportedWorkflowStepData, ExportedWorkflowTrigger};
use crate::Api;
use crate::annotations::BodyProblems;
use crate::inbox::InboxMessage;
use crate::notifications::view::{DetailLevel, NotificationView, WaitContext};
use crate::notifications::wait_context;
use crate::paging::NextPage;
use crate::problem::Problem;
use crate::recipients::RecipientView;
use crate::recipients::destinations::DestinationView;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin};
use crate::state::SharedApi;
use crate::suppressions::SuppressionView;
use crate::topics::view::RecipientTopicView;

/// Serialises a finished record as one line for the archive: the API's view of it, plus its tenant and environment.
#[must_use]
pub fn to_archive_line(record: &NotificationRecord) -> String {
    #[derive(Serialize)]
    struct Line<'a> {
        tenant: &'a str,
        environment: &'a str,
        #[serde(flatten)]
        notification: NotificationView,
    }
    let stored_notification = &record.notification;
    // The wait context only explains why deliveries are waiting. A finished record has no waiting deliveries, so the
    // context can be empty.
    let (circuits, pauses, rate_limits) = (Vec::new(), Default::default(), BTreeMap::new());
    let view_context = WaitContext { restored_at: None, circuits, pauses, rate_limits, now: UnixMs(0) };
    let notification = NotificationView::new(record, DetailLevel::Full, &view_context);
    #[expect(clippy::expect_used, reason = "serializing plain data cannot fail")]
    serde_json::to_string(&Line {
        tenant: &stored_notification.tenant,
        environment: environment_name(&stored_notification.environment),
        notification,
    })
    .expect("plain data serializes to JSON")
}

request! {
    /// The person to erase. Requires at least one of `recipient` and `addresses`.
    struct NewErasure {
        /// The recipient's name as used in notifications. The recipient does not have to be stored.
        recipient: Field<String> = text(255),
        /// Email addresses, phone numbers in E.164 format, or webhook or chat destinations. The addresses of a stored
        /// recipient do not have to be listed.
        addresses: Vec<Option<String>> = subject_addresses(),
        /// The purposes whose login codes are erased. Defaults to `login`. Codes for other purposes expire on their own.
        purposes: Option<Vec<String>> = list(10, text(255)),
    }
}

/// The progress of an erasure, including earlier calls.
#[derive(Serialize, ToSchema)]
pub struct Erasure {
    /// Send the same request again until this is true.
    pub done: bool,
    /// Deliveries that are being sent. The erasure waits for them; leave a second between calls.
    pub in_flight: u32,
    /// Notification records that were deleted, with their content.
    pub notifications: u32,
    /// Unfinished deliveries that were cancelled.
    pub cancelled: u32,
    /// Profiles that were deleted or had an address removed.
    pub profiles: u32,
    pub devices: u32,
    pub schedules: u32,
    pub dead_letters: u32,
    pub outbox_messages: u32,
    /// Replies that a sink had yet to confirm.
    pub replies: u32,
    /// Suppressions that remain in effect but no longer show a masked address or a note.
    pub suppressions_kept: u32,
    /// Items that remain because they belong, or may belong, to someone else: `ntf_…`, `run_…`, `evt_…`,
    /// `schedule NAME`, `region NAME`, `recipient NAME`.
    #[schema(max_items = 100)]
    pub left: Vec<String>,
    /// Human-readable list of the data that an erasure cannot reach. Filled once `done` is true.
    pub out_of_reach: Vec<&'static str>,
    /// True if the request had no `addresses` and the recipient had no stored ones. Data that is stored under an address
    /// alone was then not found. Erase again with `addresses`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub knew_no_address: bool,
}

const NO_ADDRESS_KNOWN: &str = "whatever is stored under the person's addresses alone: no address was known, because \
     none was given and no profile had one. Erase again with their addresses";

const NOT_ERASABLE: [&str; 4] = [
    "data held by providers, and messages that were already delivered",
    "the archive, and events that were already published",
    "backups, and bytes in the store's files that have not been overwritten yet",
    "opt-outs, suppressions, tombstones and caps, which are retained as keyed hashes",
];

/// Erase one person
///
/// Cancels unsent deliveries. Deletes the person's records with their content and addresses, and their profile,
/// devices, preferences, topic subscriptions and mutes, workflow runs, inbox, codes and schedules. Duplicates of their
/// notifications still send nothing, and suppressions stay in effect. Each call does a bounded amount of work: send the
/// same request again until `done`, also after any error. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/erasures",
    tag = "privacy",
    operation_id = "erase_person",
    request_body = NewErasure,
    responses(
        (
            status = 200,
            description = "The erasure's progress. Repeat the request until `done` is true.",
            body = Erasure
        ),
        BodyProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn erase(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Json<Erasure>, Problem> {
    let validate = |NewErasure { recipient, addresses, purposes }, problems: &mut Problems| {
        Some((DataSubject::new(recipient, addresses, problems), purposes.unwrap_or_else(|| vec!["login".into()])))
    };
    let (subject, purposes) = api.parse_fields(request, validate).await?;
    let progress = api.call_store("erase", api.deps.privacy.erase(&auth.caller, &subject, &purposes)).await?;
    if !progress.is_done {
        attempt.leave_unanswered();
    }
    let out_of_reach = progress.knew_no_address.then_some(NO_ADDRESS_KNOWN).into_iter().chain(NOT_ERASABLE);
    Ok(Json(Erasure {
        done: progress.is_done,
        in_flight: progress.in_flight_count,
        notifications: progress.notification_count,
        cancelled: progress.cancelled_count,
        profiles: progress.profile_count,
        devices: progress.device_count,
        schedules: progress.schedule_count,
        dead_letters: progress.dead_letter_count,
        outbox_messages: progress.outbox_message_count,
        replies: progress.reply_count.unwrap_or(0),
        suppressions_kept: progress.kept_suppression_count,
        left: progress.retained_ids.into_iter().collect(),
        out_of_reach: if progress.is_done { out_of_reach.collect() } else { Vec::new() },
        knew_no_address: progress.knew_no_address,
    }))
}

request! {
    /// The person to export. Requires at least one of `recipient` and `addresses`, as for an erasure.
    struct NewExport {
        recipient: Field<String> = text(255),
        addresses: Vec<Option<String>> = subject_addresses(),
        /// The `next_cursor` of the previous call.
        cursor: Option<ExportPosition> = line().parse(ExportPosition::parse),
    }
}

#[derive(Serialize, ToSchema)]
pub struct ExportPage {
    /// The stored recipient, with unmasked addresses. `recipient` and `preferences` appear only on the first
    /// page, if they exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recipient: Option<RecipientView>,
    /// On the first page, the guests that are stored under the person's email addresses. Their notifications are
    /// included.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub guests: Vec<RecipientView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    pub preferences: Option<serde_json::Value>,
    /// Present on the first page if the recipient is blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub block: Option<crate::recipients::block::BlockView>,
    /// On the first page, if there are any. Their URLs are credentials, and stay masked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub destinations: Vec<DestinationView>,
    /// Newest first, up to 200 per page.
    pub inbox: Vec<InboxMessage>,
    /// The topics that the person subscribes to or has muted, up to 1,000 per page. Absent if this page has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub topics: Vec<RecipientTopicView>,
    /// The person's workflow runs, newest first. Absent if this page has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub runs: Vec<ExportedWorkflowRun>,
    /// The triggers whose actor or only recipient is the person. Absent if this page has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub triggers: Vec<ExportedWorkflowTrigger>,
    /// The events and responses of the person's runs. Absent if this page has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub step_data: Vec<ExportedWorkflowStepData>,
    /// Suppressions of the addresses on this page. The same suppression may appear on several pages.
    pub suppressions: Vec<SuppressionView>,
    #[schema(max_items = 20)]
    pub notifications: Vec<ExportedNotification>,
    /// The person's replies to these notifications that a sink has yet to confirm.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub replies: Vec<ExportedReply>,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

#[derive(Serialize, ToSchema)]
pub struct ExportedReply {
    pub id: String,
    /// The notification that it answers.
    pub notification: String,
    pub text: String,
    #[schema(format = DateTime)]
    pub received_at: String,
}

impl From<Reply> for ExportedReply {
    fn from(reply: Reply) -> Self {
        Self {
            id: reply.public_id(),
            notification: reply.notification.to_string(),
            received_at: belfry_request::instant::rfc3339(reply.received_at),
            text: reply.text,
        }
    }
}

#[derive(Serialize, ToSchema)]
pub struct ExportedNotification {
    /// The notification, with the deliveries that went to this person.
    pub notification: NotificationView,
    /// The unmasked addresses. `to` and `content` are present while the content is stored, but never for a login code
    /// or for a copy of someone else's email.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    pub to: Option<Box<RawValue>>,
    /// The source of the message: `template` with its data, or `inline`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    pub content: Option<Box<RawValue>>,
}

/// Export one person's data
///
/// Returns the data stored about the person, with unmasked addresses and content. Continue with `next_cursor` while
/// there is more. Changes nothing. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/exports",
    tag = "privacy",
    operation_id = "export_person",
    request_body = NewExport,
    responses((status = 200, description = "A page of the person's data.", body = ExportPage), BodyProblems),
    security(("key" = []))
)]
pub(crate) async fn export(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Json<ExportPage>, Problem> {
    let validate = |NewExport { recipient, addresses, cursor }, problems: &mut Problems| {
        Some((DataSubject::new(recipient, addresses, problems), cursor.unwrap_or(ExportPosition::START)))
    };
    let (subject, position) = api.parse_fields(request, validate).await?;
    let (owner, view_context) = (auth.caller.owner(), wait_context(&api).await);
    let privacy = &api.deps.privacy;
    let records_page = match position.records {
        Some(cursor) => api.call_store("export", privacy.export(&owner, &subject, cursor)).await?,
        None => SubjectExport::default(),
    };
    let topics = match &position.topics_after {
        Some(after) => api.call_store("export", privacy.export_topics(&owner, &subject, after)).await?,
        None => TopicPage::default(),
    };
    let workflows = match subject.recipient.as_deref().zip(position.workflows) {
        Some((person, cursor)) => {
            api.call_store("export", api.deps.workflows.exports.export_person(&owner, person, cursor)).await?
        }
        None => WorkflowExport::default(),
    };
    let inbox = match position.inbox {
        Some(cursor) => api.call_store("export", privacy.export_inbox(&owner, &subject, cursor)).await?,
        None => belfry_inbox::Page::default(),
    };
    let next_cursor = ExportPosition {
        records: records_page.next,
        topics_after: topics.next_cursor,
        workflows: workflows.next,
        inbox: inbox.next_cursor.map(Some),
    }
    .to_cursor();
    let to_view = |ExportedRecord { record, content }| ExportedNotification {
        notification: NotificationView::new(&record, DetailLevel::Full, &view_context),
        to: content.as_ref().and_then(|(to, _)| to_raw_value(to).ok()),
        content: content.as_ref().and_then(|(_, source)| to_raw_value(source).ok()),
    };
    let unmasked = |(id, stored)| unmasked_view(&api, &owner, id, &stored);
    Ok(Json(ExportPage {
        recipient: subject.recipient.zip(records_page.recipient).map(unmasked),
        guests: records_page.guests.into_iter().map(unmasked).collect(),
        block: records_page.block.map(Into::into),
        preferences: records_page.preferences.map(|stored| crate::preferences::view::to_export(&stored.preferences)),
        destinations: records_page.destinations.into_iter().map(DestinationView::for_export).collect(),
        inbox: inbox.messages.into_iter().map(Into::into).collect(),
        topics: topics.items.into_iter().map(Into::into).collect(),
        runs: workflows.runs.into_iter().map(Into::into).collect(),
        triggers: workflows.triggers.into_iter().map(Into::into).collect(),
        step_data: workflows.step_data.into_iter().map(Into::into).collect(),
        suppressions: records_page.suppressions.into_iter().map(|entry| SuppressionView::new(&owner, entry)).collect(),
        notifications: records_page.notifications.into_iter().map(to_view).collect(),
        replies: records_page.replies.into_iter().map(Into::into).collect(),
        next: NextPage::new(next_cursor),
    }))
}

fn unmasked_view(api: &Api, owner: &Owner, id: String, stored: &Recipient) -> RecipientView {
    RecipientView {
        email: stored.profile.email.as_ref().map(|mailbox| match &mailbox.name {
            Some(name) => format!("{name} <{}>", mailbox.email.0),
            None => mailbox.email.0.clone(),
        }),
        phone: stored.profile.phone.clone().map(|phone| phone.0),
        ..RecipientView::new(api, owner, id, stored)
    }
}
