//! Tests how a report of an invalid token affects the device that has the token.

use belfry_core::ports::recipients::{DeadToken, NewDevice, RecipientStore};
use belfry_domain::UnixMs;
use belfry_domain::device::{DeviceStatus, TokenRejection};

use super::{all_dead_tokens, device, device_ref, other_owner, token_report};
use crate::fixture::acme;
use crate::harness::{Harness, START};
use crate::suites::on_every_store;

on_every_store!(
    the_token_error_determines_the_device_status,
    a_report_older_than_the_registration_does_not_affect_the_device,
    registering_again_reactivates_an_invalidated_device,
    a_duplicate_report_changes_nothing,
    reverting_the_later_of_two_reports_undoes_both,
    a_quarantined_device_can_become_dead_but_not_the_reverse,
    a_report_about_another_token_changes_nothing,
    a_report_about_another_app_or_environment_changes_nothing,
    a_report_about_an_inline_token_is_only_listed,
    an_invalidation_can_be_reverted,
    reverting_a_report_keeps_the_status_set_by_another,
);

const TOKEN_REJECTIONS: [TokenRejection; 3] =
    [TokenRejection::Unregistered, TokenRejection::BadToken, TokenRejection::WrongApp];

async fn device_status(h: &Harness) -> DeviceStatus {
    h.device("ann", "phone").await.unwrap().status
}

fn report_at(reason: TokenRejection, offset_ms: i64) -> DeadToken {
    token_report(&device_ref("ann", "phone"), "a", reason, UnixMs(START.0 + offset_ms))
}

async fn the_token_error_determines_the_device_status(h: Harness) {
    let at = UnixMs(START.0 + 5);
    for (reason, expected) in [
        (TokenRejection::Unregistered, DeviceStatus::Dead { at }),
        (TokenRejection::BadToken, DeviceStatus::Quarantined { rejection: TokenRejection::BadToken, at }),
        (TokenRejection::WrongApp, DeviceStatus::Quarantined { rejection: TokenRejection::WrongApp, at }),
    ] {
        let registered_device = h.register("ann", device("phone", "a")).await;
        assert!(h.invalidate_token(&report_at(reason, 5)).await);
        let updated_device = h.device("ann", "phone").await.unwrap();
        assert_eq!(updated_device, belfry_core::ports::recipients::Device { status: expected, ..registered_device });
        assert_eq!(h.recipient("ann").await.unwrap().devices, [updated_device]);
    }
    let listed_reasons: Vec<_> =
        all_dead_tokens(&h, &acme(), UnixMs(0), 10).await.into_iter().map(|report| report.rejection).collect();
    assert_eq!(listed_reasons.len(), TOKEN_REJECTIONS.len());
}

async fn a_report_older_than_the_registration_does_not_affect_the_device(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    let older_report = DeadToken { since: Some(UnixMs(START.0 - 1)), ..report_at(TokenRejection::Unregistered, 5) };
    assert!(!h.invalidate_token(&older_report).await);
    assert_eq!(device_status(&h).await, DeviceStatus::Live);
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, [older_report]);
    // A report's time is its `since` if it has one, and otherwise the time it was received.
    assert!(!h.invalidate_token(&report_at(TokenRejection::BadToken, -1)).await);
    assert_eq!(device_status(&h).await, DeviceStatus::Live);
    let simultaneous_report = DeadToken { since: Some(START), ..report_at(TokenRejection::Unregistered, 6) };
    assert!(h.invalidate_token(&simultaneous_report).await);
    assert_eq!(device_status(&h).await, DeviceStatus::Dead { at: START });
    h.register("ann", device("phone", "a")).await;
    assert!(h.invalidate_token(&report_at(TokenRejection::Unregistered, 0)).await);
}

async fn registering_again_reactivates_an_invalidated_device(h: Harness) {
    for reason in TOKEN_REJECTIONS {
        h.register("ann", device("phone", "a")).await;
        assert!(h.invalidate_token(&report_at(reason, 5)).await);
        h.clock.step(10);
        let reregistered_device = h.register("ann", device("phone", "a")).await;
        assert_eq!((reregistered_device.status, reregistered_device.registered_at), (DeviceStatus::Live, h.now()));
        // A report received before the new registration no longer applies, even if it is repeated.
        assert!(!h.invalidate_token(&report_at(reason, 5)).await);
        assert_eq!(device_status(&h).await, DeviceStatus::Live);
        assert!(h.store.remove_device(&acme(), &device_ref("ann", "phone")).await.unwrap());
        h.clock.step(-10);
    }
}

async fn a_duplicate_report_changes_nothing(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    for reason in [TokenRejection::BadToken, TokenRejection::Unregistered] {
        let report = report_at(reason, 5);
        assert!(h.invalidate_token(&report).await);
        let status = device_status(&h).await;
        for _ in 0..2 {
            assert!(h.invalidate_token(&report).await, "a duplicate report must still count as applied");
            assert_eq!(device_status(&h).await, status);
        }
    }
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await.len(), 2);
}

async fn a_quarantined_device_can_become_dead_but_not_the_reverse(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    let (first_report, second_report) =
        (report_at(TokenRejection::WrongApp, 1), report_at(TokenRejection::BadToken, 2));
    assert!(h.invalidate_token(&first_report).await);
    assert!(!h.invalidate_token(&second_report).await);
    let quarantined = DeviceStatus::Quarantined { rejection: TokenRejection::WrongApp, at: UnixMs(START.0 + 1) };
    assert_eq!(device_status(&h).await, quarantined);
    assert!(h.invalidate_token(&report_at(TokenRejection::Unregistered, 3)).await);
    let dead = DeviceStatus::Dead { at: UnixMs(START.0 + 3) };
    for report in [
        first_report,
        second_report,
        report_at(TokenRejection::Unregistered, 4),
        report_at(TokenRejection::BadToken, 5),
    ] {
        assert!(!h.invalidate_token(&report).await);
        assert_eq!(device_status(&h).await, dead);
    }
}

/// Two concurrent calls got the same error. Only the later report is listed, and reverting it undoes both.
async fn reverting_the_later_of_two_reports_undoes_both(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    let (first_report, second_report) =
        (report_at(TokenRejection::BadToken, 1), report_at(TokenRejection::BadToken, 2));
    assert!(h.invalidate_token(&first_report).await && h.invalidate_token(&second_report).await);
    assert_eq!(
        device_status(&h).await,
        DeviceStatus::Quarantined { rejection: TokenRejection::BadToken, at: UnixMs(START.0 + 2) }
    );
    assert!(!h.invalidate_token(&first_report).await, "the later report must take precedence");
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, std::slice::from_ref(&second_report));
    RecipientStore::restore_token(&*h.store, &acme(), &second_report).await.unwrap();
    assert_eq!(device_status(&h).await, DeviceStatus::Live);
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, []);
}

async fn a_report_about_another_token_changes_nothing(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    h.register("ann", device("phone", "b")).await;
    // Reports about a previous token, an unknown token, a missing device, and the right token under another owner.
    assert!(!h.invalidate_token(&report_at(TokenRejection::Unregistered, 5)).await);
    assert!(
        !h.invalidate_token(&token_report(
            &device_ref("ann", "phone"),
            "c",
            TokenRejection::Unregistered,
            UnixMs(START.0 + 5)
        ))
        .await
    );
    assert!(
        !h.invalidate_token(&token_report(
            &device_ref("ann", "pad"),
            "b",
            TokenRejection::Unregistered,
            UnixMs(START.0 + 5)
        ))
        .await
    );
    let other_owners_report =
        token_report(&device_ref("ann", "phone"), "b", TokenRejection::Unregistered, UnixMs(START.0 + 5));
    assert!(!RecipientStore::invalidate_token(&*h.store, &other_owner(), &other_owners_report).await.unwrap());
    assert_eq!(device_status(&h).await, DeviceStatus::Live);
    let listed_reports = all_dead_tokens(&h, &acme(), UnixMs(0), 10).await;
    assert_eq!(listed_reports.len(), 3);
    assert_eq!(all_dead_tokens(&h, &other_owner(), UnixMs(0), 10).await, [other_owners_report]);
}

async fn a_report_about_another_app_or_environment_changes_nothing(h: Harness) {
    let production = NewDevice { environment: Some("production".into()), ..device("phone", "a") };
    h.register("ann", production).await;
    let report = report_at(TokenRejection::BadToken, 5);
    let sandbox = DeadToken { environment: Some("sandbox".into()), ..report.clone() };
    let other_app = DeadToken { app: Some("other.example".into()), ..report.clone() };
    let other_kind = DeadToken { kind: belfry_domain::ChannelKind::Fcm, ..report.clone() };
    for unrelated_report in [sandbox, other_app, other_kind] {
        assert!(!h.invalidate_token(&unrelated_report).await);
        assert_eq!(device_status(&h).await, DeviceStatus::Live);
    }
    // A report that names no app applies to the device's app.
    assert!(h.invalidate_token(&DeadToken { app: None, ..report }).await);
}

async fn a_report_about_an_inline_token_is_only_listed(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    let inline_report = DeadToken { recipient: None, device: None, ..report_at(TokenRejection::Unregistered, 5) };
    assert!(!h.invalidate_token(&inline_report).await);
    assert_eq!(device_status(&h).await, DeviceStatus::Live);
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, std::slice::from_ref(&inline_report));
    h.store.restore_token(&acme(), &inline_report).await.unwrap();
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, []);
}

async fn an_invalidation_can_be_reverted(h: Harness) {
    let original_device = h.register("ann", device("phone", "a")).await;
    for reason in TOKEN_REJECTIONS {
        let report = report_at(reason, 5);
        assert!(h.invalidate_token(&report).await);
        h.store.reactivate_device(&acme(), &report).await.unwrap();
        assert_eq!(h.device("ann", "phone").await.as_ref(), Some(&original_device));
        assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, std::slice::from_ref(&report));
        assert!(h.invalidate_token(&report).await);
        for _ in 0..2 {
            h.store.restore_token(&acme(), &report).await.unwrap();
            assert_eq!(h.device("ann", "phone").await.as_ref(), Some(&original_device));
            assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, []);
        }
    }
    // Reverting succeeds for an unknown owner and for a report that never existed.
    h.store.restore_token(&other_owner(), &report_at(TokenRejection::BadToken, 7)).await.unwrap();
    h.store
        .restore_token(&acme(), &token_report(&device_ref("bob", "pad"), "z", TokenRejection::BadToken, START))
        .await
        .unwrap();
}

async fn reverting_a_report_keeps_the_status_set_by_another(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    let (first_report, second_report) =
        (report_at(TokenRejection::BadToken, 5), report_at(TokenRejection::Unregistered, 6));
    h.invalidate_token(&first_report).await;
    h.invalidate_token(&second_report).await;
    h.store.restore_token(&acme(), &first_report).await.unwrap();
    assert_eq!(device_status(&h).await, DeviceStatus::Dead { at: UnixMs(START.0 + 6) });
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, std::slice::from_ref(&second_report));
    // A later report of the same error replaces the earlier one.
    let third_report = report_at(TokenRejection::Unregistered, 7);
    h.invalidate_token(&third_report).await;
    h.store.restore_token(&acme(), &second_report).await.unwrap();
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, [third_report]);
    assert_eq!(device_status(&h).await, DeviceStatus::Live);
}
