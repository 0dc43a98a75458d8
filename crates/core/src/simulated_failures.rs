//! Failures that the outbox provider simulates on request.

use std::sync::atomic::{AtomicU32, Ordering};

use serde::{Deserialize, Serialize};

/// A failure that the outbox provider can simulate, so that a developer can see its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SimulatedFailure {
    /// The next calls are temporarily refused, before anything is stored.
    FailNext,
    /// The message is stored, then the response is lost.
    TimeOutAfterAccept,
    /// The message is stored, then the worker dies before recording that.
    CrashMidSend,
}

impl SimulatedFailure {
    pub const ALL: [Self; 3] = [Self::FailNext, Self::TimeOutAfterAccept, Self::CrashMidSend];
}

/// How many more calls each simulated failure applies to. Shared by the provider and the code that arms them.
#[derive(Debug, Default)]
pub struct FailureInjector([AtomicU32; 3]);

impl FailureInjector {
    /// Makes the next `times` calls fail in this way; 0 turns it off.
    pub fn arm(&self, failure: SimulatedFailure, times: u32) {
        self.0[failure as usize].store(times, Ordering::SeqCst);
    }

    #[must_use]
    pub fn remaining(&self, failure: SimulatedFailure) -> u32 {
        self.0[failure as usize].load(Ordering::SeqCst)
    }

    /// Returns the failure that this call must simulate and decrements its count: the first armed one in
    /// [`SimulatedFailure::ALL`].
    #[must_use]
    pub fn take(&self) -> Option<SimulatedFailure> {
        let decrement = |remaining: u32| remaining.checked_sub(1);
        SimulatedFailure::ALL
            .into_iter()
            .find(|failure| self.0[*failure as usize].try_update(Ordering::SeqCst, Ordering::SeqCst, decrement).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::{FailureInjector, SimulatedFailure};

    #[test]
    fn armed_failures_count_down_in_order() {
        let injector = FailureInjector::default();
        assert_eq!(injector.take(), None);
        injector.arm(SimulatedFailure::CrashMidSend, 1);
        injector.arm(SimulatedFailure::FailNext, 2);
        let failures: Vec<_> = (0..4).map(|_| injector.take()).collect();
        let expected = [
            Some(SimulatedFailure::FailNext),
            Some(SimulatedFailure::FailNext),
            Some(SimulatedFailure::CrashMidSend),
            None,
        ];
        assert_eq!(failures, expected);
        assert_eq!(injector.remaining(SimulatedFailure::FailNext), 0);
    }
}
