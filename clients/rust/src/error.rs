//! Errors, by what the caller does about them.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;

/// None holds an API key, an address or a body.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An argument cannot be used. Nothing was sent.
    #[error("{0}")]
    Usage(String),
    /// The server, or a proxy before it, said no; to the last attempt, where there were several.
    #[error("{0}")]
    Refused(Box<Problem>),
    /// It may have been accepted: send it again under the same key.
    #[error("no answer; the request may have been taken, so repeat it under the same key")]
    NoAnswer(#[source] Arc<reqwest::Error>),
    /// The same holds here.
    #[error("the answer is not Belfry's: {0}")]
    Unreadable(String),
    /// It belongs to a region that the client did not go to. Nothing was accepted.
    #[error("it belongs to {home}, {why}")]
    NotFollowed { home: String, why: &'static str },
    /// Of a [`SendStore`](crate::SendStore).
    #[error("the store of pending sends failed")]
    Store(#[source] Arc<std::io::Error>),
    /// The store failed and could not be made to forget it: [`resume`](crate::Sender::resume) may yet send it. Repeat
    /// it only by [`send_as`](crate::Sender::send_as) under `key`, which sends it or refuses because it was kept.
    #[error("the store of pending sends failed, and may have kept it; repeat it under no key but {key}")]
    MaybeKept {
        key: String,
        #[source]
        source: Arc<std::io::Error>,
    },
    /// What a test waited for did not happen.
    #[error("not within {within:?}: {what}")]
    NotInTime { what: &'static str, within: Duration },
}

impl Error {
    /// What the server said, if it said anything.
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
        // A query may hold an address.
        Self::NoAnswer(Arc::new(error.without_url()))
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::Store(Arc::new(error))
    }
}

/// RFC 9457. Of an answer that is not Belfry's own it has only `status` and `retry_after`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
#[non_exhaustive]
pub struct Problem {
    pub status: u16,
    /// To branch on.
    pub code: String,
    pub title: String,
    pub detail: String,
    pub errors: Vec<FieldProblem>,
    /// With `misdirected`: the region that it belongs to, and that region's address.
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
    /// Where the request belongs instead.
    pub(crate) fn elsewhere(&self) -> Option<&str> {
        self.home.as_deref().filter(|_| self.status == 421 && self.code == "misdirected")
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.code.is_empty() {
            return write!(out, "status {}, not from Belfry itself", self.status);
        }
        write!(out, "{} {}: {}", self.status, self.code, self.detail)?;
        self.errors.iter().try_for_each(|one| write!(out, "; {}: {}", one.pointer, one.detail))
    }
}
