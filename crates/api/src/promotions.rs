//! Endpoints that copy published definitions from one of a tenant's environments to another.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::ports::deliveries::Owner;
use belfry_promotions::view::Promotion;
use belfry_promotions::{
    CallRunner, Environment, MAX_CHANGES, NewPromotion, Planner, PromotionError, StoreCall, Stores,
};
use belfry_request::fields::{FieldProblem, MAX_REPORTED_PROBLEMS, Problems};
use futures::TryFutureExt as _;

use crate::annotations::{BodyProblems, PromotionProblems};
use crate::api_keys::can_manage;
use crate::key_audit::KeyAudit;
use crate::key_format;
use crate::offload::poll_on_blocking_pool;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin, CanEditTemplates, Permission as _};
use crate::request::body::json_problem;
use crate::state::{Api, SharedApi, store_problem};
use crate::templates::request::{authoring_problem, class_pages, deleted_template_problem};
use crate::workflows::validation::authorize_fetches;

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
    attempt: RequestAttempt,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    request: Request,
) -> Result<Json<Promotion>, Problem> {
    poll_on_blocking_pool(Box::pin(run(api, attempt, auth, audit, request, false))).await.map(Json)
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
    poll_on_blocking_pool(Box::pin(run(api, RequestAttempt::default(), auth, audit, request, true))).await.map(Json)
}

async fn run(
    api: SharedApi,
    attempt: RequestAttempt,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    request: Request,
    is_preview: bool,
) -> Result<Promotion, Problem> {
    let key = &auth.key;
    let ([from, to], request) =
        api.parse_fields(request, |request, problems| validate(&api, request, problems)).await?;
    if !(CanAdmin::is_granted(key) && can_manage(key, &key.tenant, &from) && can_manage(key, &key.tenant, &to)) {
        return Err(Problem::new(
            Code::Forbidden,
            "A promotion requires a `live` key with `admin` and `templates`, or an operator key.",
        ));
    }
    let _turn = api.take_turn(&key.tenant, "promotion").await?;
    let stores = stores(&api);
    let source = load_environment(&api, &key.tenant, from).await?;
    let target = load_environment(&api, &key.tenant, to).await?;
    let planner = Planner {
        stores: &stores,
        policy: (api.deps.policy)(),
        class_pages: class_pages(&api),
        tenant: &key.tenant,
        authorize: &|workflow, live| authorize_fetches(key, &audit, workflow, live).map_err(|problem| problem.detail),
        source: &source,
        target: &target,
    };
    let plan = planner.plan(&request).await.map_err(to_problem)?;
    if is_preview || request.dry_run == Some(true) {
        attempt.leave_unanswered();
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
    if !plan.is_covered_by(&attempt.select(&api, "plan", plan.token()).await?) {
        return Err(RequestAttempt::conflict());
    }
    let apply = plan.apply(&stores, &target, audit.author(key)).map_err(to_problem);
    audit.run_itemized(&api, key, &plan.summaries(), apply, |()| StatusCode::OK).await?;
    let promotion = plan.into_view(true);
    attempt.answer_repeats_with(&promotion.summary());
    Ok(promotion)
}

/// Returns the names of the source and the target with the request.
fn validate(api: &Api, request: NewPromotion, problems: &mut Problems) -> Option<([String; 2], NewPromotion)> {
    let names = [request.from.clone()?, request.to.clone()?];
    for (pointer, name) in ["/from", "/to"].into_iter().zip(&names) {
        if key_format::environment_error(name, &(api.deps.environments)()).is_some() {
            problems.add(pointer, "must be live, test or a configured environment");
        }
    }
    if request.from == request.to {
        problems.add("/to", "must differ from `from`");
    }
    Some((names, request))
}

async fn load_environment(api: &Api, tenant: &str, environment: String) -> Result<Environment, Problem> {
    let owner = api.current_owner(Owner { tenant: tenant.to_owned(), environment }).await?;
    Environment::load(&stores(api), owner).await.map_err(to_problem)
}

fn stores(api: &Api) -> Stores<'_> {
    Stores {
        categories: &api.directory.categories,
        brands: &api.directory.brands,
        templates: &api.deps.templates,
        workflows: &api.deps.workflow_definitions,
        fetches: &api.deps.workflows.fetches,
        runner: api,
    }
}

impl CallRunner for Api {
    fn run<'a>(&'a self, operation: &'static str, call: StoreCall<'a>) -> StoreCall<'a> {
        Box::pin(self.call_store_raw(operation, call))
    }
}

fn to_problem(error: PromotionError) -> Problem {
    match error {
        PromotionError::Store(error) => store_problem(error),
        PromotionError::Template(error) => authoring_problem(error),
        PromotionError::Json(error) => json_problem(error),
        PromotionError::TemplateDeleted => deleted_template_problem(),
        PromotionError::TooLarge => {
            let detail =
                format!("must select less: a promotion has at most {MAX_CHANGES} changes and 32 MiB of templates");
            Problem::invalid(vec![FieldProblem::new("/workflows", detail)])
        }
        PromotionError::TargetChanged { kind, name } => Problem::new(
            Code::VersionConflict,
            format!("The target changed during the promotion, which stopped at {kind} {name}. Preview it again."),
        ),
    }
}
