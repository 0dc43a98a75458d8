//! Endpoints to store, read and delete categories.

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use belfry_core::brand::parse_id;
use belfry_core::category::{MAX_CATEGORIES, MAX_NAMES, PutCategoryResult};
use belfry_directory::categories::NewCategory;
use belfry_directory::views::CategoryView;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::warnings::{WarningCode, Warnings};

use crate::annotations::{ConflictProblems, ListProblems, PathIdLookupProblems, PathIdProblems, PreconditionProblems};
use crate::brands::CanReadBrands;
use crate::key_audit::KeyAudit;
use crate::paging::{Page, page};
use crate::precondition::{Precondition, Tagged, etag_header};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanEditTemplates};
use crate::state::SharedApi;
use crate::warnings::WarningHeaders;

const OPT_IN_REMOVED: &str = "The request omits `defaults`, which removed the category's opt-in, so people who never \
    opted in now get its messages. Send it again with `defaults`. `belfry categories set` keeps omitted fields.";

page!(
    /// All categories, by name.
    CategoryPage = Page<CategoryView>
);

/// Extracts a category's name, which has the syntax of a brand's id, from the path.
pub(crate) struct CategoryPath(String);

impl FromRequestParts<SharedApi> for CategoryPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let name = Path::<String>::from_request_parts(parts, api).await.map(|Path(name)| name).unwrap_or_default();
        parse_id(&name).map(Self).map_err(|detail| invalid("/path/name", detail))
    }
}

fn invalid(pointer: &str, detail: impl Into<String>) -> Problem {
    Problem::invalid(vec![FieldProblem::new(pointer, detail)])
}

/// Create or replace a category
///
/// Send with it by setting `"category": "<name>"`. A change takes effect on this node at once and on the others within
/// two seconds, also for messages that are waiting. Safe to repeat.
#[utoipa::path(
    put,
    path = "/v1/categories/{name}",
    tag = "categories",
    operation_id = "put_category",
    params(Precondition, ("name" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    request_body = NewCategory,
    responses(
        (status = 200, description = "The category was replaced.", body = CategoryView),
        (status = 201, description = "The category was created.", body = CategoryView),
        ConflictProblems, PreconditionProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    CategoryPath(name): CategoryPath,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<CategoryView>), Problem> {
    let owner = auth.caller.owner();
    let precondition = Precondition::from_headers(request.headers());
    let catalog = api.call_store("category", api.directory.catalog(&owner)).await?;
    let is_opt_in = catalog.categories.live.get(&name).is_some_and(|stored| stored.defaults.disables_any());
    let mut warnings = Warnings::default();
    let parse = |new: NewCategory, problems: &mut Problems| {
        if is_opt_in && new.defaults.is_none() {
            warnings.add(WarningCode::OptInRemoved, OPT_IN_REMOVED);
        }
        new.validate(&name, &catalog, problems)
    };
    let category = api.parse_fields(request, parse).await?;
    let store = async {
        let put = api.directory.categories.put_if(&owner, &category, |stored| precondition.allows(stored, &category));
        match api.call_store("category", put).await?.ok_or_else(Precondition::failure)? {
            PutCategoryResult::Created => Ok(StatusCode::CREATED),
            PutCategoryResult::Replaced => Ok(StatusCode::OK),
            PutCategoryResult::OtherClass(class) => Err(invalid(
                "/class",
                format!("must stay {class}, even after a deletion; use a new name for another class"),
            )),
            PutCategoryResult::TooMany => Err(invalid(
                "/path/name",
                format!("exceeds the limit of {MAX_CATEGORIES} categories, or of {MAX_NAMES} with deleted ones"),
            )),
        }
    };
    let status = audit.run(&api, &auth.key, "", store, |status| *status).await?;
    Ok((status, WarningHeaders(warnings), Json(category.into())))
}

/// Get a category
#[utoipa::path(
    get,
    path = "/v1/categories/{name}",
    tag = "categories",
    operation_id = "category",
    params(("name" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The category.", body = CategoryView, headers(("ETag" = String))), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadBrands>,
    CategoryPath(name): CategoryPath,
) -> Result<Tagged<CategoryView>, Problem> {
    let mut categories = api.call_store("category", api.directory.categories.read(&auth.caller.owner())).await?;
    let category = categories.live.remove(&name).ok_or_else(Problem::not_found)?;
    Ok((etag_header(&category), Json(category.into())))
}

/// List categories
///
/// Returns all of them in one page. Classes are not listed.
#[utoipa::path(
    get,
    path = "/v1/categories",
    tag = "categories",
    operation_id = "categories",
    responses((status = 200, description = "The categories.", body = CategoryPage), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadBrands>,
) -> Result<Json<CategoryPage>, Problem> {
    let categories = api.call_store("category", api.directory.categories.read(&auth.caller.owner())).await?;
    Ok(Json(Page::new(categories.live.into_values().map(CategoryView::from), None)))
}

/// Delete a category
///
/// New requests that name it are rejected, including those of schedules. Accepted notifications, triggers and
/// broadcasts are still sent. Opt-outs are kept, and apply if the category is created again. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/categories/{name}",
    tag = "categories",
    operation_id = "remove_category",
    params(("name" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    responses((status = 204, description = "The category was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    CategoryPath(name): CategoryPath,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    let removal = api.call_store("category", api.directory.categories.remove(&owner, &name));
    audit.run(&api, &auth.key, "", removal, |()| StatusCode::NO_CONTENT).await?;
    Ok(StatusCode::NO_CONTENT)
}
