//! Endpoints for templates: drafts, publishing and history.

pub(crate) mod preview;
pub(crate) mod request;
pub mod view;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use belfry_core::ports::deliveries::Owner;
use belfry_request::fields::FieldProblem;
use belfry_templates::stored::{Change, Draft, ListCursor, TemplateRecord, WriteError, publish_warnings};

use self::request::{
    ExpectedVersion, NewPublication, NewTemplate, TemplateName, authoring_problem, find_version, read_record,
    write_problem,
};
use self::view::{
    PublishedTemplate, SavedTemplate, TemplateHistory, TemplateList, TemplateSummary, TemplateView, TemplateWarning,
    lint_view,
};
use crate::annotations::{ListProblems, PathIdLookupProblems, PathIdProblems, TemplateProblems};
use crate::key_audit::KeyAudit;
use crate::paging::{NOT_FROM_ENDPOINT, Page, Pager};
use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanEditTemplates, CanReadTemplates};
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub const READ_PARAMS: &[&str] = &["version"];
pub const DELETE_PARAMS: &[&str] = &["purge"];
/// Maximum size of a body with a template's files, which leaves room for JSON escapes and preview data.
pub const MAX_TEMPLATE_BODY_BYTES: usize = 4 * 1024 * 1024;

type TemplatePager = Pager<ListCursor, 100, 200, 0>;

/// List templates
///
/// Lists the folder's and the built-in templates by name, then the other stored ones. A page may be shorter than
/// `limit` and still have a `next_cursor`. Requires a key with `read` or `templates`.
#[utoipa::path(
    get,
    path = "/v1/templates",
    tag = "templates",
    operation_id = "list_templates",
    params(TemplatePager),
    responses((status = 200, description = "One page of templates.", body = TemplateList), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadTemplates>,
    uri: Uri,
) -> Result<Json<TemplateList>, Problem> {
    let Pager { after, limit } = TemplatePager::from_uri(&uri, NOT_FROM_ENDPOINT, |text| text.parse().ok())?;
    let (templates, owner) = (&api.deps.templates, auth.caller.owner());
    let (entries, next_page_start) = api.call_store("template", templates.list(&owner, after.as_ref(), limit)).await?;
    let folder = templates.folder();
    let summaries = entries.iter().map(|entry| TemplateSummary::new(&entry.name, entry.record.as_ref(), &folder));
    Ok(Json(Page::new(summaries, next_page_start.map(|cursor| cursor.to_string()))))
}

/// Get a template's source
///
/// Also returns the source of folder and built-in templates, which can be saved as a stored override. Requires a key
/// with `read` or `templates`.
#[utoipa::path(
    get,
    path = "/v1/templates/{name}",
    tag = "templates",
    operation_id = "template",
    params(
        ("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$"),
        (
            "version" = Option<String>,
            Query,
            description = "A version id, `latest`, `base` (the folder's or the built-in template), or `live`, the \
                default: what is sent now, or else the newest draft."
        )
    ),
    responses(
        (status = 200, description = "The template and one version's files.", body = TemplateView),
        PathIdLookupProblems
    ),
    security(("key" = []))
)]
pub async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadTemplates>,
    TemplateName(name): TemplateName,
    uri: Uri,
) -> Result<Json<TemplateView>, Problem> {
    let mut params = QueryParams::from_uri(&uri, READ_PARAMS);
    let selector = params.bounded_text("version", 64).unwrap_or_else(|| "live".into());
    params.finish()?;
    let owner = auth.caller.owner();
    let record = read_record(&api, &owner, &name).await?;
    let draft_and_origin = find_version(&api, (&owner, &name), record.as_ref(), &selector).await?;
    let (draft, source) = draft_and_origin.ok_or_else(Problem::not_found)?;
    Ok(Json(TemplateView {
        summary: TemplateSummary::new(&name, record.as_ref(), &api.deps.templates.folder()),
        version: draft.version.version,
        source: source.into(),
        files: draft.version.sources,
        locales: draft.version.locales,
        class: draft.version.class,
        variables: draft.version.variables.into_iter().collect(),
        lint: lint_view(draft.version.lint),
    }))
}

/// Save a draft
///
/// Compiles, lints and stores the files as a version, whose id is a hash of the content. Nothing that is sent changes
/// until the version is published. Files that do not compile are rejected with the file, line and column of each error.
/// Requires a key with `templates`.
#[utoipa::path(
    put,
    path = "/v1/templates/{name}",
    tag = "templates",
    operation_id = "put_template",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    request_body = NewTemplate,
    responses((status = 200, description = "The version is stored.", body = SavedTemplate), TemplateProblems),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    TemplateName(name): TemplateName,
    request: Request,
) -> Result<Json<SavedTemplate>, Problem> {
    let (files, expected_version) = api
        .optional_json_body(request, MAX_TEMPLATE_BODY_BYTES)
        .await?
        .parse(|NewTemplate { files, expected }, problems| files.zip(Some(ExpectedVersion::new(expected, problems))))?;
    let owner = auth.caller.owner();
    let version = request::compile(&api, &owner, &name, files).await?.version;
    let change = Change { author: audit.author(&auth.key), expected: expected_version.as_condition() };
    let save_future = async {
        api.call_store("write_template", api.deps.templates.save(&owner, &name, &version, change))
            .await?
            .map_err(write_problem)
    };
    audit.run(&api, &auth.key, &format!("version={}", version.version), save_future, |_| StatusCode::OK).await?;
    Ok(Json(SavedTemplate { name, version: version.version, lint: lint_view(version.lint) }))
}

/// Publish a version
///
/// Makes a saved version live: at once on this node, and within 2 seconds on the others. To roll back, publish an older
/// version. Notifications that were already accepted keep their version. Requires a key with `templates`.
#[utoipa::path(
    post,
    path = "/v1/templates/{name}/publish",
    tag = "templates",
    operation_id = "publish_template",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    request_body = NewPublication,
    responses((status = 200, description = "The version is live.", body = PublishedTemplate), TemplateProblems),
    security(("key" = []))
)]
pub async fn publish(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    TemplateName(name): TemplateName,
    request: Request,
) -> Result<Json<PublishedTemplate>, Problem> {
    let (version, expected, dry_run) = api
        .parse_fields(request, |NewPublication { version, expected, dry_run }, problems| {
            let expected = ExpectedVersion::new(expected, problems);
            Some((version?, expected, dry_run.unwrap_or(false)))
        })
        .await?;
    let owner = auth.caller.owner();
    let record = read_record(&api, &owner, &name).await?.ok_or_else(Problem::not_found)?;
    let unknown_version = || write_problem(WriteError::UnknownVersion);
    record.find(&version).ok_or_else(unknown_version)?;
    let (candidate, _) =
        find_version(&api, (&owner, &name), Some(&record), &version).await?.ok_or_else(unknown_version)?;
    let live = find_version(&api, (&owner, &name), Some(&record), record.live_version().unwrap_or("base")).await?;
    let warnings = load_publish_warnings(&owner, &name, live.as_ref().map(|(live, _)| live), &candidate).await?;
    let lint = lint_view(candidate.version.lint);
    if dry_run {
        attempt.leave_unanswered();
        let previous = record.live_version().map(str::to_owned);
        return Ok(Json(PublishedTemplate { name, version, previous, warnings, lint }));
    }
    // Any other error may be the sample's. A rollback is never refused.
    let is_rollback = record.publications.iter().any(|publication| publication.version.as_ref() == Some(&version));
    if let Some(missing) = lint.iter().find(|finding| finding.rule == "missing_part" && !is_rollback) {
        let message = format!("cannot be sent on a channel that it lists: {}: {}", missing.file, missing.message);
        return Err(Problem::invalid(vec![FieldProblem::new("/version", message)]));
    }
    let replaced = record.publications.first().filter(|_| record.live_version() != Some(&version));
    attempt.undo_only(&api, replaced.map(|publication| publication.at).as_slice()).await?;
    let change = Change { author: audit.author(&auth.key), expected: expected.as_condition() };
    let publish = async {
        api.call_store("write_template", api.deps.templates.publish(&owner, &name, &version, change))
            .await?
            .map_err(write_problem)
    };
    let previous = audit.run(&api, &auth.key, &format!("version={version}"), publish, |_| StatusCode::OK).await?;
    Ok(Json(PublishedTemplate { name, version, previous, warnings, lint }))
}

/// Returns warnings from comparing a saved version with the template that is currently sent.
async fn load_publish_warnings(
    owner: &Owner,
    name: &str,
    live: Option<&Draft>,
    candidate: &Draft,
) -> Result<Vec<TemplateWarning>, Problem> {
    let warnings = publish_warnings(&owner.tenant, name, live, candidate).await;
    Ok(warnings.map_err(authoring_problem)?.into_iter().map(TemplateWarning::from).collect())
}

/// List a template's versions
///
/// Returns the saved versions and the publications, each with its author. Both are empty for a folder or built-in
/// template that was never edited. Requires a key with `read` or `templates`.
#[utoipa::path(
    get,
    path = "/v1/templates/{name}/versions",
    tag = "templates",
    operation_id = "list_template_versions",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    responses((status = 200, description = "The history, newest first.", body = TemplateHistory), PathIdLookupProblems),
    security(("key" = []))
)]
pub async fn versions(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadTemplates>,
    TemplateName(name): TemplateName,
) -> Result<Json<TemplateHistory>, Problem> {
    let record = read_record(&api, &auth.caller.owner(), &name).await?;
    let record = record.or_else(|| api.deps.templates.folder().origin(&name).map(|_| TemplateRecord::default()));
    record.map(|record| Json(record.into())).ok_or_else(Problem::not_found)
}

/// Unpublish a template
///
/// The folder's or the built-in template of that name applies again, if there is one. Notifications that were already
/// accepted are still sent. Succeeds if nothing is published. Requires a key with `templates`.
#[utoipa::path(
    delete,
    path = "/v1/templates/{name}",
    tag = "templates",
    operation_id = "delete_template",
    params(
        ("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$"),
        ("purge" = Option<bool>, Query, description = "If true, also deletes all versions and the history.")
    ),
    responses((status = 204, description = "No stored version is live."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    TemplateName(name): TemplateName,
    uri: Uri,
) -> Result<StatusCode, Problem> {
    let mut params = QueryParams::from_uri(&uri, DELETE_PARAMS);
    let purge = params.parsed("purge", "must be true or false", |text| text.parse().ok()).unwrap_or(false);
    params.finish()?;
    let (templates, owner) = (&api.deps.templates, auth.caller.owner());
    let delete_future = async {
        if purge {
            templates.purge(&owner, &name).await
        } else {
            templates.unpublish(&owner, &name, audit.author(&auth.key)).await
        }
    };
    let audit_summary = format!("purge={purge}");
    audit
        .run(&api, &auth.key, &audit_summary, api.call_store("write_template", delete_future), |_| {
            StatusCode::NO_CONTENT
        })
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
