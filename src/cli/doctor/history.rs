//! Checks the history database. Also detects records that were moved to a history database that is no longer
//! configured.

use belfry_core::ports::history::HistoryStore as _;
use belfry_service::request::instant::rfc3339;
use belfry_store_postgres::PostgresHistory;

use super::{CheckResult, CheckVerdict};
use crate::app::{Stores, probe};
use crate::config::Config;

/// Connects as a node does at startup, which creates missing tables. Returns `None` if history is off.
pub(super) async fn check_database(config: &Config) -> Option<CheckResult> {
    let probe_result = match PostgresHistory::new(&config.history.postgres_options()?) {
        Ok(history) => history.probe().await.map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let (verdict, message) = match probe_result {
        Ok(()) if config.history.move_records => {
            (CheckVerdict::Good, "Postgres is reachable and its tables are up to date".into())
        }
        Ok(()) => (
            CheckVerdict::Note,
            "Postgres is reachable, but history.move_records is false, so this node moves no records to it".into(),
        ),
        Err(error) => (
            CheckVerdict::Finding,
            format!(
                "{error}\nSending continues, but finished records stay in the store, and searches and requests about \
                 moved records fail with 503"
            ),
        ),
    };
    Some(CheckResult::new("history", verdict, message))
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
