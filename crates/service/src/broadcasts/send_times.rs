//! Applies a broadcast's rate to rows that wait for a local time. Limiting how fast they are accepted is not enough,
//! because all rows of a time zone would still become due together.

use std::ops::Range;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_domain::broadcast::{Broadcast, Rate};
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

/// The periods, in Unix microseconds and in order, that accepted rows have reserved. Adjacent ones are merged, which
/// leaves about one per UTC offset, of 50 bytes each.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SendTimes(Vec<Range<i64>>);

impl Document for SendTimes {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(UnixMs(self.0.last().map_or(0, |period| period.end / 1_000)))
    }
}

impl SendTimes {
    /// Returns the document's key, if the broadcast needs one.
    pub(super) fn key(broadcast: &Broadcast) -> Option<Key> {
        let is_needed = broadcast.plan.rate.is_some() && broadcast.plan.local_send_time.is_some();
        is_needed.then(|| broadcast_owner(broadcast).document_key("broadcast_send_times", &[&broadcast.id.to_string()]))
    }

    /// Reserves the first time that the rate leaves free for a row that is due at `due_at`.
    pub(super) fn reserve(&mut self, rate: Rate, due_at: UnixMs, now: UnixMs) -> UnixMs {
        let interval = i64::try_from(rate.per().as_micros().div_ceil(rate.rows().into())).unwrap_or_default();
        self.0.retain(|period| period.end > now.0 * 1_000);
        let mut start = due_at.max(now).0 * 1_000;
        let mut index = 0;
        while let Some(period) = self.0.get(index).filter(|period| period.start < start + interval) {
            start = start.max(period.end);
            index += 1;
        }
        self.0.insert(index, start..start + interval);
        self.0.dedup_by(|next, previous| {
            let is_adjacent = next.start - previous.end < interval;
            if is_adjacent {
                previous.end = next.end;
            }
            is_adjacent
        });
        UnixMs(start / 1_000)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn time_zones_share_the_rate_and_each_starts_on_time() {
        let rate = Rate::new(2, Duration::from_secs(1)).unwrap();
        let mut times = SendTimes::default();
        let reserved = [9_000, 2_200, 1_000, 1_000, 1_000, 2_200, 9_000, -5_000]
            .map(|due_at| times.reserve(rate, UnixMs(due_at), UnixMs(0)).0);
        assert_eq!(reserved, [9_000, 2_200, 1_000, 1_500, 2_700, 3_200, 9_500, 0]);
        assert_eq!(times.0.len(), 3);
        assert_eq!(times.retain_until(), Some(UnixMs(10_000)));
    }
}
