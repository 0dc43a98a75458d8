//! Reads a resource's id from the path.

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;

use crate::problem::Problem;
use crate::state::SharedApi;

/// Extracts an id from the path. A malformed id gets the same 404 as an unknown one.
pub struct Id<T>(pub T);

impl<T: std::str::FromStr> FromRequestParts<SharedApi> for Id<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let Path(text) = Path::<String>::from_request_parts(parts, api).await.map_err(|_| Problem::not_found())?;
        text.parse().map(Self).map_err(|_| Problem::not_found())
    }
}
