//! Compares accepted intents with what the mail server received: nothing may be lost, and nothing duplicated without a
//! recorded reason.

use std::time::Duration;

use belfry_test_support::wait::wait_with_progress;
use serde_json::Value;

use super::http::Client;
use super::load::{AcceptLedger, intent_name, is_at_most_once};
use super::sink::SmtpSink;

const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Counts of intents by final delivery state, and of duplicate emails.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub accepted_count: usize,
    pub unknown_count: usize,
    pub parked_count: usize,
    /// Number of duplicate emails: all copies received after the first of each intent.
    pub duplicate_count: usize,
    /// Intents that are missing from the store and that a node reported as lost.
    pub lost_count: usize,
    /// Intents checked: each was acknowledged, or is stored although its caller got no response.
    pub checked_count: usize,
    /// The part of `duplicate_count` that belongs to at-most-once intents.
    pub at_most_once_duplicate_count: usize,
    /// The part of `duplicate_count` that no recorded outcome explains or that differs from the first copy.
    pub unexplained_duplicate_count: usize,
}

/// Waits for a notification's delivery to reach a terminal state, and returns it.
pub(crate) fn wait_for_terminal_delivery(client: &mut Client, sink: &SmtpSink, id: &str) -> Value {
    wait_until_terminal_or_missing(client, sink, id)
        .unwrap_or_else(|| panic!("{id} was accepted but is missing from the store"))
}

/// Returns a notification's delivery once it is in a terminal state, or `None` if the store does not have it. The
/// delivery may be behind a backlog, so any email that reaches `sink` counts as progress.
pub(crate) fn wait_until_terminal_or_missing(client: &mut Client, sink: &SmtpSink, id: &str) -> Option<Value> {
    wait_with_progress(&format!("{id} ends"), STALL_TIMEOUT, || {
        let received_count = sink.total_received();
        let response = client.get(&format!("/v1/notifications/{id}")).map_err(|_| received_count)?;
        match response.status {
            200 => {}
            404 => return Ok(None),
            503 => return Err(received_count),
            _ => panic!("{id} was accepted but cannot be read: {response:?}"),
        }
        let delivery = response.json()["deliveries"][0].clone();
        let state = delivery["state"].as_str().unwrap_or_default().to_owned();
        ["accepted", "unknown", "parked", "failed", "expired"]
            .contains(&state.as_str())
            .then_some(Some(delivery))
            .ok_or(received_count)
    })
}

/// Counts the timeline entries that can explain a duplicate: calls that may have taken effect without a confirmed
/// result.
pub fn count_uncertain_attempts(delivery: &Value) -> usize {
    let timeline = delivery["timeline"].as_array().expect("a timeline");
    timeline
        .iter()
        .filter(|entry| {
            let lease_expired_during_call = entry["what"] == "lapsed" && entry["may_have_sent"] == true;
            let is_unknown_attempt = entry["what"] == "attempt" && entry["outcome"] == "unknown";
            lease_expired_during_call || is_unknown_attempt
        })
        .count()
}

/// Waits for every intent in the ledger to finish, and checks its delivery against the emails received.
pub(crate) fn reconcile(client: &mut Client, ledger: &AcceptLedger, sink: &SmtpSink, intent_count: usize) -> Tally {
    let notification_ids = ledger.notification_ids();
    assert_eq!(notification_ids.len(), intent_count, "every intent was accepted once");
    let mut tally = Tally::default();
    for intent_index in 0..intent_count {
        let delivery = wait_for_terminal_delivery(client, sink, &notification_ids[&intent_name(intent_index)]);
        tally.check_intent(intent_index, &delivery, sink);
    }
    tally
}

impl Tally {
    pub(crate) fn add(&mut self, other: &Self) {
        self.accepted_count += other.accepted_count;
        self.unknown_count += other.unknown_count;
        self.parked_count += other.parked_count;
        self.duplicate_count += other.duplicate_count;
        self.lost_count += other.lost_count;
        self.checked_count += other.checked_count;
        self.at_most_once_duplicate_count += other.at_most_once_duplicate_count;
        self.unexplained_duplicate_count += other.unexplained_duplicate_count;
    }

    /// Number of checked intents that neither reached a terminal state nor were reported as lost.
    pub(crate) fn unaccounted_count(&self) -> usize {
        self.checked_count - self.accepted_count - self.unknown_count - self.parked_count - self.lost_count
    }

    /// Checks an intent that is missing from the store: all copies must be identical, and an at-most-once intent may
    /// have at most one.
    pub(crate) fn check_lost_intent(&mut self, intent_index: usize, sink: &SmtpSink) {
        self.checked_count += 1;
        self.lost_count += 1;
        let received_emails = sink.received_emails(&intent_name(intent_index));
        let all_identical = received_emails.iter().all(|copy| *copy == received_emails[0]);
        assert!(
            all_identical && (received_emails.len() <= 1 || !is_at_most_once(intent_index)),
            "{}: {received_emails:?}",
            intent_name(intent_index)
        );
    }

    /// Checks the emails received for one intent against its terminal delivery, and updates the counts.
    pub(crate) fn check_intent(&mut self, intent_index: usize, delivery: &Value, sink: &SmtpSink) {
        let name = intent_name(intent_index);
        let received_emails = sink.received_emails(&name);
        let state = delivery["state"].as_str().unwrap_or_default();
        let duplicate_count = received_emails.len().saturating_sub(1);
        self.checked_count += 1;
        self.duplicate_count += duplicate_count;
        self.at_most_once_duplicate_count += if is_at_most_once(intent_index) { duplicate_count } else { 0 };
        let identical_count = received_emails.iter().filter(|copy| **copy == received_emails[0]).count();
        self.unexplained_duplicate_count += duplicate_count
            .saturating_sub(count_uncertain_attempts(delivery))
            .max(received_emails.len() - identical_count);
        assert!(
            duplicate_count <= count_uncertain_attempts(delivery),
            "{name}: {} copies arrived, which the record does not explain: {delivery}",
            received_emails.len()
        );
        for copy in &received_emails {
            assert_eq!(
                (&copy.message_id, &copy.text),
                (&received_emails[0].message_id, &received_emails[0].text),
                "{name}"
            );
        }
        match (is_at_most_once(intent_index), state) {
            (_, "accepted") => {
                self.accepted_count += 1;
                assert!(!received_emails.is_empty(), "{name} is recorded as accepted, but nothing arrived: {delivery}");
            }
            (true, "unknown") => self.unknown_count += 1,
            (false, "parked") => self.parked_count += 1,
            _ => panic!("{name} ended {state}: {delivery}"),
        }
        if is_at_most_once(intent_index) {
            assert!(received_emails.len() <= 1, "{name} is at-most-once, but {} copies arrived", received_emails.len());
        } else {
            assert!(!received_emails.is_empty() || state == "parked", "{name} is lost: {delivery}");
        }
    }
}
