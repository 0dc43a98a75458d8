//! Search: scans the index of the most selective filter, newest first, and applies the other filters along the way. One
//! call examines a bounded number of records.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::{Owner, SmsSummary};
use belfry_core::ports::search::{MAX_SCANNED_RECORDS, SearchPage, SearchQuery};
use belfry_core::store_rules::search::Label;
use belfry_core::stored;
use belfry_domain::ChannelKind;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use rusqlite::{OptionalExtension, params};
use serde::Deserialize;

use crate::database::Result;
use crate::read::ReadQueries;
use crate::rows::{self, StateColumn, address_key};
use crate::sql;

/// The result of checking one record against a query.
struct CandidateMatch {
    /// The record, if all filters match.
    record: Option<NotificationRecord>,
    /// Whether the record is so far before the query's time range that the scan may stop; see
    /// [`SearchQuery::is_far_before_range`].
    is_too_old: bool,
}

impl ReadQueries<'_> {
    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn search(&self, query: &SearchQuery) -> Result<SearchPage> {
        let Some(owner_id) = self.owner_id(&query.owner)? else { return Ok(SearchPage::default()) };
        if let Some((ids, next_cursor)) = query.next_id_page() {
            let mut page = SearchPage { records: Vec::new(), next_cursor };
            for id in ids {
                let Some(seq) = self.notification_seq(*id)? else { continue };
                page.records.extend(self.check_candidate(query, owner_id, seq)?.record);
            }
            return Ok(page);
        }
        // A forged cursor beyond the last possible key is treated as no cursor.
        let max_seq = i64::MAX / crate::schema::DELIVERY_KEYS_PER_NOTIFICATION;
        let before_seq =
            query.after.and_then(|after| i64::try_from(after).ok()).map_or(max_seq, |after| after.min(max_seq));
        let mut candidates = self.find_candidate_seqs(query, owner_id, before_seq)?;
        let hit_scan_limit = candidates.len() == MAX_SCANNED_RECORDS;
        let last_candidate = candidates.last().copied();
        // A record is listed once for each of its deliveries that matches, so remove the repetitions.
        candidates.dedup();
        let limit = usize::from(query.limit.clamp(1, 100));
        let mut page = SearchPage {
            records: Vec::new(),
            next_cursor: last_candidate.filter(|_| hit_scan_limit).and_then(|seq| u64::try_from(seq).ok()),
        };
        let candidate_count = candidates.len();
        let mut all_too_old = true;
        for (index, seq) in candidates.into_iter().enumerate() {
            let candidate_match = self.check_candidate(query, owner_id, seq)?;
            all_too_old &= candidate_match.is_too_old;
            let Some(record) = candidate_match.record else { continue };
            page.records.push(record);
            if page.records.len() == limit {
                let has_more = index + 1 < candidate_count || hit_scan_limit;
                page.next_cursor = u64::try_from(seq).ok().filter(|_| has_more);
                return Ok(page);
            }
        }
        page.next_cursor = page.next_cursor.filter(|_| !all_too_old);
        Ok(page)
    }

    /// Returns the notifications that may have a delivery to an address, one list per owner, each newest first.
    pub(super) fn notification_seqs_by_owner(&self, address_hash: &str) -> Result<Vec<Vec<i64>>> {
        let mut by_owner: BTreeMap<i64, Vec<i64>> = BTreeMap::new();
        let mut statement = self.conn.prepare_cached(sql::OWNERS_OF_ADDRESS)?;
        let mut result_rows = statement.query([address_key(address_hash)])?;
        while let Some(row) = result_rows.next()? {
            by_owner.entry(row.get(0)?).or_default().push(row.get(1)?);
        }
        Ok(by_owner.into_values().collect())
    }

    /// Returns the first SMS to an address among the given notifications, whichever version wrote them.
    pub(super) fn first_sms_to(
        &self,
        notification_seqs: &[i64],
        address_hash: &str,
    ) -> Result<Option<(Owner, SmsSummary)>> {
        #[derive(Deserialize)]
        struct StoredDelivery {
            channel: String,
            #[serde(flatten)]
            sms: SmsSummary,
        }
        let mut statement = self.conn.prepare_cached(sql::DELIVERIES_OF_NOTIFICATION)?;
        for seq in notification_seqs {
            for body in statement.query_map([seq], |row| row.get::<_, String>("body"))? {
                let StoredDelivery { channel, sms } = stored::decode("a delivery", body?.as_bytes())?;
                if channel.parse().is_ok_and(ChannelKind::uses_phone) && sms.address_hash == address_hash {
                    return Ok(Some((self.load_owner(*seq)?, sms)));
                }
            }
        }
        Ok(None)
    }

    fn find_candidate_seqs(&self, query: &SearchQuery, owner_id: i64, before_seq: i64) -> Result<Vec<i64>> {
        let rare_state = query.rare_state();
        let limit = i64::try_from(MAX_SCANNED_RECORDS).unwrap_or(i64::MAX);
        let query_by_key = |sql, key| {
            let mut statement = self.conn.prepare_cached(sql)?;
            let seq_rows = statement.query_map([key, before_seq, limit], |row| row.get(0))?;
            Ok(seq_rows.collect::<rusqlite::Result<_>>()?)
        };
        let external_id_filters = [
            (sql::BY_PROVIDER_REF, &query.provider_ref),
            (sql::BY_EVENT, &query.event_id),
            (sql::BY_TRACE, &query.trace_id),
        ];
        let (sql, filter_value) =
            if let Some((sql, id)) = external_id_filters.iter().find_map(|(sql, id)| Some((*sql, id.as_ref()?))) {
                return query_by_key(sql, rows::external_id_key(id));
            } else if let Some(hash) = &query.address_hash {
                let mut seqs: Vec<i64> = query_by_key(sql::BY_ADDRESS, address_key(hash))?;
                let mut statement = self.conn.prepare_cached(sql::BY_FORMER_ADDRESS)?;
                for seq in statement.query_map(rusqlite::params![hash, before_seq, limit], |row| row.get(0))? {
                    seqs.push(seq?);
                }
                seqs.sort_unstable_by(|left, right| right.cmp(left));
                seqs.truncate(MAX_SCANNED_RECORDS);
                return Ok(seqs);
            } else if let Some(recipient) = &query.recipient {
                return query_by_key(sql::BY_RECIPIENT, address_key(&recipient.hash));
            } else if let Some(reference) = &query.reference {
                (sql::BY_REFERENCE, reference.as_str())
            } else if let Some(group) = &query.group {
                (sql::BY_GROUP, group.as_str())
            } else if let Some(state) = rare_state {
                (sql::BY_RARE_STATE, state.name())
            } else if let Some((label, value)) = query.labels().next() {
                (label_statement(label), value)
            } else {
                return query_by_key(sql::BY_OWNER, owner_id);
            };
        let mut statement = self.conn.prepare_cached(sql)?;
        let seq_rows = statement.query_map(params![owner_id, before_seq, limit, filter_value], |row| row.get(0))?;
        Ok(seq_rows.collect::<rusqlite::Result<_>>()?)
    }

    /// Checks a record against the query, columns first: they rule out most candidates without parsing the body.
    fn check_candidate(&self, query: &SearchQuery, owner_id: i64, seq: i64) -> Result<CandidateMatch> {
        let matches_filter = |filter: &Option<String>, stored: Option<String>| filter.is_none() || *filter == stored;
        // Most of a campaign was sent, and parsing those records is most of a search for its misses.
        if query.only_missed.is_some()
            && query.accepted_from.is_none()
            && self.conn.prepare_cached(sql::SENT_BY_PROVIDERS)?.exists([seq])?
        {
            return Ok(CandidateMatch { record: None, is_too_old: false });
        }
        let mut statement = self.conn.prepare_cached(sql::NOTIFICATION)?;
        let row = statement
            .query_row([seq], |row| {
                let columns_match = row.get::<_, i64>("owner")? == owner_id
                    && matches_filter(&query.class, row.get("class")?)
                    && matches_filter(&query.reference, row.get("reference")?)
                    && matches_filter(&query.group, row.get("grp")?)
                    && query.state.is_none_or(|state| {
                        row.get("state").is_ok_and(|stored_state: StateColumn| may_be_in_state(stored_state.0, state))
                    });
                let needs_body = columns_match || query.accepted_from.is_some();
                let body = if needs_body { Some(row.get::<_, String>("body")?) } else { None };
                Ok((columns_match, row.get::<_, u32>("repeats")?, body))
            })
            .optional()?;
        let Some((columns_match, duplicate_count, Some(body))) = row else {
            return Ok(CandidateMatch { record: None, is_too_old: false });
        };
        if !columns_match {
            // An unreadable record must not fail a search that it does not match.
            let is_too_old = rows::parse_notification(&body)
                .is_ok_and(|notification| query.is_far_before_range(notification.created_at));
            return Ok(CandidateMatch { record: None, is_too_old });
        }
        let notification = rows::parse_notification(&body)?;
        let is_too_old = query.is_far_before_range(notification.created_at);
        if !query.matches_notification(&notification) {
            return Ok(CandidateMatch { record: None, is_too_old });
        }
        let record = NotificationRecord { notification, deliveries: self.load_deliveries(seq)?, duplicate_count };
        Ok(CandidateMatch { record: Some(record).filter(|record| query.matches(record)), is_too_old })
    }
}

const fn label_statement(label: Label) -> &'static str {
    match label {
        Label::Workflow => sql::BY_WORKFLOW,
        Label::Template => sql::BY_TEMPLATE,
        Label::Category => sql::BY_CATEGORY,
        Label::Brand => sql::BY_BRAND,
    }
}

/// Whether a record whose state column is `stored` may actually be in the state `queried`. Claims do not update the
/// column, so a waiting state may mean any waiting state or `Sending`.
fn may_be_in_state(stored: StateName, queried: StateName) -> bool {
    let is_waiting = |state| matches!(state, StateName::Scheduled | StateName::Queued | StateName::Deferred);
    stored == queried || (is_waiting(stored) && (is_waiting(queried) || queried == StateName::Sending))
}
