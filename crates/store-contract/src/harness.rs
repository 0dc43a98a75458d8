//! Test harness: a fresh store and the clock it uses.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use crate::memory_history::MemoryHistory;
use async_trait::async_trait;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::broadcasts::BroadcastStore;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::documents::DocumentStore;
use belfry_core::ports::due::DueIndex;
use belfry_core::ports::history::LiveRecordStore;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::journal::JournalStore;
use belfry_core::ports::outbox::OutboxStore;
use belfry_core::ports::paces::PaceStore;
use belfry_core::ports::pauses::PauseStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::records::RecordStore;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::schedules::ScheduleStore;
use belfry_core::ports::support::SupportStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::ports::topics::TopicStore;
use belfry_domain::UnixMs;
use belfry_store_redis::client::{Durability, RedisClient, RedisClientSettings};
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_store_sqlite::SqliteStore;
use tempfile::TempDir;

/// The time at which every test starts.
pub const START: UnixMs = UnixMs(1_800_000_000_000);

/// A clock that only moves when it is stepped, forwards or backwards.
pub struct ManualClock(AtomicI64);

impl ManualClock {
    pub fn new() -> Arc<Self> {
        Arc::new(Self(AtomicI64::new(START.0)))
    }

    pub fn step(&self, ms: i64) {
        self.0.fetch_add(ms, Ordering::SeqCst);
    }
}

#[async_trait]
impl Clock for ManualClock {
    fn now(&self) -> UnixMs {
        UnixMs(self.0.load(Ordering::SeqCst))
    }

    fn monotonic(&self) -> MonotonicTime {
        Duration::ZERO
    }

    async fn sleep_until(&self, _until: MonotonicTime) {
        panic!("a store must never sleep");
    }
}

/// The store traits whose results include records that have moved to a history store.
pub trait RecordStores: DeliveryStore + RetentionStore + SupportStore + JournalStore {}

impl<S: DeliveryStore + RetentionStore + SupportStore + JournalStore> RecordStores for S {}

/// All the store traits combined.
pub trait AllStores:
    RecordStores
    + DeliveryStore
    + RetentionStore
    + CapStore
    + HoldStore
    + DueIndex
    + PaceStore
    + PauseStore
    + BroadcastStore
    + ApiKeyStore
    + InstallationStore
    + OutboxStore
    + RecipientStore
    + SuppressionStore
    + PreferenceStore
    + ScheduleStore
    + DocumentStore
    + JournalStore
    + SupportStore
    + DigestStore
    + TopicStore
    + RecordStore
    + LiveRecordStore
{
}

impl<S> AllStores for S where
    S: DeliveryStore
        + RetentionStore
        + CapStore
        + HoldStore
        + DueIndex
        + PaceStore
        + PauseStore
        + BroadcastStore
        + ApiKeyStore
        + InstallationStore
        + OutboxStore
        + RecipientStore
        + SuppressionStore
        + PreferenceStore
        + ScheduleStore
        + DocumentStore
        + JournalStore
        + SupportStore
        + DigestStore
        + TopicStore
        + RecordStore
        + LiveRecordStore
{
}

pub struct Harness {
    pub store: Arc<dyn AllStores>,
    pub clock: Arc<ManualClock>,
    pub(crate) backend: BackendAccess,
    _temp_dir: Option<TempDir>,
}

/// How to inspect the stored data directly, bypassing the store.
pub(crate) enum BackendAccess {
    Unavailable,
    WithHistory(Box<crate::moved::HistoryParts>),
    File(PathBuf),
    Redis { url: String, prefix: String },
}

impl Harness {
    pub fn now(&self) -> UnixMs {
        self.clock.now()
    }

    /// Wraps a store that the test opened itself.
    pub fn with_store(store: Arc<dyn AllStores>, clock: &Arc<ManualClock>) -> Self {
        Self { store, clock: clock.clone(), backend: BackendAccess::Unavailable, _temp_dir: None }
    }

    /// Deletes all attachment contents directly, as an operator might. Returns `false` if the backend cannot be
    /// accessed.
    pub fn delete_attachments(&self) -> bool {
        match &self.backend {
            BackendAccess::Unavailable | BackendAccess::WithHistory(_) => return false,
            BackendAccess::File(path) => {
                let conn = rusqlite::Connection::open(path).unwrap();
                conn.execute_batch("PRAGMA busy_timeout = 2000; DELETE FROM attachments").unwrap();
            }
            BackendAccess::Redis { url, prefix } => {
                let mut connection = redis::Client::open(url.as_str()).unwrap().get_connection().unwrap();
                for key in attachment_keys(&mut connection, prefix) {
                    redis::cmd("DEL").arg(key).exec(&mut connection).unwrap();
                }
            }
        }
        true
    }

    /// Returns the sorted sizes of all stored attachment contents, or `None` if the backend cannot be accessed.
    pub fn stored_attachment_sizes(&self) -> Option<Vec<usize>> {
        let mut sizes: Vec<usize> = match &self.backend {
            BackendAccess::Unavailable | BackendAccess::WithHistory(_) => return None,
            BackendAccess::File(path) => {
                let conn = rusqlite::Connection::open(path).unwrap();
                let mut statement = conn.prepare("SELECT length(content) FROM attachments").unwrap();
                statement
                    .query_map([], |row| row.get(0))
                    .unwrap()
                    .map(|length: rusqlite::Result<i64>| length.unwrap() as usize)
                    .collect()
            }
            BackendAccess::Redis { url, prefix } => {
                let mut connection = redis::Client::open(url.as_str()).unwrap().get_connection().unwrap();
                let keys = attachment_keys(&mut connection, prefix);
                let mut length = |key| redis::cmd("HSTRLEN").arg(key).arg("content").query(&mut connection).unwrap();
                keys.iter().map(&mut length).collect()
            }
        };
        sizes.sort_unstable();
        Some(sizes)
    }

    /// Returns the recipient ids found anywhere in the stored subscriptions and mutes, including those of deleted
    /// topics, or `None` if the backend cannot be accessed.
    pub fn stored_topic_recipients(&self) -> Option<BTreeSet<String>> {
        match &self.backend {
            BackendAccess::Unavailable | BackendAccess::WithHistory(_) => None,
            BackendAccess::File(path) => {
                let conn = rusqlite::Connection::open(path).unwrap();
                let sql = "SELECT recipient FROM subscriptions UNION SELECT recipient FROM topic_mutes";
                let mut statement = conn.prepare(sql).unwrap();
                let rows = statement.query_map([], |row| row.get::<_, String>(0)).unwrap();
                Some(rows.map(Result::unwrap).collect())
            }
            BackendAccess::Redis { url, prefix } => {
                let mut connection = redis::Client::open(url.as_str()).unwrap().get_connection().unwrap();
                Some(redis_topic_recipients(&mut connection, prefix))
            }
        }
    }
}

fn redis_topic_recipients(connection: &mut redis::Connection, prefix: &str) -> BTreeSet<String> {
    let mut keys_of_kinds = |kinds: &str| -> Vec<Vec<u8>> {
        redis::cmd("KEYS").arg(format!("{prefix}:{{*}}:tp:{kinds}*")).query(connection).unwrap()
    };
    let (recipient_keys, subscriber_keys) = (keys_of_kinds("[rm]"), keys_of_kinds("s"));
    // A recipient's Redis keys end with a one-letter kind, the owner's 16-byte digest and the recipient id.
    let recipient_id_from_key = |key: Vec<u8>| {
        let kind_offset = key.windows(5).position(|window| window == b"}:tp:").unwrap() + 5;
        String::from_utf8(key[kind_offset + 17..].to_vec()).unwrap()
    };
    let mut recipients: BTreeSet<String> = recipient_keys.into_iter().map(recipient_id_from_key).collect();
    for key in subscriber_keys {
        recipients.extend(redis::cmd("ZRANGE").arg(key).arg(0).arg(-1).query::<Vec<String>>(connection).unwrap());
    }
    recipients
}

fn attachment_keys(connection: &mut redis::Connection, prefix: &str) -> Vec<Vec<u8>> {
    redis::cmd("KEYS").arg(format!("{prefix}:{{*}}:att*")).query(connection).unwrap()
}

pub fn in_memory() -> Harness {
    let clock = ManualClock::new();
    Harness {
        store: SqliteStore::in_memory(clock.clone()),
        clock,
        backend: BackendAccess::Unavailable,
        _temp_dir: None,
    }
}

pub fn in_memory_with_history() -> Harness {
    let clock = ManualClock::new();
    Harness::with_history(SqliteStore::in_memory(clock.clone()), Arc::new(MemoryHistory::default()), &clock)
}

pub fn in_a_file() -> Harness {
    let clock = ManualClock::new();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("belfry.db");
    let store = SqliteStore::open(&path, clock.clone()).unwrap();
    Harness { store, clock, backend: BackendAccess::File(path), _temp_dir: Some(dir) }
}

pub fn in_redis() -> Harness {
    in_redis_on_server(&belfry_test_support::redis::shared(), 4)
}

/// Uses Valkey, with every write waiting for an fsync (WAITAOF).
pub fn in_valkey_with_fsync() -> Harness {
    let url = belfry_test_support::redis::shared_valkey();
    let defaults = RedisClientSettings::for_url(&url).unwrap();
    let client = RedisClient::new(RedisClientSettings { durability: Durability::Fsync, ..defaults }).unwrap();
    in_redis_with_client(client, 4, Some(&url))
}

/// Uses a Redis Cluster with three primaries.
pub fn in_a_cluster() -> Harness {
    in_redis_with_client(RedisClient::from_url(&belfry_test_support::redis::shared_cluster()).unwrap(), 16, None)
}

/// Uses Redis with a single shard, so that claims have one overall order.
pub fn in_one_shard() -> Harness {
    in_redis_on_server(&belfry_test_support::redis::shared(), 1)
}

fn in_redis_on_server(url: &str, shard_count: u16) -> Harness {
    in_redis_with_client(RedisClient::from_url(url).unwrap(), shard_count, Some(url))
}

/// Uses a unique key prefix on a server that all tests share. `url` is given only for a single server, not a cluster.
fn in_redis_with_client(client: RedisClient, shard_count: u16, url: Option<&str>) -> Harness {
    let clock = ManualClock::new();
    let prefix = belfry_test_support::redis::unique_prefix();
    let key_names = KeyNames::new(prefix.clone(), shard_count);
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    Harness {
        store: RedisStore::new(
            client,
            key_names,
            clocks,
            Arc::new(NoopHealthListener),
            belfry_test_support::redis::unique_instance_id(),
        ),
        clock,
        backend: url.map_or(BackendAccess::Unavailable, |url| BackendAccess::Redis { url: url.to_owned(), prefix }),
        _temp_dir: None,
    }
}
