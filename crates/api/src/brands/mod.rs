//! Endpoints to store, read and delete brands.

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use belfry_core::brand;
use belfry_core::brand::store::{MAX_BRANDS, PutBrandResult};
use belfry_core::policy::routing::RouteSubject;
use belfry_core::policy::{Policy, Route};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::slack::connections::ConnectionRef;
use belfry_directory::brands::NewBrand;
use belfry_directory::views::BrandView;
use belfry_domain::{ChannelKind, Key};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::warnings::{WarningCode, Warnings};

use crate::annotations::{ConflictProblems, ListProblems, PathIdLookupProblems, PathIdProblems, PreconditionProblems};
use crate::key_audit::KeyAudit;
use crate::paging::{NOT_FROM_RESPONSE, Page, Pager, page};
use crate::precondition::{Precondition, Tagged, etag_header};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates, CanSend, Permission};
use crate::state::SharedApi;
use crate::warnings::WarningHeaders;

page!(
    /// One page of brands.
    BrandPage = Page<BrandView>
);

/// The page size is fixed: the route does not accept `limit`.
type BrandPager = Pager<Key, 100, 100>;

/// Permission to read brands and categories: for keys that edit them, send with them, or investigate messages.
pub(crate) struct CanReadBrands;

impl Permission for CanReadBrands {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Read, KeyPermission::Send, KeyPermission::Templates];
    const NAME: &'static str = "`read`, `send` or `templates`";
    const IS_IMPLIED_FOR_OPERATORS: bool = true;
}

/// Extracts a brand id from the path.
pub(crate) struct BrandPath(pub String);

impl FromRequestParts<SharedApi> for BrandPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let id = Path::<String>::from_request_parts(parts, api).await.map(|Path(id)| id).unwrap_or_default();
        brand::parse_id(&id).map(Self).map_err(invalid_id_problem)
    }
}

fn invalid_id_problem(detail: impl Into<String>) -> Problem {
    Problem::invalid(vec![FieldProblem::new("/path/id", detail)])
}

/// Create or replace a brand
///
/// Send with it by setting `"brand": "<id>"`. The brand named `default` applies to requests that name none. A change
/// takes effect on this node at once and on the others within two seconds. Notifications that were already accepted
/// keep the earlier values. Safe to repeat.
#[utoipa::path(
    put,
    path = "/v1/brands/{id}",
    tag = "brands",
    operation_id = "put_brand",
    params(Precondition, ("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    request_body = NewBrand,
    responses(
        (status = 200, description = "The brand was replaced.", body = BrandView),
        (status = 201, description = "The brand was created.", body = BrandView),
        ConflictProblems, PreconditionProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    BrandPath(id): BrandPath,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<BrandView>), Problem> {
    let owner = auth.caller.owner();
    let precondition = Precondition::from_headers(request.headers());
    let brands = &api.directory.brands;
    let catalog = api.call_store("category", api.directory.catalog(&owner)).await?;
    let parse =
        |request: NewBrand, problems: &mut Problems| Some(request.validate(&id, &owner.tenant, &catalog, problems));
    let change = api.parse_fields(request, parse).await?;
    if change.presumes_workspace() && api.call_store("brand", brands.workspace(&owner, Some(&id))).await?.is_none() {
        return Err(Problem::invalid(vec![FieldProblem::new("/defaults", "apply only with `workspace: true`")]));
    }
    let is_expected = |stored: Option<&brand::Brand>| precondition.allows(stored, &change.apply_to(stored));
    let store_brand = async {
        let (result, brand) = api
            .call_store("brand", brands.put_with(&owner, &id, |stored| change.apply_to(stored), is_expected))
            .await?;
        match result {
            PutBrandResult::Created => Ok((StatusCode::CREATED, brand)),
            PutBrandResult::Replaced => Ok((StatusCode::OK, brand)),
            PutBrandResult::Conflict => Err(Precondition::failure()),
            PutBrandResult::TooMany => {
                Err(invalid_id_problem(format!("cannot be created: the limit of {MAX_BRANDS} brands is reached")))
            }
        }
    };
    let (status, brand) = audit.run(&api, &auth.key, "", store_brand, |(status, _)| *status).await?;
    Ok((status, WarningHeaders(sender_warnings(&catalog.policy, &owner.tenant, &brand)), Json(brand.into())))
}

/// Warns if the brand's `sms_from` replaces a dedicated sender of a provider that its messages can use.
fn sender_warnings(policy: &Policy, tenant: &str, brand: &brand::Brand) -> Warnings {
    let mut warnings = Warnings::default();
    let Some(sms_from) = &brand.sms_from else { return warnings };
    let subjects = policy.classes.keys().map(|class| RouteSubject { class, tenant, brand: Some(&brand.id) });
    for Route { provider: name, .. } in subjects.flat_map(|subject| policy.route_providers(ChannelKind::Sms, subject)) {
        if policy.providers.get(name).is_some_and(|provider| provider.adapter.loses_sender_to_brand(sms_from)) {
            let message = format!(
                "sms_from replaces the senders in providers.{name}.senders, so a STOP to the brand's number also \
                 blocks their messages. Set overrides_brand = true on each entry that must keep its own number."
            );
            warnings.add(WarningCode::BrandOverridesSender, message);
        }
    }
    warnings
}

/// Get a brand
#[utoipa::path(
    get,
    path = "/v1/brands/{id}",
    tag = "brands",
    operation_id = "brand",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The brand.", body = BrandView, headers(("ETag" = String))), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadBrands>,
    BrandPath(id): BrandPath,
) -> Result<Tagged<BrandView>, Problem> {
    let brand = api.call_store("brand", api.directory.brands.read(&auth.caller.owner(), &id)).await?;
    brand.map(|brand| (etag_header(&brand), Json(brand.into()))).ok_or_else(Problem::not_found)
}

/// List brands
///
/// Returns 100 per page, in a stable order.
#[utoipa::path(
    get,
    path = "/v1/brands",
    tag = "brands",
    operation_id = "brands",
    params(("cursor" = Option<String>, Query)),
    responses((status = 200, description = "A page of brands.", body = BrandPage), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadBrands>,
    uri: Uri,
) -> Result<Json<BrandPage>, Problem> {
    let Pager { after, limit } = BrandPager::from_uri(&uri, NOT_FROM_RESPONSE, |text| text.parse().ok())?;
    let (brands, next_key) =
        api.call_store("brand", api.directory.brands.list(&auth.caller.owner(), after, limit)).await?;
    Ok(Json(Page::new(brands.into_iter().map(BrandView::from), next_key.map(|key| key.to_string()))))
}

/// Delete a brand
///
/// Notifications that were already accepted are still sent with it. New ones that name it are rejected, including those
/// of schedules and running broadcasts. Its Slack connection is deleted too, and its destinations get nothing more.
/// A brand with a connection also requires `send`, as disconnecting does. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/brands/{id}",
    tag = "brands",
    operation_id = "remove_brand",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    responses((status = 204, description = "The brand was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    BrandPath(id): BrandPath,
) -> Result<StatusCode, Problem> {
    let id = ConnectionRef { owner: auth.caller.owner(), brand: id };
    let (may_disconnect, requirement) = match audit.user {
        Some(_) => (audit.user_can_operate, "the operator or admin role"),
        None => (CanSend::is_granted(&auth.key), "the `send` permission"),
    };
    if !may_disconnect && api.call_store("brand", api.directory.slack.connections.get(&id)).await?.is_some() {
        let detail = format!("The brand is connected to Slack. Disconnect it first, which requires {requirement}.");
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let remove_brand = api.call_store("brand", async {
        api.directory.destinations.disable_for_brand(&id.owner, &id.brand).await?;
        api.directory.brands.remove(&id.owner, &id.brand).await?;
        // A connection that was made since the check stays.
        if may_disconnect { api.directory.slack.connections.remove(&id).await } else { Ok(()) }
    });
    audit.run(&api, &auth.key, "", remove_brand, |_| StatusCode::NO_CONTENT).await?;
    Ok(StatusCode::NO_CONTENT)
}
