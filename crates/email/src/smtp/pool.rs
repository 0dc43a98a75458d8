//! Pools open connections between messages. A call owns the connection that it takes: if the call is dropped midway,
//! the connection is closed and never returned.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::connection::SmtpConnection;
use super::settings::SmtpSettings;

pub(super) struct SmtpPool {
    permits: Semaphore,
    state: Arc<SmtpPoolState>,
}

struct SmtpPoolState {
    settings: Arc<SmtpSettings>,
    idle: Mutex<IdleConnections>,
}

#[derive(Default)]
struct IdleConnections {
    connections: Vec<SmtpConnection>,
    /// Whether the task that closes expired connections is running.
    sweeper_running: bool,
    /// The sweeper task, aborted when the pool is dropped.
    sweeper: JoinSet<()>,
}

impl SmtpPoolState {
    fn lock(&self) -> MutexGuard<'_, IdleConnections> {
        self.idle.lock()
    }

    /// Removes the expired connections and returns them, along with whether any connections remain.
    fn take_expired(&self) -> (Vec<SmtpConnection>, bool) {
        let mut idle = self.lock();
        let connections = std::mem::take(&mut idle.connections);
        let (expired_connections, live_connections) =
            connections.into_iter().partition(|connection| connection.is_expired(&self.settings.pool_config));
        idle.connections = live_connections;
        idle.sweeper_running = !idle.connections.is_empty();
        (expired_connections, idle.sweeper_running)
    }
}

impl SmtpPool {
    pub fn new(settings: Arc<SmtpSettings>) -> Self {
        let permits = Semaphore::new(settings.max_connections);
        Self { permits, state: Arc::new(SmtpPoolState { settings, idle: Mutex::default() }) }
    }

    /// Acquires a permit to use one connection. Returns `None` if none becomes available within `max_wait`.
    pub async fn acquire_permit(&self, max_wait: Duration) -> Option<SemaphorePermit<'_>> {
        timeout(max_wait, self.permits.acquire()).await.ok()?.ok()
    }

    /// Takes the most recently used connection that is still usable, so that surplus connections stay idle and expire.
    pub async fn take_idle(&self) -> Option<SmtpConnection> {
        loop {
            let mut connection = self.state.lock().connections.pop()?;
            if connection.has_pending_input() {
                // The connection is closed or has a 421 waiting, so drop it without sending QUIT.
                continue;
            }
            if connection.is_expired(&self.state.settings.pool_config) {
                connection.quit().await;
                continue;
            }
            return Some(connection);
        }
    }

    /// Returns `connection` to the pool for the next call, if its last exchange completed.
    pub async fn release(&self, connection: SmtpConnection) {
        if !connection.is_reusable() {
            return;
        }
        if connection.is_expired(&self.state.settings.pool_config) {
            connection.quit().await;
            return;
        }
        let mut idle = self.state.lock();
        idle.connections.push(connection);
        if !std::mem::replace(&mut idle.sweeper_running, true) {
            while idle.sweeper.try_join_next().is_some() {}
            idle.sweeper
                .spawn(close_expired_connections(Arc::downgrade(&self.state), self.state.settings.pool_config.idle.0));
        }
    }
}

/// Periodically closes expired idle connections. Runs as long as any connection is idle.
async fn close_expired_connections(state: Weak<SmtpPoolState>, interval: Duration) {
    loop {
        sleep(interval).await;
        let Some(state) = state.upgrade() else { return };
        let (expired_connections, has_idle_connections) = state.take_expired();
        drop(state);
        for connection in expired_connections {
            connection.quit().await;
        }
        if !has_idle_connections {
            return;
        }
    }
}
