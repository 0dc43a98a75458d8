//! Every way of asking "did it arrive?" gives the same answer. Each case sends Bob one required message by a broadcast and
//! one by a trigger.

use std::time::Duration;

use belfry_test_support::wait::wait_with_progress;
use serde_json::{Value, json};

use super::scenarios::start_broadcast;
use super::{Installation, REAL_EMAIL, TIMEOUT, send_step};

const BOB: &str = "bob@example.com";
const DIGEST: &str = "[classes.receipt]\ndigest_window = '1h'\n";
const ONE_ATTEMPT: &str = "[classes.receipt]\nretry.max_attempts = 1\n";
const EXPIRY: &str = "[classes.receipt]\nexpiry = '1h'\n";

struct Case {
    config: &'static str,
    channel: &'static str,
    email: &'static str,
    before: fn(&Installation),
    /// Runs once both messages exist.
    after: fn(&Installation),
}

const PLAIN: Case = Case { config: "", channel: "email", email: BOB, before: |_| {}, after: |_| {} };
/// No worker claims from a paused channel, so the expiry scan ends these messages.
const IN_PAUSED_LANE: Case = Case { config: HELD_RELAY, before: pause_channel, after: wait_two_hours, ..PLAIN };
/// These are claimed at their expiry.
const IN_PAUSED_CLASS: Case = Case { config: EXPIRY, before: pause_class, after: wait_two_hours, ..PLAIN };
const HELD_RELAY: &str = "[channels.email]\nproviders = ['relay']\n[classes.receipt]\nexpiry = '1h'\n";

macro_rules! cases {
    ($($name:ident: $case:expr => $ending:literal;)+) => {$(
        #[test]
        fn $name() {
            check(&$case, $ending);
        }
    )+};
}

cases! {
    sent:                Case { config: REAL_EMAIL, ..PLAIN } => "reached";
    chosen_outbox:       PLAIN => "reached";
    outbox_fallback:     Case { config: REAL_EMAIL, channel: "sms", ..PLAIN } => "missed no_provider";
    sent_digest:         Case { config: DIGEST, after: wait_two_hours, ..PLAIN } => "reached";
    refused_digest:      Case { config: DIGEST, email: "bob+sim-permanent@example.com", after: wait_two_hours, ..PLAIN } => "missed refused";
    refused:             Case { email: "bob+sim-permanent@example.com", ..PLAIN } => "missed refused";
    bounced:             Case { email: "bob+sim-bounced@example.com", ..PLAIN } => "missed bad_address";
    suppressed:          Case { before: |site| site.block(BOB), ..PLAIN } => "missed suppressed";
    capped:              Case { config: CAP, before: fill_cap, ..PLAIN } => "missed capped";
    parked:              Case { config: ONE_ATTEMPT, email: "bob+sim-temporary@example.com", ..PLAIN } => "missed parked";
    may_have_arrived:    Case { config: ONE_ATTEMPT, email: "bob+sim-unknown@example.com", ..PLAIN } => "unknown";
    waiting:             Case { after: |_| {}, ..IN_PAUSED_LANE } => "pending";
    cancelled:           Case { after: cancel_all, ..IN_PAUSED_LANE } => "not_wanted";
    expired_in_lane:     IN_PAUSED_LANE => "missed expired";
    expired_at_claim:    IN_PAUSED_CLASS => "missed expired";
    blocked_in_lane:     Case { after: block_and_wait, ..IN_PAUSED_LANE } => "not_wanted";
    blocked_at_claim:    Case { after: block_and_wait, ..IN_PAUSED_CLASS } => "not_wanted";
    expired_push:        Case { channel: "fcm", ..IN_PAUSED_CLASS } => "missed expired";
    logged_out:          Case { channel: "fcm", after: log_out_and_wait, ..IN_PAUSED_CLASS } => "missed no_device";
}

const CAP: &str =
    "[caps.one]\nper = 'recipient'\nlimit = 1\nwindow = '1h'\non_limit = 'suppress'\n[classes.receipt]\ncaps = ['one']";

fn fill_cap(site: &Installation) {
    site.wait_for(&site.send(json!({"to": {"recipient": "bob"}, "channels": ["email"]})), "/state", "accepted");
}

fn pause_channel(site: &Installation) {
    site.post("/v1/pauses", &json!({"what": "channel", "name": "email", "forced": true}));
}

fn pause_class(site: &Installation) {
    site.post("/v1/pauses", &json!({"what": "class", "name": "receipt"}));
}

/// A jump of the clock during a claim would end its lease, and so make its outcome unknown.
fn wait_two_hours(site: &Installation) {
    let is_lane_paused = site.server.get("/v1/pauses")["data"][0]["what"] == "channel";
    for message in site.server.get("/v1/notifications")["data"].as_array().unwrap().iter().filter(|_| !is_lane_paused) {
        let path = format!("/v1/notifications/{}", message["id"].as_str().unwrap());
        wait_with_progress("no claim is due", TIMEOUT, || {
            let state = site.server.get(&path)["state"].clone();
            if state == "queued" || state == "sending" { Err(state) } else { Ok(()) }
        });
    }
    site.clock.advance(Duration::from_secs(2 * 3_600));
}

fn block_and_wait(site: &Installation) {
    site.server.put("/v1/recipients/bob/block", &json!({"reason": "The account was closed."}));
    wait_two_hours(site);
}

fn log_out_and_wait(site: &Installation) {
    assert!(site.server.call("DELETE", "/v1/recipients/bob/devices/phone", None, None).0 < 300);
    wait_two_hours(site);
}

fn cancel_all(site: &Installation) {
    for message in site.server.get("/v1/notifications")["data"].as_array().unwrap() {
        site.post(&format!("/v1/notifications/{}/cancel", message["id"].as_str().unwrap()), &json!({}));
    }
}

fn check(case: &Case, ending: &str) {
    let site = Installation::with_clock(case.config);
    site.server.put("/v1/recipients/bob", &json!({"email": case.email, "phone": "+12025550199"}));
    site.server.put("/v1/recipients/bob/devices/phone", &json!({"kind": "fcm", "token": "a".repeat(140)}));
    site.define("receipt", &[send_step(&[case.channel])]);
    (case.before)(&site);
    let notification = json!({"class": "receipt", "template": "welcome", "channels": [case.channel]});
    let broadcast = start_broadcast(&site, json!({"notification": notification}), &json!([{"recipient": "bob"}]));
    site.wait_for(&broadcast, "/state", "done");
    let trigger = site.trigger(json!({"to": {"recipients": ["bob"]}}));
    site.wait_for(&trigger, "/state", "done");
    (case.after)(&site);

    let (kind, cause) = ending.split_once(' ').unzip();
    let counted = cause.map(|cause| format!("2 {cause}")).unwrap_or_default();
    let expected = json!({
        "status": counted,
        "metric": counted,
        "broadcast show": [kind.unwrap_or(ending)],
        "find --missed": vec![usize::from(cause.is_some()); 2],
        "--not-reached": ending,
    });
    let [broadcast, trigger] = [&broadcast, &trigger].map(|path| path.rsplit('/').next().unwrap());
    wait_with_progress(&format!("the answers are {expected}"), TIMEOUT, || {
        let found = answers(&site, broadcast, trigger);
        if found == expected { Ok(()) } else { Err(found) }
    });
    let explanation = site.run(&format!("explain {trigger}"));
    assert_eq!(explanation.contains("People who were missed: 1."), cause.is_some(), "{explanation}");
}

fn answers(site: &Installation, broadcast: &str, trigger: &str) -> Value {
    let run = |command: &str| site.run(&format!("{command} --output json")).parse::<Value>().unwrap();
    let results = run(&format!("broadcast show {broadcast}"))["results"].take();
    let kinds = [
        ("sent", "reached"),
        ("waiting", "pending"),
        ("missed", "missed"),
        ("unknown", "unknown"),
        ("not_wanted", "not_wanted"),
    ];
    let unreached = run(&format!("workflows runs {trigger} --not-reached"))["data"][0]["unreached"].clone();
    let words = [Some(unreached["kind"].as_str().unwrap_or("reached")), unreached["cause"].as_str()];
    let found_counts = [&format!("--group {broadcast}"), "--workflow w"].map(|filter| {
        let found = run(&format!("find --missed {filter}"));
        // A missed digest is listed beside its items.
        found["data"].as_array().unwrap().iter().filter(|message| message.get("gathered").is_none()).count()
    });
    site.server.runtime.block_on(site.server.app().admin.flush_all_outcomes());
    json!({
        "status": super::describe_groups(&run("status")["missed"]),
        "metric": site.missed_in_metric(),
        "broadcast show": Vec::from_iter(kinds.iter().filter(|(field, _)| results[field] == 1).map(|(_, kind)| kind)),
        "find --missed": found_counts,
        "--not-reached": Vec::from_iter(words.into_iter().flatten()).join(" "),
    })
}
