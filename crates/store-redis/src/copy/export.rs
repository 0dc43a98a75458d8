//! Turns a slot's keys into items.

use std::collections::BTreeMap;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::{Export, Import, Item, Kind, RedisEntry, RedisShape, Section};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::{Due, ListEntry, WorkQueue};
use belfry_domain::{NotificationId, UnixMs};
use redis::Value;

use super::RedisCopy;
use super::families::{FAMILIES, Family, Handling};
use super::keyspace::{Entry, Slot};
use crate::codec::layout::{ID_LEN, NAME_DIGEST_LEN, moved_tombstone};
use crate::codec::{self, HeaderReader, Result, corrupt, decode_key};
use crate::journal::decode_change;
use crate::recipients::PROFILE_FIELD;

#[async_trait]
impl Export for RedisCopy {
    fn part_count(&self, section: Section) -> usize {
        if section == Section::Live { self.slots().len() } else { self.store.key_names.shard_count().into() }
    }

    async fn export(&self, section: Section, part: usize, target: &dyn Import) -> Result<()> {
        let slot = self.slots().swap_remove(part);
        if section == Section::Records {
            return self.export_keys(&slot, section, slot.find_keys("record_keys", Vec::new()).await?, target).await;
        }
        let mut scan = slot.scan(if section == Section::Live { "" } else { "wf:" });
        while let Some(keys) = scan.next_batch().await? {
            self.export_keys(&slot, section, keys, target).await?;
        }
        Ok(())
    }
}

fn group_by_family(slot: &Slot<'_>, section: Section, keys: Vec<Vec<u8>>) -> Result<BTreeMap<usize, Vec<Vec<u8>>>> {
    let mut by_family = BTreeMap::<_, Vec<_>>::new();
    for key in keys {
        let Some(family) = Family::find(slot.place, &key[slot.root.len()..]) else {
            // The rest of the name may identify a person.
            let start = key[..key.len().min(slot.root.len() + 6)].escape_ascii();
            return Err(StoreError::Corrupt(
                format!("this version cannot copy the Redis key that starts with {start}").into(),
            ));
        };
        if FAMILIES[family].section() == Some(section) {
            by_family.entry(family).or_default().push(key);
        }
    }
    Ok(by_family)
}

impl RedisCopy {
    async fn export_keys(
        &self,
        slot: &Slot<'_>,
        section: Section,
        keys: Vec<Vec<u8>>,
        target: &dyn Import,
    ) -> Result<()> {
        for (family, keys) in group_by_family(slot, section, keys)? {
            let mut reader = slot.read(keys);
            while let Some(mut entries) = reader.next_batch().await? {
                for entry in &mut entries {
                    entry.key.drain(..slot.root.len() + FAMILIES[family].name.len());
                }
                self.export_entries(slot, family, entries, target).await?;
            }
        }
        Ok(())
    }

    /// Each entry's key is only the part after the family's name.
    async fn export_entries(
        &self,
        slot: &Slot<'_>,
        family: usize,
        entries: Vec<Entry>,
        target: &dyn Import,
    ) -> Result<()> {
        let items = match FAMILIES[family].handling {
            Handling::Notifications => return self.export_notifications(slot, entries, target).await,
            Handling::Raw(_, kind) => Ok(entries.into_iter().map(|entry| raw_item(family, kind, entry)).collect()),
            Handling::Tombstones => entries.iter().map(tombstone).collect(),
            Handling::Sinks => entries.iter().map(|entry| text(&entry.field).map(Item::Sink)).collect(),
            Handling::Journals => entries.into_iter().map(journal_entry).collect(),
            Handling::Subscriptions => self.subscriptions(slot, &entries).await,
            Handling::Mutes => entries.iter().map(|entry| self.mute(entry)).collect(),
            Handling::Records => records(slot, entries).await,
            Handling::ListEntries => entries.iter().map(list_entry).collect(),
            Handling::Counters => self.counters(slot, entries).await,
            Handling::Skipped => return Ok(()),
        };
        target.import(items?).await
    }

    /// Leaves out the subscriptions of deleted topics.
    async fn subscriptions(&self, slot: &Slot<'_>, entries: &[Entry]) -> Result<Vec<Item>> {
        let mut topics = Vec::new();
        for entry in entries {
            let (digest, topic) = split_owner_digest(entry)?;
            topics.push([slot.key("tp:t", digest), topic.to_vec()]);
        }
        let scores = slot.scores(topics).await?;
        let mut items = Vec::new();
        for (entry, _) in entries.iter().zip(scores).filter(|(_, score)| score.is_some()) {
            let (digest, topic) = split_owner_digest(entry)?;
            let topic = text(topic.split(|byte| *byte == 0).next().unwrap_or_default())?;
            items.push(Item::Subscription { owner: self.owner(digest)?, topic, recipient: text(&entry.field)? });
        }
        Ok(items)
    }

    fn mute(&self, entry: &Entry) -> Result<Item> {
        let (digest, recipient) = split_owner_digest(entry)?;
        Ok(Item::Mute { owner: self.owner(digest)?, topic: text(&entry.field)?, recipient: text(recipient)? })
    }

    fn owner(&self, digest: &[u8]) -> Result<Owner> {
        let problem =
            "a topic belongs to a tenant and environment without an API key; create one with `belfry keys create`";
        self.owners.get(digest).cloned().ok_or_else(|| StoreError::Corrupt(problem.into()))
    }

    /// The first shard that has a part of a counter exports its total.
    async fn counters(&self, slot: &Slot<'_>, entries: Vec<Entry>) -> Result<Vec<Item>> {
        let mut groups = entries.iter().map(|entry| decode_key(&entry.key)).collect::<Result<Vec<_>>>()?;
        groups.dedup();
        let mut all_parts = self.counter_parts(&groups).await?;
        let mut items = Vec::new();
        for entry in entries {
            let group = decode_key(&entry.key)?;
            let name = text(&entry.field)?;
            let parts = all_parts.remove(&(group, entry.field)).unwrap_or_default();
            let total: i64 = parts.values().sum();
            if total != 0 && parts.keys().next() == Some(&slot.shard) {
                items.push(Item::Counter { group, name, total });
            }
        }
        Ok(items)
    }
}

fn raw_item(family: usize, kind: Option<Kind>, entry: Entry) -> Item {
    let Entry { key, shape, field, value, ttl } = entry;
    // These families hold more than one kind of entry.
    let kind = match kind {
        Some(Kind::Documents) if shape == RedisShape::SortedSet => None,
        Some(Kind::Documents) if ttl.is_some() => Some(Kind::ExpiringDocuments),
        Some(Kind::Devices) if field == PROFILE_FIELD => Some(Kind::Profiles),
        Some(Kind::DigestItems) if field.len() != ID_LEN => None,
        kind => kind,
    };
    Item::Redis(RedisEntry { kind, family, suffix: key, shape, field, value, ttl })
}

fn tombstone(entry: &Entry) -> Result<Item> {
    Ok(Item::Tombstone {
        tombstone: codec::read_tombstone(NotificationId(decode_key(&entry.field)?), &entry.value)?,
        moved_revision: HeaderReader(&entry.value).read_u64(moved_tombstone::REVISION).ok(),
    })
}

fn journal_entry(entry: Entry) -> Result<Item> {
    let order = u64::from_be_bytes(entry.field.try_into().map_err(|_| corrupt("a journal"))?);
    Ok(Item::JournalEntry { sink: text(&entry.key)?, order, entry: decode_change(Value::BulkString(entry.value))? })
}

async fn records(slot: &Slot<'_>, entries: Vec<Entry>) -> Result<Vec<Item>> {
    let mut queues = WorkQueue::SHARED.to_vec();
    for entry in slot.read_all(vec![slot.key("wf:g", b"")]).await? {
        queues
            .push(text(&entry.field)?.parse().ok().and_then(WorkQueue::from_number).ok_or_else(|| corrupt("a name"))?);
    }
    let mut dues = vec![None; entries.len()];
    for queue in queues {
        let key = slot.key("wf:q", queue.number().to_string().as_bytes());
        let members = entries.iter().map(|entry| [key.clone(), entry.field.clone()]).collect();
        for (due, score) in dues.iter_mut().zip(slot.scores(members).await?) {
            *due = due.or(score.map(|at| Due { queue, at: UnixMs(at) }));
        }
    }
    let to_item = |(entry, due): (Entry, Option<Due>)| {
        Ok(Item::Record { key: decode_key(&entry.field)?, body: entry.value, due, counters: Vec::new() })
    };
    entries.into_iter().zip(dues).map(to_item).collect()
}

fn list_entry(entry: &Entry) -> Result<Item> {
    let list = decode_key(&entry.field)?;
    let (position, key) = entry.field[ID_LEN..].split_first_chunk().ok_or_else(|| corrupt("a list entry"))?;
    Ok(Item::ListEntry { list, entry: ListEntry { position: u32::from_be_bytes(*position), key: decode_key(key)? } })
}

fn split_owner_digest(entry: &Entry) -> Result<(&[u8], &[u8])> {
    entry.key.split_at_checked(NAME_DIGEST_LEN).ok_or_else(|| corrupt("a topic's key"))
}

fn text(bytes: &[u8]) -> Result<String> {
    String::from_utf8(bytes.to_vec()).map_err(|_| corrupt("a name"))
}
