//! Batches the lookups of every accept, claim and push: suppressions, preferences, recipients and documents. Concurrent
//! callers share a script call: lookups queue up for the next batch while the current batch is in flight. No value is
//! served from a read that began before the request, and a key that several callers request is read once.

use std::sync::{Arc, Weak};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_domain::Key;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::codec::{Result, corrupt};
use crate::store::RedisStore;

/// Maximum number of lookups queued for the next round trip. Further callers wait for capacity.
const QUEUE_CAPACITY: usize = 256;
/// Longest time a batch waits for the previous one, which may be hanging on a server that has since been replaced.
const PREVIOUS_BATCH_TIMEOUT: Duration = Duration::from_millis(10);

/// One caller's lookup of keys that a single script call can access.
struct LookupRequest<T, K> {
    keys: Vec<K>,
    reply: oneshot::Sender<Vec<Result<T>>>,
}

/// Batches lookups of one kind. On Redis Cluster each shard has its own queue, so that a hanging server does not block
/// the other shards.
pub(super) struct LookupBatcher<T, K = Key>(Vec<mpsc::Sender<LookupRequest<T, K>>>);

impl<T: Clone + Send + 'static, K: Clone + Ord + Send + 'static> LookupBatcher<T, K> {
    /// Spawns one batching task for each of `queue_count` queues. `fetch` receives keys that a single script call can
    /// access and returns one result per key.
    pub(super) fn start<Fetch, FetchFuture>(
        store: &Weak<RedisStore>,
        queue_count: u16,
        tasks: &mut JoinSet<()>,
        fetch: Fetch,
    ) -> Self
    where
        Fetch: Fn(Arc<RedisStore>, Vec<K>) -> FetchFuture + Copy + Send + Sync + 'static,
        FetchFuture: Future<Output = Vec<Result<T>>> + Send + 'static,
    {
        let spawn_queue = |_| {
            let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
            let store = store.clone();
            tasks.spawn(run_batches(receiver, move |keys| Some(fetch(store.upgrade()?, keys))));
            sender
        };
        Self((0..queue_count).map(spawn_queue).collect())
    }

    /// Looks up keys of one [script group](RedisStore::script_group), and returns the results in their order.
    pub(super) async fn lookup_in_group(&self, group: u16, keys: Vec<K>) -> Vec<Result<T>> {
        let key_count = keys.len();
        let (reply, reply_rx) = oneshot::channel();
        // If the send fails, the reply sender is dropped with it, which is handled below.
        drop(self.0[usize::from(group)].send(LookupRequest { keys, reply }).await);
        let closing_error = |_| Err(StoreError::Unavailable("the store is closing".into()));
        reply_rx.await.unwrap_or_else(|_| (0..key_count).map(closing_error).collect())
    }
}

impl<T: Clone + Send + 'static> LookupBatcher<T> {
    /// Looks up every key and returns the results in the order of `keys`.
    pub(super) async fn lookup_all(&self, store: &RedisStore, keys: Vec<Key>) -> Vec<Result<T>> {
        let enqueue =
            |keys: Vec<Key>| self.lookup_in_group(keys.first().map_or(0, |key| store.script_group(key)), keys);
        store.fetch_grouped(keys, enqueue).await
    }
}

/// Runs queued lookups in batches until every sender is dropped, or `fetch` returns `None` because the store is gone.
async fn run_batches<T, K, FetchFuture>(
    mut receiver: mpsc::Receiver<LookupRequest<T, K>>,
    fetch: impl Fn(Vec<K>) -> Option<FetchFuture>,
) where
    T: Clone + Send + 'static,
    K: Clone + Ord + Send + 'static,
    FetchFuture: Future<Output = Vec<Result<T>>> + Send + 'static,
{
    let mut queued_requests: Vec<LookupRequest<T, K>> = Vec::new();
    let mut in_flight = JoinSet::<()>::new();
    let mut wait_until = Instant::now();
    while receiver.recv_many(&mut queued_requests, QUEUE_CAPACITY).await > 0 {
        // The timer starts only if a lookup has to wait, because starting so short a timer wakes another thread.
        if in_flight.try_join_next().is_none() && !in_flight.is_empty() {
            drop(timeout_at(wait_until, in_flight.join_next()).await);
            let free_capacity = QUEUE_CAPACITY - queued_requests.len();
            queued_requests.extend(std::iter::from_fn(|| receiver.try_recv().ok()).take(free_capacity));
        }
        let requests: Vec<LookupRequest<T, K>> =
            queued_requests.drain(..).filter(|request| !request.reply.is_closed()).collect();
        let mut distinct_keys: Vec<K> = requests.iter().flat_map(|request| &request.keys).cloned().collect();
        distinct_keys.sort_unstable();
        distinct_keys.dedup();
        let calls: Option<Vec<FetchFuture>> =
            distinct_keys.chunks(MAX_BATCH_ITEMS).map(|keys| fetch(keys.to_vec())).collect();
        let Some(calls) = calls else { return };
        while in_flight.try_join_next().is_some() {}
        in_flight.spawn(async move {
            let results: Vec<Result<T>> = futures::future::join_all(calls).await.into_iter().flatten().collect();
            let result_of = |key: &K| {
                let result = distinct_keys.binary_search(key).ok().and_then(|index| results.get(index));
                result.cloned().unwrap_or_else(|| Err(corrupt("a script reply")))
            };
            for LookupRequest { keys, reply } in requests {
                drop(reply.send(keys.iter().map(result_of).collect()));
            }
        });
        wait_until = Instant::now() + PREVIOUS_BATCH_TIMEOUT;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_key_that_several_callers_request_is_read_once() {
        let [first_key, second_key] = [1, 2].map(|byte| Key::from_bytes([byte; 12]));
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let ((first_tx, first_rx), (second_tx, second_rx)) = (oneshot::channel(), oneshot::channel());
        sender.send(LookupRequest { keys: vec![second_key, first_key], reply: first_tx }).await.unwrap();
        sender.send(LookupRequest { keys: vec![second_key], reply: second_tx }).await.unwrap();
        let fetch = move |keys: Vec<Key>| {
            assert_eq!(keys, [first_key, second_key]);
            Some(std::future::ready(keys.into_iter().map(Ok).collect::<Vec<_>>()))
        };
        tokio::select! {
            biased;
            (first_reply, second_reply) = futures::future::join(first_rx, second_rx) => {
                assert_eq!(first_reply.unwrap(), [Ok(second_key), Ok(first_key)]);
                assert_eq!(second_reply.unwrap(), [Ok(second_key)]);
            }
            () = run_batches(receiver, fetch) => panic!("the batching task exited unexpectedly"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lookups_that_arrive_during_a_batch_share_the_next_one() {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let (open_tx, open_rx) = tokio::sync::watch::channel(false);
        let fetch = move |keys: Vec<u8>| {
            let mut is_open = open_rx.clone();
            Some(async move {
                is_open.wait_for(|is_open| *is_open).await.unwrap();
                vec![Ok(keys.len()); keys.len()]
            })
        };
        let caller = async {
            let mut replies = Vec::new();
            for key in 0..3_u8 {
                let (reply, results) = oneshot::channel();
                sender.send(LookupRequest { keys: vec![key], reply }).await.unwrap();
                replies.push(results);
                tokio::time::advance(Duration::from_millis(1)).await;
            }
            open_tx.send_replace(true);
            futures::future::try_join_all(replies).await.unwrap()
        };
        tokio::select! {
            biased;
            batch_sizes = caller => assert_eq!(batch_sizes, [[Ok(1_usize)], [Ok(2)], [Ok(2)]]),
            () = run_batches(receiver, fetch) => panic!("the batching task exited unexpectedly"),
        }
    }

    #[tokio::test]
    async fn a_lookup_on_a_hanging_server_does_not_block_later_lookups() {
        let (hanging_key, working_key) = (Key::from_bytes([1; 12]), Key::from_bytes([2; 12]));
        let ((sender, receiver), (started_tx, mut started_rx)) = (mpsc::channel(QUEUE_CAPACITY), mpsc::channel(2));
        let fetch = move |keys: Vec<Key>| {
            started_tx.try_send(()).unwrap();
            Some(async move { if keys == [hanging_key] { std::future::pending().await } else { vec![Ok(keys[0])] } })
        };
        let caller = async {
            let ((hanging_reply_tx, _hanging_reply_rx), (working_reply_tx, reply_rx)) =
                (oneshot::channel(), oneshot::channel());
            sender.send(LookupRequest { keys: vec![hanging_key], reply: hanging_reply_tx }).await.unwrap();
            started_rx.recv().await;
            sender.send(LookupRequest { keys: vec![working_key], reply: working_reply_tx }).await.unwrap();
            reply_rx.await.unwrap()
        };
        tokio::select! {
            biased;
            results = caller => assert_eq!(results, [Ok(working_key)]),
            () = run_batches(receiver, fetch) => panic!("the batching task exited unexpectedly"),
        }
    }
}
