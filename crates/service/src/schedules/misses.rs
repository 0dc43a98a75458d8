//! The required messages that a schedule misses.

use belfry_core::observe::misses::Miss;
use belfry_core::ports::StoreError;
use belfry_core::ports::schedules::Schedule;
use belfry_domain::ending::{Rejection, Subject};

use super::trigger::ScheduledTrigger;
use crate::required_classes::{RequiredClasses, SendClasses, first_required};
use crate::workflows::TriggerTarget;

pub(super) async fn send_classes(classes: &RequiredClasses, schedule: &Schedule) -> Result<SendClasses, StoreError> {
    let owner = schedule.owner();
    let Some(trigger) = ScheduledTrigger::from_stored(&schedule.notification) else {
        return classes.notification_classes(&owner, &schedule.notification).await;
    };
    match trigger.target() {
        TriggerTarget::Workflow(name) => classes.workflow_classes(&owner, name).await,
        _ => classes.notification_classes(&owner, &trigger.request).await,
    }
}

/// Returns the misses of a schedule's skipped and rejected slots. A slot counts once, whatever its audience.
pub(super) async fn slot_misses(
    classes: &RequiredClasses,
    schedule: &Schedule,
    skipped_count: u32,
    rejections: Vec<Rejection>,
) -> Result<Vec<Miss>, StoreError> {
    if skipped_count == 0 && rejections.is_empty() {
        return Ok(Vec::new());
    }
    let owner = schedule.owner();
    let Some(class) = first_required(send_classes(classes, schedule).await?) else {
        return Ok(Vec::new());
    };
    let miss = |subject: Subject<'_>| Some(Miss::new(owner.clone(), &class, subject.miss_cause()?));
    let skipped = miss(Subject::SkippedSlot).map(|miss| Miss { count: skipped_count.into(), ..miss });
    Ok(rejections.into_iter().map(Subject::RejectedSlot).filter_map(miss).chain(skipped).collect())
}
