//! Merges concurrent calls of one kind into one statement. Calls queue up while the previous statement runs. No call
//! waits for a timer, and no result comes from a statement that began before its call.
//!
//! Small calls, such as those for one person's run, go first, so they never queue behind the pages of a fan-out.

use belfry_core::ports::StoreError;
use belfry_core::ports::records::MAX_RECORDS_PER_CALL;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::error::{self, Error};

const MAX_YIELDS: usize = 4;
const MAX_SMALL_CALL_INPUTS: usize = 8;

struct Call<I, O> {
    inputs: Vec<I>,
    reply: oneshot::Sender<Result<Vec<O>, StoreError>>,
}

pub(super) struct Batcher<I, O> {
    small_calls: mpsc::Sender<Call<I, O>>,
    large_calls: mpsc::Sender<Call<I, O>>,
    _task: JoinSet<()>,
}

impl<I: Send + 'static, O: Send + 'static> Batcher<I, O> {
    /// `execute` must return one output per input.
    pub fn start<S, F>(state: S, execute: fn(S, Vec<I>) -> F) -> Self
    where
        S: Clone + Send + 'static,
        F: Future<Output = error::Result<Vec<O>>> + Send + 'static,
    {
        let (small_calls, mut small) = mpsc::channel(MAX_RECORDS_PER_CALL);
        let (large_calls, mut large) = mpsc::channel(MAX_RECORDS_PER_CALL);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                let first = tokio::select! {
                    biased;
                    Some(call) = small.recv() => call,
                    Some(call) = large.recv() => call,
                    else => break,
                };
                let_ready_tasks_join(&small).await;
                let mut batch = Vec::new();
                fill_batch(&mut batch, std::iter::once(first).chain(std::iter::from_fn(|| small.try_recv().ok())));
                fill_batch(&mut batch, std::iter::from_fn(|| large.try_recv().ok()));
                run_batch(batch, state.clone(), execute).await;
            }
        });
        Self { small_calls, large_calls, _task: task }
    }

    /// Returns one output per input.
    pub async fn run(&self, inputs: Vec<I>) -> Result<Vec<O>, StoreError> {
        if inputs.is_empty() {
            return Ok(Vec::new());
        }
        let (reply, outputs) = oneshot::channel();
        let calls = if inputs.len() <= MAX_SMALL_CALL_INPUTS { &self.small_calls } else { &self.large_calls };
        // A failed send drops `reply`, which is handled below.
        drop(calls.send(Call { inputs, reply }).await);
        outputs.await.map_err(|_| StoreError::Unavailable("the store is closing".into()))?
    }
}

/// Yields for as long as that adds calls, because a statement costs as much as about twenty writes in it.
async fn let_ready_tasks_join<T>(queue: &mpsc::Receiver<T>) {
    for _ in 0..MAX_YIELDS {
        let call_count = queue.len();
        tokio::task::yield_now().await;
        if queue.len() == call_count {
            break;
        }
    }
}

/// Adds calls until the batch is full, but at least one, so that none starves. Skips those whose caller has given up.
fn fill_batch<I, O>(batch: &mut Vec<Call<I, O>>, queued: impl Iterator<Item = Call<I, O>>) {
    let mut input_count: usize = batch.iter().map(|call| call.inputs.len()).sum();
    for call in queued.filter(|call| !call.reply.is_closed()) {
        input_count += call.inputs.len();
        batch.push(call);
        if input_count >= MAX_RECORDS_PER_CALL {
            break;
        }
    }
}

async fn run_batch<S, I, O, F>(mut batch: Vec<Call<I, O>>, state: S, execute: fn(S, Vec<I>) -> F)
where
    F: Future<Output = error::Result<Vec<O>>>,
{
    if batch.is_empty() {
        return;
    }
    let counts: Vec<usize> = batch.iter().map(|call| call.inputs.len()).collect();
    let inputs = batch.iter_mut().flat_map(|call| std::mem::take(&mut call.inputs)).collect();
    let mut result = match execute(state, inputs).await {
        Ok(outputs) if outputs.len() == counts.iter().sum::<usize>() => Ok(outputs.into_iter()),
        Ok(_) => Err(StoreError::from(Error::Corrupt("a query result"))),
        Err(error) => Err(error.into()),
    };
    for (call, count) in batch.into_iter().zip(counts) {
        let outputs = result.as_mut().map(|outputs| outputs.take(count).collect());
        drop(call.reply.send(outputs.map_err(|error| error.clone())));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn a_small_call_overtakes_queued_pages() {
        let batcher = Batcher::start(Arc::new(AtomicUsize::new(0)), |statements, inputs: Vec<u8>| async move {
            Ok(vec![statements.fetch_add(1, Ordering::SeqCst); inputs.len()])
        });
        let statement_of = async |size| batcher.run(vec![0; size]).await.unwrap()[0];
        let statements = tokio::join!(biased; statement_of(128), statement_of(128), statement_of(128), statement_of(1));
        assert_eq!(statements, (0, 0, 1, 0));
    }
}
