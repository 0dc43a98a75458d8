//! Cron expression syntax, and the errors for invalid expressions.

use belfry_domain::schedule::Cron;

use super::{format_time, parse_time, recurrence};

#[track_caller]
fn assert_first_runs(cron: &str, after: &str, expected: &[&str]) {
    let runs: Vec<_> =
        recurrence(cron, "UTC").upcoming(parse_time(after), expected.len()).into_iter().map(format_time).collect();
    assert_eq!(runs, expected, "{cron}");
}

#[test]
fn fields_take_numbers_names_lists_ranges_and_steps() {
    // 1 January 2026 was a Thursday.
    let start = "2026-01-01T00:00:00Z";
    assert_first_runs("* * * * *", start, &["2026-01-01T00:01:00Z", "2026-01-01T00:02:00Z"]);
    assert_first_runs("*/20 * * * *", start, &["2026-01-01T00:20:00Z", "2026-01-01T00:40:00Z", "2026-01-01T01:00:00Z"]);
    assert_first_runs(
        "5,10-12,50-59/9 3 * * *",
        start,
        &["2026-01-01T03:05:00Z", "2026-01-01T03:10:00Z", "2026-01-01T03:11:00Z"],
    );
    assert_first_runs("50-59/9 3 * * *", start, &["2026-01-01T03:50:00Z", "2026-01-01T03:59:00Z"]);
    assert_first_runs("0 9 * * mon-Fri", "2026-01-02T09:00:00Z", &["2026-01-05T09:00:00Z", "2026-01-06T09:00:00Z"]);
    assert_first_runs("0 9 * FEB,11 *", "2026-02-28T09:00:00Z", &["2026-11-01T09:00:00Z"]);
    assert_first_runs("0 0 31 * *", start, &["2026-01-31T00:00:00Z", "2026-03-31T00:00:00Z", "2026-05-31T00:00:00Z"]);
    // Sunday is both 0 and 7, and may also end a range.
    for sunday in ["0", "7", "sun", "SUN", "0,7", "0-sun", "sun-sun", "7-0", "0-7/7"] {
        assert_first_runs(&format!("0 0 * * {sunday}"), start, &["2026-01-04T00:00:00Z", "2026-01-11T00:00:00Z"]);
    }
    for weekend in ["sat-sun", "6-7", "6-0", "sat-00/1", "6,0", "sat,7"] {
        assert_first_runs(&format!("0 0 * * {weekend}"), start, &["2026-01-03T00:00:00Z", "2026-01-04T00:00:00Z"]);
    }
    assert_first_runs("@weekly", start, &["2026-01-04T00:00:00Z"]);
    assert_first_runs("@Monthly", start, &["2026-02-01T00:00:00Z"]);
    assert_first_runs("@yearly", start, &["2027-01-01T00:00:00Z"]);
    assert_first_runs("@daily", start, &["2026-01-02T00:00:00Z"]);
}

#[test]
fn day_and_weekday_are_alternatives_unless_either_starts_with_a_star() {
    let start = "2026-01-01T00:00:00Z";
    // The 13th, and every Friday.
    assert_first_runs("0 0 13 * fri", start, &["2026-01-02T00:00:00Z", "2026-01-09T00:00:00Z", "2026-01-13T00:00:00Z"]);
    // Odd days of the month that are also Fridays: the 9th, but not the 2nd.
    assert_first_runs("0 0 */2 * fri", start, &["2026-01-09T00:00:00Z", "2026-01-23T00:00:00Z"]);
}

#[test]
fn an_expression_is_displayed_as_given_with_normalised_whitespace() {
    let cron: Cron = "  */5\t 9-17  * * mon-fri ".parse().unwrap();
    assert_eq!(cron.to_string(), "*/5 9-17 * * mon-fri");
    assert_eq!("@DAILY".parse::<Cron>().unwrap().to_string(), "@DAILY");
}

#[test]
fn an_invalid_expression_is_reported_by_field() {
    for (cron, field, message) in [
        ("60 * * * *", 1, "minute (field 1): must be from 0 to 59"),
        ("-1 * * * *", 1, "minute (field 1): must be from 0 to 59"),
        ("*/0 * * * *", 1, "`/` for a step"),
        ("*/90 * * * *", 1, "a step of 90 matches only the first value"),
        ("*/x * * * *", 1, "`/` for a step"),
        ("5/15 * * * *", 1, "a step after `*` or a range"),
        ("1,,2 * * * *", 1, "`,` for lists"),
        ("+5 * * * *", 1, "must be from 0 to 59"),
        ("0 24 * * *", 2, "hour (field 2): must be from 0 to 23"),
        ("0 22-3 * * *", 2, "ascending ranges"),
        ("0 9-17/15,20 * * *", 2, "a step of 15 matches only the first value"),
        ("0 9am * * *", 2, "hour (field 2)"),
        ("0 0 0 * *", 3, "day of the month (field 3): must be from 1 to 31"),
        ("0 0 L-1 * *", 3, "or `L` for the last day"),
        ("0 0 15w * *", 3, "or `L` for the last day"),
        ("0 0 ? * *", 3, "day of the month (field 3)"),
        ("0 0 30 2 *", 3, "this day does not occur in any of the specified months"),
        ("0 0 31 2,4,6,9,11 *", 3, "does not occur in any of the specified months"),
        ("0 0 31 2 */2", 3, "does not occur in any of the specified months"),
        ("0 0 * 13 *", 4, "month (field 4): must be from 1 to 12"),
        ("0 0 * january *", 4, "or a name from jan to dec"),
        // Names are valid only in their own field: a weekday name is not a month.
        ("0 0 * mon *", 4, "or a name from jan to dec"),
        ("0 0 * * 8", 5, "day of the week (field 5): must be from 0 to 7"),
        ("0 0 * * L", 5, "day of the week (field 5)"),
        ("0 0 * * 5L", 5, "or a name from sun to sat"),
        ("0 0 * * fri#2", 5, "or a name from sun to sat"),
        ("0 0 1 * +fri", 5, "or a name from sun to sat"),
        ("0 0 * * */14", 5, "a step of 14 matches only the first value"),
        ("0 0 * * wed-mon", 5, "ascending ranges"),
    ] {
        let error = cron.parse::<Cron>().unwrap_err().to_string();
        assert!(error.contains(&format!("(field {field})")) && error.contains(message), "{cron}: {error}");
    }
    for (cron, message) in [
        ("", "must have 5 fields (minute, hour, day of the month, month, day of the week), but has 0"),
        ("0 9 * *", "has 4"),
        ("0 0 9 * * *", "has 6; seconds and years are not supported"),
        ("@reboot", "unknown shorthand; must be one of @hourly"),
        (&"1,".repeat(101), "at most 200 characters"),
    ] {
        let error = cron.parse::<Cron>().unwrap_err().to_string();
        assert!(error.contains(message) && !error.contains("(field"), "{cron}: {error}");
    }
}

#[test]
fn l_is_the_last_day_of_the_month() {
    let start = "2028-01-31T09:00:00Z";
    assert_first_runs("0 9 L * *", start, &["2028-02-29T09:00:00Z", "2028-03-31T09:00:00Z", "2028-04-30T09:00:00Z"]);
    assert_first_runs(
        "0 9 15,l feb *",
        start,
        &["2028-02-15T09:00:00Z", "2028-02-29T09:00:00Z", "2029-02-15T09:00:00Z", "2029-02-28T09:00:00Z"],
    );
}

#[test]
fn a_listed_day_that_some_months_lack_is_found() {
    for (cron, expected) in [
        ("0 9 29 * *", Some(29)),
        ("0 9 15,31 * *", Some(31)),
        ("0 9 30-31 * *", Some(30)),
        ("0 9 31 3,6,9,12 *", Some(31)),
        ("0 9 30 3,6,9,12 *", None),
        ("0 9 31 dec *", None),
        ("0 9 28-31 * *", None),
        ("0 9 */30 * *", None),
        ("0 9 30,L * *", None),
        ("31 9 * * *", None),
        ("@monthly", None),
    ] {
        assert_eq!(cron.parse::<Cron>().unwrap().day_missing_from_some_months(), expected, "{cron}");
    }
}
