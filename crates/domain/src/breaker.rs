//! Per-provider circuit breaker. While the circuit is open, the provider's lanes claim nothing and their messages stay
//! queued, so a configuration error or provider outage uses up no message's attempts.

use std::time::Duration;

use crate::outcome::{Outcome, ReasonCode, ThrottleScope};

/// Why a circuit opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CircuitOpenReason {
    /// The provider rejects the configured credentials; an operator must fix them.
    CredentialsRejected,
    /// The provider cannot be reached.
    Unreachable,
    /// The provider receives calls but never responds.
    Unresponsive,
    /// Calls end in server errors or dropped connections, and they could fail over or are at-most-once.
    Failing,
    /// The provider asked for all calls to wait.
    Throttled,
    /// A setting in Belfry or at the provider is wrong.
    Misconfigured,
    /// The provider rejects credentials timestamped by this node's clock.
    ClockSkew,
    /// Most device tokens are rejected, which points to a wrong setting rather than bad tokens
    /// ([`crate::rejection_spike`]).
    TokensRejected,
    /// The account has used up its sending quota.
    QuotaExceeded,
    /// The account is suspended, blocked or restricted to a trial.
    AccountRestricted,
    /// The provider refuses one sender ([`crate::refusals::SenderCircuit`]).
    SenderRefused,
    /// Many recipients in a row got the same unrecognised refusal ([`crate::refusals::RefusalStreak`]).
    RepeatedRefusals,
}

impl CircuitOpenReason {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::CredentialsRejected => "credential",
            Self::Unreachable => "unreachable",
            Self::Unresponsive => "silent",
            Self::Failing => "failing",
            Self::Throttled => "throttled",
            Self::Misconfigured => "setup",
            Self::ClockSkew => "clock_skew",
            Self::TokensRejected => "tokens",
            Self::QuotaExceeded => "quota",
            Self::AccountRestricted => "account",
            Self::SenderRefused => "sender",
            Self::RepeatedRefusals => "refusals",
        }
    }

    /// Returns a troubleshooting hint for operators.
    #[must_use]
    pub const fn hint(self) -> &'static str {
        match self {
            Self::CredentialsRejected => "the credentials were rejected; check the key or password and its file",
            Self::Unreachable => "the provider is unreachable",
            Self::Unresponsive => "the provider accepts calls but never responds",
            Self::Failing => "calls end in server errors or dropped connections",
            Self::Throttled => "the provider is throttling all calls",
            Self::Misconfigured => {
                "a setting in Belfry or at the provider is wrong; check the topic, the project and any key the \
                 provider requires"
            }
            Self::ClockSkew => "newly issued credentials are rejected as too old or too new; check this node's clock",
            Self::TokensRejected => {
                "most device tokens are rejected; check the environment (sandbox or production), the topic and the \
                 project; no tokens were removed"
            }
            Self::QuotaExceeded => {
                "the account's sending quota is used up; raise it at the provider or wait for it to reset"
            }
            Self::AccountRestricted => {
                "the account may be suspended, blocked or limited to a trial; check it at the provider"
            }
            Self::SenderRefused => {
                "the provider refuses a sender; check that the address or number is verified or registered, and that \
                 the account may send from it"
            }
            Self::RepeatedRefusals => {
                "many recipients in a row got the same unrecognised refusal, which points to the account; read the \
                 response with belfry explain"
            }
        }
    }

    /// Returns the open reason for a call that was rejected because of Belfry's credentials, settings or account.
    const fn from_reason_code(code: ReasonCode) -> Self {
        match code {
            ReasonCode::SetupRefused => Self::Misconfigured,
            ReasonCode::ClockSkew => Self::ClockSkew,
            ReasonCode::BadToken | ReasonCode::WrongApp => Self::TokensRejected,
            ReasonCode::QuotaExceeded => Self::QuotaExceeded,
            ReasonCode::AccountRefused => Self::AccountRestricted,
            _ => Self::CredentialsRejected,
        }
    }
}

/// How an outcome changed the circuit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CircuitChange {
    None,
    Opened(CircuitOpenReason),
    Closed,
}

/// The state of one provider's circuit. Times are on a monotonic clock.
#[derive(Clone, Debug, Default)]
pub struct CircuitBreaker {
    consecutive_failures: u32,
    open_until: Option<(Duration, CircuitOpenReason)>,
    /// Times the circuit opened since the last success; drives the exponential backoff.
    open_count: u32,
    /// When the circuit last closed. The backlog then drains at an increasing rate.
    closed_at: Option<Duration>,
}

impl CircuitBreaker {
    /// Number of consecutive failed calls that opens the circuit.
    pub const FAILURE_THRESHOLD: u32 = 5;
    const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
    const MAX_BACKOFF: Duration = Duration::from_secs(60);
    const MAX_TOKEN_REJECTION_BACKOFF: Duration = Duration::from_secs(5);
    /// Concurrent calls allowed right after the circuit closes; doubles every [`Self::RAMP_STEP`].
    const RAMP_INITIAL_CALLS: u16 = 2;
    const RAMP_STEP: Duration = Duration::from_secs(1);
    /// Number of ramp-up steps, after which concurrency is no longer limited.
    const RAMP_STEPS: u32 = 10;

    /// Whether the circuit is closed or due for a trial call. Calls go through again after the backoff; the first
    /// failure reopens the circuit for longer.
    #[must_use]
    pub fn allows_calls(&self, now: Duration) -> bool {
        self.open_until.is_none_or(|(until, _)| now >= until)
    }

    /// Returns until when the circuit is open, and why.
    #[must_use]
    pub const fn open_until(&self) -> Option<(Duration, CircuitOpenReason)> {
        self.open_until
    }

    /// Returns the maximum number of concurrent calls while the backlog drains, so that a provider that has just
    /// recovered is not flooded.
    #[must_use]
    pub fn concurrency_limit(&self, now: Duration) -> Option<u16> {
        let steps = now.saturating_sub(self.closed_at?).as_millis() / Self::RAMP_STEP.as_millis();
        let steps = u32::try_from(steps).ok().filter(|steps| *steps < Self::RAMP_STEPS)?;
        Some(Self::RAMP_INITIAL_CALLS << steps)
    }

    /// Closes the circuit after an operator fixed the cause. The next call is not a trial, but concurrency ramps up
    /// gradually.
    pub fn reset(&mut self, now: Duration) {
        if matches!(self.open_until, Some((_, CircuitOpenReason::Throttled))) {
            // The circuit stays open: the provider requested this delay, so there was nothing to fix.
            return;
        }
        let was_open = self.open_until.is_some();
        *self = Self { closed_at: if was_open { Some(now) } else { self.closed_at }, ..Self::default() };
    }

    /// Makes the next trial call due now, unless the provider asked for the wait.
    pub fn allow_trial_now(&mut self, now: Duration) {
        if let Some((until, _)) = self.open_until.as_mut().filter(|(_, reason)| *reason != CircuitOpenReason::Throttled)
        {
            *until = now.min(*until);
        }
    }

    /// Whether the circuit is open or half-open, so that only one trial call may be in flight.
    #[must_use]
    pub const fn is_tripped(&self) -> bool {
        self.open_until.is_some()
    }

    /// Returns the reason to open the circuit if this outcome occurs several times in a row.
    const fn failure_reason(outcome: &Outcome) -> Option<CircuitOpenReason> {
        match outcome {
            Outcome::NotAccepted { reason, .. } => match reason.code {
                ReasonCode::Unreachable | ReasonCode::TlsFailed | ReasonCode::TimedOutBefore => {
                    Some(CircuitOpenReason::Unreachable)
                }
                _ => None,
            },
            // Repeated timeouts open the circuit, because each such call occupies a concurrency slot until its
            // deadline.
            Outcome::Unknown { reason, .. } if matches!(reason.code, ReasonCode::TimedOutAfter) => {
                Some(CircuitOpenReason::Unresponsive)
            }
            Outcome::Accepted { .. }
            | Outcome::Refused { .. }
            | Outcome::RecipientGone { .. }
            | Outcome::Throttled { .. }
            | Outcome::Unknown { .. } => None,
        }
    }

    /// Whether the breaker has no state worth keeping: closed, no failures and no ramp-up.
    #[must_use]
    pub fn is_idle(&self, now: Duration) -> bool {
        self.open_until.is_none() && self.consecutive_failures == 0 && self.concurrency_limit(now).is_none()
    }

    /// Whether the circuit is open because most device tokens are rejected.
    #[must_use]
    pub const fn is_open_for_tokens(&self) -> bool {
        matches!(self.open_until, Some((_, CircuitOpenReason::TokensRejected)))
    }

    /// Updates the circuit with a call's outcome.
    pub fn record(&mut self, outcome: &Outcome, now: Duration) -> CircuitChange {
        if let Some(reason) = Self::failure_reason(outcome).filter(|_| !self.is_open_for_tokens()) {
            return self.record_failure(reason, now);
        }
        match outcome {
            Outcome::Throttled { retry_after, scope: ThrottleScope::Provider, .. } => {
                self.trip(now, CircuitOpenReason::Throttled, Some(*retry_after))
            }
            Outcome::Throttled { scope: ThrottleScope::Credential, reason, .. } => {
                self.trip(now, CircuitOpenReason::from_reason_code(reason.code), None)
            }
            // A circuit that was opened by token rejections closes only when a token is accepted.
            _ if self.is_open_for_tokens() && !matches!(outcome, Outcome::Accepted { .. }) => {
                match outcome.reason().code {
                    ReasonCode::BadToken | ReasonCode::WrongApp => {
                        self.trip(now, CircuitOpenReason::TokensRejected, None)
                    }
                    _ => CircuitChange::None,
                }
            }
            // The provider was not called, or may not have been.
            Outcome::Refused { reason }
                if matches!(
                    reason.code,
                    ReasonCode::TokenMalformed
                        | ReasonCode::InternalEndpoint
                        | ReasonCode::RenderFailed
                        | ReasonCode::NotAllowed
                        | ReasonCode::TooLarge
                        | ReasonCode::BlockedByPolicy
                        | ReasonCode::BadNumber
                ) =>
            {
                CircuitChange::None
            }
            // Any other unknown outcome says nothing about the provider's health.
            Outcome::Unknown { .. } => CircuitChange::None,
            Outcome::NotAccepted { reason, .. } if reason.code == ReasonCode::LeaseLost => CircuitChange::None,
            Outcome::Accepted { .. }
            | Outcome::Refused { .. }
            | Outcome::RecipientGone { .. }
            | Outcome::NotAccepted { .. }
            | Outcome::Throttled { scope: ThrottleScope::Recipient | ThrottleScope::Sender, .. } => {
                self.record_response(now)
            }
        }
    }

    /// Records another consecutive failure.
    pub fn record_failure(&mut self, reason: CircuitOpenReason, now: Duration) -> CircuitChange {
        self.consecutive_failures = self.consecutive_failures.saturating_add(1);
        if self.consecutive_failures >= Self::FAILURE_THRESHOLD || self.is_tripped() {
            self.trip(now, reason, None)
        } else {
            CircuitChange::None
        }
    }

    /// Opens the circuit for `retry_after` if given, otherwise for the current backoff.
    fn trip(&mut self, now: Duration, reason: CircuitOpenReason, retry_after: Option<Duration>) -> CircuitChange {
        let reason_changed = self.open_until.is_none_or(|(_, previous)| previous != reason);
        // Use a shorter backoff for rejected tokens: each trial tests one token, and a good one may be rare.
        let max_backoff = if reason == CircuitOpenReason::TokensRejected {
            Self::MAX_TOKEN_REJECTION_BACKOFF
        } else {
            Self::MAX_BACKOFF
        };
        let backoff = Self::INITIAL_BACKOFF.saturating_mul(1 << self.open_count.min(6)).min(max_backoff);
        let until = now + retry_after.map_or(backoff, |retry_after| retry_after.min(crate::retry::MAX_RETRY_AFTER));
        // Failures of calls that were in flight when the circuit opened count as one trip.
        if self.allows_calls(now) {
            self.open_count += 1;
        }
        self.open_until = Some((self.open_until.map_or(until, |(previous, _)| previous.max(until)), reason));
        if reason_changed { CircuitChange::Opened(reason) } else { CircuitChange::None }
    }

    /// Records that the provider responded, which resets the failure count and closes the circuit.
    fn record_response(&mut self, now: Duration) -> CircuitChange {
        self.consecutive_failures = 0;
        self.open_count = 0;
        if self.open_until.take().is_none() {
            return CircuitChange::None;
        }
        self.closed_at = Some(now);
        CircuitChange::Closed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Reason;

    fn unreachable_outcome() -> Outcome {
        Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::Unreachable) }
    }

    fn accepted_outcome() -> Outcome {
        Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) }
    }

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn opens_after_five_consecutive_failures_with_increasing_backoff() {
        let mut breaker = CircuitBreaker::default();
        for _ in 0..4 {
            assert_eq!(breaker.record(&unreachable_outcome(), secs(10)), CircuitChange::None);
        }
        assert_eq!(
            breaker.record(&unreachable_outcome(), secs(10)),
            CircuitChange::Opened(CircuitOpenReason::Unreachable)
        );
        assert!(!breaker.allows_calls(secs(10)));
        assert!(breaker.allows_calls(secs(11)));
        assert_eq!(breaker.record(&unreachable_outcome(), secs(11)), CircuitChange::None);
        assert!(!breaker.allows_calls(secs(12)));
        assert!(breaker.allows_calls(secs(13)));
        assert_eq!(breaker.record(&accepted_outcome(), secs(13)), CircuitChange::Closed);
        assert!(!breaker.is_tripped());
    }

    #[test]
    fn opens_after_five_consecutive_timeouts() {
        let timeout = Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) };
        let mut breaker = CircuitBreaker::default();
        for _ in 0..4 {
            breaker.record(&timeout, secs(10));
        }
        breaker.record(&accepted_outcome(), secs(10));
        assert!(breaker.is_idle(secs(10)), "a response resets the failure count");
        let changes: Vec<_> = (0..5).map(|_| breaker.record(&timeout, secs(10))).collect();
        assert_eq!(changes[3..], [CircuitChange::None, CircuitChange::Opened(CircuitOpenReason::Unresponsive)]);
        // A dropped connection fails at once and occupies no concurrency slot.
        let dropped_connection = Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) };
        let mut other_breaker = CircuitBreaker::default();
        assert!((0..9).all(|_| other_breaker.record(&dropped_connection, secs(10)) == CircuitChange::None));
        // During a trial, one failure of either kind reopens the circuit.
        assert_eq!(
            breaker.record(&unreachable_outcome(), secs(11)),
            CircuitChange::Opened(CircuitOpenReason::Unreachable)
        );
        assert!(!breaker.allows_calls(secs(12)) && !breaker.is_idle(secs(12)));
        assert_eq!(breaker.record(&accepted_outcome(), secs(13)), CircuitChange::Closed);
        assert_eq!(
            (breaker.is_idle(secs(13)), breaker.is_idle(secs(23))),
            (false, true),
            "not idle while the backlog drains"
        );
    }

    #[test]
    fn rejected_credentials_open_the_circuit_immediately() {
        let mut breaker = CircuitBreaker::default();
        let credentials_rejected = Outcome::Throttled {
            retry_after: secs(60),
            scope: ThrottleScope::Credential,
            reason: Reason::new(ReasonCode::CredentialRefused),
        };
        assert_eq!(
            breaker.record(&credentials_rejected, secs(1)),
            CircuitChange::Opened(CircuitOpenReason::CredentialsRejected)
        );
        assert!(!breaker.allows_calls(secs(1)));
    }

    #[test]
    fn an_account_error_opens_the_circuit_and_a_sender_error_does_not() {
        for (scope, code, expected) in [
            (
                ThrottleScope::Credential,
                ReasonCode::QuotaExceeded,
                CircuitChange::Opened(CircuitOpenReason::QuotaExceeded),
            ),
            (
                ThrottleScope::Credential,
                ReasonCode::AccountRefused,
                CircuitChange::Opened(CircuitOpenReason::AccountRestricted),
            ),
            (ThrottleScope::Sender, ReasonCode::SenderRefused, CircuitChange::None),
        ] {
            let outcome = Outcome::Throttled { retry_after: secs(60), scope, reason: Reason::new(code) };
            assert_eq!(CircuitBreaker::default().record(&outcome, secs(1)), expected, "{code}");
        }
    }

    #[test]
    fn the_backlog_drains_at_an_increasing_rate() {
        let mut breaker = CircuitBreaker::default();
        assert_eq!(breaker.concurrency_limit(secs(1)), None);
        let account_error = |code| Outcome::Throttled {
            retry_after: secs(0),
            scope: ThrottleScope::Credential,
            reason: Reason::new(code),
        };
        assert_eq!(
            breaker.record(&account_error(ReasonCode::SetupRefused), secs(1)),
            CircuitChange::Opened(CircuitOpenReason::Misconfigured)
        );
        assert_eq!(breaker.record(&accepted_outcome(), secs(20)), CircuitChange::Closed);
        let limits: Vec<_> = [20, 21, 22, 29, 30].map(|second| breaker.concurrency_limit(secs(second))).to_vec();
        assert_eq!(limits, [Some(2), Some(4), Some(8), Some(1024), None]);
        // The same ramp-up applies after an operator resets the circuit.
        assert_eq!(
            breaker.record(&account_error(ReasonCode::BadToken), secs(40)),
            CircuitChange::Opened(CircuitOpenReason::TokensRejected)
        );
        breaker.reset(secs(50));
        assert!(breaker.allows_calls(secs(50)) && !breaker.is_tripped());
        assert_eq!(breaker.concurrency_limit(secs(51)), Some(4));
        // A circuit that was not open has no backlog to drain.
        let mut closed_breaker = CircuitBreaker::default();
        closed_breaker.reset(secs(50));
        assert_eq!(closed_breaker.concurrency_limit(secs(50)), None);
    }

    #[test]
    fn local_rejections_do_not_change_the_circuit() {
        let mut breaker = CircuitBreaker::default();
        for _ in 0..5 {
            breaker.record(&unreachable_outcome(), secs(1));
        }
        for code in [ReasonCode::TokenMalformed, ReasonCode::InternalEndpoint] {
            assert_eq!(breaker.record(&Outcome::Refused { reason: Reason::new(code) }, secs(1)), CircuitChange::None);
        }
        assert!(!breaker.allows_calls(secs(1)));
    }

    #[test]
    fn only_an_accepted_token_closes_a_circuit_opened_by_rejected_tokens() {
        let refusal = |code| Outcome::Refused { reason: Reason::new(code) };
        let mut breaker = CircuitBreaker::default();
        let rejection_spike = Outcome::Throttled {
            retry_after: secs(0),
            scope: ThrottleScope::Credential,
            reason: Reason::new(ReasonCode::BadToken),
        };
        assert_eq!(breaker.record(&rejection_spike, secs(1)), CircuitChange::Opened(CircuitOpenReason::TokensRejected));
        // Long after the rejections that opened the circuit.
        for outcome in [refusal(ReasonCode::TooLarge), refusal(ReasonCode::BadToken), unreachable_outcome()] {
            assert_eq!(breaker.record(&outcome, secs(10_000)), CircuitChange::None);
            assert!(breaker.is_open_for_tokens());
        }
        assert_eq!(breaker.record(&accepted_outcome(), secs(10_000)), CircuitChange::Closed);
    }

    #[test]
    fn a_reload_keeps_a_wait_requested_by_the_provider() {
        let mut breaker = CircuitBreaker::default();
        let throttled_outcome = Outcome::Throttled {
            retry_after: secs(3600),
            scope: ThrottleScope::Provider,
            reason: Reason::new(ReasonCode::RateLimited),
        };
        assert_eq!(breaker.record(&throttled_outcome, secs(1)), CircuitChange::Opened(CircuitOpenReason::Throttled));
        breaker.reset(secs(2));
        assert!(!breaker.allows_calls(secs(3600)));
    }

    #[test]
    fn a_refused_recipient_resets_the_failure_count() {
        let mut breaker = CircuitBreaker::default();
        for _ in 0..4 {
            breaker.record(&unreachable_outcome(), secs(1));
        }
        breaker.record(&Outcome::Refused { reason: Reason::new(ReasonCode::PolicyRefused) }, secs(1));
        assert_eq!(breaker.record(&unreachable_outcome(), secs(1)), CircuitChange::None);
    }
}
