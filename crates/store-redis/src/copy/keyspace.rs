//! Lists, reads and deletes a slot's keys in bounded batches, whatever their type.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::copy::{BATCH_BYTES, BATCH_ITEMS, RedisShape};
use belfry_domain::Key;
use futures::future::try_join_all;
use redis::Value;

use super::RedisCopy;
use super::families::{FAMILIES, Family, Place};
use crate::client::{ScriptCall, WaitFor};
use crate::codec::layout::ID_LEN;
use crate::codec::{Result, decode_key};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg};
use crate::wipe::escape_glob;

/// The keys under one hash tag.
pub(super) struct Slot<'a> {
    store: &'a RedisStore,
    pub place: Place,
    /// Meaningful only in [`Place::Shards`].
    pub shard: u16,
    pub root: Vec<u8>,
}

/// A string, a hash's field, a sorted set's member with its score, or a list's item with its index as the field.
pub(super) struct Entry {
    pub key: Vec<u8>,
    pub shape: RedisShape,
    pub field: Vec<u8>,
    pub value: Vec<u8>,
    pub ttl: Option<Duration>,
}

pub(super) struct Scan<'a> {
    slot: &'a Slot<'a>,
    pattern: String,
    cursor: Option<Vec<u8>>,
}

pub(super) struct Reader<'a> {
    slot: &'a Slot<'a>,
    keys: Vec<Vec<u8>>,
    cursor: Vec<u8>,
}

impl RedisStore {
    pub(super) async fn run_copy_op(&self, key: &[u8], operation: &str, mut args: Vec<Vec<u8>>) -> Result<Value> {
        args.insert(0, operation.into());
        let script = &self.scripts.copy_keys;
        let keys = vec![key.to_vec()];
        self.client.run(ScriptCall { script, keys, args, wait_for: WaitFor::Executed, generation: None }).await
    }
}

impl Slot<'_> {
    pub fn key(&self, family: &str, suffix: &[u8]) -> Vec<u8> {
        [&self.root, family.as_bytes(), suffix].concat()
    }

    pub fn scan(&self, name_start: &str) -> Scan<'_> {
        let pattern = format!("{}{name_start}*", escape_glob(&String::from_utf8_lossy(&self.root)));
        Scan { slot: self, pattern, cursor: Some(b"0".to_vec()) }
    }

    pub fn read(&self, keys: Vec<Vec<u8>>) -> Reader<'_> {
        Reader { slot: self, keys, cursor: b"0".to_vec() }
    }

    /// Reads keys that are known to be small.
    pub async fn read_all(&self, keys: Vec<Vec<u8>>) -> Result<Vec<Entry>> {
        let mut reader = self.read(keys);
        let mut entries = Vec::new();
        while let Some(batch) = reader.next_batch().await? {
            entries.extend(batch);
        }
        Ok(entries)
    }

    /// Returns the score of each pair of a sorted set and a member.
    pub async fn scores(&self, members: Vec<[Vec<u8>; 2]>) -> Result<Vec<Option<i64>>> {
        replies::into_list(self.run("scores", members.into_flattened()).await?)?
            .iter()
            .map(replies::parse_score)
            .collect()
    }

    /// Runs an operation that returns keys.
    pub async fn find_keys(&self, operation: &str, args: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>> {
        replies::into_list(self.run(operation, args).await?)?.into_iter().map(replies::into_bytes).collect()
    }

    async fn run(&self, operation: &str, args: Vec<Vec<u8>>) -> Result<Value> {
        self.store.run_copy_op(&self.root, operation, args).await
    }
}

impl Scan<'_> {
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Vec<u8>>>> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        let args = vec![cursor, self.pattern.clone().into_bytes(), decimal_arg(BATCH_ITEMS as u64)];
        let [cursor, keys] = replies::into_array(self.slot.run("scan", args).await?)?;
        self.cursor = Some(replies::into_bytes(cursor)?).filter(|cursor| cursor != b"0");
        replies::into_list(keys)?.into_iter().map(replies::into_bytes).collect::<Result<_>>().map(Some)
    }
}

impl Reader<'_> {
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Entry>>> {
        if self.keys.is_empty() {
            return Ok(None);
        }
        let mut args = vec![decimal_arg(BATCH_ITEMS as u64), decimal_arg(BATCH_BYTES as u64), self.cursor.clone()];
        args.extend(self.keys.iter().take(BATCH_ITEMS).cloned());
        let [finished_count, cursor, pages] = replies::into_array(self.slot.run("read", args).await?)?;
        self.keys.drain(..replies::parse_i64(&finished_count)? as usize);
        self.cursor = replies::into_bytes(cursor)?;
        let mut entries = Vec::new();
        for page in replies::into_list(pages)? {
            let [key, shape, ttl_ms, rows] = replies::into_array(page)?;
            let key = replies::into_bytes(key)?;
            let shape = match replies::into_string(shape)?.as_str() {
                "hash" => RedisShape::Hash,
                "zset" => RedisShape::SortedSet,
                _ => RedisShape::String,
            };
            let ttl = u64::try_from(replies::parse_i64(&ttl_ms)?).ok().map(Duration::from_millis);
            for [field, value] in replies::into_rows(rows)? {
                let field = replies::into_bytes(field)?;
                entries.push(Entry { key: key.clone(), shape, field, value: replies::into_bytes(value)?, ttl });
            }
        }
        Ok(Some(entries))
    }
}

impl RedisCopy {
    pub(super) fn slot(&self, place: Place, shard: u16) -> Slot<'_> {
        let names = &self.store.key_names;
        let root = match place {
            Place::Shards => names.key_in_shard(shard, b""),
            Place::Installation => names.installation(""),
            Place::Schedules => names.schedules(b""),
        };
        Slot { store: &self.store, place, shard, root }
    }

    /// Returns the shards, then the other slots.
    pub(super) fn slots(&self) -> Vec<Slot<'_>> {
        let shards = (0..self.store.key_names.shard_count()).map(|shard| self.slot(Place::Shards, shard));
        shards.chain([self.slot(Place::Schedules, 0), self.slot(Place::Installation, 0)]).collect()
    }

    /// Returns every shard's part of the groups' counters, by group and name.
    pub(super) async fn counter_parts(&self, groups: &[Key]) -> Result<BTreeMap<(Key, Vec<u8>), BTreeMap<u16, i64>>> {
        let reads = (0..self.store.key_names.shard_count()).map(|shard| async move {
            let slot = self.slot(Place::Shards, shard);
            let keys = groups.iter().map(|group| slot.key("wf:c", group.as_bytes())).collect();
            slot.read_all(keys).await
        });
        let mut parts = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (shard, entries) in (0..).zip(try_join_all(reads).await?) {
            for Entry { key, field, value, .. } in entries {
                let group = decode_key(&key[key.len() - ID_LEN..])?;
                parts.entry((group, field)).or_default().insert(shard, replies::parse_i64(&Value::BulkString(value))?);
            }
        }
        Ok(parts)
    }

    /// Counts the owners' recipients without reading them.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn count_recipients(&self) -> Result<u64> {
        let names = &self.store.key_names;
        let mut count = 0;
        for shard in 0..names.shard_count() {
            let lists: Vec<_> = self.owners.values().map(|owner| names.recipients(shard, &hash_owner(owner))).collect();
            for batch in lists.chunks(BATCH_ITEMS) {
                count += replies::parse_i64(&self.slot(Place::Shards, shard).run("members", batch.to_vec()).await?)?;
            }
        }
        Ok(count.unsigned_abs())
    }

    /// Whether the installation holds nothing that a copy would carry or refuse.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn is_empty(&self) -> Result<bool> {
        for slot in self.slots() {
            let mut scan = slot.scan("");
            while let Some(keys) = scan.next_batch().await? {
                let mut families = keys.iter().map(|key| Family::find(slot.place, &key[slot.root.len()..]));
                if families.any(|index| index.is_none_or(|index| FAMILIES[index].section().is_some())) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Empties the record store, after it has been copied elsewhere.
    ///
    /// # Errors
    /// The store is unavailable; some records may remain.
    pub async fn delete_record_store(&self) -> Result<()> {
        self.delete_keys("wf:", &[]).await
    }

    /// Deletes the installation, and its markers last.
    ///
    /// # Errors
    /// The store is unavailable; some keys may remain.
    pub async fn delete_installation(&self) -> Result<()> {
        let slot = self.slot(Place::Installation, 0);
        let kept = ["copylock", "install", "markers"].map(|name| slot.key(name, b""));
        self.delete_keys("", &kept).await?;
        slot.run("delete", kept[1..].to_vec()).await.map(drop)
    }

    async fn delete_keys(&self, name_start: &str, kept: &[Vec<u8>]) -> Result<()> {
        for slot in self.slots() {
            let mut scan = slot.scan(name_start);
            while let Some(mut keys) = scan.next_batch().await? {
                keys.retain(|key| !kept.contains(key));
                slot.run("delete", keys).await?;
            }
        }
        Ok(())
    }
}
