//! The connection pool of one origin, which assigns streams to requests.

use std::sync::Arc;
use std::time::Duration;

use belfry_domain::ReasonCode;
use bytes::Bytes;
use http::Request;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::connection::{ConnectionDriver, HttpsConnection, RequestSender};
use super::dial::OriginKey;
use super::exchange::{ExchangeError, exchange};
use super::{ClientShared, HttpsError, HttpsResponse, HttpsSettings};

/// Delay between a failed connection attempt and the next. Applies only while the pool has a usable connection.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

pub(super) struct OriginPool {
    origin: OriginKey,
    shared: Arc<ClientShared>,
    state: Mutex<OriginPoolState>,
    /// Notified when a stream is released or a connection is added or removed.
    capacity_changed: Notify,
}

#[derive(Default)]
struct OriginPoolState {
    connections: Vec<Arc<HttpsConnection>>,
    pending_connect_count: u16,
    /// Whether this origin was seen to use HTTP/1.1, where each concurrent request needs its own connection.
    is_http1: bool,
    failure_count: u64,
    last_failure: Option<(HttpsError, Instant)>,
}

impl OriginPoolState {
    /// Counts the connections that accept new requests, now or once they have capacity.
    fn usable_connection_count(&self) -> usize {
        self.connections
            .iter()
            .filter(|connection| !connection.is_closed() && !connection.traffic.is_going_away())
            .count()
    }

    fn may_open_connection(&self, settings: &HttpsSettings) -> bool {
        let usable_count = self.usable_connection_count();
        let is_reconnect_delay_over =
            self.last_failure.as_ref().is_none_or(|(_, failed_at)| failed_at.elapsed() >= RECONNECT_DELAY);
        usable_count + usize::from(self.pending_connect_count) < usize::from(settings.max_connections.max(1))
            && (self.pending_connect_count == 0 || self.is_http1)
            && (usable_count == 0 || is_reconnect_delay_over)
    }
}

/// The next step for a task that needs a stream.
enum AcquireStep {
    Acquired(StreamSlot),
    Open(ConnectPermit),
    Failed(HttpsError),
    Wait,
}

/// Capacity for one stream on a connection, released on drop.
pub(super) struct StreamSlot {
    connection: Arc<HttpsConnection>,
    pool: Arc<OriginPool>,
}

/// A permit to open one connection, released on drop.
struct ConnectPermit(Arc<OriginPool>);

impl OriginPool {
    pub fn new(origin: OriginKey, shared: Arc<ClientShared>) -> Self {
        Self { origin, shared, state: Mutex::default(), capacity_changed: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, OriginPoolState> {
        self.state.lock()
    }

    /// Acquires a stream on a live connection, preferably not on `avoided_connection`, waiting until `deadline`.
    pub async fn acquire_slot(
        self: &Arc<Self>,
        avoided_connection: Option<&Arc<HttpsConnection>>,
        deadline: Instant,
    ) -> Result<StreamSlot, HttpsError> {
        let initial_failure_count = self.lock().failure_count;
        loop {
            let mut acquire_step = self.next_step(avoided_connection, initial_failure_count);
            if matches!(acquire_step, AcquireStep::Wait) {
                let capacity_changed = self.capacity_changed.notified();
                tokio::pin!(capacity_changed);
                capacity_changed.as_mut().enable();
                // Check again, because a change made before this waiter was registered does not wake it.
                acquire_step = self.next_step(avoided_connection, initial_failure_count);
                if matches!(acquire_step, AcquireStep::Wait) {
                    let wait_result = timeout_at(deadline, capacity_changed).await;
                    let cause = "no connection became free in time";
                    wait_result.map_err(|_| HttpsError::not_accepted(ReasonCode::TimedOutBefore, cause))?;
                }
            }
            match acquire_step {
                AcquireStep::Acquired(slot) => {
                    if slot.connection.check_alive(&self.shared.settings).await {
                        return Ok(slot);
                    }
                    slot.connection.close_and_wait().await;
                }
                AcquireStep::Open(permit) => {
                    // Boxed, so that every request does not carry the state of a TLS handshake.
                    if let Some(slot) = Box::pin(permit.open()).await? {
                        return Ok(slot);
                    }
                }
                AcquireStep::Failed(error) => return Err(error),
                AcquireStep::Wait => {}
            }
        }
    }

    fn next_step(
        self: &Arc<Self>,
        avoided_connection: Option<&Arc<HttpsConnection>>,
        initial_failure_count: u64,
    ) -> AcquireStep {
        let settings = &self.shared.settings;
        let is_avoided = |connection: &Arc<HttpsConnection>| {
            avoided_connection.is_some_and(|avoided_connection| Arc::ptr_eq(connection, avoided_connection))
        };
        let (now, mut state) = (Instant::now(), self.lock());
        state.connections.retain(|connection| {
            if connection.is_stale(settings, now) {
                connection.close();
                return false;
            }
            !connection.is_closed()
        });
        let available_connections = state.connections.iter().filter(|connection| connection.has_capacity(settings));
        let best_connection =
            available_connections.min_by_key(|connection| (is_avoided(connection), connection.active_stream_count()));
        match best_connection {
            Some(best_connection) if !is_avoided(best_connection) || !state.may_open_connection(settings) => {
                best_connection.acquire_stream();
                let slot = StreamSlot { connection: best_connection.clone(), pool: self.clone() };
                if best_connection.has_capacity(settings) {
                    // Capacity for several streams appeared at once (the server raised its limit) but only one waiter
                    // was woken, so wake the next.
                    self.capacity_changed.notify_one();
                }
                AcquireStep::Acquired(slot)
            }
            _ if state.usable_connection_count() == 0
                && state.pending_connect_count == 0
                && state.failure_count > initial_failure_count =>
            {
                // Every task that was waiting for a connection receives the same error instead of trying again itself.
                state.last_failure.as_ref().map_or(AcquireStep::Wait, |(error, _)| AcquireStep::Failed(error.clone()))
            }
            _ if state.may_open_connection(settings) => {
                state.pending_connect_count += 1;
                AcquireStep::Open(ConnectPermit(self.clone()))
            }
            _ => AcquireStep::Wait,
        }
    }

    /// Adds a new connection to the pool. Returns its first stream, if the server allows any, for the task that opened
    /// the connection.
    fn add_connection(
        self: &Arc<Self>,
        connection: Arc<HttpsConnection>,
        driver: ConnectionDriver,
    ) -> Option<StreamSlot> {
        let slot = connection.has_capacity(&self.shared.settings).then(|| {
            connection.acquire_stream();
            StreamSlot { connection: connection.clone(), pool: self.clone() }
        });
        let mut state = self.lock();
        state.is_http1 = matches!(connection.sender, RequestSender::Http1 { .. });
        state.last_failure = None;
        state.connections.push(connection.clone());
        drop(state);
        let pool = Arc::downgrade(self);
        let settings = self.shared.settings.clone();
        self.shared.spawn(async move {
            connection.drive(driver, &settings).await;
            connection.mark_closed();
            if let Some(pool) = pool.upgrade() {
                pool.lock().connections.retain(|pooled_connection| !pooled_connection.is_closed());
                pool.capacity_changed.notify_waiters();
            }
        });
        slot
    }

    /// Records a failed connection attempt. Returns whether another connection is usable, in which case tasks may keep
    /// waiting.
    fn record_failure(&self, error: &HttpsError) -> bool {
        let mut state = self.lock();
        state.failure_count += 1;
        state.last_failure = Some((error.clone(), Instant::now()));
        state.usable_connection_count() > 0
    }
}

impl Drop for OriginPool {
    fn drop(&mut self) {
        for connection in &self.lock().connections {
            connection.close();
        }
    }
}

impl ConnectPermit {
    /// Opens the connection. Returns `None` if it has no free stream, or if opening failed but another connection is
    /// usable.
    async fn open(self) -> Result<Option<StreamSlot>, HttpsError> {
        match HttpsConnection::open(&self.0.origin, &self.0.shared).await {
            Ok((connection, driver)) => Ok(self.0.add_connection(connection, driver)),
            Err(error) if self.0.record_failure(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

impl Drop for ConnectPermit {
    fn drop(&mut self) {
        self.0.lock().pending_connect_count -= 1;
        self.0.capacity_changed.notify_waiters();
    }
}

impl StreamSlot {
    pub fn connection(&self) -> &Arc<HttpsConnection> {
        &self.connection
    }

    /// Sends a request. The response headers must arrive by `deadline`.
    pub async fn exchange(
        &self,
        request: &Request<Bytes>,
        deadline: Instant,
        settings: &HttpsSettings,
    ) -> Result<HttpsResponse, ExchangeError> {
        exchange(&self.connection, request, deadline, settings).await
    }
}

impl Drop for StreamSlot {
    fn drop(&mut self) {
        self.connection.release_stream();
        self.pool.capacity_changed.notify_one();
    }
}
