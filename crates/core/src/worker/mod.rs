//! Runs background workers: restarts them after a panic, tracks their progress and stops them at shutdown.
//!
//! A worker is an async function that loops, and waits through its [`WorkerContext`]. It must be safe to drop at any
//! await point, as it is in a crash. A worker that returns is finished, and is not restarted.

mod context;
pub mod probe;
#[cfg(test)]
mod probe_tests;
mod registry;
#[cfg(test)]
mod tests;
mod wake;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use tokio::sync::watch;

pub use self::context::WorkerContext;
use self::registry::WorkerState;
pub use self::registry::{STALL_TIMEOUT, Stall, WorkerRegistry};
pub use self::wake::{Findings, Wake};
use crate::observe::{TelemetryEvent, TelemetrySink};
use crate::ports::clock::{BoxFuture, Clock, TaskSpawner};

/// The delay before a restart, which doubles with each consecutive panic.
const MIN_RESTART_DELAY: Duration = Duration::from_millis(250);
/// Shorter than the leases on workers' records, so that a record that causes a panic is still leased at the restart,
/// and the others get their turn.
const MAX_RESTART_DELAY: Duration = Duration::from_secs(2);

/// Spawns supervised workers. They are dropped when the [`TaskSpawner`] shuts down.
pub struct Supervisor {
    tasks: Arc<dyn TaskSpawner>,
    clock: Arc<dyn Clock>,
    telemetry: Arc<dyn TelemetrySink>,
    stopping: watch::Sender<bool>,
    /// Has one receiver for each graceful worker that is still running.
    graceful_workers: watch::Sender<()>,
    findings: Arc<Findings>,
}

type StartWorker = Box<dyn Fn(WorkerContext) -> BoxFuture + Send + Sync>;

impl Supervisor {
    #[must_use]
    pub fn new(tasks: Arc<dyn TaskSpawner>, clock: Arc<dyn Clock>, telemetry: Arc<dyn TelemetrySink>) -> Self {
        Self {
            tasks,
            clock,
            telemetry,
            stopping: watch::Sender::new(false),
            graceful_workers: watch::Sender::new(()),
            findings: Arc::default(),
        }
    }

    /// Lets the workers use the findings of a [`probe`] that another supervisor runs.
    #[must_use]
    pub fn with_findings(self, findings: Arc<Findings>) -> Self {
        Self { findings, ..self }
    }

    #[must_use]
    pub fn findings(&self) -> Arc<Findings> {
        self.findings.clone()
    }

    /// Spawns `run`, and calls it again with the same `state` after a panic. `name` appears in logs, metrics and
    /// alerts, and several workers may share it.
    pub fn spawn<S, R, F>(&self, name: &'static str, state: S, run: R)
    where
        S: Clone + Send + Sync + 'static,
        R: Fn(S, WorkerContext) -> F + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn_boxed(name, Box::new(move |context| Box::pin(run(state.clone(), context))));
    }

    /// Like [`Self::spawn`], for a worker that shutdown waits for. It must finish its current work and return once
    /// [`WorkerContext::is_stopping`].
    pub fn spawn_graceful<S, R, F>(&self, name: &'static str, state: S, run: R)
    where
        S: Clone + Send + Sync + 'static,
        R: Fn(S, WorkerContext) -> F + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let running_guard = self.graceful_workers.subscribe();
        self.spawn(name, (state, running_guard), move |(state, _), context| run(state, context));
    }

    /// Tells the workers that the node is shutting down.
    pub fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Waits until every graceful worker has returned.
    pub async fn wait_for_graceful_workers(&self) {
        self.graceful_workers.closed().await;
    }

    fn spawn_boxed(&self, name: &'static str, start: StartWorker) {
        let state = Arc::new(WorkerState::new(name, self.clock.monotonic()));
        if let Some(registry) = self.telemetry.workers() {
            registry.register(&state);
        }
        let context = WorkerContext {
            state,
            clock: self.clock.clone(),
            stopping: self.stopping.clone(),
            findings: self.findings(),
        };
        self.tasks.spawn(name, Box::pin(supervise(start, context, self.telemetry.clone())));
    }
}

async fn supervise(start: StartWorker, context: WorkerContext, telemetry: Arc<dyn TelemetrySink>) {
    let WorkerContext { state, clock, .. } = &context;
    loop {
        let run = async {
            tokio::select! {
                biased;
                () = start(context.clone()) => {}
                () = state.injected_panic.notified() => panic!("injected panic in the worker {}", state.name),
            }
        };
        if AssertUnwindSafe(run).catch_unwind().await.is_ok() {
            return;
        }
        let consecutive_panics = state.record_panic(clock.monotonic());
        telemetry.record(&TelemetryEvent::TaskPanicked { task: state.name });
        let delay = MIN_RESTART_DELAY.saturating_mul(2_u32.saturating_pow(consecutive_panics - 1));
        clock.sleep_until(clock.monotonic() + delay.min(MAX_RESTART_DELAY)).await;
    }
}
