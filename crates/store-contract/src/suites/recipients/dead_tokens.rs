//! Tests the list of dead token reports, which record that a provider rejected a push token.

use belfry_core::ports::recipients::{DEAD_TOKEN_RETENTION_MS, DeadToken, MAX_DEAD_TOKEN_PAGE_SIZE, RecipientStore};
use belfry_domain::device::TokenRejection;
use belfry_domain::{ChannelKind, UnixMs};

use super::{all_dead_tokens, device_ref, other_owner, token_report};
use crate::fixture::acme;
use crate::harness::{Harness, START};
use crate::suites::on_every_store;

on_every_store!(
    reports_are_listed_in_full_oldest_first,
    paging_returns_each_report_once_and_ends,
    a_token_is_listed_once_per_error_and_a_later_report_replaces_it,
    reports_for_another_kind_or_app_are_listed_separately,
    expired_reports_are_deleted_as_new_ones_arrive,
    an_invalid_cursor_starts_from_the_beginning,
);

fn report_at(token: &str, offset_ms: i64) -> DeadToken {
    token_report(&device_ref("ann", "phone"), token, TokenRejection::Unregistered, UnixMs(START.0 + offset_ms))
}

async fn reports_are_listed_in_full_oldest_first(h: Harness) {
    assert_eq!(h.store.list_dead_tokens(&acme(), UnixMs(0), None, 10).await.unwrap(), Default::default());
    let full_report = DeadToken { since: Some(UnixMs(7)), environment: Some("sandbox".into()), ..report_at("c", 3) };
    let minimal_report = DeadToken { app: None, recipient: None, device: None, ..report_at("b", 2) };
    let oldest_report = report_at("a", 1);
    for report in [&full_report, &oldest_report, &minimal_report] {
        h.invalidate_token(report).await;
    }
    let reports = [oldest_report, minimal_report, full_report];
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, reports);
    // `since` is inclusive.
    for (since, first_index) in [(0, 0), (1, 0), (2, 1), (3, 2), (4, 3)] {
        assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(START.0 + since), 10).await, reports[first_index..], "{since}");
        assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(START.0 + since), 1).await, reports[first_index..], "{since}");
    }
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(i64::MIN), 10).await, reports);
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(i64::MAX), 10).await, []);
    assert_eq!(all_dead_tokens(&h, &other_owner(), UnixMs(0), 10).await, []);
}

async fn paging_returns_each_report_once_and_ends(h: Harness) {
    // Many reports share a timestamp, as when an app is shut down.
    for index in 0..20 {
        h.invalidate_token(&report_at(&index.to_string(), i64::from(index) / 10)).await;
        RecipientStore::invalidate_token(&*h.store, &other_owner(), &report_at(&index.to_string(), 0)).await.unwrap();
    }
    let reports = all_dead_tokens(&h, &acme(), UnixMs(0), MAX_DEAD_TOKEN_PAGE_SIZE).await;
    let mut token_hashes: Vec<_> = reports.iter().map(|report| report.hash.clone()).collect();
    token_hashes.sort();
    token_hashes.dedup();
    assert_eq!(token_hashes.len(), 20);
    assert!(reports.windows(2).all(|pair| pair[0].reported_at <= pair[1].reported_at));
    for limit in [1, 3, 10, 20, 21] {
        assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), limit).await, reports, "{limit}");
    }
    // The last page has no next cursor, even when it is full.
    let full_page = h.store.list_dead_tokens(&acme(), UnixMs(0), None, 20).await.unwrap();
    assert_eq!((full_page.tokens.len(), full_page.next_cursor), (20, None));
    let partial_page = h.store.list_dead_tokens(&acme(), UnixMs(0), None, 19).await.unwrap();
    assert_eq!(partial_page.tokens, reports[..19]);
    let last_page =
        h.store.list_dead_tokens(&acme(), UnixMs(0), partial_page.next_cursor.as_deref(), 19).await.unwrap();
    assert_eq!((last_page.tokens.as_slice(), last_page.next_cursor), (&reports[19..], None));
    // The limit is clamped between one and the maximum page size.
    assert_eq!(h.store.list_dead_tokens(&acme(), UnixMs(0), None, 0).await.unwrap().tokens, reports[..1]);
    assert_eq!(h.store.list_dead_tokens(&acme(), UnixMs(0), None, u16::MAX).await.unwrap().tokens, reports);
    // `since` still applies when a cursor is given.
    let filtered_page = h
        .store
        .list_dead_tokens(&acme(), UnixMs(START.0 + 1), first_page_cursor(&h).await.as_deref(), 100)
        .await
        .unwrap();
    assert_eq!(filtered_page.tokens, reports[10..]);
}

async fn first_page_cursor(h: &Harness) -> Option<String> {
    h.store.list_dead_tokens(&acme(), UnixMs(0), None, 1).await.unwrap().next_cursor
}

async fn a_token_is_listed_once_per_error_and_a_later_report_replaces_it(h: Harness) {
    let first_report = report_at("a", 5);
    let later_report = DeadToken { since: Some(START), recipient: None, device: None, ..report_at("a", 9) };
    let bad_token_report = DeadToken { rejection: TokenRejection::BadToken, ..report_at("a", 7) };
    for report in [&first_report, &bad_token_report, &later_report, &first_report, &bad_token_report] {
        h.invalidate_token(report).await;
    }
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, [bad_token_report, later_report.clone()]);
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(START.0 + 8), 10).await, std::slice::from_ref(&later_report));
    // Of two reports with the same timestamp, the first is retained.
    h.invalidate_token(&DeadToken { since: None, ..later_report.clone() }).await;
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(START.0 + 8), 10).await, [later_report]);
}

async fn reports_for_another_kind_or_app_are_listed_separately(h: Harness) {
    let base = report_at("a", 1);
    let reports = [
        base.clone(),
        DeadToken { kind: ChannelKind::Fcm, reported_at: UnixMs(START.0 + 2), ..base.clone() },
        DeadToken { app: None, reported_at: UnixMs(START.0 + 3), ..base.clone() },
        DeadToken { app: Some(String::new()), reported_at: UnixMs(START.0 + 4), ..base },
    ];
    for report in &reports {
        h.invalidate_token(report).await;
    }
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await, reports);
}

async fn expired_reports_are_deleted_as_new_ones_arrive(h: Harness) {
    // Expiry uses the store's own clock, so a node whose clock is ahead deletes nothing early.
    for index in 0..3 {
        h.invalidate_token(&report_at("old", index)).await;
        h.invalidate_token(&report_at("far ahead", index + 2 * DEAD_TOKEN_RETENTION_MS)).await;
    }
    h.clock.step(DEAD_TOKEN_RETENTION_MS + 2);
    h.invalidate_token(&report_at("new", DEAD_TOKEN_RETENTION_MS)).await;
    assert_eq!(all_dead_tokens(&h, &acme(), UnixMs(0), 10).await.len(), 3, "reports must not expire early");
    h.clock.step(1);
    // Write enough reports to reach every shard, since each shard deletes only its own.
    for index in 0..60 {
        h.invalidate_token(&report_at(&format!("new {index}"), DEAD_TOKEN_RETENTION_MS + 1)).await;
    }
    let remaining_reports = all_dead_tokens(&h, &acme(), UnixMs(0), MAX_DEAD_TOKEN_PAGE_SIZE).await;
    assert!(remaining_reports.iter().all(|report| report.hash != "hash old"));
    assert_eq!(remaining_reports.len(), 62);
}

async fn an_invalid_cursor_starts_from_the_beginning(h: Harness) {
    let reports = [report_at("a", 1), report_at("b", 2)];
    for report in &reports {
        h.invalidate_token(report).await;
    }
    for cursor in ["", "x", "17", "\u{0}", "999999999999999", "ääääääääääääääää", "-", "+", "["] {
        let page = h.store.list_dead_tokens(&acme(), UnixMs(0), Some(cursor), 10).await.unwrap();
        assert_eq!(page.tokens, reports, "{cursor:?}");
    }
}
