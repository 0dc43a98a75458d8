//! Classifies a push service's response. Pure: no I/O and no clock.
//!
//! One provider talks to every push service, and whoever registers a subscription chooses the service. A service's
//! request to back off therefore applies to that recipient only; otherwise one fake endpoint answering 429 for a day
//! would stop push for everyone behind its host. Only credential errors from the known browsers' services apply to all
//! traffic to that service; otherwise a fake endpoint could trigger an operator alert.
//!
//! A response is reported by its status and a label from the table below, never by its own text, which may contain the
//! endpoint.

use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_domain::outcome::{Outcome, Reason, ReasonCode, ThrottleScope};
use belfry_provider_kit::https::HttpsResponse;
use belfry_provider_kit::https::retry_after::parse_retry_after;
use http::HeaderMap;

/// Which kind of push service responded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushServiceKind {
    /// The service of a widely used browser.
    Known,
    /// Any other host, which anyone may operate.
    Other,
}

impl PushServiceKind {
    /// Recognises the services of Chrome and its derivatives, Firefox, Safari, and Edge on Windows. `host` must be
    /// lower case and include the port unless it is the default.
    #[must_use]
    pub fn from_host(host: &str) -> Self {
        if known_service_domain(host).is_some() { Self::Known } else { Self::Other }
    }
}

/// Returns a name for the service at `host` that is safe to report. An unknown host is never revealed, since it may
/// belong to one person.
#[must_use]
pub fn service_name(host: &str) -> &'static str {
    known_service_domain(host).unwrap_or("another push service")
}

fn known_service_domain(host: &str) -> Option<&'static str> {
    const KNOWN_HOSTS: [&str; 4] =
        ["fcm.googleapis.com", "push.services.mozilla.com", "push.apple.com", "notify.windows.com"];
    let is_subdomain_of = |domain: &str| host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'));
    // Google's service has no subdomains.
    KNOWN_HOSTS
        .into_iter()
        .find(|domain| if *domain == KNOWN_HOSTS[0] { host == *domain } else { is_subdomain_of(domain) })
}

/// Default throttle delay when the service gives no `Retry-After`.
const DEFAULT_THROTTLE_DELAY: Duration = Duration::from_secs(60);
const AUTH_FAILURE_DELAY: Duration = Duration::from_secs(60);

/// The cause of a rejection, as identified by a phrase in the response body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RejectionCause {
    /// The subscription was created with a different VAPID key.
    KeyMismatch,
    /// The VAPID token has expired or expires too far ahead. By the local clock, Belfry's tokens always expire in 1 to
    /// 23 hours, so the local clock must be wrong by hours.
    ClockSkew,
    /// Any other problem with the VAPID token.
    InvalidToken,
    /// The request itself is invalid.
    InvalidRequest,
}

/// Known error phrases in lower case, each with the label to report and its cause. The first match wins. Google's are
/// listed in Chromium's `web_push_common.cc`, Mozilla's in autopush's error codes, and Apple's in "Sending web push
/// notifications in web apps and browsers".
const ERROR_PHRASES: [(&str, &str, RejectionCause); 25] = [
    (
        "do not correspond to the credentials used to create",
        "the key does not match the subscription",
        RejectionCause::KeyMismatch,
    ),
    ("does not correspond to the sender id", "the sender does not match the subscription", RejectionCause::KeyMismatch),
    ("unauthorizedregistration", "UnauthorizedRegistration", RejectionCause::KeyMismatch),
    ("vapid public key mismatch", "VAPID public key mismatch", RejectionCause::KeyMismatch),
    ("vapidpkhashmismatch", "VapidPkHashMismatch", RejectionCause::KeyMismatch),
    ("token has expired", "the token has expired", RejectionCause::ClockSkew),
    ("exp claim must not be more than 24 hours", "exp is too far in the future", RejectionCause::ClockSkew),
    ("expiredsignature", "ExpiredSignature", RejectionCause::ClockSkew),
    ("vapid token expiration is too long", "exp is too far in the future", RejectionCause::ClockSkew),
    ("invalid vapid expiry", "exp is invalid", RejectionCause::ClockSkew),
    ("exp claim is missing", "exp is missing", RejectionCause::InvalidToken),
    ("invalid jwt", "the token is invalid", RejectionCause::InvalidToken),
    ("aud claim", "aud is invalid", RejectionCause::InvalidToken),
    ("sender is not authenticated", "not authenticated", RejectionCause::InvalidToken),
    ("application server key", "the public key is invalid", RejectionCause::InvalidToken),
    ("public key must be", "the public key is invalid", RejectionCause::InvalidToken),
    ("badjwttoken", "BadJwtToken", RejectionCause::InvalidToken),
    ("badauthorizationheader", "BadAuthorizationHeader", RejectionCause::InvalidToken),
    ("badvapidpublickey", "BadVapidPublicKey", RejectionCause::InvalidToken),
    ("\"errno\":109", "errno 109", RejectionCause::InvalidToken),
    ("badttl", "BadTtl", RejectionCause::InvalidRequest),
    ("badurgency", "BadUrgency", RejectionCause::InvalidRequest),
    ("badwebpushtopic", "BadWebPushTopic", RejectionCause::InvalidRequest),
    ("badwebpushrequest", "BadWebPushRequest", RejectionCause::InvalidRequest),
    ("\"errno\":110", "errno 110", RejectionCause::InvalidRequest),
];

/// Maps a push service's response to an outcome.
#[must_use]
pub fn classify(response: &HttpsResponse, service: PushServiceKind, now: UnixMs) -> Outcome {
    let status = response.status.as_u16();
    let reason = |code| Reason::with_detail(code, status.to_string());
    let requested_delay = parse_retry_after(&response.headers, now);
    match status {
        200..=202 => classify_success(response, requested_delay),
        // A success status that push services do not use: the message may have been accepted.
        203..=299 => Outcome::Unknown { retry_after: None, reason: reason(ReasonCode::Unrecognised) },
        400 | 401 | 403 => classify_rejection(response, service),
        404 | 410 => Outcome::RecipientGone { since: None, reason: reason(ReasonCode::NoSuchRecipient) },
        413 => Outcome::Refused { reason: reason(ReasonCode::TooLarge) },
        429 => throttled_outcome(requested_delay, reason(ReasonCode::RateLimited)),
        // The Windows push service uses this instead of 429.
        406 if wns_failure_status(&response.headers) == Some("throttled") => {
            throttled_outcome(requested_delay, reason(ReasonCode::RateLimited))
        }
        503 => Outcome::NotAccepted { retry_after: requested_delay, reason: reason(ReasonCode::TryLater) },
        // The service failed either before or after accepting the message.
        500..=599 => Outcome::Unknown { retry_after: requested_delay, reason: reason(ReasonCode::ProviderFailed) },
        _ => Outcome::NotAccepted { retry_after: None, reason: reason(ReasonCode::Unrecognised) },
    }
}

/// Classifies a success response. The message's `Location` is also a bearer secret (its holder can cancel the message),
/// so it is not stored as the provider reference.
fn classify_success(response: &HttpsResponse, requested_delay: Option<Duration>) -> Outcome {
    let reason = |code, label: &str| Reason::with_detail(code, format!("{}: {label}", response.status.as_u16()));
    match wns_failure_status(&response.headers) {
        Some(label @ "throttled") => throttled_outcome(requested_delay, reason(ReasonCode::RateLimited, label)),
        Some(label) => Outcome::Refused { reason: reason(ReasonCode::PolicyRefused, label) },
        None => Outcome::Accepted {
            provider_ref: None,
            reason: Reason::with_detail(ReasonCode::Ok, response.status.as_u16().to_string()),
        },
    }
}

fn throttled_outcome(requested_delay: Option<Duration>, reason: Reason) -> Outcome {
    Outcome::Throttled {
        retry_after: requested_delay.unwrap_or(DEFAULT_THROTTLE_DELAY),
        scope: ThrottleScope::Recipient,
        reason,
    }
}

/// Returns `throttled` or `dropped` if the Windows push service accepted the request but reports in a header that it
/// did not forward the message (`X-WNS-NotificationStatus`: received, dropped, channelthrottled, appthrottled).
fn wns_failure_status(headers: &HeaderMap) -> Option<&'static str> {
    let status = headers.get("x-wns-notificationstatus").or_else(|| headers.get("x-wns-status"))?;
    let status = status.to_str().ok()?.to_ascii_lowercase();
    if status.ends_with("throttled") { Some("throttled") } else { (status == "dropped").then_some("dropped") }
}

/// Classifies a 400, 401 or 403. RFC 8292 4.2 lets the service choose which of the three it uses for which error.
fn classify_rejection(response: &HttpsResponse, service: PushServiceKind) -> Outcome {
    let status = response.status.as_u16();
    let matched_phrase = find_error_phrase(response.body.as_deref().unwrap_or_default());
    let reason = |code| match matched_phrase {
        Some((label, _)) => Reason::with_detail(code, format!("{status}: {label}")),
        None => Reason::with_detail(code, status.to_string()),
    };
    match (matched_phrase.map(|(_, cause)| cause), status) {
        (Some(RejectionCause::KeyMismatch), _) => Outcome::Refused { reason: reason(ReasonCode::WrongApp) },
        (Some(RejectionCause::ClockSkew), _) => credential_refused_outcome(service, reason(ReasonCode::ClockSkew)),
        (Some(RejectionCause::InvalidToken), _) => {
            credential_refused_outcome(service, reason(ReasonCode::CredentialRefused))
        }
        (Some(RejectionCause::InvalidRequest), _) | (None, 400) => {
            Outcome::Refused { reason: reason(ReasonCode::ContentRefused) }
        }
        // Authenticated, but not authorised for this subscription.
        (None, 403) => Outcome::Refused { reason: reason(ReasonCode::WrongApp) },
        // A 401 without details may concern only this subscription, and does not mean that the subscription is gone.
        (None, _) => credential_refused_outcome(PushServiceKind::Other, reason(ReasonCode::CredentialRefused)),
    }
}

fn credential_refused_outcome(service: PushServiceKind, reason: Reason) -> Outcome {
    let scope = match service {
        PushServiceKind::Known => ThrottleScope::Credential,
        PushServiceKind::Other => ThrottleScope::Recipient,
    };
    Outcome::Throttled { retry_after: AUTH_FAILURE_DELAY, scope, reason }
}

fn find_error_phrase(body: &[u8]) -> Option<(&'static str, RejectionCause)> {
    let body = String::from_utf8_lossy(body).to_ascii_lowercase();
    ERROR_PHRASES.iter().find(|(phrase, ..)| body.contains(phrase)).map(|(_, label, cause)| (*label, *cause))
}

#[cfg(test)]
mod tests;
