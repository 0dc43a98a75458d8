//! Dashboard endpoints for message content and templates.

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_accept::plan::Arrival;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::key_audit::OWN_TESTS_ONLY;
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanRead, CanSend};
use belfry_api::request::headers::idempotency_key;
use belfry_api::request::path::Id;
use belfry_api::state::SharedApi;
use belfry_core::message::RenderedContent;
use belfry_core::message::sms::count_sms_segments;
use belfry_domain::DeliveryId;
use belfry_domain::timeline::EntryPoint;
use belfry_request::object::request;
use belfry_templates::inputs::{ContentSource, RenderInputs};
use belfry_templates::json::RawJson;
use belfry_templates::lint::{LintFinding, lint_catalog};
use belfry_templates::preview;
use serde_json::{Value, json};

use crate::own_tests::authorize_content;
use crate::{AdminExtension, JsonResult};

request! {
    struct TestSend {
        locale: Option<String> = text(35).required(),
        to: Option<String> = text(320),
    }
}

/// Converts a message to JSON for display: without attachment contents, and with the segment count of an SMS.
pub(crate) fn message_json(mut message: RenderedContent) -> Value {
    let segments = if let RenderedContent::Sms { text, .. } = &message { Some(count_sms_segments(text)) } else { None };
    if let RenderedContent::Email(email) = &mut message {
        email.attachments.iter_mut().for_each(|attachment| attachment.base64.clear());
    }
    let mut body = json!(message);
    body["segments"] = json!(segments);
    body
}

/// Renders a delivery's message from its stored inputs, and adds its template's data. Login codes are never shown.
pub(crate) async fn reveal_message(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    Id(id): Id<DeliveryId>,
) -> JsonResult {
    let record = api
        .call_store("read", api.deps.deliveries.read_by_delivery(&auth.caller.owner(), id))
        .await?
        .ok_or_else(Problem::not_found)?;
    authorize_content(&api, &session, &auth.caller, &record)?;
    let (notification, delivery) = (
        &record.notification,
        record.deliveries.iter().find(|delivery| delivery.id == id).ok_or_else(Problem::not_found)?,
    );
    let purged_error = || Problem::new(Code::ContentPurged, "The message content is no longer stored.");
    let inputs = api.call_store("read", api.deps.deliveries.get_inputs(notification.id)).await?;
    if notification.is_login_code() || inputs.as_deref().is_some_and(RenderInputs::json_has_code) {
        return Err(Problem::new(Code::Forbidden, "Login codes are never shown."));
    }
    let inputs = inputs.ok_or_else(purged_error)?;
    let message = api.call_store("read", admin.deps.node_services.render_message(delivery, &inputs)).await?;
    let mut body = message_json(message.ok_or_else(purged_error)?);
    if let Ok(RenderInputs { source: ContentSource::Template { template, data, .. }, .. }) =
        RenderInputs::from_stored(&inputs)
    {
        let catalog =
            api.call_store("template", api.deps.templates.frozen(&auth.caller.tenant, &template.version)).await?;
        let unused = catalog.map(|catalog| catalog.unused_fields(&template.version, RawJson::from_valid(data.get())));
        // As text, because a browser would round its numbers.
        body["template_data"] = json!({"json": data.get(), "unused": unused.unwrap_or_default()});
    }
    Ok(Json(body))
}

/// Runs `work` on the blocking pool, because rendering a whole template is slow.
async fn run_blocking(work: impl FnOnce() -> Value + Send + 'static) -> JsonResult {
    tokio::task::spawn_blocking(work)
        .await
        .map(Json)
        .map_err(|_| Problem::new(Code::Internal, "Rendering failed unexpectedly."))
}

fn finding_json(finding: &LintFinding) -> Value {
    json!({"level": finding.level.to_string(), "file": finding.file, "line": finding.line, "message": finding.message})
}

pub(crate) async fn list_templates(State(api): State<SharedApi>, admin: AdminExtension) -> JsonResult {
    let catalog = admin.deps.node_services.template_catalog();
    let class_pages = (api.deps.policy)().links.pages.clone();
    run_blocking(move || {
        let findings = lint_catalog(&catalog, &class_pages);
        let template_json = |name: &str| {
            let meta = catalog.meta(name)?;
            let lint = Value::from_iter(findings.iter().filter(|finding| finding.template == name).map(finding_json));
            let (description, channels, locale) = (&meta.description, &meta.channels, &meta.locale);
            Some(
                json!({"name": name, "description": description, "channels": channels, "locale": locale, "lint": lint}),
            )
        };
        catalog.names().filter_map(template_json).collect()
    })
    .await
}

/// Renders a template's sample for each locale and channel.
pub(crate) async fn render_samples(admin: AdminExtension, Id(name): Id<String>) -> JsonResult {
    let catalog = admin.deps.node_services.template_catalog();
    run_blocking(move || {
        let render_locale = |locale: String| {
            let by_channel = preview::render_samples(&catalog, &name, &locale).into_iter().flatten();
            (
                locale,
                Value::from_iter(by_channel.map(|(channel, rendered)| {
                    (channel.name(), rendered.map_or_else(|error| json!({"problem": error.to_string()}), message_json))
                })),
            )
        };
        catalog.locales(&name).into_iter().map(render_locale).collect()
    })
    .await
}

/// Sends a template's sample to the signed-in user. The user name is used as the email address, unless an admin gives
/// another.
pub(crate) async fn send_test_email(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanSend>,
    Id(name): Id<String>,
    request: Request,
) -> JsonResult {
    let arrival = Arrival {
        key: format!("test send {}", idempotency_key(request.headers())?),
        via: EntryPoint::Http,
        traceparent: None,
    };
    let (locale, to) = api
        .parse_fields(request, |TestSend { locale, to }, problems| {
            if to.is_some() && !session.permissions.contains(&DashboardPermission::Administer) {
                problems.add("/to", OWN_TESTS_ONLY);
                return None;
            }
            Some((locale?, to.unwrap_or_else(|| session.name.clone())))
        })
        .await?;
    let catalog = admin.deps.node_services.template_catalog();
    let sample = catalog.sample(&name, Some(&locale)).ok_or_else(Problem::not_found)?;
    let class = catalog.meta(&name).and_then(|meta| meta.class.as_deref()).unwrap_or("transactional");
    let fields =
        json!({"class": class, "template": name, "channels": ["email"], "to": {"email": to, "locale": locale}});
    let request_json = format!("{{\"data\":{sample},{}", &fields.to_string()[1..]);
    let brands = &api.call_store("brand", api.deps.services.loader.load_brands(&auth.caller, [].into())).await?;
    let context = RequestContext {
        caller: &auth.caller,
        recipients: &StoredRecipients::default(),
        brands,
        templates: &LoadedTemplates::default(),
    };
    let candidate = api
        .deps
        .services
        .intake
        .prepare(context, &arrival, &belfry_api::request::body::parse_json(request_json.as_bytes())?, None)
        .await;
    match api.call_store("accept", api.deps.services.intake.accept(&auth.caller, vec![candidate])).await?.pop() {
        Some(AcceptOutcome::Created(accepted) | AcceptOutcome::Replayed(accepted)) => {
            Ok(Json(json!({"id": accepted.id})))
        }
        Some(AcceptOutcome::Refused(refusal)) => Err(Problem::invalid(refusal.errors)),
        _ => Err(Problem::new(Code::KeyReused, "This idempotency key was already used for a different request.")),
    }
}
