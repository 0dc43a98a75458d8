//! Keeps the runs of a store that was [restored from Postgres alone](belfry_core::restored_work) from going on before
//! the hold is released.

use belfry_core::records::{Records, Result};
use belfry_domain::UnixMs;

use super::verdict::{Verdict, Work};
use crate::runs::record::Run;
use crate::triggers::record::Phase;
use crate::worker::LeasedWork;

/// Leaves out the work that must wait. It is taken again when its lease expires.
pub(crate) async fn leave_out_restored_work(records: &Records, work: &mut LeasedWork) -> Result<()> {
    let Some(hold) = work.hold.filter(|hold| hold.stops_all_older_work) else { return Ok(()) };
    let must_wait = |work: Work| work.verdict(Some(hold), records) == Verdict::Wait;
    work.runs.retain(|run| !run.value.as_work().is_some_and(must_wait));
    work.triggers
        .retain(|trigger| !matches!(trigger.value.phase, Phase::FanOut(_)) || !must_wait(trigger.value.fan_out_work()));
    for batch in std::mem::take(&mut work.batches) {
        let first_runs = records.get_all::<Run>(batch.value.first_item().into_iter().collect()).await?;
        let started_at = first_runs.first().map_or(UnixMs(0), |run| run.value.state.started_at);
        if !must_wait(Work { started_at, due_at: batch.value.closes_at(), written_at: None }) {
            work.batches.push(batch);
        }
    }
    Ok(())
}
