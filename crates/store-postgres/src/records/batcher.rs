//! Merges concurrent calls of one kind into one statement. Calls queue up while the previous statement runs. No call
//! waits for a timer, and no result comes from a statement that began before its call.

use belfry_core::ports::StoreError;
use belfry_core::ports::records::MAX_RECORDS_PER_CALL;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::error::{self, Error};

const MAX_YIELDS: usize = 4;

struct Call<I, O> {
    inputs: Vec<I>,
    reply: oneshot::Sender<Result<Vec<O>, StoreError>>,
}

pub(super) struct Batcher<I, O> {
    calls: mpsc::Sender<Call<I, O>>,
    _task: JoinSet<()>,
}

impl<I: Send + 'static, O: Send + 'static> Batcher<I, O> {
    /// `execute` must return one output per input.
    pub fn start<S, F>(state: S, execute: fn(S, Vec<I>) -> F) -> Self
    where
        S: Clone + Send + 'static,
        F: Future<Output = error::Result<Vec<O>>> + Send + 'static,
    {
        let (calls, mut receiver) = mpsc::channel(MAX_RECORDS_PER_CALL);
        let mut task = JoinSet::new();
        task.spawn(async move {
            while let Some(first) = receiver.recv().await {
                let_ready_tasks_join(&receiver).await;
                let queued = std::iter::once(first).chain(std::iter::from_fn(|| receiver.try_recv().ok()));
                run_batch(take_batch(queued), state.clone(), execute).await;
            }
        });
        Self { calls, _task: task }
    }

    /// Returns one output per input.
    pub async fn run(&self, inputs: Vec<I>) -> Result<Vec<O>, StoreError> {
        if inputs.is_empty() {
            return Ok(Vec::new());
        }
        let (reply, outputs) = oneshot::channel();
        // A failed send drops `reply`, which is handled below.
        drop(self.calls.send(Call { inputs, reply }).await);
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

/// Takes calls until the batch is full. Skips those whose caller has given up.
fn take_batch<I, O>(queued: impl Iterator<Item = Call<I, O>>) -> Vec<Call<I, O>> {
    let mut batch = Vec::new();
    let mut input_count = 0;
    for call in queued.filter(|call| !call.reply.is_closed()) {
        input_count += call.inputs.len();
        batch.push(call);
        if input_count >= MAX_RECORDS_PER_CALL {
            break;
        }
    }
    batch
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
