//! Conditional writes (RFC 9110, 13.1), for callers that read a resource, change a part and write it back.

use axum::Json;
use axum::http::{HeaderMap, HeaderName, header};
use belfry_domain::{KeyKind, derive_key};
use serde::Serialize;
use utoipa::IntoParams;

use crate::problem::{Code, Problem};

/// A response with an `ETag`.
pub(crate) type Tagged<V> = ([(HeaderName, String); 1], Json<V>);

#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
pub(crate) struct Precondition {
    /// The `ETag` of a GET. Nothing is written if the resource has changed since.
    #[param(rename = "If-Match", nullable = false)]
    if_match: Option<String>,
    /// With `*`, nothing is written if the resource exists.
    #[param(rename = "If-None-Match", nullable = false)]
    if_none_match: Option<String>,
}

impl Precondition {
    pub fn from_headers(headers: &HeaderMap) -> Self {
        let read = |name| {
            let lines = Vec::from_iter(headers.get_all(name).iter().map(|line| line.to_str().unwrap_or_default()));
            (!lines.is_empty()).then(|| lines.join(","))
        };
        Self { if_match: read(header::IF_MATCH), if_none_match: read(header::IF_NONE_MATCH) }
    }

    /// Whether `new` may replace `stored`. A write that has already happened is allowed, so that it can be retried.
    pub fn allows<T: Serialize>(&self, stored: Option<&T>, new: &T) -> bool {
        let Some(stored_tag) = stored.map(entity_tag) else { return self.if_match.is_none() };
        // A proxy that compresses responses marks their tags as weak.
        let matches =
            |list: &str| list.split(',').any(|tag| ["*", &stored_tag].contains(&tag.trim().trim_start_matches("W/")));
        let is_met =
            self.if_match.as_deref().is_none_or(matches) && !self.if_none_match.as_deref().is_some_and(matches);
        is_met || stored_tag == entity_tag(new)
    }

    pub fn failure() -> Problem {
        Problem::new(
            Code::PreconditionFailed,
            "Someone else has changed the resource since it was read. Read it again.",
        )
    }
}

pub(crate) fn etag_header(stored: &impl Serialize) -> [(HeaderName, String); 1] {
    [(header::ETAG, entity_tag(stored))]
}

pub(crate) fn entity_tag<T: Serialize>(stored: &T) -> String {
    format!("\"{}\"", derive_key(KeyKind::Document, &[b"etag", &serde_json::to_vec(stored).unwrap_or_default()]))
}
