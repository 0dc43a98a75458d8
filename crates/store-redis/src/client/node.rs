//! One Redis server, with one connection for calls that wait for durability and one for all others. Each is reopened
//! after it closes or times out.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use redis::{Cmd, Value};
use tokio::time::{Instant, timeout_at};

use super::dial::{Connection, Dialer, check_reply};
use super::durable_batcher::DurableBatcher;
use super::errors::RedisErrorKind;
use super::replicas::ReplicaStatus;
use super::settings::{Address, Durability, Topology};
use super::{BorrowedCall, SERVER_CHANGED_ERROR, WaitFor, identity};

/// Timeout for connecting, including authentication and the role check. Short enough to leave the call time to run.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(800);
/// Maximum time that a change to the server's persistence settings can go unnoticed.
const CONFIG_RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How writes on this server become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DurabilityMethod {
    /// No explicit wait: the server's reply already implies the configured durability.
    Implicit,
    /// `WAIT` for [as many replicas as are required](ServerContext::required_replicas) then.
    Replicas,
    /// As `Replicas`, but briefly, and the call succeeds without them.
    OptionalReplicas,
    /// `WAITAOF` for the server's own disk.
    Disk,
}

/// State shared by all connections to one server.
pub struct ServerContext {
    pub address: Address,
    pub dialer: Arc<Dialer>,
    pub durability: Durability,
    pub topology: Topology,
    /// Prefix of Belfry's keys.
    pub prefix: String,
    /// Incremented when this server is found to have restarted.
    pub generation: Arc<AtomicU64>,
    /// The server's id at the last connection; see [`identity`].
    pub server_id: Mutex<String>,
    /// Whether the server was last identified by a marker script. If so, the operator has already been warned.
    pub uses_marker: AtomicBool,
    pub replicas: ReplicaStatus,
}

#[derive(Clone)]
pub struct OpenConnection {
    pub connection: Arc<Connection>,
    pub durability_method: DurabilityMethod,
}

/// Holds one connection, which is opened on demand.
#[derive(Default)]
pub struct LazyConnection {
    current: Mutex<Option<OpenConnection>>,
    connect_lock: tokio::sync::Mutex<()>,
}

pub struct RedisNode {
    pub server: Arc<ServerContext>,
    plain_connection: LazyConnection,
    durable_connection: LazyConnection,
    batcher: DurableBatcher,
    config_checked_at: Mutex<Option<Instant>>,
}

impl LazyConnection {
    /// Returns the open connection, or opens a new one.
    ///
    /// # Errors
    /// The connection could not be established.
    pub async fn get_or_connect(
        &self,
        server: &ServerContext,
        deadline: Instant,
    ) -> Result<OpenConnection, RedisErrorKind> {
        if let Some(open_connection) = self.current_if_open() {
            return Ok(open_connection);
        }
        let _guard = timeout_at(deadline, self.connect_lock.lock()).await.map_err(|_| RedisErrorKind::Timeout)?;
        if let Some(open_connection) = self.current_if_open() {
            return Ok(open_connection);
        }
        let open_connection = server.connect(deadline.min(Instant::now() + CONNECT_TIMEOUT)).await?;
        *self.current.lock() = Some(open_connection.clone());
        Ok(open_connection)
    }

    fn current_if_open(&self) -> Option<OpenConnection> {
        let mut current = self.current.lock();
        if current.as_ref().is_some_and(|current| current.connection.is_closed()) {
            *current = None;
        }
        current.clone()
    }

    /// Stops using `connection`. Other calls waiting on it fail as disconnected.
    pub fn discard(&self, connection: &Arc<Connection>) {
        let mut current = self.current.lock();
        if current.as_ref().is_some_and(|current| Arc::ptr_eq(&current.connection, connection)) {
            *current = None;
        }
    }

    /// Stops using the current connection, whichever it is.
    pub fn discard_current(&self) {
        *self.current.lock() = None;
    }

    /// Sends the commands in one write. A connection that gives no reply is discarded, so that a frozen server does not
    /// block later calls.
    ///
    /// # Errors
    /// [`RedisErrorKind::Disconnected`], [`RedisErrorKind::Timeout`] or any connect error. Errors of individual
    /// commands are among the replies.
    pub async fn query_pipeline(
        &self,
        server: &ServerContext,
        commands: Vec<Cmd>,
        deadline: Instant,
    ) -> Result<Vec<Value>, RedisErrorKind> {
        let open_connection = self.get_or_connect(server, deadline).await?;
        let replies = open_connection.connection.query_pipeline(commands, deadline).await;
        if replies.is_err() {
            self.discard(&open_connection.connection);
        }
        replies
    }
}

impl ServerContext {
    /// Returns the key that checks use in a hash tag's slot.
    pub(super) fn probe_key(&self, hash_tag: &[u8]) -> Vec<u8> {
        [self.prefix.as_bytes(), b":{", hash_tag, b"}:checked"].concat()
    }

    /// Returns how many replicas a durable call waits for.
    pub(super) fn required_replicas(&self) -> u8 {
        let minimum = if let Durability::Replicas(minimum) = self.durability { minimum } else { 0 };
        self.replicas.requirement().map_or(0, |requirement| requirement.count).max(minimum)
    }

    /// Returns whether and how a durable call waits for replicas.
    pub(super) fn replica_method(&self) -> DurabilityMethod {
        match (self.required_replicas(), self.durability, &self.topology) {
            (0, _, _) => DurabilityMethod::Implicit,
            (_, Durability::Auto, Topology::Single(_)) => DurabilityMethod::OptionalReplicas,
            _ => DurabilityMethod::Replicas,
        }
    }

    async fn connect(&self, deadline: Instant) -> Result<OpenConnection, RedisErrorKind> {
        let connection = self.dialer.connect(&self.address, deadline).await?;
        if matches!(self.topology, Topology::Sentinel { .. }) {
            self.confirm_primary(&connection, deadline).await?;
        }
        self.detect_restart(&connection, deadline).await?;
        let method = match self.durability {
            Durability::Auto | Durability::Ack | Durability::Replicas(_) => self.replica_method(),
            Durability::Fsync => detect_fsync_method(&connection, deadline).await?,
        };
        Ok(OpenConnection { connection: Arc::new(connection), durability_method: method })
    }
}

impl ServerContext {
    /// Returns the server's id, and warns whenever it begins to rely on a marker script.
    async fn identify(
        &self,
        connection: &Connection,
        known_id: &str,
        deadline: Instant,
    ) -> Result<String, RedisErrorKind> {
        let id = identity::identify(connection, &self.probe_key(b"0"), known_id, deadline).await?;
        let is_marker = identity::is_marker(&id);
        let was_marker = self.uses_marker.swap(is_marker, Ordering::SeqCst);
        if is_marker && !was_marker {
            tracing::warn!(
                fact = "failover_detection_limited",
                "Redis at {}: {}",
                self.address,
                identity::MARKER_WARNING
            );
        }
        Ok(id)
    }

    /// Detects a restart from the server's id. A restarted server may have lost data and since been written to by
    /// others, so a call based on the old state is rejected once.
    async fn detect_restart(&self, connection: &Connection, deadline: Instant) -> Result<(), RedisErrorKind> {
        let known_id = self.server_id.lock().clone();
        let id = self.identify(connection, &known_id, deadline).await?;
        if id == known_id {
            return Ok(());
        }
        let is_marker = identity::is_marker(&id);
        let previous_id = std::mem::replace(&mut *self.server_id.lock(), id.clone());
        // Connections that are opened together each load their own marker, which does not mean a restart.
        if previous_id.is_empty() || previous_id == id || (is_marker && known_id.is_empty()) {
            return Ok(());
        }
        self.generation.fetch_add(1, Ordering::SeqCst);
        Err(RedisErrorKind::Script(SERVER_CHANGED_ERROR.into()))
    }

    /// Checks that the server is a primary. A demoted one keeps its connections open.
    async fn confirm_primary(&self, connection: &Connection, deadline: Instant) -> Result<(), RedisErrorKind> {
        let reply = connection.query(&redis::cmd("ROLE"), deadline).await?;
        match reply.as_sequence() {
            Some([Value::BulkString(role), ..]) if role == b"master" => Ok(()),
            _ => Err(RedisErrorKind::NotPrimary),
        }
    }
}

/// Determines how to get fsync durability. With `appendfsync always` a reply follows the fsync of its write, because
/// Redis flushes the file before writing to clients. Otherwise newer servers offer `WAITAOF`.
async fn detect_fsync_method(connection: &Connection, deadline: Instant) -> Result<DurabilityMethod, RedisErrorKind> {
    let config_get = async |name: &str| {
        let reply = connection.query(redis::cmd("CONFIG").arg("GET").arg(name), deadline).await;
        match reply {
            Ok(value) => {
                Ok(redis::from_redis_value::<Vec<String>>(value).ok().and_then(|pair| pair.into_iter().nth(1)))
            }
            Err(error @ (RedisErrorKind::Disconnected | RedisErrorKind::Timeout)) => Err(error),
            // Managed servers forbid `CONFIG`.
            Err(_) => Ok(None),
        }
    };
    let command_info = connection.query(redis::cmd("COMMAND").arg("INFO").arg("WAITAOF"), deadline).await?;
    let has_waitaof =
        matches!(command_info, Value::Array(ref items) if items.iter().any(|item| matches!(item, Value::Array(_))));
    match (config_get("appendonly").await?.as_deref(), config_get("appendfsync").await?.as_deref()) {
        (Some("yes"), Some("always")) => Ok(DurabilityMethod::Implicit),
        (Some("yes") | None, _) if has_waitaof => Ok(DurabilityMethod::Disk),
        (None, _) | (_, None) => Err(RedisErrorKind::Unsupported(
            "store.redis.durability = \"fsync\" cannot be verified: the server does not allow CONFIG and does not \
             support WAITAOF",
        )),
        (Some("yes"), _) => Err(RedisErrorKind::Unsupported(
            "store.redis.durability = \"fsync\" needs appendfsync always on the Redis server, or Redis 7.2 or later",
        )),
        _ => Err(RedisErrorKind::Unsupported(
            "store.redis.durability = \"fsync\" needs appendonly yes on the Redis server",
        )),
    }
}

impl RedisNode {
    #[must_use]
    pub fn new(server: ServerContext) -> Self {
        let server = Arc::new(server);
        let batcher = DurableBatcher::new(server.clone());
        Self {
            server,
            plain_connection: LazyConnection::default(),
            durable_connection: LazyConnection::default(),
            batcher,
            config_checked_at: Mutex::default(),
        }
    }

    /// Runs a script call on this server.
    ///
    /// # Errors
    /// Any failure. See [`RedisErrorKind`] for whether the script may have run.
    pub async fn run(&self, call: &BorrowedCall<'_>, deadline: Instant) -> Result<Value, RedisErrorKind> {
        if let Some(generation) = call.generation {
            // Connecting may reveal a restart after this call has passed the earlier generation check.
            self.plain_connection.get_or_connect(&self.server, deadline).await?;
            if generation != self.server.generation.load(Ordering::SeqCst) {
                return Err(RedisErrorKind::Script(SERVER_CHANGED_ERROR.into()));
            }
        }
        let connection = match call.wait_for {
            WaitFor::Executed => &self.plain_connection,
            WaitFor::Durable if self.server.replicas.are_lacking() => return Err(RedisErrorKind::LacksReplicas),
            WaitFor::Durable => match self.durability_method(deadline).await? {
                DurabilityMethod::Implicit => &self.durable_connection,
                method => return self.run_in_batch(call, method, deadline).await,
            },
        };
        match self.query_on(connection, call.evalsha_command(), deadline).await {
            Err(RedisErrorKind::NoScript) => self.query_on(connection, call.eval_command(), deadline).await,
            other => other,
        }
    }

    async fn run_in_batch(
        &self,
        call: &BorrowedCall<'_>,
        method: DurabilityMethod,
        deadline: Instant,
    ) -> Result<Value, RedisErrorKind> {
        let hash_tag = super::slot::hash_tag(call.first_key());
        match self.batcher.run(Some(call.evalsha_command()), hash_tag, method, deadline).await {
            // Only the call whose script was missing is resent, not the whole batch.
            Err(RedisErrorKind::NoScript) => {
                self.batcher.run(Some(call.eval_command()), hash_tag, method, deadline).await
            }
            other => other,
        }
    }

    /// Waits until everything that this server had executed before the request is durable. `hash_tag` must map to this
    /// server.
    ///
    /// # Errors
    /// [`RedisErrorKind::NotDurable`], or any error that prevents confirming it.
    pub async fn wait_durable(&self, hash_tag: &[u8], deadline: Instant) -> Result<(), RedisErrorKind> {
        match self.durability_method(deadline).await? {
            DurabilityMethod::Implicit => Ok(()),
            method => self.batcher.run(None, hash_tag, method, deadline).await.map(|_| ()),
        }
    }

    /// Returns how writes on this server become durable.
    ///
    /// # Errors
    /// [`RedisErrorKind::Unsupported`] if the server cannot provide the configured durability, or the error from
    /// querying it.
    pub async fn durability_method(&self, deadline: Instant) -> Result<DurabilityMethod, RedisErrorKind> {
        match self.server.durability {
            Durability::Auto | Durability::Ack | Durability::Replicas(_) => Ok(self.server.replica_method()),
            Durability::Fsync => {
                let open_connection = self.durable_connection.get_or_connect(&self.server, deadline).await?;
                if open_connection.durability_method != DurabilityMethod::Implicit || !self.start_config_check_if_due()
                {
                    return Ok(open_connection.durability_method);
                }
                // The server's settings can change without notice while a connection is open.
                let method = detect_fsync_method(&open_connection.connection, deadline).await;
                if method != Ok(open_connection.durability_method) {
                    self.durable_connection.discard(&open_connection.connection);
                }
                method
            }
        }
    }

    /// Returns whether it is time to re-read the settings of a server that is trusted to fsync before replying, and if
    /// so restarts the interval.
    fn start_config_check_if_due(&self) -> bool {
        let now = Instant::now();
        let mut checked_at = self.config_checked_at.lock();
        let is_due =
            checked_at.is_none_or(|last_check| now.saturating_duration_since(last_check) >= CONFIG_RECHECK_INTERVAL);
        if is_due {
            *checked_at = Some(now);
        }
        is_due
    }

    async fn query_on(
        &self,
        connection: &LazyConnection,
        command: Cmd,
        deadline: Instant,
    ) -> Result<Value, RedisErrorKind> {
        let current = connection.get_or_connect(&self.server, deadline).await?.connection;
        // Without a reply, discard the connection, so that a frozen server does not block later calls.
        check_reply(current.send(&command, deadline).await.inspect_err(|_| connection.discard(&current))?)
    }

    /// Sends one plain command, as opposed to a script call.
    ///
    /// # Errors
    /// The server's error or a connection error.
    pub async fn query(&self, command: Cmd, deadline: Instant) -> Result<Value, RedisErrorKind> {
        self.query_on(&self.plain_connection, command, deadline).await
    }

    /// Returns a field of an `INFO` section, or `None` if the server does not reveal it.
    ///
    /// # Errors
    /// The server is unavailable.
    pub async fn info_field(
        &self,
        section: &str,
        field: &str,
        deadline: Instant,
    ) -> Result<Option<String>, RedisErrorKind> {
        let open_connection = self.plain_connection.get_or_connect(&self.server, deadline).await?;
        self.discard_if_unresponsive(
            &open_connection,
            identity::info_field(&open_connection.connection, section, field, deadline).await,
        )
    }

    /// Returns the server's id, which equals `known_id` only if the server is the same process.
    ///
    /// # Errors
    /// The server is unavailable.
    pub async fn identify(&self, known_id: &str, deadline: Instant) -> Result<String, RedisErrorKind> {
        let open_connection = self.plain_connection.get_or_connect(&self.server, deadline).await?;
        self.discard_if_unresponsive(
            &open_connection,
            self.server.identify(&open_connection.connection, known_id, deadline).await,
        )
    }

    /// Discards the plain connection if `result` says that it gave no reply.
    fn discard_if_unresponsive<T>(
        &self,
        open_connection: &OpenConnection,
        result: Result<T, RedisErrorKind>,
    ) -> Result<T, RedisErrorKind> {
        if matches!(result, Err(RedisErrorKind::Disconnected | RedisErrorKind::Timeout)) {
            self.plain_connection.discard(&open_connection.connection);
        }
        result
    }

    /// Returns a configuration parameter, or `None` if it cannot be read. Managed servers forbid `CONFIG`.
    pub async fn config_get(&self, name: &str, deadline: Instant) -> Option<String> {
        let reply = self.query(redis::cmd("CONFIG").arg("GET").arg(name).to_owned(), deadline).await.ok()?;
        redis::from_redis_value::<Vec<String>>(reply).ok()?.into_iter().nth(1)
    }

    /// Checks that the server is still a primary, and drops its connections if it is not or does not reply.
    ///
    /// # Errors
    /// [`RedisErrorKind::NotPrimary`], or the server did not reply.
    pub async fn check_still_primary(&self, deadline: Instant) -> Result<(), RedisErrorKind> {
        let open_connection = self.plain_connection.get_or_connect(&self.server, deadline).await?;
        let role_check = self.server.confirm_primary(&open_connection.connection, deadline).await;
        if role_check.is_err() {
            self.disconnect();
        }
        role_check
    }

    /// Closes all connections. Calls waiting on them fail as disconnected.
    pub fn disconnect(&self) {
        self.plain_connection.discard_current();
        self.durable_connection.discard_current();
        self.batcher.disconnect();
    }

    /// Makes the next durable call detect the server's durability method again.
    pub fn reset_durability_method(&self) {
        self.durable_connection.discard_current();
    }
}
