//! Interprets the response of a token endpoint (RFC 6749, 5). No I/O.

use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_domain::outcome::{Outcome, Reason, ReasonCode, ThrottleScope};
use http::HeaderMap;
use http::header::DATE;
use secrecy::{ExposeSecret as _, SecretString};
use serde::Deserialize;
use serde_json::Value;

use crate::https::HttpsResponse;
use crate::https::retry_after::parse_retry_after;

/// The error codes that may be reported (RFC 6749, 5.2). Any other text may quote the request.
const ERROR_CODES: [&str; 7] = [
    "invalid_client",
    "invalid_grant",
    "invalid_request",
    "invalid_scope",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_grant_type",
];
/// Token lifetime if the response omits it (RFC 6749, 5.1); the lifetime that Google and Microsoft use.
const DEFAULT_LIFETIME_SECS: u64 = 3600;
const MAX_LIFETIME_SECS: u64 = 24 * 3600;
/// Delay for other messages after the credentials were rejected, unless the circuit breaker sets its own.
const AUTH_FAILURE_DELAY: Duration = Duration::from_secs(60);
/// Maximum tolerated clock skew. A clock that is off by more is not being synchronised.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(60);

pub(super) struct GrantedToken {
    pub token: SecretString,
    pub lifetime: Duration,
    /// Replaces the refresh token that was used.
    pub refresh_token: Option<SecretString>,
}

#[derive(Deserialize)]
struct TokenResponseBody {
    access_token: SecretString,
    token_type: String,
    /// A number, which some servers write as a string.
    #[serde(default)]
    expires_in: Value,
    refresh_token: Option<SecretString>,
}

/// Parses the token endpoint's response.
///
/// # Errors
/// The outcome for a message that is waiting for the token. That message was definitely not sent.
pub(super) fn parse_response(response: &HttpsResponse, now: UnixMs) -> Result<GrantedToken, Outcome> {
    let body = response.body.as_deref().unwrap_or_default();
    let status = response.status.as_u16();
    let reason = |code| Reason::with_detail(code, format!("token endpoint: {status}"));
    let requested_delay = parse_retry_after(&response.headers, now);
    match status {
        // An unparsable 200 comes from a captive portal or a proxy: nothing was sent, and the message is not at fault.
        200 => {
            parse_token(body).ok_or(Outcome::NotAccepted { retry_after: None, reason: reason(ReasonCode::TryLater) })
        }
        408 | 429 | 500.. => {
            Err(Outcome::NotAccepted { retry_after: requested_delay, reason: reason(ReasonCode::TryLater) })
        }
        400..500 => Err(classify_rejection(status, body, has_clock_skew(&response.headers, now))),
        _ => Err(Outcome::NotAccepted { retry_after: None, reason: reason(ReasonCode::TryLater) }),
    }
}

fn parse_token(body: &[u8]) -> Option<GrantedToken> {
    let TokenResponseBody { access_token, token_type, expires_in, refresh_token } =
        serde_json::from_slice(body).ok()?;
    let lifetime_secs = expires_in.as_u64().or_else(|| expires_in.as_str()?.parse().ok());
    token_type.eq_ignore_ascii_case("bearer").then(|| GrantedToken {
        token: access_token,
        lifetime: Duration::from_secs(lifetime_secs.unwrap_or(DEFAULT_LIFETIME_SECS).min(MAX_LIFETIME_SECS)),
        refresh_token: refresh_token.filter(|token| !token.expose_secret().is_empty()),
    })
}

fn classify_rejection(status: u16, body: &[u8], is_clock_skewed: bool) -> Outcome {
    let error_body: Value = serde_json::from_slice(body).unwrap_or_default();
    let error_code = ERROR_CODES.into_iter().find(|code| error_body["error"] == *code);
    // A JWT assertion with a wrong timestamp is rejected with the same error as one signed by a deleted key.
    let code = match error_code {
        Some("invalid_grant") if is_clock_skewed => ReasonCode::ClockSkew,
        _ => ReasonCode::CredentialRefused,
    };
    let error_code = error_code.map(|error_code| format!(" {error_code}")).unwrap_or_default();
    // Microsoft Entra ID adds its own numeric error code (AADSTS…), which its documentation explains.
    let entra_code = error_body["error_codes"][0].as_u64().map(|number| format!(" AADSTS{number}")).unwrap_or_default();
    credential_throttled(Reason::with_detail(code, format!("token endpoint: {status}{error_code}{entra_code}")))
}

/// Returns the outcome for rejected credentials, for which no message is at fault.
pub(super) const fn credential_throttled(reason: Reason) -> Outcome {
    Outcome::Throttled { retry_after: AUTH_FAILURE_DELAY, scope: ThrottleScope::Credential, reason }
}

/// Whether the response's `Date` header differs too much from the local clock.
fn has_clock_skew(headers: &HeaderMap, now: UnixMs) -> bool {
    let date =
        headers.get(DATE).and_then(|date| date.to_str().ok()).and_then(|date| httpdate::parse_http_date(date).ok());
    let server_time = date.and_then(|date| date.duration_since(std::time::UNIX_EPOCH).ok());
    server_time.is_some_and(|server_time| {
        let server_time = UnixMs(i64::try_from(server_time.as_millis()).unwrap_or(i64::MAX));
        now.since(server_time).max(server_time.since(now)) > MAX_CLOCK_SKEW
    })
}

#[cfg(test)]
mod tests;
