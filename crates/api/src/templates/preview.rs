//! Endpoints to preview a template version and to send it as a test email.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::brand::{self, Brand, DEFAULT_BRAND};
use belfry_core::message::locale::{INVALID_TAG_MESSAGE, is_language_tag};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::ChannelKind;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::zone::Zone;
use belfry_service::accept::plan::Arrival;
use belfry_service::accept::response::AcceptOutcome;
use belfry_service::accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_service::accept::templates::LoadedTemplates;
use belfry_service::brands::{BRAND_MEMBERS, parse_brand};
use belfry_service::request::caller::Caller;
use belfry_service::request::fields::{FieldProblem, ObjectReader, Problems, single_line};
use belfry_templates::preview::{PreviewOptions, render_channels};
use belfry_templates::stored::Draft;
use serde_json::json;
use serde_json::value::RawValue;

use super::request::{Source, TemplateName, authoring_problem, parse_body};
use super::view::{NewTemplatePreview, NewTemplateTest, PreviewedMessage, TemplatePreview, TemplateTest, lint_view};
use crate::key_audit::KeyAudit;
use crate::notifications::schema::KeyHeader;
use crate::openapi::{TemplateProblems, TemplateTestProblems};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates, CanReadTemplates, Permission as _};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::headers::idempotency_key;
use crate::routes::{Routes, routes};
use crate::state::{Api, SharedApi};

const PREVIEW_MEMBERS: &[&str] = &["version", "files", "channel", "locale", "time_zone", "data", "brand"];
const TEST_MEMBERS: &[&str] = &["to", "version", "files", "locale", "data", "brand"];
/// The class used for a test email if its template specifies no class, or one that is not configured.
const DEFAULT_TEST_CLASS: &str = "transactional";

pub(super) fn routes() -> Routes {
    routes![preview, send_test]
}

enum BrandChoice {
    /// A stored brand, by id; `None` selects the default brand.
    Stored(Option<String>),
    Unsaved(Box<Brand>),
}

impl BrandChoice {
    fn read(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<Self> {
        match object.get("brand") {
            Some(node) if node.text().is_none() => {
                let fields = ObjectReader::open(node, "/brand", BRAND_MEMBERS, problems)?;
                Some(Self::Unsaved(Box::new(parse_brand("preview", &fields, problems))))
            }
            _ => Some(Self::Stored(object.parse_text("brand", problems, brand::parse_id))),
        }
    }

    async fn load(self, api: &Api, owner: &Owner) -> Result<Option<Box<Brand>>, Problem> {
        let id = match self {
            Self::Unsaved(brand) => return Ok(Some(brand)),
            Self::Stored(id) => id,
        };
        let brand = api.deps.intake.brands().get(owner, id.as_deref().unwrap_or(DEFAULT_BRAND));
        match api.call_store("brand", brand).await? {
            None if id.is_some() => Err(Problem::invalid(vec![FieldProblem::new("/brand", "does not exist")])),
            brand => Ok(brand.map(|brand| Box::new(Brand::clone(&brand)))),
        }
    }
}

fn read_preview_options(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> PreviewOptions {
    let locale = object
        .parse_text("locale", problems, |tag| is_language_tag(tag).then(|| tag.to_owned()).ok_or(INVALID_TAG_MESSAGE));
    let time_zone = object.parse_text("time_zone", problems, |zone| {
        zone.parse::<Zone>().map(|_| zone.to_owned()).map_err(|_| "must be an IANA time zone such as Europe/Stockholm")
    });
    let data = object.get("data").map(|node| node.raw);
    if data.is_some_and(|data| !data.starts_with('{') || data.len() > MAX_BODY_BYTES) {
        problems.add("/data", "must be an object of at most 1 MiB");
    }
    PreviewOptions { locale, time_zone, data: data.and_then(|data| RawValue::from_string(data.to_owned()).ok()) }
}

/// If the request has no data, uses the version's sample data for the locale that will be rendered.
fn with_sample_data(options: PreviewOptions, draft: &Draft, name: &str) -> PreviewOptions {
    let sample = || {
        let locale = draft.catalog.freeze(name, options.locale.as_deref()).ok()?.locale;
        RawValue::from_string(draft.version.sample(&locale).unwrap_or("{}").to_owned()).ok()
    };
    let data = options.data.clone().or_else(sample);
    PreviewOptions { data, ..options }
}

/// Preview a template
///
/// Renders any version, or unsaved files, for a sample recipient. Nothing is stored or sent. Requires a key with `read`
/// or `templates`; unsaved files require `templates`.
#[utoipa::path(
    post,
    path = "/v1/templates/{name}/preview",
    tag = "templates",
    operation_id = "preview_template",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    request_body = NewTemplatePreview,
    responses((status = 200, description = "Each channel's message or error.", body = TemplatePreview), TemplateProblems),
    security(("key" = []))
)]
pub async fn preview(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadTemplates>,
    TemplateName(name): TemplateName,
    request: Request,
) -> Result<Json<TemplatePreview>, Problem> {
    let (source, options, channel, brand) = parse_body(&api, request, PREVIEW_MEMBERS, |object, problems| {
        let channel = object.parse_text("channel", problems, |text| {
            let channel = ChannelKind::ALL.iter().copied().find(|channel| channel.name() == text);
            channel.ok_or("must be a channel such as email, sms or apns")
        });
        Some((
            Source::read(object, problems),
            read_preview_options(object, problems),
            channel,
            BrandChoice::read(object, problems)?,
        ))
    })
    .await?;
    if matches!(source, Source::Files(_)) && !CanEditTemplates::is_granted(&auth.key) {
        return Err(Problem::new(Code::Forbidden, "Previewing unsaved files requires the `templates` permission."));
    }
    let owner = auth.caller.owner();
    let brand = brand.load(&api, &owner).await?;
    let draft = source.load(&api, &owner, &name).await?;
    let options = with_sample_data(options, &draft, &name);
    let render = move || {
        let (template, messages) = render_channels(&draft.catalog, &name, &options, channel, brand).ok()?;
        Some(TemplatePreview {
            version: template.version,
            locale: template.locale,
            locales: draft.version.locales,
            messages: messages.into_iter().map(|message| PreviewedMessage::new(&name, message)).collect(),
            lint: lint_view(draft.version.lint),
        })
    };
    let preview = api.deps.templates.run_for_author(&owner, render).await.map_err(authoring_problem)?;
    preview
        .map(Json)
        .ok_or_else(|| Problem::invalid(vec![FieldProblem::new("/data", "is required: the sample is not an object")]))
}

/// Send a test email
///
/// Sends any version, or unsaved files, as an ordinary notification. Requires a key with `templates` and `send`.
#[utoipa::path(
    post,
    path = "/v1/templates/{name}/test",
    tag = "templates",
    operation_id = "test_template",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$"), KeyHeader),
    request_body = NewTemplateTest,
    responses((status = 202, description = "The email was accepted.", body = TemplateTest), TemplateTestProblems),
    security(("key" = []))
)]
pub async fn send_test(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    TemplateName(name): TemplateName,
    request: Request,
) -> Result<(StatusCode, Json<TemplateTest>), Problem> {
    if !auth.key.permissions.contains(&KeyPermission::Send) {
        return Err(Problem::new(Code::Forbidden, "The API key lacks the `send` permission."));
    }
    let key = format!("test send {}", idempotency_key(request.headers())?);
    let (source, options, brand, to) = parse_body(&api, request, TEST_MEMBERS, |object, problems| {
        if audit.user.is_some() && object.has("to") {
            problems.add("/to", "must be omitted: a dashboard user can send a test only to themselves");
        }
        let to = audit.user.clone().or_else(|| object.required_text("to", single_line(320), problems));
        let brand = object.parse_text("brand", problems, brand::parse_id);
        Some((Source::read(object, problems), read_preview_options(object, problems), brand, to?))
    })
    .await?;
    let draft = source.load(&api, &auth.caller.owner(), &name).await?;
    let PreviewOptions { locale, data, .. } = with_sample_data(options, &draft, &name);
    let policy = (api.deps.policy)();
    let class = draft.version.class.as_deref().filter(|class| policy.classes.contains_key(*class));
    // Include the version in the metadata, so that reusing an idempotency key for another draft is a conflict.
    let fields = json!({
        "class": class.unwrap_or(DEFAULT_TEST_CLASS), "template": name, "brand": brand, "channels": ["email"],
        "to": {"email": to, "locale": locale}, "metadata": {"test_of": draft.version.version},
    });
    let body = format!("{{\"data\":{},{}", data.as_deref().map_or("{}", RawValue::get), &fields.to_string()[1..]);
    let audit_summary = format!("version={}", draft.version.version);
    let accept_future = accept_test_notification(&api, &auth.caller, (&name, &draft), brand, (key, &body));
    let id = audit.run(&api, &auth.key, &audit_summary, accept_future, |_| StatusCode::ACCEPTED).await?;
    Ok((StatusCode::ACCEPTED, Json(TemplateTest { id })))
}

/// Accepts a notification with the given version instead of the live one, and returns its id.
async fn accept_test_notification(
    api: &Api,
    caller: &Caller,
    (name, draft): (&str, &Draft),
    brand: Option<String>,
    (key, body): (String, &str),
) -> Result<String, Problem> {
    let intake = &api.deps.intake;
    api.call_store("write_template", api.deps.templates.store_snapshot(&draft.catalog, &draft.version.version)).await?;
    let brands = &api.call_store("brand", intake.load_brands(caller, brand.into_iter().collect())).await?;
    let templates = &LoadedTemplates::with_version(name, draft.catalog.clone());
    let context = RequestContext { caller, recipients: &StoredRecipients::default(), brands, templates };
    let arrival = Arrival { key, via: EntryPoint::Http, traceparent: None };
    let candidate = intake.prepare(context, &arrival, &parse_json(body.as_bytes())?, None);
    match api.call_store("accept", intake.accept(caller, vec![candidate])).await?.pop() {
        Some(AcceptOutcome::Created(receipt) | AcceptOutcome::Replayed(receipt)) => Ok(receipt.id),
        Some(AcceptOutcome::Refused(refusal)) => Err(Problem::invalid(refusal.errors)),
        _ => Err(Problem::new(Code::KeyReused, "This idempotency key was already used for a different request.")),
    }
}
