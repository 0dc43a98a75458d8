//! Counts what became of a broadcast's notifications, page by page, from their records.

use std::time::Duration;

use belfry_core::endings::load_ending_context;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::broadcast::Broadcast;
use belfry_domain::ending::Ending;
use belfry_domain::timeline::EntryPoint;

use super::BroadcastService;

/// Each search returns up to 100 notifications.
const MAX_SEARCHES_PER_PAGE: usize = 20;
/// No further search is started after this much time.
const PAGE_TIME_BUDGET: Duration = Duration::from_millis(700);

/// The numbers of notifications on one page, by their ending.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BroadcastResults {
    pub sent: u64,
    pub waiting: u64,
    pub missed: u64,
    pub unknown: u64,
    pub not_wanted: u64,
    pub group: String,
    /// `None` if the page is empty.
    pub category: Option<String>,
    pub next_cursor: Option<u64>,
}

impl BroadcastService {
    /// Counts one page, starting with the newest notifications.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn results(&self, broadcast: &Broadcast, after: Option<u64>) -> Result<BroadcastResults, StoreError> {
        let query = self.notifications_query(broadcast).await?;
        let group = query.group.clone().unwrap_or_default();
        let mut results = BroadcastResults { group, next_cursor: after, ..BroadcastResults::default() };
        if after.is_none() {
            results.missed = self.missed_bad_rows(broadcast).await?;
        }
        let deadline = self.platform.clock.monotonic() + PAGE_TIME_BUDGET;
        let policy = (self.platform.policy)();
        for _ in 0..MAX_SEARCHES_PER_PAGE {
            let page = self.deliveries.search(SearchQuery { after: results.next_cursor, ..query.clone() }).await?;
            let endings = load_ending_context(&*self.deliveries, &policy, &query.owner, &page.records).await?;
            for record in page.records.iter().filter(|record| record.notification.entry_point == EntryPoint::Broadcast)
            {
                results.category.get_or_insert_with(|| record.notification.category().to_owned());
                match endings.ending(record) {
                    None => results.waiting += 1,
                    Some(Ending::Reached) => results.sent += 1,
                    Some(Ending::Missed(_)) => results.missed += 1,
                    Some(Ending::Unknown) => results.unknown += 1,
                    Some(Ending::NotWanted) => results.not_wanted += 1,
                }
            }
            results.next_cursor = page.next_cursor;
            if page.next_cursor.is_none() || self.platform.clock.monotonic() >= deadline {
                break;
            }
        }
        Ok(results)
    }

    /// Other broadcasts may use a group that the caller has named, so such a search is limited to this one's lifetime.
    pub(super) async fn notifications_query(&self, broadcast: &Broadcast) -> Result<SearchQuery, StoreError> {
        let mut query = SearchQuery::for_owner(broadcast_owner(broadcast));
        let group = self.group(&query.owner, broadcast.id).await?;
        if group != broadcast.id.to_string() {
            query.accepted_from = Some(broadcast.created_at);
            query.accepted_until = broadcast.ended_at.map(|at| at.plus(Duration::from_millis(1)));
        }
        Ok(SearchQuery { group: Some(group), ..query })
    }
}
