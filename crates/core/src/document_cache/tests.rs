//! Tests the cache on a sharded store in memory, whose shards can fail, hang or lose their data.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use async_trait::async_trait;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use super::*;
use crate::ports::documents::{DocumentPart, DocumentStore, version_stamp};

const SHARD_COUNT: u8 = 16;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Fails,
    Hangs,
}

/// An in-memory store and a manual clock. Time passes only when a test advances it, and every sleep ends at once.
#[derive(Default)]
struct FakeStoreAndClock {
    documents: Mutex<BTreeMap<Key, Vec<u8>>>,
    faults: Mutex<BTreeMap<u8, Fault>>,
    read_count: AtomicUsize,
    elapsed_secs: AtomicU64,
}

fn shard_of(key: Key) -> u8 {
    key.as_bytes()[1] % SHARD_COUNT
}

impl FakeStoreAndClock {
    async fn apply_shard_fault(&self, key: Key) -> Result<()> {
        let fault = self.faults.lock().get(&shard_of(key)).copied();
        match fault {
            None => Ok(()),
            Some(Fault::Fails) => Err(StoreError::Unavailable("the shard is down".into())),
            Some(Fault::Hangs) => std::future::pending().await,
        }
    }

    fn set_faulty_shards(&self, shards: impl IntoIterator<Item = u8>, fault: Fault) {
        *self.faults.lock() = shards.into_iter().map(|shard| (shard, fault)).collect();
    }

    fn advance(&self, duration: Duration) {
        self.elapsed_secs.fetch_add(duration.as_secs(), Ordering::SeqCst);
    }
}

#[async_trait]
impl DocumentStore for FakeStoreAndClock {
    async fn swap_document(&self, key: DocumentKey, expected: &[u8], next: &[u8], _: Option<Duration>) -> Result<bool> {
        self.apply_shard_fault(key.key).await?;
        let mut documents = self.documents.lock();
        let stored = documents.entry(key.key).or_default();
        let is_expected = version_stamp(stored) == expected;
        if is_expected {
            *stored = next.to_vec();
        }
        Ok(is_expected)
    }

    async fn get_documents(&self, keys: Vec<Key>, part: DocumentPart) -> Vec<Result<Vec<u8>>> {
        self.read_count.fetch_add(1, Ordering::SeqCst);
        let mut results = Vec::new();
        for key in keys {
            let fault_result = self.apply_shard_fault(key).await;
            let stored = self.documents.lock().get(&key).cloned().unwrap_or_default();
            let stored = if part == DocumentPart::Stamp { version_stamp(&stored).to_vec() } else { stored };
            results.push(fault_result.map(|()| stored));
        }
        results
    }

    async fn list_document_keys(&self, _: Key, _: Option<Key>, _: u16) -> Result<Vec<Key>> {
        unreachable!("these tests list nothing")
    }
}

#[async_trait]
impl Clock for FakeStoreAndClock {
    fn now(&self) -> UnixMs {
        UnixMs(0).plus(self.monotonic())
    }

    fn monotonic(&self) -> MonotonicTime {
        Duration::from_secs(self.elapsed_secs.load(Ordering::SeqCst))
    }

    async fn sleep_until(&self, _: MonotonicTime) {}
}

#[derive(Serialize, Deserialize)]
struct Note(u32);

impl Document for Note {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

fn new_node(fake_store: &Arc<FakeStoreAndClock>) -> DocumentCache<Note> {
    DocumentCache::new("note", 8, Vault::new(fake_store.clone(), fake_store.clone(), "", &[7; 32]), fake_store.clone())
}

fn owner(owner_number: usize) -> Owner {
    Owner { tenant: owner_number.to_string(), environment: "live".into() }
}

async fn put(node: &DocumentCache<Note>, owner: &Owner, value: u32) -> Result<()> {
    node.update(owner, "a", |note| *note = Some(Note(value))).await
}

async fn get(node: &DocumentCache<Note>, owner: &Owner) -> Result<Option<u32>> {
    Ok(node.get(owner, "a").await?.map(|note| note.0))
}

#[tokio::test]
async fn owners_without_documents_share_one_read_a_second_and_take_no_memory() {
    let fake_store: Arc<FakeStoreAndClock> = Arc::default();
    let (writer, reader) = (new_node(&fake_store), new_node(&fake_store));
    put(&writer, &owner(0), 1).await.unwrap();
    assert_eq!(get(&reader, &owner(1)).await, Ok(None));
    fake_store.read_count.store(0, Ordering::SeqCst);
    fake_store.advance(Duration::from_secs(1));
    for owner_number in 1..=10_000 {
        assert_eq!(get(&reader, &owner(owner_number)).await, Ok(None));
    }
    assert_eq!((fake_store.read_count.load(Ordering::SeqCst), reader.lock().owners.len()), (1, 0));
}

#[tokio::test]
async fn cached_documents_and_owners_without_documents_survive_any_two_shard_outages() {
    let fake_store: Arc<FakeStoreAndClock> = Arc::default();
    let reader = new_node(&fake_store);
    put(&new_node(&fake_store), &owner(0), 1).await.unwrap();
    assert_eq!(get(&reader, &owner(0)).await, Ok(Some(1)));
    for fault in [Fault::Fails, Fault::Hangs] {
        for shards in (0..SHARD_COUNT).flat_map(|first| (0..first).map(move |second| [first, second])) {
            fake_store.set_faulty_shards(shards, fault);
            fake_store.advance(DOCUMENT_TTL);
            assert_eq!(get(&new_node(&fake_store), &owner(1)).await, Ok(None), "a new node: {shards:?} {fault:?}");
            assert_eq!(get(&reader, &owner(0)).await, Ok(Some(1)), "{shards:?} {fault:?}");
        }
    }
}

#[tokio::test]
async fn get_fails_instead_of_returning_a_stale_document() {
    let fake_store: Arc<FakeStoreAndClock> = Arc::default();
    let (writer, reader) = (new_node(&fake_store), new_node(&fake_store));
    let owner_shard = shard_of(writer.list_key(&owner(0)));
    for (value, shards) in [(1, owner_shard..owner_shard + 1), (2, owner_shard..owner_shard + 1), (3, 0..SHARD_COUNT)] {
        put(&writer, &owner(0), value).await.unwrap();
        assert_eq!(get(&writer, &owner(0)).await, Ok(Some(value)));
        fake_store.advance(MAX_STALENESS);
        fake_store.set_faulty_shards(shards, Fault::Fails);
        assert!(get(&reader, &owner(0)).await.is_err(), "{value}");
        fake_store.set_faulty_shards([], Fault::Fails);
        assert_eq!(get(&reader, &owner(0)).await, Ok(Some(value)));
    }
}

#[tokio::test]
async fn a_change_is_acknowledged_only_if_every_copy_of_the_index_has_it() {
    for shard in [0, 1, 3] {
        let fake_store: Arc<FakeStoreAndClock> = Arc::default();
        let (writer, reader) = (new_node(&fake_store), new_node(&fake_store));
        put(&writer, &owner(0), 1).await.unwrap();
        assert_eq!(get(&reader, &owner(0)).await, Ok(Some(1)));
        fake_store.set_faulty_shards([shard], Fault::Fails);
        assert!(put(&writer, &owner(0), 2).await.is_err());
        fake_store.set_faulty_shards([], Fault::Fails);
        fake_store.advance(DOCUMENT_TTL);
        let stored = writer.read(&owner(0), "a").await.unwrap().map(|note| note.0);
        assert_eq!(get(&reader, &owner(0)).await, Ok(stored), "nodes converge after a failed change");
    }
}

#[tokio::test]
async fn documents_stay_visible_when_an_index_copy_is_lost_and_a_write_repairs_it() {
    let fake_store: Arc<FakeStoreAndClock> = Arc::default();
    put(&new_node(&fake_store), &owner(0), 1).await.unwrap();
    fake_store.documents.lock().retain(|key, _| key.as_bytes()[..2] != [0, 0]);
    let writer = new_node(&fake_store);
    assert_eq!(get(&writer, &owner(0)).await, Ok(Some(1)));
    put(&writer, &owner(0), 2).await.unwrap();
    fake_store.set_faulty_shards([1, 3], Fault::Fails);
    assert_eq!(new_node(&fake_store).is_used_by(&owner(0)).await, Ok(true));
}

#[tokio::test]
async fn the_cache_is_bounded_and_one_owner_cannot_displace_another() {
    let fake_store: Arc<FakeStoreAndClock> = Arc::default();
    let cache = new_node(&fake_store);
    for owner_number in 0..2 {
        put(&cache, &owner(owner_number), 1).await.unwrap();
    }
    get(&cache, &owner(0)).await.unwrap();
    for name in 0..100 {
        cache.get(&owner(1), &name.to_string()).await.unwrap();
        let state = cache.lock();
        assert_eq!(state.document_count, state.owners.values().map(HashMap::len).sum::<usize>());
        assert!(state.document_count <= 8 && state.owners.contains_key(&owner(0)));
    }
}
