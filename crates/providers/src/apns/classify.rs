//! Maps APNs responses to outcomes. Pure: no network or clock access.
//!
//! Apple documents responses in "Handling notification responses from APNs": a status code and a reason in the body. A
//! known reason determines the outcome; without one, the status decides if it is unambiguous. A 4xx means the
//! message was not accepted, a 5xx means it may have been unless the reason says otherwise, and an unrecognised
//! response is never a success.

use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_domain::outcome::{Outcome, Reason, ReasonCode, ThrottleScope};
use belfry_provider_kit::https::HttpsResponse;
use belfry_provider_kit::https::retry_after::parse_retry_after;
use serde::Deserialize;

/// Delay before sending to a device again after a "too many requests" response without `Retry-After`.
const DEVICE_THROTTLE_DELAY: Duration = Duration::from_secs(60);
/// Delay for other messages after the credentials or a setting were rejected, unless the circuit breaker sets its own.
const AUTH_FAILURE_DELAY: Duration = Duration::from_secs(60);
/// Delay after "too many token updates". The next call then checks whether the existing JWT is accepted again.
const TOKEN_UPDATES_DELAY: Duration = Duration::from_secs(60);
/// Maximum length of a stored reason. Apple's reasons are shorter.
const MAX_REASON_LEN: usize = 64;

/// A parsed APNs response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApnsResponse {
    pub status: u16,
    /// A single word of printable ASCII. `None` if the body has no reason or could not be read.
    pub reason: Option<String>,
    /// For a 410, when Apple last found the device token to be invalid.
    pub invalid_since: Option<UnixMs>,
    pub retry_after: Option<Duration>,
    pub apns_id: Option<String>,
}

#[derive(Deserialize)]
struct ApnsErrorBody {
    reason: Option<String>,
    /// Unix time in milliseconds.
    timestamp: Option<i64>,
}

impl ApnsResponse {
    /// Parses a response. A reason that quotes the device `token` is dropped.
    #[must_use]
    pub fn parse(response: &HttpsResponse, now: UnixMs, token: &str) -> Self {
        let body: Option<ApnsErrorBody> = response.body.as_ref().and_then(|body| serde_json::from_slice(body).ok());
        let apns_id = response.headers.get("apns-id").and_then(|id| id.to_str().ok());
        Self {
            status: response.status.as_u16(),
            reason: body
                .as_ref()
                .and_then(|body| body.reason.as_deref())
                .and_then(|reason| sanitize_reason(reason, token)),
            invalid_since: body.and_then(|body| body.timestamp).filter(|millis| *millis > 0).map(UnixMs),
            retry_after: parse_retry_after(&response.headers, now),
            apns_id: apns_id.filter(|id| id.len() <= MAX_REASON_LEN).map(str::to_owned),
        }
    }

    fn to_reason(&self, code: ReasonCode) -> Reason {
        match &self.reason {
            Some(reason) => Reason::with_detail(code, format!("{} {reason}", self.status)),
            None => Reason::with_detail(code, self.status.to_string()),
        }
    }
}

/// Returns a reason that is safe to display, or `None` if it quotes the device token. Apple's reasons are single words,
/// but another server's may quote the request.
fn sanitize_reason(reason: &str, token: &str) -> Option<String> {
    let sanitized: String = reason.chars().filter(char::is_ascii_graphic).take(MAX_REASON_LEN).collect();
    let lowercase = sanitized.to_ascii_lowercase();
    let quotes_token = token.get(..8).is_some_and(|prefix| lowercase.contains(&prefix.to_ascii_lowercase()));
    (!sanitized.is_empty() && !quotes_token).then_some(sanitized)
}

/// The kind of topic a request was sent to, which changes the meaning of some responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicKind {
    /// The app itself.
    App,
    /// One of the app's services (`.voip`, …), chosen by the message. A rejection means that the message requested
    /// something this app or device does not support, so other messages are not affected.
    Service,
}

/// The meaning of an APNs reason string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReasonKind {
    BadToken,
    WrongApp,
    TokenGone,
    InvalidContent,
    TooLarge,
    Forbidden,
    BadCredentials,
    Misconfigured,
    /// A configuration error if the topic is the app itself.
    BadTopic,
    /// The JWT was rejected as expired after a renewal, or is too new to renew. Both point to clock skew.
    ExpiredJwt,
    DeviceThrottled,
    TooManyTokenUpdates,
    TryLater,
    MayHaveArrived,
}

/// Every APNs reason with its documented status and its meaning, in Apple's order.
const REASONS: &[(u16, &str, ReasonKind)] = &[
    (400, "BadCollapseId", ReasonKind::InvalidContent),
    (400, "BadDeviceToken", ReasonKind::BadToken),
    (400, "BadExpirationDate", ReasonKind::InvalidContent),
    (400, "BadMessageId", ReasonKind::InvalidContent),
    (400, "BadPriority", ReasonKind::InvalidContent),
    (400, "BadTopic", ReasonKind::BadTopic),
    (400, "DeviceTokenNotForTopic", ReasonKind::WrongApp),
    (400, "DuplicateHeaders", ReasonKind::InvalidContent),
    // A connection-level error: the request was not processed.
    (400, "IdleTimeout", ReasonKind::TryLater),
    (400, "InvalidPushType", ReasonKind::InvalidContent),
    (400, "MissingDeviceToken", ReasonKind::InvalidContent),
    (400, "MissingTopic", ReasonKind::Misconfigured),
    (400, "PayloadEmpty", ReasonKind::InvalidContent),
    (400, "TopicDisallowed", ReasonKind::BadTopic),
    (403, "BadCertificate", ReasonKind::BadCredentials),
    (403, "BadCertificateEnvironment", ReasonKind::Misconfigured),
    (403, "ExpiredProviderToken", ReasonKind::ExpiredJwt),
    (403, "Forbidden", ReasonKind::Forbidden),
    (403, "InvalidProviderToken", ReasonKind::BadCredentials),
    (403, "MissingProviderToken", ReasonKind::BadCredentials),
    (403, "UnrelatedKeyIdInToken", ReasonKind::BadCredentials),
    (403, "BadEnvironmentKeyIdInToken", ReasonKind::Misconfigured),
    // The entry above is the documented spelling; this one is what APNs actually sends.
    (403, "BadEnvironmentKeyInToken", ReasonKind::Misconfigured),
    // The token's format was validated before sending, so the URL or an intermediary is at fault.
    (404, "BadPath", ReasonKind::Misconfigured),
    (405, "MethodNotAllowed", ReasonKind::Misconfigured),
    (410, "ExpiredToken", ReasonKind::TokenGone),
    (410, "Unregistered", ReasonKind::TokenGone),
    (413, "PayloadTooLarge", ReasonKind::TooLarge),
    (429, "TooManyProviderTokenUpdates", ReasonKind::TooManyTokenUpdates),
    (429, "TooManyRequests", ReasonKind::DeviceThrottled),
    (500, "InternalServerError", ReasonKind::MayHaveArrived),
    (503, "ServiceUnavailable", ReasonKind::TryLater),
    (503, "Shutdown", ReasonKind::TryLater),
];

fn reason_kind(response: &ApnsResponse) -> Option<ReasonKind> {
    let reason = response.reason.as_deref()?;
    // A reason that arrives with a status of a different class did not come from Apple.
    let entry = REASONS.iter().find(|(status, name, _)| *name == reason && status / 100 == response.status / 100);
    entry.map(|(_, _, kind)| *kind)
}

/// Maps a response to an outcome.
#[must_use]
pub fn classify(response: &ApnsResponse, topic_kind: TopicKind) -> Outcome {
    if response.status == 200 {
        return Outcome::Accepted { provider_ref: response.apns_id.clone(), reason: Reason::new(ReasonCode::Ok) };
    }
    match reason_kind(response) {
        Some(kind) => classify_by_reason(kind, response, topic_kind),
        None => classify_by_status(response),
    }
}

fn classify_by_reason(kind: ReasonKind, response: &ApnsResponse, topic_kind: TopicKind) -> Outcome {
    let refused = |code| Outcome::Refused { reason: response.to_reason(code) };
    let throttled =
        |scope, delay, code| Outcome::Throttled { retry_after: delay, scope, reason: response.to_reason(code) };
    let credential_throttled = |code| throttled(ThrottleScope::Credential, AUTH_FAILURE_DELAY, code);
    match (kind, topic_kind) {
        (ReasonKind::BadToken, _) => refused(ReasonCode::BadToken),
        (ReasonKind::WrongApp, TopicKind::App) => refused(ReasonCode::WrongApp),
        // The app's device token is not valid for the service's topic, which does not make the token invalid.
        (ReasonKind::WrongApp | ReasonKind::BadTopic, TopicKind::Service) => refused(ReasonCode::SetupRefused),
        (ReasonKind::BadTopic, TopicKind::App) | (ReasonKind::Misconfigured, _) => {
            credential_throttled(ReasonCode::SetupRefused)
        }
        (ReasonKind::TokenGone, _) => Outcome::RecipientGone {
            since: response.invalid_since,
            reason: response.to_reason(ReasonCode::NoSuchRecipient),
        },
        (ReasonKind::InvalidContent, _) => refused(ReasonCode::ContentRefused),
        (ReasonKind::TooLarge, _) => refused(ReasonCode::TooLarge),
        (ReasonKind::Forbidden, _) => refused(ReasonCode::PolicyRefused),
        (ReasonKind::BadCredentials, _) => credential_throttled(ReasonCode::CredentialRefused),
        (ReasonKind::ExpiredJwt, _) => credential_throttled(ReasonCode::ClockSkew),
        (ReasonKind::DeviceThrottled, _) => {
            let delay = response.retry_after.unwrap_or(DEVICE_THROTTLE_DELAY);
            throttled(ThrottleScope::Recipient, delay, ReasonCode::RateLimited)
        }
        (ReasonKind::TooManyTokenUpdates, _) => {
            let delay = response.retry_after.unwrap_or(TOKEN_UPDATES_DELAY);
            throttled(ThrottleScope::Provider, delay, ReasonCode::RateLimited)
        }
        (ReasonKind::TryLater, _) => {
            Outcome::NotAccepted { retry_after: response.retry_after, reason: response.to_reason(ReasonCode::TryLater) }
        }
        (ReasonKind::MayHaveArrived, _) => Outcome::Unknown {
            retry_after: response.retry_after,
            reason: response.to_reason(ReasonCode::ProviderFailed),
        },
    }
}

/// Classifies a response with a missing or unknown reason, following Apple's table of status codes.
fn classify_by_status(response: &ApnsResponse) -> Outcome {
    match response.status {
        410 => Outcome::RecipientGone {
            since: response.invalid_since,
            reason: response.to_reason(ReasonCode::NoSuchRecipient),
        },
        413 => Outcome::Refused { reason: response.to_reason(ReasonCode::TooLarge) },
        429 => Outcome::Throttled {
            retry_after: response.retry_after.unwrap_or(DEVICE_THROTTLE_DELAY),
            scope: ThrottleScope::Recipient,
            reason: response.to_reason(ReasonCode::RateLimited),
        },
        300..=499 => Outcome::NotAccepted {
            retry_after: response.retry_after,
            reason: response.to_reason(ReasonCode::Unrecognised),
        },
        500..=599 => Outcome::Unknown {
            retry_after: response.retry_after,
            reason: response.to_reason(ReasonCode::ProviderFailed),
        },
        _ => Outcome::Unknown { retry_after: None, reason: response.to_reason(ReasonCode::Unrecognised) },
    }
}

/// Whether Apple rejected the authentication JWT as expired.
#[must_use]
pub fn is_jwt_expired(response: &ApnsResponse) -> bool {
    reason_kind(response) == Some(ReasonKind::ExpiredJwt)
}

#[cfg(test)]
mod tests;
