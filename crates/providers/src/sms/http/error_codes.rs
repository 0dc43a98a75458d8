//! Classifies responses and receipts by the error codes listed in the configuration.

use std::time::Duration;

use belfry_domain::outcome::ThrottleScope;
use belfry_domain::report::ReportStatus;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::common::{credential_throttled_outcome, throttled_outcome};
use belfry_provider_kit::setting::{ConfigError, config_error};
use serde_json::Value;

use super::config::ErrorCodes;

/// Maximum length of an unlisted code that is reported. Anything longer could be a phone number.
const MAX_UNLISTED_CODE_LEN: usize = 6;

/// Returns the string or number at `pointer`.
pub(super) fn text_at(json: &Value, pointer: &str) -> Option<String> {
    match json.pointer(pointer)? {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

pub(super) fn check_pointer(key: &'static str, pointer: &str) -> Result<(), ConfigError> {
    if pointer.starts_with('/') {
        return Ok(());
    }
    Err(config_error(key, "must use JSON pointers such as \"/messages/0/status\""))
}

impl ErrorCodes {
    fn listed_codes(&self) -> impl Iterator<Item = (&String, ReasonCode)> {
        let lists = [
            (&self.recipient, ReasonCode::BadNumber),
            (&self.message, ReasonCode::ContentRefused),
            (&self.temporary, ReasonCode::TryLater),
            (&self.rate_limited, ReasonCode::RateLimited),
            (&self.account, ReasonCode::AccountRefused),
            (&self.sender, ReasonCode::SenderRefused),
            (&self.unconfirmed, ReasonCode::ProviderFailed),
        ];
        lists.into_iter().flat_map(|(codes, reason_code)| codes.iter().map(move |code| (code, reason_code)))
    }

    fn pointers(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.pointer).chain(&self.fallback_pointer)
    }

    fn listed_reason(&self, code: &str) -> Option<ReasonCode> {
        self.listed_codes().find(|(listed_code, _)| *listed_code == code).map(|(_, reason)| reason)
    }

    /// Validates the pointers and rejects duplicate codes. Errors name the configuration key `key`.
    pub(super) fn validate(&self, key: &'static str) -> Result<(), ConfigError> {
        self.pointers().try_for_each(|pointer| check_pointer(key, pointer))?;
        match find_repeated(self.listed_codes().map(|(code, _)| code)) {
            Some(code) => Err(config_error(key, format!("lists the code \"{code}\" twice"))),
            None => Ok(()),
        }
    }

    /// Returns the reason for the error in `json`; `Unrecognised` if its codes are absent or not listed.
    pub(super) fn reason(&self, json: &Value) -> Reason {
        let codes = Vec::from_iter(self.pointers().filter_map(|pointer| text_at(json, pointer)));
        let is_safe_to_show = |code: &&String| {
            self.listed_reason(code).is_some()
                || code.len() <= MAX_UNLISTED_CODE_LEN && code.bytes().all(|byte| byte.is_ascii_alphanumeric())
        };
        Reason {
            code: codes.iter().find_map(|code| self.listed_reason(code)).unwrap_or(ReasonCode::Unrecognised),
            detail: codes.iter().find(is_safe_to_show).map(|code| format!("error {code}")),
        }
    }

    /// Returns the outcome of a response that has a listed code.
    pub(super) fn outcome(&self, body: &Value, retry_after: Option<Duration>) -> Option<Outcome> {
        let reason = self.reason(body);
        Some(match reason.code {
            ReasonCode::BadNumber | ReasonCode::ContentRefused => Outcome::Refused { reason },
            ReasonCode::TryLater => Outcome::NotAccepted { retry_after, reason },
            ReasonCode::RateLimited => throttled_outcome(retry_after, ThrottleScope::Provider, reason),
            ReasonCode::AccountRefused => credential_throttled_outcome(reason),
            ReasonCode::SenderRefused => throttled_outcome(None, ThrottleScope::Sender, reason),
            ReasonCode::ProviderFailed => Outcome::Unknown { retry_after, reason },
            _ => return None,
        })
    }
}

/// Returns the status of a receipt that reports a failure for this reason.
pub(super) const fn failure_status(reason: ReasonCode) -> ReportStatus {
    match reason {
        ReasonCode::BadNumber | ReasonCode::ContentRefused => ReportStatus::Bounced,
        // The provider passed the message on and cannot say more, so another could be a duplicate.
        ReasonCode::ProviderFailed => ReportStatus::Accepted,
        _ => ReportStatus::Undelivered,
    }
}

pub(super) fn find_repeated<'a>(values: impl IntoIterator<Item = &'a String>) -> Option<&'a String> {
    let mut seen = std::collections::BTreeSet::new();
    values.into_iter().find(|value| !seen.insert(*value))
}
