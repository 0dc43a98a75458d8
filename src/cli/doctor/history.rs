//! Checks the history database. Also detects records that were moved to a history database that is no longer
//! configured.

use std::collections::BTreeSet;

use belfry_core::history_status::{CHANGES_LOST_MESSAGE, HistoryFault, RedisLoss};
use belfry_core::ports::StoreError;
use belfry_core::ports::history::{HistoryIdentity, HistoryStore as _};
use belfry_history::mirror::{LossReport, MirrorStatus};
use belfry_request::instant::rfc3339;
use belfry_store_postgres::{Grant, OLDER_SCHEMA_MESSAGE, PostgresHistory};

use super::{CheckResult, CheckVerdict, server};
use crate::app::Stores;
use crate::app::probe::{self, OpenStoreError};
use crate::config::{Config, StoreKind};

const NEW_STORE_MESSAGE: &str = "the history database belongs to an existing installation, but the store is new. \
     Correct history.url or the [store] section. If the store was lost, see docs/restore.md#the-live-store-is-lost";

/// Connects to the history database and creates missing tables, as a node does at startup, but does not record it as
/// this store's database (pairing). Returns nothing if history is off.
pub(super) async fn check_database(config: &Config, store: &Result<Stores, OpenStoreError>) -> Vec<CheckResult> {
    let Some(options) = config.history.postgres_options() else { return Vec::new() };
    let probe_result = match PostgresHistory::new(&options) {
        Ok(history) => probe_with_grants(&history.keeping_schema()).await.map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let access_check = probe_result.as_ref().ok().map(|(_, grants)| check_access(grants));
    let pairing_result = match probe_result {
        Ok((identity, _)) => check_pairing(config, store, &identity).await,
        Err(error) => Err(error),
    };
    let redis_checks = if pairing_result == Ok(None) { check_redis_losses(store).await } else { Vec::new() };
    let mirror_check = if pairing_result == Ok(None) { check_mirror(config, store).await } else { None };
    let is_new_redis = config.store.kind == StoreKind::Redis
        && match store {
            Ok(stores) => stores.is_empty().await == Ok(true),
            Err(error) => matches!(error, OpenStoreError::NotInitialized(_)),
        };
    let (verdict, message) = match pairing_result {
        Ok(Some(caveat)) => (CheckVerdict::Note, format!("Postgres is reachable, but {caveat}")),
        Ok(None) if config.history.move_records => {
            (CheckVerdict::Good, "Postgres is reachable and its tables are up to date".into())
        }
        Ok(None) => (
            CheckVerdict::Note,
            "Postgres is reachable, but history.move_records is false, so this node moves no records to it".into(),
        ),
        Err(problem) if problem.contains(OLDER_SCHEMA_MESSAGE) => (CheckVerdict::Note, OLDER_SCHEMA_MESSAGE.into()),
        Err(problem) if problem == NEW_STORE_MESSAGE || is_new_redis => {
            (CheckVerdict::Finding, format!("{problem}\nNodes are not ready and send nothing"))
        }
        Err(problem) => (
            CheckVerdict::Finding,
            format!(
                "{problem}\nSending continues, but finished records stay in the store, and searches and requests about \
                 moved records can fail with 503{}",
                if config.history.records { ". So do triggers and inboxes, and workflow runs wait" } else { "" }
            ),
        ),
    };
    let loss_check = check_lost_writes(config, store).await;
    [CheckResult::new("history", verdict, message)]
        .into_iter()
        .chain(access_check)
        .chain(redis_checks)
        .chain(loss_check)
        .chain(mirror_check)
        .collect()
}

async fn check_lost_writes(config: &Config, store: &Result<Stores, OpenStoreError>) -> Option<CheckResult> {
    let message = match store {
        Ok(stores) => probe::history_loss(config, stores).await.ok()??.describe(),
        Err(OpenStoreError::InUse) => server::problem(config, "history_writes").await?,
        Err(_) => return None,
    };
    Some(CheckResult::new("history writes", CheckVerdict::Finding, message))
}

/// Reports what the live store lacks, or lacked during the last day.
async fn check_redis_losses(store: &Result<Stores, OpenStoreError>) -> Vec<CheckResult> {
    let report = match store.as_ref().ok().and_then(|stores| stores.mirror.as_ref()) {
        Some(mirror) => mirror.loss_report().await.ok().flatten(),
        None => None,
    };
    let finding = |state: &str, loss: RedisLoss| {
        CheckResult::new("store writes", CheckVerdict::Finding, format!("{state}\n{}", loss.describe()))
    };
    match report {
        // The replay also covers the lost changes, so they need no operator.
        Some(LossReport { loss, is_replayed: false }) => {
            vec![finding("Redis is behind Postgres, and nothing is sent until a node has brought it up to date", loss)]
        }
        report => {
            let replayed = report.map(|report| finding("Redis was behind Postgres, and has caught up", report.loss));
            replayed.into_iter().chain(check_lost_changes(store).await).collect()
        }
    }
}

async fn check_lost_changes(store: &Result<Stores, OpenStoreError>) -> Option<CheckResult> {
    let has_lost_changes = store.as_ref().ok()?.change_log.as_ref()?.has_lost_changes().await.ok()?;
    has_lost_changes.then(|| CheckResult::new("lost changes", CheckVerdict::Finding, CHANGES_LOST_MESSAGE))
}

async fn check_mirror(config: &Config, store: &Result<Stores, OpenStoreError>) -> Option<CheckResult> {
    let cause = match store.as_ref().ok()?.mirror.as_ref()?.status(config.encryption.keys()).await.ok()? {
        MirrorStatus::Filled { complete_at, pending_count, has_secret: true } => {
            let message = format!(
                "Postgres has Redis's permanent data until {}; pending entries: {pending_count}",
                rfc3339(complete_at)
            );
            return Some(CheckResult::new("history copy", CheckVerdict::Good, message));
        }
        MirrorStatus::WaitingForFormat => "their copy in Postgres begins when a node of this version has started",
        MirrorStatus::Filling if !config.encryption.keys().is_empty() => {
            "no scheduler node has finished copying them to Postgres"
        }
        _ => "only Redis has the key to their copy in Postgres. Set encryption.keys_file and restart the nodes",
    };
    let message =
        format!("losing Redis and its backups would lose opt-outs, recipients, templates, workflows and keys: {cause}");
    Some(CheckResult::new("history copy", CheckVerdict::Note, message))
}

async fn probe_with_grants(history: &PostgresHistory) -> Result<(HistoryIdentity, Vec<Grant>), StoreError> {
    let identity = history.probe().await?;
    history.probe_writes().await?;
    Ok((identity, history.grants().await?))
}

fn check_access(grants: &[Grant]) -> CheckResult {
    let Some(table) = grants.iter().map(|grant| &grant.table).min() else {
        return CheckResult::new("history access", CheckVerdict::Good, "the tables are granted only to their owner");
    };
    let roles: BTreeSet<&str> = grants.iter().map(|grant| grant.role.as_str()).collect();
    let message = format!(
        "history tables such as {table} are granted to {}, which exposes addresses and message text. Make the user in \
         history.url their owner, so that Belfry can revoke the grants",
        Vec::from_iter(roles).join(", ")
    );
    CheckResult::new("history access", CheckVerdict::Finding, message)
}

/// Checks that the history database belongs to this store. Returns a caveat if that could not be determined.
async fn check_pairing(
    config: &Config,
    store: &Result<Stores, OpenStoreError>,
    identity: &HistoryIdentity,
) -> Result<Option<&'static str>, String> {
    const STORE_UNAVAILABLE: &str = "the store cannot be read to check that it is the right database";
    match store {
        Ok(stores) if stores.is_lost().await == Ok(true) => Err(NEW_STORE_MESSAGE.to_owned()),
        Ok(stores) => match probe::check_pairing(config, stores, identity).await {
            Ok(()) if config.store.kind == StoreKind::Sqlite => Ok(None),
            // A node may have met a fault that this connection does not show.
            Ok(()) => server::problem(config, "history")
                .await
                .map_or(Ok(None), |problem| Err(format!("the running node reports: {problem}"))),
            Err(error) => match HistoryFault::from_error(&error) {
                Some((_, reason)) => Err(reason.to_string()),
                None => Ok(Some(STORE_UNAVAILABLE)),
            },
        },
        Err(OpenStoreError::Missing(_) | OpenStoreError::NotInitialized(_)) => match identity.installation {
            Some(_) => Err(NEW_STORE_MESSAGE.to_owned()),
            None => Ok(None),
        },
        Err(OpenStoreError::InUse) => match server::problem(config, "history").await {
            Some(problem) => Err(problem),
            None => Ok(Some("the store is locked; if you have changed history.url, stop the server and check again")),
        },
        Err(OpenStoreError::Unavailable(_) | OpenStoreError::Other(_)) => Ok(Some(STORE_UNAVAILABLE)),
    }
}

/// Returns a finding if records have moved to a history database that this configuration does not name.
pub(super) async fn check_moved_records(config: &Config, stores: &Stores) -> Option<CheckResult> {
    if config.history.url.is_some() || config.history.abandoned {
        return None;
    }
    // An unavailable store is reported by a separate check.
    let usage = probe::history_usage(config, stores).await.ok()??;
    let message = format!(
        "history.url is not set, but records have moved to a history database and may be kept there until {}. This \
         node cannot find them, and refuses erasures and exports. Set history.url, or history.abandoned = true if the \
         database has been deleted",
        rfc3339(usage.until)
    );
    Some(CheckResult::new("history", CheckVerdict::Finding, message))
}
