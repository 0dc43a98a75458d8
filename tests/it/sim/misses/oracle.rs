//! Compares the reports of missed notifications with what happened in the simulated world. It does not use the
//! product's classification of endings.

use std::collections::BTreeSet;

use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::misses::Miss;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{Delivery, NotificationId, State};

use crate::sim::scenario::{SimRun, classes};
use crate::sim::world::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// A required message that is not reached, not wanted or unknown is reported.
    MissIsReported,
    /// Nothing else is reported.
    ReportIsTrue,
    ReportedOnce,
}

pub type Violation = (Rule, String);

/// What became of a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    NotRequired,
    Reached,
    /// It arrived, but only an expired lease says that it may have, so it may be reported as missed.
    ReachedDuringCrash,
    NotWanted,
    /// It was cancelled or blocked while a node was ending it, so either may have come first.
    WithdrawnWhileEnding,
    /// It did not arrive, but no node can know that, and its record says so.
    Unknown,
    /// It was missed, and its node was killed before it could be sure to report that.
    MissedDuringCrash,
    Missed,
}

pub fn reports(world: &World) -> Vec<Miss> {
    let as_miss = |event: &TelemetryEvent| match event {
        TelemetryEvent::RequiredMissed(miss) => Some(Miss::clone(miss)),
        _ => None,
    };
    let all = Vec::from_iter(world.observations().events.iter().filter_map(as_miss));
    // Simulated nodes have no writer of statistics, which would leave a step's failure to the check of its run.
    let repeats_failure = |miss: &Miss| {
        miss.failed_delivery.is_none() && all.iter().any(|other| other.failed_delivery.is_some() && other.id == miss.id)
    };
    all.iter().filter(|miss| !repeats_failure(miss)).cloned().collect()
}

/// Returns the number of misses that were reported under a notification's or a trigger's id.
pub fn report_count(reports: &[Miss], id: &str) -> u64 {
    reports.iter().filter(|miss| miss.id.as_deref() == Some(id)).map(|miss| miss.count).sum()
}

/// Whether the delivery had failed or expired before a call that outlasted its lease was reported.
fn ended_before_late_report(delivery: &Delivery) -> bool {
    let events = || delivery.timeline.entries.iter().map(|entry| &entry.event);
    let Some(report) = events().position(|event| matches!(event, TimelineEvent::StaleReport { .. })) else {
        return false;
    };
    events()
        .take(report)
        .any(|event| matches!(event, TimelineEvent::Ended { state: StateName::Failed | StateName::Expired }))
}

/// Whether a call that outlasted its lease was reported with an unknown outcome before the delivery ended.
fn has_late_unknown_outcome(delivery: &Delivery) -> bool {
    (delivery.timeline.entries.iter().map(|entry| &entry.event))
        .take_while(|event| !matches!(event, TimelineEvent::Ended { .. }))
        .any(|event| matches!(event, TimelineEvent::StaleReport { outcome: OutcomeKind::Unknown, .. }))
}

pub fn fate(world: &World, record: &NotificationRecord) -> Fate {
    let [delivery] = &record.deliveries[..] else { panic!("the oracle expects one delivery: {record:?}") };
    let observed = world.observations();
    let ledger = &observed.ledger;
    if !classes()[&delivery.class].required {
        return Fate::NotRequired;
    }
    if observed.received_messages.iter().any(|message| message.delivery == delivery.id) {
        let knew_of_call =
            delivery.unknown_outcomes > 0 || delivery.possibly_reached && !ended_before_late_report(delivery);
        let has_only_lapsed = delivery.expired_leases > 0 && !knew_of_call;
        return if has_only_lapsed { Fate::ReachedDuringCrash } else { Fate::Reached };
    }
    let final_write = ledger.final_writes.get(&delivery.id);
    let blocked_at = record.notification.recipient.as_ref().and_then(|recipient| ledger.blocked_at.get(recipient));
    if let Some(&withdrawn_at) = blocked_at.into_iter().chain(ledger.cancelled_at.get(&delivery.id)).min() {
        match final_write {
            Some(last) if withdrawn_at > last.write.at => {}
            Some(last) if Some(withdrawn_at) >= last.read_at => return Fate::WithdrawnWhileEnding,
            _ => return Fate::NotWanted,
        }
    }
    // An expired lease is not enough, because most of the claims that a crash ends have had no call.
    let has_unknown_outcome = delivery.unknown_outcomes > 0 || has_late_unknown_outcome(delivery);
    if delivery.state == State::Unknown || delivery.has_ended() && has_unknown_outcome {
        Fate::Unknown
    } else if final_write.is_some_and(|last| last.write.was_interrupted(&world.sim)) {
        Fate::MissedDuringCrash
    } else {
        Fate::Missed
    }
}

/// Checks the reports of these notifications, and that no other notification was reported.
pub fn check_notifications(
    run: &SimRun,
    ids: &BTreeSet<NotificationId>,
    fate_of: impl Fn(&NotificationRecord) -> Fate,
) -> Vec<Violation> {
    let reports = reports(&run.world);
    let mut violations = Vec::new();
    for record in ids.iter().filter_map(|id| run.read_record(*id)) {
        let fate = fate_of(&record);
        let count = report_count(&reports, &record.notification.id.to_string());
        let rule = match (fate, count) {
            (Fate::Missed, 0) => Rule::MissIsReported,
            (Fate::NotRequired | Fate::Reached | Fate::NotWanted | Fate::Unknown, 1..) => Rule::ReportIsTrue,
            (_, 2..) => Rule::ReportedOnce,
            _ => continue,
        };
        let delivery = &record.deliveries[0];
        let last = run.world.observations().ledger.final_writes.get(&delivery.id).copied();
        violations.push((rule, format!("{fate:?}, {count} reports: {delivery:?}, {last:?}")));
    }
    let reported_ids = reports.iter().filter_map(|miss| miss.id.as_ref()?.parse::<NotificationId>().ok());
    let unexpected_ids = reported_ids.filter(|id| !ids.contains(id));
    violations.extend(unexpected_ids.map(|id| (Rule::ReportIsTrue, format!("{id} was never accepted"))));
    violations
}

/// Checks the reports of the notifications that callers were given ids for.
pub fn check_acknowledged(run: &SimRun) -> Vec<Violation> {
    let ids = run.world.observations().acknowledged_ids.values().copied().collect();
    check_notifications(run, &ids, |record| fate(&run.world, record))
}
