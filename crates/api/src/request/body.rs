//! Reads request bodies, with a deadline and a size limit that applies after decompression. Bodies are JSON, except for
//! forms that people post from pages.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderMap, header};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{Node, ParseJsonError, parse, parse_lenient};
use belfry_request::object::RequestObject;

pub use super::receive::BodyBytes;
use crate::problem::{Code, Problem};
use crate::state::Api;

/// Maximum size of a body, excluding attachments.
pub const MAX_BODY_BYTES: usize = 1024 * 1024;
/// Maximum size of a body with attachments. 10 MiB of attachments are 13.4 MiB in base64.
pub const MAX_BODY_WITH_ATTACHMENTS_BYTES: usize = 15 * 1024 * 1024;
/// Maximum size of a body that carries no notification content.
pub const MAX_SMALL_BODY_BYTES: usize = 64 * 1024;
/// Maximum size of a batch body.
pub const MAX_BATCH_BYTES: usize = 8 * 1024 * 1024;
/// A body larger than this is parsed and hashed on the blocking thread pool.
pub const OFFLOAD_THRESHOLD_BYTES: usize = 256 * 1024;

/// A fully read request body.
pub struct BufferedBody {
    pub bytes: Arc<BodyBytes>,
}

impl BufferedBody {
    /// Whether the body must be processed on the blocking thread pool.
    pub(crate) fn is_large(&self) -> bool {
        self.bytes.len() > OFFLOAD_THRESHOLD_BYTES
    }

    /// Adds the request's `reference` to its problem, unless the body is too large to be read again here.
    pub(crate) fn add_reference_to(&self, problem: Problem) -> Problem {
        let json = (!self.is_large()).then(|| parse_lenient(&self.bytes).ok()).flatten();
        Problem { reference: json.and_then(|json| json.member("reference")?.text()).map(Into::into), ..problem }
    }

    /// Parses the body as the request `R`, and converts it with `validate`; see [`RequestObject::parse_with`].
    ///
    /// # Errors
    /// 400, or 422 listing every invalid field.
    pub fn parse<'a, R: RequestObject<'a>, T>(
        &'a self,
        validate: impl FnOnce(R, &mut Problems) -> Option<T>,
    ) -> Result<T, Problem> {
        R::parse_with(&parse_json(&self.bytes)?, validate).map_err(Problem::invalid)
    }
}

/// A JSON body that may be missing, and then counts as an empty object.
pub struct OptionalBody(Option<BufferedBody>);

impl OptionalBody {
    /// # Errors
    /// 400.
    pub fn json(&self) -> Result<Node<'_>, Problem> {
        parse_json(self.0.as_ref().map_or(b"{}".as_slice(), |body| &body.bytes[..]))
    }

    /// # Errors
    /// As [`BufferedBody::parse`].
    pub fn parse<'a, R: RequestObject<'a>, T>(
        &'a self,
        validate: impl FnOnce(R, &mut Problems) -> Option<T>,
    ) -> Result<T, Problem> {
        R::parse_with(&self.json()?, validate).map_err(Problem::invalid)
    }
}

impl Api {
    /// Reads a JSON body of at most `max_bytes`.
    ///
    /// # Errors
    /// 400, 408, 413, 415 or 503.
    pub async fn json_body(&self, request: Request, max_bytes: usize) -> Result<BufferedBody, Problem> {
        if !is_json(request.headers()) {
            return Err(Problem::new(
                Code::UnsupportedMediaType,
                "Send the body with `Content-Type: application/json`.",
            ));
        }
        self.text_body(request, max_bytes).await
    }

    /// Reads an optional JSON body. An empty body counts as an empty object, whatever its content type.
    ///
    /// # Errors
    /// 400, 408, 413, 415 or 503.
    pub async fn optional_json_body(&self, request: Request, max_bytes: usize) -> Result<OptionalBody, Problem> {
        let has_json_type = is_json(request.headers());
        let body = self.text_body(request, max_bytes).await?;
        if body.bytes.is_empty() {
            return Ok(OptionalBody(None));
        }
        if !has_json_type {
            return Err(Problem::new(
                Code::UnsupportedMediaType,
                "Send the body with `Content-Type: application/json`.",
            ));
        }
        Ok(OptionalBody(Some(body)))
    }

    /// Reads a small request, and converts it with `validate`. A missing body counts as an empty object.
    ///
    /// # Errors
    /// 400, 408, 413, 415 or 503; or 422 listing every invalid field.
    pub async fn parse_fields<R: for<'a> RequestObject<'a>, T>(
        &self,
        request: Request,
        validate: impl FnOnce(R, &mut Problems) -> Option<T> + Send,
    ) -> Result<T, Problem> {
        self.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?.parse(validate)
    }

    /// Reads a body of any content type, of at most `max_bytes`.
    ///
    /// # Errors
    /// 400, 408, 413 or 503.
    pub async fn any_body(&self, request: Request, max_bytes: usize) -> Result<BufferedBody, Problem> {
        Ok(BufferedBody { bytes: Arc::new(self.receive_body(request, max_bytes).await?) })
    }

    async fn text_body(&self, request: Request, max_bytes: usize) -> Result<BufferedBody, Problem> {
        Ok(BufferedBody { bytes: Arc::new(self.receive_body(request, max_bytes).await?.into_utf8(max_bytes)?) })
    }
}

/// Parses bytes as JSON.
///
/// # Errors
/// 400.
pub fn parse_json(bytes: &[u8]) -> Result<Node<'_>, Problem> {
    parse(bytes).map_err(json_problem)
}

pub(crate) fn json_problem(error: ParseJsonError) -> Problem {
    match error {
        ParseJsonError::Syntax { detail } => Problem::new(Code::InvalidJson, format!("The body is {detail}.")),
        ParseJsonError::TooDeep { pointer } => Problem::new(Code::InvalidJson, "The body is nested too deeply.")
            .with_errors(vec![FieldProblem::new(pointer, "must not be nested deeper than 32 levels")]),
        ParseJsonError::Duplicates { pointers } => {
            Problem::new(Code::InvalidJson, "An object contains a duplicate key.").with_errors(
                pointers.into_iter().map(|pointer| FieldProblem::new(pointer, "appears more than once")).collect(),
            )
        }
    }
}

/// Parses a notification request, after checking its size limit: 1 MiB without its attachments, 15 MiB with them.
///
/// # Errors
/// 400 or 413.
pub fn parse_notification(bytes: &[u8]) -> Result<Node<'_>, Problem> {
    parse_with_attachments(bytes, "content.attachments")
}

/// Like [`parse_notification`], for a request whose attachments are at the dotted `path`.
pub(crate) fn parse_with_attachments<'a>(bytes: &'a [u8], path: &str) -> Result<Node<'a>, Problem> {
    if bytes.len() > MAX_BODY_BYTES {
        // Measure the attachments with a syntax-only parse, which allocates no memory, before building the full tree.
        let request = parse_lenient(bytes).map_err(json_problem)?;
        let attachments = path.split('.').try_fold(request, |parent, name| parent.member(name));
        if bytes.len() - attachments.map_or(0, |attachments| attachments.as_str().len()) > MAX_BODY_BYTES {
            let detail =
                format!("Apart from {path}, the body must be at most {MAX_BODY_BYTES} bytes after decompression.");
            return Err(Problem::new(Code::BodyTooLarge, detail));
        }
    }
    parse_json(bytes)
}

pub(crate) fn is_json(headers: &HeaderMap) -> bool {
    let mut content_types = headers.get_all(header::CONTENT_TYPE).iter();
    let (Some(content_type), None) = (content_types.next(), content_types.next()) else { return false };
    let Ok(content_type) = content_type.to_str() else { return false };
    let mut parts = content_type.split(';').map(str::trim);
    let media_type = parts.next().unwrap_or_default();
    let is_utf8 = parts.filter_map(|part| part.split_once('=')).all(|(name, value)| {
        !name.eq_ignore_ascii_case("charset") || value.trim_matches('"').eq_ignore_ascii_case("utf-8")
    });
    ["application/json", "application/merge-patch+json"].iter().any(|name| media_type.eq_ignore_ascii_case(name))
        && is_utf8
}
