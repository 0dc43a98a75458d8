//! Checks quiet hours against tables of times, and against a minute-by-minute scan of the recipient's local time.

use belfry_domain::UnixMs;
use belfry_domain::quiet_hours::{QuietHours, QuietHoursError};
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan};
use proptest::prelude::*;

fn parse_time(text: &str) -> UnixMs {
    UnixMs(text.parse::<Timestamp>().unwrap().as_millisecond())
}

fn format_time(at: UnixMs) -> String {
    Timestamp::from_millisecond(at.0).unwrap().to_string()
}

#[track_caller]
fn assert_next_allowed_at((from, to): (&str, &str), zone: &str, table: &[(&str, &str)]) {
    // An unusual fallback zone, so that the test fails if the fallback is used.
    let quiet_hours = QuietHours::new(from, to, "Pacific/Marquesas").unwrap();
    for (now, expected) in table {
        assert_eq!(
            format_time(quiet_hours.next_allowed_at(parse_time(now), Some(zone))),
            *expected,
            "{zone}, quiet {from} to {to}, at {now}"
        );
    }
}

const NIGHT: (&str, &str) = ("22:00", "07:00");

#[test]
fn quiet_hours_follow_the_recipient_time_zone() {
    assert_next_allowed_at(
        NIGHT,
        "Africa/Nairobi",
        &[
            ("2026-03-10T18:59:59.999Z", "2026-03-10T18:59:59.999Z"),
            ("2026-03-10T19:00:00Z", "2026-03-11T04:00:00Z"),
            ("2026-03-10T21:00:00Z", "2026-03-11T04:00:00Z"),
            ("2026-03-11T03:59:59.999Z", "2026-03-11T04:00:00Z"),
            ("2026-03-11T04:00:00Z", "2026-03-11T04:00:00Z"),
        ],
    );
    assert_next_allowed_at(
        NIGHT,
        "Asia/Kolkata",
        &[
            ("2026-03-10T16:29:00Z", "2026-03-10T16:29:00Z"),
            ("2026-03-10T16:30:00Z", "2026-03-11T01:30:00Z"),
            ("2026-03-11T01:29:59Z", "2026-03-11T01:30:00Z"),
            ("2026-03-11T01:30:00Z", "2026-03-11T01:30:00Z"),
        ],
    );
    assert_next_allowed_at(
        NIGHT,
        "Asia/Kathmandu",
        &[("2026-03-10T16:14:00Z", "2026-03-10T16:14:00Z"), ("2026-03-10T16:15:00Z", "2026-03-11T01:15:00Z")],
    );
    // The local date is a day ahead of UTC for most of the day.
    assert_next_allowed_at(
        NIGHT,
        "Pacific/Apia",
        &[
            ("2026-03-10T08:59:00Z", "2026-03-10T08:59:00Z"),
            ("2026-03-10T09:00:00Z", "2026-03-10T18:00:00Z"),
            ("2026-03-10T12:00:00Z", "2026-03-10T18:00:00Z"),
            ("2026-03-10T18:00:00Z", "2026-03-10T18:00:00Z"),
        ],
    );
    // The nights before, of and after the start of daylight saving time, and the night when it ends.
    assert_next_allowed_at(
        NIGHT,
        "America/Los_Angeles",
        &[
            ("2026-03-07T06:00:00Z", "2026-03-07T15:00:00Z"),
            ("2026-03-08T06:00:00Z", "2026-03-08T14:00:00Z"),
            ("2026-03-09T04:59:00Z", "2026-03-09T04:59:00Z"),
            ("2026-03-09T05:00:00Z", "2026-03-09T14:00:00Z"),
            ("2026-11-01T05:00:00Z", "2026-11-01T15:00:00Z"),
        ],
    );
}

#[test]
fn a_missing_or_unknown_zone_falls_back_to_the_configured_one() {
    let quiet_hours = QuietHours::new("22:00", "07:00", "Europe/Stockholm").unwrap();
    for zone in [None, Some(""), Some("Mars/Olympus"), Some("Etc/Unknown"), Some("+02:00"), Some("../../etc/passwd")] {
        assert_eq!(
            format_time(quiet_hours.next_allowed_at(parse_time("2026-01-10T20:59:00Z"), zone)),
            "2026-01-10T20:59:00Z",
            "{zone:?}"
        );
        assert_eq!(
            format_time(quiet_hours.next_allowed_at(parse_time("2026-01-10T21:00:00Z"), zone)),
            "2026-01-11T06:00:00Z",
            "{zone:?}"
        );
    }
    let utc_quiet_hours = QuietHours::new("22:00", "07:00", "UTC").unwrap();
    assert_eq!(
        format_time(utc_quiet_hours.next_allowed_at(parse_time("2026-07-10T22:00:00Z"), None)),
        "2026-07-11T07:00:00Z"
    );
}

#[test]
fn quiet_hours_can_lie_within_a_day_or_start_or_end_at_midnight() {
    assert_next_allowed_at(
        ("12:30", "14:00"),
        "UTC",
        &[
            ("2026-03-10T12:29:00Z", "2026-03-10T12:29:00Z"),
            ("2026-03-10T12:30:00Z", "2026-03-10T14:00:00Z"),
            ("2026-03-10T23:30:00Z", "2026-03-10T23:30:00Z"),
        ],
    );
    assert_next_allowed_at(
        ("18:00", "00:00"),
        "UTC",
        &[("2026-03-10T18:00:00Z", "2026-03-11T00:00:00Z"), ("2026-03-11T00:00:00Z", "2026-03-11T00:00:00Z")],
    );
    assert_next_allowed_at(
        ("00:00", "06:00"),
        "UTC",
        &[("2026-03-10T23:59:59Z", "2026-03-10T23:59:59Z"), ("2026-03-11T00:00:00Z", "2026-03-11T06:00:00Z")],
    );
    // Quiet for all but one minute of the day.
    assert_next_allowed_at(("00:01", "00:00"), "UTC", &[("2026-03-10T00:01:00Z", "2026-03-11T00:00:00Z")]);
}

#[test]
fn an_end_time_skipped_by_dst_takes_effect_at_the_transition() {
    // 02:00 becomes 03:00 at 07:00Z.
    assert_next_allowed_at(
        ("22:00", "02:30"),
        "America/New_York",
        &[("2026-03-08T06:59:59Z", "2026-03-08T07:00:00Z"), ("2026-03-08T07:00:00Z", "2026-03-08T07:00:00Z")],
    );
    // If the start time is skipped, quiet hours begin at the transition.
    assert_next_allowed_at(
        ("02:30", "06:00"),
        "America/New_York",
        &[("2026-03-08T06:59:59Z", "2026-03-08T06:59:59Z"), ("2026-03-08T07:00:00Z", "2026-03-08T10:00:00Z")],
    );
    // If both start and end are skipped, there are no quiet hours that night.
    assert_next_allowed_at(
        ("02:10", "02:50"),
        "America/New_York",
        &[("2026-03-08T06:59:59Z", "2026-03-08T06:59:59Z"), ("2026-03-08T07:00:00Z", "2026-03-08T07:00:00Z")],
    );
    // A half-hour shift: 02:00 becomes 02:30 at 15:30Z.
    assert_next_allowed_at(
        ("22:00", "02:15"),
        "Australia/Lord_Howe",
        &[("2026-10-03T15:29:00Z", "2026-10-03T15:30:00Z")],
    );
}

#[test]
fn a_repeated_dst_hour_is_quiet_both_times() {
    // 02:00 becomes 01:00 at 06:00Z, so the local hour from 01:00 to 02:00 starts at both 05:00Z and 06:00Z.
    assert_next_allowed_at(
        ("22:00", "01:30"),
        "America/New_York",
        &[
            ("2026-11-01T05:29:00Z", "2026-11-01T05:30:00Z"),
            ("2026-11-01T05:59:59Z", "2026-11-01T05:59:59Z"),
            ("2026-11-01T06:00:00Z", "2026-11-01T06:30:00Z"),
            ("2026-11-01T06:30:00Z", "2026-11-01T06:30:00Z"),
        ],
    );
    // Quiet hours would end just as the clocks are set back into them.
    assert_next_allowed_at(("22:00", "02:00"), "America/New_York", &[("2026-11-01T05:00:00Z", "2026-11-01T07:00:00Z")]);
    // A half-hour shift: 02:00 becomes 01:30 at 15:00Z.
    assert_next_allowed_at(
        ("22:00", "01:45"),
        "Australia/Lord_Howe",
        &[("2026-04-04T14:44:00Z", "2026-04-04T14:45:00Z"), ("2026-04-04T15:00:00Z", "2026-04-04T15:15:00Z")],
    );
}

#[test]
fn midnight_transitions_and_a_skipped_day_are_handled() {
    // Sunday began at 01:00 in Sao Paulo: Saturday's 24:00 is 03:00Z.
    assert_next_allowed_at(
        ("20:00", "00:00"),
        "America/Sao_Paulo",
        &[("2018-11-04T02:59:59Z", "2018-11-04T03:00:00Z"), ("2018-11-04T03:00:00Z", "2018-11-04T03:00:00Z")],
    );
    assert_next_allowed_at(("20:00", "00:30"), "Africa/Cairo", &[("2026-04-23T21:59:00Z", "2026-04-23T22:00:00Z")]);
    // In Cairo the clocks go back from 24:00 to 23:00 on a Thursday.
    assert_next_allowed_at(NIGHT, "Africa/Cairo", &[("2026-10-29T20:30:00Z", "2026-10-30T05:00:00Z")]);
    // Samoa skipped from 29 to 31 December 2011; 24:00 on the 29th was 10:00Z.
    assert_next_allowed_at(
        NIGHT,
        "Pacific/Apia",
        &[
            ("2011-12-30T07:59:00Z", "2011-12-30T07:59:00Z"),
            ("2011-12-30T08:00:00Z", "2011-12-30T17:00:00Z"),
            ("2011-12-30T09:59:59Z", "2011-12-30T17:00:00Z"),
            ("2011-12-30T10:00:00Z", "2011-12-30T17:00:00Z"),
        ],
    );
    assert_next_allowed_at(("20:00", "00:00"), "Pacific/Apia", &[("2011-12-30T09:00:00Z", "2011-12-30T10:00:00Z")]);
}

#[test]
fn invalid_quiet_hours_are_reported_by_key() {
    let error_for = |from, to, zone| QuietHours::new(from, to, zone).unwrap_err();
    let time_error = |key| QuietHoursError { key, problem: "must be a time as HH:MM, from 00:00 to 23:59" };
    for invalid_time in ["", "22", "22:0", "24:00", "22:60", "+2:00", "22:00:00", " 2:00", "٢٢:٠٠"] {
        assert_eq!(error_for(invalid_time, "07:00", "UTC"), time_error("from"), "{invalid_time}");
        assert_eq!(error_for("22:00", invalid_time, "UTC"), time_error("to"), "{invalid_time}");
    }
    assert_eq!(error_for("07:00", "07:00", "UTC").key, "to");
    assert_eq!(error_for("22:00", "07:00", "Mars/Olympus").key, "zone");
    let keys: Vec<_> =
        QuietHours::parse("25:00", "7", "Mars/Olympus").unwrap_err().iter().map(|error| error.key).collect();
    assert_eq!(keys, ["from", "to", "zone"]);
}

#[test]
fn extreme_timestamps_are_returned_unchanged() {
    let quiet_hours = QuietHours::new("22:00", "07:00", "America/New_York").unwrap();
    for now in [UnixMs(i64::MIN), UnixMs(i64::MAX)] {
        assert_eq!(quiet_hours.next_allowed_at(now, None), now);
    }
}

/// Zones with transitions at midnight, half-hour shifts, negative daylight saving in winter, and no transitions.
const ZONES: [&str; 16] = [
    "Africa/Nairobi",
    "Asia/Kolkata",
    "Asia/Kathmandu",
    "Pacific/Apia",
    "Pacific/Chatham",
    "America/Los_Angeles",
    "America/Sao_Paulo",
    "America/Santiago",
    "America/Havana",
    "Africa/Cairo",
    "Africa/Casablanca",
    "Asia/Beirut",
    "Asia/Pyongyang",
    "Australia/Lord_Howe",
    "Europe/Dublin",
    "Antarctica/Troll",
];

/// Returns the minutes since midnight in the recipient's local time.
fn local_minutes(zone: &TimeZone, at: UnixMs) -> u32 {
    let local_time = zone.to_datetime(Timestamp::from_millisecond(at.0).unwrap()).time();
    u32::try_from(i32::from(local_time.hour()) * 60 + i32::from(local_time.minute())).unwrap()
}

#[derive(Debug)]
struct QuietHoursCase {
    zone_name: &'static str,
    zone: TimeZone,
    start_minute: u32,
    end_minute: u32,
    quiet_hours: QuietHours,
    now: UnixMs,
}

impl QuietHoursCase {
    fn is_quiet(&self, at: UnixMs) -> bool {
        let minute = local_minutes(&self.zone, at);
        if self.start_minute < self.end_minute {
            (self.start_minute..self.end_minute).contains(&minute)
        } else {
            minute >= self.start_minute || minute < self.end_minute
        }
    }

    fn next_allowed_at(&self, now: UnixMs) -> UnixMs {
        self.quiet_hours.next_allowed_at(now, Some(self.zone_name))
    }
}

/// Generates cases whose time is either within two days of one of the zone's transitions, or arbitrary.
fn cases() -> impl Strategy<Value = QuietHoursCase> {
    let minutes = (0u32..1440, 1u32..1440).prop_map(|(from, length)| (from, (from + length) % 1440));
    let transition_choice = (0usize..16, any::<bool>(), -2_880i64..2_880);
    (0..ZONES.len(), minutes, 978_307_200i64..2_145_916_800, transition_choice).prop_map(
        |(zone, (from, to), unix_seconds, transition_choice)| {
            let zone_name = ZONES[zone];
            let zone = TimeZoneDatabase::bundled().get(zone_name).unwrap();
            let start = Timestamp::from_second(unix_seconds - unix_seconds % 60).unwrap();
            let (transition_index, is_near_transition, minutes) = transition_choice;
            let transition = is_near_transition.then(|| zone.following(start).nth(transition_index)).flatten();
            let now = transition.map_or(start, |transition| transition.timestamp() + minutes.minutes());
            let format_minutes = |minutes: u32| format!("{:02}:{:02}", minutes / 60, minutes % 60);
            let quiet_hours = QuietHours::new(&format_minutes(from), &format_minutes(to), "UTC").unwrap();
            QuietHoursCase {
                zone_name,
                zone,
                start_minute: from,
                end_minute: to,
                quiet_hours,
                now: UnixMs(now.as_millisecond()),
            }
        },
    )
}

const MINUTE_MS: i64 = 60_000;

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn next_allowed_at_returns_the_first_minute_outside_quiet_hours(case in cases()) {
        let allowed_at = case.next_allowed_at(case.now);
        let expected = (0..).map(|minutes| UnixMs(case.now.0 + minutes * MINUTE_MS)).find(|at| !case.is_quiet(*at)).unwrap();
        prop_assert_eq!(format_time(allowed_at), format_time(expected));
        prop_assert_eq!(case.next_allowed_at(allowed_at), allowed_at);
    }

    #[test]
    fn next_allowed_at_is_monotonic(case in cases(), offset_ms in 0i64..200_000_000) {
        let (now, then) = (UnixMs(case.now.0 + offset_ms % 997), UnixMs(case.now.0 + offset_ms));
        let (earlier_time, later_time) = (now.min(then), now.max(then));
        prop_assert!(earlier_time <= case.next_allowed_at(earlier_time));
        prop_assert!(case.next_allowed_at(earlier_time) <= case.next_allowed_at(later_time));
        prop_assert!(!case.is_quiet(case.next_allowed_at(later_time)));
    }
}
