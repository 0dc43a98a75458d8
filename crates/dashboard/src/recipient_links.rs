//! Links to a recipient's page that colleagues can share. A link holds the recipient's id in encrypted form, because
//! the id may be an address. It stops working when its encryption key is removed.
//!
//! Nothing is stored for a link, so it needs no index and leaves nothing to erase.

use axum::Json;
use axum::extract::State;
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::Key;
use serde_json::json;

use crate::JsonResult;
use crate::recipients::is_known;

/// Makes a link start with a letter, as the dashboard's router requires.
const PREFIX: &str = "p";

fn token_key(owner: &Owner) -> Key {
    owner.document_key("recipient link", &[])
}

pub(crate) fn seal(api: &Api, owner: &Owner, recipient: &str) -> String {
    format!("{PREFIX}{}", api.platform.vault.seal_token(token_key(owner), &recipient))
}

/// Returns the id in a link, unless that person has been erased since.
pub(crate) async fn open(State(api): State<SharedApi>, auth: Authorized<CanRead>, Id(link): Id<String>) -> JsonResult {
    let owner = auth.caller.owner();
    let recipient = link.strip_prefix(PREFIX).and_then(|token| api.platform.vault.open_token(token_key(&owner), token));
    let recipient: String = recipient.ok_or_else(Problem::not_found)?;
    if is_known(&api, &owner, &recipient).await? {
        Ok(Json(json!({"id": recipient})))
    } else {
        Err(Problem::not_found())
    }
}
