//! The endpoint that checks a sender's DNS records, whether the sender is stored or in the file.

use axum::Json;
use axum::extract::State;

use super::require_operator;
use crate::annotations::ReadProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::path::Id;
use crate::settings_host::views::SenderCheck;
use crate::state::SharedApi;

/// Check a sender's DNS records
///
/// Looks up the sender's `dns_records` from this node, which takes 9 seconds at most. The result is not stored, and does
/// not affect sending. Requires an operator key.
#[utoipa::path(
    post,
    path = "/v1/settings/senders/{name}/check",
    tag = "settings",
    operation_id = "check_sender",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    responses((status = 200, description = "The result, also if a lookup failed.", body = SenderCheck), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn check(
    State(api): State<SharedApi>,
    // Only an operator may check, so that no tenant can cause a DNS query.
    auth: Authorized<CanAdmin>,
    Id(name): Id<String>,
) -> Result<Json<SenderCheck>, Problem> {
    require_operator(&auth)?;
    api.deps.settings.check_sender(&name).await.map(Json).ok_or_else(Problem::not_found)
}
