//! Wakes a node's streams when their inbox may have changed: after a write on this node, after another node's
//! announcement, or when a poll that all streams share finds a change that was not announced.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::announcements::{Announcement, Announcer};
use belfry_core::worker::{Supervisor, WorkerContext};
use belfry_domain::Key;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::Inboxes;

const POLL_INTERVAL: Duration = Duration::from_secs(100);
/// The interval after a failed poll.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Changes within this time of an announcement share the next one.
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_millis(5);
/// Changes to further inboxes are left to the poll.
const MAX_UNANNOUNCED: usize = 10_000;

#[derive(Default)]
struct Watcher {
    version: AtomicU64,
    changed: Notify,
}

#[derive(Default)]
struct State {
    by_inbox: HashMap<Key, Vec<Arc<Watcher>>>,
    /// `None` if there are no other nodes.
    unannounced: Option<BTreeSet<Key>>,
}

#[derive(Default)]
pub(crate) struct Watchers {
    state: Mutex<State>,
    has_unannounced: Notify,
    needs_poll: Notify,
}

impl Watchers {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub fn wake(&self, inbox: Key) {
        self.wake_unless_at(inbox, None);
    }

    fn wake_unless_at(&self, inbox: Key, version: Option<u64>) {
        for watcher in self.lock().by_inbox.get(&inbox).into_iter().flatten() {
            if Some(watcher.version.load(Ordering::SeqCst)) != version {
                watcher.changed.notify_one();
            }
        }
    }

    /// Queues an announcement to the other nodes.
    pub fn announce(&self, inbox: Key) {
        if let Some(inboxes) = self.lock().unannounced.as_mut().filter(|inboxes| inboxes.len() < MAX_UNANNOUNCED) {
            inboxes.insert(inbox);
            self.has_unannounced.notify_one();
        }
    }

    async fn publish(self: Arc<Self>, announcer: Arc<dyn Announcer>, context: WorkerContext) {
        let mut failures = 0_usize;
        loop {
            context.idle(self.has_unannounced.notified()).await;
            let mut inboxes = Vec::from_iter(self.lock().unannounced.replace(BTreeSet::new()).unwrap_or_default());
            // The first key selects the shard that publishes the batch, and that shard may be down.
            let first = failures.checked_rem(inboxes.len()).unwrap_or(0);
            inboxes.rotate_left(first);
            if announcer.announce(&inboxes).await.is_ok() {
                context.sleep(ANNOUNCEMENT_INTERVAL).await;
            } else {
                failures += 1;
                inboxes.into_iter().for_each(|inbox| self.announce(inbox));
                context.sleep(FAST_POLL_INTERVAL).await;
            }
        }
    }
}

/// One stream's interest in an inbox. It must exist before the stream's first read.
pub struct Watch {
    watchers: Arc<Watchers>,
    inbox: Key,
    watcher: Arc<Watcher>,
}

impl Watch {
    /// Returns when the inbox may differ from `version`. Cancel safe.
    pub async fn changed(&self, version: u64) {
        self.watcher.version.store(version, Ordering::SeqCst);
        self.watcher.changed.notified().await;
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let by_inbox = &mut self.watchers.lock().by_inbox;
        let watchers = by_inbox.entry(self.inbox).or_default();
        watchers.retain(|watcher| !Arc::ptr_eq(watcher, &self.watcher));
        if watchers.is_empty() {
            by_inbox.remove(&self.inbox);
        }
    }
}

impl Inboxes {
    #[must_use]
    pub fn watch(&self, inbox: Key) -> Watch {
        let watch = Watch { watchers: self.watchers.clone(), inbox, watcher: Arc::default() };
        watch.watchers.lock().by_inbox.entry(inbox).or_default().push(watch.watcher.clone());
        watch
    }

    /// Starts the poll and, on a shared store, the exchange of announcements.
    pub fn start_watching(self: &Arc<Self>, supervisor: &Supervisor, announcer: Option<Arc<dyn Announcer>>) {
        supervisor.spawn("inbox poll", self.clone(), Self::run_polls);
        let Some(announcer) = announcer else { return };
        let watchers = self.watchers.clone();
        watchers.lock().unannounced = Some(BTreeSet::new());
        announcer.listen(Box::new(move |announcement| match announcement {
            Announcement::Changed(inbox) => watchers.wake(inbox),
            Announcement::Missed => watchers.needs_poll.notify_one(),
        }));
        supervisor.spawn("inbox announcements", self.watchers.clone(), move |watchers, context| {
            watchers.publish(announcer.clone(), context)
        });
    }

    async fn run_polls(self: Arc<Self>, context: WorkerContext) {
        let watchers = &self.watchers;
        loop {
            let inboxes: Vec<Key> = watchers.lock().by_inbox.keys().copied().collect();
            let can_wait = inboxes.is_empty() || self.poll_records(inboxes).await;
            tokio::select! {
                biased;
                () = watchers.needs_poll.notified() => {}
                () = context.sleep(if can_wait { POLL_INTERVAL } else { FAST_POLL_INTERVAL }) => {}
            }
        }
    }

    /// Returns whether the store answered for every inbox.
    async fn poll_records(&self, inboxes: Vec<Key>) -> bool {
        let mut is_complete = true;
        for (inbox, version) in inboxes.iter().zip(self.versions(inboxes.clone()).await) {
            match version {
                Err(StoreError::Unavailable(_)) => is_complete = false,
                version => self.watchers.wake_unless_at(*inbox, version.ok()),
            }
        }
        is_complete
    }
}
