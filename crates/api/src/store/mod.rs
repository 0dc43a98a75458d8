//! The endpoint that re-encrypts the store. A running server has exclusive use of a SQLite file, so the command needs it.

use axum::Json;
use axum::extract::{Request, State};
use belfry_admin::reencryption::{Cursor, Options, Page};
use belfry_core::crypto::links::KeyId;
use belfry_core::crypto::vault::Vault;
use belfry_request::object::request;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::ReencryptProblems;
use crate::paging::NextPage;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin};
use crate::state::SharedApi;

request! {
    struct Reencrypt {
        /// Only count the records that need each key.
        dry_run: Option<bool> = boolean(),
        /// The id of a lost key. Its records that cannot be decrypted are deleted permanently.
        delete_unreadable: Option<KeyId> = string(str::parse::<KeyId>).doc_pattern("^[0-9a-f]{8}$"),
        /// The `next_cursor` of the previous response.
        cursor: Option<Cursor> = string(str::parse::<Cursor>),
    }
}

/// What one call found, and how much of it the call then changed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Reencrypted {
    /// The key that encrypts, then the other available keys, then any missing ones.
    pub keys: Vec<EncryptionKey>,
    pub unencrypted_snapshots: u64,
    pub rewritten: u64,
    pub deleted: u64,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct EncryptionKey {
    /// Identifies the key without revealing it.
    pub id: String,
    /// The key's position in `encryption.keys_file`, from 1. Absent for the store's own key and for a missing one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub position: Option<usize>,
    pub missing: bool,
    /// The number of records found that need this key.
    pub records: u64,
}

impl Reencrypted {
    #[must_use]
    pub fn new(mut page: Page, vault: &Vault) -> Self {
        let ids = vault.key_ids();
        let mut keys = Vec::new();
        for (position, id) in (1..).zip(&ids) {
            let records = page.found.remove(&Some(*id)).unwrap_or(0);
            let position = (position < ids.len()).then_some(position);
            keys.push(EncryptionKey { id: id.to_string(), position, missing: false, records });
        }
        let unencrypted_snapshots = page.found.remove(&None).unwrap_or(0);
        for (id, records) in page.found {
            keys.extend(id.map(|id| EncryptionKey { id: id.to_string(), position: None, missing: true, records }));
        }
        let next = NextPage::new(page.next.map(|cursor| cursor.to_string()));
        Self { keys, unencrypted_snapshots, rewritten: page.rewritten, deleted: page.deleted, next }
    }
}

/// Re-encrypt the store
///
/// Encrypts about a hundred records with the first key in `encryption.keys_file`; continue with `next_cursor` while
/// there are more. The response is 409 while a running node could not read the result. Idempotent. Requires an operator
/// key.
#[utoipa::path(
    post,
    path = "/v1/store/reencrypt",
    tag = "store",
    operation_id = "reencrypt",
    request_body = Option<Reencrypt>,
    responses((status = 200, description = "The counts of this call.", body = Reencrypted), ReencryptProblems),
    security(("key" = []))
)]
pub(crate) async fn reencrypt(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Json<Reencrypted>, Problem> {
    if !auth.key.is_operator {
        let detail = "Re-encryption applies to the whole installation, so it requires an operator key.";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let body = api.parse_fields(request, |body: Reencrypt, _| Some(body)).await?;
    let options = Options { dry_run: body.dry_run.unwrap_or(false), delete_unreadable: body.delete_unreadable };
    let reencryptor = &api.deps.reencryptor;
    let page = api.call_store("reencrypt", reencryptor.run_page(options, body.cursor.unwrap_or_default())).await?;
    let page = page.map_err(|problem| Problem::new(Code::InvalidState, problem))?;
    Ok(Json(Reencrypted::new(page, &reencryptor.vault)))
}
