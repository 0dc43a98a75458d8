//! One node's rate limits for workspaces, their channels and their methods.

use std::collections::HashMap;
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::Key;
use parking_lot::{Mutex, MutexGuard};

const MINUTE: Duration = Duration::from_secs(60);
/// An idle limit allows this much of its rate at once.
const BURST: Duration = Duration::from_secs(4);
/// Added to a wait, because a call that returns a moment early would lose its place.
const MARGIN: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(super) struct Limits(Mutex<State>);

#[derive(Default)]
struct State {
    by_key: HashMap<Key, Limit>,
    pruned_at: MonotonicTime,
}

#[derive(Default)]
struct Limit {
    /// When the calls so far are paid for, or a block ends.
    busy_until: MonotonicTime,
    /// When the next refused call should return. Each gets its own time, so a backlog is deferred about once. Nothing is
    /// reserved, because the call may return on another node or never.
    next_return: MonotonicTime,
}

impl State {
    /// Returns a limit, which starts afresh if it has been idle.
    fn limit(&mut self, key: Key, now: MonotonicTime) -> &mut Limit {
        let limit = self.by_key.entry(key).or_default();
        if limit.busy_until < now {
            *limit = Limit { busy_until: now, next_return: now };
        }
        limit
    }
}

impl Limits {
    fn lock(&self, now: MonotonicTime) -> MutexGuard<'_, State> {
        let mut state = self.0.lock();
        if now >= state.pruned_at + MINUTE {
            state.by_key.retain(|_, limit| limit.busy_until > now);
            state.pruned_at = now;
        }
        state
    }

    /// Counts a call against all the limits, each with its rate per minute, or else returns how long to wait (GCRA).
    pub fn acquire(&self, rates: &[(Key, u32)], now: MonotonicTime) -> Result<(), Duration> {
        let mut state = self.lock(now);
        let intervals = rates.iter().filter_map(|(key, per_minute)| Some((*key, MINUTE.checked_div(*per_minute)?)));
        for (key, interval) in intervals.clone() {
            let limit = state.limit(key, now);
            if limit.busy_until > now + BURST {
                let return_at = limit.next_return.max(limit.busy_until - BURST);
                limit.next_return = return_at + interval;
                return Err(return_at - now + MARGIN);
            }
        }
        intervals.for_each(|(key, interval)| state.limit(key, now).busy_until += interval);
        Ok(())
    }

    /// Blocks `key` for `wait`, and returns whether it was blocked already.
    pub fn block(&self, key: Key, wait: Duration, now: MonotonicTime) -> bool {
        let mut state = self.lock(now);
        let limit = state.limit(key, now);
        let was_blocked = limit.busy_until > now;
        limit.busy_until = limit.busy_until.max(now + wait);
        was_blocked
    }

    pub fn blocked_for(&self, key: Key, now: MonotonicTime) -> Option<Duration> {
        Some(self.lock(now).by_key.get(&key)?.busy_until.checked_sub(now)? + MARGIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channels_backlog_returns_in_order_and_leaves_the_workspace_free() {
        let [workspace, first, second] = [0, 1, 2].map(|byte| Key::from_bytes([byte; 12]));
        let limits = Limits::default();
        let acquire = |channel, now| limits.acquire(&[(channel, 60), (workspace, 120)], now);
        let waits: Vec<_> = (0..1_000).filter_map(|_| acquire(first, Duration::ZERO).err()).collect();
        assert!(waits.iter().map(Duration::as_secs).eq(1..=995));
        assert_eq!((0..9).filter(|_| acquire(second, Duration::ZERO).is_ok()).count(), 4);
        assert!(waits[..100].iter().all(|wait| acquire(first, *wait).is_ok()));
        // The rest was cancelled.
        let next_wait = (0..9).find_map(|_| acquire(first, Duration::from_secs(110)).err());
        assert_eq!(next_wait, Some(Duration::from_secs(1) + MARGIN));
    }
}
