//! Error types, grouped by how the caller should handle them.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;

use crate::Accepted;

/// A client error. No variant contains an API key, a recipient address or a message body.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An argument is invalid. Nothing was sent.
    #[error("{0}")]
    Usage(String),
    /// The server, or a proxy in front of it, rejected the request. After retries, this is the last response.
    #[error("{0}")]
    Refused(Box<Problem>),
    /// No response was received. The request may have been accepted: send it again under the same key.
    #[error("no response; the request may have been accepted, so retry it with the same idempotency key")]
    NoAnswer(#[source] Arc<reqwest::Error>),
    /// The response could not be parsed. The request may have been accepted: send it again under the same key.
    #[error("invalid response: {0}")]
    Unreadable(String),
    /// A redirect to another region was not followed: `home` is that region's URL and `why` the reason. Nothing was
    /// accepted.
    #[error("the request belongs to {home}, {why}")]
    NotFollowed { home: String, why: &'static str },
    /// Some items of a batch failed. It holds each item's result, in their order. The others were accepted, and it is safe
    /// to send all of them again.
    #[error("{}", describe_batch(.0))]
    BatchFailed(Vec<Result<Accepted, Self>>),
    /// An error from a [`SendStore`](crate::SendStore).
    #[error("the store of pending sends failed")]
    Store(#[source] Arc<std::io::Error>),
    /// The send store failed and the pending send could not be removed from it, so [`resume`](crate::Sender::resume)
    /// may still send it. Retry only with [`send_as`](crate::Sender::send_as) under `key`, which either sends the
    /// intent or refuses because it is already stored.
    #[error("the store of pending sends failed but may have saved the entry; retry only with the key {key}")]
    MaybeKept {
        key: String,
        #[source]
        source: Arc<std::io::Error>,
    },
    /// A wait for `what` timed out after the duration `within`. Returned by the test helpers, such as the outbox
    /// mailbox.
    #[error("timed out after {within:?} waiting for {what}")]
    NotInTime { what: &'static str, within: Duration },
}

fn describe_batch(results: &[Result<Accepted, Error>]) -> String {
    let errors = Vec::from_iter(results.iter().filter_map(|result| result.as_ref().err()));
    let first = errors.first().map(ToString::to_string).unwrap_or_default();
    format!("{} of {} notifications in a batch failed; the first: {first}", errors.len(), results.len())
}

impl Error {
    /// Returns the server's problem details, if the request was rejected.
    #[must_use]
    pub fn problem(&self) -> Option<&Problem> {
        if let Self::Refused(problem) = self { Some(problem) } else { None }
    }

    /// The problem's `code`, such as `key_reused`.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        self.problem().map(|problem| problem.code.as_str())
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        Self::Refused(Box::new(problem))
    }
}

impl From<reqwest::Error> for Error {
    fn from(error: reqwest::Error) -> Self {
        // Strip the URL: its query may contain a recipient address.
        Self::NoAnswer(Arc::new(error.without_url()))
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::Store(Arc::new(error))
    }
}

/// Problem details (RFC 9457). If the response did not come from Belfry, only `status` and `retry_after` are set.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
#[non_exhaustive]
pub struct Problem {
    pub status: u16,
    /// A machine-readable error code to match on.
    pub code: String,
    pub title: String,
    pub detail: String,
    pub errors: Vec<FieldProblem>,
    /// For `misdirected`: the region that the request belongs to. `home` is that region's URL.
    pub region: Option<String>,
    pub home: Option<String>,
    #[serde(skip)]
    pub retry_after: Option<Duration>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct FieldProblem {
    pub pointer: String,
    pub detail: String,
}

impl Problem {
    /// Returns the URL of the region that a misdirected request belongs to.
    pub(crate) fn redirect_target(&self) -> Option<&str> {
        self.home.as_deref().filter(|_| self.status == 421 && self.code == "misdirected")
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.code.is_empty() {
            return write!(formatter, "status {} from a server or proxy other than Belfry", self.status);
        }
        write!(formatter, "{} {}: {}", self.status, self.code, self.detail)?;
        self.errors
            .iter()
            .try_for_each(|field_error| write!(formatter, "; {}: {}", field_error.pointer, field_error.detail))
    }
}
