//! The required messages that a schedule misses.

use belfry_core::observe::misses::Miss;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::Schedule;
use belfry_domain::ending::{Rejection, Subject};

use super::trigger::ScheduledTrigger;
use crate::required_classes::RequiredClasses;
use crate::workflows::TriggerTarget;

/// Returns the required class in which a schedule sends, if any. `stored` is its [`Schedule::notification`].
pub(super) async fn required_class(
    classes: &RequiredClasses,
    owner: &Owner,
    stored: &str,
) -> Result<Option<String>, StoreError> {
    let Some(trigger) = ScheduledTrigger::from_stored(stored) else {
        return classes.of_notification(owner, stored).await;
    };
    match trigger.target() {
        TriggerTarget::Workflow(name) => classes.of_workflow(owner, name).await,
        _ => classes.of_notification(owner, &trigger.request).await,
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
    let Some(class) = required_class(classes, &owner, &schedule.notification).await? else {
        return Ok(Vec::new());
    };
    let miss = |subject: Subject<'_>| Some(Miss::new(owner.clone(), &class, subject.miss_cause()?));
    let skipped = miss(Subject::SkippedSlot).map(|miss| Miss { count: skipped_count.into(), ..miss });
    Ok(rejections.into_iter().map(Subject::RejectedSlot).filter_map(miss).chain(skipped).collect())
}
