//! Builds pages of topic lists from sorted scans, and bounds the work of removing subscriptions.

use std::collections::BTreeMap;

use crate::ports::topics::{MAX_TOPIC_PAGE_SIZE, RecipientTopic, Subscriber, TopicPage, TopicSummary};

/// Maximum number of subscriptions or mutes removed by one transaction or script.
pub const REMOVAL_BATCH_SIZE: u16 = 512;
/// Maximum number of batches of deleted topics' subscriptions that one purge removes from a shard.
pub const MAX_BATCHES_PER_PURGE: usize = 64;

/// Rows that a store read from one sorted list: each a topic name or recipient id, and a count or a flag (0 or 1).
pub type Scan = Vec<(String, u64)>;

/// The size of a page, and of each scan that it is built from.
#[derive(Clone, Copy, Debug)]
pub struct PagePlan {
    limit: usize,
    /// The number of rows to read from each list.
    pub scan_size: u16,
}

impl PagePlan {
    /// Plans a page whose items may all be in one list. One extra row shows whether there is another page.
    #[must_use]
    pub fn new(limit: u16) -> Self {
        let limit = limit.clamp(1, MAX_TOPIC_PAGE_SIZE);
        Self { limit: limit.into(), scan_size: limit + 1 }
    }

    /// Plans a page whose items are hashed over `shard_count` lists. Reading somewhat more than each list's share
    /// almost always fills the page; otherwise the page is short.
    #[must_use]
    pub fn spread_over(limit: u16, shard_count: u16) -> Self {
        let plan = Self::new(limit);
        let rows_per_shard = plan.scan_size.div_ceil(shard_count.max(1));
        Self { scan_size: plan.scan_size.min(rows_per_shard + rows_per_shard / 4 + 16), ..plan }
    }

    /// Builds a page from scans of topic names, each with its number of subscribers on one shard.
    #[must_use]
    pub fn topics(self, scans: Vec<Scan>) -> TopicPage<TopicSummary> {
        let (rows, next_cursor) = self.merge(scans, |total: &mut u64, _, count| *total += count);
        let items = rows.into_iter().map(|(name, subscriber_count)| TopicSummary { name, subscriber_count });
        TopicPage { items: items.collect(), next_cursor }
    }

    /// Builds a page from scans of recipient ids, each flagged if the recipient has muted the topic.
    #[must_use]
    pub fn subscribers(self, scans: Vec<Scan>) -> TopicPage<Subscriber> {
        let (rows, next_cursor) = self.merge(scans, |is_muted: &mut bool, _, flag| *is_muted = flag != 0);
        let items = rows.into_iter().map(|(recipient, is_muted)| Subscriber { recipient, is_muted });
        TopicPage { items: items.collect(), next_cursor }
    }

    /// Builds a page from a recipient's subscriptions and mutes. A subscription's flag is 0 if it belongs to a deleted
    /// topic and only waits to be purged.
    #[must_use]
    pub fn recipient_topics(self, subscriptions: Scan, mutes: Scan) -> TopicPage<RecipientTopic> {
        let (rows, next_cursor) = self.merge(vec![subscriptions, mutes], |flags: &mut [bool; 2], scan_index, flag| {
            flags[scan_index] |= flag != 0
        });
        let items = rows
            .into_iter()
            .filter(|(_, flags)| flags.contains(&true))
            .map(|(topic, [is_subscribed, is_muted])| RecipientTopic { topic, is_subscribed, is_muted });
        TopicPage { items: items.collect(), next_cursor }
    }

    /// Merges scans by name and returns the page's rows and next cursor. `accumulate` receives a name's accumulated
    /// value, the index of a scan that has the name, and that row's count or flag.
    fn merge<T: Default>(
        self,
        scans: Vec<Scan>,
        accumulate: impl Fn(&mut T, usize, u64),
    ) -> (Vec<(String, T)>, Option<String>) {
        // A scan that hit the size limit may be followed by unread rows, so nothing after its last name is known to be
        // complete.
        let full_scans = scans.iter().filter(|scan| scan.len() >= usize::from(self.scan_size));
        let complete_until = full_scans.filter_map(|scan| scan.last()).map(|(name, _)| name.clone()).min();
        let mut merged = BTreeMap::<String, T>::new();
        for (index, scan) in scans.into_iter().enumerate() {
            for (name, count_or_flag) in scan {
                if complete_until.as_ref().is_none_or(|last_name| name <= *last_name) {
                    accumulate(merged.entry(name).or_default(), index, count_or_flag);
                }
            }
        }
        let is_truncated = merged.len() > self.limit;
        let rows: Vec<(String, T)> = merged.into_iter().take(self.limit).collect();
        let next_cursor = if is_truncated { rows.last().map(|(name, _)| name.clone()) } else { complete_until };
        (rows, next_cursor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_excludes_names_after_the_end_of_a_size_limited_scan() {
        let plan = PagePlan::spread_over(100, 50);
        let crowded_shard: Scan = (0..plan.scan_size).map(|number| (format!("a{number:03}"), 0)).collect();
        let last_scanned_name = crowded_shard.last().unwrap().0.clone();
        let page = plan.subscribers(vec![crowded_shard, vec![("a".into(), 1), ("b".into(), 0)]]);
        assert_eq!(page.items.len(), usize::from(plan.scan_size) + 1, "`b` may follow rows that were not read");
        assert_eq!(page.items[0], Subscriber { recipient: "a".into(), is_muted: true });
        assert_eq!(page.next_cursor, Some(last_scanned_name));
    }
}
