//! The `Belfry-Warning` header: each mistake raises its code, and the corrected request raises none.

use belfry_request::warnings::WarningCode;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

fn start(config: &str) -> LiveServer {
    LiveServer::start(Runtime::new().unwrap(), config, &[])
}

#[test]
fn the_manual_lists_exactly_the_warning_codes() {
    let manual = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/api.md")).unwrap();
    let section = manual.split("\n## ").find(|section| section.starts_with("Warnings")).unwrap();
    let listed = Vec::from_iter(section.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()));
    assert_eq!(listed, Vec::from_iter(WarningCode::ALL.iter().map(|code| code.name())));
}

#[test]
fn a_suppressed_required_message_warns_unless_it_has_another_channel() {
    let server = start(
        "[classes.receipt.escalation]\nfirst = 'email'\nthen = [{ after = '1h', unless = 'accepted', channel = 'sms' }]\n\
         [integrations.targets.ops]\nclass = 'security'\nto = ['mailto:fay@example.com']",
    );
    let post = |path, body| server.warning_codes("POST", path, &body);
    let bounce = json!({"channel": "email", "address": "fay@example.com", "kind": "hard_bounce"});
    assert_eq!(post("/v1/suppressions", bounce), "");
    let to = json!({"email": "fay@example.com", "phone": "+46701234567"});
    let content = json!({"subject": "Hi", "text": "Hi", "sms": "Hi"});
    for (class, expected) in [("security", "required_suppressed"), ("receipt", ""), ("transactional", "")] {
        assert_eq!(
            post("/v1/notifications", json!({"class": class, "to": to, "content": content})),
            expected,
            "{class}"
        );
    }
    let copied = json!({"subject": "Hi", "text": "Hi", "cc": ["bob@example.com"]});
    let items = ["a", "b"].map(|key| json!({"key": key, "class": "security", "to": to, "content": copied}));
    assert_eq!(post("/v1/notifications/batch", json!({"items": items})), "required_suppressed");
    assert_eq!(post("/notify/ops", json!({"body": "Hi"})), "required_suppressed");
    let code = |channels| json!({"recipient": "fay", "purpose": "login", "to": to, "channels": channels});
    assert_eq!(post("/v1/codes", code(json!(["email"]))), "required_suppressed");
    assert_eq!(post("/v1/codes", code(json!(null))), "");
}

#[test]
fn inline_content_with_a_placeholder_warns() {
    let server = start("");
    for (text, expected) in [("Hi {{ belfry.recipient.name }}", "content_not_rendered"), ("Hi", "")] {
        let mut body = json!({"class": "transactional", "content": {"subject": "Hi", "text": text}});
        assert_eq!(server.warning_codes("POST", "/v1/topics/doc/notifications", &body), expected);
        body["to"] = json!({"email": "ann@example.com"});
        assert_eq!(server.warning_codes("POST", "/v1/notifications", &body), expected);
    }
}

#[test]
fn an_omitted_field_that_removes_an_opt_in_or_a_brand_warns() {
    let server = start("");
    server.put("/v1/brands/acme", &json!({"name": "Acme", "workspace": true}));
    let opt_in = json!({"class": "transactional", "defaults": {"all": false}});
    let tracked = json!({"class": "transactional", "track": ["clicks"]});
    let branded = json!({"brand": "acme"});
    for (path, stored, new, expected) in [
        ("/v1/categories/a", &opt_in, &tracked, "opt_in_removed"),
        ("/v1/categories/b", &opt_in, &json!({"class": "transactional", "defaults": {}}), ""),
        ("/v1/categories/c", &tracked, &tracked, ""),
        ("/v1/topics/a", &branded, &json!({"title": "Budget"}), "topic_brand_removed"),
        ("/v1/topics/b", &branded, &json!({"title": "Budget", "brand": null}), ""),
        ("/v1/topics/c", &json!({"title": "Plan"}), &json!({"title": "Budget"}), ""),
    ] {
        assert_eq!(server.warning_codes("PUT", path, stored), "", "{path}");
        assert_eq!(server.warning_codes("PUT", path, new), expected, "{path}");
    }
}

#[test]
fn a_schedule_warns_if_some_months_lack_its_day() {
    let server = start("");
    let notification =
        json!({"class": "transactional", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}});
    for (cron, expected) in [("0 9 31 * *", "day_missing_from_months"), ("0 9 L * *", "")] {
        let schedule = json!({"cron": cron, "time_zone": "UTC", "notification": notification});
        assert_eq!(server.warning_codes("PUT", "/v1/schedules/invoice", &schedule), expected, "{cron}");
    }
}

#[test]
fn an_audience_that_cannot_pass_the_rate_limit_in_time_warns() {
    // The pause keeps the provider from being called.
    let server = start(
        "[channels.email]\nproviders = ['slow']\n[classes.receipt]\nexpiry = '3h'\n[providers.slow]\nkind = 'smtp'\n\
         url = 'smtp://127.0.0.1:1'\nfrom = 'shop@example.com'\nrate_limit = { rate = 1, per = '1h', burst = 1 }",
    );
    let post = |path: &str, body| server.warning_codes("POST", path, &body);
    post("/v1/pauses", json!({"what": "all", "forced": true}));
    let people = ["a", "b", "c", "d", "e"];
    let in_90_minutes = (jiff::Timestamp::now() + jiff::SignedDuration::from_mins(90)).to_string();
    let notice = json!({"class": "receipt", "template": "welcome"});
    let urgent_notice = json!({"class": "receipt", "template": "welcome", "expires_at": in_90_minutes});
    let step = json!({"name": "mail", "send": {"channels": ["email"], "template": "welcome"}});
    server.put("/v1/workflows/w", &json!({"class": "receipt", "steps": [step]}));
    // The limit allows four messages in the class's three hours, and two in 90 minutes.
    for (count, expected) in [(4, ""), (5, "rate_limit_too_low")] {
        let people = &people[..count];
        post("/v1/topics/school/subscribers", json!({"add": people}));
        assert_eq!(post("/v1/topics/school/notifications", notice.clone()), expected);
        assert_eq!(post("/v1/topics/school/notifications", urgent_notice.clone()), "rate_limit_too_low");
        assert_eq!(post("/v1/workflows/w/trigger", json!({"to": {"recipients": people}})), expected);
        let item = |id| json!({"key": format!("{count}{id}"), "class": "receipt", "template": "welcome", "to": {"email": format!("{id}@example.com")}});
        assert_eq!(
            post("/v1/notifications/batch", json!({"items": Vec::from_iter(people.iter().map(item))})),
            expected
        );
    }
}

#[test]
fn a_block_is_named_in_warnings_and_costs_nobody_else_their_row() {
    let server = start("");
    server.put("/v1/recipients/bob", &json!({"email": "home@example.com"}));
    server.put("/v1/recipients/bob/block", &json!({"reason": "The customer has died."}));
    let mut notification = json!({"class": "receipt", "channels": ["email"], "template": "welcome"});
    for (key, file, expected) in [
        ("ids", "id,email\nbob,home@example.com\n", "id_is_not_recipient address_of_blocked_recipient"),
        ("recipients", "recipient,email\nbob,home@example.com\nwidow,home@example.com\n", ""),
    ] {
        let broadcast = server.post("/v1/broadcasts", key, &json!({"name": key, "notification": notification}));
        let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
        let upload = server.request("PUT", &format!("{path}/audience?duplicate_rows=skip"));
        server.runtime.block_on(async { upload.header("content-type", "text/csv").body(file).send().await.unwrap() });
        assert_eq!(server.get(&path)["rows"], file.lines().count() - 1);
        assert_eq!(server.warning_codes("POST", &format!("{path}/preview"), &json!({})), expected);
    }
    notification["to"] = json!({"recipient": "bob"});
    assert!(server.warnings("POST", "/v1/notifications", &notification)[0].contains("its recipient is blocked"));
}

/// Creates a broadcast with these rows, and returns the path of its preview.
fn preview_path(server: &LiveServer, key: &str, notification: &Value, rows: &Value) -> String {
    let broadcast = server.post("/v1/broadcasts", key, &json!({"name": "n", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    server.put(&format!("{path}/audience"), rows);
    format!("{path}/preview")
}

#[test]
fn a_preview_warns_of_what_its_messages_would_cost_or_risk() {
    let server = start("[http]\npublic_url = 'https://notify.example.com'\n[classes.receipt]\ntrack = ['clicks']");
    let row = |name: &str| json!({"to": {"email": format!("{name}@example.com"), "phone": "+46701740601"}, "id": name});
    let link = |text: &str| format!("<a href=\"https://shop.example/a\">{text}</a>");
    let filler = "x".repeat(80);
    for (key, channel, body, expected, segments) in [
        ("plain", "email", link("Shop"), "", None),
        ("long", "email", link(&"x".repeat(460)).repeat(200), "email_clipped", None),
        ("url", "email", link("https://shop.example"), "tracked_url", None),
        ("gsm", "sms", format!("It's {filler}"), "", Some(2)),
        ("quote", "sms", format!("It’s {filler}"), "sms_character", Some(4)),
    ] {
        let content = if channel == "sms" { json!({"sms": body}) } else { json!({"subject": "Hi", "html": body}) };
        let notification = json!({"class": "receipt", "channels": [channel], "content": content});
        let path = preview_path(&server, key, &notification, &json!([row("ann"), row("bob")]));
        assert_eq!(server.warning_codes("POST", &path, &json!({})), expected, "{key}");
        assert_eq!(server.post(&path, key, &json!({}))["sms_segments"].as_u64(), segments, "{key}");
    }
}

#[test]
fn a_template_that_a_person_needs_warns_in_a_class_that_they_can_turn_off() {
    let server = start("");
    let data = json!({"reset_url": "https://shop.example/r", "valid_until": "noon"});
    for (class, template, expected) in [
        ("transactional", "password_reset", "optional_class"),
        ("security", "password_reset", ""),
        ("transactional", "welcome", ""),
    ] {
        let body = json!({"class": class, "template": template, "data": data, "to": {"email": "ann@example.com"}});
        assert_eq!(server.warning_codes("POST", "/v1/notifications", &body), expected, "{class} {template}");
    }
}

#[test]
fn a_trigger_warns_if_it_would_lose_track_of_its_people() {
    let server = start("");
    let mail = json!({"name": "mail", "send": {"channels": ["email"], "template": "welcome"}});
    let wait = json!({"name": "wait", "delay": {"until": "{{ data.at }}"}});
    server.put("/v1/workflows/remind", &json!({"class": "transactional", "steps": [wait, mail]}));
    server.put("/v1/workflows/nudge", &json!({"class": "transactional", "exit_on": ["done"], "steps": [mail]}));
    server.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
    server.post("/v1/topics/flight/subscribers", "k", &json!({"add": ["ann"]}));
    let at = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(5);
    let topic = json!({"topics": ["flight"]});
    let inline = |field: &str, address: &str| json!({"to": {"recipients": [{"id": "ann", field: address}]}});
    for (workflow, body, expected) in [
        ("remind", json!({"to": topic, "data": {"at": at}}), "topic_read_early"),
        ("remind", json!({"to": {"recipients": ["ann"]}, "data": {"at": at}}), ""),
        ("nudge", json!({"to": topic, "start_at": at, "cancel_key": "a"}), ""),
        ("nudge", json!({"to": topic, "cancel_key": "a", "replace": true}), "replace_forgets_exits"),
        ("nudge", inline("email", "Ann@example.com"), ""),
        ("nudge", inline("phone", "+46701740601"), ""),
        ("nudge", inline("email", "travel-agent@example.com"), "address_changed"),
        ("nudge", inline("phone", "+46701740602"), "address_changed"),
    ] {
        assert_eq!(
            server.warning_codes("POST", &format!("/v1/workflows/{workflow}/trigger"), &body),
            expected,
            "{body}"
        );
    }
    let schedule =
        json!({"cron": "0 9 * * *", "time_zone": "UTC", "workflow": "nudge", "trigger": {"to": topic, "start_at": at}});
    let (status, problem) = server.call("PUT", "/v1/schedules/daily", None, Some(&schedule));
    assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/trigger/start_at")));
}
