//! Endpoints that copy published definitions from one of a tenant's environments to another. The design is in
//! `docs/decisions/0073-drafts-and-promotion.md`.

mod environment;
mod plan;
mod planner;
pub mod view;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_domain::workflow::check_workflow_name;
use belfry_request::fields::{FieldProblem, MAX_REPORTED_PROBLEMS, Problems};
use belfry_request::object::request;
use belfry_workflows::definitions::MAX_WORKFLOWS;

use self::environment::Environment;
use self::plan::{MAX_CHANGES, MAX_TOKEN_CHARS};
use self::planner::Planner;
use self::view::Promotion;
use crate::api_keys::{can_manage, secret};
use crate::key_audit::KeyAudit;
use crate::offload::poll_on_blocking_pool;
use crate::openapi::{BodyProblems, PromotionProblems};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin, CanEditTemplates, Permission as _};
use crate::state::SharedApi;

request! {
    /// What to copy.
    struct NewPromotion {
        from: Option<String> = text(64).required().example("staging"),
        to: Option<String> = text(64).required().example("live"),
        /// The brands to copy. Defaults to none.
        brands: Vec<String> = list(MAX_CHANGES, brand_id()),
        /// The workflows to copy, with their templates and categories. Without this and `templates`, all are copied.
        workflows: Option<Vec<String>> = list(MAX_WORKFLOWS.into(), line().parse(parse_workflow_name)),
        /// The templates to copy, besides those of `workflows`.
        templates: Option<Vec<String>> = list(MAX_CHANGES, text(64)),
        /// If true, changes nothing.
        dry_run: Option<bool> = boolean(),
        /// The `plan` of a preview. The promotion is refused if it would make a change that the preview did not show.
        expected: Option<String> = text(MAX_TOKEN_CHARS),
    }
}

fn parse_workflow_name(name: &str) -> Result<String, String> {
    check_workflow_name(name).map(|()| name.to_owned())
}

/// Promote to another environment
///
/// Copies categories, the chosen brands, and published templates and workflows, in that order. Nothing is written if
/// there are problems, and nothing is deleted. Repeat the request to complete an interrupted promotion. Requires a
/// `live` key with `admin` and `templates`, or an operator key.
#[utoipa::path(
    post,
    path = "/v1/promotions",
    tag = "workflows",
    operation_id = "promote",
    request_body = NewPromotion,
    responses((status = 200, description = "What was copied, or would be.", body = Promotion), PromotionProblems),
    security(("key" = []))
)]
pub(crate) async fn promote(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    request: Request,
) -> Result<Json<Promotion>, Problem> {
    poll_on_blocking_pool(Box::pin(run(api, auth, audit, request, false))).await.map(Json)
}

/// Preview a promotion
///
/// The same as a promotion with `dry_run`.
#[utoipa::path(
    post,
    path = "/v1/promotions/preview",
    tag = "workflows",
    operation_id = "preview_promotion",
    request_body = NewPromotion,
    responses((status = 200, description = "What would be copied.", body = Promotion), BodyProblems),
    security(("key" = []))
)]
pub(crate) async fn preview(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    request: Request,
) -> Result<Json<Promotion>, Problem> {
    poll_on_blocking_pool(Box::pin(run(api, auth, audit, request, true))).await.map(Json)
}

async fn run(
    api: SharedApi,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    request: Request,
    is_preview: bool,
) -> Result<Promotion, Problem> {
    let key = &auth.key;
    let parse = |request: NewPromotion, problems: &mut Problems| {
        let names = [request.from.clone()?, request.to.clone()?];
        for (pointer, name) in ["/from", "/to"].into_iter().zip(&names) {
            if secret::environment_error(name, &(api.deps.environments)()).is_some() {
                problems.add(pointer, "must be live, test or a configured environment");
            }
        }
        if request.from == request.to {
            problems.add("/to", "must differ from `from`");
        }
        Some((names, request))
    };
    let ([from, to], request) = api.parse_fields(request, parse).await?;
    if !(CanAdmin::is_granted(key) && can_manage(key, &key.tenant, &from) && can_manage(key, &key.tenant, &to)) {
        return Err(Problem::new(
            Code::Forbidden,
            "A promotion requires a `live` key with `admin` and `templates`, or an operator key.",
        ));
    }
    let _turn = api.take_turn(&key.tenant, "promotion").await?;
    let source = Environment::load(&api, &key.tenant, &from).await?;
    let target = Environment::load(&api, &key.tenant, &to).await?;
    let plan = Planner { api: &api, key, audit: &audit, source: &source, target: &target }.plan(&request).await?;
    if is_preview || request.dry_run == Some(true) {
        return Ok(plan.into_view(false));
    }
    if request.expected.is_some_and(|token| !plan.is_covered_by(&token)) {
        return Err(Problem::new(
            Code::VersionConflict,
            "An environment has changed since the preview. Review the differences again.",
        ));
    }
    if !plan.problems.is_empty() {
        let errors = plan.problems.iter().take(MAX_REPORTED_PROBLEMS).map(|detail| FieldProblem::new("", detail));
        return Err(Problem::new(Code::Invalid, "Nothing was promoted.").with_errors(errors.collect()));
    }
    audit
        .run_itemized(&api, key, &plan.summaries(), plan.apply(&api, &target, audit.author(key)), |()| StatusCode::OK)
        .await?;
    Ok(plan.into_view(true))
}
