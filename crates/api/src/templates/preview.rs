//! Endpoints to preview a template version and to send it as a test email.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_accept::DerivedIntent;
use belfry_accept::plan::{Arrival, derive_notification_id};
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_core::brand::{self, Brand, DEFAULT_BRAND};
use belfry_core::message::locale::{INVALID_TAG_MESSAGE, is_language_tag};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::brands::NewBrand;
use belfry_directory::recipients::preview::PreviewPeople;
use belfry_domain::ChannelKind;
use belfry_domain::timeline::EntryPoint;
use belfry_request::caller::Caller;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::rules::{Reader, Rule};
use belfry_request::schema::Kind;
use belfry_request::{closed_sets, rules};
use belfry_templates::FilesByPath;
use belfry_templates::people::People;
use belfry_templates::preview::{DEFAULT_CLASS, PreviewOptions, omits_unsubscribe, render_channels};
use belfry_templates::stored::Draft;
use serde_json::json;
use serde_json::value::RawValue;

use super::MAX_TEMPLATE_BODY_BYTES;
use super::request::{Source, TemplateName, files, version};
use super::view::{PreviewedMessage, TemplatePreview, TemplateTest, lint_view};
use crate::annotations::{TemplateProblems, TemplateTestProblems};
use crate::key_audit::{KeyAudit, OWN_TESTS_ONLY};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates, CanReadTemplates, Permission as _};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::headers::{KeyHeader, idempotency_key};
use crate::state::{Api, SharedApi};

request! {
    /// What to preview. Without `version` and `files`, the template as it is sent now.
    struct NewTemplatePreview {
        #[flatten]
        people: PreviewPeople,
        /// `live`, `latest`, `base` or a version id.
        version: Option<String> = version(),
        /// Unsaved files, instead of `version`.
        files: Field<FilesByPath> = files(),
        /// Defaults to all of the template's channels.
        channel: Option<ChannelKind> = line()
            .parse(one_of(ChannelKind::ALL, ChannelKind::name, "must be a channel such as email, sms or apns"))
            .doc_as::<closed_sets::Channel>(),
        locale: Option<String> = line().ensure(is_language_tag, INVALID_TAG_MESSAGE),
        time_zone: Option<String> = preview_zone(),
        /// Defaults to the template's `sample.json`.
        data: Option<Box<RawValue>> = custom(Kind::Object, read_data),
        /// A brand's id, or the fields of an unsaved brand. Defaults to the `default` brand.
        brand: Option<BrandChoice> = custom(Kind::Any, BrandChoice::read),
    }

    /// A test email.
    struct NewTemplateTest {
        #[flatten]
        people: PreviewPeople,
        /// The email address. In the dashboard, it defaults to the user name, and only an admin may set it.
        to: Field<String> = text(320).doc_bounds(..),
        /// `live`, `latest`, `base` or a version id.
        version: Option<String> = version(),
        /// Unsaved files, instead of `version`.
        files: Field<FilesByPath> = files(),
        locale: Option<String> = line().ensure(is_language_tag, INVALID_TAG_MESSAGE),
        /// Defaults to the template's `sample.json`.
        data: Option<Box<RawValue>> = custom(Kind::Object, read_data),
        /// A brand's id.
        brand: Option<String> = line().parse(brand::parse_id),
    }
}

enum BrandChoice {
    /// A stored brand, by id; `None` selects the default brand.
    Stored(Option<String>),
    Unsaved(Box<Brand>),
}

impl BrandChoice {
    fn read(node: &Node<'_>, problems: &mut Problems) -> Option<Self> {
        Some(match node.text() {
            Some(_) => Self::Stored(rules::brand_id().read(node, problems)),
            None => Self::Unsaved(Box::new(NewBrand::read_object(node, problems)?.into_brand("preview"))),
        })
    }

    async fn load(self, api: &Api, owner: &Owner) -> Result<Option<Box<Brand>>, Problem> {
        let id = match self {
            Self::Unsaved(brand) => return Ok(Some(brand)),
            Self::Stored(id) => id,
        };
        let brand = api.directory.brands.get(owner, id.as_deref().unwrap_or(DEFAULT_BRAND));
        match api.call_store("brand", brand).await? {
            None if id.is_some() => Err(Problem::invalid(vec![FieldProblem::new("/brand", "does not exist")])),
            brand => Ok(brand.map(|brand| Box::new(Brand::clone(&brand)))),
        }
    }
}

fn preview_zone<'a>() -> Rule<impl Reader<'a, String>> {
    rules::line().ensure(rules::is_time_zone, rules::INVALID_ZONE_MESSAGE)
}

fn read_data(node: &Node<'_>, problems: &mut Problems) -> Option<Box<RawValue>> {
    if !node.raw.starts_with('{') || node.raw.len() > MAX_BODY_BYTES {
        problems.add("", "must be an object of at most 1 MiB");
    }
    RawValue::from_string(node.raw.to_owned()).ok()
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
    let validate = |request, problems: &mut Problems| {
        let NewTemplatePreview { people, version, files, channel, locale, time_zone, data, brand } = request;
        let brand = brand.unwrap_or(BrandChoice::Stored(None));
        Some((
            Source::new(version, files, problems),
            PreviewOptions { locale, time_zone, data, people: people.into_people(), omits_unsubscribe: false },
            channel,
            brand,
        ))
    };
    let (source, options, channel, brand) =
        api.optional_json_body(request, MAX_TEMPLATE_BODY_BYTES).await?.parse(validate)?;
    if matches!(source, Source::Files(_)) && !CanEditTemplates::is_granted(&auth.key) {
        return Err(Problem::new(Code::Forbidden, "Previewing unsaved files requires the `templates` permission."));
    }
    let owner = auth.caller.owner();
    let brand = brand.load(&api, &owner).await?;
    let draft = source.load(&api, &owner, &name).await?;
    let omits_unsubscribe =
        omits_unsubscribe(&draft.catalog, &name, &draft.version.sources, &(api.deps.policy)().links.pages);
    let options = with_sample_data(PreviewOptions { omits_unsubscribe, ..options }, &draft, &name);
    let (template, messages) = render_channels(&owner.tenant, &draft.catalog, &name, &options, channel, brand)
        .await
        .map_err(|_| Problem::invalid(vec![FieldProblem::new("/data", "is required: the sample is not an object")]))?;
    Ok(Json(TemplatePreview {
        version: template.version,
        locale: template.locale,
        locales: draft.version.locales,
        messages: messages.into_iter().map(|message| PreviewedMessage::new(&name, message)).collect(),
        lint: lint_view(draft.version.lint),
    }))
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
    let (source, options, brand, to) = {
        let body = api.optional_json_body(request, MAX_TEMPLATE_BODY_BYTES).await?;
        let json = body.json()?;
        NewTemplateTest::parse_with(
            &json,
            |NewTemplateTest { people, mut to, version, files, locale, data, brand }, problems| {
                if audit.user.is_some() && !audit.user_is_admin && to.is_present() {
                    problems.add("/to", OWN_TESTS_ONLY);
                }
                let to = audit.user.clone().filter(|_| !to.is_present()).or_else(|| to.take_required(problems));
                // A preview's `time_zone` is unknown here, and its value is checked as well.
                let time_zone = Field::read(&json, "time_zone", &preview_zone()).take(problems);
                Some((
                    Source::new(version, files, problems),
                    PreviewOptions { locale, time_zone, data, people: people.into_people(), omits_unsubscribe: false },
                    brand,
                    to?,
                ))
            },
        )
        .map_err(Problem::invalid)?
    };
    let draft = source.load(&api, &auth.caller.owner(), &name).await?;
    let PreviewOptions { locale, data, people, .. } = with_sample_data(options, &draft, &name);
    let policy = (api.deps.policy)();
    let class = draft.version.class.as_deref().filter(|class| policy.classes.contains_key(*class));
    // Include the version in the metadata, so that reusing an idempotency key for another draft is a conflict.
    let fields = json!({
        "class": class.unwrap_or(DEFAULT_CLASS), "template": name, "brand": brand, "channels": ["email"],
        "to": {"email": to, "locale": locale}, "metadata": {"test_of": draft.version.version},
    });
    let body = format!("{{\"data\":{},{}", data.as_deref().map_or("{}", RawValue::get), &fields.to_string()[1..]);
    let audit_summary = format!("version={}", draft.version.version);
    let accept_future = accept_test_notification(&api, &auth.caller, (&name, &draft), brand, people, (key, &body));
    let id = audit.run(&api, &auth.key, &audit_summary, accept_future, |_| StatusCode::ACCEPTED).await?;
    Ok((StatusCode::ACCEPTED, Json(TemplateTest { id })))
}

/// Accepts a notification with the given version instead of the live one, and returns its id.
async fn accept_test_notification(
    api: &Api,
    caller: &Caller,
    (name, draft): (&str, &Draft),
    brand: Option<String>,
    people: Option<People>,
    (key, body): (String, &str),
) -> Result<String, Problem> {
    api.call_store("write_template", api.deps.templates.store_snapshot(&draft.catalog, &draft.version.version)).await?;
    let brands =
        &api.call_store("brand", api.deps.services.loader.load_brands(caller, brand.into_iter().collect())).await?;
    let templates = &LoadedTemplates::with_version(name, draft.catalog.clone());
    let context = RequestContext { caller, recipients: &StoredRecipients::default(), brands, templates };
    let arrival = Arrival { key, via: EntryPoint::Http, traceparent: None };
    let id = derive_notification_id(caller, &arrival.key, None);
    let node = parse_json(body.as_bytes())?;
    let people = people.unwrap_or_else(|| People::for_preview(None, Vec::new()));
    let intent = DerivedIntent::Test { id, arrival: &arrival, people: &people };
    let candidate = api.deps.services.intake.prepare_derived(intent, context, &node).await;
    match api.call_store("accept", api.deps.services.intake.accept(caller, vec![candidate])).await?.pop() {
        Some(AcceptOutcome::Created(receipt) | AcceptOutcome::Replayed(receipt)) => Ok(receipt.id),
        Some(AcceptOutcome::Refused(refusal)) if refusal.is_timeout() => {
            Err(Problem::new(Code::Busy, "Rendering the template timed out. Try again."))
        }
        Some(AcceptOutcome::Refused(refusal)) => Err(Problem::invalid(refusal.errors)),
        _ => Err(Problem::new(Code::KeyReused, "This idempotency key was already used for a different request.")),
    }
}
