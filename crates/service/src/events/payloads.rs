//! The `data` of each kind of outgoing event. These types are both what is published and what the OpenAPI document
//! describes. A member without a value is published as null, unless its description says that it can be absent.

use belfry_domain::notification::Notification;
use belfry_request::closed_sets;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

/// Followed by a state, or by `seen`, `opened` or `clicked`.
pub const DELIVERY_EVENT_PREFIX: &str = "belfry.delivery.";
pub const RUN_EVENT_TYPE: &str = "belfry.run.ended";
pub const REPLY_EVENT_TYPE: &str = "belfry.reply.received";
pub const CONNECTION_EVENT_TYPE: &str = "belfry.connection.revoked";

/// What happened to a delivery.
#[derive(Serialize, ToSchema)]
pub struct DeliveryEventData<'a> {
    pub notification: String,
    pub delivery: String,
    /// Grows with each change of the delivery. Use it to order the delivery's events.
    pub revision: u64,
    #[schema(value_type = closed_sets::State)]
    pub state: &'a str,
    /// A sentence that explains the state. Null if the delivery has changed again since the event.
    #[schema(required = true)]
    pub reason: Option<String>,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: &'a str,
    pub class: &'a str,
    #[serde(flatten)]
    #[schema(inline)]
    pub labels: NotificationLabels<'a>,
}

/// What a person answered by SMS or WhatsApp, and the last message to them from that sender. A late reply, which comes
/// more than 72 hours after that message, has only its `recipient` and `brand`.
#[derive(Serialize, ToSchema)]
pub struct ReplyEventData<'a> {
    #[schema(value_type = closed_sets::Channel)]
    pub channel: &'a str,
    /// The person's number. Null if the provider withholds it.
    #[schema(required = true)]
    pub from: Option<&'a str>,
    /// Your number.
    pub to: &'a str,
    /// At most 4,096 characters.
    pub text: &'a str,
    /// The payload of the button that the person pressed.
    #[schema(required = true)]
    pub button: Option<&'a str>,
    /// `stop` or `start`, if the text also acted as one.
    #[schema(required = true)]
    pub keyword: Option<&'a str>,
    #[schema(required = true)]
    pub notification: Option<String>,
    #[schema(required = true)]
    pub delivery: Option<String>,
    #[schema(required = true)]
    pub class: Option<&'a str>,
    /// For a workflow's message, the id of its trigger. Null after a batch of several, or once the trigger has expired.
    #[schema(required = true)]
    pub trigger: Option<String>,
    /// That trigger's `data`. Absent if `trigger` is null.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    pub trigger_data: Option<&'a RawValue>,
    #[serde(flatten)]
    #[schema(inline)]
    pub labels: NotificationLabels<'a>,
}

// The values by which the caller recognises a notification. A doc comment would replace the description of the payloads.
#[derive(Default, Serialize, ToSchema)]
pub struct NotificationLabels<'a> {
    #[schema(required = true)]
    pub template: Option<&'a str>,
    /// Your id for the person. Null if the request named only an address.
    #[schema(required = true)]
    pub recipient: Option<&'a str>,
    #[schema(required = true)]
    pub brand: Option<&'a str>,
    #[schema(required = true)]
    pub reference: Option<&'a str>,
    #[schema(required = true)]
    pub group: Option<&'a str>,
    #[schema(required = true)]
    pub scope: Option<&'a str>,
    /// The request's `metadata`.
    #[schema(value_type = Option<Object>, required = true)]
    pub metadata: Option<&'a RawValue>,
    /// Absent unless a workflow sent the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub workflow: Option<EventWorkflowStep<'a>>,
}

impl<'a> NotificationLabels<'a> {
    pub(super) fn of(notification: &'a Notification) -> Self {
        Self {
            template: notification.template.as_ref().map(|template| template.name.as_str()),
            recipient: notification.recipient.as_deref(),
            brand: notification.brand.as_deref(),
            reference: notification.reference.as_deref(),
            group: notification.group.as_deref(),
            scope: notification.scope.as_deref(),
            metadata: notification.metadata.as_deref().and_then(raw_json),
            workflow: notification.workflow.as_deref().map(|origin| EventWorkflowStep {
                name: &origin.name,
                run: origin.run.to_string(),
                step: &origin.step,
            }),
        }
    }
}

/// Keeps a caller's JSON as text, because parsing it into values could round its numbers.
pub(super) fn raw_json(json: &str) -> Option<&RawValue> {
    serde_json::from_str(json).ok()
}

/// The workflow step that sent a message.
#[derive(Serialize, ToSchema)]
pub struct EventWorkflowStep<'a> {
    /// The workflow's name, or `@topic` for a topic notification.
    pub name: &'a str,
    /// The id of the run.
    pub run: String,
    pub step: &'a str,
}

/// How a workflow run ended.
#[derive(Serialize, ToSchema)]
pub struct RunEventData<'a> {
    pub run: String,
    pub trigger: String,
    pub workflow: &'a str,
    /// The version of the workflow that the run used.
    pub version: String,
    /// `completed`, `stopped`, `throttled`, `cancelled`, `merged`, `dropped` or `failed`.
    pub state: &'a str,
    /// For a `merged` run, the id of the run that continues its batch.
    #[schema(required = true)]
    pub merged_into: Option<String>,
    /// Null once the run has expired or the person has been erased.
    #[schema(required = true)]
    pub recipient: Option<&'a str>,
}

/// The connection whose token the service rejected.
#[derive(Serialize, ToSchema)]
pub struct ConnectionEventData<'a> {
    #[schema(examples("slack"))]
    pub connection: &'a str,
    pub brand: &'a str,
    /// The id of the Slack workspace.
    pub team_id: &'a str,
}
