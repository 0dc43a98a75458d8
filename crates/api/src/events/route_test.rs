//! The endpoint that tries an event on a source's routes.

use std::collections::BTreeMap;
use std::convert::Infallible;

use axum::Json;
use axum::extract::{Request, State};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use belfry_core::ports::events::{MAX_EVENT_BYTES, ReceivedMessage};
use belfry_request::fields::Problems;
use belfry_request::json::Node;
use belfry_request::object::{members, request, require_object};
use belfry_request::rules::require_string;
use belfry_request::schema::Kind;
use belfry_service::events::{EventPreview, RoutedEvent};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::annotations::CancelProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::path::Id;
use crate::state::SharedApi;

request! {
    /// A message as it would be published to the source's broker.
    pub(crate) struct TestEvent {
        /// The message's body, as text.
        body: Option<Vec<u8>> = string(|text| Ok::<_, Infallible>(text.as_bytes().to_vec())),
        /// In place of `body`, for one that is not text.
        body_base64: Option<Vec<u8>> = string(decode_base64).doc_kind(Kind::Base64),
        /// The message's headers, or its SQS attributes.
        headers: Option<BTreeMap<String, String>> = custom(Kind::StringMap, read_headers),
        /// The NATS subject or RabbitMQ routing key. On other brokers it defaults to the source's `from`.
        subject: Option<String> = text(1024),
        message_id: Option<String> = text(1024),
        /// The message's position in the broker. Defaults to `test`.
        position: Option<String> = text(1024),
    }
}

fn decode_base64(text: &str) -> Result<Vec<u8>, &'static str> {
    STANDARD.decode(text).map_err(|_| "must be base64")
}

fn read_headers(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    require_object(node, problems)?;
    let mut headers = BTreeMap::new();
    for (name, value) in members(node) {
        headers.insert(name.into(), problems.within(name, |problems| require_string(value, problems))?.into());
    }
    Some(headers)
}

fn to_message(event: TestEvent, problems: &mut Problems) -> Option<ReceivedMessage> {
    if event.body.is_some() && event.body_base64.is_some() {
        problems.add("/body_base64", "cannot be combined with body");
        return None;
    }
    Some(ReceivedMessage {
        body: event.body.or(event.body_base64).unwrap_or_default(),
        headers: event.headers.unwrap_or_default(),
        subject: event.subject,
        message_id: event.message_id,
        position: event.position.unwrap_or_default(),
        ..ReceivedMessage::default()
    })
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RouteTestReport {
    /// The event's outcome: `accepted`, `repeat`, `unrouted`, `dead_letter`, `early`, `elsewhere` or `failed`.
    pub fate: String,
    /// Null if the event would be accepted, or is a repeat of one that was.
    pub reason: Option<String>,
    /// The routes that apply to the event.
    pub routes: Vec<RoutedRequest>,
    /// The routes for the event's type whose `if` is false.
    pub skipped_routes: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RoutedRequest {
    pub route: String,
    /// The id that the notification or trigger would have.
    pub id: String,
    /// The request that the route makes, with chat and webhook addresses hidden. Null if the event lacks a value for it.
    #[schema(value_type = Option<Object>)]
    pub request: Option<Box<RawValue>>,
}

impl From<EventPreview> for RouteTestReport {
    fn from(preview: EventPreview) -> Self {
        let to_request = |routed: RoutedEvent| RoutedRequest {
            route: routed.route_name,
            id: routed.trigger.map_or_else(|| routed.id.to_string(), |(_, id)| id.to_string()),
            request: routed.request.ok().and_then(|text| RawValue::from_string(text).ok()),
        };
        Self {
            fate: preview.outcome.name().into(),
            reason: preview.reason(),
            skipped_routes: preview.skipped_routes().to_vec(),
            routes: preview.routed_events.into_iter().map(to_request).collect(),
        }
    }
}

/// A chat or webhook address may be a secret URL from the configuration file, which the caller cannot read.
fn hide_secret_addresses(request: &RawValue) -> Option<Box<RawValue>> {
    // Only `to` is parsed, so that the numbers in `data` keep their digits.
    let mut fields: BTreeMap<&str, Box<RawValue>> = serde_json::from_str(request.get()).ok()?;
    if let Some(raw_to) = fields.get_mut("to") {
        let mut to: BTreeMap<String, Value> = serde_json::from_str(raw_to.get()).ok()?;
        for name in ["chat", "webhook"] {
            to.entry(name.into()).and_modify(|address| *address = "(hidden)".into());
        }
        *raw_to = serde_json::value::to_raw_value(&to).ok()?;
    }
    serde_json::value::to_raw_value(&fields).ok()
}

/// Test an event
///
/// Shows what the source would do with a message, using the stored workflows, templates and recipients. Nothing is sent
/// or stored. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/sources/{id}/test",
    tag = "sources",
    operation_id = "test_event",
    params(("id" = String, Path)),
    request_body = TestEvent,
    responses((status = 200, description = "What the event would do.", body = RouteTestReport), CancelProblems),
    security(("key" = []))
)]
pub(crate) async fn test(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(source_name): Id<String>,
    request: Request,
) -> Result<Json<RouteTestReport>, Problem> {
    // Escaping or base64 makes the request larger than its event.
    let published = api.json_body(request, 2 * MAX_EVENT_BYTES).await?.parse(to_message)?;
    let policy = (api.deps.policy)();
    let owner = auth.caller.owner().in_generation(0);
    let rules = policy.sources.get(&source_name).filter(|rules| rules.owner == owner).ok_or_else(Problem::not_found)?;
    let message = (api.deps.simulate_receive)(&source_name, published);
    let preview = api.call_store("sources", api.features.events.preview(&source_name, rules, &message)).await?;
    let mut report = RouteTestReport::from(preview);
    for routed in &mut report.routes {
        routed.request = routed.request.as_deref().and_then(hide_secret_addresses);
    }
    Ok(Json(report))
}
