use belfry_domain::workflow::RunEnd;
use belfry_domain::zone::Zone;

use super::*;

fn utc(text: &str) -> UnixMs {
    Zone::UTC.to_instant(format!("{text}:00").parse().expect("a local time")).expect("a supported year")
}

#[test]
fn delays_follow_the_recipients_clock_through_daylight_saving_time() {
    // Stockholm skips 02:00 to 03:00 on 29 March 2026, and repeats that hour on 25 October.
    for (delay, now, expected) in [
        (json!("1d"), "2026-03-28T08:00", "2026-03-29T08:00"),
        (json!({"local_time": "09:00"}), "2026-03-28T08:01", "2026-03-29T07:00"),
        (json!({"local_time": "02:30"}), "2026-03-28T12:00", "2026-03-29T01:00"),
        (json!({"local_time": "02:30"}), "2026-10-24T12:00", "2026-10-25T00:30"),
        (json!({"local_time": "02:30"}), "2026-10-25T00:45", "2026-10-26T01:30"),
        (json!({"duration": "1d", "local_time": "09:00"}), "2026-01-05T08:00", "2026-01-06T08:00"),
        (json!({"local_time": "0 9 * * mon-fri"}), "2026-03-27T12:00", "2026-03-30T07:00"),
        (json!({"until": "{{2026-07-01T09:00:00}}", "before": "1h"}), "2026-01-05T08:00", "2026-07-01T06:00"),
        (json!({"until": "{{2026-07-01T09:00:00-04:00}}", "after": "1h"}), "2026-01-05T08:00", "2026-07-01T14:00"),
        (json!({"until": "{{2026-07-01}}"}), "2026-01-05T08:00", "2026-06-30T22:00"),
        (json!({"until": "{{2026-07-01T09:00}}"}), "2026-01-05T08:00", "2026-07-01T07:00"),
        (json!({"until": "{{2026-07-01 09:00}}"}), "2026-01-05T08:00", "2026-07-01T07:00"),
        (json!({"until": "{{2026-07-01T09:00Z}}"}), "2026-01-05T08:00", "2026-07-01T09:00"),
        (json!({"until": "{{1782896400}}"}), "2026-01-05T08:00", "2026-07-01T09:00"),
        (json!({"until": "{{1782896400.25}}"}), "2026-01-05T08:00", "2026-07-01T09:00"),
        (json!({"until": "{{1782896400000}}"}), "2026-01-05T08:00", "2026-07-01T09:00"),
    ] {
        let workflow = workflow(&[json!({"name": "wait", "delay": delay}), send("mail")]);
        let action = first_action(&workflow, &RunFacts { zone: Some("Europe/Stockholm"), ..facts() }, utc(now));
        assert_eq!(action, NextAction::Sleep { until: utc(expected) }, "{delay} at {now}");
    }
}

#[test]
fn a_delay_until_a_past_time_does_not_wait_and_one_too_far_ahead_fails() {
    let workflow_delayed_until =
        |time: &str| workflow(&[json!({"name": "wait", "delay": {"until": time}}), send("mail")]);
    assert!(matches!(
        first_action(&workflow_delayed_until("{{2020-01-01T00:00:00Z}}"), &facts(), START),
        NextAction::Send(_)
    ));
    let invalid_time_failure = NextAction::End(RunEnd::Failed(RunError::InvalidTime));
    for time in ["{{2030-01-01T00:00:00Z}}", "{{3600}}", "{{2026-02-30}}", "{{2026-07-01T09:00[Asia/Tokyo]}}"] {
        assert_eq!(first_action(&workflow_delayed_until(time), &facts(), START), invalid_time_failure, "{time}");
    }
}

#[test]
fn a_weekly_batch_closes_in_the_recipient_zone_with_the_workflow_zone_as_fallback() {
    let workflow = workflow(&[json!({"name": "week", "batch": {"window": "0 8 * * mon"}}), send("mail")]);
    for (zone, expected) in [
        (Some("Europe/Stockholm"), "2026-03-30T06:00"),
        (Some("Asia/Tokyo"), "2026-03-29T23:00"),
        (None, "2026-03-30T08:00"),
    ] {
        let action = first_action(&workflow, &RunFacts { zone, ..facts() }, utc("2026-03-25T12:00"));
        assert!(matches!(action, NextAction::JoinBatch(join) if join.closes_at == utc(expected)), "{zone:?}");
    }
}
