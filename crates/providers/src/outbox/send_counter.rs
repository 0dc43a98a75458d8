//! Counts the attempts of each send, for a bounded number of recent sends.

use std::collections::{HashMap, VecDeque};

use belfry_domain::Key;

/// Maximum number of tracked sends. Beyond it the oldest is forgotten, and its simulated temporary failures start over.
const MAX_TRACKED_SENDS: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct SendCounter {
    counts: HashMap<Key, u32>,
    /// The tracked keys, oldest first.
    insertion_order: VecDeque<Key>,
}

impl SendCounter {
    /// Counts one attempt of the send, and returns its number of attempts so far.
    pub(super) fn increment(&mut self, send_key: Key) -> u32 {
        if let Some(count) = self.counts.get_mut(&send_key) {
            *count = count.saturating_add(1);
            return *count;
        }
        if self.insertion_order.len() >= MAX_TRACKED_SENDS
            && let Some(oldest) = self.insertion_order.pop_front()
        {
            self.counts.remove(&oldest);
        }
        self.insertion_order.push_back(send_key);
        self.counts.insert(send_key, 1);
        1
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::{KeyKind, derive_key};

    use super::*;

    #[test]
    fn oldest_send_is_evicted_at_capacity() {
        let mut counter = SendCounter::default();
        let key = |index: usize| derive_key(KeyKind::Send, &[&index.to_be_bytes()]);
        for index in 0..=MAX_TRACKED_SENDS {
            assert_eq!(counter.increment(key(index)), 1);
        }
        assert_eq!((counter.increment(key(1)), counter.increment(key(MAX_TRACKED_SENDS))), (2, 2));
        assert_eq!(
            (counter.increment(key(0)), counter.counts.len(), counter.insertion_order.len()),
            (1, MAX_TRACKED_SENDS, MAX_TRACKED_SENDS)
        );
    }
}
