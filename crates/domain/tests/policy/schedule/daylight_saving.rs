//! Local times that clock changes skip or repeat.

use belfry_domain::zone::{LocalTime, ParseLocalTimeError, Zone};

use super::{format_time, parse_time, recurrence};

/// Asserts that the runs following `after` are `expected`.
#[track_caller]
fn assert_runs(cron: &str, zone: &str, after: &str, expected: &[&str]) {
    let actual: Vec<_> =
        recurrence(cron, zone).upcoming(parse_time(after), expected.len()).into_iter().map(format_time).collect();
    assert_eq!(actual, expected, "{cron} in {zone} after {after}");
}

#[test]
fn a_skipped_local_time_runs_at_the_transition() {
    // 02:00 becomes 03:00 at 07:00Z.
    let new_york_runs = &["2026-03-07T07:30:00Z", "2026-03-08T07:00:00Z", "2026-03-09T06:30:00Z"];
    assert_runs("30 2 * * *", "America/New_York", "2026-03-07T00:00:00Z", new_york_runs);
    // 01:00 becomes 02:00 at 01:00Z.
    let london_runs = &["2026-03-28T01:30:00Z", "2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"];
    assert_runs("30 1 * * *", "Europe/London", "2026-03-28T00:00:00Z", london_runs);
    // 02:00 becomes 02:30 at 15:30Z.
    let lord_howe_runs = &["2026-10-02T15:45:00Z", "2026-10-03T15:30:00Z", "2026-10-04T15:15:00Z"];
    assert_runs("15 2 * * *", "Australia/Lord_Howe", "2026-10-02T12:00:00Z", lord_howe_runs);
    // The local time at the transition itself does exist.
    assert_runs(
        "0 3 * * *",
        "America/New_York",
        "2026-03-08T00:00:00Z",
        &["2026-03-08T07:00:00Z", "2026-03-09T07:00:00Z"],
    );
}

#[test]
fn several_skipped_local_times_collapse_into_one_run() {
    let expected = &["2026-03-08T06:50:00Z", "2026-03-08T07:00:00Z", "2026-03-08T07:10:00Z"];
    assert_runs("*/10 1-3 * * *", "America/New_York", "2026-03-08T06:40:00Z", expected);
    assert_runs(
        "0,30 2,3 * * *",
        "America/New_York",
        "2026-03-08T00:00:00Z",
        &["2026-03-08T07:00:00Z", "2026-03-08T07:30:00Z"],
    );
}

#[test]
fn a_repeated_local_time_runs_only_at_its_first_occurrence() {
    // 02:00 becomes 01:00 at 06:00Z: 01:30 is at 05:30Z and at 06:30Z.
    let new_york_runs = &["2026-10-31T05:30:00Z", "2026-11-01T05:30:00Z", "2026-11-02T06:30:00Z"];
    assert_runs("30 1 * * *", "America/New_York", "2026-10-31T00:00:00Z", new_york_runs);
    assert_runs("30 1 * * *", "America/New_York", "2026-11-01T06:10:00Z", &["2026-11-02T06:30:00Z"]);
    // 01:00, where the repeated hour begins.
    assert_runs(
        "0 1,2 * * *",
        "America/New_York",
        "2026-11-01T00:00:00Z",
        &["2026-11-01T05:00:00Z", "2026-11-01T07:00:00Z"],
    );
    // 02:00 becomes 01:00 at 01:00Z.
    let london_runs = &["2026-10-24T00:30:00Z", "2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"];
    assert_runs("30 1 * * *", "Europe/London", "2026-10-24T00:00:00Z", london_runs);
    // 02:00 becomes 01:30 at 15:00Z.
    let lord_howe_runs = &["2026-04-03T14:45:00Z", "2026-04-04T14:45:00Z", "2026-04-05T15:15:00Z"];
    assert_runs("45 1 * * *", "Australia/Lord_Howe", "2026-04-03T12:00:00Z", lord_howe_runs);
}

#[test]
fn schedules_that_run_every_hour_keep_their_interval_across_transitions() {
    let spring_runs = &["2026-03-08T06:45:00Z", "2026-03-08T07:00:00Z", "2026-03-08T07:15:00Z"];
    assert_runs("*/15 * * * *", "America/New_York", "2026-03-08T06:30:00Z", spring_runs);
    let autumn_runs = &["2026-11-01T05:30:00Z", "2026-11-01T06:00:00Z", "2026-11-01T06:30:00Z", "2026-11-01T07:00:00Z"];
    assert_runs("*/30 * * * *", "America/New_York", "2026-11-01T05:00:00Z", autumn_runs);
    // The runs stay an hour apart, with no extra run at the transition between them.
    assert_runs(
        "30 * * * *",
        "America/New_York",
        "2026-03-08T06:00:00Z",
        &["2026-03-08T06:30:00Z", "2026-03-08T07:30:00Z"],
    );
    assert_runs(
        "30 0-23 * * *",
        "America/New_York",
        "2026-11-01T05:00:00Z",
        &["2026-11-01T05:30:00Z", "2026-11-01T06:30:00Z"],
    );
    // The local minute that begins at a transition does occur.
    assert_runs(
        "@hourly",
        "America/New_York",
        "2026-03-08T06:59:59Z",
        &["2026-03-08T07:00:00Z", "2026-03-08T08:00:00Z"],
    );
    assert_runs(
        "@hourly",
        "Australia/Lord_Howe",
        "2026-10-03T14:59:59Z",
        &["2026-10-03T16:00:00Z", "2026-10-03T17:00:00Z"],
    );
}

#[test]
fn midnight_transitions_and_a_skipped_day_are_handled() {
    // Sunday began at 01:00 in Sao Paulo.
    assert_runs(
        "0 0 * * *",
        "America/Sao_Paulo",
        "2018-11-03T12:00:00Z",
        &["2018-11-04T03:00:00Z", "2018-11-05T02:00:00Z"],
    );
    // Saturday's last hour occurred twice.
    assert_runs(
        "30 23 * * 6",
        "America/Sao_Paulo",
        "2018-02-17T12:00:00Z",
        &["2018-02-18T01:30:00Z", "2018-02-25T02:30:00Z"],
    );
    assert_runs(
        "30 0 * * *",
        "Africa/Cairo",
        "2026-04-23T12:00:00Z",
        &["2026-04-23T22:00:00Z", "2026-04-24T21:30:00Z"],
    );
    assert_runs("0 0 * * *", "Asia/Beirut", "2026-03-28T12:00:00Z", &["2026-03-28T22:00:00Z", "2026-03-29T21:00:00Z"]);
    assert_runs(
        "15 0 * * *",
        "America/Asuncion",
        "2023-09-30T12:00:00Z",
        &["2023-10-01T04:00:00Z", "2023-10-02T03:15:00Z"],
    );
    // Samoa skipped from 29 to 31 December 2011; 24:00 on the 29th was 10:00Z.
    let apia_runs = &["2011-12-29T19:00:00Z", "2011-12-30T10:00:00Z", "2011-12-30T19:00:00Z", "2011-12-31T19:00:00Z"];
    assert_runs("0 9 * * *", "Pacific/Apia", "2011-12-29T18:00:00Z", apia_runs);
    assert_runs(
        "0 9 30 12 *",
        "Pacific/Apia",
        "2011-01-01T00:00:00Z",
        &["2011-12-30T10:00:00Z", "2012-12-29T19:00:00Z"],
    );
}

#[test]
fn a_local_time_resolves_to_exactly_one_instant() {
    for (zone, local, expected_instant) in [
        ("America/New_York", "2026-03-08T02:30:00", "2026-03-08T07:00:00Z"),
        ("America/New_York", "2026-03-08T01:59:59", "2026-03-08T06:59:59Z"),
        ("America/New_York", "2026-03-08T03:00:00", "2026-03-08T07:00:00Z"),
        ("America/New_York", "2026-11-01T01:30:00", "2026-11-01T05:30:00Z"),
        ("America/New_York", "2026-11-01T02:00:00", "2026-11-01T07:00:00Z"),
        ("Europe/London", "2026-03-29T01:30:00", "2026-03-29T01:00:00Z"),
        ("Europe/London", "2026-10-25T01:30:00", "2026-10-25T00:30:00Z"),
        ("Australia/Lord_Howe", "2026-10-04T02:10:00", "2026-10-03T15:30:00Z"),
        ("Australia/Lord_Howe", "2026-04-05T01:40:00", "2026-04-04T14:40:00Z"),
        ("Pacific/Apia", "2011-12-30T17:00:00", "2011-12-30T10:00:00Z"),
        ("Asia/Kathmandu", "2026-12-24T09:00:00", "2026-12-24T03:15:00Z"),
        ("UTC", "2026-12-24T09:00:01", "2026-12-24T09:00:01Z"),
    ] {
        let parsed_zone: Zone = zone.parse().unwrap();
        let parsed_time: LocalTime = local.parse().unwrap();
        assert_eq!(
            parsed_zone.to_instant(parsed_time).map(format_time).as_deref(),
            Some(expected_instant),
            "{local} in {zone}"
        );
        assert_eq!(parsed_time.to_string(), local);
    }
}

#[test]
fn local_times_accept_only_one_format() {
    for invalid_time in [
        "",
        "2026-12-24",
        "2026-12-24T09:00",
        "2026-12-24 09:00:00",
        "2026-12-24T09:00:00Z",
        "2026-12-24T09:00:00+01:00",
        "2026-12-24T09:00:00.5",
        "2026-02-29T09:00:00",
        "2026-12-24T24:00:00",
        "2026-12-24T09:60:00",
        "2026-12-24T09:59:60",
        "+002026-12-24T09:00",
    ] {
        assert_eq!(invalid_time.parse::<LocalTime>(), Err(ParseLocalTimeError), "{invalid_time}");
    }
}

#[test]
fn the_last_slot_is_no_later_than_the_end() {
    let mut daily = recurrence("0 9 * * *", "UTC");
    daily.until = Some(parse_time("2026-03-02T09:00:00Z"));
    let runs: Vec<_> = daily.upcoming(parse_time("2026-02-28T12:00:00Z"), 5).into_iter().map(format_time).collect();
    assert_eq!(runs, ["2026-03-01T09:00:00Z", "2026-03-02T09:00:00Z"]);
}

#[test]
fn rare_days_are_found_and_extreme_timestamps_have_no_next_slot() {
    assert_runs("0 0 29 2 *", "UTC", "2096-03-01T00:00:00Z", &["2104-02-29T00:00:00Z"]);
    // The day and the weekday must both match: a 29 February on a weekend. 2100 is not a leap year.
    assert_runs("0 0 29 2 */6", "UTC", "2089-01-01T00:00:00Z", &["2116-02-29T00:00:00Z"]);
    for cron in ["* * * * *", "0 0 1 1 *"] {
        let schedule = recurrence(cron, "America/New_York");
        for at in [i64::MIN, i64::MAX, 253_402_207_200_000, 253_402_207_200_999] {
            assert_eq!(schedule.next_after(belfry_domain::UnixMs(at)), None, "{cron} at {at}");
        }
    }
}
