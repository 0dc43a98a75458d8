//! Deletes what finished broadcasts and ended schedules still hold. The stores expire neither by themselves.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{MAX_SCHEDULE_PAGE_SIZE, Schedule, ScheduleStore};
use belfry_core::worker::WorkerContext;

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
            result = result.and(self.delete_schedules(&owner, context).await);
        }
        result
    }

    async fn delete_schedules(&self, owner: &Owner, context: &WorkerContext) -> Result<(), StoreError> {
        let platform = &self.broadcasts.platform;
        let cutoff = platform.clock.now().minus((platform.policy)().record_retention);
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
            context.report_progress();
            after = page.next_cursor;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
