//! Takes a person out of schedules, for their deletion or erasure. There is no index, so every schedule is read.

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{MAX_SCHEDULE_PAGE_SIZE, Schedule, WriteScheduleResult};
use belfry_core::records::MAX_WRITE_ATTEMPTS;
use belfry_core::store_deadline;
use serde_json::Value;

use super::{PrivacyService, Result};
use crate::schedules::trigger::ScheduledTrigger;

/// Returns a schedule's stored request without the person, or `None` if it was only for them.
fn without_person(stored: &str, person: &str) -> Option<String> {
    let Some(trigger) = ScheduledTrigger::from_stored(stored) else {
        let request: Value = serde_json::from_str(stored).unwrap_or_default();
        return (request["to"]["recipient"] != person).then(|| stored.to_owned());
    };
    let remaining = trigger.without_person(person)?;
    Some(if remaining == trigger { stored.to_owned() } else { remaining.to_stored() })
}

impl PrivacyService {
    /// Removes a recipient from every schedule that names them, and deletes those that were only for them.
    pub async fn remove_from_schedules(&self, owner: &Owner, person: &str) -> Result<()> {
        let mut after = None;
        loop {
            let page = self.schedules.list_schedules(owner, after.as_deref(), MAX_SCHEDULE_PAGE_SIZE).await?;
            for schedule in &page.schedules {
                self.remove_from_schedule(schedule, person).await?;
                store_deadline::renew();
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Returns whether the schedule named the person.
    pub(super) async fn remove_from_schedule(&self, listed: &Schedule, person: &str) -> Result<bool> {
        if without_person(&listed.notification, person).as_ref() == Some(&listed.notification) {
            return Ok(false);
        }
        let owner = listed.owner();
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let Some(stored) = self.schedules.get_schedule(&owner, &listed.name).await? else { return Ok(false) };
            let updated = without_person(&stored.schedule.notification, person)
                .map(|notification| Schedule { notification, ..stored.schedule.clone() });
            let write = self.schedules.write_schedule(&owner, &listed.name, Some(&stored.raw), updated.as_ref());
            if write.await? == WriteScheduleResult::Done {
                return Ok(true);
            }
        }
        Err(StoreError::Unavailable("a schedule was modified concurrently".into()))
    }
}
