use std::time::Duration;

use belfry_domain::action::{Action, ActionRequest};
use belfry_domain::delivery::{DeferReason, ManualResolution, NewDelivery, ParkReason, StateName, StopRequest};
use belfry_domain::device::{DeviceApp, SkipReason, SkippedDevice};
use belfry_domain::digest::{DigestMembership, DigestSlot};
use belfry_domain::notification::{Fingerprint, Notification, least_finished_state};
use belfry_domain::outcome::{OutcomeKind, Reason, ReasonCode};
use belfry_domain::timeline::{ClaimRef, EntryPoint, ReceiptKind, Resolution, Timeline, TimelineEntry, TimelineEvent};
use belfry_domain::{ChannelKind, Delivery, Lane, NotificationId, Priority, State, UnixMs};

use super::compression::{compress, decompress};
use super::*;

const NOW: UnixMs = UnixMs(1_800_000_000_000);

fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = Vec::new();
    write(&mut out);
    out
}

fn fake_hex_hash(seed: u32) -> String {
    (0..8).map(|word| format!("{:08x}", seed.wrapping_mul(2_654_435_761 ^ word))).collect()
}

fn sample_request_fingerprint() -> Fingerprint {
    let parts = ["/class", "/to/email", "/template", "/data/order", "/reference"];
    Fingerprint {
        request_hash: fake_hex_hash(7),
        field_hashes: (0..)
            .zip(parts)
            .map(|(seed, part)| (part.to_owned(), fake_hex_hash(seed)[..8].to_owned()))
            .collect(),
    }
}

#[test]
fn a_notification_keeps_its_workflow_origin() {
    let mut notification = sample_new_notification().notification;
    let run = belfry_domain::workflow::RunId(notification.id.0);
    let skipped_channels = [("email".to_owned(), "no_address".parse().unwrap())].into();
    let origin = belfry_domain::notification::WorkflowOrigin {
        name: "comment".into(),
        run,
        step: "mail".into(),
        skipped_channels,
        sources: Some(belfry_domain::inbox::MessageSources {
            keys: vec![run.0],
            at: notification.created_at,
            sequence: Some(7),
        }),
    };
    notification.workflow = Some(Box::new(origin));
    let body = written(|out| super::notification::encode_notification_body(&notification, out));
    let fingerprint = notification.fingerprint.request_hash.clone();
    assert_eq!(super::notification::decode_notification_body(&body, fingerprint).unwrap(), notification);
}

fn sample_notification(id: NotificationId) -> Notification {
    Notification {
        id,
        tenant: "acme".into(),
        environment: "live".into(),
        class: "receipt".into(),
        created_at: NOW,
        dedup_until: NOW.plus(Duration::from_secs(15 * 86_400)),
        entry_point: EntryPoint::Http,
        template: None,
        scope: None,
        reference: Some("crm-7".into()),
        group: None,
        collapse: None,
        send_at: None,
        expires_at: NOW.plus(Duration::from_secs(3 * 86_400)),
        traceparent: None,
        metadata: None,
        fingerprint: sample_request_fingerprint(),
        keep_content_ms: 259_200_000,
        recipient: None,
        skipped_devices: Vec::new(),
        digest_key: None,
        digest_items: Vec::new(),
        requested_by: None,
        event_id: None,
        workflow: None,
        message_id_version: Default::default(),
        category: None,
        requested_expires_at: None,
        provider_test: None,
        marks_origin: false,
        skipped_channels: [].into(),
        brand: None,
    }
}

fn sample_new_notification() -> PlannedNotification {
    let id = NotificationId::from_idempotency_key("acme", "live", "keys", "order-42/shipped");
    let notification = sample_notification(id);
    let delivery = Delivery::new(NewDelivery {
        notification: id,
        channel: ChannelKind::Email,
        slot: "to".into(),
        class: "receipt".into(),
        lane: Lane::new("main", Priority::Normal),
        tenant: "acme".into(),
        created_at: NOW,
        send_at: None,
        expires_at: notification.expires_at,
        lease: Duration::from_secs(30),
        content_hash: fake_hex_hash(11),
        address_mask: "a…@example.com".into(),
        address_hash: fake_hex_hash(13)[..32].to_owned(),
        device: None,
        via: EntryPoint::Http,
    });
    PlannedNotification {
        entry_point: EntryPoint::Http,
        notification,
        deliveries: vec![delivery],
        attachments: Vec::new(),
        inputs: format!("{{\"to\":{{}},\"source\":\"{}\"}}", "words of a mail. ".repeat(20)),
        collapse_groups: vec![Some(CollapseGroup { group: "g".into(), version: -3 })],
        recipient_hash: None,
    }
}

/// Returns the notification and delivery values with the prefixes that `accept.lua` adds.
fn stored_values(intent: &PlannedNotification) -> (Vec<u8>, Vec<u8>) {
    let encoded = EncodedNotification::new(intent).unwrap();
    let notification = [&[0; NOTIFICATION_PREFIX_LEN][..], &encoded.notification].concat();
    let delivery = [&[0; DELIVERY_PREFIX_LEN][..], &encoded.deliveries[0].value].concat();
    (notification, delivery)
}

#[test]
fn notification_and_delivery_round_trip() {
    let intent = sample_new_notification();
    let (notification, delivery) = stored_values(&intent);
    let decoded = read_notification(&notification).unwrap();
    assert_eq!(
        (decoded.notification, decoded.inputs, decoded.duplicate_count),
        (intent.notification, Some(intent.inputs), 0)
    );
    let decoded = read_delivery(&delivery).unwrap();
    assert_eq!((decoded.delivery, decoded.collapse), (intent.deliveries[0].clone(), intent.collapse_groups[0].clone()));
}

#[test]
fn recipient_and_excluded_devices_round_trip_and_take_no_space_when_absent() {
    let without_recipient = sample_new_notification();
    let mut with_recipient = sample_new_notification();
    with_recipient.recipient_hash = Some("ab".repeat(16));
    with_recipient.notification.recipient = Some("user-42".into());
    let reasons = [SkipReason::Dead, SkipReason::Quarantined];
    with_recipient.notification.skipped_devices = reasons
        .map(|reason| SkippedDevice { device_id: "phone".into(), channel: ChannelKind::Apns, reason, since: NOW })
        .into();
    with_recipient.notification.digest_key = Some("comments".into());
    with_recipient.notification.digest_items =
        ["1", "2"].map(|key| NotificationId::from_idempotency_key("acme", "live", "keys", key)).into();
    assert_eq!(read_notification(&stored_values(&with_recipient).0).unwrap().notification, with_recipient.notification);
    // The recipient adds exactly one index entry to the record.
    let index_entries_of = |intent: &PlannedNotification| EncodedNotification::new(intent).unwrap().index_entries;
    assert_eq!(index_entries_of(&with_recipient).len(), index_entries_of(&without_recipient).len() + 7);
    let other_entries: Vec<u8> =
        index_entries_of(&with_recipient).chunks(7).filter(|entry| entry[0] != b'p').flatten().copied().collect();
    assert_eq!(other_entries, index_entries_of(&without_recipient));
    let body = written(|out| notification::encode_notification_body(&without_recipient.notification, out));
    let expected_tail = [&[0x12, 0x1a][..], &259_200_000_u32.to_be_bytes()].concat();
    assert!(body.ends_with(&expected_tail), "absent fields must add no bytes to the earlier layout");
    // An unknown reason.
    let (mut value, _) = stored_values(&with_recipient);
    let offset = value.windows(4).position(|part| part == b"dead").unwrap();
    value[offset..offset + 4].copy_from_slice(b"lost");
    assert!(matches!(read_notification(&value), Err(StoreError::Corrupt(_))));
}

#[test]
fn truncated_or_malformed_values_are_errors() {
    let (notification, delivery) = stored_values(&sample_new_notification());
    for length in 0..notification.len() {
        // Decoding may succeed, because a value without its last part is a record whose inputs were purged.
        drop(read_notification(&notification[..length]));
    }
    for length in 0..delivery.len() {
        assert!(read_delivery(&delivery[..length]).is_err(), "{length}");
    }
    assert!(decompress(&[2, 0]).is_err());
    assert!(decompress(&[1, 255, 255, 255, 255, 0]).is_err());
    assert!(state_from_code(14).is_err());
    assert!(encode_worker_name(&"w".repeat(25)).is_err());
}

/// Keeps the encoding well below the size of JSON, to stay within the memory budget of a pending delivery.
#[test]
fn encoded_record_is_much_smaller_than_json() {
    let intent = sample_new_notification();
    let json_len = serde_json::to_vec(&intent.notification).unwrap().len();
    let encoded_len = written(|out| notification::encode_notification_body(&intent.notification, out)).len();
    assert!(encoded_len * 100 < json_len * 40, "{encoded_len} of {json_len}");
    let json_len = serde_json::to_vec(&intent.deliveries[0]).unwrap().len();
    let encoded_len = written(|out| encode_delivery_body(&intent.deliveries[0], out)).len();
    assert!(encoded_len * 100 < json_len * 30, "{encoded_len} of {json_len}");
    assert_eq!(written(|out| compress(b"{}", out)), b"\0{}");
}

#[test]
fn state_codes_are_ordered_from_least_to_most_finished() {
    for pair in STATE_CODES.windows(2) {
        assert_eq!(least_finished_state(pair.iter().copied()), pair[0]);
    }
    assert_eq!(STATE_CODES.iter().copied().collect::<std::collections::BTreeSet<_>>().len(), StateName::ALL.len());
}

#[test]
fn encoded_versions_sort_in_numeric_order() {
    let versions = [i64::MIN, -5, -1, 0, 1, 9_007_199_254_740_993, i64::MAX];
    let texts = versions.map(encode_version);
    assert!(texts.is_sorted());
    assert_eq!(texts.map(|text| decode_version(text.as_bytes()).unwrap()), versions);
}

#[test]
fn the_attempted_flag_and_claim_in_the_header_override_the_body() {
    let intent = sample_new_notification();
    let (_, mut delivery) = stored_values(&intent);
    delivery[23] = state_code(StateName::Sending);
    delivery[layout::delivery::FLAGS.offset] |= FLAG_ATTEMPTED;
    delivery[36] = 4;
    delivery[42] = 9;
    let decoded = read_delivery(&delivery).unwrap().delivery;
    let expected =
        Delivery { state: State::Sending { fence: 9 }, marked_attempted: true, rev: 4, ..intent.deliveries[0].clone() };
    assert_eq!(decoded, expected);
}

fn sample_timeline_events() -> [TimelineEvent; 15] {
    let claim = || ClaimRef { worker: "node-1".into(), fence: 7 };
    let sample_reason = || Reason::with_detail(ReasonCode::TryLater, "450 later");
    [
        TimelineEvent::Received { entry_point: EntryPoint::Batch },
        TimelineEvent::Attempt {
            send: 2,
            attempt: 3,
            claim: claim(),
            outcome: OutcomeKind::NotAccepted,
            reason: sample_reason(),
            duration: Duration::from_millis(12),
        },
        TimelineEvent::LeaseExpired { claim: claim(), may_have_sent: true },
        TimelineEvent::StaleReport {
            claim: claim(),
            outcome: OutcomeKind::Accepted,
            reason: Reason::new(ReasonCode::Ok),
        },
        TimelineEvent::Deferred { until: NOW, reason: DeferReason::Budget, cap: None, count: 1 },
        TimelineEvent::Deferred { until: NOW, reason: DeferReason::Cap, cap: Some("hourly".into()), count: 7 },
        TimelineEvent::MergedIntoDigest {
            digest_id: NotificationId::from_idempotency_key("acme", "live", "keys", "digest"),
        },
        TimelineEvent::LookedUp { found: true },
        TimelineEvent::TokenChanged,
        TimelineEvent::StopRequested { actor: "key_1".into(), reason: "a mistake".into() },
        TimelineEvent::Receipt { kind: ReceiptKind::Complained },
        TimelineEvent::Redriven { actor: "key_1".into() },
        TimelineEvent::SentAgain { actor: "key_2".into(), send: 2 },
        TimelineEvent::Resolved { actor: "key_1".into(), to: Resolution::Failed, reason: String::new() },
        TimelineEvent::Ended { state: StateName::Bounced },
    ]
}

/// Returns deliveries that together cover every kind of value a body can hold.
fn sample_deliveries() -> Vec<Delivery> {
    let base = sample_new_notification().deliveries[0].clone();
    let requests = [
        ActionRequest::Redrive { after_send: 0 },
        ActionRequest::SendAgain { after_send: 1 },
        ActionRequest::Resolve { resolution: Resolution::Delivered, reason: "seen".into() },
    ];
    let with_all_fields = Delivery {
        send: 3,
        attempts: 4,
        unknown_outcomes: 1,
        first_unknown_at: Some(NOW),
        maybe_sent: true,
        possibly_reached: true,
        possibly_duplicated: true,
        expired_leases: 1,
        expired_leases_alone: 1,
        stop_request: Some(StopRequest::Cancel { cancelled_by: "key_1".into(), reason: "a mistake".into() }),
        receipt_until: Some(NOW),
        provider_ref: Some("ref".into()),
        content_hash: "not hex".into(),
        original_address_hash: Some("0f".repeat(16)),
        device: DeviceApp::from_parts(Some("com.example.app"), Some("sandbox")),
        last_reason: Some(Reason::with_detail(ReasonCode::TryLater, "450 later")),
        suppressed_at_accept: Some(ReasonCode::BouncedBefore),
        manual_resolution: Some(ManualResolution { resolved_by: "key_1".into(), reason: "seen".into() }),
        actions: requests.map(|request| Action { key: base.id.0, request }).into(),
        timeline: Timeline {
            entries: sample_timeline_events().map(|event| TimelineEntry { at: NOW, event }).into(),
            dropped_count: 5,
        },
        ..base.clone()
    };
    let superseded = Delivery { stop_request: Some(StopRequest::Supersede { by_version: -4 }), ..base.clone() };
    let slot = DigestSlot { group: base.id.0, ends_at: NOW };
    let merging = DigestMembership { slot, digest_id: Some(slot.digest_id(0)) };
    let merging = Delivery { digest_membership: Some(merging), ..base.clone() };
    let merged = Delivery {
        digest_membership: Some(DigestMembership::new(slot)),
        stop_request: Some(StopRequest::MergeIntoDigest { digest_id: slot.digest_id(1) }),
        ..base.clone()
    };
    let states = [
        State::Scheduled { until: NOW },
        State::Queued,
        State::Deferred { until: NOW, reason: DeferReason::Retry },
        State::Accepted,
        State::Delivered,
        State::Bounced,
        State::Failed,
        State::Expired,
        State::Suppressed,
        State::Cancelled,
        State::Superseded,
        State::Unknown,
        State::Parked { reason: ParkReason::Poison },
    ];
    let one_per_state = states.map(|state| Delivery { state, ended_at: Some(NOW), ..base.clone() });
    [with_all_fields, superseded, merging, merged].into_iter().chain(one_per_state).collect()
}

#[test]
fn every_delivery_field_round_trips() {
    for delivery in sample_deliveries() {
        let value = EncodedDelivery::new(&delivery, 0, None).unwrap().value;
        let decoded = read_delivery(&[&[0; DELIVERY_PREFIX_LEN][..], &value].concat()).unwrap().delivery;
        assert_eq!(decoded, delivery);
    }
}

#[test]
fn text_is_compressed_only_if_that_is_shorter_and_earlier_bytes_stay() {
    for len in 0..40_u8 {
        let text = vec![b'x'; len.into()];
        let block = lz4_flex::block::compress_with_dict(&text, include_bytes!("../inputs-1.json"));
        let plain = [&[7, 0][..], &text].concat();
        let compressed = [&[7, 1, 0, 0, 0, len][..], &block].concat();
        let mut out = vec![7];
        compress(&text, &mut out);
        assert_eq!(out, if compressed.len() < plain.len() { compressed } else { plain }, "{len}");
    }
}

#[test]
fn a_webhook_is_queued_under_its_tenant_and_a_hash_of_its_receiver() {
    use belfry_domain::key::{KeyKind, derive_key};
    let delivery = Delivery { channel: ChannelKind::Webhook, ..sample_new_notification().deliveries.remove(0) };
    let hash = derive_key(KeyKind::Queue, &[delivery.address_mask.as_bytes()]).to_string();
    let queue = EncodedDelivery::new(&delivery, 0, None).unwrap().tenant;
    assert_eq!(queue, format!("{}\u{1f}{}", delivery.tenant, &hash[..8]).as_bytes());
}

#[test]
fn unknown_kinds_and_reasons_are_corruption() {
    let mut delivery = sample_new_notification().deliveries.remove(0);
    let created_at = delivery.created_at;
    let reason = Reason::new(ReasonCode::RateLimited);
    delivery.timeline.push(created_at, TimelineEvent::LookedUp { found: true });
    delivery.timeline.push(created_at, TimelineEvent::Redriven { actor: "key \"night\"".into() });
    delivery.last_reason = Some(reason.clone());
    delivery.state = State::Parked { reason: ParkReason::Drift };
    let value = [&[0; DELIVERY_PREFIX_LEN][..], &EncodedDelivery::new(&delivery, 0, None).unwrap().value].concat();
    assert_eq!(read_delivery(&value).unwrap().delivery, delivery);
    let replacements: [(&[u8], &[u8]); 3] = [
        (b"rate_limited", b"rate_by_moon"),
        (b"drift", b"storm"),
        // Key 1 holds an entry's kind, and 5 is a lookup.
        (&[1, 5, 12], &[1, 23, 12]),
    ];
    for (known, unknown) in replacements {
        let offset = value.windows(known.len()).position(|part| part == known).unwrap();
        let damaged = [&value[..offset], unknown, &value[offset + known.len()..]].concat();
        assert!(matches!(read_delivery(&damaged), Err(StoreError::Corrupt(_))), "{unknown:?}");
    }
}
