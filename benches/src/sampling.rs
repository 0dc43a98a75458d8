//! Helpers that wait for progress, run work concurrently, and compute rates and percentiles.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tokio::task::JoinSet;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Maximum time without progress: longer than a lease.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(40);
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Polls `read_count` until it reaches `target`, and returns the last count. Fails if the count stops changing.
pub(crate) async fn wait_for_count(
    item_label: &str,
    target: usize,
    mut read_count: impl AsyncFnMut() -> Result<usize>,
) -> Result<usize> {
    let (mut last_count, mut changed_at, mut logged_at) = (0, Instant::now(), Instant::now());
    loop {
        let count = read_count().await?;
        if count >= target {
            return Ok(count);
        }
        if count != last_count {
            (last_count, changed_at) = (count, Instant::now());
        }
        ensure!(changed_at.elapsed() < PROGRESS_TIMEOUT, "no progress at {count} of {target} {item_label}");
        if logged_at.elapsed() > LOG_INTERVAL {
            eprintln!("  {count} of {target} {item_label}");
            logged_at = Instant::now();
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Calls `work` for every item, with at most `concurrency` calls in progress.
pub(crate) async fn run_concurrently<T, F, R>(items: Vec<T>, concurrency: usize, work: F) -> Result<()>
where
    T: Send + 'static,
    F: Fn(T) -> R + Send + Sync + Clone + 'static,
    R: Future<Output = Result<()>> + Send + 'static,
{
    let queue = Arc::new(Mutex::new(items.into_iter()));
    let mut workers = JoinSet::new();
    for _ in 0..concurrency {
        let (queue, work) = (queue.clone(), work.clone());
        workers.spawn(async move {
            loop {
                let item = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
                let Some(item) = item else { return anyhow::Ok(()) };
                work(item).await?;
            }
        });
    }
    while let Some(result) = workers.join_next().await {
        result??;
    }
    Ok(())
}

pub(crate) fn per_second(count: usize, since: Instant) -> f64 {
    1.0 / per_item(since.elapsed().as_secs_f64(), count)
}

/// Returns a percentile of the latencies in milliseconds, or NaN if there are none.
pub(crate) fn percentile_ms(latencies: &mut [Duration], percent: usize) -> f64 {
    latencies.sort_unstable();
    latencies.get(latencies.len() * percent / 100).map_or(f64::NAN, |latency| latency.as_secs_f64() * 1e3)
}

#[expect(clippy::cast_precision_loss, reason = "the values are far below 2^52")]
pub(crate) fn per_item(total: f64, count: usize) -> f64 {
    total / count as f64
}
