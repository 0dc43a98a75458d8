//! Deletes what finished broadcasts and ended schedules still hold. The stores expire neither by themselves.
//! The same pass brings back the schedules that a wrong clock has moved into the future.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{MAX_SCHEDULE_PAGE_SIZE, Schedule, ScheduleStore};
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;

use crate::broadcasts::BroadcastService;

const FIRST_DELAY: Duration = Duration::from_secs(600);
const INTERVAL: Duration = Duration::from_secs(3_600);

pub struct EndedWork {
    pub broadcasts: Arc<BroadcastService>,
    pub schedules: Arc<dyn ScheduleStore>,
    pub api_keys: Arc<dyn ApiKeyStore>,
}

impl EndedWork {
    /// Runs the worker.
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        context.sleep(FIRST_DELAY).await;
        loop {
            if let Err(error) = self.delete_all(&context).await {
                let event = TelemetryEvent::StoreUnavailable { operation: "ended_work", error };
                self.broadcasts.platform.telemetry.record(&event);
            }
            context.sleep(INTERVAL).await;
        }
    }

    /// One owner's failure does not stop the others.
    async fn delete_all(&self, context: &WorkerContext) -> Result<(), StoreError> {
        let platform = &self.broadcasts.platform;
        let key_owners = self.api_keys.list_owners().await?;
        let mut result = Ok(());
        for (tenant, environment) in (platform.policy)().owners(key_owners) {
            let owner = Owner { tenant, environment }.current(&platform.vault).await?;
            result = result.and(self.broadcasts.expire_content(&owner).await);
            result = result.and(self.tidy_schedules(&owner, context).await);
        }
        result
    }

    async fn tidy_schedules(&self, owner: &Owner, context: &WorkerContext) -> Result<(), StoreError> {
        let platform = &self.broadcasts.platform;
        let now = platform.clock.now();
        let cutoff = now.minus((platform.policy)().record_retention);
        let is_expired = |schedule: &Schedule| {
            let last_run_at = schedule.last_run.as_ref().map(|run| run.at);
            let ended_at = schedule.until.max(last_run_at).max(Some(schedule.changed_at));
            schedule.next_slot.is_none()
                && (schedule.paused.is_none() || schedule.until.is_some())
                && ended_at <= Some(cutoff)
        };
        let mut after = None;
        loop {
            let page = self.schedules.list_schedules(owner, after.as_deref(), MAX_SCHEDULE_PAGE_SIZE).await?;
            for listed in page.schedules.iter().filter(|schedule| is_expired(schedule)) {
                let stored = self.schedules.get_schedule(owner, &listed.name).await?;
                if let Some(stored) = stored.filter(|stored| is_expired(&stored.schedule)) {
                    self.schedules.write_schedule(owner, &listed.name, Some(&stored.raw), None).await?;
                }
                context.report_progress();
            }
            for listed in page.schedules.iter().filter(|schedule| corrected_slot(schedule, now).is_some()) {
                if let Some(stored) = self.schedules.get_schedule(owner, &listed.name).await?
                    && let Some(slot) = corrected_slot(&stored.schedule, now)
                {
                    let corrected = Schedule { next_slot: Some(slot), ..stored.schedule };
                    self.schedules.write_schedule(owner, &listed.name, Some(&stored.raw), Some(&corrected)).await?;
                }
                context.report_progress();
            }
            context.report_progress();
            after = page.next_cursor;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}

/// Returns the slot that follows `now`, if the schedule would skip slots that are well in the future. A slot that was
/// already sent under the wrong clock is recognised as a duplicate.
fn corrected_slot(schedule: &Schedule, now: UnixMs) -> Option<UnixMs> {
    let horizon = now.plus(INTERVAL);
    let next_slot = schedule.next_slot.filter(|slot| *slot > horizon)?;
    let recurrence = schedule.recurrence()?;
    recurrence.next_after(now).filter(|_| recurrence.next_after(horizon).is_some_and(|slot| slot < next_slot))
}

#[cfg(test)]
mod tests {
    use belfry_domain::schedule::MissedSlotPolicy;

    use super::*;

    #[test]
    fn a_schedule_that_a_wrong_clock_has_advanced_comes_back() {
        let hours = |count: i64| UnixMs(count * 3_600_000);
        let slot_after_correction = |next_slot: UnixMs, now| {
            let schedule = serde_json::json!({"tenant": "acme", "environment": "live", "name": "daily",
                "cron": "0 9 * * *", "time_zone": "UTC", "missed": MissedSlotPolicy::Skip, "notification": "{}",
                "created_at": 0, "changed_at": 0, "by": "key", "next": next_slot});
            corrected_slot(&serde_json::from_value(schedule).unwrap(), now)
        };
        assert_eq!(slot_after_correction(hours(30 * 24 + 9), hours(1)), Some(hours(9)));
        assert_eq!(slot_after_correction(hours(9), hours(1)), None);
        assert_eq!(
            slot_after_correction(hours(24 + 9), UnixMs(hours(9).0 - 500)),
            None,
            "another node is a little ahead"
        );
    }
}
