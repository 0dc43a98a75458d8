//! Nodes that share a store which counts its work, and can fail or delay calls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::NoopTelemetry;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::{DocumentKey, DocumentPart, DocumentStore};
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::raw::{Collection, RawEntry, ScanCursor};
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, TakeDueRequest, Transaction,
};
use belfry_core::records::Result;
use belfry_domain::inbox::{MessageSources, MessageState};
use belfry_domain::{DeliveryId, Key, KeyKind, NotificationId, UnixMs, derive_key};
use belfry_inbox::{
    AddResult, Filter, Folder, Group, InboxDeps, Inboxes, MAX_CAPACITY, Message, NewMessage, Page, PageQuery,
    SeenRecorder,
};
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::rng::SplitMix64;
use futures::future::BoxFuture;

pub const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Default)]
pub struct State {
    /// If set, some calls fail, before or after they take effect.
    pub faults: Option<SplitMix64>,
    /// Each call to the record store, with the number of rows that it touched.
    pub calls: Vec<(&'static str, usize)>,
    /// Runs before the next write.
    pub before_write: Option<BoxFuture<'static, ()>>,
    pub seen: BTreeSet<Key>,
}

pub struct Harness {
    pub store: Arc<SqliteStore>,
    pub clock: Arc<ShiftedClock>,
    state: Mutex<State>,
}

pub fn person(name: &str) -> RecipientRef {
    RecipientRef { owner: Owner { tenant: "acme".into(), environment: "live".into() }, recipient: name.into() }
}

pub fn ann() -> RecipientRef {
    person("ann")
}

/// The id of a message, of its delivery and of its notification.
pub fn id(number: u64) -> Key {
    derive_key(KeyKind::Send, &[&number.to_be_bytes()])
}

pub fn query(limit: u16) -> PageQuery {
    PageQuery { filter: Filter::default(), folders: Folder::ALL.into(), cursor: None, limit }
}

pub fn numbers(page: &Page) -> Vec<u64> {
    page.messages.iter().map(|message| message.payload.parse().unwrap()).collect()
}

impl Harness {
    pub fn new() -> Arc<Self> {
        let clock = Arc::new(ShiftedClock::frozen());
        Arc::new(Self { store: SqliteStore::in_memory(clock.clone()), clock, state: Mutex::default() })
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn node(self: &Arc<Self>) -> Arc<Inboxes> {
        self.node_with("key")
    }

    pub fn node_with(self: &Arc<Self>, keys: &str) -> Arc<Inboxes> {
        Inboxes::new(InboxDeps {
            may_have_documents: true,
            records: self.clone(),
            vault: self.vault(keys),
            clock: self.clock.clone(),
            telemetry: Arc::new(NoopTelemetry),
        })
    }

    pub fn vault(self: &Arc<Self>, keys: &str) -> Arc<Vault> {
        Vault::new(self.clone(), self.clock.clone(), keys, &[7; 32])
    }

    pub fn message(&self, number: u64) -> NewMessage {
        let now = self.clock.now();
        let message = Message {
            id: id(number),
            notification: NotificationId(id(number)),
            delivery: DeliveryId(id(number)),
            group: Group {
                brand: Some(format!("b{}", number % 2)),
                class: format!("c{}", number % 3),
                category: None,
                app: None,
            },
            payload: number.to_string(),
            created_at: now,
            expires_at: now.plus(4 * HOUR),
            state: MessageState::Unread,
            actor: None,
            snoozed_until: None,
            completed_actions: [].into(),
            version: 0,
        };
        NewMessage {
            message,
            sources: MessageSources { keys: vec![id(number)], at: now, sequence: None },
            retry_until: now.plus(4 * HOUR),
            collapse: None,
        }
    }

    pub async fn deliver(&self, node: &Inboxes, numbers: std::ops::Range<u64>) {
        for number in numbers {
            self.clock.advance(Duration::from_millis(1));
            assert_eq!(node.add(&ann(), &self.message(number), MAX_CAPACITY, &|| true).await, Ok(AddResult::Added));
        }
    }

    pub async fn work_after(&self, node: &Inboxes, delay: Duration) {
        self.clock.advance(delay);
        while node.process_due(self).await.unwrap() {}
    }

    pub async fn stored(&self, collection: Collection) -> Vec<RawEntry> {
        self.store.scan(collection, ScanCursor::default(), 100).await.unwrap().entries
    }

    fn maybe_fail(&self) -> Result<()> {
        let should_fail = self.state().faults.as_mut().is_some_and(|rng| rng.chance(5));
        if should_fail { Err(StoreError::Unavailable("injected".into())) } else { Ok(()) }
    }

    async fn write<T>(&self, call: impl Future<Output = Result<T>>) -> Result<T> {
        let interference = self.state().before_write.take();
        if let Some(interference) = interference {
            interference.await;
        }
        self.maybe_fail()?;
        let result = call.await;
        self.maybe_fail().and(result)
    }
}

#[async_trait]
impl SeenRecorder for Harness {
    async fn record_seen(&self, deliveries: Vec<DeliveryId>) -> Result<()> {
        self.maybe_fail()?;
        self.state().seen.extend(deliveries.iter().map(|delivery| delivery.0));
        Ok(())
    }
}

#[async_trait]
impl RecordStore for Harness {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        let rows = transactions
            .iter()
            .flat_map(|transaction| &transaction.writes)
            .map(|write| 1 + write.join_lists.len())
            .sum();
        self.state().calls.push(("commit", rows));
        self.write(self.store.commit_records(transactions)).await
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        self.state().calls.push(("get", keys.len()));
        let fault = self.maybe_fail();
        self.store.get_records(keys).await.into_iter().map(|body| fault.clone().and(body)).collect()
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords> {
        self.write(self.store.take_due_records(requests, now, retry_at)).await
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>> {
        self.state().calls.push(("list", query.limit.into()));
        self.maybe_fail()?;
        self.store.list_records(query).await
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>> {
        self.store.get_counters(group).await
    }
}

#[async_trait]
impl DocumentStore for Harness {
    async fn swap_document(&self, key: DocumentKey, stamp: &[u8], body: &[u8], ttl: Option<Duration>) -> Result<bool> {
        self.write(self.store.swap_document(key, stamp, body, ttl)).await
    }

    async fn get_documents(&self, keys: Vec<Key>, part: DocumentPart) -> Vec<Result<Vec<u8>>> {
        self.store.get_documents(keys, part).await
    }

    async fn list_document_keys(&self, list: Key, after: Option<Key>, limit: u16) -> Result<Vec<Key>> {
        self.store.list_document_keys(list, after, limit).await
    }
}
