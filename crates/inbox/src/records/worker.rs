//! Does what becomes due: expiry, the end of a snooze, and the rest of a mark-all or a withdrawal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::records::{TakeDueRequest, WorkQueue};
use belfry_core::records::{Result, Tracked};
use belfry_core::worker::{Supervisor, WorkerContext};
use belfry_domain::Key;
use futures::{FutureExt as _, StreamExt as _, stream};

use super::RecordInboxes;
use super::layout::Entry;
use crate::{Inboxes, MAX_PAGE_SIZE, Removal, SeenRecorder};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Work that has failed, or whose node has died, is repeated after this time.
const LEASE: Duration = Duration::from_secs(15);
const CONCURRENCY: usize = 32;

impl Inboxes {
    pub fn start_worker(self: &Arc<Self>, supervisor: &Supervisor, seen: Arc<dyn SeenRecorder>) {
        supervisor.spawn("inboxes", self.clone(), move |inboxes, context| inboxes.run_worker(seen.clone(), context));
    }

    async fn run_worker(self: Arc<Self>, seen: Arc<dyn SeenRecorder>, context: WorkerContext) {
        let records = &self.records.records;
        loop {
            match self.process_due(&*seen).await {
                Ok(true) => {
                    context.report_progress();
                    continue;
                }
                Ok(false) => {}
                Err(error) => records.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "inbox", error }),
            }
            tokio::select! {
                biased;
                () = records.bulk_work.notified() => {}
                () = context.sleep(POLL_INTERVAL) => {}
            }
        }
    }

    /// Processes one batch of due records, and returns whether there were any. One failure does not stop the others.
    pub async fn process_due(&self, seen: &dyn SeenRecorder) -> Result<bool> {
        if !self.format.has_switched().await? {
            return Ok(false);
        }
        let inboxes = &self.records;
        let now = inboxes.now();
        let request = TakeDueRequest { queue: WorkQueue::Inbox, limit: MAX_PAGE_SIZE };
        let due = inboxes.records.store.take_due_records(vec![request], now, now.plus(LEASE)).await?;
        let mut items_by_inbox: BTreeMap<Key, Vec<Key>> = BTreeMap::new();
        let mut tasks = Vec::new();
        for stored in &due.records {
            match inboxes.records.open(stored.key, &stored.body) {
                Ok(Tracked { value: Entry::Item(item), key, .. }) => {
                    items_by_inbox.entry(item.inbox).or_default().push(key)
                }
                record => tasks.push(async move { inboxes.advance(record?, seen).await }.boxed()),
            }
        }
        for (inbox, keys) in items_by_inbox {
            tasks.push(inboxes.expire_or_end_snooze(inbox, keys).boxed());
        }
        let results: Vec<Result<()>> = stream::iter(tasks).buffer_unordered(CONCURRENCY).collect().boxed().await;
        results.into_iter().collect::<Result<()>>().map(|()| !due.records.is_empty())
    }
}

impl RecordInboxes {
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
            Entry::Tombstone(_) => None,
            Entry::Head(_) | Entry::Item(_) => return Ok(()),
        };
        self.replace(record, next).await.map(drop)
    }
}
