//! A second scenario, for what needs store format 0.3: a workspace with its preferences, inbox and Slack connection,
//! tracked links, and waiting runs. With [`Store::History`], the runs and the inbox are in Postgres.

use std::fs;

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use serde_json::{Value, json};

use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::json::{differences, stable_part};
use crate::program::copy_directory;
use crate::replay::{READ, SEND};
use crate::wait::wait_for;

const DIRECTORY: &str = "workspace";
const LINK_TARGET: &str = "https://shop.example/sale";
const SLACK_TOKEN: &str = "xoxb-fake-token";
const EVENTS: &str = "POST /v1/workflows/onboarding/events";
const TRIGGER: &str = "POST /v1/workflows/onboarding/trigger";
/// Ann clicks and activates after the upgrade, Bob activates before it and clicks after it, and Cy does neither.
const PEOPLE: [&str; 3] = ["ann", "bob", "cy"];
const RESOURCE_PATHS: &str = "brands/north brands/north/connections/slack categories/mentions recipients/ann \
    recipients/ann/destinations preferences/dee preferences/dee?brand=north inbox/ann?brand=north inbox/ann/counts \
    recipients/ann/runs recipients/bob/runs recipients/cy/runs workflows/onboarding workflows/onboarding/versions \
    workflows/onboarding/draft";

/// Completes the configuration, and returns the mock of Slack that it names.
fn configure(installation: &mut Installation) -> ApiStub {
    let body = json!({"ok": true, "team": "North", "team_id": "T1", "channel": "C1", "ts": "1.1", "messages": []});
    let slack = ApiStub::start([ApiReply::json(200, &body).with_header("x-oauth-scopes", "chat:write")]);
    let provider = format!("kind = 'slack_app'\nurl = '{}'\nclient_id = '1'\nclient_secret_file = 'slack'", slack.url);
    installation.append_config(&format!("[channels.chat]\nproviders = ['slack']\n[providers.slack]\n{provider}"));
    fs::write(installation.path("slack"), "secret").unwrap();
    installation.has_records_in_postgres = installation.store == Store::History;
    slack
}

/// Sends in the workspace, and waits for `state`.
fn send(api: &Api, key: &str, recipient: &str, channel: &str, state: &str) {
    let mut request = json!({"category": "mentions", "brand": "north", "to": {"recipient": recipient},
        "channels": [channel], "collapse": channel, "content": {"subject": key, "text": key}});
    if channel == "inbox" {
        request["content"] = json!({"push": {"title": key}});
        // From format 0.4, a shared collapse key would replace the earlier message.
        request["collapse"] = key.into();
    }
    let response = api.with_idempotency_key(key).call("POST /v1/notifications", request);
    api.wait_for_value(&format!("/v1/notifications/{}", expect_str(&response["id"])), "/state", state);
}

fn trigger_request() -> Value {
    json!({"to": {"recipients": PEOPLE}, "brand": "north"})
}

fn activation(name: &str) -> Value {
    json!({"event": "activated", "recipient": name, "data": {"plan": format!("plan of {name}")}})
}

fn define_workflow(api: &Api) {
    let files = json!({"meta.toml": "description = 'An offer'\nchannels = ['email']\nlocale = 'en'\n",
        "subject.txt": "Sale", "text.txt": "Sale", "html.html": format!("<a href=\"{LINK_TARGET}\">Go</a>")});
    let saved = api.call("PUT /v1/templates/offer", json!({"files": files}));
    api.call("POST /v1/templates/offer/publish", json!({"version": saved["version"]}));
    api.publish_template("thanks", "Thanks for the {{ belfry.steps.activation.data.plan }}");
    api.publish_template("reminder", "Reminder");
    let mail = |name: &str| json!({"name": name, "send": {"template": name, "channels": ["email"]}});
    let definition = json!({"category": "mentions", "steps": [
        mail("offer"),
        {"name": "click", "wait_for": {"condition": "steps.offer.clicked", "timeout": "2h"}},
        {"name": "next", "branch": [
            {"if": "steps.click.matched", "steps": [
                {"name": "activation", "wait_for": {"event": "activated", "timeout": "3d"}},
                mail("thanks"),
            ]},
            {"steps": [mail("reminder")]},
        ]},
    ]});
    api.call("PUT /v1/workflows/onboarding", definition);
    let draft = json!({"category": "mentions", "steps": [mail("offer")]});
    api.call("PUT /v1/workflows/onboarding/draft", json!({"definition": draft}));
}

/// Returns the paths of the notification and of the tracked links of the person's first email.
fn wait_for_offer(api: &Api, name: &str) -> Value {
    let message = api.wait_for_messages(&format!("{name}@example.com"), 1).remove(0);
    let notification = format!("/v1/notifications/{}", expect_str(&message["notification"]));
    let link = |suffix: &str| {
        let html = expect_str(&message["message"]["html"]);
        let mut paths = html.split('"').filter_map(|url| url.strip_prefix("https://notify.example.com"));
        paths.find(|path| path.ends_with(suffix)).unwrap().to_owned()
    };
    json!({"notification": notification, "click": link("/click"), "open": link("/open")})
}

fn visit(api: &Api, offer: &Value, link: &str) {
    let response = api.request(&format!("GET {}", expect_str(&offer[link]))).send().unwrap();
    if link == "click" {
        assert_eq!(response.headers()["location"], LINK_TARGET);
    }
    wait_for(&format!("the {link} to be recorded"), || {
        let notification = api.get(expect_str(&offer["notification"]));
        notification["deliveries"][0][format!("{link}ed_at")].as_str().map(drop).ok_or_else(String::new)
    });
}

/// Fills an empty store, stops the server and returns the manifest.
fn fill(installation: &mut Installation) -> Value {
    let api = installation.start("2026-01-15T12:00:00Z");
    let category = json!({"class": "marketing", "titles": {"en": "Mentions"}, "track": ["clicks", "opens"]});
    api.call("PUT /v1/categories/mentions", category);
    api.call(
        "PUT /v1/brands/north",
        json!({"name": "North", "workspace": true, "defaults": {"every": {"sms": false}}}),
    );
    api.call("PUT /v1/brands/north/connections/slack", json!({"token": SLACK_TOKEN}));
    for name in PEOPLE.into_iter().chain(["dee"]) {
        api.call(&format!("PUT /v1/recipients/{name}"), json!({"name": name, "email": format!("{name}@example.com")}));
    }
    api.call("PUT /v1/recipients/ann/destinations/team", json!({"brand": "north", "chat": "slack:C1"}));
    api.call("PUT /v1/preferences/dee?brand=north", json!({"categories": {"mentions": {"email": false}}}));
    send(&api, "post", "ann", "chat", "accepted");
    send(&api, "bell", "ann", "inbox", "accepted");
    define_workflow(&api);
    api.with_idempotency_key("start").call(TRIGGER, trigger_request());
    let manifest: Value = PEOPLE.into_iter().map(|name| (name, wait_for_offer(&api, name))).collect();
    visit(&api, &manifest["bob"], "open");
    assert_eq!(api.with_idempotency_key("bob").call(EVENTS, activation("bob"))["triggers"], 1);
    for name in PEOPLE {
        api.wait_for_value(&format!("/v1/recipients/{name}/runs"), "/data/0/state", "waiting");
    }
    installation.stop();
    manifest
}

fn read(api: &Api, manifest: &Value) -> Value {
    let mut results: Value = RESOURCE_PATHS.split(' ').map(|path| (path, api.get(&format!("/v1/{path}")))).collect();
    results["opened offer"] = api.get(expect_str(&manifest["bob"]["notification"]));
    results
}

fn assert_run_ends_with(api: &Api, name: &str, text: &str) {
    api.wait_for_value(&format!("/v1/recipients/{name}/runs"), "/data/0/state", "completed");
    let messages = api.wait_for_message_contents(&format!("{name}@example.com"), 2);
    assert!(messages.to_string().contains(text), "{messages}");
}

/// Uses everything that [`fill`] stored.
fn assert_works(installation: &mut Installation, api: Api, slack: &ApiStub, manifest: &Value) {
    assert_eq!(api.with_idempotency_key("start").exchange(TRIGGER, &trigger_request())["replayed"], true);
    assert_eq!(api.with_idempotency_key("bob").exchange(EVENTS, &activation("bob"))["replayed"], true);
    send(&api, "opted-out", "dee", "email", "suppressed");

    // This has the collapse key of the stored post, and so edits it.
    send(&api, "edit", "ann", "chat", "accepted");
    let request = slack.requests().pop().unwrap();
    assert_eq!(request.request_line, "POST /api/chat.update");
    assert_eq!(request.header("authorization").unwrap(), format!("Bearer {SLACK_TOKEN}"));
    send(&api, "second-bell", "ann", "inbox", "accepted");
    assert_eq!(api.get("/v1/inbox/ann/counts")["unread"], 2);

    visit(&api, &manifest["ann"], "open");
    api.with_idempotency_key("ann").call(EVENTS, activation("ann"));
    for name in ["ann", "bob"] {
        visit(&api, &manifest[name], "click");
        assert_run_ends_with(&api, name, &format!("plan of {name}"));
    }
    installation.stop();
    assert_run_ends_with(&installation.start(SEND.start_times[0]), "cy", "Reminder");
}

pub fn record(release: &Fixture) {
    let fixture = release.part(DIRECTORY);
    copy_directory(&release.inputs(), &fixture.inputs());
    for store in Store::ALL {
        let mut installation = Installation::new(store, &fixture.inputs());
        let _slack = configure(&mut installation);
        let manifest = fill(&mut installation);
        fixture.write_store(&installation);
        fixture.write_json(store, "manifest", &manifest);
        fixture.write_json(store, "read", &read_stable_part(&mut installation, &manifest));
    }
}

fn read_stable_part(installation: &mut Installation, manifest: &Value) -> Value {
    let [first, second] = READ.start_times.map(|time| {
        let results = read(&installation.start(time), manifest);
        installation.stop();
        results
    });
    stable_part(&first, &second)
}

pub fn replay(release: &Fixture, store: Store) {
    let fixture = release.part(DIRECTORY);
    let mut installation = fixture.open(store);
    let slack = configure(&mut installation);
    let manifest = fixture.read_json(store, "manifest");
    let api = installation.start(READ.start_times[0]);
    assert_eq!(differences("", &fixture.read_json(store, "read"), &read(&api, &manifest)), [""; 0]);
    assert_works(&mut installation, api, &slack, &manifest);
}
