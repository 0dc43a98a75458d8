//! Lets a handler store what it is about to act on, so that an attempt after a crash acts on nothing newer.

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use belfry_core::stored;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::receipts::{RecordedRequest, RecordedRequestKey};
use crate::problem::{Code, Problem};
use crate::state::{Api, SharedApi, store_problem};

/// One attempt of a request to a `recorded` route. Without an idempotency key, it stores nothing.
#[derive(Clone, Default)]
pub struct RequestAttempt(pub(super) Option<Arc<KeyedAttempt>>);

pub(super) struct KeyedAttempt {
    pub key: RecordedRequestKey,
    pub is_repeat: bool,
    /// The body to store instead of the response's, or `None` to store no answer.
    pub body_override: OnceLock<Option<String>>,
}

impl FromRequestParts<SharedApi> for RequestAttempt {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &SharedApi) -> Result<Self, Infallible> {
        Ok(parts.extensions.remove().unwrap_or_default())
    }
}

impl RequestAttempt {
    pub(crate) const fn has_key(&self) -> bool {
        self.0.is_some()
    }

    /// Whether an earlier attempt has stored a selection.
    pub(crate) fn is_repeat(&self) -> bool {
        self.0.as_ref().is_some_and(|attempt| attempt.is_repeat)
    }

    /// Returns the first attempt's value of `name`, after storing `current` if there is none. The value must be small,
    /// and hold no personal data: Belfry's own ids, positions and times.
    pub(crate) async fn select<T: Serialize + DeserializeOwned>(
        &self,
        api: &Api,
        name: &str,
        current: T,
    ) -> Result<T, Problem> {
        let Some(attempt) = &self.0 else { return Ok(current) };
        let first = attempt.select(api, name, json!(current)).await?;
        stored::decode("a request's receipt", first.to_string().as_bytes()).map_err(store_problem)
    }

    /// Selects the changes that the request undoes, such as a pause, by their times. Refuses the request if one of them
    /// was made after its first attempt.
    pub(crate) async fn undo_only<T: Serialize + DeserializeOwned + Clone + PartialEq>(
        &self,
        api: &Api,
        changes: &[T],
    ) -> Result<(), Problem> {
        let selected = self.select(api, "undoes", changes.to_vec()).await?;
        if changes.iter().all(|change| selected.contains(change)) { Ok(()) } else { Err(Self::conflict()) }
    }

    pub(crate) fn conflict() -> Problem {
        let detail = "An earlier request with this Idempotency-Key did not finish, and repeating it would undo a later \
                      change. Read the current state, and use a new key if the request is still wanted.";
        Problem::new(Code::VersionConflict, detail)
    }

    /// Stores no answer, because the request is a dry run or must be sent again to continue.
    pub(crate) fn leave_unanswered(&self) {
        self.override_body(None);
    }

    /// Gives repeats `summary` instead of a response that is too large to store.
    pub(crate) fn answer_repeats_with(&self, summary: &impl Serialize) {
        self.override_body(Some(json!(summary).to_string()));
    }

    fn override_body(&self, body: Option<String>) {
        if let Some(attempt) = &self.0 {
            attempt.body_override.get_or_init(|| body);
        }
    }
}

impl KeyedAttempt {
    async fn select(&self, api: &Api, name: &str, current: Value) -> Result<Value, Problem> {
        let keep_first = |receipt: &mut RecordedRequest| {
            if receipt.answer.is_none() {
                receipt.selections.entry(name.to_owned()).or_insert_with(|| current.clone());
            }
        };
        let finished =
            || Problem::new(Code::Busy, "Another node has just finished this request. Retry to get its result.");
        self.key.update(api, &keep_first).await?.selections.remove(name).ok_or_else(finished)
    }
}
