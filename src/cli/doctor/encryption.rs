//! Checks which encryption keys the stored records need.

use std::time::Duration;

use belfry_admin::reencryption::Options;
use belfry_cli::client::{Client, ServerArgs, TimeoutProfile};
use belfry_cli::exit::CommandError;

use super::{CheckResult, CheckVerdict};
use crate::app::Stores;
use crate::app::probe::OpenStoreError;
use crate::cli::store::key_usage::{KeyUsage, Scanner, configured_key_ids};
use crate::cli::store_access::map_store_error;
use crate::config::Config;

const SCAN_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns `None` if there is no store to check.
pub(super) async fn check_keys(config: &Config, store: &Result<Stores, OpenStoreError>) -> Option<CheckResult> {
    if !matches!(store, Ok(_) | Err(OpenStoreError::InUse)) {
        return None;
    }
    // An empty store would suggest that keys can be removed, although its backup needs them.
    if let Ok(stores) = store
        && stores.is_lost().await == Ok(true)
    {
        return None;
    }
    let usage = match tokio::time::timeout(SCAN_TIMEOUT, count_records(config, store.as_ref().ok())).await {
        Ok(Ok(usage)) => usage,
        Ok(Err(error)) => return Some(unchecked(&error.to_string())),
        Err(_) => return Some(unchecked("the scan takes too long")),
    };
    let verdict = if usage.keys.iter().any(|key| key.missing) {
        CheckVerdict::Finding
    } else if usage.needs_other_keys() || usage.unencrypted_snapshots > 0 {
        CheckVerdict::Note
    } else {
        CheckVerdict::Good
    };
    Some(CheckResult::new("encryption", verdict, usage.describe()))
}

/// Without `stores`, asks the server that has locked the store.
async fn count_records(config: &Config, stores: Option<&Stores>) -> Result<KeyUsage, CommandError> {
    let scanner = match stores {
        Some(stores) => Scanner::Store(stores.reencryptor(config).await.map_err(map_store_error)?),
        None => Scanner::Api(Client::discover_with_timeouts(
            &ServerArgs::local(),
            &config.to_cli_config(),
            TimeoutProfile::Short,
        )?),
    };
    let mut usage = scanner.run_pass(Options { dry_run: true, ..Options::default() }, drop).await?;
    usage.apply_keys_file(&configured_key_ids(config));
    Ok(usage)
}

fn unchecked(reason: &str) -> CheckResult {
    let message = format!("the keys in use were not checked: {reason}\nRun `belfry store reencrypt --dry-run`");
    CheckResult::new("encryption", CheckVerdict::Note, message)
}
