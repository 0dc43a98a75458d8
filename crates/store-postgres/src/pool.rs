//! A bounded connection pool that hands out transactions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::history::{HistoryIdentity, ServerTimeline};
use belfry_domain::NotificationId;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_postgres::config::SslMode as DriverMode;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Config, Row, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::error::{Error, Result};
use crate::options::{InvalidOption, PostgresOptions};
use crate::sql;
use crate::timeline;
use crate::tls::{self, SslMode};
use crate::write_probe::WriteHealth;

/// Settings for every transaction. They force index scans and nested loops, which every statement is designed for. The
/// planner would often pick another plan for a partition that has no statistics yet, or for a very common key.
///
/// The settings also make commits wait for the disk whatever the server's default, because a record is deleted from the
/// live store once it is committed here.
///
/// They are the columns of one `SELECT`, and local to the transaction, since a pooler may share the session.
const TRANSACTION_SETTINGS: &str = "
    set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('enable_sort', 'off', true), set_config('enable_hashjoin', 'off', true),
    set_config('enable_mergejoin', 'off', true), set_config('enable_material', 'off', true),
    set_config('jit', 'off', true), set_config('max_parallel_workers_per_gather', '0', true),
    CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END";

/// Once one host has answered, how long the others may take to show that they have a newer timeline.
const OTHER_HOSTS_TIMEOUT: Duration = Duration::from_millis(300);
/// With several hosts, a connection is replaced after this long, so that a node notices a promotion although the old
/// primary still answers it.
const MAX_CONNECTION_AGE: Duration = Duration::from_secs(15);

/// A statement's parameter with its type, which lets the driver use an unnamed statement and one round trip.
pub(crate) type Param<'a> = (&'a (dyn ToSql + Sync), Type);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// An API request is waiting for the result.
    Request,
    /// Limited to half of the connections.
    Background,
}

/// A transaction-level advisory lock; the value is the first of its two keys. Acquire locks in the order listed.
/// `belfry_lock_items` uses `0x4245_4c05`.
#[derive(Clone, Copy)]
pub(crate) enum Lock {
    /// Migrations and the creation of partitions.
    Schema = 0x4245_4c01,
    Expiry = 0x4245_4c02,
    /// All rows of one notification id.
    Notification = 0x4245_4c03,
    /// Adding and deleting attachments.
    Attachments = 0x4245_4c04,
}

struct Connection {
    client: Client,
    /// The task that does the socket I/O. Dropping it closes the socket.
    _driver: JoinSet<()>,
    /// Read only if there are several hosts.
    timeline: Option<ServerTimeline>,
    opened_at: Instant,
}

pub(crate) struct Pool {
    /// One for each host.
    configs: Vec<Config>,
    ssl_mode: SslMode,
    tls: MakeRustlsConnect,
    timeout: Duration,
    begin_statements: String,
    /// Like `begin_statements`, and also selects the database's identity.
    identifying_begin_statements: String,
    permits: Semaphore,
    background_permits: Semaphore,
    idle: Mutex<Vec<Connection>>,
    pub write_health: Arc<WriteHealth>,
}

impl Pool {
    pub fn new(options: &PostgresOptions, write_health: Arc<WriteHealth>) -> std::result::Result<Self, InvalidOption> {
        let (configs, ssl_mode) = options.parse()?;
        // The server enforces the timeout too, so that a statement or a hung node's locks do not outlive the call.
        let timeout_ms = i32::try_from(options.timeout.as_millis()).unwrap_or(i32::MAX);
        // `statement_timeout` is set first, so that it covers the `SELECT`.
        let begin_statements = format!(
            "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = {timeout_ms}; \
             SELECT set_config('idle_in_transaction_session_timeout', '{timeout_ms}', true), {TRANSACTION_SETTINGS}"
        );
        Ok(Self {
            configs,
            ssl_mode,
            tls: tls::connector(ssl_mode, options.ca_pem.as_deref())?,
            timeout: options.timeout,
            identifying_begin_statements: format!("{begin_statements}, database_id, installation FROM belfry_identity"),
            begin_statements,
            permits: Semaphore::new(options.max_connections),
            background_permits: Semaphore::new(options.max_connections / 2),
            idle: Mutex::default(),
            write_health,
        })
    }

    /// Begins a transaction in one round trip. With `expected`, fails unless the database has that identity.
    pub async fn begin_in(&self, expected: Option<&HistoryIdentity>, priority: Priority) -> Result<Transaction<'_>> {
        let statements = if expected.is_some() { &self.identifying_begin_statements } else { &self.begin_statements };
        let begin = async {
            let background_permit = match priority {
                Priority::Request => None,
                Priority::Background => self.background_permits.acquire().await.ok(),
            };
            let permit = self.permits.acquire().await.ok();
            let (connection, response) = self.begin_on_any_connection(statements).await?;
            if expected.is_some_and(|identity| !has_identity(&response, identity)) {
                return Err(Error::IdentityChanged);
            }
            Ok::<_, Error>(Transaction { pool: self, connection, _permits: [permit, background_permit] })
        };
        tokio::time::timeout(self.timeout, begin).await.map_err(|_| Error::Timeout("a connection"))?
    }

    /// Begins a transaction without checking the database's identity.
    pub async fn begin(&self, priority: Priority) -> Result<Transaction<'_>> {
        self.begin_in(None, priority).await
    }

    /// Begins a transaction on an idle or new connection. Broken idle connections are discarded, so that the first call
    /// after a server restart succeeds.
    async fn begin_on_any_connection(&self, statements: &str) -> Result<(Connection, Vec<SimpleQueryMessage>)> {
        while let Some(connection) = self.take_idle() {
            let result = connection.client.simple_query(statements).await;
            if let Ok(response) = result {
                return Ok((connection, response));
            }
        }
        let connection = self.open_connection().await?;
        let response = connection.client.simple_query(statements).await?;
        Ok((connection, response))
    }

    /// Runs one statement in one round trip, without the settings of [`Self::begin`].
    pub async fn query(&self, statement: &str, params: &[Param<'_>]) -> Result<Vec<Row>> {
        let acquire = async {
            let permit = self.permits.acquire().await.ok();
            match std::iter::from_fn(|| self.take_idle()).find(|connection| !connection.client.is_closed()) {
                Some(connection) => Ok::<_, Error>((permit, connection)),
                None => Ok((permit, Box::pin(self.open_connection()).await?)),
            }
        };
        let (_permit, connection) =
            tokio::time::timeout(self.timeout, acquire).await.map_err(|_| Error::Timeout("a connection"))??;
        let rows = self.with_timeout(connection.client.query_typed(statement, params)).await?;
        self.idle_connections().push(connection);
        Ok(rows)
    }

    /// Connects to every host, and keeps the first connection that is not to a former primary.
    async fn open_connection(&self) -> Result<Connection> {
        let connect = |(index, config)| async move { (index, self.connect_to_host(config).await) };
        let mut attempts = FuturesUnordered::from_iter(self.configs.iter().enumerate().map(connect));
        let mut connections = BTreeMap::new();
        let mut error = Error::Timeout("a connection");
        let mut deadline = Instant::now() + self.timeout;
        while let Ok(Some((index, result))) = timeout_at(deadline, attempts.next()).await {
            match result {
                Ok(connection) if self.is_outdated(&connection) => error = Error::OldPrimary,
                Ok(connection) => {
                    connections.insert(index, connection);
                    deadline = deadline.min(Instant::now() + OTHER_HOSTS_TIMEOUT);
                }
                Err(_) if matches!(error, Error::OldPrimary) => {}
                Err(host_error) => error = host_error,
            }
        }
        connections.into_values().find(|connection| !self.is_outdated(connection)).ok_or(error)
    }

    pub const fn has_several_hosts(&self) -> bool {
        self.configs.len() > 1
    }

    fn is_outdated(&self, connection: &Connection) -> bool {
        self.write_health.newest_timeline.is_outdated(connection.timeline)
    }

    async fn connect_to_host(&self, config: &Config) -> Result<Connection> {
        let (first_mode, fallback_mode) = self.ssl_mode.attempts();
        match (self.connect(config, first_mode).await, fallback_mode) {
            (Err(error), Some(mode)) if error.has_code(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION) => {
                self.connect(config, mode).await.map_err(|_| error)
            }
            (result, _) => result,
        }
    }

    async fn connect(&self, config: &Config, mode: DriverMode) -> Result<Connection> {
        let mut config = config.clone();
        config.ssl_mode(mode);
        let (client, connection) = config.connect(self.tls.clone()).await?;
        let mut driver = JoinSet::new();
        // The connection's error can be ignored here, because the client's next call then fails too.
        driver.spawn(async move {
            connection.await.ok();
        });
        let timeline = if self.has_several_hosts() { timeline::read(&client).await } else { None };
        Ok(Connection { client, _driver: driver, timeline, opened_at: Instant::now() })
    }

    async fn with_timeout<T>(
        &self,
        call: impl Future<Output = std::result::Result<T, tokio_postgres::Error>>,
    ) -> Result<T> {
        let Ok(result) = tokio::time::timeout(self.timeout, call).await else {
            // Drop the idle connections: if the server is unreachable, each of them would time out too.
            self.close_idle();
            return Err(Error::Timeout("a statement"));
        };
        result.map_err(Error::from).inspect_err(|error| {
            self.write_health.observe(error);
            if error.has_code(&SqlState::READ_ONLY_SQL_TRANSACTION) {
                self.close_idle();
            }
        })
    }

    /// Closes the idle connections. After a failover, only new ones find the new primary.
    pub fn close_idle(&self) {
        self.idle_connections().clear();
    }

    fn take_idle(&self) -> Option<Connection> {
        let is_current = |connection: &Connection| {
            connection.timeline.is_none()
                || connection.opened_at.elapsed() < MAX_CONNECTION_AGE && !self.is_outdated(connection)
        };
        std::iter::from_fn(|| self.idle_connections().pop()).find(is_current)
    }

    fn idle_connections(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock()
    }
}

/// Whether the response has a row with this identity.
fn has_identity(response: &[SimpleQueryMessage], identity: &HistoryIdentity) -> bool {
    response.iter().any(|message| {
        let SimpleQueryMessage::Row(row) = message else { return false };
        row.try_get("database_id").is_ok_and(|database| database == Some(identity.database.as_str()))
            && row.try_get("installation").is_ok_and(|installation| installation == identity.installation.as_deref())
    })
}

/// An open transaction. Only [`Self::commit`] returns the connection to the pool. After an error or a cancellation the
/// connection is closed, which rolls the transaction back.
pub(crate) struct Transaction<'a> {
    pool: &'a Pool,
    connection: Connection,
    _permits: [Option<SemaphorePermit<'a>>; 2],
}

impl Transaction<'_> {
    pub async fn query(&self, statement: &str, params: &[Param<'_>]) -> Result<Vec<Row>> {
        self.pool.with_timeout(self.connection.client.query_typed(statement, params)).await
    }

    pub async fn query_one(&self, statement: &str, params: &[Param<'_>]) -> Result<Row> {
        self.query(statement, params).await?.pop().ok_or(Error::Corrupt("a query result"))
    }

    /// Returns the number of rows affected.
    pub async fn execute(&self, statement: &str, params: &[Param<'_>]) -> Result<u64> {
        self.pool.with_timeout(self.connection.client.execute_typed(statement, params)).await
    }

    /// Runs several statements that have no parameters.
    pub async fn execute_script(&self, statements: &str) -> Result<()> {
        self.pool.with_timeout(self.connection.client.batch_execute(statements)).await
    }

    pub async fn table_exists(&self, name: &str) -> Result<bool> {
        Ok(!self.query(sql::FIND_TABLE, &[(&name, Type::TEXT)]).await?.is_empty())
    }

    /// Waits for the lock. Later statements see everything that its previous holder committed.
    pub async fn lock(&self, lock: Lock) -> Result<()> {
        self.lock_keys(lock, vec![0]).await
    }

    pub async fn try_lock(&self, lock: Lock) -> Result<bool> {
        Ok(self.query_one(sql::TRY_LOCK, &[(&(lock as i32), Type::INT4)]).await?.try_get(0)?)
    }

    /// Locks these ids against other writers, whether or not they have a row yet.
    pub async fn lock_notifications(&self, ids: &[NotificationId]) -> Result<()> {
        let lock_key = |id: &NotificationId| {
            let [.., first, second, third, fourth] = *id.0.as_bytes();
            i32::from_be_bytes([first, second, third, fourth])
        };
        let keys = ids.iter().map(lock_key).collect();
        self.lock_keys(Lock::Notification, keys).await
    }

    async fn lock_keys(&self, lock: Lock, mut keys: Vec<i32>) -> Result<()> {
        // Locking in sorted order prevents deadlocks.
        keys.sort_unstable();
        self.query(sql::LOCK, &[(&(lock as i32), Type::INT4), (&keys, Type::INT4_ARRAY)]).await.map(drop)
    }

    pub async fn commit(self) -> Result<()> {
        self.execute_script("COMMIT").await?;
        self.pool.idle_connections().push(self.connection);
        Ok(())
    }
}
