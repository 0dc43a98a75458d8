//! API errors as RFC 9457 problems. Every code is a stable identifier with a documented meaning. A problem never quotes
//! a value from the request.

use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use belfry_accept::regions::find_home_region;
use belfry_accept::unreadable;
use belfry_core::policy::regions::HomeRegion;
use belfry_request::fields::{FieldProblem, MAX_REPORTED_PROBLEMS, ProblemKind};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

macro_rules! codes {
    ($($(#[doc = $doc:literal])+ $variant:ident = $name:literal, $status:ident, $title:literal;)+) => {
        /// A stable identifier for a kind of problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code { $($(#[doc = $doc])+ $variant),+ }

        impl Code {
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            #[must_use]
            pub const fn name(self) -> &'static str { match self { $(Self::$variant => $name),+ } }

            #[must_use]
            pub const fn status(self) -> StatusCode { match self { $(Self::$variant => StatusCode::$status),+ } }

            #[must_use]
            pub const fn title(self) -> &'static str { match self { $(Self::$variant => $title),+ } }

            /// Returns what the problem means and what to do about it, for the documentation.
            #[must_use]
            pub const fn description(self) -> &'static str { match self { $(Self::$variant => concat!($($doc),+)),+ } }
        }
    };
}

codes! {
    /// The body is not valid UTF-8 JSON, is nested deeper than 32 levels, or has a duplicate key in an object.
    /// Duplicate keys are listed in `errors`.
    InvalidJson = "invalid_json", BAD_REQUEST, "The body is not valid JSON";
    /// The body could not be read: it was cut off, or could not be decoded with its Content-Encoding.
    BadBody = "bad_body", BAD_REQUEST, "The body could not be read";
    /// This request needs an Idempotency-Key header, so that duplicates can be recognised.
    MissingIdempotencyKey = "missing_idempotency_key", BAD_REQUEST, "Idempotency-Key is missing";
    /// The Idempotency-Key is invalid. It must be 1 to 255 visible ASCII characters, bare or as a quoted string, and be
    /// sent once.
    BadIdempotencyKey = "bad_idempotency_key", BAD_REQUEST, "Idempotency-Key is invalid";
    /// A query parameter is unknown, repeated or has an invalid value; `errors` names it.
    BadParameter = "bad_parameter", BAD_REQUEST, "A query parameter is invalid";
    /// There is no valid key in the Authorization header (`Authorization: Bearer blf_…`).
    Unauthenticated = "unauthenticated", UNAUTHORIZED, "A valid API key is required";
    /// The key is valid, but lacks the permission or is restricted in the way that `detail` names.
    Forbidden = "forbidden", FORBIDDEN, "Permission denied";
    /// A callback does not have a valid signature from the provider that it names.
    Unverified = "unverified", FORBIDDEN, "The callback could not be verified";
    /// The resource does not exist, or belongs to another tenant or environment. The two cases are indistinguishable.
    NotFound = "not_found", NOT_FOUND, "Not found";
    /// The path exists but does not support this method; the Allow header lists the supported methods.
    MethodNotAllowed = "method_not_allowed", METHOD_NOT_ALLOWED, "Method not allowed";
    /// The Accept header allows neither `application/json` nor `application/problem+json`.
    NotAcceptable = "not_acceptable", NOT_ACCEPTABLE, "Only JSON responses are available";
    /// The body did not arrive in time.
    RequestTimeout = "request_timeout", REQUEST_TIMEOUT, "Timed out reading the body";
    /// The current state of the delivery or broadcast does not allow this action; `detail` names the state. For
    /// example, a delivery that is waiting or being sent cannot be redriven or sent again.
    InvalidState = "not_in_this_state", CONFLICT, "Not allowed in the current state";
    /// Another send has been started in the meantime; `detail` gives the current send number. Read the delivery again
    /// before deciding.
    SendNumberConflict = "send_moved", CONFLICT, "The delivery's send number has changed";
    /// `restored_at` does not match the current post-restore hold, which `detail` identifies. Read the hold again
    /// before deciding.
    RestoreHoldConflict = "hold_moved", CONFLICT, "A different hold is in effect";
    /// The message cannot be sent again: its content is no longer stored, or it is a login code, which has to be
    /// requested again.
    ContentPurged = "content_purged", CONFLICT, "The content is no longer available";
    /// The recipient has the maximum number of devices; remove one that is no longer in use.
    TooManyDevices = "too_many_devices", CONFLICT, "Too many devices";
    /// The address has the maximum number of suppressions; remove some, or suppress all categories at once.
    TooManySuppressions = "too_many_suppressions", CONFLICT, "Too many suppressions";
    /// The maximum number of pauses has been reached; lift some, or use one broader pause.
    TooManyPauses = "too_many_pauses", CONFLICT, "Too many pauses";
    /// The maximum number of schedules has been reached; remove some.
    TooManySchedules = "too_many_schedules", CONFLICT, "Too many schedules";
    /// The maximum number of workflows has been reached; delete some.
    TooManyWorkflows = "too_many_workflows", CONFLICT, "Too many workflows";
    /// The maximum number of broadcasts has been reached and none has finished; abort some.
    TooManyBroadcasts = "too_many_broadcasts", CONFLICT, "Too many broadcasts";
    /// The maximum number of stored templates has been reached; delete some with `purge=true`.
    TooManyTemplates = "too_many_templates", CONFLICT, "Too many templates";
    /// Someone else changed the resource: its version does not match `expected`, or an unfinished request with the same
    /// Idempotency-Key is older than the change. Nothing was done. Read the resource again before deciding.
    VersionConflict = "version_conflict", CONFLICT, "The version has changed";
    /// `If-Match` or `If-None-Match` does not hold, because someone else changed the resource. Nothing was done. Read it
    /// again, and apply your change to the result.
    PreconditionFailed = "precondition_failed", PRECONDITION_FAILED, "The resource has changed";
    /// The body is larger than allowed, counted after decompression.
    BodyTooLarge = "body_too_large", PAYLOAD_TOO_LARGE, "The body is too large";
    /// The Content-Type is not `application/json`.
    UnsupportedMediaType = "unsupported_media_type", UNSUPPORTED_MEDIA_TYPE, "The body must be JSON";
    /// The Content-Type of an audience is not that of a table, a workbook or JSON.
    UnsupportedAudience = "unsupported_audience", UNSUPPORTED_MEDIA_TYPE, "The audience must be CSV, JSON or a workbook";
    /// The Content-Encoding is neither `gzip` nor `br`.
    UnsupportedEncoding = "unsupported_encoding", UNSUPPORTED_MEDIA_TYPE, "The body's encoding is not supported";
    /// The tenant or recipient belongs to another region, and nothing was done here. `region` names that region and
    /// `home` is its base URL. Send the same request, with the same keys, to the URL in the Location header.
    Misdirected = "misdirected", MISDIRECTED_REQUEST, "The request belongs to another region";
    /// One or more fields are invalid; `errors` lists all of them.
    Invalid = "invalid", UNPROCESSABLE_ENTITY, "The request is not valid";
    /// The idempotency key or `unique` value was already used with a different request. `detail` says which of the two,
    /// and `errors` lists the differing fields if the original's record is still stored. A new intent needs a new key.
    /// For an action on a delivery: the key was used for another action or with another body, and nothing was done.
    KeyReused = "key_reused", UNPROCESSABLE_ENTITY, "The idempotency key or `unique` value was used for a different request";
    /// `intent_at` is older than the deduplication window, so it is no longer possible to tell whether the request is a
    /// duplicate. It is not accepted.
    OutsideDedupWindow = "too_old_to_know", UNPROCESSABLE_ENTITY, "Too old to check for duplicates";
    /// Some of the request's destinations were rejected and the others were accepted; `errors` lists the rejected ones
    /// by position.
    PartlyRefused = "partly_refused", FAILED_DEPENDENCY, "Some destinations were rejected";
    /// The API key exceeded the rate limit `[http.rate_limit]`, as counted by this node; each batch item counts as a
    /// call. Nothing was done. Retry with the same Idempotency-Key after Retry-After.
    RateLimited = "rate_limited", TOO_MANY_REQUESTS, "Too many requests";
    /// The `[codes]` limit on login codes per recipient and purpose has been reached. Codes already sent
    /// stay valid. Request again after Retry-After.
    TooManyCodes = "too_many_codes", TOO_MANY_REQUESTS, "Too many codes";
    /// Too many wrong login codes were tried for this recipient and purpose; no code is sent before Retry-After.
    CodesLocked = "codes_locked", TOO_MANY_REQUESTS, "Codes are locked";
    /// An unexpected error occurred and was logged.
    Internal = "internal", INTERNAL_SERVER_ERROR, "Internal error";
    /// The store is unavailable or too slow. The request is not known to have taken effect. Retry with the same
    /// Idempotency-Key after Retry-After.
    StoreUnavailable = "store_unavailable", SERVICE_UNAVAILABLE, "The store is unavailable";
    /// Request bodies in flight have used up `http.body_memory_mib`, too many streams are open, or Slack is
    /// unavailable. Send the request again after Retry-After.
    Busy = "busy", SERVICE_UNAVAILABLE, "The server is busy";
}

/// An API error. The outermost middleware writes its response body, because the body includes the request's path.
#[derive(Clone, Debug)]
pub struct Problem {
    pub code: Code,
    pub detail: String,
    pub errors: Vec<FieldProblem>,
    /// Seconds until the same request may succeed, for retryable problems.
    pub retry_after_secs: u64,
    /// The correct region, for a misdirected request.
    pub home_region: Option<Box<HomeRegion>>,
    /// The request's `reference`, by which the dashboard finds the rejection. No response shows it.
    pub reference: Option<Box<str>>,
}

/// A response's extension with the problems of a batch's items, each after its key.
#[derive(Clone, Default)]
pub(crate) struct RejectedItems(pub Vec<(String, Problem)>);

impl Problem {
    pub fn new(code: Code, detail: impl Into<String>) -> Self {
        Self {
            code,
            detail: detail.into(),
            errors: Vec::new(),
            retry_after_secs: 1,
            home_region: None,
            reference: None,
        }
    }

    #[must_use]
    pub fn with_errors(mut self, errors: Vec<FieldProblem>) -> Self {
        self.errors = errors;
        self
    }

    /// Builds the problem for invalid fields. Returns `misdirected` instead if one of the errors says that the request
    /// belongs to another region, and `forbidden` if it is outside the key's limits.
    #[must_use]
    pub fn invalid(errors: Vec<FieldProblem>) -> Self {
        if let Some(home) = find_home_region(&errors) {
            return Self::misdirected(home.clone());
        }
        if let Some(error) = errors.iter().find(|error| error.kind == Some(ProblemKind::Forbidden)) {
            let reason = format!("{} {}", error.pointer, error.detail);
            return Self::new(Code::Forbidden, format!("The API key is restricted: {}.", reason.trim_start()));
        }
        if let Some(subject) = unreadable::subject(&errors) {
            return Self::new(Code::StoreUnavailable, format!("The {subject} cannot be read. Retry the request."))
                .with_errors(errors);
        }
        let detail = match errors.len() {
            1 => "1 field is invalid.".to_owned(),
            count @ MAX_REPORTED_PROBLEMS.. => format!("At least {count} fields are invalid; no more are listed."),
            count => format!("{count} fields are invalid."),
        };
        Self::new(Code::Invalid, detail).with_errors(errors)
    }

    #[must_use]
    pub fn not_found() -> Self {
        Self::new(Code::NotFound, "The resource does not exist or is not visible to this API key.")
    }

    /// Builds the response body. `docs_url` is the URL of the problem documentation.
    #[must_use]
    pub fn to_body(&self, docs_url: &str, instance: &str) -> ProblemBody {
        ProblemBody {
            r#type: format!("{docs_url}#{}", self.code.name()),
            title: self.code.title().into(),
            status: self.code.status().as_u16(),
            detail: self.detail.clone(),
            instance: instance.into(),
            code: self.code.name().into(),
            region: self.home_region.as_ref().map(|home| home.region.clone()),
            home: self.home_region.as_ref().map(|home| home.url.clone()),
            errors: self
                .errors
                .iter()
                .map(|error| ErrorBody {
                    pointer: error.pointer.clone(),
                    detail: error.detail.clone(),
                    file: error.position.as_ref().map(|position| position.file.clone()),
                    line: error.position.as_ref().map(|position| position.line),
                    column: error.position.as_ref().map(|position| position.column),
                    missing_variable: error.missing_variable.as_deref().map(Into::into),
                    code: error.kind.and_then(ProblemKind::code).map(Into::into),
                })
                .collect(),
        }
    }

    fn extra_header(&self) -> Option<(HeaderName, HeaderValue)> {
        match self.code {
            Code::StoreUnavailable | Code::Busy | Code::RateLimited | Code::TooManyCodes | Code::CodesLocked => {
                Some((header::RETRY_AFTER, HeaderValue::from(self.retry_after_secs)))
            }
            Code::Unauthenticated => {
                Some((header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"belfry\"")))
            }
            Code::UnsupportedMediaType => Some((header::ACCEPT, HeaderValue::from_static("application/json"))),
            Code::UnsupportedEncoding => Some((header::ACCEPT_ENCODING, HeaderValue::from_static("gzip, br"))),
            _ => None,
        }
    }
}

impl From<FieldProblem> for Problem {
    fn from(error: FieldProblem) -> Self {
        Self::invalid(vec![error])
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = self.code.status().into_response();
        if let Some((name, value)) = self.extra_header() {
            response.headers_mut().insert(name, value);
        }
        response.extensions_mut().insert(self);
        response
    }
}

/// An error response in RFC 9457 format.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = Problem)]
pub struct ProblemBody {
    /// URL of the documentation for this kind of problem.
    pub r#type: String,
    pub title: String,
    #[schema(minimum = 400, maximum = 599)]
    pub status: u16,
    pub detail: String,
    /// The request's path.
    pub instance: String,
    /// A stable identifier for the kind of problem.
    pub code: String,
    /// For `misdirected`: the region that the request belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub region: Option<String>,
    /// For `misdirected`: the base URL of that region.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub home: Option<String>,
    /// All invalid fields.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub errors: Vec<ErrorBody>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = FieldProblem)]
pub struct ErrorBody {
    /// JSON pointer into the request; `/query/<name>` for a query parameter, `/path/<name>` for a part of the path.
    pub pointer: String,
    pub detail: String,
    /// For an error in a template: the file's path.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub file: Option<String>,
    /// The 1-based line in `file`; 0 if unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub line: Option<usize>,
    /// The 1-based column in `line`; 0 if unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub column: Option<usize>,
    /// The variable that a template or an expression reads and the data lacks, such as `order.id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub missing_variable: Option<String>,
    /// `header_not_found` if no row of an uploaded table names a known column, `invalid_encoding` if it has bytes that
    /// are not valid in its encoding, or `no_provider` if no channel of the request has a provider.
    /// More codes may be added.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub code: Option<String>,
}
