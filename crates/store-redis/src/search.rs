//! Search: scans one index in every shard, newest first, and applies the other filters along the way. One call examines
//! a roughly bounded number of records.
//!
//! A global position combines a position within a shard (high bits) with the shard number (low byte). A record that
//! was accepted in another store keeps its global position, so its low byte can be any number.

use std::collections::BTreeMap;

use belfry_core::ports::history::PositionedPage;
use belfry_core::ports::search::{MAX_SCANNED_RECORDS, SearchPage, SearchQuery};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Key, NotificationId};

use crate::client::WaitFor;
use crate::codec::{self, IndexKind, Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, ShardCall, decimal_arg};

/// Index entries read per round trip if the first read did not fill the page.
const SCAN_CHUNK_SIZE: usize = 100;

/// The state of the index scan in one shard.
struct ShardScan {
    shard: u16,
    /// Entries fetched but not yet consumed, with their global positions, newest last.
    buffered: Vec<(u64, Key)>,
    /// Position to resume from once the buffer is empty; `None` if the shard has no more entries.
    resume_position: Option<u64>,
}

impl ShardScan {
    /// Returns the global position of the next buffered entry, or else the position that the scan has reached.
    fn next_position(&self) -> Option<u64> {
        let reached = self.resume_position.map(|position| global_position(position, 0));
        self.buffered.last().map(|(position, _)| *position).or(reached)
    }
}

impl RedisStore {
    pub(super) async fn search_shards(&self, query: &SearchQuery) -> Result<SearchPage> {
        if let Some((ids, next_cursor)) = query.next_id_page() {
            let ids: Vec<Key> = ids.iter().map(|id| id.0).collect();
            let records = self.read_records_by_id(&ids).await?.into_iter().flatten();
            return Ok(SearchPage { records: records.filter(|record| query.matches(record)).collect(), next_cursor });
        }
        let PositionedPage { records, next_cursor } = self.scan_index(query).await?;
        Ok(SearchPage { records: records.into_iter().map(|(_, record)| record).collect(), next_cursor })
    }

    /// Runs a query that does not list notification ids, by scanning an index.
    pub(super) async fn scan_index(&self, query: &SearchQuery) -> Result<PositionedPage> {
        let limit = usize::from(query.limit.clamp(1, 100));
        let (kind, hash) = choose_index(query);
        let mut terms = vec![codec::encode_index_entry(kind, hash).to_vec()];
        if matches!(kind, IndexKind::Label(_)) {
            let (kind, hash) = choose_index(&SearchQuery::for_owner(query.owner.clone()));
            terms.push(codec::encode_index_entry(kind, hash).to_vec());
        }
        let mut scans: Vec<ShardScan> = (0..self.key_names.shard_count())
            .map(|shard| ShardScan {
                shard,
                buffered: Vec::new(),
                resume_position: Some(first_resume_position(query.after)),
            })
            .collect();
        let mut page = PositionedPage::default();
        let (mut scanned_count, mut too_old_count) = (0, 0);
        let mut last_position = None;
        while scanned_count < MAX_SCANNED_RECORDS {
            let chunk_size = if scanned_count < limit { limit } else { SCAN_CHUNK_SIZE };
            self.refill_scans(&mut scans, &terms, chunk_size).await?;
            for scan in &mut scans {
                scan.buffered.retain(|(position, _)| query.after.is_none_or(|after| *position < after));
            }
            let chunk = take_newest(&mut scans, chunk_size);
            if chunk.is_empty() {
                if scans.iter().all(|scan| scan.resume_position.is_none()) {
                    return Ok(page);
                }
                // A long stretch without a match counts toward this call's limit; the next call resumes from here.
                scanned_count += limit;
                last_position = scans.iter().filter_map(ShardScan::next_position).max();
                continue;
            }
            scanned_count += chunk.len();
            let ids: Vec<Key> = chunk.iter().map(|(_, id)| *id).collect();
            for ((position, _), record) in chunk.iter().zip(self.read_records_by_id(&ids).await?) {
                last_position = Some(*position);
                let Some(record) = record else { continue };
                too_old_count += usize::from(query.is_far_before_range(record.notification.created_at));
                if !query.matches(&record) {
                    continue;
                }
                page.records.push((*position, record));
                if page.records.len() == limit {
                    let has_more = chunk.last().is_some_and(|(chunk_end, _)| chunk_end != position)
                        || scans.iter().any(|scan| !scan.buffered.is_empty() || scan.resume_position.is_some());
                    page.next_cursor = has_more.then_some(*position);
                    return Ok(page);
                }
            }
        }
        page.next_cursor = last_position.filter(|_| too_old_count < scanned_count);
        Ok(page)
    }

    /// Refills every scan whose buffer is empty.
    async fn refill_scans(&self, scans: &mut [ShardScan], terms: &[Vec<u8>], limit: usize) -> Result<()> {
        let calls = scans.iter_mut().filter(|scan| scan.buffered.is_empty()).map(|scan| async move {
            let Some(before_position) = scan.resume_position else { return Ok(()) };
            let mut args = vec![decimal_arg(before_position), decimal_arg(limit as u64)];
            args.extend_from_slice(terms);
            let script = &self.scripts.search;
            let call = ShardCall { shard: scan.shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed };
            let mut reply = self.run_on_shard(call).await?.into_iter();
            let entries = replies::into_list(reply.next().ok_or_else(|| corrupt("a script reply"))?)?;
            scan.resume_position = match reply.next() {
                Some(redis::Value::Int(position)) => u64::try_from(position).ok(),
                _ => None,
            };
            for entry in entries {
                let mut values = replies::into_list(entry)?;
                let low_byte = parse_low_byte(values.get(2).cloned(), scan.shard)?;
                values.truncate(2);
                let [id, position] = replies::into_array(redis::Value::Array(values))?;
                let position = u64::try_from(replies::parse_i64(&position)?).map_err(|_| corrupt("a position"))?;
                scan.buffered
                    .push((global_position(position, low_byte), codec::decode_key(&replies::into_bytes(id)?)?));
            }
            scan.buffered.sort_unstable();
            Ok(())
        });
        futures::future::try_join_all(calls).await.map(drop)
    }

    /// Reads the records of the given notification ids, in the same order.
    pub(super) async fn read_records_by_id(&self, ids: &[Key]) -> Result<Vec<Option<NotificationRecord>>> {
        let mut by_shard: BTreeMap<u16, (Vec<usize>, Vec<Vec<u8>>)> = BTreeMap::new();
        for (index, id) in ids.iter().enumerate() {
            let (indices, keys) = by_shard.entry(self.key_names.shard_of(id)).or_default();
            indices.push(index);
            keys.push(self.key_names.notification(NotificationId(*id)));
        }
        let calls = by_shard.into_iter().map(|(shard, (indices, keys))| async move {
            Result::Ok(indices.into_iter().zip(self.read_shard_records(shard, keys).await?))
        });
        let mut results = vec![None; ids.len()];
        for records in futures::future::try_join_all(calls).await? {
            for (index, record) in records {
                // The worker that processes a corrupt record reports it. A newer one is an error, or an erasure would
                // miss it.
                results[index] = codec::corrupt_as_missing(record)?;
            }
        }
        Ok(results)
    }
}

/// Chooses the most selective index among the query's filters.
fn choose_index(query: &SearchQuery) -> (IndexKind, u64) {
    let owner = [query.owner.tenant.as_str(), query.owner.environment.as_str()];
    let index_for = |kind, value: &str| (kind, codec::index_hash(kind, &[owner[0], owner[1], value]));
    if let Some(provider_ref) = &query.provider_ref {
        return (IndexKind::Provider, codec::provider_hash(owner[0], provider_ref));
    }
    if let Some(id) = &query.event_id {
        return index_for(IndexKind::Event, id);
    }
    if let Some(id) = &query.trace_id {
        return index_for(IndexKind::Trace, id);
    }
    if let Some(hash) = &query.address_hash {
        return index_for(IndexKind::Address, hash);
    }
    if let Some(recipient) = &query.recipient {
        return index_for(IndexKind::Recipient, &recipient.hash);
    }
    if let Some(reference) = &query.reference {
        return index_for(IndexKind::Reference, reference);
    }
    if let Some(group) = &query.group {
        return index_for(IndexKind::Group, group);
    }
    let owner_hash = codec::index_hash(IndexKind::Owner, &owner);
    match (query.rare_state(), query.labels().next()) {
        (Some(rare_state), _) => (IndexKind::State, codec::state_hash(owner_hash, rare_state)),
        (None, Some((label, value))) => (IndexKind::Label(label), codec::label_hash(owner_hash, value)),
        (None, None) => (IndexKind::Owner, owner_hash),
    }
}

pub(super) const fn global_position(shard_position: u64, low_byte: u16) -> u64 {
    shard_position << 8 | low_byte as u64
}

pub(super) const fn shard_position(global_position: u64) -> u64 {
    global_position >> 8
}

/// Parses the result of `position_low_byte` in `lua/record.lua`.
pub(super) fn parse_low_byte(reply: Option<redis::Value>, shard: u16) -> Result<u16> {
    reply.map_or(Ok(shard), |reply| Ok(u16::try_from(replies::parse_i64(&reply)?).unwrap_or(shard)))
}

/// Returns the lowest position within a shard that is above every entry after the global cursor.
fn first_resume_position(after: Option<u64>) -> u64 {
    const MAX_POSITION: u64 = (1 << 53) - 1;
    after.map_or(MAX_POSITION, |after| after.div_ceil(1 << 8).min(MAX_POSITION))
}

/// Takes up to `limit` of the newest entries across all shards. To preserve the order, stops early when a shard with an
/// empty buffer may still have an entry newer than every buffered entry.
fn take_newest(scans: &mut [ShardScan], limit: usize) -> Vec<(u64, Key)> {
    let take_next =
        || scans.iter_mut().max_by_key(|scan| (scan.next_position(), !scan.buffered.is_empty()))?.buffered.pop();
    std::iter::from_fn(take_next).take(limit).collect()
}
