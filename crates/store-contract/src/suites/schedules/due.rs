//! Tests that due schedules are handed to one caller at a time.

use belfry_core::ports::schedules::{DueSchedules, MAX_DUE_SCHEDULES, Schedule, SchedulePause, WriteScheduleResult};
use belfry_domain::UnixMs;

use super::{schedule, schedule_for_owner};
use crate::fixture::acme;
use crate::harness::{Harness, START};
use crate::suites::on_every_store;
use crate::suites::recipients::other_owner;

on_every_store!(
    due_schedules_are_returned_earliest_first,
    a_leased_schedule_is_returned_again_only_after_the_retry_time,
    a_rewritten_schedule_is_due_at_its_new_time,
    a_paused_finished_or_deleted_schedule_is_never_due,
    a_poll_returns_a_bounded_number_of_schedules,
);

fn after_start(offset_ms: i64) -> UnixMs {
    UnixMs(START.0 + offset_ms)
}

/// Leases the due schedules. Returns their names and the next due time, in milliseconds from the start of the test.
async fn poll_due(h: &Harness, now_ms: i64, retry_at_ms: i64) -> (Vec<String>, Option<i64>) {
    let DueSchedules { schedules: due, unreadable_count: unreadable, next_due: next_poll } =
        h.store.take_due_schedules(after_start(now_ms), after_start(retry_at_ms), MAX_DUE_SCHEDULES).await.unwrap();
    assert_eq!(unreadable, 0);
    (due.into_iter().map(|stored| stored.schedule.name).collect(), next_poll.map(|next_poll| next_poll.0 - START.0))
}

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

async fn due_schedules_are_returned_earliest_first(h: Harness) {
    assert_eq!(poll_due(&h, 1_000, 2_000).await, (names(&[]), None));
    for (name, due_ms) in [("late", 10), ("next", 30), ("first", -5_000), ("later", 31)] {
        h.create_schedule(&schedule(name, due_ms)).await;
    }
    h.create_schedule(&schedule_for_owner(&other_owner(), "theirs", 20)).await;
    assert_eq!(poll_due(&h, -5_001, 0).await, (names(&[]), Some(-5_000)));
    assert_eq!(poll_due(&h, 30, 5_000).await, (names(&["first", "late", "theirs", "next"]), Some(31)));
    let due_schedules = h.store.take_due_schedules(after_start(31), after_start(5_000), 9).await.unwrap();
    assert_eq!(due_schedules.schedules, [h.load_schedule(&acme(), "later").await.unwrap()]);
}

async fn a_leased_schedule_is_returned_again_only_after_the_retry_time(h: Harness) {
    h.create_schedule(&schedule("daily", 0)).await;
    assert_eq!(poll_due(&h, 0, 500).await, (names(&["daily"]), Some(500)));
    assert_eq!(poll_due(&h, 499, 999).await, (names(&[]), Some(500)));
    // The caller that leased the schedule never updated it, so it is returned again.
    assert_eq!(poll_due(&h, 500, 1_000).await, (names(&["daily"]), Some(1_000)));
    assert_eq!(h.load_schedule(&acme(), "daily").await.unwrap().schedule, schedule("daily", 0));
}

async fn a_rewritten_schedule_is_due_at_its_new_time(h: Harness) {
    h.create_schedule(&schedule("daily", 0)).await;
    poll_due(&h, 0, 500).await;
    let previous_json = h.load_schedule(&acme(), "daily").await.unwrap().raw;
    let moved_schedule = schedule("daily", 100);
    assert_eq!(
        h.store.write_schedule(&acme(), "daily", Some(&previous_json), Some(&moved_schedule)).await,
        Ok(WriteScheduleResult::Done)
    );
    assert_eq!(poll_due(&h, 99, 500).await, (names(&[]), Some(100)));
    assert_eq!(poll_due(&h, 100, 500).await.0, names(&["daily"]));
}

async fn a_paused_finished_or_deleted_schedule_is_never_due(h: Harness) {
    let paused =
        Schedule { paused: Some(SchedulePause { since: START, paused_by: "key_1".into() }), ..schedule("paused", 0) };
    let finished = Schedule { next_slot: None, ..schedule("over", 0) };
    for new_schedule in [&paused, &finished, &schedule("gone", 0), &schedule("daily", 7)] {
        h.create_schedule(new_schedule).await;
    }
    let previous_json = h.load_schedule(&acme(), "gone").await.unwrap().raw;
    h.store.write_schedule(&acme(), "gone", Some(&previous_json), None).await.unwrap();
    assert_eq!(poll_due(&h, 7, 500).await, (names(&["daily"]), Some(500)));
    let previous_json = h.load_schedule(&acme(), "daily").await.unwrap().raw;
    let finished_daily = Schedule { next_slot: None, ..schedule("daily", 7) };
    h.store.write_schedule(&acme(), "daily", Some(&previous_json), Some(&finished_daily)).await.unwrap();
    assert_eq!(poll_due(&h, 1_000_000, 2_000_000).await, (names(&[]), None));
}

async fn a_poll_returns_a_bounded_number_of_schedules(h: Harness) {
    for index in 0..MAX_DUE_SCHEDULES + 8 {
        h.create_schedule(&schedule(&format!("s{index}"), 0)).await;
    }
    let take_due_count =
        async |limit| h.store.take_due_schedules(after_start(0), after_start(9), limit).await.unwrap().schedules.len();
    assert_eq!(take_due_count(0).await, 1);
    assert_eq!(take_due_count(3).await, 3);
    assert_eq!(take_due_count(u16::MAX).await, usize::from(MAX_DUE_SCHEDULES));
    assert_eq!(take_due_count(MAX_DUE_SCHEDULES).await, 4);
    assert_eq!(take_due_count(MAX_DUE_SCHEDULES).await, 0);
}
