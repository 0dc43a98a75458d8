//! The `[codes]` section (one-time codes). [`CodeRules`] documents each key.

use belfry_core::text::duration::ConfigDuration;
use belfry_domain::login_code::{CodeRules, MAX_CODE_VALIDITY};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct CodesConfig {
    pub digits: u8,
    pub validity: ConfigDuration,
    pub max_attempts: u8,
    pub lockout: ConfigDuration,
    pub limit: u8,
    pub window: ConfigDuration,
    pub fallback_after: ConfigDuration,
}

impl CodesConfig {
    #[must_use]
    pub const fn rules(&self) -> CodeRules {
        let Self { digits, validity, max_attempts, lockout, limit, window, fallback_after } = *self;
        CodeRules {
            digits,
            validity: validity.0,
            max_tries: max_attempts,
            lockout: lockout.0,
            request_limit: limit,
            request_window: window.0,
            fallback_after: fallback_after.0,
        }
    }

    /// Returns a (key, error message) pair for each invalid setting.
    pub(super) fn validate(&self) -> Vec<(String, String)> {
        let (one_second, max_validity, one_day) =
            (ConfigDuration::from_secs(1), ConfigDuration(MAX_CODE_VALIDITY), ConfigDuration::from_secs(24 * 3_600));
        let problems = [
            check_range("digits", self.digits, 6, 10),
            check_range("validity", self.validity, one_second, max_validity),
            check_range("max_attempts", self.max_attempts, 1, 20),
            check_range("lockout", self.lockout, one_second, one_day),
            check_range("limit", self.limit, 1, 100),
            check_range("window", self.window, one_second, one_day),
            check_range("fallback_after", self.fallback_after, one_second, max_validity),
        ];
        problems.into_iter().flatten().collect()
    }
}

fn check_range<T: Ord + std::fmt::Display>(key: &str, value: T, min: T, max: T) -> Option<(String, String)> {
    (value < min || value > max).then(|| (format!("codes.{key}"), format!("must be from {min} to {max}")))
}
