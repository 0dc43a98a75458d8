//! Batches calls that wait for replicas or the disk. `WAIT` blocks its connection, so concurrent calls share one
//! `WAIT`. Each batch sends its scripts, then a write to a dummy key (the marker), then the wait.
//!
//! The marker write makes the wait cover whatever the scripts read. Newer servers only wait for the connection's own
//! last write, and a script that detected a duplicate wrote nothing.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use redis::{Cmd, Value};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::dial::check_reply;
use super::errors::RedisErrorKind;
use super::node::{DurabilityMethod, LazyConnection, ServerContext};

/// Maximum number of calls queued for a batch. Further callers wait to enqueue.
const QUEUE_CAPACITY: usize = 1_024;
const MAX_BATCH_SIZE: usize = 128;
/// Longer than any wait for durability, and shorter than a call's timeout.
const BATCH_TIMEOUT: Duration = Duration::from_millis(1_350);
/// Writes the marker, also on a full server, where what stops sending must still become durable.
const MARKER_SCRIPT: &str = "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], 1, 'PX', 60000)";

/// Batching parameters for one durability method.
struct BatchTuning {
    /// Number of batches that may wait at once, each on its own connection.
    connection_count: usize,
    /// Minimum time between batch starts while one is waiting. With one fsync per second, the first callers would
    /// otherwise occupy all connections for that second, and the rest would wait two.
    min_start_interval: Duration,
    wait_timeout: Duration,
}

impl DurabilityMethod {
    const fn batch_tuning(self) -> BatchTuning {
        match self {
            Self::OptionalReplicas => BatchTuning {
                connection_count: 2,
                min_start_interval: Duration::ZERO,
                wait_timeout: Duration::from_millis(50),
            },
            Self::Implicit | Self::Replicas => BatchTuning {
                connection_count: 2,
                min_start_interval: Duration::ZERO,
                wait_timeout: Duration::from_millis(500),
            },
            Self::Disk => BatchTuning {
                connection_count: 10,
                min_start_interval: Duration::from_millis(120),
                wait_timeout: Duration::from_millis(1_150),
            },
        }
    }
}

/// One caller's request.
struct DurableRequest {
    /// The command to run, or `None` to only wait for durability.
    command: Option<Cmd>,
    hash_tag: Vec<u8>,
    reply: oneshot::Sender<Result<Value, RedisErrorKind>>,
}

pub struct DurableBatcher {
    server: Arc<ServerContext>,
    connections: Arc<[LazyConnection]>,
    queue: OnceLock<mpsc::Sender<DurableRequest>>,
    /// Aborted when the node is dropped.
    tasks: Mutex<JoinSet<()>>,
}

impl DurableBatcher {
    pub fn new(server: Arc<ServerContext>) -> Self {
        let connections =
            (0..DurabilityMethod::Disk.batch_tuning().connection_count).map(|_| LazyConnection::default()).collect();
        Self { server, connections, queue: OnceLock::new(), tasks: Mutex::new(JoinSet::new()) }
    }

    /// Runs `command` in a batch with other waiting calls, and returns its reply once it is durable.
    ///
    /// # Errors
    /// The command's own error, [`RedisErrorKind::NotDurable`] if it ran but is not durable yet, or any connection
    /// error.
    pub async fn run(
        &self,
        command: Option<Cmd>,
        hash_tag: &[u8],
        method: DurabilityMethod,
        deadline: Instant,
    ) -> Result<Value, RedisErrorKind> {
        let (sender, receiver) = oneshot::channel();
        let request = DurableRequest { command, hash_tag: hash_tag.to_owned(), reply: sender };
        let queue = self.queue.get_or_init(|| self.spawn_dispatcher(method));
        timeout_at(deadline, queue.send(request))
            .await
            .map_err(|_| RedisErrorKind::Timeout)?
            .map_err(|_| RedisErrorKind::Disconnected)?;
        timeout_at(deadline, receiver)
            .await
            .map_err(|_| RedisErrorKind::Timeout)?
            .map_err(|_| RedisErrorKind::Disconnected)?
    }

    fn spawn_dispatcher(&self, method: DurabilityMethod) -> mpsc::Sender<DurableRequest> {
        let (queue, requests) = mpsc::channel(QUEUE_CAPACITY);
        let dispatcher = BatchDispatcher { server: self.server.clone(), connections: self.connections.clone(), method };
        self.tasks.lock().spawn(dispatcher.run(requests));
        queue
    }

    pub fn disconnect(&self) {
        self.connections.iter().for_each(LazyConnection::discard_current);
    }
}

struct BatchDispatcher {
    server: Arc<ServerContext>,
    connections: Arc<[LazyConnection]>,
    method: DurabilityMethod,
}

impl BatchDispatcher {
    async fn run(self, mut requests: mpsc::Receiver<DurableRequest>) {
        let tuning = self.method.batch_tuning();
        let mut idle_connections: Vec<usize> = (0..tuning.connection_count).collect();
        let mut in_flight: JoinSet<usize> = JoinSet::new();
        let mut next_start = Instant::now();
        loop {
            let mut batch = Vec::new();
            if requests.recv_many(&mut batch, MAX_BATCH_SIZE).await == 0 {
                return;
            }
            while let Some(join_result) = in_flight.try_join_next() {
                idle_connections.extend(join_result);
            }
            while !in_flight.is_empty() && (idle_connections.is_empty() || Instant::now() < next_start) {
                tokio::select! {
                    biased;
                    join_result = in_flight.join_next() => idle_connections.extend(join_result.into_iter().flatten()),
                    () = sleep_until(next_start), if !idle_connections.is_empty() => {}
                }
            }
            while batch.len() < MAX_BATCH_SIZE
                && let Ok(request) = requests.try_recv()
            {
                batch.push(request);
            }
            // A batch that panicked never returned its connection index. With no batch in flight, any connection is
            // free.
            let connection_index = idle_connections.pop().unwrap_or(0);
            next_start = Instant::now() + tuning.min_start_interval;
            in_flight.spawn(run_batch(
                self.server.clone(),
                self.connections.clone(),
                connection_index,
                batch,
                self.method,
            ));
        }
    }
}

/// Runs one batch on one connection and replies to all its callers. Returns the connection's index.
async fn run_batch(
    server: Arc<ServerContext>,
    connections: Arc<[LazyConnection]>,
    connection_index: usize,
    batch: Vec<DurableRequest>,
    method: DurabilityMethod,
) -> usize {
    let started_at = Instant::now();
    let deadline = started_at + BATCH_TIMEOUT;
    let replica_count = server.required_replicas();
    let hash_tag = batch.first().map(|request| request.hash_tag.clone()).unwrap_or_default();
    let mut batch = batch;
    let has_commands: Vec<bool> = batch.iter().map(|request| request.command.is_some()).collect();
    let mut commands: Vec<Cmd> = batch.iter_mut().filter_map(|request| request.command.take()).collect();
    commands.push(marker_command(&server.prefix, &hash_tag));
    commands.push(wait_command(method, replica_count));
    let replies = connections[connection_index].query_pipeline(&server, commands, deadline).await;
    match replies {
        Err(error) => batch.into_iter().for_each(|request| send_reply(request, Err(error.clone()))),
        Ok(mut replies) => {
            let durability_result = check_durable(replies.pop(), replies.pop(), method, replica_count);
            if let (
                DurabilityMethod::Replicas,
                Ok(()) | Err(RedisErrorKind::NotDurable | RedisErrorKind::NotPermitted(_)),
            ) = (method, &durability_result)
            {
                server.replicas.record_wait(started_at, durability_result.is_ok());
            }
            let mut command_replies = replies.into_iter();
            for (request, has_command) in batch.into_iter().zip(has_commands) {
                let result = if has_command {
                    command_replies.next().map_or(Err(RedisErrorKind::Disconnected), check_reply)
                } else {
                    Ok(Value::Nil)
                };
                send_reply(request, result.and_then(|value| durability_result.clone().map(|()| value)));
            }
        }
    }
    connection_index
}

fn send_reply(request: DurableRequest, result: Result<Value, RedisErrorKind>) {
    // A caller that has given up needs no reply.
    drop(request.reply.send(result));
}

/// Returns a write in the slot of `hash_tag`, so that the following wait covers all earlier commands.
fn marker_command(prefix: &str, hash_tag: &[u8]) -> Cmd {
    let key = [prefix.as_bytes(), b":{", hash_tag, b"}:waited"].concat();
    redis::cmd("EVAL").arg(MARKER_SCRIPT).arg(1).arg(key).to_owned()
}

fn wait_command(method: DurabilityMethod, replica_count: u8) -> Cmd {
    let timeout_ms = method.batch_tuning().wait_timeout.as_millis() as u64;
    match method {
        DurabilityMethod::Disk => redis::cmd("WAITAOF").arg(1).arg(0).arg(timeout_ms).to_owned(),
        DurabilityMethod::Replicas | DurabilityMethod::OptionalReplicas => {
            redis::cmd("WAIT").arg(replica_count).arg(timeout_ms).to_owned()
        }
        DurabilityMethod::Implicit => redis::cmd("PING"),
    }
}

/// Checks from the replies to the wait and the marker write that the batch is durable.
fn check_durable(
    wait_reply: Option<Value>,
    marker_reply: Option<Value>,
    method: DurabilityMethod,
    replica_count: u8,
) -> Result<(), RedisErrorKind> {
    if matches!(method, DurabilityMethod::Implicit | DurabilityMethod::OptionalReplicas) {
        return Ok(());
    }
    match check_reply(marker_reply.unwrap_or(Value::Nil)) {
        Ok(_) => {}
        // The marker's slot is migrating. Do not pass the redirect on: the batch's calls in other slots have already
        // run, and must not follow it.
        Err(RedisErrorKind::Moved { .. } | RedisErrorKind::Ask | RedisErrorKind::TryAgain) => {
            return Err(RedisErrorKind::NotDurable);
        }
        Err(error) => return Err(error),
    }
    let wait_reply = check_reply(wait_reply.unwrap_or(Value::Nil))?;
    let is_durable = match (method, wait_reply) {
        (DurabilityMethod::Replicas, Value::Int(ack_count)) => ack_count >= i64::from(replica_count),
        (DurabilityMethod::Disk, Value::Array(fsync_counts)) => matches!(fsync_counts.first(), Some(Value::Int(1..))),
        _ => false,
    };
    if is_durable { Ok(()) } else { Err(RedisErrorKind::NotDurable) }
}
