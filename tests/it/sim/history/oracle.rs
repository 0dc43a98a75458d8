//! Checks the contents of the stores against the responses that users have received.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::history::{LiveRecordStore, LiveState};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, NotificationId, SendOrder};
use futures::FutureExt;

use super::HistoryCluster;
use super::users::is_to_erased_person;
use crate::sim::invariants;
use crate::sim::scenario::{SimRun, classes, owner};

/// What users have observed so far, and the progress of the run.
#[derive(Default)]
pub struct Ledger {
    /// The highest revision of each notification's delivery that a user has read or had acknowledged.
    revisions: BTreeMap<NotificationId, u64>,
    /// The notifications whose erasure has begun, each with its delivery at that time.
    pub erasures_started: BTreeMap<NotificationId, Delivery>,
    /// The notifications whose erasure has been reported as done.
    pub erased_ids: BTreeSet<NotificationId>,
    pub running_task_count: usize,
    pub reached_cases: BTreeSet<&'static str>,
}

impl Ledger {
    pub fn raise_revision(&mut self, id: NotificationId, revision: u64) {
        let known_revision = self.revisions.entry(id).or_default();
        *known_revision = revision.max(*known_revision);
    }
}

/// A snapshot, taken when a read starts, of the changes that the read's result must include.
pub struct Expectations {
    /// The minimum revision of every acknowledged notification.
    revisions: BTreeMap<NotificationId, u64>,
    erased_ids: BTreeSet<NotificationId>,
}

fn report_violation(run: &SimRun, violation: String) {
    run.world.observations().violations.push(violation);
}

impl Expectations {
    pub fn now(run: &SimRun) -> Self {
        let (observed, ledger) = (run.world.observations(), HistoryCluster::of(run).ledger());
        let with_revision = |id: &NotificationId| (*id, ledger.revisions.get(id).copied().unwrap_or(0));
        let revisions = observed.acknowledged_ids.values().map(with_revision).collect();
        Self { revisions, erased_ids: ledger.erased_ids.clone() }
    }

    pub fn ids(&self) -> Vec<NotificationId> {
        self.revisions.keys().copied().collect()
    }

    /// Reports a record that was not found, unless its erasure has begun.
    pub fn report_missing(run: &SimRun, id: NotificationId, symptom: &str) {
        if !HistoryCluster::of(run).ledger().erasures_started.contains_key(&id) {
            report_violation(run, format!("H1: {id} is lost: {symptom}"));
        }
    }

    /// Checks the result of a read or a search that covers `ids`.
    pub fn check_read_result(&self, run: &SimRun, ids: &[NotificationId], records: &[NotificationRecord]) {
        let mut shown_ids = BTreeSet::new();
        for record in records {
            let (id, revision) = (record.notification.id, record.deliveries[0].rev);
            if !shown_ids.insert(id) {
                report_violation(run, format!("H1: {id} is shown twice"));
            }
            if self.erased_ids.contains(&id) {
                report_violation(run, format!("H3: {id} is shown after its erasure"));
            }
            if self.revisions.get(&id).is_some_and(|known_revision| revision < *known_revision) {
                report_violation(run, format!("H1: {id} has gone back to revision {revision}"));
            }
            HistoryCluster::of(run).ledger().raise_revision(id, revision);
        }
        for id in ids.iter().filter(|id| !shown_ids.contains(*id)) {
            Self::report_missing(run, *id, "it is not shown");
        }
    }

    /// Checks that erased records are gone. Reads the stores directly, because a copy must not exist even if no request
    /// would show it.
    pub fn check_erased(&self, run: &SimRun) {
        let rows = HistoryCluster::of(run).rows.entries();
        for id in &self.erased_ids {
            if rows.iter().any(|entry| entry.row.record.notification.id == *id) {
                report_violation(run, format!("H3: {id} is in the history store after its erasure"));
            }
            let states = run.store.look_up(vec![*id]).now_or_never().expect("the inline store never waits").unwrap();
            if matches!(states[0], LiveState::Record(_)) {
                report_violation(run, format!("H3: {id} is in the live store after its erasure"));
            }
        }
    }
}

/// Returns a description of every guarantee that the run has violated, including those that hold without history.
pub fn violations(run: &SimRun, finished: bool) -> Vec<String> {
    let (cluster, expectations) = (HistoryCluster::of(run), Expectations::now(run));
    // Check erasures before searching, because a search deletes any rows of erased records that it finds.
    expectations.check_erased(run);
    let search = cluster.fault_free_store.search(SearchQuery::for_owner(owner()));
    let page = search.now_or_never().expect("the observer never waits").unwrap();
    expectations.check_read_result(run, &expectations.ids(), &page.records);
    // `invariants` needs a record for each message, so the messages of erased records are checked and removed here.
    let erased_deliveries: Vec<Delivery> = cluster.ledger().erasures_started.values().cloned().collect();
    for delivery in erased_deliveries {
        let mut observed = run.world.observations();
        let copy_count = observed.received_messages.extract_if(.., |message| message.delivery == delivery.id).count();
        if copy_count > 1 && classes()[&delivery.class].send_order == SendOrder::RecordThenSend {
            observed.violations.push(format!("P3: at-most-once, but received more than once: {}", delivery.id));
        }
    }
    let unerased_intents: Vec<_> =
        run.plan.intents.iter().filter(|intent| !is_to_erased_person(intent)).cloned().collect();
    invariants::violations(run, &unerased_intents, finished)
}
