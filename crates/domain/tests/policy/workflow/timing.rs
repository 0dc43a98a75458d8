use std::time::Duration;

use belfry_domain::workflow::{ActionResult, RunEnd};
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
        (json!({"duration": "1d", "local_time": "09:00"}), "2026-03-28T08:00", "2026-03-29T07:00"),
        (json!({"until": "{{2026-03-31}}", "before": "3d"}), "2026-01-05T08:00", "2026-03-27T23:00"),
        (json!({"until": "{{2026-03-29}}", "after": "9h"}), "2026-01-05T08:00", "2026-03-29T07:00"),
        (
            json!({"until": "{{2026-03-31}}", "before": "3d", "local_time": "09:00"}),
            "2026-01-05T08:00",
            "2026-03-28T08:00",
        ),
        (json!({"until": "{{2026-07-01T22:30Z}}", "local_time": "09:00"}), "2026-01-05T08:00", "2026-07-02T07:00"),
        (
            json!({"until": "{{2026-07-03}}", "after": "1d", "local_time": "0 9 * * mon-fri"}),
            "2026-01-05T08:00",
            "2026-07-06T07:00",
        ),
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

/// Returns the local times, in Stockholm, at which a run sends if each wake is `lateness` minutes late.
fn send_times(steps: &[Value], start: UnixMs, lateness: &[u64]) -> Vec<String> {
    let workflow = workflow(steps);
    let zone: Zone = "Europe/Stockholm".parse().unwrap();
    let mut run = RunState::new(start);
    let mut now = start;
    let mut lateness = lateness.iter().cycle();
    let mut times = Vec::new();
    loop {
        match next_action(
            &workflow,
            &mut run,
            &RunFacts { zone: Some("Europe/Stockholm"), read_at: now, ..facts() },
            now,
        ) {
            NextAction::Send(_) => {
                // Accepting takes a moment.
                now = now.plus(Duration::from_millis(30));
                run.apply(ActionResult::Accepted, now);
                times.push(zone.to_local_time(now).unwrap().to_string().chars().skip(5).take(11).collect());
            }
            NextAction::Sleep { until } => now = until.plus(Duration::from_secs(60 * lateness.next().unwrap())),
            NextAction::Save => {}
            NextAction::End(RunEnd::Completed) => return times,
            other => panic!("{other:?}"),
        }
    }
}

/// Returns steps that send a message after each delay.
fn series(delays: &[Value]) -> Vec<Value> {
    let pair = |(index, delay): (usize, &Value)| {
        [json!({"name": format!("d{index}"), "delay": delay}), send(&format!("s{index}"))]
    };
    delays.iter().enumerate().flat_map(pair).collect()
}

#[test]
fn a_daily_series_loses_no_day_to_lateness_or_to_a_change_of_clocks() {
    let start = utc("2026-03-27T00:00");
    for time in ["09:00", "02:30"] {
        let first = json!({"local_time": time});
        for daily in [json!({"duration": "1d", "local_time": time}), first.clone()] {
            for lateness in [0, 59] {
                let steps = series(&[first.clone(), daily.clone(), daily.clone(), daily.clone()]);
                let days: Vec<String> =
                    send_times(&steps, start, &[lateness]).iter().map(|time| time.chars().take(5).collect()).collect();
                assert_eq!(days, ["03-27", "03-28", "03-29", "03-30"], "{daily}, {lateness} minutes late");
            }
        }
    }
}

#[test]
fn a_trigger_within_the_minute_of_a_local_time_loses_no_day() {
    let steps = [vec![send("welcome")], series(&[json!({"duration": "1d", "local_time": "09:00"})])].concat();
    let start = utc("2026-01-05T08:00").plus(Duration::from_secs(2));
    assert_eq!(send_times(&steps, start, &[0]), ["01-05T09:00", "01-06T09:00"]);
}

#[test]
fn plain_delays_wait_in_full_and_their_lateness_moves_no_later_day() {
    let delays =
        [json!({"local_time": "09:00"}), json!("10m"), json!("20m"), json!({"duration": "1d", "local_time": "09:30"})];
    assert_eq!(
        send_times(&series(&delays), utc("2026-01-05T00:00"), &[50, 50, 50, 0]),
        ["01-05T09:50", "01-05T10:50", "01-05T12:00", "01-06T09:30"]
    );
}

#[test]
fn after_a_long_outage_steps_keep_their_spacing() {
    let daily = json!({"duration": "1d", "local_time": "09:00"});
    let steps = series(&[json!({"local_time": "09:00"}), daily.clone(), daily]);
    assert_eq!(
        send_times(&steps, utc("2026-01-05T00:00"), &[3 * 24 * 60 + 240, 0, 0]),
        ["01-08T13:00", "01-10T09:00", "01-11T09:00"]
    );
}

#[test]
fn a_late_worker_does_not_make_a_reminder_past() {
    let reminder = json!({"until": "{{2026-01-05T09:20}}", "if_past": "skip"});
    let steps = [vec![json!({"name": "wait", "delay": {"local_time": "09:00"}})], series(&[reminder])].concat();
    assert_eq!(send_times(&steps, utc("2026-01-05T00:00"), &[50]), ["01-05T09:50"]);
    assert_eq!(send_times(&steps, utc("2026-01-05T00:00"), &[600]), [""; 0]);
}

#[test]
fn a_date_in_expires_at_lasts_to_its_end() {
    for (time, expected) in [("{{2026-03-29}}", "2026-03-29T22:00"), ("{{2026-03-29T00:00}}", "2026-03-28T23:00")] {
        let workflow = workflow(&[json!({"name": "mail", "send": {"template": "t", "expires_at": time}})]);
        let action = first_action(&workflow, &RunFacts { zone: Some("Europe/Stockholm"), ..facts() }, START);
        assert!(matches!(action, NextAction::Send(send) if send.expires_at == Some(utc(expected))), "{time}");
    }
}
