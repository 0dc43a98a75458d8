//! Reconciliation over hand-built records: the supported provider log formats, and what receipts and attempts prove
//! without a log.

use std::fs;
use std::io::Write as _;
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::report::{self, ReportStatus};
use belfry_domain::timeline::{ClaimRef, EntryPoint, TimelineEvent};
use belfry_domain::{Reason, ReasonCode, State, UnixMs};
use belfry_maintenance::reconcile::compare::{Comparison, IntentPage, IntentPageRequest, IntentSource, ReconcileScope};
use belfry_maintenance::reconcile::intents::Intent;
use belfry_maintenance::reconcile::logs::ProviderLogs;
use belfry_maintenance::reconcile::{ReconcileReport, TimeRange, to_timestamp};
use belfry_store_contract::fixture::{intent, notification_id};
use belfry_store_contract::harness::in_memory;
use proptest::prelude::*;
use serde_json::json;

/// 2026-12-31T23:30:00Z, which is 00:30 of the next year in Stockholm.
const ACCEPTED_AT: UnixMs = UnixMs(1_798_759_800_000);
const HOUR: Duration = Duration::from_secs(3_600);
const POSTFIX_START_LINE: &str = "Dec 31 23:00:00 mx postfix/master[1]: daemon started -- version 3.7.11\n";

struct FixedRecords(Vec<NotificationRecord>);

#[async_trait]
impl IntentSource for FixedRecords {
    type Error = ();

    async fn fetch_page(&self, request: &IntentPageRequest) -> Result<IntentPage, ()> {
        let in_range =
            |at: UnixMs| request.accepted_from <= Some(at) && request.accepted_until.is_none_or(|until| at < until);
        let matching = self.0.iter().filter(|record| in_range(record.notification.created_at));
        Ok(IntentPage {
            intents: matching.map(|record| Intent::from_record(record, ACCEPTED_AT.plus(HOUR), &|_| false)).collect(),
            next: None,
        })
    }
}

fn attempt_event(outcome: OutcomeKind) -> TimelineEvent {
    let (claim, reason) = (ClaimRef { worker: "w".into(), fence: 1 }, Reason::new(ReasonCode::Ok));
    TimelineEvent::Attempt { send: 1, attempt: 1, claim, outcome, reason, duration: Duration::ZERO }
}

fn report_event(provider_ref: &str, status: ReportStatus) -> TimelineEvent {
    TimelineEvent::Reported(report::DeliveryReport {
        provider_ref: provider_ref.into(),
        status,
        reason: Reason::new(ReasonCode::Ok),
    })
}

/// Builds the record of an email accepted at [`ACCEPTED_AT`], with these timeline events at the same instant.
fn build_record(key: &str, state: State, events: Vec<TimelineEvent>) -> NotificationRecord {
    let mut new_notification = intent(&in_memory(), key);
    let delivery = &mut new_notification.deliveries[0];
    (new_notification.notification.created_at, delivery.created_at, delivery.expires_at, delivery.state) =
        (ACCEPTED_AT, ACCEPTED_AT, ACCEPTED_AT.plus(HOUR), state);
    delivery.lane.provider = "main".into();
    events.into_iter().for_each(|event| delivery.timeline.push(ACCEPTED_AT, event));
    NotificationRecord {
        notification: new_notification.notification,
        deliveries: new_notification.deliveries,
        duplicate_count: 0,
    }
}

fn accepted_record(key: &str) -> NotificationRecord {
    build_record(key, State::Accepted, vec![attempt_event(OutcomeKind::Accepted)])
}

fn message_id(key: &str) -> String {
    format!("<{}@example.com>", notification_id(key).message_key_v1(1))
}

fn run_comparison(records: Vec<NotificationRecord>, files: &[(&str, &[u8])]) -> ReconcileReport {
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        let mut file = fs::File::create(folder.path().join(name)).unwrap();
        file.write_all(bytes).unwrap();
        file.set_modified(std::time::UNIX_EPOCH + Duration::from_millis(ACCEPTED_AT.0 as u64) + HOUR).unwrap();
    }
    let log_files_by_provider = files.first().map(|_| ("main".to_owned(), vec![folder.path().join("*")]));
    let logs =
        ProviderLogs { files: log_files_by_provider.into_iter().collect(), time_zone: Some("Europe/Stockholm".into()) };
    let (period, now) =
        (TimeRange::new(ACCEPTED_AT.minus(HOUR / 4), ACCEPTED_AT.plus(HOUR / 4)), ACCEPTED_AT.plus(HOUR));
    let logged_messages = logs.read(ACCEPTED_AT.minus(HOUR * 4), now, &mut |_, _| true).unwrap();
    let owners = vec![("acme".into(), "live".into())];
    let longest_expiry = HOUR * 72;
    let scope = ReconcileScope { owners, providers: Vec::new(), longest_expiry, retained_since: UnixMs(0), now };
    let comparison = Comparison::new(ReconcileReport::empty(period, to_timestamp(now), "test"), logged_messages);
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(comparison.run(&FixedRecords(records), &scope, HOUR, &mut |_| {})).unwrap()
}

/// Formats each finding as its kind, the key of its notification (looked up in `keys`) and the provider's message ids.
fn summarize_findings(report: &ReconcileReport, keys: &[&str]) -> Vec<String> {
    let key_of = |id| keys.iter().find(|key| Some(notification_id(key)) == id).unwrap_or(&"-");
    let summaries = report.findings.iter().map(|finding| {
        format!("{} {} {}", finding.kind.name(), key_of(finding.notification), finding.effect_ids.join("+"))
    });
    summaries.map(|summary| summary.trim().to_owned()).collect()
}

/// Formats Postfix log lines in the traditional syslog format, which has no year or time zone.
fn postfix_lines(lines: &[(&str, &str, &str)]) -> String {
    lines
        .iter()
        .map(|(program, queue_id, text)| format!("Jan  1 00:30:00 mx postfix/{program}[7]: {queue_id}: {text}\n"))
        .collect()
}

fn queued_lines(queue_id: &str, key: &str) -> String {
    let message_id_field = format!("message-id={}", message_id(key));
    postfix_lines(&[
        ("cleanup", queue_id, &message_id_field),
        ("qmgr", queue_id, "from=<shop@example.com>, size=9, nrcpt=1 (queue active)"),
    ])
}

fn final_status_lines(queue_id: &str, status: &str) -> String {
    let attempt_line =
        format!("to=<a@example.com>, relay=mx.example.com[192.0.2.1]:25, delay=1, dsn=2.0.0, status={status}");
    postfix_lines(&[("smtp", queue_id, &attempt_line), ("qmgr", queue_id, "removed")])
}

#[test]
fn normal_relay_behaviour_is_not_reported_but_losses_are() {
    let keys = ["filtered", "rotated", "requeued", "waits", "reused", "bounced", "deleted", "twice"];
    let rotated_log = [
        POSTFIX_START_LINE.into(),
        queued_lines("A1", "filtered")
            + &queued_lines("A2", "filtered")
            + &final_status_lines("A1", "sent (250 from MTA: 250 Ok: queued as A2)"),
        final_status_lines("A2", "sent (250 Ok: queued as THEIRS)") + &queued_lines("B1", "rotated"),
    ];
    let current_log = [
        // The two log files overlap.
        queued_lines("A2", "filtered") + &final_status_lines("B1", "sent (250 Ok)"),
        queued_lines("C1", "requeued")
            + &postfix_lines(&[("postsuper", "C1", "requeued"), ("pickup", "C2", "uid=1 from=<s@x> orig_id=C1")]),
        queued_lines("C2", "requeued") + &final_status_lines("C2", "sent (250 Ok)") + &queued_lines("D1", "waits"),
        queued_lines("B1", "reused") + &final_status_lines("B1", "sent (250 Ok)"),
        queued_lines("E1", "bounced") + &final_status_lines("E1", "bounced (it said: 550 no, status=sent)"),
        queued_lines("F1", "deleted") + &postfix_lines(&[("postsuper", "F1", "removed")]),
        queued_lines("G1", "twice")
            + &queued_lines("G2", "twice").replace("Jan  1 00:30:00", "2026-12-31T23:31:00.123456+00:00"),
    ];
    let mut gzip_encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip_encoder.write_all(rotated_log.concat().as_bytes()).unwrap();
    let mut records = keys.map(accepted_record);
    records[1].deliveries[0].provider_ref = Some("B1".into());
    let report = run_comparison(
        records.into(),
        &[("mail.log", current_log.concat().as_bytes()), ("mail.log.1.gz", &gzip_encoder.finish().unwrap())],
    );
    assert_eq!(
        summarize_findings(&report, &keys),
        ["no_effect bounced E1", "no_effect deleted F1", "duplicate twice G1+G2"]
    );
    assert_eq!(
        (report.logs[0].unrecognized_line_count, report.logs[0].starts_at),
        (0, Some("2026-12-31T22:00:00Z".parse().unwrap()))
    );
}

#[test]
fn sends_before_the_log_starts_are_noted_and_old_intents_are_matched() {
    let mut old_record = accepted_record("old");
    old_record.notification.created_at = ACCEPTED_AT.minus(HOUR * 1_000);
    let log = queued_lines("A1", "old").replace("00:30:00", "00:31:00") + "what is this\n";
    let report = run_comparison(vec![accepted_record("unseen"), old_record], &[("mail.log", log.as_bytes())]);
    assert_eq!(report.findings, []);
    assert_eq!(
        report.notes,
        [
            "main: its log starts too late to cover 2 of the sends that it accepted.",
            "main: 1 of 3 lines had an unrecognised format."
        ]
    );
}

#[test]
fn ses_sendgrid_and_twilio_events_may_be_reordered_or_duplicated() {
    let ses_event = |id: &str, key: &str, kind: &str| {
        json!({"eventType": kind, "mail": {"timestamp": to_timestamp(ACCEPTED_AT), "messageId": id, "destination": ["a@example.com"],
            "headers": [{"name": "Message-ID", "value": message_id(key)}]}})
    };
    let sendgrid_event = |id: &str, event: &str, smtp_id: Option<String>| json!({"sg_message_id": id, "timestamp": ACCEPTED_AT.0 / 1_000, "smtp-id": smtp_id, "email": "a@example.com", "event": event});
    let twilio_message = |sid: &str, direction: &str| json!({"sid": sid, "date_created": "Thu, 31 Dec 2026 23:30:00 +0000", "status": "delivered", "direction": direction});
    let lines = [
        json!({"id": "w1", "time": to_timestamp(ACCEPTED_AT), "key": accepted_record("hook").deliveries[0].id}),
        ses_event("s1", "one", "Delivery"),
        json!({"Type": "Notification", "Message": ses_event("s1", "one", "Send").to_string()}),
        ses_event("s2", "bounced", "Bounce"),
        ses_event("s2", "bounced", "Send"),
        json!([
            sendgrid_event("g1.filter1.0", "open", None),
            sendgrid_event("g1.recvd-2.0", "processed", Some(message_id("twice")))
        ]),
        sendgrid_event("g2.filter1.0", "delivered", Some(message_id("twice"))),
        sendgrid_event("g3.filter1.0", "delivered", Some("<newsletter@example.com>".into())),
        json!({"messages": [twilio_message("SM1", "outbound-api"), twilio_message("SM2", "outbound-api"), twilio_message("SM3", "inbound")]}),
    ];
    let keys = ["one", "bounced", "twice", "sms", "hook"];
    let mut records = keys.map(accepted_record);
    records[3].deliveries[0].provider_ref = Some("SM1".into());
    let log_text: String = lines.iter().chain(lines.iter().rev()).map(|line| format!("{line}\n")).collect();
    let report = run_comparison(records.into(), &[("events", log_text.as_bytes())]);
    assert_eq!(
        summarize_findings(&report, &keys),
        ["no_effect bounced s2", "duplicate twice g1+g2", "no_intent - SM2"]
    );
    assert_eq!((report.logs[0].unrecognized_line_count, report.logs[0].foreign_count), (0, 1));
}

#[test]
fn an_unreadable_event_affects_no_other_and_an_out_of_office_reply_is_not_a_loss() {
    let ses_bounce = |key: &str, recipient: serde_json::Value| {
        json!({"eventType": "Bounce",
            "bounce": {"bounceType": "Transient", "bounceSubType": "General", "bouncedRecipients": [recipient]},
            "mail": {"timestamp": to_timestamp(ACCEPTED_AT), "messageId": key, "headers": [{"name": "Message-ID", "value": message_id(key)}]}})
    };
    let delivered_event = json!({"sg_message_id": "g1", "timestamp": ACCEPTED_AT.0 / 1_000, "smtp-id": message_id("beside"), "event": "delivered"});
    let lines = [
        json!([{"event": "bounce", "timestamp": ACCEPTED_AT.0 / 1_000}, delivered_event]),
        ses_bounce("away", json!({"emailAddress": "a@example.com"})),
        ses_bounce("refused", json!({"emailAddress": "a@example.com", "status": "4.4.7"})),
    ];
    let keys = ["beside", "away", "refused"];
    let log_text: String = lines.iter().map(|line| format!("{line}\n")).collect();
    let report = run_comparison(keys.map(accepted_record).into(), &[("events", log_text.as_bytes())]);
    assert_eq!(summarize_findings(&report, &keys), ["no_effect refused refused"]);
    assert_eq!(report.logs[0].unrecognized_line_count, 1);
}

#[test]
fn an_ses_complaint_from_the_suppression_list_means_that_the_email_was_not_sent() {
    let ses_complaint = |key: &str, subtype: Option<&str>| {
        json!({"eventType": "Complaint", "complaint": {"complaintSubType": subtype},
            "mail": {"timestamp": to_timestamp(ACCEPTED_AT), "messageId": key, "headers": [{"name": "Message-ID", "value": message_id(key)}]}})
    };
    let log_text =
        format!("{}\n{}\n", ses_complaint("junked", None), ses_complaint("listed", Some("OnAccountSuppressionList")));
    let keys = ["junked", "listed"];
    let report = run_comparison(keys.map(accepted_record).into(), &[("events", log_text.as_bytes())]);
    assert_eq!(summarize_findings(&report, &keys), ["no_effect listed listed"]);
}

#[test]
fn a_stuck_delivery_is_found_however_long_its_expiry() {
    let mut stuck_record = build_record("stuck", State::Queued, vec![]);
    let (accepted_at, delivery) = (ACCEPTED_AT.minus(HOUR * 73), &mut stuck_record.deliveries[0]);
    (stuck_record.notification.created_at, delivery.created_at, delivery.expires_at) =
        (accepted_at, accepted_at, ACCEPTED_AT.minus(HOUR));
    assert_eq!(summarize_findings(&run_comparison(vec![stuck_record], &[]), &["stuck"]), ["no_effect stuck"]);
}

#[test]
fn receipts_and_attempts_prove_duplicates_without_a_log() {
    let (accepted_attempt, unknown_attempt) =
        (attempt_event(OutcomeKind::Accepted), attempt_event(OutcomeKind::Unknown));
    let claim = ClaimRef { worker: "asleep".into(), fence: 1 };
    let stale_report =
        TimelineEvent::StaleReport { claim, outcome: OutcomeKind::Accepted, reason: Reason::new(ReasonCode::Ok) };
    let (first_receipt, second_receipt) =
        (report_event("SM1", ReportStatus::Delivered), report_event("SM2", ReportStatus::Delivered));
    let two_provider_ids = vec![accepted_attempt.clone(), first_receipt.clone(), second_receipt.clone()];
    let mut cases = [
        (
            "receipts",
            State::Delivered,
            vec![unknown_attempt.clone(), accepted_attempt.clone(), first_receipt.clone(), second_receipt.clone()],
        ),
        ("zombie", State::Accepted, vec![accepted_attempt.clone(), stale_report]),
        (
            "retried",
            State::Delivered,
            vec![
                accepted_attempt.clone(),
                report_event("SM1", ReportStatus::Undelivered),
                accepted_attempt.clone(),
                second_receipt,
            ],
        ),
        (
            "reported twice",
            State::Delivered,
            vec![accepted_attempt.clone(), report_event("SM1", ReportStatus::Accepted), first_receipt],
        ),
        ("perhaps", State::Accepted, vec![unknown_attempt.clone(), accepted_attempt]),
        ("stuck", State::Queued, vec![]),
        ("waits", State::Queued, vec![unknown_attempt]),
        ("two names", State::Delivered, two_provider_ids),
    ]
    .map(|(key, state, events)| (key, build_record(key, state, events)));
    cases[4].1.deliveries[0].possibly_duplicated = true;
    cases[5].1.deliveries[0].expires_at = ACCEPTED_AT.minus(HOUR);
    let (keys, records): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
    let report = run_comparison(records, &[]);
    assert_eq!(
        summarize_findings(&report, &keys),
        ["no_effect stuck", "duplicate receipts SM1+SM2", "duplicate zombie"]
    );
    assert!(report.findings[1].detail.contains("follows a call with an unknown outcome"));
    assert_eq!(report.notes[1], "1 of those followed an unknown outcome and may have been sent twice.");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn a_corrupted_log_never_breaks_the_parser(damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..40)) {
        let line = json!({"id": "x", "time": 1e300, "key": "é"}).to_string();
        let lines = queued_lines("A1", "k") + &queued_lines("A2", "k") + &final_status_lines("A1", "sent (queued as A2)") + &final_status_lines("A2", "sent (queued as A1)");
        let mut bytes = (lines + &line).into_bytes();
        for (index, byte) in damage {
            *index.get_mut(&mut bytes[2..]) = byte;
        }
        let report = run_comparison(Vec::new(), &[("log", &bytes)]);
        prop_assert!(report.logs[0].line_count > 0 && !serde_json::to_string(&report).unwrap().contains('@'));
    }
}

#[test]
fn a_relayed_email_is_found_under_its_own_message_id() {
    let relayed = |key: &str, queue_id: &str, outcomes: &[OutcomeKind]| {
        let mut record = build_record(key, State::Accepted, outcomes.iter().copied().map(attempt_event).collect());
        record.notification.entry_point = EntryPoint::Smtp;
        record.deliveries[0].provider_ref = Some(queue_id.into());
        record.deliveries[0].address_mask = belfry_request::address::mask(
            belfry_domain::ChannelKind::Email,
            &belfry_core::message::Address(format!("{key}@example.com")),
        );
        record
    };
    let mut log = POSTFIX_START_LINE.to_owned();
    for (queue_id, name) in [("A1", "ann"), ("B1", "bo"), ("B2", "bo"), ("C1", "someone")] {
        let attempt = format!("to=<{name}@example.com>, relay=mx, status=sent (250 OK)");
        log += &postfix_lines(&[("cleanup", queue_id, "message-id=<42@shop.example>"), ("smtp", queue_id, &attempt)]);
    }
    let records = vec![
        relayed("ann", "A1", &[OutcomeKind::Accepted]),
        relayed("bo", "B2", &[OutcomeKind::Unknown, OutcomeKind::Accepted]),
        relayed("cy", "C1", &[OutcomeKind::Accepted]),
    ];
    let report = run_comparison(records, &[("mail.log", log.as_bytes())]);
    assert_eq!(summarize_findings(&report, &["ann", "bo", "cy"]), ["no_effect cy C1", "duplicate bo B2+B1"]);
    assert_eq!((report.logs[0].effect_count, report.logs[0].foreign_count), (3, 1));
}
