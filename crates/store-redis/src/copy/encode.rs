//! Turns items into the entries that the store's own scripts would have written. Those scripts take one item per call,
//! and apply limits and merging rules that must not change a copy.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::broadcasts::{ChunkId, broadcast_owner};
use belfry_core::ports::copy::{Item, RedisEntry, RedisShape};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::fold_case;
use belfry_core::ports::pauses::PauseRecord;
use belfry_core::ports::raw::RawValue;
use belfry_core::ports::records::{RecordWrite, Transaction};
use belfry_core::ports::schedules::schedule_key;
use belfry_core::store_rules::devices::{TIME_DIGITS, sortable_time};
use belfry_domain::{BroadcastId, Key, NotificationId, UnixMs};

use super::families::{FAMILIES, Handling, Place, Route};
use crate::codec::{self, Result, corrupt, decode_key};
use crate::keys::{KeyNames, hash_owner};
use crate::recipients::{PROFILE_FIELD, StampedDevice, index_member};
use crate::store::RedisStore;
use crate::tokens::{DeviceLocation, recipient_digest};
use crate::{broadcasts, digests, journal, outbox};

/// The registration stamp of copied devices, and the id of copied topics. The store never generates it.
const COPIED: &str = "0";

pub(super) struct Counter {
    pub group: Key,
    pub name: Vec<u8>,
    pub total: i64,
}

#[derive(Default)]
pub(super) struct NotificationsCall {
    pub keys: Vec<Vec<u8>>,
    pub args: Vec<Vec<u8>>,
}

#[derive(Default)]
pub(super) struct Batch {
    /// The arguments of `copy_entries.lua`, by slot.
    pub entries: BTreeMap<Vec<u8>, Vec<Vec<u8>>>,
    /// By shard and operation.
    pub notifications: BTreeMap<(u16, &'static str), NotificationsCall>,
    pub records: Vec<Transaction>,
    pub counters: Vec<Counter>,
    pub snapshots: Vec<(String, RawValue)>,
    pub pauses: Vec<PauseRecord>,
    pub sinks: Vec<String>,
}

impl Batch {
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per kind of item")]
    pub fn add(&mut self, store: &RedisStore, item: Item) -> Result<()> {
        let names = &store.key_names;
        match item {
            Item::ApiKey { number, key } => {
                self.hset(names.installation("keys"), &*key.id, to_json(&key)?);
                self.zadd(names.installation("keyages"), format!("{number:012}{}", key.id), key.created_at.0);
                self.hset(names.installation("keyhashes"), key.hash, key.id);
            }
            Item::AudienceChunk { id, rows } => self.set(names.audience_chunk(id), rows),
            Item::Broadcast { broadcast, content } => {
                let owner = hash_owner(&broadcast_owner(&broadcast));
                self.hset(
                    names.broadcasts(&owner),
                    broadcast.id.0.as_bytes(),
                    broadcasts::encode_broadcast(&broadcast)?,
                );
                self.set(names.broadcast_content(&owner, broadcast.id), content);
                if broadcast.needs_worker() {
                    let member = broadcasts::active_member(&owner, broadcast.id);
                    self.zadd(names.active_broadcasts(names.shard_of_digest(&owner)), member, 0);
                }
            }
            Item::CapReservation { ledger, reservation, latest_send, ttl } => {
                self.write("ZADD", names.ledger(&ledger), reservation.as_bytes(), latest_send.0.to_string(), Some(ttl));
            }
            Item::CollapseGroup { newest, retain_until } => {
                let shard = names.shard_of_text(&newest.group);
                self.hset(names.key_in_shard(shard, b"groups"), &*newest.group, codec::encode_version(newest.version));
                self.zadd(names.key_in_shard(shard, b"grouped"), newest.group, retain_until.0);
            }
            Item::Counter { group, name, total } => self.counters.push(Counter { group, name: name.into(), total }),
            Item::DeadToken { owner, report, ttl } => {
                let (member, keys) = store.locate_dead_token(&owner, &report);
                let (time, id) = member.split_at(TIME_DIGITS);
                self.write("HSET", keys[1].clone(), id, format!("{time}{}", to_json(&report)?), Some(ttl));
                self.write("ZADD", keys[0].clone(), member, "0", Some(ttl));
            }
            Item::Device { owner, recipient, device } => {
                let location = DeviceLocation::new(&owner, &recipient, &device.id);
                let key = self.list_recipient(names, &owner, &recipient);
                self.hset(key, location.hash_field(), StampedDevice::encode(COPIED, &device)?);
                self.hset(store.holders_key(&owner, &device), [b"-".as_slice(), &location.encode()].concat(), COPIED);
                self.hset(
                    store.token_key(&owner, &device),
                    "now",
                    [COPIED.as_bytes(), b" ", &location.encode()].concat(),
                );
            }
            Item::DigestItem { slot, delivery } => {
                let key = key_of(names, names.shard_of(&slot.group), &[b"gi", &digests::encode_slot(slot)]);
                self.hset(key, delivery.0.as_bytes(), "");
            }
            Item::DigestSlot { slot, owner, due_at, is_open } => {
                let shard = names.shard_of(&slot.group);
                let name = digests::encode_slot(slot);
                self.hset(key_of(names, shard, &[b"gi", &name]), "o", digests::encode_owner(&owner)?);
                self.zadd(names.digest_slots(shard), name, due_at.0);
                self.hset(names.key_with_id(b"go", &slot.group), "until", slot.ends_at.0.to_string());
                self.hset(names.key_with_id(b"go", &slot.group), "full", if is_open { "0" } else { "1" });
            }
            Item::Document { key, list, body, ttl } => {
                self.write("SET", names.document(&key), "", body, ttl);
                if let Some(list) = list {
                    self.zadd(names.document(&list), key.as_bytes(), 0);
                }
            }
            Item::JournalEntry { sink, order, entry } => {
                let member =
                    [format!("j:{sink}\0").as_bytes(), &order.to_be_bytes(), &journal::encode_change(entry)].concat();
                self.zadd(names.key_in_shard(names.shard_of(&entry.delivery.0), b"staged"), member, 0);
            }
            Item::ListEntry { list, entry } => {
                let list = list.as_bytes().as_slice();
                let bucket = key_of(names, names.shard_of(&entry.key), &[b"wf:l", &[list[2] % 16, list[3]]]);
                self.zadd(bucket, [list, &entry.position.to_be_bytes(), entry.key.as_bytes()].concat(), 0);
            }
            Item::Mute { owner, topic, recipient } => {
                let shard = store.subscription_shard(&owner, &recipient);
                self.zadd(key_of(names, shard, &[b"tp:m", &hash_owner(&owner), recipient.as_bytes()]), topic, 0);
            }
            Item::Notification(copied) => {
                let id = copied.whole.record.notification.id;
                self.notification_args(names, "records", id).extend(codec::encode_insert_args(*copied)?);
            }
            Item::OutboxMessage(message) => {
                let number = message.seq.to_string();
                let owner = outbox::encode_owner(&message.tenant, &message.environment);
                self.hset(names.installation("outboxowner"), &*number, &*owner);
                self.hset(names.installation("outboxto"), &*number, fold_case(&message.to));
                self.hset(names.installation("outboxbody"), &*number, to_json(&message)?);
                self.zadd([names.installation("outboxof:"), owner].concat(), &*number, message.seq.cast_signed());
                self.zadd(names.installation("outboxall"), number, message.seq.cast_signed());
            }
            Item::OutboxSequence(last) => self.set(names.installation("out"), last.to_string()),
            Item::Pause(pause) => self.pauses.push(*pause),
            Item::Preferences { key, record } => self.set(names.preferences(&key), to_json(&record)?),
            Item::Profile { owner, recipient, json } => {
                let key = self.list_recipient(names, &owner, &recipient);
                self.hset(key, PROFILE_FIELD, json);
            }
            Item::Record { key, body, due, counters } => {
                let write = RecordWrite {
                    key,
                    expected_stamp: Vec::new(),
                    body,
                    due,
                    leave_lists: Vec::new(),
                    join_lists: Vec::new(),
                };
                self.records.push(Transaction { writes: vec![write], counters });
            }
            Item::Redis(entry) => {
                let command = match entry.shape {
                    RedisShape::String => "SET",
                    RedisShape::Hash => "HSET",
                    RedisShape::SortedSet => "ZADD",
                };
                let key = route(names, &entry)
                    .ok_or_else(|| corrupt(&format!("a key \"{}\"", FAMILIES[entry.family].name)))?;
                self.write(command, key, entry.field, entry.value, entry.ttl);
            }
            Item::Schedule { owner, name, due_at, json } => {
                let id = *schedule_key(&owner, &name).as_bytes();
                self.hset(names.schedules(b"texts"), id, json);
                let list = names.schedules(&[b"of".as_slice(), &hash_owner(&owner)].concat());
                self.zadd(list, [name.as_bytes(), b"\0", &id].concat(), 0);
                if let Some(due_at) = due_at {
                    self.zadd(names.schedules(b"due"), id, due_at.0);
                }
            }
            Item::Sink(name) => self.sinks.push(name),
            Item::Subscription { owner, topic, recipient } => {
                let shard = store.subscription_shard(&owner, &recipient);
                let owner = hash_owner(&owner);
                let topic = format!("{topic}\0{COPIED}");
                self.zadd(key_of(names, shard, &[b"tp:t", &owner]), &*topic, 0);
                self.zadd(key_of(names, shard, &[b"tp:s", &owner, topic.as_bytes()]), &*recipient, 0);
                self.zadd(key_of(names, shard, &[b"tp:r", &owner, recipient.as_bytes()]), topic, 0);
            }
            Item::Suppression { owner, entry } => {
                let id = entry.id(&owner);
                let keys = store.suppression_keys(&owner, id);
                let since = sortable_time(entry.since);
                let until = sortable_time(entry.until.unwrap_or(UnixMs(i64::MAX)));
                self.hset(keys[0].clone(), id.rule_key.as_bytes(), format!("{since}{until}{}", to_json(&entry)?));
                self.zadd(
                    keys[1].clone(),
                    [since.as_bytes(), id.address_key.as_bytes(), id.rule_key.as_bytes()].concat(),
                    0,
                );
            }
            Item::TemplateSnapshot { version, value } => self.snapshots.push((version, value)),
            Item::Tombstone { tombstone, moved_revision } => {
                let value = codec::encode_tombstone(&tombstone, moved_revision)?;
                self.notification_args(names, "tombstones", tombstone.id).push(value);
            }
        }
        Ok(())
    }

    pub fn write(
        &mut self,
        command: &str,
        key: Vec<u8>,
        field: impl Into<Vec<u8>>,
        value: impl Into<Vec<u8>>,
        ttl: Option<Duration>,
    ) {
        let slot = key.split_inclusive(|byte| *byte == b'}').next().unwrap_or_default().to_vec();
        let ttl_ms = ttl.map_or(0, |ttl| ttl.as_millis() + 1).to_string();
        self.entries.entry(slot).or_default().extend([command.into(), key, field.into(), value.into(), ttl_ms.into()]);
    }

    fn set(&mut self, key: Vec<u8>, value: String) {
        self.write("SET", key, "", value, None);
    }

    fn hset(&mut self, key: Vec<u8>, field: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        self.write("HSET", key, field, value, None);
    }

    fn zadd(&mut self, key: Vec<u8>, member: impl Into<Vec<u8>>, score: i64) {
        self.write("ZADD", key, member, score.to_string(), None);
    }

    /// Adds a recipient to its owner's list, and returns the recipient's key.
    fn list_recipient(&mut self, names: &KeyNames, owner: &Owner, recipient: &str) -> Vec<u8> {
        let digest = recipient_digest(owner, recipient);
        let list = names.recipients(names.shard_of_digest(&digest), &hash_owner(owner));
        self.zadd(list, index_member(owner, recipient), 0);
        names.recipient(&digest)
    }

    /// Adds a notification to its shard's call, and returns the call's arguments.
    fn notification_args(
        &mut self,
        names: &KeyNames,
        operation: &'static str,
        id: NotificationId,
    ) -> &mut Vec<Vec<u8>> {
        let call = self.notifications.entry((names.shard_of(&id.0), operation)).or_default();
        call.keys.push(names.notification(id));
        &mut call.args
    }
}

/// Returns the key that another Redis's entry has here.
fn route(names: &KeyNames, entry: &RedisEntry) -> Option<Vec<u8>> {
    let family = &FAMILIES[entry.family];
    let Handling::Raw(route, _) = family.handling else { return None };
    let name = [family.name.as_bytes(), &entry.suffix].concat();
    let shard = match route {
        Route::Fixed if family.place == Place::Schedules => return Some(names.schedules(&name)),
        Route::Fixed => return Some([names.installation(""), name].concat()),
        Route::Name => names.shard_of(&decode_key(&entry.suffix).ok()?),
        Route::Field(offset) => names.shard_of(&decode_key(entry.field.get(offset..)?).ok()?),
        Route::FieldText(offset) => names.shard_of_text(str::from_utf8(entry.field.get(offset..)?).ok()?),
        Route::Chunk => names.shard_of_chunk(ChunkId {
            broadcast: BroadcastId(decode_key(&entry.suffix).ok()?),
            upload_number: 0,
            chunk_index: u32::from_be_bytes(*entry.suffix.last_chunk()?),
        }),
    };
    Some(names.key_in_shard(shard, &name))
}

fn key_of(names: &KeyNames, shard: u16, parts: &[&[u8]]) -> Vec<u8> {
    names.key_in_shard(shard, &parts.concat())
}

fn to_json(value: &impl serde::Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|_| corrupt("a copied record"))
}
