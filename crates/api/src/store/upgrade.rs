//! The endpoint that raises the store's format.

use axum::Json;
use axum::extract::State;
use belfry_core::store_format::{FormatBlocker, StoreFormat};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::UpgradeProblems;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin};
use crate::state::SharedApi;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StoreUpgraded {
    /// The store's format, named after the oldest release that can open it.
    #[schema(example = "0.4")]
    pub format: String,
}

impl StoreUpgraded {
    /// # Errors
    /// A sentence that says what blocked the upgrade.
    pub fn from_result(result: Result<(), FormatBlocker>) -> Result<Self, String> {
        result.map_err(|blocker| format!("The store was not upgraded: {}.", blocker.message()))?;
        Ok(Self { format: StoreFormat::CURRENT.name().to_owned() })
    }
}

/// Upgrade the store's format
///
/// Gives the store the newest format, which ends rollback to releases that lack it. The response is 409 while an older
/// node runs or `store.keep_rollback` is set. Idempotent. Requires an operator key.
#[utoipa::path(
    post,
    path = "/v1/store/upgrade",
    tag = "store",
    operation_id = "upgrade_store",
    responses((status = 200, description = "The store has the newest format.", body = StoreUpgraded), UpgradeProblems),
    security(("key" = []))
)]
pub(crate) async fn upgrade(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
) -> Result<Json<StoreUpgraded>, Problem> {
    if !auth.key.is_operator {
        let detail = "The store's format applies to the whole installation, so changing it requires an operator key.";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let result = api.call_store("markers", api.platform.format.raise(StoreFormat::CURRENT)).await?;
    StoreUpgraded::from_result(result).map(Json).map_err(|detail| Problem::new(Code::InvalidState, detail))
}
