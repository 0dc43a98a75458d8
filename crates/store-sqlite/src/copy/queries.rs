//! Turns each table's rows into items.

use std::time::Duration;

use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::ports::broadcasts::ChunkId;
use belfry_core::ports::copy::{CopiedNotification, Item, Section};
use belfry_core::ports::deliveries::{CollapseGroup, Owner};
use belfry_core::ports::journal::JournalEntry;
use belfry_core::ports::outbox::OutboxMessage;
use belfry_core::ports::recipients::DEAD_TOKEN_RETENTION_MS;
use belfry_core::ports::records::{Due, ListEntry, WorkQueue};
use belfry_domain::digest::DigestSlot;
use belfry_domain::notification::Tombstone;
use belfry_domain::{BroadcastId, DeliveryId, Key, NotificationId, UnixMs};
use rusqlite::types::FromSql;
use rusqlite::{OptionalExtension, Row};

use crate::database::Result;
use crate::errors::DbError;
use crate::read::{ReadQueries, active_claim_from_row};
use crate::rows::{self, FingerprintColumn, StateColumn, delivery_key, unsigned};
use crate::sql;

/// Returns `None` for a row that has expired or is waiting to be deleted.
type ToItem = fn(&ExportedRow<'_, '_>) -> Result<Option<Item>>;

pub(super) struct Query {
    pub table: &'static str,
    /// The primary key. The table's alias is `t`.
    pub key: &'static str,
    joins: &'static str,
    pub to_item: ToItem,
}

impl Query {
    /// Selects the rows after a key. Of two columns with one name, the table's own is read.
    pub fn sql(&self) -> String {
        let Self { table, key, joins, .. } = self;
        let after = vec!["?"; key.split(',').count()].join(", ");
        format!("SELECT {key}, * FROM {table} t {joins} WHERE ({key}) > ({after}) ORDER BY {key}")
    }
}

const fn query(table: &'static str, key: &'static str, joins: &'static str, to_item: ToItem) -> Query {
    Query { table, key, joins, to_item }
}

pub(super) const fn queries_of(section: Section) -> &'static [Query] {
    match section {
        Section::Live => LIVE,
        Section::Records => RECORDS,
        Section::Counters => COUNTERS,
    }
}

const OWNER: &str = "LEFT JOIN owners o ON o.id = t.owner";
const OWNER_AND_TOPIC: &str = "LEFT JOIN owners o ON o.id = t.owner LEFT JOIN topics p ON p.id = t.topic";
const CONTENT: &str = "LEFT JOIN (SELECT broadcast, body AS content FROM said) ON broadcast = t.seq";

const LIVE: &[Query] = &[
    query("api_keys", "t.seq", "", |row| Ok(Some(Item::ApiKey { number: row.number("seq")?, key: row.body()? }))),
    query("templates", "t.id", "", |row| {
        let version: String = row.get("version")?;
        Ok(row.reads.template(&version)?.map(|value| Item::TemplateSnapshot { version, value }))
    }),
    query("documents", "t.seq", "", |row| {
        let ttl = match row.get::<Option<i64>>("gone_at")?.map(|gone_at| row.ttl(gone_at)) {
            Some(None) => return Ok(None),
            ttl => ttl.flatten(),
        };
        let list = row.get::<Option<_>>("list")?.map(Key::from_bytes);
        Ok(Some(Item::Document { key: row.key("id")?, list, body: row.get("body")?, ttl }))
    }),
    query("notifications", "t.seq", "", notification),
    query("tombstones", "t.seq", "LEFT JOIN moved_revisions USING (id)", |row| {
        let tombstone = Tombstone {
            id: NotificationId(row.key("id")?),
            fingerprint: row.get::<FingerprintColumn>("fingerprint")?.0,
            state: row.get::<StateColumn>("state")?.0,
            dedup_until: row.time("remembered_until")?,
        };
        Ok(Some(Item::Tombstone { tombstone, moved_revision: row.get::<Option<_>>("revision")?.map(unsigned) }))
    }),
    query("collapse_groups", "t.id", "", |row| {
        let newest = CollapseGroup { group: row.get("grp")?, version: row.get("newest")? };
        Ok(Some(Item::CollapseGroup { newest, retain_until: row.time("kept_until")? }))
    }),
    query("profiles", "t.seq", OWNER, |row| {
        Ok(Some(Item::Profile { owner: row.owner()?, recipient: row.get("recipient")?, json: row.get("body")? }))
    }),
    query("devices", "t.seq", OWNER, |row| {
        Ok(Some(Item::Device { owner: row.owner()?, recipient: row.get("recipient")?, device: row.body()? }))
    }),
    query("dead_tokens", "t.seq", OWNER, |row| {
        let Some(ttl) = row.ttl(row.get::<i64>("heard_at")? + DEAD_TOKEN_RETENTION_MS) else { return Ok(None) };
        Ok(Some(Item::DeadToken { owner: row.owner()?, report: row.body()?, ttl }))
    }),
    query("suppressions", "t.seq", OWNER, |row| {
        Ok(Some(Item::Suppression { owner: row.owner()?, entry: row.body()? }))
    }),
    query("preferences", "t.seq", "", |row| {
        Ok(Some(Item::Preferences { key: row.key("person")?, record: row.body()? }))
    }),
    query("subscriptions", "t.topic, t.recipient", OWNER_AND_TOPIC, |row| {
        if row.get("deleted")? {
            return Ok(None);
        }
        Ok(Some(Item::Subscription { owner: row.owner()?, topic: row.get("name")?, recipient: row.get("recipient")? }))
    }),
    query("topic_mutes", "t.owner, t.recipient, t.name", OWNER, |row| {
        Ok(Some(Item::Mute { owner: row.owner()?, topic: row.get("name")?, recipient: row.get("recipient")? }))
    }),
    query("cap_places", "t.seq", "", |row| {
        let Some(ttl) = row.ttl(row.get("gone_at")?) else { return Ok(None) };
        let reservation = row.key("reservation")?;
        Ok(Some(Item::CapReservation {
            ledger: row.key("ledger")?,
            reservation,
            latest_send: row.time("latest")?,
            ttl,
        }))
    }),
    query("pauses", "t.id", "", |row| Ok(Some(Item::Pause(row.body()?)))),
    query("schedules", "t.seq", OWNER, |row| {
        let due_at = row.get::<Option<_>>("look_at")?.map(UnixMs);
        Ok(Some(Item::Schedule { owner: row.owner()?, name: row.get("name")?, due_at, json: row.get("body")? }))
    }),
    query("gather_slots", "t.grp, t.until", "", |row| {
        let due_at = row.time("due_at")?;
        Ok(Some(Item::DigestSlot { slot: row.slot()?, owner: row.owner()?, due_at, is_open: row.get("open")? }))
    }),
    query("gathered", "t.grp, t.until, t.item", "", |row| {
        Ok(Some(Item::DigestItem { slot: row.slot()?, delivery: DeliveryId(row.key("item")?) }))
    }),
    query("broadcasts", "t.seq", CONTENT, |row| {
        Ok(Some(Item::Broadcast { broadcast: row.body()?, content: row.get("content")? }))
    }),
    query("audience_rows", "t.seq", "", |row| {
        let broadcast = BroadcastId(row.key("broadcast")?);
        let id = ChunkId { broadcast, upload_number: row.get("upload")?, chunk_index: row.get("chunk")? };
        Ok(Some(Item::AudienceChunk { id, rows: row.get("body")? }))
    }),
    query("sinks", "t.name", "", |row| Ok(Some(Item::Sink(row.get("name")?)))),
    query("journal", "t.sink, t.seq", "", |row| {
        let entry = JournalEntry {
            delivery: DeliveryId(row.key("delivery")?),
            rev: row.number("rev")?,
            state: row.get::<StateColumn>("state")?.0,
            at: row.get::<Option<_>>("at")?.map(UnixMs),
        };
        Ok(Some(Item::JournalEntry { sink: row.get("sink")?, order: row.number("seq")?, entry }))
    }),
    query("outbox", "t.seq", "", |row| {
        Ok(Some(Item::OutboxMessage(Box::new(OutboxMessage { seq: row.number("seq")?, ..row.body()? }))))
    }),
    query("sqlite_sequence", "t.rowid", "", |row| {
        Ok((row.get::<String>("name")? == "outbox").then_some(Item::OutboxSequence(row.number("seq")?)))
    }),
];

const RECORDS: &[Query] = &[
    query("workflow_records", "t.seq", "", |row| {
        let to_due = |number: u8| -> Result<Due> {
            let queue = WorkQueue::from_number(number);
            Ok(Due { queue: queue.ok_or_else(|| DbError::Corrupt("a record".into()))?, at: row.time("due_at")? })
        };
        let due = row.get::<Option<_>>("queue")?.map(to_due).transpose()?;
        Ok(Some(Item::Record { key: row.key("id")?, body: row.get("body")?, due, counters: Vec::new() }))
    }),
    query("workflow_lists", "t.list, t.position, t.record", "", |row| {
        let entry = ListEntry { position: row.get("position")?, key: row.key("record")? };
        Ok(Some(Item::ListEntry { list: row.key("list")?, entry }))
    }),
];

const COUNTERS: &[Query] = &[query("workflow_counters", "t.grp, t.name", "", |row| {
    Ok(Some(Item::Counter { group: row.key("grp")?, name: row.get("name")?, total: row.get("value")? }))
})];

/// Leaves the attachments' contents empty.
fn notification(row: &ExportedRow<'_, '_>) -> Result<Option<Item>> {
    let seq: i64 = row.get("seq")?;
    let mut attachments = Vec::new();
    for digest in row.reads.conn.prepare_cached(sql::ATTACHED_DIGESTS)?.query_map([seq], |found| found.get(0))? {
        attachments.push(AttachmentBlob { id: AttachmentId::from_bytes(digest?), content: Vec::new().into() });
    }
    let Some(whole) = row.reads.load_whole_record(seq, attachments)? else { return Ok(None) };
    let mut fence_query = row.reads.conn.prepare_cached(sql::DELIVERY_FENCE)?;
    let mut claim_query = row.reads.conn.prepare_cached(sql::DELIVERY_CLAIM)?;
    let mut fences = Vec::new();
    let mut claims = Vec::new();
    for delivery in &whole.record.deliveries {
        let id = [delivery_key(&delivery.id)];
        fences.push(unsigned(fence_query.query_row(id, |found| found.get(0))?));
        claims.extend(claim_query.query_row(id, |found| active_claim_from_row(found, row.now)).optional()?);
    }
    let copied = CopiedNotification { whole, fences, claims, recipient_hash: None, collapse_groups: Vec::new() };
    Ok(Some(Item::Notification(Box::new(copied))))
}

pub(super) struct ExportedRow<'a, 'statement> {
    pub reads: ReadQueries<'a>,
    pub row: &'a Row<'statement>,
    pub now: UnixMs,
}

impl ExportedRow<'_, '_> {
    fn get<T: FromSql>(&self, column: &str) -> Result<T> {
        Ok(self.row.get(column)?)
    }

    fn key(&self, column: &str) -> Result<Key> {
        self.get(column).map(Key::from_bytes)
    }

    fn number(&self, column: &str) -> Result<u64> {
        self.get(column).map(unsigned)
    }

    fn time(&self, column: &str) -> Result<UnixMs> {
        self.get(column).map(UnixMs)
    }

    fn body<T: serde::Serialize + serde::de::DeserializeOwned>(&self) -> Result<T> {
        rows::from_json("a record", &self.get::<String>("body")?)
    }

    fn owner(&self) -> Result<Owner> {
        Ok(Owner { tenant: self.get("tenant")?, environment: self.get("environment")? })
    }

    fn slot(&self) -> Result<DigestSlot> {
        Ok(DigestSlot { group: self.key("grp")?, ends_at: self.time("until")? })
    }

    /// Returns the time left until `expires_at`, if any.
    fn ttl(&self, expires_at: i64) -> Option<Duration> {
        (expires_at > self.now.0).then(|| UnixMs(expires_at).since(self.now))
    }
}
