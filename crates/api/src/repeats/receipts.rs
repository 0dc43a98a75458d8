//! The stored receipts of requests with an idempotency key. A request appears in them only as a keyed hash.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::store_deadline;
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::requester::KeyScope;
use crate::problem::Problem;
use crate::state::Api;

/// A recipient's tokens share one document of this many receipts, so that their holder cannot fill the store.
const MAX_RECEIPTS: usize = 32;
/// Starts a key that a client generated for one call. It need only outlive that call's retries.
const RETRY_KEY_PREFIX: &[u8] = b"belfry-retry-";
const RETRY_KEY_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct RecordedRequest {
    request: Key,
    until: UnixMs,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub selections: BTreeMap<String, Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Answer>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Answer {
    pub status: u16,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub body: String,
}

/// Least recently written first.
#[derive(Default, Serialize, Deserialize)]
struct RecordedRequests(Vec<RecordedRequest>);

impl Document for RecordedRequests {
    fn retain_until(&self) -> Option<UnixMs> {
        self.0.iter().map(|receipt| receipt.until).max()
    }
}

/// Where one request's receipt is stored.
pub(super) struct RecordedRequestKey {
    document: Key,
    pub request: Key,
    lifetime: Duration,
}

impl RecordedRequestKey {
    pub fn new(api: &Api, requester: &KeyScope, key: &[u8], request_parts: &[&[u8]]) -> Self {
        let request_hash = api.platform.secret.hash(&[&[key], request_parts].concat());
        let (scope, name, brand) = match requester {
            KeyScope::Key { owner, namespace } => {
                (owner.document_key("request receipt", &[namespace]), &request_hash[..], "")
            }
            KeyScope::Token { owner, recipient, brand } => {
                (owner.document_key("token receipts", &[]), recipient.as_bytes(), brand.as_str())
            }
        };
        let document = derive_key(KeyKind::Document, &[scope.as_bytes(), &api.platform.secret.hash(&[name])]);
        Self {
            document,
            request: derive_key(KeyKind::Document, &[document.as_bytes(), brand.as_bytes(), &request_hash]),
            lifetime: lifetime_of(api, key),
        }
    }

    /// A receipt whose encryption key is lost counts as absent, so that opt-outs and erasures still work.
    pub async fn read(&self, api: &Api) -> Result<Option<RecordedRequest>, Problem> {
        let read = async { api.platform.vault.get(self.document).await.or_else(StoreError::absent_if_missing_key) };
        let RecordedRequests(receipts) = api.call_store("receipt", read).await?.unwrap_or_default();
        Ok(receipts.into_iter().find(|receipt| receipt.request == self.request && receipt.until > api.deps.clock.now()))
    }

    /// Creates or changes the receipt, and returns it.
    pub async fn update(
        &self,
        api: &Api,
        modify: &(dyn Fn(&mut RecordedRequest) + Sync),
    ) -> Result<RecordedRequest, Problem> {
        let now = api.deps.clock.now();
        let update = |stored: &mut Option<RecordedRequests>| {
            let RecordedRequests(receipts) = stored.get_or_insert_default();
            receipts.retain(|receipt| receipt.until > now);
            let mut receipt = match receipts.iter().position(|receipt| receipt.request == self.request) {
                Some(index) => receipts.remove(index),
                None => RecordedRequest {
                    request: self.request,
                    until: now.plus(self.lifetime),
                    selections: BTreeMap::new(),
                    answer: None,
                },
            };
            modify(&mut receipt);
            receipts.push(receipt.clone());
            receipts.drain(..receipts.len().saturating_sub(MAX_RECEIPTS));
            receipt
        };
        // Each durable write can take a second, if Redis syncs its disk that often.
        store_deadline::renew();
        let receipt = api.call_store("receipt", api.platform.vault.replace(self.document.into(), update)).await?;
        store_deadline::renew();
        Ok(receipt)
    }
}

/// A caller's own key lasts as long as any send is deduplicated, because a task that runs again repeats both.
fn lifetime_of(api: &Api, key: &[u8]) -> Duration {
    if key.starts_with(RETRY_KEY_PREFIX) {
        return RETRY_KEY_LIFETIME;
    }
    (api.deps.policy)().classes.values().map(|class| class.dedup_window).max().unwrap_or_default()
}
