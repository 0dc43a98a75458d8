//! Polling of provider overrides.

use std::future::{poll_fn, ready};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use belfry::app::policy::watch_overrides;
use belfry_core::observe::NoopTelemetry;
use belfry_core::policy::overrides::{ProviderOverride, ProviderOverrides};
use belfry_core::ports::clock::{BoxFuture, Clock, MonotonicTime, TaskSpawner};
use belfry_core::ports::due::{ProbeReport, Work};
use belfry_core::worker::{Supervisor, probe};
use belfry_domain::UnixMs;
use futures::FutureExt as _;

const TICK: Duration = Duration::from_millis(100);

/// A clock and an executor in which time passes only in [`Self::run_until`].
#[derive(Default)]
struct TestNode {
    now: Mutex<MonotonicTime>,
    tasks: Mutex<Vec<BoxFuture>>,
}

impl TestNode {
    fn run_until(&self, end: MonotonicTime) {
        while self.monotonic() < end {
            self.tasks.lock().unwrap().retain_mut(|task| task.now_or_never().is_none());
            *self.now.lock().unwrap() += TICK;
        }
    }
}

#[async_trait::async_trait]
impl Clock for TestNode {
    fn now(&self) -> UnixMs {
        UnixMs(0)
    }

    fn monotonic(&self) -> MonotonicTime {
        *self.now.lock().unwrap()
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        poll_fn(|_| if self.monotonic() >= until { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}

impl TaskSpawner for TestNode {
    fn spawn(&self, _name: &'static str, task: BoxFuture) {
        self.tasks.lock().unwrap().push(task);
    }
}

fn overrides_with_rate(rate: u32) -> ProviderOverrides {
    ProviderOverrides([("main".into(), ProviderOverride { rate: Some(rate), ..Default::default() })].into())
}

fn unchanged_report() -> ProbeReport {
    let mut report = ProbeReport::default();
    report.add_version(Work::Document(ProviderOverrides::document_key()), b"stamp");
    report
}

#[test]
fn an_override_that_is_undone_between_two_probes_does_not_stay_in_effect() {
    let node = Arc::new(TestNode::default());
    let supervisor = Supervisor::new(node.clone(), node.clone(), Arc::new(NoopTelemetry));
    let applied = Arc::new(Mutex::new(Vec::<ProviderOverrides>::new()));
    supervisor.spawn("probe", (), |(), context| {
        probe::run(context, Duration::from_secs(1), || ready(Ok(unchanged_report())))
    });
    supervisor.spawn("overrides", applied.clone(), |applied, context| async move {
        // Only the first read finds the lower rate.
        let load = || ready(Ok(overrides_with_rate(if applied.lock().unwrap().is_empty() { 1 } else { 50 })));
        watch_overrides(context, load, |overrides| applied.lock().unwrap().push(overrides)).await;
    });

    node.run_until(Duration::from_secs(30));
    assert_eq!(*applied.lock().unwrap(), [1, 50, 50].map(overrides_with_rate));
}
