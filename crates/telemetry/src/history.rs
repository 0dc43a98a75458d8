//! Log lines and metrics for the history store.

use belfry_core::history_status::CHANGES_LOST_MESSAGE;
use belfry_core::observe::HistoryEvent;
use belfry_domain::UnixMs;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tracing::{debug, error, info, warn};

use crate::lines::format_timestamp;

const LOG_TARGET: &str = "belfry::history";

#[derive(Default)]
pub(super) struct HistoryMetrics {
    down: Gauge,
    wrong_database: Gauge,
    losses: Counter,
    live_records: Gauge,
    moved_records: Counter,
    restored_records: Counter,
    tombstone_answers: Counter,
    failures: Family<[(&'static str, &'static str); 1], Counter>,
    backlog: Gauge,
    mirror_pending: Gauge,
    /// The last failure that was logged since records last moved.
    last_logged_error: Mutex<Option<String>>,
}

impl HistoryMetrics {
    pub fn register(&self, registry: &mut Registry) {
        registry.register("history_down", "1 while this node cannot use the history store", self.down.clone());
        let help = "1 while this node's history database is not the one that the live store is paired with";
        registry.register("history_wrong_database", help, self.wrong_database.clone());
        let help = "Times that the history database lost writes, or may have in a failover";
        registry.register("history_went_back", help, self.losses.clone());
        let help = "Records in the live store, as measured by a scheduler node that has a history store; otherwise 0";
        registry.register("history_live_records", help, self.live_records.clone());
        let help = "1 while this node moves records without a pause, because more are ready than it has moved";
        registry.register("history_backlog", help, self.backlog.clone());
        let help = "Permanent entries in Redis that have yet to be copied to Postgres, as seen by a scheduler node";
        registry.register("history_copy_pending", help, self.mirror_pending.clone());
        registry.register("history_moved_records", "Records moved to the history store", self.moved_records.clone());
        let help = "Moved records that were put back in the live store to be changed";
        registry.register("history_restored_records", help, self.restored_records.clone());
        let help = "Duplicate requests answered from a tombstone because the history store did not respond";
        registry.register("history_short_answers", help, self.tombstone_answers.clone());
        let help = "Failed attempts to move or expire records or to copy changes, by operation";
        registry.register("history_failures", help, self.failures.clone());
    }

    /// Updates the metrics and logs the event. An outage is logged only when it starts and ends.
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per event")]
    pub fn observe(&self, event: &HistoryEvent) {
        match event {
            HistoryEvent::Probed { error } => self.record_probe(error.as_deref()),
            HistoryEvent::WrongDatabase { reason: why } => {
                self.down.set(1);
                if self.wrong_database.set(1) == 0 {
                    error!(target: LOG_TARGET, fact = "history_wrong_database", why, "history.url names the wrong database; sending continues, but no records move, and requests about moved records fail");
                }
            }
            HistoryEvent::Moved { count: records } => {
                self.moved_records.inc_by(*records as u64);
                *self.last_logged_error.lock() = None;
                debug!(target: LOG_TARGET, fact = "history_moved", records, "moved records to the history store");
            }
            HistoryEvent::WentBack(loss) => {
                self.losses.inc();
                error!(target: LOG_TARGET, fact = "history_went_back", since = loss.since.0, until = loss.until.0, "{}", loss.describe());
            }
            HistoryEvent::RedisBehind(loss) => {
                error!(target: LOG_TARGET, fact = "store_behind", since = loss.since.0, until = loss.until.0, "{}", loss.describe());
            }
            HistoryEvent::RedisCaughtUp => {
                info!(target: LOG_TARGET, fact = "store_caught_up", "Redis has what Postgres had of the lost period");
            }
            HistoryEvent::RedisUnverified { error: why } => {
                error!(target: LOG_TARGET, fact = "store_unverified", why, "Redis may have lost writes, and cannot be checked against Postgres; new notifications are sent, but older ones, runs, schedules, digests and broadcasts wait");
            }
            HistoryEvent::FactsReplayed { count } => {
                info!(target: LOG_TARGET, fact = "history_replayed", count, "applied recent events, cancellations, withdrawals and erasures to Postgres again");
            }
            HistoryEvent::Restored { count } => {
                self.restored_records.inc_by(*count as u64);
            }
            HistoryEvent::AnsweredFromTombstone { count } => {
                self.tombstone_answers.inc_by(*count as u64);
            }
            HistoryEvent::Measured { live_records, has_backlog } => self.record_backlog(*live_records, *has_backlog),
            HistoryEvent::Failed { operation, error: why } => {
                self.failures.get_or_create(&[("operation", *operation)]).inc();
                let previous_error = self.last_logged_error.lock().replace(why.clone());
                if previous_error.as_ref() != Some(why) {
                    warn!(target: LOG_TARGET, fact = "history_failed", operation, why, "background work on the history store failed and will be retried");
                }
            }
            HistoryEvent::TombstonesRebuilt { count: tombstones, is_complete: false } => {
                info!(target: LOG_TARGET, fact = "history_rebuilding", tombstones, "rebuilding tombstones from the history store");
            }
            HistoryEvent::TombstonesRebuilt { count: tombstones, is_complete: true } => {
                info!(target: LOG_TARGET, fact = "history_rebuilt", tombstones, "rebuilt the tombstones from the history store");
            }
            HistoryEvent::ChangesReplayed { count: changes } => {
                info!(target: LOG_TARGET, fact = "changes_replayed", changes, "applied the opt-outs, erasures and revocations that the backup lacked, as far back as history.change_retention");
            }
            HistoryEvent::MirrorMeasured { pending_count } => {
                self.mirror_pending.set(i64::try_from(*pending_count).unwrap_or(i64::MAX));
            }
            HistoryEvent::MirrorRenewing => {
                warn!(target: LOG_TARGET, fact = "history_copy_renewing", "Postgres has lost part of its copy of Redis, which is being copied again");
            }
            HistoryEvent::MirrorRestoring { count: entries } => {
                info!(target: LOG_TARGET, fact = "history_copy_restoring", entries, "restoring Redis from its copy in Postgres");
            }
            HistoryEvent::MirrorRestored { count, complete_at } => log_restored_mirror(*count, *complete_at),
            HistoryEvent::MirrorMissing => {
                warn!(target: LOG_TARGET, fact = "history_copy_missing", "Postgres has no copy that fits this Redis, so recipients, devices, templates, workflows and schedules stay as they are; see docs/restore.md");
            }
            HistoryEvent::ChangesLost => error!(target: LOG_TARGET, fact = "changes_lost", "{CHANGES_LOST_MESSAGE}"),
            HistoryEvent::ChangesUndone => {
                warn!(target: LOG_TARGET, fact = "changes_undone", "the restore undid all suppressions, unsubscribes, preferences, erasures, API key revocations and changes to dashboard users and webhook endpoints since the backup; repeat them before you send, see docs/restore.md");
            }
            HistoryEvent::NotConfigured { until } => {
                error!(target: LOG_TARGET, fact = "history_not_configured", until_ms = until.0, "records have moved to a history store, but history.url is not set; this node cannot find them, and refuses erasures and exports");
            }
        }
    }

    fn record_probe(&self, failure: Option<&str>) {
        let was_down = self.down.set(failure.is_some().into()) == 1;
        let was_wrong_database = self.wrong_database.set(0) == 1;
        match failure {
            Some(why) if !was_down || was_wrong_database => {
                error!(target: LOG_TARGET, fact = "history_unavailable", why, "the history store is unavailable; sending continues, and finished records stay in the live store");
            }
            None if was_down => {
                info!(target: LOG_TARGET, fact = "history_recovered", "the history store has recovered")
            }
            _ => {}
        }
    }

    fn record_backlog(&self, live_records: u64, has_backlog: bool) {
        self.live_records.set(i64::try_from(live_records).unwrap_or(i64::MAX));
        let (had_backlog, moved) = (self.backlog.set(has_backlog.into()) == 1, self.moved_records.get());
        if has_backlog {
            info!(target: LOG_TARGET, fact = "history_backlog", moved, live_records, "moving a backlog of records to the history store");
        } else if had_backlog {
            info!(target: LOG_TARGET, fact = "history_backlog_ended", moved, live_records, "no longer moving a backlog of records");
        }
    }
}

fn log_restored_mirror(entries: usize, complete_at: Option<UnixMs>) {
    let complete_until = complete_at.map_or_else(|| "never: the first copy had not finished".into(), format_timestamp);
    let lost = "changes after complete_until; and, unless a backup had them, notifications that had not moved to Postgres, \
        broadcasts, digests, cap counts, login codes, statistics and, without history.records, runs and inboxes";
    warn!(target: LOG_TARGET, fact = "history_copy_restored", entries, complete_until, lost, "restored recipients, devices, consent, subscriptions, templates, workflows, brands, schedules, pauses, keys and users from Postgres");
}
