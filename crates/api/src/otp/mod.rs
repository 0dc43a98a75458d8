//! Login code endpoints. No response ever contains a code.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use belfry_accept::plan::{Arrival, derive_notification_id};
use belfry_domain::login_code::{CodeCheckResponse, CodeRequestError, CodeVerdict};
use belfry_domain::timeline::EntryPoint;
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use belfry_service::otp::{CodeHolder, NewCode, binding_text, scope_part};
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::{BodyProblems, CodeProblems, closed_sets};
use crate::notifications::into_response_body;
use crate::notifications::view::Taken;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin, CanReadOrSend, CanSend};
use crate::request::body::{MAX_SMALL_BODY_BYTES, parse_json};
use crate::request::headers::{KeyHeader, idempotency_key, mark_replayed, traceparent};
use crate::state::SharedApi;
use crate::warnings::WarningHeaders;

#[derive(Serialize, ToSchema)]
pub struct CodeSent {
    /// When the code expires. Absent once the notification's record has been deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, required = false, nullable = false)]
    pub expires_at: Option<String>,
    pub notification: Taken,
}

request! {
    struct CodeCheck {
        recipient: Option<String> = scope_part().example("ann"),
        purpose: Option<String> = scope_part().example("login"),
        /// The code as the user typed it. Spaces and hyphens are ignored.
        code: Option<String> = text(64).required(),
        /// The text that the code was requested with, if any. Build it from what you are about to carry out.
        binding: Option<String> = binding_text(),
    }
}

#[derive(Serialize, ToSchema)]
pub struct CodeChecked {
    pub valid: bool,
    #[schema(value_type = closed_sets::CodeReason)]
    pub reason: CodeVerdict,
    pub tries_left: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, required = false, nullable = false)]
    pub locked_until: Option<String>,
}

/// Send a login code
///
/// Sends the current code with the same `binding` again if at least a third of its lifetime remains, otherwise a new code.
/// A request with a new idempotency key sends a message; repeating a key sends nothing. The body may be at most 64 KiB.
#[utoipa::path(
    post,
    path = "/v1/codes",
    tag = "codes",
    operation_id = "send_code",
    params(KeyHeader),
    request_body = NewCode,
    responses(
        (
            status = 202,
            description = "The code's notification is stored durably, by this request or an earlier one.",
            body = CodeSent
        ),
        CodeProblems
    ),
    security(("key" = []))
)]
pub async fn send(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Response, Problem> {
    let (caller, headers) = (&auth.caller, request.headers());
    let arrival = Arrival { key: idempotency_key(headers)?, via: EntryPoint::Http, traceparent: traceparent(headers) };
    let body = api.json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let result = api.call_store("code", api.features.otp.send(caller, &arrival, &parse_json(&body.bytes)?)).await?;
    let result = result.map_err(|error| code_request_problem(&api, error)).and_then(into_response_body);
    let (notification, replayed) = result.map_err(|problem| body.add_reference_to(problem))?;
    let record = api
        .call_store(
            "read",
            api.deps.deliveries.read(&caller.owner(), derive_notification_id(caller, &arrival.key, None)),
        )
        .await;
    // For a duplicate request, ignore a failed read: the record may have moved to a history store that is down.
    let record =
        if replayed && api.deps.deliveries.live_store().is_some() { record.unwrap_or_default() } else { record? };
    let expires_at = record.map(|record| rfc3339(record.notification.expires_at));
    let warnings = WarningHeaders::of([&notification]);
    Ok(with_replay_header((StatusCode::ACCEPTED, warnings, Json(CodeSent { expires_at, notification })), replayed))
}

pub fn code_request_problem(api: &SharedApi, error: CodeRequestError) -> Problem {
    let (code, cause, until) = match error {
        CodeRequestError::RateLimited(until) => (Code::TooManyCodes, "Too many codes were requested", until),
        CodeRequestError::Locked(until) => (Code::CodesLocked, "Too many incorrect codes were entered", until),
    };
    let detail = format!("{cause} for this recipient and purpose. No code can be sent before {}.", rfc3339(until));
    Problem { retry_after_secs: until.since(api.deps.clock.now()).as_secs() + 1, ..Problem::new(code, detail) }
}

fn with_replay_header(body: impl IntoResponse, replayed: bool) -> Response {
    let mut response = body.into_response();
    if replayed {
        mark_replayed(&mut response);
    }
    response
}

/// Check a login code
///
/// A correct code is consumed; a wrong code uses up one try. Generate a new idempotency key each time a user submits a
/// code: for ten minutes, the same key returns the same response, including `valid`.
#[utoipa::path(
    post,
    path = "/v1/codes/check",
    tag = "codes",
    operation_id = "check_code",
    params(KeyHeader),
    request_body = CodeCheck,
    responses(
        (
            status = 200,
            description = "The result of the check. `valid` indicates whether the code was accepted.",
            body = CodeChecked
        ),
        CodeProblems
    ),
    security(("key" = []))
)]
pub async fn check(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let (code_scope, submitted_code, binding) = api
        .parse_fields(request, |CodeCheck { recipient, purpose, code, binding }, _| {
            Some((CodeHolder { recipient, purpose }.into_scope()?, code?, binding))
        })
        .await?;
    api.check_recipient_region(&auth.caller, &code_scope.recipient)?;
    let check = api.features.otp.check(&auth.caller, &key, &code_scope, binding.as_deref(), &submitted_code);
    let (outcome, replayed) = match api.call_store("code", check).await? {
        CodeCheckResponse::First(check_result) => (check_result, false),
        CodeCheckResponse::Duplicate(check_result) => (check_result, true),
        CodeCheckResponse::KeyReused => {
            return Err(Problem::new(
                Code::KeyReused,
                "This idempotency key was already used to check a different code or binding.",
            ));
        }
    };
    let (valid, locked_until) = (outcome.verdict == CodeVerdict::Ok, outcome.locked_until.map(rfc3339));
    Ok(with_replay_header(
        Json(CodeChecked { valid, reason: outcome.verdict, tries_left: outcome.tries_left, locked_until }),
        replayed,
    ))
}

#[derive(Serialize, ToSchema)]
pub struct CodeStatus {
    /// When the newest code expires. Absent if there is no valid code.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub valid_until: Option<String>,
    pub tries_left: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub locked_until: Option<String>,
    /// Further requests for a code are rejected until this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub capped_until: Option<String>,
}

/// Get a recipient's login code status
///
/// Shows why a recipient's codes do not work. Changes nothing.
#[utoipa::path(
    post,
    path = "/v1/codes/status",
    tag = "codes",
    operation_id = "codes_status",
    request_body = CodeHolder,
    responses(
        (status = 200, description = "The recipient's current login code status.", body = CodeStatus),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn read_status(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    request: Request,
) -> Result<Json<CodeStatus>, Problem> {
    let code_scope = api.parse_fields(request, |holder: CodeHolder, _| holder.into_scope()).await?;
    api.check_recipient_region(&auth.caller, &code_scope.recipient)?;
    let code_status = api.call_store("code", api.features.otp.status(&auth.caller, &code_scope)).await?;
    let [valid_until, locked_until, capped_until] =
        [code_status.valid_until, code_status.locked_until, code_status.capped_until].map(|at| at.map(rfc3339));
    Ok(Json(CodeStatus { valid_until, tries_left: code_status.tries_left, locked_until, capped_until }))
}

/// Reset a recipient's code tries and request limit
///
/// Requires a key with `admin`. Codes that were invalidated by a lockout stay invalid.
#[utoipa::path(
    post,
    path = "/v1/codes/unlock",
    tag = "codes",
    operation_id = "codes_unlock",
    request_body = CodeHolder,
    responses((status = 204, description = "The recipient can request a code again."), BodyProblems),
    security(("key" = []))
)]
pub async fn unlock(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<StatusCode, Problem> {
    let code_scope = api.parse_fields(request, |holder: CodeHolder, _| holder.into_scope()).await?;
    api.check_recipient_region(&auth.caller, &code_scope.recipient)?;
    api.call_store("code", api.features.otp.unlock(&auth.caller, &code_scope)).await?;
    Ok(StatusCode::NO_CONTENT)
}
