//! The probe and its workers in virtual time. No wake-up is ever sent, so the probe alone must find the work.

use std::future::pending;

use belfry_domain::UnixMs;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::*;
use crate::ports::StoreError;
use crate::ports::clock::MonotonicTime;
use crate::ports::due::{ProbeReport, Work};
use crate::system::SystemTasks;

const SECOND: Duration = Duration::from_secs(1);
const WORKS: [Work; 3] = [Work::Deliveries, Work::Pauses, Work::Writes];

#[derive(Clone, Default)]
enum Store {
    #[default]
    Idle,
    Due(Work, UnixMs),
    Changed(Work),
    Unavailable,
    Frozen,
}

struct Node {
    started_at: Instant,
    store: Mutex<Store>,
    probe_count: Mutex<usize>,
    polls: Mutex<Vec<(Work, UnixMs)>>,
}

#[async_trait::async_trait]
impl Clock for Node {
    fn now(&self) -> UnixMs {
        UnixMs(0).plus(self.monotonic())
    }

    fn monotonic(&self) -> MonotonicTime {
        self.started_at.elapsed()
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        tokio::time::sleep_until(self.started_at + until).await;
    }
}

impl TelemetrySink for Node {
    fn record(&self, _event: &TelemetryEvent) {}
}

impl Node {
    /// Starts a probe and one worker for each of `WORKS`, and returns 5.1 seconds later.
    async fn start(poll_interval: Duration) -> (Arc<Self>, Supervisor) {
        let node = Arc::new(Self {
            started_at: Instant::now(),
            store: Mutex::default(),
            probe_count: Mutex::default(),
            polls: Mutex::default(),
        });
        let supervisor = Supervisor::new(Arc::new(SystemTasks::default()), node.clone(), node.clone());
        supervisor.spawn("probe", node.clone(), move |node, context| {
            probe::run(context, poll_interval, move || node.clone().probe())
        });
        for work in WORKS {
            supervisor.spawn("worker", node.clone(), move |node, context| node.run_worker(work, context));
        }
        node.polls_during(Store::Idle, Duration::from_millis(5_100)).await;
        (node, supervisor)
    }

    async fn probe(self: Arc<Self>) -> Result<ProbeReport, StoreError> {
        *self.probe_count.lock() += 1;
        let mut report = ProbeReport::default();
        for work in WORKS {
            report.add_due(work, None);
        }
        let store = self.store.lock().clone();
        match store {
            Store::Idle => {}
            Store::Due(work, at) => report.add_due(work, Some(at)),
            Store::Changed(work) => report.add_version(work, b"new"),
            Store::Unavailable => return Err(StoreError::Unavailable("down".into())),
            Store::Frozen => pending::<()>().await,
        }
        Ok(report)
    }

    async fn run_worker(self: Arc<Self>, work: Work, context: WorkerContext) {
        let mut wake = context.wake_on(work);
        loop {
            self.polls.lock().push((work, self.now()));
            wake.sleep(SECOND).await;
        }
    }

    async fn polls_during(&self, store: Store, duration: Duration) -> Vec<(Work, UnixMs)> {
        *self.store.lock() = store;
        sleep(duration).await;
        std::mem::take(&mut *self.polls.lock())
    }
}

fn poll_times(polls: &[(Work, UnixMs)], work: Work) -> Vec<i64> {
    polls.iter().filter(|(polled_work, _)| *polled_work == work).map(|(_, at)| at.0).collect()
}

#[tokio::test(start_paused = true)]
async fn an_idle_minute_takes_sixty_probes_and_one_poll_per_worker() {
    let (node, _supervisor) = Node::start(SECOND).await;
    *node.probe_count.lock() = 0;
    let polls = node.polls_during(Store::Idle, 60 * SECOND).await;
    assert_eq!(*node.probe_count.lock(), 60);
    assert_eq!(WORKS.map(|work| poll_times(&polls, work).len()), [1; 3]);
}

#[tokio::test(start_paused = true)]
async fn due_work_wakes_only_its_worker_at_the_next_probe_and_until_it_is_done() {
    let (node, _supervisor) = Node::start(SECOND).await;
    let polls = node.polls_during(Store::Due(Work::Deliveries, UnixMs(0)), 3 * SECOND).await;
    assert_eq!(polls, [6_000, 7_000, 8_000].map(|at| (Work::Deliveries, UnixMs(at))));
}

#[tokio::test(start_paused = true)]
async fn future_work_wakes_its_worker_when_it_is_due() {
    let (node, _supervisor) = Node::start(SECOND).await;
    let polls = node.polls_during(Store::Due(Work::Deliveries, UnixMs(7_400)), 3 * SECOND).await;
    assert_eq!(polls, [(Work::Deliveries, UnixMs(7_400))]);
}

#[tokio::test(start_paused = true)]
async fn a_change_wakes_its_worker_at_the_next_probe_and_not_for_long() {
    let (node, _supervisor) = Node::start(SECOND).await;
    let polls = node.polls_during(Store::Changed(Work::Writes), 2 * SECOND).await;
    assert_eq!(polls.first(), Some(&(Work::Writes, UnixMs(6_000))));
    assert_eq!(node.polls_during(Store::Changed(Work::Writes), 30 * SECOND).await, []);
}

#[tokio::test(start_paused = true)]
async fn a_long_poll_interval_does_not_delay_a_pause() {
    let (node, _supervisor) = Node::start(3_600 * SECOND).await;
    let polls = node.polls_during(Store::Due(Work::Pauses, UnixMs(0)), SECOND).await;
    assert_eq!(polls, [(Work::Pauses, UnixMs(6_000))]);
}

#[tokio::test(start_paused = true)]
async fn every_worker_polls_by_itself_while_the_probe_fails_or_hangs() {
    for (store, expected) in [(Store::Unavailable, [6_000, 7_000, 8_000]), (Store::Frozen, [6_500, 7_500, 8_500])] {
        let (node, _supervisor) = Node::start(SECOND).await;
        let polls = node.polls_during(store, Duration::from_millis(3_500)).await;
        assert_eq!(WORKS.map(|work| poll_times(&polls, work)), [expected; 3]);
        node.polls_during(Store::Idle, 20 * SECOND).await;
        assert_eq!(node.polls_during(Store::Idle, 20 * SECOND).await, []);
    }
}
