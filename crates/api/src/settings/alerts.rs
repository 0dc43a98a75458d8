//! The endpoint that tries out an alert target, whether it is stored or in the file.

use axum::Json;
use axum::extract::State;

use super::require_operator;
use crate::annotations::ReadProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::path::Id;
use crate::settings_host::views::ProviderCheck;
use crate::state::SharedApi;

/// Send a test alert
///
/// Sends one message from this node straight to the target, and waits for the provider's response. Nothing is stored or
/// retried. Requires an operator key.
#[utoipa::path(
    post,
    path = "/v1/settings/alerts.to/{name}/test",
    tag = "settings",
    operation_id = "test_alert",
    params(("name" = String, Path, pattern = "^[a-z][a-z0-9_-]{0,63}$")),
    responses((status = 200, description = "The result, also if sending failed.", body = ProviderCheck), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn send_test(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(name): Id<String>,
) -> Result<Json<ProviderCheck>, Problem> {
    require_operator(&auth)?;
    let result = api.deps.settings.test_alert(&name).await.ok_or_else(Problem::not_found)?;
    Ok(Json(ProviderCheck { ok: result.is_ok(), detail: result.err().unwrap_or_else(|| "sent".into()) }))
}
