//! Tests storing schedules and replacing them by compare-and-swap.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{
    MAX_SCHEDULE_PAGE_SIZE, MAX_SCHEDULES, Schedule, SchedulePause, ScheduleRun, ScheduleRunOutcome,
    WriteScheduleResult,
};
use belfry_domain::UnixMs;
use belfry_domain::schedule::MissedSlotPolicy;

use super::{schedule, schedule_for_owner};
use crate::fixture::acme;
use crate::harness::{Harness, in_memory, in_redis};
use crate::suites::on_every_store;
use crate::suites::recipients::other_owner;

on_every_store!(
    a_stored_schedule_round_trips,
    a_schedule_write_is_a_compare_and_swap,
    a_retried_schedule_write_succeeds_again,
    paging_returns_each_schedule_once_in_name_order,
);

async fn a_stored_schedule_round_trips(h: Harness) {
    let refused_outcome =
        ScheduleRunOutcome::Refused { errors: vec![("/template".into(), "there is no \"ä\"".into())] };
    let full_schedule = Schedule {
        missed_slot_policy: MissedSlotPolicy::CatchUp { max_slots: 7 },
        until: Some(UnixMs(9)),
        paused: Some(SchedulePause { since: UnixMs(3), paused_by: "key_2".into() }),
        last_run: Some(ScheduleRun { slot: UnixMs(4), at: UnixMs(5), outcome: refused_outcome }),
        missed_count: u64::from(u32::MAX),
        ..schedule("weekly.report_1-a", 5)
    };
    assert_eq!(h.load_schedule(&acme(), &full_schedule.name).await, None);
    h.create_schedule(&full_schedule).await;
    assert_eq!(h.load_schedule(&acme(), &full_schedule.name).await.unwrap().schedule, full_schedule);
    let other_environment = Owner { environment: "test".into(), ..acme() };
    for owner in [other_owner(), other_environment] {
        assert_eq!(h.load_schedule(&owner, &full_schedule.name).await, None);
        assert_eq!(h.store.list_schedules(&owner, None, 10).await.unwrap(), Default::default());
    }
}

async fn a_schedule_write_is_a_compare_and_swap(h: Harness) {
    let (first, second) = (schedule("daily", 5), Schedule { changed_by: "key_2".into(), ..schedule("daily", 9) });
    let write = async |previous_json: Option<&str>, replacement| {
        h.store.write_schedule(&acme(), "daily", previous_json, replacement).await.unwrap()
    };
    assert_eq!(write(Some("{}"), Some(&first)).await, WriteScheduleResult::Conflict, "no schedule exists yet");
    assert_eq!(write(None, Some(&first)).await, WriteScheduleResult::Done);
    assert_eq!(write(None, Some(&second)).await, WriteScheduleResult::Conflict, "another write came first");
    assert_eq!(write(Some("{}"), None).await, WriteScheduleResult::Conflict);
    let stored_schedule = h.load_schedule(&acme(), "daily").await.unwrap();
    assert_eq!(stored_schedule.schedule, first);
    assert_eq!(write(Some(&stored_schedule.raw), Some(&second)).await, WriteScheduleResult::Done);
    assert_eq!(
        write(Some(&stored_schedule.raw), None).await,
        WriteScheduleResult::Conflict,
        "the schedule was modified after it was read"
    );
    assert_eq!(h.load_schedule(&acme(), "daily").await.unwrap().schedule, second);
    assert_eq!(h.load_schedule(&acme(), "dail").await, None);
}

async fn a_retried_schedule_write_succeeds_again(h: Harness) {
    let (first, second) = (schedule("daily", 5), schedule("daily", 6));
    let mut previous_json = None::<String>;
    for replacement in [Some(&first), Some(&second), None] {
        for _ in 0..3 {
            let result = h.store.write_schedule(&acme(), "daily", previous_json.as_deref(), replacement).await;
            assert_eq!(result, Ok(WriteScheduleResult::Done));
            assert_eq!(h.load_schedule(&acme(), "daily").await.map(|stored| stored.schedule).as_ref(), replacement);
        }
        previous_json = h.load_schedule(&acme(), "daily").await.map(|stored| stored.raw);
    }
}

async fn all_schedule_names(h: &Harness, limit: u16) -> Vec<String> {
    let (mut names, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let page = h.store.list_schedules(&acme(), cursor.as_deref(), limit).await.unwrap();
        assert!(page.schedules.len() <= usize::from(limit));
        names.extend(page.schedules.into_iter().map(|listed| listed.name));
        match page.next_cursor {
            Some(next) => cursor = Some(next),
            None => return names,
        }
    }
}

async fn paging_returns_each_schedule_once_in_name_order(h: Harness) {
    let names = ["a", "a-", "a.b", "a0", "aa", "ab", "b", "z_", "zz"];
    for name in names.iter().rev() {
        h.create_schedule(&schedule(name, 5)).await;
        h.create_schedule(&schedule_for_owner(&other_owner(), &format!("{name}x"), 5)).await;
    }
    for limit in [1, 2, 4, 9, 10, MAX_SCHEDULE_PAGE_SIZE] {
        assert_eq!(all_schedule_names(&h, limit).await, names, "{limit}");
    }
    let full_page = h.store.list_schedules(&acme(), None, 9).await.unwrap();
    assert_eq!((full_page.schedules.len(), full_page.next_cursor), (9, None));
    assert_eq!(h.store.list_schedules(&acme(), None, 0).await.unwrap().schedules.len(), 1);
    // Delete the schedule that the cursor points to.
    let stored_json = h.load_schedule(&acme(), "a0").await.unwrap().raw;
    h.store.write_schedule(&acme(), "a0", Some(&stored_json), None).await.unwrap();
    let next_page = h.store.list_schedules(&acme(), Some("a0"), 2).await.unwrap();
    assert_eq!(next_page.schedules.iter().map(|listed| listed.name.as_str()).collect::<Vec<_>>(), ["aa", "ab"]);
}

#[tokio::test]
async fn slow_the_number_of_schedules_per_owner_is_limited() {
    for h in [in_memory(), in_redis()] {
        let create = |index: usize| {
            let (h, new_schedule) = (&h, schedule(&format!("s{index}"), 5));
            async move { h.store.write_schedule(&acme(), &new_schedule.name, None, Some(&new_schedule)).await.unwrap() }
        };
        for batch_start in (0..MAX_SCHEDULES).step_by(100) {
            let results = futures::future::join_all((batch_start..batch_start + 100).map(create)).await;
            assert!(results.iter().all(|result| *result == WriteScheduleResult::Done));
        }
        assert_eq!(create(MAX_SCHEDULES).await, WriteScheduleResult::TooMany);
        // The limit does not affect another owner, or a schedule that already exists.
        h.create_schedule(&schedule_for_owner(&other_owner(), "daily", 5)).await;
        assert_eq!(create(0).await, WriteScheduleResult::Done);
        let stored_json = h.load_schedule(&acme(), "s0").await.unwrap().raw;
        assert_eq!(
            h.store.write_schedule(&acme(), "s0", Some(&stored_json), None).await,
            Ok(WriteScheduleResult::Done)
        );
        assert_eq!(create(MAX_SCHEDULES).await, WriteScheduleResult::Done);
    }
}
