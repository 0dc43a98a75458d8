//! Fault-injecting implementations of the topic and workflow store traits for [`FaultyStore`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, RecordWrite, TakeDueRequest, Transaction, WorkQueue,
};
use belfry_core::ports::topics::{
    RecipientTopic, Subscriber, SubscriberChangeCounts, SubscriberChanges, TopicPage, TopicStore, TopicSummary,
};
use belfry_core::work_queue::Tier;
use belfry_domain::{Key, UnixMs};

use super::bugs::Bug;
use super::executor::WORLD;
use super::faulty_store::FaultyStore;
use super::workflows::faults::Point;
use super::workflows::sequences::sequence_record_key;
use super::workflows::two_stores::TwoStores;

type Result<T> = std::result::Result<T, StoreError>;

#[async_trait]
impl TopicStore for FaultyStore {
    async fn update_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        changes: &SubscriberChanges,
    ) -> Result<SubscriberChangeCounts> {
        self.with_faults(self.inner.update_subscribers(owner, topic, changes)).await
    }

    async fn delete_topic(&self, owner: &Owner, topic: &str) -> Result<u64> {
        self.with_faults(self.inner.delete_topic(owner, topic)).await
    }

    async fn count_subscribers(&self, owner: &Owner, topic: &str) -> Result<u64> {
        self.with_faults(self.inner.count_subscribers(owner, topic)).await
    }

    async fn list_topics(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<TopicPage<TopicSummary>> {
        self.with_faults(self.inner.list_topics(owner, after, limit)).await
    }

    async fn list_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<Subscriber>> {
        self.with_faults(self.inner.list_subscribers(owner, topic, after, limit)).await
    }

    async fn list_recipient_topics(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<RecipientTopic>> {
        self.with_faults(self.inner.list_recipient_topics(owner, recipient, after, limit)).await
    }

    async fn set_topic_muted(&self, owner: &Owner, recipient: &str, topic: &str, is_muted: bool) -> Result<()> {
        self.with_faults(self.inner.set_topic_muted(owner, recipient, topic, is_muted)).await
    }

    async fn erase_recipient_topics(&self, owner: &Owner, recipient: &str) -> Result<()> {
        self.with_faults(self.inner.erase_recipient_topics(owner, recipient)).await
    }
}

/// Whether the transaction's first write puts a record in one of these shared queues, or a group's equivalent.
fn is_queued_in(transaction: &Transaction, queues: [WorkQueue; 2]) -> bool {
    puts_in_queue(&transaction.writes[0], queues)
}

pub(super) fn puts_in_queue(write: &RecordWrite, queues: [WorkQueue; 2]) -> bool {
    let describe = |queue: WorkQueue| (queue.tier() == Tier::Bulk, queue.kind());
    write.due.is_some_and(|due| queues.map(describe).contains(&describe(due.queue)))
}

fn writes_trigger(transaction: &Transaction) -> bool {
    is_queued_in(transaction, [WorkQueue::Triggers, WorkQueue::BulkTriggers])
}

fn writes_sequence(transaction: &Transaction) -> bool {
    transaction.writes[0].key == sequence_record_key()
}

fn creates_run(transaction: &Transaction) -> bool {
    matches!(&transaction.writes[..], [write] if write.expected_stamp.is_empty())
        && is_queued_in(transaction, [WorkQueue::Runs, WorkQueue::BulkRuns])
}

impl FaultyStore {
    pub(super) fn two_stores(&self) -> Option<&Arc<TwoStores>> {
        self.workflow_faults.as_ref()?.two_stores.as_ref()
    }

    fn records(&self) -> Result<Arc<dyn RecordStore>> {
        match self.two_stores() {
            Some(stores) if stores.is_record_store_down() || stores.is_fenced(self.node) => {
                Err(StoreError::Unavailable("restarting".into()))
            }
            Some(stores) => Ok(stores.clone()),
            None => Ok(self.inner.clone()),
        }
    }

    /// Besides the usual faults, the whole call may arrive after the caller has given up, and single transactions may
    /// have an unknown result, as when one shard is unreachable.
    pub(super) async fn commit_with_faults(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        let sim = &self.world.sim;
        if let Some(faults) = self.workflow_faults.clone().filter(|_| self.world.faults_enabled() && sim.chance(3)) {
            let (inner, delay) = (self.records()?, Duration::from_millis(sim.random_below(15_000)));
            let server = self.two_stores().map(|stores| stores.server());
            let late_commit = async move {
                faults.stall(delay).await;
                if faults.two_stores.as_ref().map(|stores| stores.server()) == server {
                    drop(inner.commit_records(transactions).await);
                }
            };
            sim.spawn(WORLD, Box::pin(late_commit));
            return Err(StoreError::Unavailable("no response yet".into()));
        }
        self.with_faults(async {
            let mut results = Vec::new();
            for mut transaction in transactions {
                self.bypass_version_check(&mut transaction).await;
                let is_unreachable = self.world.faults_enabled() && sim.chance(3);
                let is_applied = !is_unreachable || sim.chance(50);
                let result =
                    self.records()?.commit_records(is_applied.then_some(transaction).into_iter().collect()).await?;
                results.push(if is_unreachable { CommitResult::Unavailable } else { result[0] });
            }
            Ok(results)
        })
        .await
    }

    /// Injected bug: each write is a call of its own, so a failure leaves the earlier ones applied.
    async fn commit_write_by_write(&self, transaction: Transaction) -> Result<CommitResult> {
        let mut counters = transaction.counters;
        for write in transaction.writes {
            let single_write = Transaction { writes: vec![write], counters: std::mem::take(&mut counters) };
            let result = self.commit_with_faults(vec![single_write]).await?[0];
            if result != CommitResult::Done {
                return Ok(result);
            }
        }
        Ok(CommitResult::Done)
    }

    /// Injected bugs: a write takes the record's current version as the expected one, which defeats the
    /// compare-and-swap.
    async fn bypass_version_check(&self, transaction: &mut Transaction) {
        let updates_run = is_queued_in(transaction, [WorkQueue::Runs; 2]) && !creates_run(transaction);
        let write = match (self.bug, &mut transaction.writes[..]) {
            (Some(Bug::BatchWrittenWithoutVersionCheck), [_, batch]) if batch.due.is_some() => batch,
            (Some(Bug::RunWrittenWithoutVersionCheck), [run]) if updates_run => run,
            (Some(Bug::SequenceWrittenWithoutVersionCheck), [write]) if write.key == sequence_record_key() => write,
            _ => return,
        };
        let body = self.inner.get_records(vec![write.key]).await.remove(0).unwrap();
        write.expected_stamp = version_stamp(&body).to_vec();
    }
}

#[async_trait]
impl RecordStore for FaultyStore {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        let all_done = vec![CommitResult::Done; transactions.len()];
        match self.bug {
            Some(Bug::CancellationNotStored) if transactions.iter().all(writes_trigger) => return Ok(all_done),
            Some(Bug::SequenceNotStored) if transactions.iter().all(writes_sequence) => return Ok(all_done),
            Some(Bug::FanOutAdvancedFirst) if transactions.iter().all(creates_run) => {
                return self.commit_with_faults(transactions).await.or(Ok(all_done));
            }
            Some(Bug::SplitTransaction) => {
                let mut results = Vec::new();
                for transaction in transactions {
                    results.push(self.commit_write_by_write(transaction).await?);
                }
                return Ok(results);
            }
            _ => {}
        }
        self.write_records(transactions).await
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        let key_count = keys.len();
        let call = async { Ok(self.records()?.get_records(keys).await) };
        self.with_faults(call).await.unwrap_or_else(|error| vec![Err(error); key_count])
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords> {
        let retry_at = if self.bug == Some(Bug::RunDequeuedWithoutLease) {
            now.plus(Duration::from_secs(86_400))
        } else {
            retry_at
        };
        self.with_network_faults(async {
            let due = self.records()?.take_due_records(requests, now, retry_at).await?;
            // Count this call as an interruption point only if it leased a record.
            if !due.records.is_empty() {
                self.pass_workflow_point(Point::AfterCall).await?;
            }
            Ok(due)
        })
        .await
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>> {
        self.with_faults(async { self.records()?.list_records(query).await }).await
    }

    fn can_lease_at_creation(&self) -> bool {
        self.workflow_faults.as_ref().is_some_and(|faults| faults.can_lease_at_creation)
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>> {
        self.with_faults(self.records()?.get_counters(group)).await
    }
}
