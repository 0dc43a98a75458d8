//! Compares what was acknowledged, what the store holds and what the mail server received.

use std::collections::BTreeSet;
use std::ops::Range;
use std::thread;

use belfry_test_support::wait::{wait_until, wait_with_progress};
use serde_json::Value;

use super::fleet::{Fleet, TIMEOUT};
use super::report::ReportRow;
use crate::kill::http::Client;
use crate::kill::load::{AcceptLedger, intent_name};
use crate::kill::reconcile::{Tally, wait_for_terminal_delivery, wait_until_terminal_or_missing};
use crate::kill::sink::SmtpSink;

/// The three sources that an audit compares: the nodes' store, the acknowledged intents and the received emails.
pub struct Audit<'a> {
    pub fleet: &'a Fleet,
    pub ledger: &'a AcceptLedger,
    pub sink: &'a SmtpSink,
}

impl Audit<'_> {
    /// Checks every intent in `intent_indexes`, all of which were acknowledged.
    pub fn reconcile(&self, intent_indexes: Range<usize>) -> Tally {
        self.reconcile_with(intent_indexes, |id| panic!("{id} was accepted but is missing from the store"))
    }

    /// Checks intents after Redis has lost data. A notification may be missing only if a node logs it as lost. The node
    /// that accepted it may log the loss only after another node has reported it missing.
    pub fn reconcile_allowing_lost(&self, intent_indexes: Range<usize>) -> Tally {
        self.reconcile_with(intent_indexes, |id| {
            wait_until(&format!("{id}, which is missing from the store, is logged as lost"), TIMEOUT, || {
                reported_lost_ids(&self.fleet.log()).contains(id).then_some(())
            });
        })
    }

    /// Checks acknowledged intents, and calls `check_missing` with each id that the store does not have.
    fn reconcile_with(&self, intent_indexes: Range<usize>, check_missing: impl Fn(&str) + Sync) -> Tally {
        let check_missing = &check_missing;
        let notification_ids = self.ledger.notification_ids();
        let mut tally = Tally::default();
        let running_nodes = self.fleet.running_nodes();
        let worker_count = running_nodes.len();
        thread::scope(|scope| {
            let handles: Vec<_> = running_nodes
                .iter()
                .enumerate()
                .map(|(worker_index, node)| {
                    let (notification_ids, intent_indexes) = (&notification_ids, intent_indexes.clone());
                    let mut client = self.fleet.client(*node);
                    scope.spawn(move || {
                        let mut tally = Tally::default();
                        for intent_index in intent_indexes.skip(worker_index).step_by(worker_count) {
                            let id = notification_ids.get(&intent_name(intent_index)).expect("acknowledged");
                            if let Some(delivery) = wait_until_terminal_or_missing(&mut client, self.sink, id) {
                                tally.check_intent(intent_index, &delivery, self.sink);
                            } else {
                                check_missing(id);
                                tally.check_lost_intent(intent_index, self.sink);
                            }
                        }
                        tally
                    })
                })
                .collect();
            for handle in handles {
                tally.add(&handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            }
        });
        tally
    }

    /// Checks intents that were submitted only once, whose callers may not know whether they were accepted.
    pub fn reconcile_unconfirmed(&self, intent_indexes: Range<usize>) -> Tally {
        let notification_ids = self.ledger.notification_ids();
        let mut client = self.fleet.client(0);
        let mut tally = Tally::default();
        for intent_index in intent_indexes {
            let name = intent_name(intent_index);
            match notification_ids.get(&name).cloned().or_else(|| find_by_reference(&mut client, &name)) {
                Some(id) => tally.check_intent(
                    intent_index,
                    &wait_for_terminal_delivery(&mut client, self.sink, &id),
                    self.sink,
                ),
                None => {
                    assert!(self.sink.received_emails(&name).is_empty(), "{name} is not in the store, but was sent")
                }
            }
        }
        tally
    }

    /// Prints the results, and returns them as a report row once nothing is pending any more.
    pub fn report(&self, label: &str, tally: &Tally) -> ReportRow {
        println!(
            "{label}: {}; {} acknowledged, {} received, {} duplicates, {} accepted, {} unknown, {} parked, {} \
             reported as lost; callers saw {} rejections and {} requests without a response",
            self.fleet.summary(),
            self.ledger.notification_ids().len(),
            self.sink.total_received(),
            tally.duplicate_count,
            tally.accepted_count,
            tally.unknown_count,
            tally.parked_count,
            tally.lost_count,
            self.ledger.unavailable_count(),
            self.ledger.no_response_count(),
        );
        let lost_summary = match (tally.unaccounted_count(), tally.lost_count) {
            (0, 0) => "0".to_owned(),
            (0, _) => "some, each named".to_owned(),
            (unaccounted_count, _) => unaccounted_count.to_string(),
        };
        ReportRow {
            actions: self.fleet.summary(),
            intent_count: tally.checked_count,
            submitted_once_count: 0,
            lost_summary,
            at_most_once_duplicate_count: tally.at_most_once_duplicate_count,
            unexplained_duplicate_count: tally.unexplained_duplicate_count,
            unfinished_count: self.count_unfinished(),
        }
    }

    /// Waits until no delivery is pending, acknowledged or not, and returns the pending count (0). An intent that was
    /// accepted although its caller got no response may still be in progress.
    fn count_unfinished(&self) -> usize {
        let mut client = self.fleet.client(self.fleet.running_nodes()[0]);
        wait_with_progress("all deliveries have ended", TIMEOUT, || {
            let (received_count, mut pending_count) = (self.sink.total_received(), 0);
            for state in ["scheduled", "queued", "deferred", "sending"] {
                let response = client.get(&format!("/v1/notifications?state={state}&limit=100"));
                let page = response.ok().filter(|response| response.status == 200).ok_or(received_count)?.json();
                pending_count += page["data"].as_array().expect("a list").len();
            }
            (pending_count == 0).then_some(pending_count).ok_or(received_count)
        })
    }
}

/// Returns the id of the notification accepted for the intent `name`, if there is one.
fn find_by_reference(client: &mut Client, name: &str) -> Option<String> {
    let page = wait_until("a node answers the search", TIMEOUT, || {
        let response = client.get(&format!("/v1/notifications?reference={name}")).ok()?;
        (response.status == 200).then(|| response.json())
    });
    page["data"]
        .as_array()
        .expect("a list")
        .first()
        .and_then(|notification| notification["id"].as_str())
        .map(str::to_owned)
}

/// Returns all ids that nodes have logged as lost.
pub fn reported_lost_ids(log: &str) -> BTreeSet<String> {
    log.lines()
        .filter(|line| line.contains("notification_lost"))
        .filter_map(|line| {
            let start = line.find("ntf_")?;
            let end = line[start..].find(|ch: char| !ch.is_ascii_alphanumeric() && ch != '_');
            Some(line[start..start + end.unwrap_or(line.len() - start)].to_owned())
        })
        .collect()
}

/// Returns a delivery's timeline entries of the given kind.
pub fn timeline_entries<'a>(delivery: &'a Value, kind: &'a str) -> impl Iterator<Item = &'a Value> {
    delivery["timeline"].as_array().expect("a timeline").iter().filter(move |entry| entry["what"] == kind)
}

/// Returns the delivery state of every acknowledged intent.
pub fn delivery_states(client: &mut Client, ledger: &AcceptLedger) -> Vec<String> {
    let fetch_state = |id: String| {
        let response = client.get(&format!("/v1/notifications/{id}")).unwrap();
        response.json()["deliveries"][0]["state"].as_str().unwrap_or_default().to_owned()
    };
    ledger.notification_ids().into_values().map(fetch_state).collect()
}
