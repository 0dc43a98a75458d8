//! Distinguishes bad push tokens from a misconfigured provider. If most recent tokens are rejected, the gateway
//! (sandbox or production), topic or project is wrong, not the tokens. The same goes for mailboxes: if most are
//! reported as nonexistent, the server is at fault.

use std::collections::VecDeque;
use std::time::Duration;

/// Detects a spike of rejections from the provider's latest response for each token.
#[derive(Clone, Debug, Default)]
pub struct RejectionSpikeDetector {
    /// Oldest first.
    responses: VecDeque<TokenResponse>,
}

#[derive(Clone, Debug)]
struct TokenResponse {
    at: Duration,
    /// A 64-bit hash of the token's hash, to tell tokens apart without storing a string per call.
    token_hash: u64,
    is_rejected: bool,
}

impl RejectionSpikeDetector {
    /// Responses older than this are ignored.
    pub const WINDOW: Duration = Duration::from_secs(10 * 60);
    /// Minimum number of distinct rejected tokens in a spike.
    pub const MIN_REJECTED: usize = 5;
    /// Minimum percentage of the window's distinct tokens that are rejected in a spike.
    pub const MIN_REJECTED_PERCENT: usize = 50;
    /// Maximum number of tokens tracked.
    const MAX_TOKENS: usize = 256;

    /// Forgets rejections once the provider accepts tokens again. Acceptances still count; otherwise a few bad tokens
    /// would trigger one spike after another.
    pub fn clear_rejections(&mut self) {
        self.responses.retain(|response| !response.is_rejected);
    }

    /// Records a response for `token` (its hash) and returns whether there is now a spike of rejections. Times are on a
    /// monotonic clock.
    pub fn record(&mut self, token: &str, is_rejected: bool, now: Duration) -> bool {
        let token_hash = fnv1a(token);
        while self.responses.front().is_some_and(|oldest| now.saturating_sub(oldest.at) >= Self::WINDOW) {
            self.responses.pop_front();
        }
        if let Some(index) = self.responses.iter().position(|response| response.token_hash == token_hash) {
            self.responses.remove(index);
        }
        if self.responses.len() == Self::MAX_TOKENS {
            self.responses.pop_front();
        }
        self.responses.push_back(TokenResponse { at: now, token_hash, is_rejected });
        // An acceptance, which is the common case, never starts a spike.
        if !is_rejected {
            return false;
        }
        let rejected_count = self.responses.iter().filter(|response| response.is_rejected).count();
        rejected_count >= Self::MIN_REJECTED
            && rejected_count * 100 >= self.responses.len() * Self::MIN_REJECTED_PERCENT
    }
}

/// 64-bit FNV-1a, which is sufficient because a collision only miscounts one response.
pub(crate) fn fnv1a(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_spike_needs_half_of_the_tokens_rejected() {
        let mut detector = RejectionSpikeDetector::default();
        for index in 0..6 {
            assert!(!detector.record(&format!("good {index}"), false, secs(1)));
        }
        let is_spike_after_each: Vec<_> =
            (0..6).map(|index| detector.record(&format!("bad {index}"), true, secs(2))).collect();
        // The sixth rejection makes six of twelve.
        assert_eq!(is_spike_after_each, [false, false, false, false, false, true]);
        assert!(!detector.record("good 0", false, secs(3)));
    }

    #[test]
    fn acceptances_still_count_after_clearing_rejections() {
        let mut detector = RejectionSpikeDetector::default();
        for index in 0..6 {
            detector.record(&format!("good {index}"), false, secs(1));
        }
        let reject_six_tokens = |detector: &mut RejectionSpikeDetector| {
            (0..6).map(|index| detector.record(&format!("bad {index}"), true, secs(2))).collect::<Vec<_>>()
        };
        assert!(reject_six_tokens(&mut detector)[5]);
        detector.clear_rejections();
        detector.record("good 6", false, secs(3));
        assert!(!reject_six_tokens(&mut detector).contains(&true), "only six of thirteen tokens are rejected");
    }

    #[test]
    fn a_token_rejected_repeatedly_counts_once() {
        let mut detector = RejectionSpikeDetector::default();
        assert!((0..50).all(|_| !detector.record("bad", true, secs(1))));
    }

    #[test]
    fn old_responses_are_ignored() {
        let mut detector = RejectionSpikeDetector::default();
        assert!((0..4).all(|index| !detector.record(&index.to_string(), true, secs(0))));
        assert!(!detector.record("4", true, RejectionSpikeDetector::WINDOW));
        assert!(detector.responses.len() == 1);
    }

    #[test]
    fn memory_is_bounded() {
        let mut detector = RejectionSpikeDetector::default();
        for token in 0..1000 {
            detector.record(&token.to_string(), false, secs(1));
        }
        assert_eq!(detector.responses.len(), RejectionSpikeDetector::MAX_TOKENS);
    }
}
