//! Guards every call to the history store: it must be the right database, and it must be responding.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::history_status::{HistoryFault, HistoryStatus};
use belfry_core::history_usage::PairedDatabase;
use belfry_core::observe::HistoryEvent;
use belfry_core::ports::{StoreError, Unavailability};
use belfry_core::worker::WorkerContext;
use futures::FutureExt as _;

use super::CombinedStore;
use crate::Result;
use crate::breaker::CallKind;

/// A refused write is reported for at least this long, so that the status does not change with every probe.
const WRITE_RECHECK_DELAY: Duration = Duration::from_secs(5);

impl CombinedStore {
    /// Runs a call to the history store. Until a probe has succeeded, first checks that it is the paired database.
    pub(crate) async fn call_history<T>(
        &self,
        call_kind: CallKind,
        call: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let guarded_call = async move {
            if !self.is_paired.load(Ordering::Acquire) {
                // Boxed, so that this rare step does not enlarge the future of every call.
                async { self.pair(self.pairing.load().await?).await }.boxed().await?;
            }
            call.await.map_err(|error| match error {
                StoreError::Unavailable(reason) => HistoryFault::Outage.error(&reason.to_string()),
                StoreError::Corrupt(_) => error,
            })
        };
        self.breaker.call(call_kind, guarded_call).await
    }

    /// Runs another store's call to the history database, with the pairing check, a timeout and the circuit breaker.
    ///
    /// # Errors
    /// The call's error, or a [`HistoryFault`].
    pub async fn guard<T>(&self, call: impl Future<Output = Result<T>>) -> Result<T> {
        self.call_history(CallKind::Required, call).await
    }

    /// Like [`Self::guard`], for background work, which may be slow.
    ///
    /// # Errors
    /// The call's error, or a [`HistoryFault`].
    pub async fn guard_background<T>(&self, call: impl Future<Output = Result<T>>) -> Result<T> {
        self.call_history(CallKind::Background, call).await
    }

    async fn pair(&self, paired_database: Option<PairedDatabase>) -> Result<()> {
        let result = self.pairing.pair(paired_database, &*self.history).await;
        self.is_paired.store(result.is_ok(), Ordering::Release);
        result
    }

    /// Returns whether any installation has used the history database, without pairing the stores.
    ///
    /// # Errors
    /// The history store is unavailable.
    pub async fn is_database_in_use(&self) -> Result<bool> {
        Ok(self.history.probe().await?.installation.is_some())
    }

    /// Checks the history store once. After a failed probe, calls to it fail immediately until a probe succeeds.
    ///
    /// # Errors
    /// A store is unavailable, the schema cannot be migrated, or the history store is the wrong database.
    pub async fn probe_history(&self) -> Result<()> {
        let paired_database = self.pairing.load().await?;
        self.breaker.probe(self.pair(paired_database)).await
    }

    /// Whether calls to the history store fail without being tried.
    #[must_use]
    pub fn is_down(&self) -> bool {
        self.breaker.is_down()
    }

    pub(super) fn status(&self) -> HistoryStatus {
        match self.write_fault() {
            Some(reason) if !self.breaker.is_down() => HistoryStatus::Unusable { reason },
            _ => self.breaker.status(),
        }
    }

    fn write_fault(&self) -> Option<Unavailability> {
        self.write_fault.lock().clone()
    }

    async fn probe_writes(&self) {
        let fault = match self.guard(self.history.probe_writes()).await {
            Err(StoreError::Unavailable(reason)) => Some(reason),
            _ => None,
        };
        *self.write_fault.lock() = fault;
    }

    /// Prepares the history store, then detects the start and the end of each outage. Never returns.
    pub async fn monitor(self: Arc<Self>, context: WorkerContext) {
        let mut next_write_probe_at = self.clock.monotonic();
        loop {
            let result = self.probe_history().await;
            if result.is_ok() && (self.write_fault().is_none() || self.clock.monotonic() >= next_write_probe_at) {
                self.probe_writes().await;
                next_write_probe_at = self.clock.monotonic() + WRITE_RECHECK_DELAY;
            }
            let result = result.and_then(|()| self.write_fault().map(StoreError::Unavailable).map_or(Ok(()), Err));
            match result.as_ref().map_err(HistoryFault::from_error) {
                Ok(()) => self.report(HistoryEvent::Probed { error: None }),
                Err(Some((HistoryFault::WrongDatabase, reason))) => {
                    self.report(HistoryEvent::WrongDatabase { reason: reason.to_string() });
                }
                Err(Some((_, reason))) => self.report(HistoryEvent::Probed { error: Some(reason.to_string()) }),
                // The live store is unavailable, which other components report.
                Err(None) => {}
            }
            context.idle(self.breaker.wait_for_next_probe(result.is_err())).await;
        }
    }
}
