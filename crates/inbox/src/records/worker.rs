//! Does what becomes due: expiry, the end of a snooze, and the rest of a mark-all or a withdrawal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::due::Work;
use belfry_core::ports::records::{Due, RecordWrite, StoredRecord, TakeDueRequest, Transaction, WorkQueue};
use belfry_core::records::{Result, Tracked};
use belfry_core::worker::{Supervisor, WorkerContext};
use belfry_domain::Key;
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _, stream};

use super::layout::Entry;
use crate::{Inboxes, MAX_PAGE_SIZE, Removal, SeenRecorder};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Work that has failed, or whose node has died, is repeated after this time.
const LEASE: Duration = Duration::from_secs(15);
/// A record that cannot be read is kept, because its encryption key may come back.
const UNREADABLE_RETRY_DELAY: Duration = Duration::from_secs(3_600);
const CONCURRENCY: usize = 32;

impl Inboxes {
    pub fn start_worker(self: &Arc<Self>, supervisor: &Supervisor, seen: Arc<dyn SeenRecorder>) {
        supervisor.spawn("inboxes", self.clone(), move |inboxes, context| inboxes.run_worker(seen.clone(), context));
    }

    async fn run_worker(self: Arc<Self>, seen: Arc<dyn SeenRecorder>, context: WorkerContext) {
        let records = &self.records;
        let mut wake = context.wake_on(Work::Inbox);
        loop {
            match self.process_due(&*seen).await {
                Ok(true) => {
                    context.report_progress();
                    continue;
                }
                Ok(false) => {}
                Err(error) => {
                    records.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "inbox", error });
                    wake.poll_again();
                }
            }
            tokio::select! {
                biased;
                () = records.queued.wait(WorkQueue::Inbox.tier()) => {}
                () = wake.sleep(POLL_INTERVAL) => {}
            }
        }
    }

    /// Processes one batch of due records, and returns whether there were any. One failure does not stop the others.
    pub async fn process_due(&self, seen: &dyn SeenRecorder) -> Result<bool> {
        let now = self.now();
        let request = TakeDueRequest { queue: WorkQueue::Inbox, limit: MAX_PAGE_SIZE };
        let due = self.records.store.take_due_records(vec![request], now, now.plus(LEASE)).await?;
        let mut items_by_inbox: BTreeMap<Key, Vec<&StoredRecord>> = BTreeMap::new();
        let mut tasks = Vec::new();
        for stored in &due.records {
            match self.records.open(stored.key, &stored.body) {
                Ok(Tracked { value: Entry::Item(item), .. }) => {
                    items_by_inbox.entry(item.inbox).or_default().push(stored)
                }
                record => {
                    let work = async move { self.advance(record?, seen).await };
                    tasks.push(self.postpone_if_unreadable(vec![stored], work.boxed()).boxed());
                }
            }
        }
        for (inbox, items) in items_by_inbox {
            let work = self.expire_or_end_snooze(inbox, items.iter().map(|item| item.key).collect());
            tasks.push(self.postpone_if_unreadable(items, work.boxed()).boxed());
        }
        let results: Vec<Result<()>> = stream::iter(tasks).buffer_unordered(CONCURRENCY).collect().boxed().await;
        results.into_iter().collect::<Result<()>>().map(|()| !due.records.is_empty())
    }

    /// Runs the work of one partition's due records. If it meets an unreadable record, they make way for the others.
    async fn postpone_if_unreadable(&self, records: Vec<&StoredRecord>, work: BoxFuture<'_, Result<()>>) -> Result<()> {
        let error = match work.await {
            Err(error @ StoreError::Corrupt(_)) => error,
            result => return result,
        };
        self.records.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "inbox", error });
        let mut transaction = Transaction::default();
        for StoredRecord { key, body } in records {
            transaction.writes.push(RecordWrite {
                key: *key,
                expected_stamp: version_stamp(body).to_vec(),
                body: body.clone(),
                due: Some(Due { queue: WorkQueue::Inbox, at: self.now().plus(UNREADABLE_RETRY_DELAY) }),
                leave_lists: Vec::new(),
                join_lists: Vec::new(),
            });
        }
        self.records.store.commit_records(vec![transaction]).await.map(drop)
    }

    async fn expire_or_end_snooze(&self, inbox: Key, keys: Vec<Key>) -> Result<()> {
        let update = self.update_each(inbox, &keys, |transaction, key| {
            let Some(item) = transaction.item(key) else { return };
            if item.message.expires_at <= transaction.now {
                transaction.remove(key, Removal::Expired);
            } else if item.message.snoozed_until.is_some_and(|until| until <= transaction.now) {
                transaction.end_snooze(key);
            }
        });
        update.await.map(drop)
    }

    async fn advance(&self, record: Tracked<Entry>, seen: &dyn SeenRecorder) -> Result<()> {
        let next = match record.value.clone() {
            Entry::MarkAll(job) => self.mark_page(job, seen).await?.1.map(Entry::MarkAll),
            Entry::Withdrawal(withdrawal) => self.withdraw_page(record.key, withdrawal).await?.map(Entry::Withdrawal),
            Entry::Tombstone(_) | Entry::Newest(_) => None,
            Entry::Head(_) | Entry::Item(_) => return Ok(()),
        };
        self.replace(record, next).await.map(drop)
    }
}
