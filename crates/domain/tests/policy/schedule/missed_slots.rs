//! Schedule slots that were missed because no node was running.

use belfry_domain::UnixMs;
use belfry_domain::schedule::{DueRuns, MAX_CATCH_UP_SLOTS, MissedSlotPolicy};

use super::{format_time, parse_time, recurrence};

fn sent_slots(due_runs: &DueRuns) -> Vec<String> {
    due_runs.to_send.iter().copied().map(format_time).collect()
}

#[test]
fn an_on_time_slot_is_sent_under_every_policy() {
    let daily = recurrence("0 9 * * *", "UTC");
    let slot = parse_time("2026-03-02T09:00:00Z");
    for policy in [
        MissedSlotPolicy::Skip,
        MissedSlotPolicy::CatchUp { max_slots: 1 },
        MissedSlotPolicy::CatchUp { max_slots: 100 },
    ] {
        for now in ["2026-03-02T09:00:00Z", "2026-03-02T09:05:00Z"] {
            let next_slot = Some(parse_time("2026-03-03T09:00:00Z"));
            assert_eq!(
                daily.due_runs(slot, policy, parse_time(now)),
                DueRuns { to_send: vec![slot], missed_count: 0, has_older_missed: false, next_slot }
            );
        }
        let runs_before_slot = daily.due_runs(slot, policy, UnixMs(slot.0 - 1));
        assert_eq!(
            runs_before_slot,
            DueRuns { to_send: Vec::new(), missed_count: 0, has_older_missed: false, next_slot: Some(slot) }
        );
    }
}

#[test]
fn the_skip_policy_drops_missed_slots() {
    let daily = recurrence("0 9 * * *", "UTC");
    let due_runs = daily.due_runs(
        parse_time("2026-03-02T09:00:00Z"),
        MissedSlotPolicy::Skip,
        parse_time("2026-03-04T09:05:00.001Z"),
    );
    assert_eq!(
        due_runs,
        DueRuns {
            to_send: Vec::new(),
            missed_count: 3,
            has_older_missed: false,
            next_slot: Some(parse_time("2026-03-05T09:00:00Z"))
        }
    );
    // Of several slots within the grace period, only the latest is sent.
    let every_minute = recurrence("* * * * *", "UTC");
    let due_runs = every_minute.due_runs(
        parse_time("2026-03-02T09:00:00Z"),
        MissedSlotPolicy::Skip,
        parse_time("2026-03-02T09:03:30Z"),
    );
    assert_eq!((sent_slots(&due_runs), due_runs.missed_count), (vec!["2026-03-02T09:03:00Z".to_owned()], 3));
    assert_eq!(due_runs.next_slot, Some(parse_time("2026-03-02T09:04:00Z")));
}

#[test]
fn catching_up_is_bounded_by_number_and_by_age() {
    let daily = recurrence("0 9 * * *", "UTC");
    let first_slot = parse_time("2026-03-02T09:00:00Z");
    let due_runs =
        daily.due_runs(first_slot, MissedSlotPolicy::CatchUp { max_slots: 3 }, parse_time("2026-03-06T12:00:00Z"));
    assert_eq!(sent_slots(&due_runs), ["2026-03-04T09:00:00Z", "2026-03-05T09:00:00Z", "2026-03-06T09:00:00Z"]);
    assert_eq!((due_runs.missed_count, due_runs.next_slot), (2, Some(parse_time("2026-03-07T09:00:00Z"))));
    // A month later, only the last week is caught up, and older slots are not counted.
    let due_runs =
        daily.due_runs(first_slot, MissedSlotPolicy::CatchUp { max_slots: 100 }, parse_time("2026-04-02T08:00:00Z"));
    assert_eq!((sent_slots(&due_runs).len(), due_runs.missed_count, due_runs.has_older_missed), (7, 0, true));
    assert_eq!(sent_slots(&due_runs)[0], "2026-03-26T09:00:00Z");
    // `MAX_CATCH_UP_SLOTS` applies even if `max_slots` is larger.
    let every_minute = recurrence("* * * * *", "UTC");
    let due_runs = every_minute.due_runs(
        first_slot,
        MissedSlotPolicy::CatchUp { max_slots: u16::MAX },
        parse_time("2030-01-01T00:00:00Z"),
    );
    assert_eq!(due_runs.to_send.len(), usize::from(MAX_CATCH_UP_SLOTS));
    assert_eq!(due_runs.missed_count, 7 * 24 * 60 - u32::from(MAX_CATCH_UP_SLOTS));
    assert_eq!(due_runs.next_slot, Some(parse_time("2030-01-01T00:01:00Z")));
}

#[test]
fn there_is_no_next_slot_after_the_end() {
    let mut daily = recurrence("0 9 * * *", "UTC");
    daily.until = Some(parse_time("2026-03-03T12:00:00Z"));
    let due_runs = daily.due_runs(
        parse_time("2026-03-02T09:00:00Z"),
        MissedSlotPolicy::CatchUp { max_slots: 5 },
        parse_time("2026-03-05T09:00:00Z"),
    );
    assert_eq!((sent_slots(&due_runs).len(), due_runs.missed_count, due_runs.next_slot), (2, 0, None));
}
