//! The Redis connection layer: finds the server for a shard, runs calls with a timeout, and waits for the configured
//! durability before returning. Handles scripts, keys and replies without interpreting them.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use belfry_core::opaque::Opaque;
use belfry_core::ports::StoreError;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use redis::Value;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::script::Script;
use node::{DurabilityMethod, RedisNode};
use topology::ServerMap;

mod check;
mod cluster;
mod coalesce;
mod commands;
mod dial;
mod durable_batcher;
mod errors;
mod identity;
mod memory;
mod node;
mod persistence;
mod pinning;
mod replicas;
mod scripting;
mod sentinel;
mod settings;
mod slot;
mod survey;
mod tls;
mod topology;
pub mod wakes;

pub use check::RedisFinding;
pub use commands::{REQUIRED_COMMANDS, RefusedOperation};
pub use errors::{RecoveryAction, RedisErrorKind, classify};
pub use memory::ServerMemory;
pub use settings::{
    Address, Durability, RedisClientSettings, RedisConfig, RedisConfigError, RedisCredentials, RedisTarget, TlsTrust,
    Topology,
};
pub use slot::key_slot;
pub use wakes::Wake;

/// What a call waits for before it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitFor {
    /// The primary has executed the call.
    Executed,
    /// The call's writes, and everything it read, have the configured durability.
    Durable,
}

/// One script call. On a Cluster, all keys share the hash tag of `keys[0]`. The script may run twice if the connection
/// drops, so it must return the same reply for the same arguments.
pub struct ScriptCall<'a, Arg = Vec<u8>> {
    pub script: &'a Script,
    pub keys: Vec<Arg>,
    pub args: Vec<Arg>,
    pub wait_for: WaitFor,
    /// If set, the call only runs while [`RedisClient::generation`] still has this value.
    pub generation: Option<u64>,
}

/// A call whose keys and arguments are borrowed.
pub type BorrowedCall<'a> = ScriptCall<'a, &'a [u8]>;

impl ScriptCall<'_> {
    #[must_use]
    pub fn borrowed(&self) -> BorrowedCall<'_> {
        ScriptCall {
            script: self.script,
            keys: self.keys.iter().map(Vec::as_slice).collect(),
            args: self.args.iter().map(Vec::as_slice).collect(),
            wait_for: self.wait_for,
            generation: self.generation,
        }
    }
}

impl BorrowedCall<'_> {
    fn first_key(&self) -> &[u8] {
        self.keys.first().copied().unwrap_or_default()
    }

    /// Returns a copy for a retry, with the script's retry flag set if it takes one.
    fn for_retry(&self) -> Self {
        let mut args = self.args.clone();
        if let Some(retry_flag) = self.script.retry_flag_index.and_then(|index| args.get_mut(index)) {
            *retry_flag = b"1";
        }
        Self {
            script: self.script,
            keys: self.keys.clone(),
            args,
            wait_for: self.wait_for,
            generation: self.generation,
        }
    }

    fn evalsha_command(&self) -> redis::Cmd {
        self.build_command("EVALSHA", self.script.hash())
    }

    fn eval_command(&self) -> redis::Cmd {
        self.build_command("EVAL", self.script.text())
    }

    fn build_command(&self, name: &str, script: &str) -> redis::Cmd {
        let byte_count: usize = self.keys.iter().chain(&self.args).map(|arg| arg.len()).sum();
        let mut command =
            redis::Cmd::with_capacity(self.keys.len() + self.args.len() + 3, byte_count + script.len() + 16);
        command.arg(name).arg(script).arg(self.keys.len()).arg(&self.keys).arg(&self.args);
        command
    }
}

/// The error for a call whose shard is now on a different server process. It uses the same code (`BELFRYPAST`) as a
/// script that detects a rolled-back shard, because the new server may have lost data too.
const SERVER_CHANGED_ERROR: &str = "BELFRYPAST another server has the shard";

/// Checks that the trusted CA certificates can be loaded, without connecting.
///
/// # Errors
/// A description of the problem.
pub fn check_ca_file(settings: &RedisClientSettings) -> Result<(), String> {
    dial::Dialer::new(&settings.target, &settings.trust).map(drop)
}

/// Timeout for one call, including connecting.
const CALL_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Part of the timeout reserved for cleanup, so that a call that times out can discard its connection.
const CLEANUP_MARGIN: Duration = Duration::from_millis(50);

/// Why a connection could not be established.
#[derive(Debug)]
pub struct RedisConnectError {
    pub error: StoreError,
    /// Whether the failure may clear by itself. Otherwise an operator must change something.
    pub transient: bool,
}

/// The connections of one store. Its background tasks end when it is dropped.
pub struct RedisClient {
    servers: Opaque<Arc<ServerMap>>,
    tasks: Mutex<BackgroundTasks>,
}

#[derive(Default)]
struct BackgroundTasks {
    is_watching_topology: bool,
    join_set: JoinSet<()>,
}

impl RedisClient {
    /// Creates a client for the servers in `url`, with default settings. Connects on the first call.
    ///
    /// # Errors
    /// The URL is invalid.
    pub fn from_url(url: &str) -> Result<Self, StoreError> {
        let settings =
            RedisClientSettings::for_url(url).map_err(|problem| StoreError::Unavailable(problem.to_string().into()))?;
        Self::new(settings)
    }

    /// Creates a client that connects on the first call.
    ///
    /// # Errors
    /// The CA file cannot be used.
    pub fn new(settings: RedisClientSettings) -> Result<Self, StoreError> {
        let servers = ServerMap::new(settings)
            .map_err(|error| StoreError::Unavailable(format!("store.redis.ca_file: {error}").into()))?;
        Ok(Self { servers: Opaque::new(Arc::new(servers)), tasks: Mutex::default() })
    }

    /// Connects and checks that every primary can run scripts and provide the configured durability.
    ///
    /// # Errors
    /// A primary is unsuitable or is unreachable.
    pub async fn open(settings: RedisClientSettings) -> Result<Self, StoreError> {
        Self::connect(settings).await.map_err(|failure| failure.error)
    }

    /// Like [`Self::open`], but the error also says whether a later retry may succeed.
    ///
    /// # Errors
    /// See [`RedisConnectError`].
    pub async fn connect(settings: RedisClientSettings) -> Result<Self, RedisConnectError> {
        let client = Self::new(settings).map_err(|error| RedisConnectError { error, transient: false })?;
        let deadline = Instant::now() + CALL_TIMEOUT;
        client.ensure_topology_watch();
        let is_transient = |failure: &RedisErrorKind| failure.recovery_action() != RecoveryAction::NeedsOperator;
        let primaries = client.servers.primaries(deadline).await;
        let primaries = primaries
            .map_err(|failure| RedisConnectError { transient: is_transient(&failure), error: failure.into() })?;
        let spans_slots = !client.is_cluster() && !client.servers.settings.has_one_shard;
        for (index, node) in primaries.nodes.iter().enumerate() {
            let check_result = match node.durability_method(deadline).await {
                // A server that is loading its data or has lost its disk accepts connections but serves no commands.
                Ok(_) => node.query(redis::cmd("PING"), deadline).await.map(|_| ()),
                Err(failure) => Err(failure),
            };
            let to_error = |failure: RedisErrorKind| RedisConnectError {
                transient: is_transient(&failure),
                error: unavailable_at(&node.server.address, &failure),
            };
            check_result.map_err(to_error)?;
            if let Some(hash_tag) = primaries.hash_tag_for_node(index)
                && let Some(refusal) =
                    scripting::find_refusal(node, &hash_tag, spans_slots, deadline).await.map_err(to_error)?
            {
                return Err(RedisConnectError {
                    error: unavailable_at(&node.server.address, &refusal),
                    transient: false,
                });
            }
        }
        Ok(client)
    }

    /// Runs the script. Sends it a second time if the server did not have it cached, the slot had moved or the
    /// connection dropped.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`]. The script may have run anyway.
    pub async fn run(&self, call: ScriptCall<'_>) -> Result<Value, StoreError> {
        let call = call.borrowed();
        let reply = match self.try_run(&call).await {
            // A call without a generation does not depend on the old server's state, so retry it.
            Err(RedisErrorKind::Script(text)) if call.generation.is_none() && text == SERVER_CHANGED_ERROR => {
                self.try_run(&call).await
            }
            reply => reply,
        };
        reply.map_err(|failure| self.to_store_error(call.first_key(), &failure))
    }

    /// Converts a failure into an error for operators that names the server and the problem.
    #[must_use]
    pub fn to_store_error(&self, key: &[u8], failure: &RedisErrorKind) -> StoreError {
        let target = &self.servers.settings.target;
        let location = match self.servers.snapshot().node_for_key(key) {
            Some(node) => node.server.address.to_string(),
            None => target.topology.to_string(),
        };
        let message = match failure {
            RedisErrorKind::Moved { .. } if matches!(target.topology, Topology::Single(_)) => {
                "the server is part of a Redis Cluster: use redis+cluster:// in store.redis.url".to_owned()
            }
            RedisErrorKind::Disconnected | RedisErrorKind::Timeout if target.tls => {
                format!("{failure}; check that the server accepts TLS on this port")
            }
            other => other.to_string(),
        };
        StoreError::Unavailable(format!("Redis at {location}: {message}").into())
    }

    /// Like [`Self::run`], but returns the classified error.
    ///
    /// The future is boxed because every store operation contains it, and each would have it checked for `Send` again.
    ///
    /// # Errors
    /// See [`RedisErrorKind`].
    pub fn try_run<'a>(&'a self, call: &'a BorrowedCall<'_>) -> BoxFuture<'a, Result<Value, RedisErrorKind>> {
        Box::pin(async move {
            self.ensure_topology_watch();
            let deadline = Instant::now() + CALL_TIMEOUT;
            timeout_at(deadline, self.run_with_retry(call, deadline - CLEANUP_MARGIN))
                .await
                .map_err(|_| RedisErrorKind::Timeout)?
                .map_err(|failure| failure.resolve_script_line(call.script.text()))
        })
    }

    /// Whether a durable call fails unless replicas confirm it, on any primary. That takes one round trip, whereas
    /// waiting for a disk synced every second takes up to that second.
    #[must_use]
    pub fn waits_for_replicas(&self) -> bool {
        match (self.servers.settings.durability, &self.servers.settings.target.topology) {
            (Durability::Replicas(_), _) => true,
            (Durability::Ack | Durability::Fsync, _) | (Durability::Auto, Topology::Single(_)) => false,
            (Durability::Auto, _) => self.servers.snapshot().nodes.iter().any(|node| {
                node.server.replicas.requirement().is_none()
                    || node.server.replica_method() == DurabilityMethod::Replicas
            }),
        }
    }

    /// Whether one server has both keys.
    #[must_use]
    pub fn shares_server(&self, key: &[u8], other_key: &[u8]) -> bool {
        let primaries = self.servers.snapshot();
        let nodes = primaries.node_for_key(key).zip(primaries.node_for_key(other_key));
        nodes.is_some_and(|(node, other_node)| Arc::ptr_eq(&node, &other_node))
    }

    /// Whether durable calls wait for the disk.
    #[must_use]
    pub fn waits_for_disk(&self) -> bool {
        matches!(self.servers.settings.durability, Durability::Fsync)
    }

    /// Whether this is a Cluster, where a call's keys must share one slot.
    #[must_use]
    pub fn is_cluster(&self) -> bool {
        matches!(self.servers.settings.target.topology, Topology::Cluster(_))
    }

    /// Returns a number that changes whenever any key is served by a different server than before.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.servers.generation()
    }

    pub(crate) fn shared_generation(&self) -> Arc<AtomicU64> {
        self.servers.generation.clone()
    }

    async fn node_for_call(
        &self,
        call: &BorrowedCall<'_>,
        deadline: Instant,
    ) -> Result<Arc<RedisNode>, RedisErrorKind> {
        let node = self.servers.node_for_key(call.first_key(), deadline).await?;
        if call.wait_for == WaitFor::Durable {
            let survey_result = self.servers.ensure_surveyed(&node, deadline).await;
            survey_result.inspect_err(|failure| self.servers.handle_error(failure, &node))?;
        }
        // Check after resolving the node, so that a server discovered later cannot receive this call.
        match call.generation {
            Some(generation) if generation != self.servers.generation() => {
                Err(RedisErrorKind::Script(SERVER_CHANGED_ERROR.into()))
            }
            _ => Ok(node),
        }
    }

    async fn run_with_retry(&self, call: &BorrowedCall<'_>, deadline: Instant) -> Result<Value, RedisErrorKind> {
        let node = self.node_for_call(call, deadline).await?;
        let first_error = match node.run(call, deadline).await {
            Ok(reply) => return Ok(reply),
            Err(failure) => failure,
        };
        self.servers.handle_error(&first_error, &node);
        match &first_error {
            RedisErrorKind::Moved { slot, to } => self.servers.apply_redirect(*slot, to, &node),
            // The server closes idle connections, and one may close while a call is in transit.
            RedisErrorKind::Disconnected => {}
            _ => return Err(first_error),
        }
        let node = self.node_for_call(call, deadline).await?;
        let retry_result = node.run(&call.for_retry(), deadline).await;
        if let Err(failure) = &retry_result {
            self.servers.handle_error(failure, &node);
        }
        retry_result
    }

    /// Waits until everything read earlier, on any connection, is durable on all primaries.
    ///
    /// # Errors
    /// The data is not durable, or that cannot be confirmed.
    pub async fn wait_durable(&self) -> Result<(), StoreError> {
        self.wait_durable_on_each().await?.into_iter().collect()
    }

    /// Like [`Self::wait_durable`], but succeeds if any primary does.
    ///
    /// # Errors
    /// No primary can confirm it.
    pub async fn wait_durable_anywhere(&self) -> Result<(), StoreError> {
        self.wait_durable_on_each().await?.into_iter().reduce(Result::or).unwrap_or(Ok(()))
    }

    async fn wait_durable_on_each(&self) -> Result<Vec<Result<(), StoreError>>, StoreError> {
        self.ensure_topology_watch();
        let primaries = self.servers.primaries(Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await?;
        let hash_tags =
            Vec::from_iter((0..primaries.nodes.len()).filter_map(|index| primaries.hash_tag_for_node(index)));
        Ok(futures::future::join_all(hash_tags.iter().map(|hash_tag| self.wait_durable_at(hash_tag))).await)
    }

    /// Like [`Self::wait_durable`], for the primary that serves `key`.
    ///
    /// # Errors
    /// The data is not durable, or that cannot be confirmed.
    pub async fn wait_durable_at(&self, key: &[u8]) -> Result<(), StoreError> {
        let deadline = Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN;
        let node = self.servers.node_for_key(key, deadline).await?;
        let wait = async {
            self.servers.ensure_surveyed(&node, deadline).await?;
            node.wait_durable(slot::hash_tag(key), deadline).await
        };
        wait.await.map_err(|failure| unavailable_at(&node.server.address, &failure))
    }

    /// Whether the primary that serves `key` is known to have too few replicas.
    #[must_use]
    pub fn lacks_replicas(&self, key: &[u8]) -> bool {
        self.servers.snapshot().node_for_key(key).is_some_and(|node| node.server.replicas.are_lacking())
    }

    /// Returns the problems that make the servers unfit for use. Empty if all is well.
    pub async fn check(&self) -> Vec<RedisFinding> {
        self.ensure_topology_watch();
        check::check(&self.servers, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Describes the required commands that a primary refuses, without running them.
    pub async fn refused_commands(&self) -> Vec<String> {
        self.ensure_topology_watch();
        check::refused_commands(&self.servers, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Describes the checks that are weaker or impossible because a primary restricts `INFO` or `CONFIG`.
    pub async fn limitations(&self) -> Vec<String> {
        self.ensure_topology_watch();
        check::limitations(&self.servers, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Returns the memory of every primary, or `None` if any primary does not report it.
    pub async fn memory(&self) -> Option<Vec<ServerMemory>> {
        self.ensure_topology_watch();
        memory::read_primaries_memory(&self.servers, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Returns an id of the server process that serves `key`. `known_id` is an id that any Belfry node obtained
    /// earlier. The result equals `known_id` only if the server has not been restarted or replaced since.
    ///
    /// # Errors
    /// The server is unavailable.
    pub async fn identify_server(&self, key: &[u8], known_id: &str) -> Result<String, StoreError> {
        let deadline = Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN;
        let node = self.servers.node_for_key(key, deadline).await?;
        node.identify(known_id, deadline).await.map_err(|failure| unavailable_at(&node.server.address, &failure))
    }

    /// Returns the number of known primaries.
    pub fn primary_count(&self) -> usize {
        self.servers.primary_count()
    }

    /// Describes each primary that is known to have no append-only file.
    pub async fn persistence_risks(&self) -> Vec<String> {
        self.ensure_topology_watch();
        persistence::persistence_risks(&self.servers, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Whether the primary that serves `key` is known to have no append-only file.
    pub async fn lacks_append_only_file(&self, key: &[u8]) -> bool {
        let Some(node) = self.servers.snapshot().node_for_key(key) else { return false };
        persistence::lacks_append_only_file(&node, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Describes how the primaries' replication falls short of what a failure needs.
    pub async fn replication_advice(&self) -> Vec<String> {
        persistence::replication_advice(&self.servers, Instant::now() + CALL_TIMEOUT - CLEANUP_MARGIN).await
    }

    /// Calls `on_wake` for every published wake-up, and once after every (re)connection because some may have been
    /// missed. Must be called within a Tokio runtime.
    pub fn subscribe_wakes(&self, on_wake: Arc<dyn Fn(Wake) + Send + Sync>) {
        self.ensure_topology_watch();
        let mut tasks = self.tasks.lock();
        tasks.join_set.spawn(wakes::listen(self.servers.clone(), on_wake));
    }

    /// Starts tracking the primaries, if the topology allows them to change, and their replicas, if writes wait for them.
    fn ensure_topology_watch(&self) {
        let mut tasks = self.tasks.lock();
        if std::mem::replace(&mut tasks.is_watching_topology, true) {
            return;
        }
        if !matches!(self.servers.settings.target.topology, Topology::Single(_)) {
            tasks.join_set.spawn(self.servers.clone().watch());
        }
        if self.servers.settings.follows_replicas() {
            tasks.join_set.spawn(self.servers.clone().watch_replicas());
        }
    }
}

fn unavailable_at(address: &Address, failure: &impl Display) -> StoreError {
    StoreError::Unavailable(format!("Redis at {address}: {failure}").into())
}
