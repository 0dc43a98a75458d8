//! A miss is about a person, and what cannot be classified counts as required.

use std::time::Duration;

use belfry_core::observe::incidents::IncidentKind;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_for_count, wait_until};
use serde_json::json;
use tokio::runtime::Runtime;

use super::reach::expect_people;
use super::{Installation, TIMEOUT, receipt, send_step, with};
use crate::events::{publish, source_config};
use crate::server::LiveServer;

const REFUSED: &str = "ann+sim-permanent@example.com";
const PHONE: &str = "+12025550199";

#[test]
fn a_failure_counts_only_if_no_other_channel_reaches_the_person_and_then_once() {
    let site = Installation::new("[channels.inbox]\nproviders = ['box']\n[providers.box]\nkind = 'inbox'\n");
    let dead_device = json!([{"kind": "fcm", "token": format!("sim-gone-{}", "a".repeat(140))}]);
    let content = json!({"subject": "Hi", "text": "Hi", "sms": "Hi", "push": {"title": "Hi"}});
    for (other_channel, missed) in [("sms", ""), ("fcm", "1 refused"), ("inbox", "2 refused")] {
        let to = json!({"recipient": "ann", "email": REFUSED, "phone": PHONE, "devices": dead_device});
        let request = json!({"class": "receipt", "to": to, "channels": ["email", other_channel], "content": content});
        site.server.wait_until_terminal(&site.server.send(other_channel, &request));
        site.expect_reported(missed, if missed.is_empty() { "" } else { "required_missed refused" });
    }
}

#[test]
fn a_code_that_arrives_on_its_next_channel_is_not_missed() {
    let site = Installation::new("");
    let request = json!({"recipient": "ann", "purpose": "login", "channels": ["email", "sms"],
        "to": {"email": REFUSED, "phone": PHONE}});
    let code = site.post("/v1/codes", &request);
    let sent = site.server.wait_until_terminal(code["notification"]["id"].as_str().unwrap());
    assert_eq!([&sent["deliveries"][0]["state"], &sent["deliveries"][1]["state"]], ["failed", "accepted"]);
    site.expect_reported("", "");
}

#[test]
fn a_refused_step_counts_only_if_its_fallback_reaches_nobody() {
    let site = Installation::new("");
    let wait = json!({"name": "wait", "wait_for": {"condition": "steps.email.failed", "timeout": "5m"}});
    let sms = with(send_step(&["sms"]), json!({"if": "steps.email.failed"}));
    site.define("receipt", &[send_step(&["email"]), wait, sms]);
    let to = |person| json!({"to": {"recipients": [person]}, "data": {"title": "News"}});
    let trigger = site.trigger(to(json!({"id": "bob", "email": REFUSED, "phone": PHONE})));
    expect_people(&site, &trigger, true, &["bob"]);
    site.trigger(to(json!({"id": "cy", "email": REFUSED})));
    site.expect_reported("1 refused", "required_missed refused");
}

#[test]
fn an_incident_fires_again_once_it_has_grown_tenfold() {
    let site = Installation::new("");
    let refuse = |count| (0..count).for_each(|_| drop(site.send(json!({"to": {"email": REFUSED}}))));
    refuse(1);
    site.expect_reported("1 refused", "required_missed refused");
    refuse(8);
    site.expect_reported("9 refused", "required_missed refused");
    refuse(1);
    site.expect_reported("10 refused", "required_missed refused");
    wait_for_count("alerts", TIMEOUT, 2, || site.relay.messages().len());
    assert!(site.relay.messages()[1].text().contains("has grown to 10 messages"));
}

#[test]
fn an_event_and_a_schedule_for_a_deleted_workflow_are_missed() {
    let broker = RedisServer::start_default();
    let route = "[routes.paid]\ntype = 'paid'\nworkflow = 'w'\nto.recipients = '/data/who'\n";
    let site = Installation::with_clock(&(source_config(&broker.url(), "max_deliver = 1") + route));
    site.define("receipt", &[send_step(&["email"])]);
    let trigger = json!({"to": {"recipients": ["ann"]}, "data": {"title": "News"}});
    let schedule = json!({"cron": "* * * * *", "time_zone": "UTC", "workflow": "w", "trigger": trigger,
        "missed": {"policy": "catch_up", "most": 1}});
    site.post("/v1/pauses", &json!({"what": "channel", "name": "email"}));
    site.server.put("/v1/schedules/s", &schedule);
    assert_eq!(site.server.call("DELETE", "/v1/workflows/w", None, None).0, 204);
    let event = json!({"specversion": "1.0", "source": "/bank", "id": "1", "type": "paid", "data": {"who": ["ann"]}});
    publish(&broker.url(), [event]);
    for cause in ["event_rejected", "schedule_rejected"] {
        wait_until(&format!("{cause} alerts"), TIMEOUT, || {
            site.clock.advance(Duration::from_millis(500));
            site.alerts().contains(&format!("required_missed {cause}")).then_some(())
        });
        assert!(site.server.metrics().contains(&format!(",cause=\"{cause}\"}} 1")));
    }
}

#[test]
fn a_message_whose_provider_was_removed_raises_an_incident() {
    let provider = "[channels.email]\nproviders = ['main']\n\
        [providers.main]\nkind = 'smtp'\nurl = 'smtp://127.0.0.1:1'\nfrom = 'shop@example.com'\n";
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), provider, &[]);
    let pause = server.post("/v1/pauses", "-", &json!({"what": "channel", "name": "email", "forced": true}));
    server.send("1", &receipt(json!({"to": {"email": "ann@example.com"}})));
    server.restart("[outbox]\nfallback = false\n");
    server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    let incident = wait_until("the incident opens", TIMEOUT, || {
        server.app().recorder.local_incidents().into_iter().find(|incident| incident.kind == IncidentKind::LaneStuck)
    });
    assert!(incident.summary.contains("main are waiting, because it is not configured"), "{incident:?}");
}
