//! Searches both stores. A record keeps its position when it moves, so one cursor pages through both.

use std::cmp::Reverse;
use std::collections::HashSet;

use belfry_core::ports::deliveries::{Owner, SmsSummary, find_sms_to};
use belfry_core::ports::history::{HistoryRow, LiveState};
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{NotificationId, UnixMs};

use super::CombinedStore;
use crate::Result;
use crate::breaker::CallKind;
use crate::expiry::erasure_marker;

/// Whether the state is not final. A record in such a state is always in the live store.
const fn is_unfinished(state: StateName) -> bool {
    matches!(state, StateName::Scheduled | StateName::Queued | StateName::Deferred | StateName::Sending)
}

impl CombinedStore {
    /// Returns one page, ignoring rows that expire at or before `cutoff`.
    pub(super) async fn search_both(&self, query: SearchQuery, cutoff: UnixMs) -> Result<SearchPage> {
        if let Some((ids, next_cursor)) = query.next_id_page() {
            let mut records = self.records_by_id(ids).await?;
            records.retain(|record| query.matches(record));
            return Ok(SearchPage { records, next_cursor });
        }
        if query.state.is_some_and(is_unfinished) {
            return self.live.search(query).await;
        }
        // The live store is searched first: a record that leaves it meanwhile is already in the history store.
        let live_page = self.live.search_with_positions(query.clone()).await?;
        let history_page = self.call_history(CallKind::Required, self.history.search(&query, cutoff)).await?;
        // The page ends at the higher of the two cursors, because one store has not been searched below that position.
        let min_position = live_page.next_cursor.max(history_page.next_cursor);
        let is_in_page = |position: u64| min_position.is_none_or(|min_position| position >= min_position);
        let mut matches = live_page.records;
        let live_ids: HashSet<NotificationId> = matches.iter().map(|(_, record)| record.notification.id).collect();
        matches.retain(|(position, _)| is_in_page(*position));
        let mut rows = history_page.rows;
        rows.retain(|row| is_in_page(row.position) && !live_ids.contains(&row.record.notification.id));
        matches.extend(self.current_records(rows).await?.into_iter().filter(|(_, record)| query.matches(record)));
        matches.sort_by_key(|(position, _)| Reverse(*position));
        let limit = usize::from(query.limit.clamp(1, 100));
        let next_cursor = if matches.len() > limit { Some(matches[limit - 1].0) } else { min_position };
        Ok(SearchPage { records: matches.into_iter().take(limit).map(|(_, record)| record).collect(), next_cursor })
    }

    /// Returns the position and current record of each row that still exists, in no particular order.
    async fn current_records(&self, rows: Vec<HistoryRow>) -> Result<Vec<(u64, NotificationRecord)>> {
        let (mut records, mut uncertain_rows, mut markers) = (Vec::new(), Vec::new(), Vec::new());
        // Rows whose id now belongs to a later notification.
        let mut replaced_rows = Vec::new();
        for (row, state) in self.with_live_states(rows).await? {
            match state {
                LiveState::Record(record) if record.notification.created_at == row.record.notification.created_at => {
                    records.push((row.position, *record));
                }
                LiveState::Moved(moved) if moved == row.moved_tombstone() => records.push((row.position, row.record)),
                // The record may have moved again, or been erased, since the row was read.
                LiveState::Moved(_) | LiveState::Absent => uncertain_rows.push(row),
                LiveState::Deleted(tombstone) if tombstone.dedup_until == row.record.notification.dedup_until => {
                    markers.push(erasure_marker(&row.record, self.clock.now()));
                }
                LiveState::Record(_) | LiveState::Deleted(_) => replaced_rows.push(row),
            }
        }
        let uncertain_ids: Vec<NotificationId> = uncertain_rows.iter().map(|row| row.version().id).collect();
        let latest_rows = self.rows_by_id(&uncertain_ids).await?;
        for row in uncertain_rows {
            match latest_rows.get(&row.version().id) {
                Some(latest_row) if latest_row.version().created_at == row.version().created_at => {
                    records.push((latest_row.position, latest_row.record.clone()));
                }
                Some(_) => replaced_rows.push(row),
                None => {}
            }
        }
        // Replaced rows are deleted once they have expired. With an archive, they count as unexpired and are left to
        // the archiver.
        let cutoff = self.expiry_cutoff();
        let rows_to_delete: Vec<_> =
            replaced_rows.iter().filter(|row| row.expires_at <= cutoff).map(HistoryRow::version).collect();
        // Delete the rows that this search omits: an erasure finds records by searching, so it would miss them.
        if !markers.is_empty() {
            self.call_history(CallKind::Required, self.history.erase(&markers)).await?;
        }
        if !rows_to_delete.is_empty() {
            self.call_history(CallKind::Required, self.history.delete(&rows_to_delete)).await?;
        }
        Ok(records)
    }

    /// Returns each owner's most recent SMS delivery to the address, from either store.
    pub(super) async fn latest_sms_in_both(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>> {
        let mut latest_by_owner = self.live.latest_sms_to(address_hash).await?;
        let history_call = self.history.latest_sms_to(address_hash, self.expiry_cutoff());
        let rows = self.call_history(CallKind::Required, history_call).await?;
        for (_, record) in self.current_records(rows).await? {
            let Some((owner, delivery)) = find_sms_to(record, address_hash) else { continue };
            match latest_by_owner.iter_mut().find(|(known_owner, _)| *known_owner == owner) {
                Some((_, known_delivery)) if known_delivery.created_at < delivery.created_at => {
                    *known_delivery = delivery
                }
                Some(_) => {}
                None => latest_by_owner.push((owner, delivery)),
            }
        }
        Ok(latest_by_owner)
    }
}
