//! Search: scans the index of the most selective filter, newest first, and applies the other filters along the way. One
//! call examines a bounded number of records.

use belfry_core::ports::history::{HistoryPage, HistoryRow};
use belfry_core::ports::search::{MAX_SCANNED_RECORDS, SearchQuery};
use belfry_domain::UnixMs;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::Result;
use crate::pool::{Param, Priority, Transaction};
use crate::read::readable_rows;
use crate::sql;
use crate::store::PostgresHistory;
use crate::terms::Terms;

/// The length of a period in `belfry_accept_periods`, the table that maps accept times to ranges of positions. It is
/// part of the stored format.
const PERIOD_MS: i64 = 300_000;

pub(crate) const fn period_of(accepted_at_ms: i64) -> i64 {
    accepted_at_ms.div_euclid(PERIOD_MS)
}

pub(crate) const fn second_of(accepted_at_ms: i64) -> i64 {
    accepted_at_ms.div_euclid(1_000)
}

/// Returns the first and last accept times that the query allows.
fn time_range(query: &SearchQuery) -> (i64, i64) {
    let last_ms = query.accepted_until.map_or(i64::MAX, |until| until.0.saturating_sub(1));
    (query.accepted_from.map_or(i64::MIN, |from| from.0), last_ms)
}

/// Returns the lowest and highest positions that can match. The range may be empty.
async fn position_range(transaction: &Transaction<'_>, query: &SearchQuery) -> Result<(i64, i64)> {
    let cursor_limit = query.after.and_then(|after| i64::try_from(after).ok()).map_or(i64::MAX, |after| after - 1);
    if query.accepted_from.is_none() && query.accepted_until.is_none() {
        return Ok((0, cursor_limit));
    }
    let (first_ms, last_ms) = time_range(query);
    let bounds = [period_of(first_ms), period_of(last_ms), second_of(first_ms), second_of(last_ms)];
    let params: [Param<'_>; 4] = std::array::from_fn(|index| (&bounds[index] as _, Type::INT8));
    let row = transaction.query_one(sql::POSITIONS_OF_TIME_RANGE, &params).await?;
    let (lowest, highest): (Option<i64>, Option<i64>) = (row.try_get(0)?, row.try_get(1)?);
    Ok((lowest.unwrap_or(0), highest.unwrap_or(-1).min(cursor_limit)))
}

/// Builds a page from up to `limit + 1` results of [`sql::search`].
fn to_page(query: &SearchQuery, mut rows: Vec<Row>, limit: usize) -> Result<HistoryPage> {
    let has_extra_row = rows.len() > limit;
    rows.truncate(limit);
    let Some(last_row) = rows.last() else { return Ok(HistoryPage::default()) };
    let (last_position, reached_scan_limit): (i64, bool) = (last_row.try_get("position")?, last_row.try_get(4)?);
    let mut matches = readable_rows(&rows);
    matches.retain(|row| query.matches(&row.record));
    let next_cursor = (has_extra_row || reached_scan_limit).then_some(last_position.cast_unsigned());
    Ok(HistoryPage { rows: matches, next_cursor })
}

impl PostgresHistory {
    pub(crate) async fn search_page(&self, query: &SearchQuery, now: UnixMs) -> Result<HistoryPage> {
        if query.only_missed.is_some() {
            return self.add_decoded_matches(Vec::new(), query, now).await;
        }
        let mut terms = Terms::of_query(query);
        if query.labels().next().is_none() {
            return self.search_by_terms(query, &terms, 0, now).await;
        }
        terms.add_labels(query.labels());
        let rows = self.query(Priority::Request, sql::LAST_UNLABELLED_POSITION, &[]).await?;
        let last_unlabelled: Option<i64> = rows.first().map_or(Ok(None), |row| row.try_get(0))?;
        let first_labelled = last_unlabelled.map_or(0, |position| position + 1);
        let page = self.search_by_terms(query, &terms, first_labelled, now).await?;
        if page.next_cursor.is_some() || last_unlabelled.is_none() {
            return Ok(page);
        }
        let after = Some(query.after.unwrap_or(u64::MAX).min(first_labelled.cast_unsigned()));
        self.add_decoded_matches(page.rows, &SearchQuery { after, ..query.clone() }, now).await
    }

    /// Fills a page over several queries, for filters that need decoded rows: misses, and the brand and category of rows
    /// that have no terms for them.
    async fn add_decoded_matches(
        &self,
        mut rows: Vec<HistoryRow>,
        query: &SearchQuery,
        now: UnixMs,
    ) -> Result<HistoryPage> {
        let terms = Terms::of_query(query);
        let limit = usize::from(query.limit.clamp(1, 100));
        let mut chunk_query = SearchQuery { limit: 100, ..query.clone() };
        for _ in 0..MAX_SCANNED_RECORDS / usize::from(chunk_query.limit) {
            let chunk = self.search_by_terms(&chunk_query, &terms, 0, now).await?;
            rows.extend(chunk.rows);
            chunk_query.after = chunk.next_cursor;
            if rows.len() >= limit || chunk.next_cursor.is_none() {
                break;
            }
        }
        let next_cursor = if rows.len() > limit { Some(rows[limit - 1].position) } else { chunk_query.after };
        rows.truncate(limit);
        Ok(HistoryPage { rows, next_cursor })
    }

    async fn search_by_terms(
        &self,
        query: &SearchQuery,
        terms: &Terms,
        min_position: i64,
        now: UnixMs,
    ) -> Result<HistoryPage> {
        let excluded_attributes: Vec<i64> =
            query.excluded_classes.iter().map(|class| terms.class_attribute(class)).collect();
        let (candidates_sql, index_key) = match terms.keys.first() {
            Some(key) => (sql::CANDIDATES_BY_KEY, *key),
            None => (sql::CANDIDATES_BY_OWNER, terms.owner),
        };
        let (first_ms, last_ms) = time_range(query);
        let limit = query.limit.clamp(1, 100);
        let (scan_limit, row_limit) = (MAX_SCANNED_RECORDS as i64, i64::from(limit) + 1);

        let transaction = self.begin(Priority::Request).await?;
        let (lowest_position, highest_position) = position_range(&transaction, query).await?;
        let lowest_position = lowest_position.max(min_position);
        let params: [Param<'_>; 11] = [
            (&index_key, Type::INT8),
            (&lowest_position, Type::INT8),
            (&highest_position, Type::INT8),
            (&now.0, Type::INT8),
            (&scan_limit, Type::INT8),
            (&terms.keys, Type::INT8_ARRAY),
            (&terms.attributes, Type::INT8_ARRAY),
            (&excluded_attributes, Type::INT8_ARRAY),
            (&first_ms, Type::INT8),
            (&last_ms, Type::INT8),
            (&row_limit, Type::INT8),
        ];
        let rows = transaction.query(&sql::search(candidates_sql), &params).await?;
        transaction.commit().await?;
        to_page(query, rows, usize::from(limit))
    }
}
