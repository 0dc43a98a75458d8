//! Writes a request to the audit log: every audited action of a dashboard user, and those of an API key that the route
//! table marks.

use axum::body::Body;
use axum::extract::{FromRequestParts as _, RawPathParams, Request};
use axum::http::header;
use axum::http::request::Parts;
use axum::response::Response;
use belfry_admin::Admin;
use belfry_api::broadcasts::MAX_CREATE_BYTES;
use belfry_api::key_audit::{AuditSummary, CreatedId, PendingAudit};
use belfry_api::problem::Problem;
use belfry_api::request::body::{MAX_BODY_BYTES, MAX_SMALL_BODY_BYTES};
use belfry_api::routes::Route;
use belfry_api::state::SharedApi;
use belfry_api::templates::MAX_TEMPLATE_BODY_BYTES;
use belfry_core::ports::api_keys::ApiKey;
use belfry_core::text;
use belfry_domain::ChannelKind;
use belfry_request::address;
use serde_json::{Value, json};

/// Request fields whose values are written to the audit log. None is a secret or an address, and the log replaces a
/// `recipient` with its keyed hash.
const AUDITED_FIELDS: &[&str] = &[
    "what",
    "name",
    "tenant",
    "environment",
    "role",
    "can",
    "forced",
    "dry_run",
    "filter",
    "group",
    "template",
    "version",
    "class",
    "kind",
    "source",
    "include",
    "canary",
    "notification",
    "purpose",
    "channel",
    "rate",
    "asked_by",
    "deliveries",
    "recipient",
    "hop",
    "to",
    "brand",
    "category",
    "workspace",
    "frequencies",
    "revision",
    "event",
    "from",
    "brands",
    "workflows",
    "unconfirmed",
    "reveal",
    "edit_profiles",
    "starts_at",
    "expires_at",
    "overlap",
];
/// Fields that hold only settings, and are written to the audit log whole.
const SETTINGS_FIELDS: &[&str] = &[
    "every",
    "categories",
    "frequency",
    "quiet_hours",
    "unset",
    "row_only",
    "class_enabled",
    "defaults",
    "track",
    "only",
];

pub(crate) struct Actor<'a> {
    /// A user's name, or a key's id.
    pub name: &'a str,
    pub key: &'a ApiKey,
    pub reason: &'a str,
}

/// Runs a route, unless its entry cannot be written first.
pub(crate) async fn run_audited(
    api: &SharedApi,
    admin: &Admin,
    actor: Actor<'_>,
    route: &'static Route,
    request: Request,
) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    let (mut fields, body) = summarize_body(api, &route.path, &mut parts, body).await?;
    let mut path = parts.uri.path().to_owned();
    if route.has_sensitive_path() {
        path.clone_from(&route.path);
        let parameters = RawPathParams::from_request_parts(&mut parts, api).await.map_err(|_| Problem::not_found())?;
        fields.insert_str(0, &format!(" recipient={}", json!(parameters.iter().next().map(|(_, id)| id))));
    }
    let action = format!("{} {path} in {}/{}", parts.method, actor.key.tenant, actor.key.environment);
    let entry = admin.new_log_line(actor.name, &format!("{action}{fields}"), actor.reason);
    let mut audit = PendingAudit::begin(api, admin, entry).await?;
    let handler_summary = AuditSummary::default();
    parts.extensions.insert(handler_summary.clone());
    let response = route.run(api, Request::from_parts(parts, body)).await;
    if let Some(changes) = handler_summary.0.get() {
        audit.set_action(&format!("{action} {changes}"));
    } else if let Some(CreatedId(id)) = response.extensions().get() {
        audit.set_action(&format!("{action} created={}{fields}", json!(id)));
    }
    audit.finish(response.status()).await;
    Ok(response)
}

/// Runs a route that audits API keys. A request that its key may not make is refused without an entry.
pub(crate) async fn run_for_key(
    api: &SharedApi,
    admin: &Admin,
    route: &'static Route,
    request: Request,
) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    let key = route.audited_key(&mut parts, api).await?;
    let request = Request::from_parts(parts, body);
    let Some(key) = key else { return Ok(route.run(api, request).await) };
    let actor = Actor { name: &key.id, key: &key, reason: key.name.as_deref().unwrap_or("API key") };
    run_audited(api, admin, actor, route, request).await
}

/// Returns a request's fields for the audit log, and the body to pass on to the handler.
async fn summarize_body(
    api: &SharedApi,
    route: &str,
    parts: &mut Parts,
    body: Body,
) -> Result<(String, Body), Problem> {
    let max_bytes = match route {
        // A file's rows do not belong in the audit log.
        "/v1/broadcasts/{id}/audience" | "/admin/api/import" => return Ok((String::new(), body)),
        "/v1/broadcasts" => MAX_CREATE_BYTES,
        _ if route.starts_with("/v1/templates/") => MAX_TEMPLATE_BODY_BYTES,
        _ if route.starts_with("/v1/workflows/") => MAX_BODY_BYTES,
        _ => MAX_SMALL_BODY_BYTES,
    };
    let body = api.any_body(Request::from_parts(parts.clone(), body), max_bytes).await?.bytes.to_vec();
    // The handler gets the body already decompressed.
    parts.headers.remove(header::CONTENT_ENCODING);
    // Decode the body as the handler does, so that no text encoding can hide an action's fields from the audit log.
    let fields = text::decode(&body).ok().and_then(|text| serde_json::from_str::<Value>(&text).ok());
    Ok((fields.map(audit_summary).unwrap_or_default(), Body::from(body)))
}

/// Returns the mask of an email address or phone number. Any other address may be a secret.
fn mask_address(text: &str) -> Option<String> {
    let email = address::parse_mailbox(text.trim()).map(|mailbox| address::mask(ChannelKind::Email, &mailbox.email));
    email.or_else(|_| address::parse_phone(text).map(|number| address::mask(ChannelKind::Sms, &number))).ok()
}

/// Formats a JSON body as `name=value` pairs. Values of fields outside [`AUDITED_FIELDS`] are redacted.
fn audit_summary(body: Value) -> String {
    let Value::Object(members) = body else { return format!("={body}") };
    let format_member = |(name, value): (String, Value)| {
        if SETTINGS_FIELDS.contains(&name.as_str()) {
            return format!(" {name}={value}");
        }
        if let Some(masked) = value.as_str().filter(|_| name == "address" || name == "to").and_then(mask_address) {
            return format!(" {name}={masked}");
        }
        format!(" {name}{}", if AUDITED_FIELDS.contains(&name.as_str()) { audit_summary(value) } else { "=…".into() })
    };
    let mut members: Vec<_> = members.into_iter().filter(|(name, _)| name != "why").collect();
    // Settings come last, so that a truncated entry still says whose they are.
    members.sort_by_key(|(name, _)| SETTINGS_FIELDS.contains(&name.as_str()));
    members.into_iter().map(format_member).collect()
}
