//! Timeouts and a circuit breaker for calls to the history store.
//!
//! One failed call may be just a slow query, so it only stops the calls that have a fallback, and triggers a probe. If
//! the probe fails too, every call fails at once until a probe succeeds. No request is ever used as the trial call.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use belfry_core::observe::HistoryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::history::HistoryStore;
use tokio::sync::Notify;

use crate::Result;

const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// How much the caller needs the history store's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// The caller has a fallback, and accepting or sending may be waiting for it.
    Optional,
    /// A request fails without the answer.
    Required,
    /// Background work, which may take long.
    Background,
}

impl Need {
    const fn timeout(self) -> Duration {
        Duration::from_secs(match self {
            Self::Optional => 1,
            Self::Required => 10,
            Self::Background => 60,
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    Up,
    /// A call has failed, and the probe has not finished yet.
    Suspect,
    Down,
}

pub(crate) struct Breaker {
    clock: Arc<dyn Clock>,
    health: Mutex<Health>,
    call_failed: Notify,
}

impl Breaker {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, health: Mutex::new(Health::Up), call_failed: Notify::new() }
    }

    fn health(&self) -> Health {
        *self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update_health(&self, update: impl FnOnce(Health) -> Health) {
        let mut health = self.health.lock().unwrap_or_else(PoisonError::into_inner);
        *health = update(*health);
    }

    pub fn is_down(&self) -> bool {
        self.health() == Health::Down
    }

    /// Runs a call to the history store, unless the circuit is open for it.
    pub async fn call<T>(&self, need: Need, call: impl Future<Output = Result<T>>) -> Result<T> {
        if self.is_down() || (need == Need::Optional && self.health() == Health::Suspect) {
            // The metrics recognise a history outage by the words "the history store".
            return Err(StoreError::Unavailable("the history store is not responding".into()));
        }
        let result = self.with_timeout(need, call).await;
        if matches!(result, Err(StoreError::Unavailable(_))) {
            self.update_health(|health| if health == Health::Up { Health::Suspect } else { health });
            self.call_failed.notify_one();
        }
        result
    }

    async fn with_timeout<T>(&self, need: Need, call: impl Future<Output = Result<T>>) -> Result<T> {
        let deadline = self.clock.monotonic() + need.timeout();
        tokio::select! {
            biased;
            result = call => result,
            () = self.clock.sleep_until(deadline) => Err(StoreError::Unavailable("the history store timed out".into())),
        }
    }

    /// Probes the history store, and opens or closes the circuit accordingly.
    pub async fn probe(&self, history: &dyn HistoryStore) -> Result<()> {
        let result = self.with_timeout(Need::Required, history.probe()).await;
        self.update_health(|_| if result.is_ok() { Health::Up } else { Health::Down });
        result
    }

    /// Probes at the start, after every failed call, and regularly during an outage.
    pub async fn monitor(&self, history: &dyn HistoryStore, report: impl Fn(HistoryEvent)) {
        loop {
            let error = self.probe(history).await.err().map(|error| error.to_string());
            let is_up = error.is_none();
            report(HistoryEvent::Probed { error });
            if is_up {
                self.call_failed.notified().await;
            } else {
                self.clock.sleep_until(self.clock.monotonic() + PROBE_INTERVAL).await;
            }
        }
    }
}
