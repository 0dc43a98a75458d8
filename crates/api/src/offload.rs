//! Keeps the parsing of large requests off the runtime's threads.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use tokio::sync::Notify;

use crate::problem::{Code, Problem};

#[derive(Default)]
struct WakeSignal(Notify);

impl Wake for WakeSignal {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// Polls a CPU-heavy future on the blocking pool. Unlike `block_on`, it holds no thread while the future waits, so one
/// tenant's queue for the sandbox cannot exhaust the pool.
pub async fn poll_on_blocking_pool<T: Send + 'static>(
    future: impl Future<Output = Result<T, Problem>> + Send + 'static,
) -> Result<T, Problem> {
    let signal = Arc::new(WakeSignal::default());
    let mut future = Box::pin(future);
    loop {
        let waker = Waker::from(signal.clone());
        match run_blocking(move || Ok((future.as_mut().poll(&mut Context::from_waker(&waker)), future))).await? {
            (Poll::Ready(result), _) => return result,
            (Poll::Pending, pending_future) => future = pending_future,
        }
        signal.0.notified().await;
    }
}

pub(super) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    tokio::task::spawn_blocking(work)
        .await
        .unwrap_or_else(|_| Err(Problem::new(Code::Internal, "Failed to process the request.")))
}
