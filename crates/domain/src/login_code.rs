//! Login codes of one recipient for one purpose (NIST SP 800-63B, 5.1.3.2 and 5.2.2): short-lived, single-use, and
//! limited to a few guesses.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::channel::ChannelKind;
use crate::key::{Key, NotificationId};
use crate::lane::named_enum;
use crate::notification::Notification;
use crate::time::UnixMs;

/// Maximum validity of a code. Also how long a repeated check gets its stored result, and how long an expired code is
/// reported as expired rather than wrong.
pub const MAX_CODE_VALIDITY: Duration = Duration::from_secs(10 * 60);
/// Maximum lockout, and how long a lockout is remembered after it ends.
const MAX_LOCKOUT: Duration = Duration::from_secs(24 * 3_600);
/// Maximum number of stored codes, of stored checks and of stored notification ids.
const MAX_HISTORY_ENTRIES: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CodeRules {
    pub digits: u8,
    pub validity: Duration,
    /// Number of wrong guesses that triggers a lockout.
    pub max_tries: u8,
    /// Length of a lockout, and how long a wrong guess is remembered. Doubles after every `max_tries` wrong guesses.
    pub lockout: Duration,
    /// Maximum number of code requests in any `request_window`.
    pub request_limit: u8,
    pub request_window: Duration,
    /// The next channel is used if no message was accepted within this time.
    pub fallback_after: Duration,
}

impl Default for CodeRules {
    fn default() -> Self {
        let [lockout, request_window, fallback_after] = [15 * 60, 5 * 60, 30].map(Duration::from_secs);
        Self {
            digits: 6,
            validity: MAX_CODE_VALIDITY,
            max_tries: 5,
            lockout,
            request_limit: 5,
            request_window,
            fallback_after,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginCode {
    pub digits: String,
    /// Keyed hash of the digits and the binding. Guesses are compared by hash, so timing reveals nothing about either.
    pub mac: Key,
    pub expires_at: UnixMs,
    pub used: bool,
    /// Keyed hash of the text that says what the code approves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binding: Option<Key>,
}

named_enum!(
    /// The verdict on a submitted code.
    CodeVerdict {
        Ok = "ok",
        Wrong = "wrong",
        Expired = "expired",
        Used = "used",
        Locked = "locked",
        /// There is no code to compare the guess with.
        NoCode = "no_code",
    }
);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeCheckResult {
    #[serde(rename = "reason")]
    pub verdict: CodeVerdict,
    pub tries_left: u8,
    pub locked_until: Option<UnixMs>,
}

/// The response to a check, taking its idempotency key into account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CodeCheckResponse {
    First(CodeCheckResult),
    Duplicate(CodeCheckResult),
    /// The idempotency key was already used with a different guess.
    KeyReused,
}

/// Why no code can be sent now, and until when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CodeRequestError {
    RateLimited(UnixMs),
    Locked(UnixMs),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PastCheck {
    #[serde(rename = "key")]
    idempotency_key: Key,
    #[serde(rename = "guess")]
    guess_mac: Key,
    at: UnixMs,
    #[serde(rename = "answer")]
    result: CodeCheckResult,
}

/// All stored login code state. It is written whole by compare-and-swap, so that concurrent guesses each cost a try.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginCodeState {
    /// Oldest first, as are `requests` and `checks`.
    codes: Vec<LoginCode>,
    /// Hashes of the addresses that the codes were sent to.
    #[serde(rename = "addresses")]
    address_hashes: BTreeMap<ChannelKind, String>,
    /// Each request with the end of its rate limit window.
    requests: Vec<(NotificationId, UnixMs)>,
    checks: Vec<PastCheck>,
    /// Wrong guesses that count towards `max_tries`. A new code does not reset this; otherwise requesting a new code
    /// would bypass the lockout.
    #[serde(rename = "wrong")]
    wrong_guesses: u8,
    #[serde(rename = "wrong_until")]
    wrong_guesses_until: Option<UnixMs>,
    /// Wrong guesses since the last correct one; lengthens the lockout. With a fixed lockout, five guesses every 15
    /// minutes would have a one-in-six chance of success within a year.
    #[serde(rename = "wrong_in_all")]
    total_wrong_guesses: u32,
    /// The notifications that carry the valid codes without a binding.
    #[serde(rename = "sent")]
    notification_ids: Vec<NotificationId>,
    /// The other notifications, each with its code's binding.
    #[serde(rename = "sent_bound", default, skip_serializing_if = "Vec::is_empty")]
    bound_notifications: Vec<(NotificationId, Key)>,
}

/// The status that support staff may see; it contains no code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginCodeStatus {
    pub valid_until: Option<UnixMs>,
    /// Whether a valid code has no binding. Only the caller, who knows the text, can send any other again.
    pub has_unbound_code: bool,
    pub tries_left: u8,
    pub locked_until: Option<UnixMs>,
    /// Until when the request limit blocks new codes.
    pub capped_until: Option<UnixMs>,
}

impl LoginCode {
    fn is_valid(&self, now: UnixMs) -> bool {
        !self.used && now < self.expires_at
    }
}

impl LoginCodeState {
    /// Returns the code to send for `notification_id`: the newest one with the binding of `new_code` while a third of
    /// its validity remains, otherwise `new_code`.
    ///
    /// # Errors
    /// [`CodeRequestError`] if locked out or over the request limit; the request is not counted.
    pub fn issue(
        &mut self,
        notification_id: NotificationId,
        address_hashes: &BTreeMap<ChannelKind, String>,
        new_code: &LoginCode,
        rules: &CodeRules,
        now: UnixMs,
    ) -> Result<LoginCode, CodeRequestError> {
        self.prune(now);
        if let Some(until) = self.locked_until(rules) {
            return Err(CodeRequestError::Locked(until));
        }
        if self.requests.iter().all(|(previous, _)| *previous != notification_id) {
            if let Some(until) = self.capped_until(rules) {
                return Err(CodeRequestError::RateLimited(until));
            }
            match new_code.binding {
                Some(binding) => self.bound_notifications.push((notification_id, binding)),
                None => self.notification_ids.push(notification_id),
            }
            self.requests.push((notification_id, now.plus(rules.request_window)));
        }
        // Invalidate the codes when an address changes. Otherwise a user could use a code sent to their own address to
        // verify someone else's.
        if address_hashes
            .iter()
            .any(|(channel, address)| self.address_hashes.get(channel).is_some_and(|previous| previous != address))
        {
            self.codes.clear();
        }
        if !self.codes.iter().any(|code| code.is_valid(now)) {
            self.address_hashes.clear();
        }
        self.address_hashes.extend(address_hashes.clone());
        match self.codes.iter().rfind(|code| code.binding == new_code.binding) {
            Some(newest_code) if !newest_code.used && newest_code.expires_at.since(now) * 3 >= rules.validity => {
                Ok(newest_code.clone())
            }
            _ => Ok(self.add_code(new_code)),
        }
    }

    /// Makes `code` the newest one, and returns it.
    pub fn add_code(&mut self, code: &LoginCode) -> LoginCode {
        if self.codes.last() != Some(code) {
            self.codes.push(code.clone());
        }
        code.clone()
    }

    /// Removes the unused codes that match. Tries, lockouts and request limits stay.
    pub fn void_codes(&mut self, is_void: impl Fn(&LoginCode) -> bool) {
        self.codes.retain(|code| code.used || !is_void(code));
    }

    /// Returns the hashes of the addresses that the valid codes may have gone to.
    pub fn address_hashes(&self) -> impl Iterator<Item = &String> {
        self.address_hashes.values()
    }

    /// Returns the notifications that carry the valid codes.
    pub fn notifications(&self) -> impl Iterator<Item = NotificationId> {
        self.notification_ids.iter().copied().chain(self.bound_notifications.iter().map(|(id, _)| *id))
    }

    /// Returns the latest notification that carries a code without a binding.
    #[must_use]
    pub fn last_unbound_notification(&self) -> Option<NotificationId> {
        self.notification_ids.last().copied()
    }

    #[must_use]
    pub fn has_code(&self, mac: Key) -> bool {
        self.codes.iter().any(|code| code.mac == mac)
    }

    /// Uses one try to check `guess_mac`, which is hashed like [`LoginCode::mac`]. A correct guess marks all codes
    /// with its binding as used.
    pub fn check(&mut self, idempotency_key: Key, guess_mac: Key, rules: &CodeRules, now: UnixMs) -> CodeCheckResponse {
        self.prune(now);
        if let Some(previous_check) =
            self.checks.iter().find(|previous_check| previous_check.idempotency_key == idempotency_key)
        {
            return if previous_check.guess_mac == guess_mac {
                CodeCheckResponse::Duplicate(previous_check.result)
            } else {
                CodeCheckResponse::KeyReused
            };
        }
        let consumes_try = self.locked_until(rules).is_none() && self.codes.iter().any(|code| code.is_valid(now));
        let guessed_code = self.codes.iter().rfind(|code| code.mac == guess_mac);
        let binding = guessed_code.and_then(|code| code.binding);
        let verdict = match guessed_code {
            Some(code) if code.used => CodeVerdict::Used,
            Some(code) if consumes_try && code.is_valid(now) => CodeVerdict::Ok,
            Some(_) => CodeVerdict::Expired,
            None if consumes_try => CodeVerdict::Wrong,
            None => CodeVerdict::NoCode,
        };
        if verdict == CodeVerdict::Ok {
            self.codes.iter_mut().filter(|code| code.binding == binding).for_each(|code| code.used = true);
            (self.wrong_guesses, self.total_wrong_guesses, self.wrong_guesses_until) = (0, 0, None);
        } else if consumes_try {
            let earlier_lockout_count = self.total_wrong_guesses / u32::from(rules.max_tries);
            self.wrong_guesses_until =
                Some(now.plus(rules.lockout.saturating_mul(1 << earlier_lockout_count.min(20)).min(MAX_LOCKOUT)));
            (self.wrong_guesses, self.total_wrong_guesses) = (self.wrong_guesses + 1, self.total_wrong_guesses + 1);
        }
        let locked_until = self.locked_until(rules);
        if locked_until.is_some() {
            self.codes.clear();
        }
        let reported_verdict = locked_until.map_or(verdict, |_| CodeVerdict::Locked);
        let result = CodeCheckResult {
            verdict: reported_verdict,
            tries_left: rules.max_tries.saturating_sub(self.wrong_guesses),
            locked_until,
        };
        if consumes_try {
            self.checks.push(PastCheck { idempotency_key, guess_mac, at: now, result });
        }
        CodeCheckResponse::First(result)
    }

    /// Returns when this state can be deleted, or `None` if it is already empty.
    #[must_use]
    pub fn retain_until(&self) -> Option<UnixMs> {
        let event_times = self.codes.iter().map(|code| code.expires_at).chain(self.checks.iter().map(|check| check.at));
        let limit_expiries = self
            .requests
            .iter()
            .map(|(_, expiry)| *expiry)
            .chain(self.wrong_guesses_until.map(|expiry| expiry.plus(MAX_LOCKOUT)));
        event_times.map(|at| at.plus(MAX_CODE_VALIDITY)).chain(limit_expiries).max()
    }

    /// Removes and returns the notifications whose codes are no longer valid. Each is returned once.
    pub fn take_obsolete_notifications(&mut self, now: UnixMs) -> Vec<NotificationId> {
        let is_obsolete = |binding| !self.codes.iter().any(|code| code.binding == binding && code.is_valid(now));
        let unbound = self.notification_ids.extract_if(.., |_| is_obsolete(None));
        let bound = self.bound_notifications.extract_if(.., |(_, binding)| is_obsolete(Some(*binding)));
        unbound.chain(bound.map(|(id, _)| id)).collect()
    }

    /// Resets the wrong guesses and the request limit.
    pub fn unlock(&mut self) {
        (self.wrong_guesses, self.total_wrong_guesses, self.wrong_guesses_until) = (0, 0, None);
        self.requests.clear();
    }

    /// Allows one more request, without changing a lockout.
    pub fn allow_one_more_request(&mut self, rules: &CodeRules, now: UnixMs) {
        self.prune(now);
        let retained_count = usize::from(rules.request_limit).saturating_sub(1);
        self.requests.drain(..self.requests.len().saturating_sub(retained_count));
    }

    #[must_use]
    pub fn status(mut self, rules: &CodeRules, now: UnixMs) -> LoginCodeStatus {
        self.prune(now);
        LoginCodeStatus {
            valid_until: self.codes.iter().rfind(|code| code.is_valid(now)).map(|code| code.expires_at),
            has_unbound_code: self.codes.iter().any(|code| code.binding.is_none() && code.is_valid(now)),
            tries_left: rules.max_tries.saturating_sub(self.wrong_guesses),
            locked_until: self.locked_until(rules),
            capped_until: self.capped_until(rules),
        }
    }

    fn capped_until(&self, rules: &CodeRules) -> Option<UnixMs> {
        self.requests.iter().rev().nth(usize::from(rules.request_limit).saturating_sub(1)).map(|(_, until)| *until)
    }

    fn locked_until(&self, rules: &CodeRules) -> Option<UnixMs> {
        self.wrong_guesses_until.filter(|_| self.wrong_guesses >= rules.max_tries)
    }

    fn prune(&mut self, now: UnixMs) {
        self.codes.retain(|code| now.since(code.expires_at) < MAX_CODE_VALIDITY);
        self.codes.drain(..self.codes.len().saturating_sub(MAX_HISTORY_ENTRIES));
        self.checks.retain(|check| now.since(check.at) < MAX_CODE_VALIDITY);
        self.checks.drain(..self.checks.len().saturating_sub(MAX_HISTORY_ENTRIES));
        self.requests.retain(|(_, until)| now < *until);
        self.notification_ids.drain(..self.notification_ids.len().saturating_sub(MAX_HISTORY_ENTRIES));
        self.bound_notifications.drain(..self.bound_notifications.len().saturating_sub(MAX_HISTORY_ENTRIES));
        if self.wrong_guesses_until.is_some_and(|until| now >= until) {
            self.wrong_guesses = 0;
        }
        if self.wrong_guesses_until.take_if(|until| now.since(*until) >= MAX_LOCKOUT).is_some() {
            self.total_wrong_guesses = 0;
        }
    }
}

/// Whether a message is a login code, whose content is shown to nobody. Also detects, where possible, codes that callers
/// generate themselves.
#[must_use]
pub fn is_login_code(class: &str, keeps_content: bool, template: Option<&str>) -> bool {
    class == "code" || !keeps_content || template == Some("login_code")
}

impl Notification {
    /// See [`is_login_code`].
    #[must_use]
    pub fn is_login_code(&self) -> bool {
        is_login_code(&self.class, self.keep_content_ms > 0, self.template.as_ref().map(|template| &*template.name))
    }
}
