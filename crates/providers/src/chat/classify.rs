//! Maps a chat platform's response to an outcome. No I/O. Only the status is reported, never the response text, which
//! may contain the address.

use std::time::Duration;

use belfry_core::policy::bounces::DELETED_WEBHOOK;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::{Outcome, Reason, ReasonCode, UnixMs};
use belfry_provider_kit::https::retry_after::parse_retry_after;
use belfry_provider_kit::https::{HttpsResponse, common};
use serde_json::Value;

use super::platform::ChatPlatform;

/// Discord restricts clients that keep calling a webhook after this error.
const DISCORD_UNKNOWN_WEBHOOK: u64 = 10_015;

pub(super) fn classify(platform: ChatPlatform, response: &HttpsResponse, now: UnixMs) -> Outcome {
    let (body, body_text) = (response.json(), String::from_utf8_lossy(response.body.as_deref().unwrap_or_default()));
    let status = parse_connector_status(&body_text)
        .filter(|_| platform == ChatPlatform::Teams)
        .unwrap_or(response.status.as_u16());
    let summary = format!("{}: {status}", platform.name());
    let reason = |code| Reason::with_detail(code, summary.as_str());
    let recipient_gone = || Outcome::RecipientGone { since: None, reason: reason(ReasonCode::NoSuchRecipient) };
    match (platform, status) {
        (_, 200..=299) if platform != ChatPlatform::Telegram || body["ok"] == true => {
            Outcome::Accepted { provider_ref: message_id_from_body(&body), reason: reason(ReasonCode::Ok) }
        }
        // The token in a Telegram URL is Belfry's credential, so its rejection affects every recipient. The token in a
        // webhook URL belongs to one recipient.
        (ChatPlatform::Telegram, 401 | 404) => {
            common::credential_throttled_outcome(reason(ReasonCode::CredentialRefused))
        }
        (ChatPlatform::Telegram, 400)
            if body_text.contains("chat not found") || body_text.contains("migrate_to_chat_id") =>
        {
            recipient_gone()
        }
        (ChatPlatform::Discord, 404) if body["code"] == DISCORD_UNKNOWN_WEBHOOK => Outcome::RecipientGone {
            since: None,
            reason: Reason::with_detail(ReasonCode::NoSuchRecipient, format!("{summary}, {DELETED_WEBHOOK}")),
        },
        (ChatPlatform::Telegram, 403) | (_, 404 | 410) => recipient_gone(),
        (_, 401 | 403) => Outcome::Refused { reason: reason(ReasonCode::PolicyRefused) },
        (_, 400) => Outcome::Refused { reason: reason(ReasonCode::ContentRefused) },
        _ => {
            let is_global_limit = platform == ChatPlatform::Discord && body["global"] == true;
            let scope = if is_global_limit { ThrottleScope::Provider } else { ThrottleScope::Recipient };
            common::classify_by_status(
                status,
                summary,
                retry_after_from_body(&body).or_else(|| parse_retry_after(&response.headers, now)),
                scope,
            )
        }
    }
}

/// Returns the new id of a Telegram group that has refused a message because it has become a supergroup.
pub(super) fn supergroup_id(platform: ChatPlatform, response: &HttpsResponse) -> Option<String> {
    let body = (platform == ChatPlatform::Telegram && response.status == 400).then(|| response.json())?;
    Some(body["parameters"]["migrate_to_chat_id"].as_i64()?.to_string())
}

/// Extracts the real status from a Teams connector response. Connectors return 200 and describe the Teams error in the
/// body.
fn parse_connector_status(text: &str) -> Option<u16> {
    text.split_once("returned HTTP error ")?.1.get(..3)?.parse().ok()
}

/// Returns the retry delay from the body, given in seconds: fractional for Discord, whole for Telegram.
fn retry_after_from_body(body: &Value) -> Option<Duration> {
    let seconds = body["retry_after"].as_f64().or_else(|| body["parameters"]["retry_after"].as_f64())?;
    Duration::try_from_secs_f64(seconds).ok()
}

/// Returns the Discord or Telegram message id. The other platforms do not return one.
fn message_id_from_body(body: &Value) -> Option<String> {
    let id = body["result"]["message_id"].as_u64().or_else(|| body["id"].as_str()?.parse().ok())?;
    Some(id.to_string())
}

#[cfg(test)]
mod tests {
    use belfry_domain::outcome::OutcomeKind as Kind;

    use super::ChatPlatform::{Discord, Slack, Teams, Telegram};
    use super::*;

    fn classify_response(platform: ChatPlatform, status: u16, body: &'static str) -> Outcome {
        let headers = [(http::header::RETRY_AFTER, 30.into())].into_iter().collect();
        classify(
            platform,
            &HttpsResponse {
                is_too_large: false,
                status: status.try_into().unwrap(),
                headers,
                body: Some(body.into()),
            },
            UnixMs(0),
        )
    }

    #[test]
    fn responses_map_to_outcomes() {
        for (platform, status, body, kind) in [
            (Slack, 200, "ok", Kind::Accepted),
            (Slack, 302, "", Kind::NotAccepted),
            (Slack, 400, "invalid_payload", Kind::Refused),
            (Slack, 410, "channel_is_archived", Kind::RecipientGone),
            (Slack, 500, "rollup_error", Kind::Unknown),
            (Discord, 401, r#"{"code":50027}"#, Kind::Refused),
            (Discord, 404, r#"{"code":10015}"#, Kind::RecipientGone),
            (Teams, 202, "", Kind::Accepted),
            (Teams, 200, "Microsoft Teams endpoint returned HTTP error 413 with ContextId", Kind::Refused),
            (Telegram, 200, "<html>", Kind::Unknown),
            (Telegram, 400, r#"{"description":"Bad Request: chat not found"}"#, Kind::RecipientGone),
            (Telegram, 403, r#"{"description":"Forbidden: bot was blocked by the user"}"#, Kind::RecipientGone),
        ] {
            assert_eq!(classify_response(platform, status, body).kind(), kind, "{platform:?} {status} {body}");
        }
    }

    #[test]
    fn retry_delay_is_parsed_for_each_platform() {
        for (platform, status, body, expected_millis, expected_scope) in [
            (Slack, 429, "", 30_000, ThrottleScope::Recipient),
            (Discord, 429, r#"{"retry_after":1.5,"global":false}"#, 1_500, ThrottleScope::Recipient),
            (Discord, 429, r#"{"retry_after":-1,"global":true}"#, 30_000, ThrottleScope::Provider),
            (Teams, 200, "Microsoft Teams endpoint returned HTTP error 429", 30_000, ThrottleScope::Recipient),
            (Telegram, 429, r#"{"parameters":{"retry_after":7}}"#, 7_000, ThrottleScope::Recipient),
            (Telegram, 401, "", 1_000, ThrottleScope::Credential),
        ] {
            let Outcome::Throttled { retry_after: throttle_delay, scope, .. } =
                classify_response(platform, status, body)
            else {
                panic!("{platform:?} {body}")
            };
            assert_eq!((throttle_delay.as_millis(), scope), (expected_millis, expected_scope), "{platform:?} {body}");
        }
    }
}
