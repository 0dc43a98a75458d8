//! Endpoints for suppressions, which block messages to an address. Addresses are passed only in request bodies, and
//! responses always mask them.

pub mod stop_email;

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{MAX_SUPPRESSIONS_PER_PAGE, SuppressionEntry, SuppressionId, is_cursor};
use belfry_directory::brands::UNKNOWN_BRAND;
use belfry_directory::suppressions::{
    SuppressionQuery, SuppressionRequest, SuppressionWrite, limit_reached_message, parse_lookup_request,
};
use belfry_domain::suppression::Resubscription;
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_request::warnings::{WarningCode, Warnings};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::{BodyProblems, ListProblems, PathIdProblems, SuppressionProblems, closed_sets};
use crate::paging::{NOT_FROM_ENDPOINT, Page, Pager, page};
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::state::SharedApi;
use crate::warnings::WarningHeaders;

const DEFAULT_KIND_WARNING: &str = "A suppression without a kind is `manual`, so the address gets no login codes or \
    receipts either. For an opt-out, lift it and use the kind `unsubscribe` (--kind unsubscribe). To block everything, \
    name the kind `manual`.";

type SuppressionPager = Pager<String, 100, MAX_SUPPRESSIONS_PER_PAGE, 128>;

/// A stored suppression.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Suppression)]
pub struct SuppressionView {
    /// Derived from the address, kind, category and brand, so the same suppression always has the same id.
    #[schema(pattern = "^sup_[0-9a-f]{48}$")]
    pub id: String,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: String,
    /// The address, masked.
    pub address: String,
    #[schema(value_type = closed_sets::SuppressionKind)]
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub category: Option<String>,
    /// If present, only the messages of this workspace are blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    /// What the recipient has subscribed to again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub except: Vec<Resubscription>,
    /// If present, only messages from this sender number are blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sender: Option<String>,
    #[schema(format = DateTime)]
    pub since: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub until: Option<String>,
    /// Who last set the suppression: the public name of an API key, the id of the delivery that bounced, or `page` for
    /// the recipient.
    pub origin: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub note: Option<String>,
    /// Only in the list. Pass it to `POST /v1/suppressions` to restore the suppression in this tenant and installation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub restore_token: Option<String>,
}

page!(
    /// Suppressions, newest first.
    Suppressions = Page<SuppressionView>
);

/// The active suppressions of one address.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = SuppressionsFound)]
pub struct AddressSuppressions {
    /// Oldest first; empty if the address is not suppressed.
    #[schema(max_items = 40)]
    pub data: Vec<SuppressionView>,
}

impl SuppressionView {
    pub fn new(owner: &Owner, suppression: SuppressionEntry) -> Self {
        Self {
            id: suppression.id(owner).to_string(),
            channel: suppression.channel.name().into(),
            address: suppression.address_mask,
            kind: suppression.kind.name().into(),
            category: suppression.category,
            brand: suppression.brand,
            except: suppression.except,
            sender: suppression.sender,
            since: rfc3339(suppression.since),
            until: suppression.until.map(rfc3339),
            origin: suppression.origin,
            note: suppression.note,
            restore_token: None,
        }
    }
}

/// Extracts and validates the suppression id in the path.
pub struct SuppressionPath(SuppressionId);

impl FromRequestParts<SharedApi> for SuppressionPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let id = Path::<String>::from_request_parts(parts, api).await.ok().and_then(|Path(id)| id.parse().ok());
        let invalid_id = || FieldProblem::new("/path/id", "must be a suppression id: sup_ followed by 48 hex digits");
        id.map(Self).ok_or_else(|| Problem::invalid(vec![invalid_id()]))
    }
}

/// Suppress an address
///
/// Deliveries to the address that are accepted from now on end as `suppressed` immediately; those accepted earlier end
/// when they are next due. Idempotent: there is one suppression per address, kind, category and brand, and its
/// `until` and `note` come from the latest request, unless that sets `keep_longer` and would shorten it.
#[utoipa::path(
    post,
    path = "/v1/suppressions",
    tag = "suppressions",
    operation_id = "suppress",
    request_body = SuppressionRequest,
    responses(
        (status = 200, description = "The suppression already existed and was updated.", body = SuppressionView),
        (status = 201, description = "The suppression was created.", body = SuppressionView),
        SuppressionProblems
    ),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<SuppressionView>), Problem> {
    let mut warnings = Warnings::default();
    let owner = auth.caller.owner();
    if attempt.is_repeat() {
        let id = attempt.select(&api, "suppression", String::new()).await?.parse().map_err(|_| Problem::not_found())?;
        let stored = api.call_store("suppress", api.directory.suppressions.get(&owner, id)).await?;
        let view = SuppressionView::new(&owner, stored.ok_or_else(Problem::not_found)?);
        return Ok((StatusCode::OK, WarningHeaders(warnings), Json(view)));
    }
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let catalog = api.call_store("category", api.directory.catalog(&owner)).await?;
    let suppressions = &api.directory.suppressions;
    let node = parse_json(&body.bytes)?;
    let write = suppressions.parse(&owner, &node, &catalog).map_err(Problem::invalid)?;
    let maybe_saved = match write {
        SuppressionWrite::New(suppression) => {
            if node.member("kind").is_none() && suppression.category.is_none() {
                warnings.add(WarningCode::SuppressionBlocksRequired, DEFAULT_KIND_WARNING);
            }
            if let Some(id) = &suppression.brand {
                let brand = api.call_store("brand", api.directory.brands.read(&owner, id)).await?;
                // Only a workspace has preferences, where the person can see the suppression and undo it.
                if !brand.as_ref().is_some_and(|brand| brand.workspace) {
                    let detail = brand.map_or(UNKNOWN_BRAND, |_| "is not a brand with `workspace: true`");
                    return Err(Problem::invalid(vec![FieldProblem::new("/brand", detail)]));
                }
            }
            api.call_store("suppress", suppressions.put(&owner, &auth.key.id, suppression)).await?
        }
        SuppressionWrite::Restore(entry) => api.call_store("suppress", suppressions.restore(&owner, entry)).await?,
    };
    let saved = maybe_saved.ok_or_else(|| Problem::new(Code::TooManySuppressions, limit_reached_message()))?;
    // The response shows the address and the note, so the receipt gets only the id.
    attempt.select(&api, "suppression", saved.value.id(&owner).to_string()).await?;
    let status = if saved.is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, WarningHeaders(warnings), Json(SuppressionView::new(&owner, saved.value))))
}

/// Check an address
///
/// Returns the suppressions that currently block messages to the address. Requires a key with `read` or `send`.
#[utoipa::path(
    post,
    path = "/v1/suppressions/check",
    tag = "suppressions",
    operation_id = "check_suppressions",
    request_body = SuppressionQuery,
    responses(
        (status = 200, description = "The address's active suppressions.", body = AddressSuppressions),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn check(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    request: Request,
) -> Result<Json<AddressSuppressions>, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let address = parse_lookup_request(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    let owner = auth.caller.owner();
    let suppressions =
        api.call_store("suppressions", api.directory.suppressions.active_for_address(&owner, &address)).await?;
    Ok(Json(AddressSuppressions {
        data: suppressions.into_iter().map(|suppression| SuppressionView::new(&owner, suppression)).collect(),
    }))
}

/// List suppressions
///
/// Newest first, including expired ones. Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/suppressions",
    tag = "suppressions",
    operation_id = "suppressions",
    params(SuppressionPager),
    responses((status = 200, description = "A page of suppressions.", body = Suppressions), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<Suppressions>, Problem> {
    let Pager { after, limit } =
        SuppressionPager::from_uri(&uri, NOT_FROM_ENDPOINT, |text| is_cursor(text).then(|| text.to_owned()))?;
    let owner = auth.caller.owner();
    let page = api.call_store("suppressions", api.directory.suppressions.list(&owner, after.as_deref(), limit)).await?;
    let tokens = api.directory.suppressions.tokens(&owner);
    let views = page
        .entries
        .into_iter()
        .map(|entry| SuppressionView { restore_token: tokens.seal(&entry), ..SuppressionView::new(&owner, entry) });
    Ok(Json(Page::new(views, page.next_cursor)))
}

/// Lift a suppression
///
/// Works for suppressions of any kind. Deliveries that already ended as suppressed stay that way. Idempotent.
#[utoipa::path(
    delete,
    path = "/v1/suppressions/{id}",
    tag = "suppressions",
    operation_id = "lift_suppression",
    params(("id" = String, Path, pattern = "^sup_[0-9a-f]{48}$")),
    responses((status = 204, description = "The suppression was lifted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    SuppressionPath(id): SuppressionPath,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    if attempt.has_key() {
        let entry = api.call_store("lift", api.directory.suppressions.get(&owner, id)).await?;
        attempt.undo_only(&api, entry.map(|entry| entry.since).as_slice()).await?;
    }
    api.call_store("lift", api.directory.suppressions.lift(&owner, id)).await?;
    Ok(StatusCode::NO_CONTENT)
}
