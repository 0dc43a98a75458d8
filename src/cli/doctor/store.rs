//! Checks the store's health, or reports why the store could not be opened.

use belfry_core::ports::markers::Markers;
use belfry_core::store_format::StoreFormat;
use belfry_store_sqlite::backup::check_integrity;

use super::host::check_creatable;
use super::{CheckResult, CheckVerdict, RESTORE_HOLD_MESSAGE, history, memory};
use crate::app::probe::OpenStoreError;
use crate::app::{StoreNotInitializedError, Stores, persistence_refusal};
use crate::config::{Config, StoreKind};

pub(super) async fn check_store(
    config: &Config,
    open_result: Result<Stores, OpenStoreError>,
    checks: &mut Vec<CheckResult>,
) {
    let stores = match open_result {
        Ok(stores) => stores,
        Err(open_error) => {
            if let OpenStoreError::NotInitialized(error) = &open_error {
                checks.extend(error.limitations.iter().cloned().map(redis_limitation_note));
                checks.extend(error.replication_advice.iter().cloned().map(replication_note));
            }
            return checks.push(open_error_result(config, open_error));
        }
    };
    let probe_result = stores.deliveries.probe().await;
    let mut findings = stores.findings().await.unwrap_or_else(|error| vec![error.to_string()]);
    findings.extend(
        probe_result.iter().flatten().filter(|problem| !findings.contains(problem)).cloned().collect::<Vec<_>>(),
    );
    if let Ok(Some(_)) = stores.holds.active_hold().await {
        findings.push(RESTORE_HOLD_MESSAGE.into());
    }
    let risks = stores.persistence_risks().await;
    checks.push(match probe_result {
        Ok(_) if !findings.is_empty() => CheckResult::new("store", CheckVerdict::Finding, findings.join("\n")),
        Ok(_) => CheckResult::new(
            "store",
            if risks.is_empty() { CheckVerdict::Good } else { CheckVerdict::Note },
            format!("opened successfully and writable. {}", stores.durability),
        ),
        Err(error) => {
            let error = error.to_string();
            findings.retain(|finding| !error.contains(finding.as_str()));
            findings.insert(0, error);
            CheckResult::new("store", CheckVerdict::Finding, findings.join("\n"))
        }
    });
    let redis_limitations = stores.limitations().await;
    checks.extend(redis_limitations.into_iter().map(redis_limitation_note));
    match persistence_refusal(&config.store.redis, &risks) {
        Some(refusal) => checks.push(CheckResult::new("persistence", CheckVerdict::Finding, refusal)),
        None => checks.extend(risks.into_iter().map(|risk| CheckResult::new("persistence", CheckVerdict::Note, risk))),
    }
    checks.extend(stores.replication_advice().await.into_iter().map(replication_note));
    match (stores.worker_counter())().await {
        Ok(Some(0)) => checks.push(CheckResult::new(
            "workers",
            CheckVerdict::Finding,
            "no worker is running: nothing is being sent",
        )),
        Ok(Some(1)) => checks.push(CheckResult::new("workers", CheckVerdict::Good, "1 worker is running")),
        Ok(Some(worker_count)) => {
            checks.push(CheckResult::new("workers", CheckVerdict::Good, format!("{worker_count} workers are running")))
        }
        // Either a single node runs all roles, or the store was just reported as unavailable.
        Ok(None) | Err(_) => {}
    }
    checks.extend(check_format(config, &stores).await);
    checks.extend(memory::check_memory(config, &stores).await);
    checks.extend(history::check_moved_records(config, &stores).await);
    stores.close().await;
}

/// Reports damage anywhere in the file. The store's own probe reads only a few pages.
pub(super) fn check_sqlite_file(config: &Config) -> Option<CheckResult> {
    let path =
        Some(&config.store.sqlite.path).filter(|path| config.store.kind == StoreKind::Sqlite && path.exists())?;
    let error = check_integrity(path).err()?;
    let message = format!("{} is damaged or unreadable: {error}; see docs/restore.md", path.display());
    Some(CheckResult::new("store file", CheckVerdict::Finding, message))
}

async fn check_format(config: &Config, stores: &Stores) -> Vec<CheckResult> {
    let Ok(markers) = stores.installation.get_markers().await else { return Vec::new() };
    let format = StoreFormat::from_markers(&markers);
    let is_new = stores.is_empty().await == Ok(true);
    let mut checks = Vec::from_iter(older_format_note(&markers).filter(|_| !is_new));
    if let Ok(Some(node)) = stores.find_older_node(config, format).await {
        let message = format!("{node} is running, but cannot read the store's format {}: stop it", format.name());
        checks.push(CheckResult::new("nodes", CheckVerdict::Finding, message));
    }
    checks
}

pub(super) fn older_format_note(markers: &Markers) -> Option<CheckResult> {
    let format = StoreFormat::from_markers(markers);
    let message = format!(
        "the store has an older format, {}. `belfry serve` raises it to {}, which earlier releases cannot open. Back up \
         first; see docs/upgrades.md",
        format.name(),
        StoreFormat::CURRENT.name()
    );
    (format < StoreFormat::CURRENT).then(|| CheckResult::new("store format", CheckVerdict::Note, message))
}

fn redis_limitation_note(limitation: String) -> CheckResult {
    CheckResult::new("redis", CheckVerdict::Note, limitation)
}

fn replication_note(advice: String) -> CheckResult {
    CheckResult::new("replication", CheckVerdict::Note, advice)
}

fn open_error_result(config: &Config, error: OpenStoreError) -> CheckResult {
    let verdict = match &error {
        OpenStoreError::Missing(_) if check_creatable(&config.store.sqlite.path).is_ok() => CheckVerdict::Note,
        OpenStoreError::Missing(path) => {
            return CheckResult::new("store", CheckVerdict::Finding, format!("{} cannot be created", path.display()));
        }
        OpenStoreError::NotInitialized(StoreNotInitializedError { problems: server_problems, .. })
            if server_problems.is_empty() =>
        {
            CheckVerdict::Note
        }
        OpenStoreError::NotInitialized(StoreNotInitializedError { problems: server_problems, .. }) => {
            return CheckResult::new(
                "store",
                CheckVerdict::Finding,
                format!("{error}\n{}", server_problems.join("\n")),
            );
        }
        OpenStoreError::InUse | OpenStoreError::Unavailable(_) | OpenStoreError::Other(_) => CheckVerdict::Finding,
    };
    CheckResult::new("store", verdict, error.to_string())
}
