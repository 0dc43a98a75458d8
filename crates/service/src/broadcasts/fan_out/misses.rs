//! Reports the rows of a required broadcast that become no notification.

use belfry_core::observe::misses::Miss;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_domain::broadcast::{Broadcast, BroadcastState};
use belfry_domain::ending::{Rejection, Subject};

use super::FanOutDeps;

pub(super) fn report_rejected_rows(deps: &FanOutDeps, broadcast: &Broadcast, rejections: &[Rejection]) {
    for alike in rejections.chunk_by(PartialEq::eq) {
        report(deps, broadcast, Subject::RejectedRow(alike[0]), alike.len() as u64);
    }
}

/// Reports the rows that are left over now that `before` has become `after`, which does not run.
pub(super) fn report_remaining_rows(deps: &FanOutDeps, before: &Broadcast, after: &Broadcast) {
    // A broadcast that was never started was only a draft.
    let Some(audience) = before.audience.filter(|_| before.state != BroadcastState::Ready) else { return };
    if let Some(reason) = after.state.halt_reason() {
        report(deps, after, Subject::RemainingRows(reason), audience.row_count.saturating_sub(after.counts.processed));
    } else if after.state == BroadcastState::Done {
        report(deps, after, Subject::RejectedRow(Rejection::InvalidAddress), audience.unreadable_row_count);
    }
}

fn report(deps: &FanOutDeps, broadcast: &Broadcast, subject: Subject<'_>, count: u64) {
    if let Some(cause) = subject.miss_cause().filter(|_| (deps.policy)().is_required(&broadcast.class)) {
        let miss = Miss::new(broadcast_owner(broadcast), &broadcast.class, cause);
        deps.telemetry.report_misses([Miss { count, id: Some(broadcast.id.to_string()), ..miss }]);
    }
}
