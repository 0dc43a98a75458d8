//! Helpers for CLI commands that run without a server: opening and inspecting the store, and testing whether providers
//! are reachable.

use std::path::PathBuf;
use std::sync::Arc;

use belfry_admin::history::{AcceptRates, History};
use belfry_core::history_mark::{HistoryLoss, HistoryMark};
use belfry_core::history_usage::HistoryUsage;
use belfry_core::observe::NoopTelemetry;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::history::HistoryIdentity;
use belfry_core::system::SystemClock;
use belfry_history::Pairing;
use belfry_provider_kit::kind::{BuildContext, RetainedState};
use belfry_store_sqlite::OpenError;

use super::components::{generate_secret, open_vault};
use super::reload::SettingsSnapshot;
use super::stores::StoreOptions;
use super::{StoreNotInitializedError, StoreUnreachableError, Stores};
use crate::config::{Config, ProviderConfig, StoreKind};

/// Why the store cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenStoreError {
    /// A running server has exclusive use of the store.
    #[error("the store is locked by a running server")]
    InUse,
    /// The database file does not exist: no server has been started here.
    #[error("no store exists at {} yet; `belfry serve` creates it", .0.display())]
    Missing(PathBuf),
    /// The Redis servers are reachable, but no server has been started on them.
    #[error(transparent)]
    NotInitialized(StoreNotInitializedError),
    /// The store's servers are not responding.
    #[error(transparent)]
    Unavailable(StoreUnreachableError),
    #[error("{0:#}")]
    Other(anyhow::Error),
}

/// Opens an existing store, without waiting for its servers or initializing it. The variant of [`OpenStoreError`] says
/// what to do about a failure.
pub async fn open_store(config: &Config) -> Result<Stores, OpenStoreError> {
    match config.store.kind {
        StoreKind::Sqlite if !config.store.sqlite.path.exists() => {
            return Err(OpenStoreError::Missing(config.store.sqlite.path.clone()));
        }
        StoreKind::Sqlite | StoreKind::Redis => {}
    }
    let store_options = StoreOptions {
        clock: Arc::new(SystemClock),
        health_listener: Arc::new(NoopHealthListener),
        wait_for_servers: false,
        initialize: false,
    };
    let error = match Stores::open(config, false, store_options).await {
        Ok(stores) => {
            let stores = stores.with_history(config, None, Arc::new(SystemClock), Arc::new(NoopTelemetry)).await;
            let stores = stores.map_err(OpenStoreError::Other)?;
            if let Err(error) = stores.check_record_location(config).await {
                // A SQLite store that is only dropped releases its lock some time later.
                stores.close().await;
                return Err(OpenStoreError::Other(error));
            }
            return Ok(stores);
        }
        Err(error) => error,
    };
    if let Some(OpenError::InUse(_)) = error.downcast_ref() {
        return Err(OpenStoreError::InUse);
    }
    Err(match error.downcast::<StoreUnreachableError>() {
        Ok(unreachable_error) => OpenStoreError::Unavailable(unreachable_error),
        Err(error) => error.downcast().map_or_else(OpenStoreError::Other, OpenStoreError::NotInitialized),
    })
}

/// Returns `config` with the stored settings.
///
/// # Errors
/// The store is unavailable.
pub async fn with_stored_settings(config: &Config, stores: &Stores) -> Result<Config, StoreError> {
    let snapshot = SettingsSnapshot::read(&*open_vault(config, stores).await?).await?;
    Ok(snapshot.apply_to(config, &|_| Ok(())))
}

/// Returns the notifications, triggers and runs per second that all nodes accepted over the last 24 hours.
///
/// # Errors
/// The store is unavailable.
pub async fn recent_rates(config: &Config, stores: &Stores) -> Result<AcceptRates, StoreError> {
    let vault = open_vault(config, stores).await?;
    Ok(History::load(&vault, SystemClock.now(), 24 * 60).await?.accept_rates())
}

/// If records have been moved to a history store, returns the time at which the last of them expires.
///
/// # Errors
/// The store is unavailable.
pub async fn history_usage(config: &Config, stores: &Stores) -> Result<Option<HistoryUsage>, StoreError> {
    let vault = open_vault(config, stores).await?;
    HistoryUsage::load(&vault, SystemClock.now()).await
}

/// Returns the period whose writes the history database has recently lost.
///
/// # Errors
/// The store is unavailable.
pub async fn history_loss(config: &Config, stores: &Stores) -> Result<Option<HistoryLoss>, StoreError> {
    HistoryMark::recent_loss(&*open_vault(config, stores).await?).await
}

/// Checks whether a node would use this history database, without pairing the store with it.
///
/// # Errors
/// The store is unavailable, or the database is the wrong one.
pub async fn check_pairing(config: &Config, stores: &Stores, identity: &HistoryIdentity) -> Result<(), StoreError> {
    let secret = stores.installation.get_or_init_secret(generate_secret()).await?;
    let pairing = Pairing::new(stores.documents.clone(), Arc::new(SystemClock), &secret, config.history.adopt.clone());
    let stored_pairing = pairing.load().await?;
    pairing.check(stored_pairing.as_ref(), identity)
}

/// Checks a provider's connection as far as possible without sending anything. `Ok` describes what was found.
///
/// # Errors
/// Returns a description of the problem.
pub async fn check_provider(provider: &ProviderConfig) -> Result<String, String> {
    let retained_state = RetainedState::default();
    provider.settings.probe(&BuildContext::standalone(Arc::new(SystemClock), &retained_state)).await
}
