//! The OpenAPI document, generated from the handlers and extended with shared responses, headers and examples.

/// Schemas of string enums.
pub mod closed_sets;
/// The table of contents: tag groups and the order of operations.
mod contents;
mod examples;
/// The error responses of each kind of endpoint.
mod problem_sets;

use std::borrow::Cow;
use std::collections::BTreeMap;

use belfry_service::schedules::FORBIDDEN_NOTIFICATION_MEMBERS;
use utoipa::openapi::path::Operation;
use utoipa::openapi::schema::{AdditionalProperties, AnyOf, ObjectBuilder, Schema, Type};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{ContentBuilder, Header, OpenApi, Ref, RefOr, Response, ResponseBuilder};
use utoipa::{OpenApi as _, PartialSchema, ToSchema};

use crate::notifications::schema::NewNotification;
use crate::problem::{Code, ErrorBody, ProblemBody};

pub use problem_sets::*;

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "Belfry",
        description = include_str!("introduction.txt"),
        license(name = "Apache-2.0", identifier = "Apache-2.0")
    ),
    components(schemas(ProblemBody, ErrorBody))
)]
struct BaseDocument;

/// Returns the base document to which the routes are added.
#[must_use]
pub fn base_document() -> OpenApi {
    let mut document = BaseDocument::openapi();
    contents::add_tags(&mut document);
    let bearer = HttpBuilder::new()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some("An API key (`blf_<environment>_…`). Create one with `belfry keys create`."))
        .build();
    if let Some(components) = &mut document.components {
        components.add_security_scheme("key", SecurityScheme::Http(bearer));
    }
    document
}

/// Request schemas that reject unknown fields. They are listed here because the derive macro cannot express this.
const STRICT_SCHEMAS: &[&str] = &[
    "AfterSend",
    "CodeAddresses",
    "CodeCheck",
    "CodeHolder",
    "InboxMark",
    "NewBrand",
    "NewCode",
    "NewEndpoint",
    "NewEndpointAuth",
    "NewErasure",
    "NewExport",
    "NewInboxToken",
    "Replay",
    "Rotation",
    "Attachment",
    "Alternative",
    "RawHeader",
    "BroadcastLocalTime",
    "BroadcastNotification",
    "BroadcastRate",
    "Cancel",
    "CancelHeld",
    "ChosenRecipients",
    "Content",
    "Device",
    "Filter",
    "LocalSendAt",
    "Misbehave",
    "MissedRuns",
    "NewBatch",
    "NewBroadcast",
    "NewCancellation",
    "NewKey",
    "NewNotification",
    "NewPause",
    "NewPreferencesLink",
    "NewRecipientToken",
    "NewSchedule",
    "NewPreview",
    "NewSuppression",
    "NewPublication",
    "NewTemplate",
    "NewTemplatePreview",
    "NewTemplateTest",
    "NewTopicNotification",
    "NewTrigger",
    "NewWorkflowCancellation",
    "Preferences",
    "Profile",
    "Push",
    "PushAction",
    "Recipient",
    "RecipientsAudience",
    "ReleaseHeld",
    "Resolve",
    "Search",
    "Seen",
    "SubscriberChanges",
    "SuppressionQuery",
    "Switches",
    "TriggerAudience",
    "WorkflowBatch",
    "WorkflowDefinition",
    "WorkflowDelayFields",
    "WorkflowSend",
    "WorkflowStep",
    "WorkflowThrottle",
];

/// Completes the generated document: adds shared responses, headers, ordering and examples, and marks strict schemas.
pub fn finalize(document: &mut OpenApi) {
    let examples = examples::Examples::load();
    for (path, path_item) in &mut document.paths.paths {
        let operations =
            [&mut path_item.get, &mut path_item.put, &mut path_item.patch, &mut path_item.post, &mut path_item.delete];
        for operation in operations.into_iter().flatten() {
            // Only operations that require an API key (those with a 401) have a tenant, so only they can return the
            // `misdirected` (wrong region) error.
            if crate::request::regions::is_region_bound(path) && operation.responses.responses.contains_key("401") {
                operation.responses.responses.extend(problem_responses(&[Code::Misdirected]));
            }
            add_rate_limit_headers(operation);
            contents::add_position(operation);
            examples.add_to(operation);
        }
    }
    let Some(components) = &mut document.components else { return };
    for (name, description) in RATE_LIMIT_HEADERS {
        components.headers.insert(name.to_owned(), RefOr::T(text_header(description)));
    }
    // Use `anyOf`: the response for a stored record has every member of the response for a tombstone, so it matches
    // both alternatives, which `oneOf` forbids.
    if let Some(RefOr::T(schema)) = components.schemas.get_mut("Taken")
        && let Schema::OneOf(one_of) = schema.clone()
    {
        *schema = Schema::AnyOf(AnyOf { items: one_of.items, description: one_of.description, ..AnyOf::default() });
    }
    for name in STRICT_SCHEMAS {
        let Some(RefOr::T(schema)) = components.schemas.get_mut(*name) else { continue };
        merge_all_of(schema);
        if let Schema::Object(object) = schema {
            object.additional_properties = Some(Box::new(AdditionalProperties::FreeForm(false)));
        }
    }
}

/// Merges the `allOf` that a flattened field produces into one object, because no single part could forbid additional
/// properties.
fn merge_all_of(schema: &mut Schema) {
    let Schema::AllOf(all_of) = schema else { return };
    let mut merged = ObjectBuilder::new().schema_type(Type::Object).description(all_of.description.take()).build();
    for item in &all_of.items {
        if let RefOr::T(Schema::Object(part)) = item {
            merged.properties.extend(part.properties.clone());
            merged.required.extend(part.required.clone());
        }
    }
    *schema = Schema::Object(merged);
}

/// Adds the rate limit headers to the responses of a rate-limited operation, except to errors that occur before the key
/// is checked.
fn add_rate_limit_headers(operation: &mut Operation) {
    let rate_limited_status = Code::RateLimited.status().as_u16().to_string();
    if !operation.responses.responses.contains_key(&rate_limited_status) {
        return;
    }
    let pre_auth_codes = [Code::Unauthenticated, Code::MethodNotAllowed, Code::NotAcceptable];
    let pre_auth_statuses = pre_auth_codes.map(|code| code.status().as_u16().to_string());
    for (status, response) in &mut operation.responses.responses {
        let RefOr::T(response) = response else { continue };
        if pre_auth_statuses.contains(status) {
            continue;
        }
        for (name, _) in RATE_LIMIT_HEADERS {
            response.headers.insert(name.to_owned(), RefOr::Ref(Ref::new(format!("#/components/headers/{name}"))));
        }
    }
}

/// Rate limit headers (draft-ietf-httpapi-ratelimit-headers) and their descriptions.
const RATE_LIMIT_HEADERS: [(&str, &str); 2] = [
    (
        "RateLimit",
        "The API key's remaining allowance on this node. Present if rate limiting is configured and the request was \
         counted or exceeded the limit.",
    ),
    ("RateLimit-Policy", "The API key's rate limit. Present whenever `RateLimit` is."),
];

/// A batch item: a notification with its own idempotency key.
pub struct BatchItem;

impl PartialSchema for BatchItem {
    fn schema() -> RefOr<Schema> {
        let key = ObjectBuilder::new()
            .schema_type(Type::String)
            .pattern(Some("^[!-~]+$"))
            .min_length(Some(1))
            .max_length(Some(255))
            .description(Some("The item's idempotency key, equivalent to a single request's `Idempotency-Key`."));
        match NewNotification::schema() {
            RefOr::T(Schema::Object(mut object)) => {
                object.properties.insert("key".into(), RefOr::T(key.into()));
                object.required.push("key".into());
                object.additional_properties = Some(Box::new(AdditionalProperties::FreeForm(false)));
                RefOr::T(Schema::Object(object))
            }
            other => other,
        }
    }
}

impl ToSchema for BatchItem {
    fn name() -> Cow<'static, str> {
        Cow::Borrowed("BatchItem")
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        NewNotification::schemas(schemas);
    }
}

/// The notification that a schedule sends, without the timing and deduplication fields.
pub struct ScheduledNotification;

impl PartialSchema for ScheduledNotification {
    fn schema() -> RefOr<Schema> {
        match NewNotification::schema() {
            RefOr::T(Schema::Object(mut object)) => {
                object.properties.retain(|name, _| !FORBIDDEN_NOTIFICATION_MEMBERS.contains(&name.as_str()));
                // A schedule with a topic has no `to`.
                object.required.retain(|name| name != "to");
                object.description = Some(SCHEDULED_DESCRIPTION.into());
                object.additional_properties = Some(Box::new(AdditionalProperties::FreeForm(false)));
                RefOr::T(Schema::Object(object))
            }
            other => other,
        }
    }
}

const SCHEDULED_DESCRIPTION: &str = "The notification to send on each run. It has the same format as the body of \
    `POST /v1/notifications`, without the fields that set the timing or identify the notification. At most 32 KiB.";

impl ToSchema for ScheduledNotification {
    fn name() -> Cow<'static, str> {
        Cow::Borrowed("ScheduledNotification")
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        NewNotification::schemas(schemas);
    }
}

/// Builds one response per HTTP status, listing the problem codes that have that status.
fn problem_responses(codes: &[Code]) -> BTreeMap<String, RefOr<Response>> {
    let mut by_status: BTreeMap<u16, Vec<Code>> = BTreeMap::new();
    for code in codes {
        by_status.entry(code.status().as_u16()).or_default().push(*code);
    }
    let schema = Ref::from_schema_name("Problem");
    let build_response = |codes: &[Code]| {
        let descriptions: Vec<_> = codes.iter().map(|code| format!("`{}`: {}.", code.name(), code.title())).collect();
        let content = ContentBuilder::new().schema(Some(RefOr::Ref(schema.clone()))).build();
        let mut response =
            ResponseBuilder::new().description(descriptions.join(" ")).content("application/problem+json", content);
        if codes.iter().any(|code| matches!(code, Code::StoreUnavailable | Code::Busy | Code::RateLimited)) {
            response = response.header("Retry-After", text_header("Seconds to wait before retrying the request."));
        }
        if codes.contains(&Code::Misdirected) {
            response = response.header("Location", text_header("The URL of the same path in the correct region."));
        }
        if codes.contains(&Code::Unauthenticated) {
            response = response.header("WWW-Authenticate", text_header("Always `Bearer`."));
        }
        RefOr::T(response.build())
    };
    by_status.into_iter().map(|(status, codes)| (status.to_string(), build_response(&codes))).collect()
}

fn text_header(description: &str) -> Header {
    let mut header = Header::new(ObjectBuilder::new().schema_type(Type::String));
    header.description = Some(description.into());
    header
}
