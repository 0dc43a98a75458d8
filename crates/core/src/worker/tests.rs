use std::future::{pending, poll_fn};
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use belfry_domain::UnixMs;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::*;
use crate::ports::clock::MonotonicTime;

const TICK: Duration = Duration::from_millis(50);

/// A clock, executor and telemetry sink in which time passes only in [`Self::advance`].
#[derive(Default)]
struct TestNode {
    now: Mutex<MonotonicTime>,
    tasks: Mutex<Vec<BoxFuture>>,
    panic_times_ms: Mutex<Vec<u128>>,
    registry: WorkerRegistry,
}

impl TestNode {
    fn start() -> (Arc<Self>, Supervisor) {
        let node = Arc::new(Self::default());
        (node.clone(), Supervisor::new(node.clone(), node.clone(), node))
    }

    fn advance(&self, duration: Duration) {
        for _ in 0..duration.as_millis() / TICK.as_millis() {
            self.tasks.lock().retain_mut(|task| task.now_or_never().is_none());
            *self.now.lock() += TICK;
        }
    }

    fn stall(&self, name: &str) -> Option<Stall> {
        self.registry.health(self.monotonic())[name]
    }
}

#[async_trait::async_trait]
impl Clock for TestNode {
    fn now(&self) -> UnixMs {
        UnixMs(0)
    }

    fn monotonic(&self) -> MonotonicTime {
        *self.now.lock()
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        poll_fn(|_| if self.monotonic() >= until { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}

impl TaskSpawner for TestNode {
    fn spawn(&self, _name: &'static str, task: BoxFuture) {
        self.tasks.lock().push(task);
    }
}

impl TelemetrySink for TestNode {
    fn record(&self, event: &TelemetryEvent) {
        assert!(matches!(event, TelemetryEvent::TaskPanicked { task: "worker" }));
        self.panic_times_ms.lock().push(self.monotonic().as_millis());
    }

    fn workers(&self) -> Option<&WorkerRegistry> {
        Some(&self.registry)
    }
}

#[test]
fn a_panicking_worker_restarts_with_backoff_and_is_stalled_until_it_completes_a_round() {
    let (node, supervisor) = TestNode::start();
    let is_broken = Arc::new(AtomicBool::new(true));
    supervisor.spawn("worker", is_broken.clone(), |is_broken, context| async move {
        context.idle(async {}).await;
        assert!(!is_broken.load(Ordering::SeqCst));
        context.idle(pending()).await
    });
    node.advance(Duration::from_millis(500));
    assert_eq!(node.stall("worker"), None);
    node.advance(Duration::from_secs(6));
    assert_eq!(*node.panic_times_ms.lock(), [0, 250, 750, 1_750, 3_750, 5_750]);
    assert_eq!(node.stall("worker"), Some(Stall::Panicking));

    is_broken.store(false, Ordering::SeqCst);
    node.advance(MAX_RESTART_DELAY);
    assert_eq!(node.stall("worker"), None);
}

#[test]
fn a_busy_worker_is_stalled_until_it_reports_progress_and_an_idle_one_never_is() {
    let (node, supervisor) = TestNode::start();
    let store_reply = Arc::new(Notify::new());
    supervisor.spawn("worker", store_reply.clone(), |store_reply, context| async move {
        // A wait that is cancelled must end the idle state too.
        context.idle(pending::<()>()).now_or_never();
        loop {
            store_reply.notified().await;
            context.report_progress();
        }
    });
    for name in ["worker", "idle"] {
        supervisor.spawn(name, (), |(), context| async move { context.idle(pending()).await });
    }
    node.advance(STALL_TIMEOUT - TICK);
    assert_eq!(node.stall("worker"), None);
    node.advance(TICK);
    assert_eq!(node.stall("worker"), Some(Stall::Hanging));
    assert_eq!(node.stall("idle"), None);

    store_reply.notify_one();
    node.advance(TICK);
    assert_eq!(node.stall("worker"), None);
}

#[test]
fn shutdown_waits_only_for_graceful_workers_also_after_a_restart() {
    let (node, supervisor) = TestNode::start();
    let last_acknowledgement = Arc::new(Notify::new());
    supervisor.spawn("other", (), |(), _| pending());
    supervisor.spawn_graceful("worker", last_acknowledgement.clone(), |last_acknowledgement, context| async move {
        context.wait_for_stop().await;
        last_acknowledgement.notified().await;
    });
    assert_eq!(node.registry.inject_panic("worker"), 1);
    supervisor.stop();
    node.advance(MAX_RESTART_DELAY);
    assert_eq!(supervisor.wait_for_graceful_workers().now_or_never(), None);

    last_acknowledgement.notify_one();
    node.advance(TICK);
    assert_eq!(supervisor.wait_for_graceful_workers().now_or_never(), Some(()));
    assert_eq!(node.registry.health(node.monotonic()), [("other", None)].into());
}
