//! Keeps a background job from running on a Redis that may have gone back. What it derived from old data would be newer
//! than the mirror's copy, and so would replace it.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use belfry_core::worker::WorkerContext;

use super::catch_up::GATE_POLL_INTERVAL;
use super::mirror::Mirror;

/// Runs `job` only while the node's gate is open. It must be safe to drop at any await point, and to start again.
pub(super) async fn run_behind_gate<F: Future<Output = ()>>(
    mirror: Option<Arc<Mirror>>,
    context: WorkerContext,
    job: impl Fn(WorkerContext) -> F,
) {
    let is_open = || mirror.as_ref().is_none_or(|mirror| !mirror.live.must_postpone_work());
    run_while_open(is_open, || context.sleep(GATE_POLL_INTERVAL), || job(context.clone())).await;
}

async fn run_while_open<Pause: Future<Output = ()>, Job: Future<Output = ()>>(
    is_open: impl Fn() -> bool,
    pause: impl Fn() -> Pause,
    job: impl Fn() -> Job,
) {
    loop {
        while !is_open() {
            pause().await;
        }
        tokio::select! {
            biased;
            // Needs no waker, because it is checked before the job continues from any await.
            () = poll_fn(|_| if is_open() { Poll::Pending } else { Poll::Ready(()) }) => {}
            () = job() => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    async fn wait_for_next_poll() {
        futures::pending!();
    }

    #[test]
    fn a_job_runs_only_while_the_gate_is_open_and_starts_again_after_it_has_closed() {
        let is_open = Cell::new(false);
        let steps = RefCell::new(Vec::new());
        let job = || async {
            steps.borrow_mut().push("read");
            wait_for_next_poll().await;
            steps.borrow_mut().push("write");
        };
        let mut run = pin!(run_while_open(|| is_open.get(), wait_for_next_poll, job));
        let mut poll_with_gate = |open: bool| {
            is_open.set(open);
            let has_ended = run.as_mut().now_or_never().is_some();
            (steps.take(), has_ended)
        };
        assert_eq!(poll_with_gate(false), (vec![], false));
        assert_eq!(poll_with_gate(true), (vec!["read"], false));
        assert_eq!(poll_with_gate(false), (vec![], false));
        assert_eq!(poll_with_gate(true), (vec!["read"], false));
        assert_eq!(poll_with_gate(true), (vec!["write"], true));
    }
}
