//! Endpoints that try out a provider, whether it is stored or in the file.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_accept::DerivedIntent;
use belfry_accept::plan::{Arrival, derive_notification_id};
use belfry_accept::references::References;
use belfry_accept::response::AcceptOutcome;
use belfry_domain::ChannelKind;
use belfry_domain::notification::Notification;
use belfry_domain::timeline::EntryPoint;
use belfry_request::json::RawJson;
use belfry_request::object::{RequestObject as _, request};
use serde_json::{Value, json};

use super::{find_entry, require_operator};
use crate::annotations::{ReadProblems, TemplateTestProblems};
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::{MAX_SMALL_BODY_BYTES, parse_json};
use crate::request::headers::{KeyHeader, idempotency_key};
use crate::request::path::Id;
use crate::settings_host::views::{ProviderCheck, ProviderTestView};
use crate::settings_host::{EntryKey, Section};
use crate::state::SharedApi;
use crate::stored_content::StoredContent;

request! {
    struct ProviderTest<'a> {
        /// As in a notification, with an address or a stored recipient for the provider's channel.
        to: Option<RawJson<'a>> = raw_object().required(),
        /// As in a notification. Defaults to a short text.
        content: Option<RawJson<'a>> = raw_object(),
    }
}

/// Check a provider
///
/// Runs the check of `belfry doctor` from this node: connects and signs in where the service allows that, without
/// sending. Requires an operator key.
#[utoipa::path(
    post,
    path = "/v1/settings/providers/{name}/check",
    tag = "settings",
    operation_id = "check_provider",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    responses((status = 200, description = "The result, also if the check failed.", body = ProviderCheck), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn check(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(name): Id<String>,
) -> Result<Json<ProviderCheck>, Problem> {
    require_operator(&auth)?;
    let result = api.deps.settings.check_provider(&name).await.ok_or_else(Problem::not_found)?;
    Ok(Json(ProviderCheck { ok: result.is_ok(), detail: result.unwrap_or_else(|problem| problem) }))
}

/// Send a test through a provider
///
/// Sends an ordinary `transactional` notification through this provider and no other. It expires after two minutes.
/// Requires an operator key.
#[utoipa::path(
    post,
    path = "/v1/settings/providers/{name}/test",
    tag = "settings",
    operation_id = "test_provider",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$"), KeyHeader),
    request_body = ProviderTest,
    responses((status = 202, description = "The message was accepted.", body = ProviderTestView), TemplateTestProblems),
    security(("key" = []))
)]
pub(crate) async fn send_test(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    audit: KeyAudit,
    Id(name): Id<String>,
    request: Request,
) -> Result<(StatusCode, Json<ProviderTestView>), Problem> {
    require_operator(&auth)?;
    let key = format!("provider test {name} {}", idempotency_key(request.headers())?);
    let entry = find_entry(&api, &EntryKey { section: Section::Providers, name }).await?;
    // An outbox has no channel of its own.
    let channel = entry.channel.and_then(|channel| channel.parse().ok()).unwrap_or(ChannelKind::Email);
    let body = api.json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let to_notification = |ProviderTest { to, content }: ProviderTest<'_>, _: &mut _| {
        let to_value = |json: RawJson<'_>| serde_json::from_str::<Value>(json.as_str()).ok();
        Some(json!({
            "class": "transactional", "channels": [channel.name()], "to": to_value(to?),
            "group": Notification::PROVIDER_TEST_GROUP,
            "content": content.and_then(to_value).unwrap_or_else(|| default_content(channel, &entry.name)),
        }))
    };
    let notification =
        ProviderTest::parse_with(&parse_json(&body.bytes)?, to_notification).map_err(Problem::invalid)?.to_string();
    let node = parse_json(notification.as_bytes())?;
    let caller = &auth.caller;
    let stored = StoredContent::load(&api, caller, References::find([node.source()])).await?;
    let arrival = Arrival { key, via: EntryPoint::Http, traceparent: None };
    let id = derive_notification_id(caller, &arrival.key, None);
    let intent = DerivedIntent::ProviderTest { id, arrival: &arrival, channel, provider: &entry.name };
    let intake = &api.deps.services.intake;
    let candidate = intake.prepare_derived(intent, stored.context(caller), &node).await;
    let accept = async {
        match api.call_store("accept", intake.accept(caller, vec![candidate])).await?.pop() {
            Some(AcceptOutcome::Created(receipt) | AcceptOutcome::Replayed(receipt)) => Ok(receipt.id),
            Some(AcceptOutcome::Refused(refusal)) => Err(Problem::invalid(refusal.errors)),
            _ => Err(Problem::new(Code::KeyReused, "This idempotency key was already used for a different request.")),
        }
    };
    let id = audit.run(&api, &auth.key, "", accept, |_| StatusCode::ACCEPTED).await?;
    Ok((StatusCode::ACCEPTED, Json(ProviderTestView { id })))
}

fn default_content(channel: ChannelKind, provider: &str) -> Value {
    let title = "Test from Belfry";
    let text = format!("This test was sent through the provider {provider}.");
    match channel {
        ChannelKind::Sms => json!({"sms": text}),
        ChannelKind::WhatsApp => json!({"whatsapp": {"text": text}}),
        ChannelKind::Webhook => json!({"webhook": {"type": "belfry.test", "data": {"text": text}}}),
        _ if channel == ChannelKind::Inbox || ChannelKind::PUSH.contains(&channel) => {
            json!({"push": {"title": title, "body": text}})
        }
        _ => json!({"subject": title, "text": text}),
    }
}
