//! The `Belfry-Warning` response header.

use std::convert::Infallible;

use axum::http::{HeaderName, HeaderValue};
use axum::response::{IntoResponseParts, ResponseParts};
use belfry_request::warnings::Warnings;

/// Adds one header line for each warning. A handler returns `(WarningHeaders(warnings), response)`.
pub struct WarningHeaders(pub Warnings);

impl IntoResponseParts for WarningHeaders {
    type Error = Infallible;

    fn into_response_parts(self, mut parts: ResponseParts) -> Result<ResponseParts, Infallible> {
        for warning in self.0.as_slice() {
            if let Ok(value) = HeaderValue::try_from(warning.to_string()) {
                parts.headers_mut().append(HeaderName::from_static("belfry-warning"), value);
            }
        }
        Ok(parts)
    }
}
