//! What happens to a live message for a channel without a provider.

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{MAIN, PASSWORD, delete, email, outcome, smtp_provider, start, start_mail_server, start_on};
use crate::events::{publish, source_config};
use crate::integrations::SMTP_CONFIG;
use crate::integrations::smtp::SmtpClient;
use crate::server::{KEY, LiveServer};

const TIMEOUT: Duration = Duration::from_secs(60);
const FALLBACK: &str = "/v1/settings/outbox/fallback";
/// Keeps the test's server from turning the fallback on.
const DEFAULT_FALLBACK: &str = "[outbox]\n";
/// Only the inbox has a provider.
const REFUSING: &str = "
[outbox]
fallback = false
beside_inbox = true
[channels.inbox]
providers = ['bell']
[providers.bell]
kind = 'inbox'
[classes.urgent]
guarantee = 'at_least_once'
escalation = { first = 'inbox', then = [{ after = '1h', unless = 'seen', channel = 'email' }] }
[classes.either]
guarantee = 'at_least_once'
channels = ['email', 'inbox']
";

/// Stores Ann, who has an email address, a phone number and an FCM device, and the template `note`.
fn prepare(server: &LiveServer) {
    server.put("/v1/recipients/ann", &json!({"email": "ann@example.com", "phone": "+46701234567"}));
    server.put("/v1/recipients/ann/devices/phone", &json!({"kind": "fcm", "token": "anns-phone"}));
    let meta = "description = 'A note'\nchannels = ['email', 'inbox', 'fcm']\nlocale = 'en'\n";
    let files =
        json!({"meta.toml": meta, "subject.txt": "Note", "text.txt": "Note", "push.json": r#"{"title": "Note"}"#});
    let (_, saved) = server.call_with_retries("PUT", "/v1/templates/note", None, Some(&json!({"files": files})));
    server.post("/v1/templates/note/publish", "publish", &json!({"version": saved["version"]}));
}

fn note(class: &str, members: Value) -> Value {
    let mut request = json!({"class": class, "template": "note"});
    request.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
    request
}

fn channels_of(server: &LiveServer, id: &str) -> Value {
    let notification = server.get(&format!("/v1/notifications/{id}"));
    notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["channel"].clone()).collect()
}

#[test]
fn every_way_of_sending_refuses_a_channel_without_a_provider() {
    let broker = RedisServer::start_default();
    let route = "[routes.r]\ntype = 'paid'\nclass = 'receipt'\ntemplate = 'welcome'\nto.recipient = 'ann'\n";
    let config = [REFUSING, SMTP_CONFIG, &source_config(&broker.url(), ""), route].concat();
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    prepare(&server);
    server.post("/v1/topics/news/subscribers", "add", &json!({"add": ["ann"]}));
    let ann = json!({"recipient": "ann"});
    let plain = note("receipt", json!({"to": ann}));
    let schedule = json!({"cron": "0 9 * * *", "time_zone": "UTC", "notification": plain});
    for (method, path, body) in [
        ("POST", "notifications", plain.clone()),
        ("POST", "notifications", note("receipt", json!({"to": ann, "channels": ["push", "email"], "partial": true}))),
        ("POST", "notifications", note("digest", json!({"to": ann}))),
        ("POST", "codes", json!({"recipient": "ann", "purpose": "login"})),
        ("POST", "topics/news/notifications", note("receipt", json!({}))),
        ("POST", "topics/news/notifications", note("receipt", json!({"channels": ["push"]}))),
        ("POST", "broadcasts", json!({"name": "news", "notification": note("receipt", json!({}))})),
        ("PUT", "schedules/daily", schedule),
    ] {
        let (status, problem) = server.call_with_retries(method, &format!("/v1/{path}"), Some("key"), Some(&body));
        assert_eq!((status, &problem["errors"][0]["code"]), (422, &json!("no_provider")), "{path} {body}: {problem}");
    }
    let batch = json!({"items": [note("receipt", json!({"to": ann, "key": "item"}))]});
    let (_, results) = server.call_with_retries("POST", "/v1/notifications/batch", Some("batch"), Some(&batch));
    assert!(results.to_string().contains("no_provider"), "{results}");
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    let reply = client.send_email(&["ann@example.com"], "X-Belfry-Key: mail\r\nSubject: Hi\r\n\r\nHi\r\n", "5");
    assert!(reply.contains("needs a provider for email"), "{reply}");
    publish(&broker.url(), [json!({"specversion": "1.0", "source": "/shop", "id": "1", "type": "paid", "data": {}})]);
    wait_until("the event is a dead letter", TIMEOUT, || {
        server.get("/v1/dead-letters").to_string().contains("needs a provider for email").then_some(())
    });
    assert_eq!(server.get("/v1/notifications")["data"], json!([]));

    let test_key = server.post("/v1/keys", "test", &json!({"environment": "test"}))["key"].take();
    let request = (Some("test"), Some(&email("ann@example.com")));
    assert_eq!(server.call_with_api_key(test_key.as_str().unwrap(), "POST", "/v1/notifications", request).0, 202);
}

#[test]
fn the_channel_is_skipped_if_another_can_be_used() {
    let server = start(REFUSING);
    prepare(&server);
    let ann = json!({"recipient": "ann"});
    let named = note("receipt", json!({"to": ann, "channels": ["email", "inbox"]}));
    for (key, request, skipped) in [
        ("named", named, json!({"email": "no_provider"})),
        ("next channel", note("either", json!({"to": ann})), json!({"email": "no_provider"})),
        ("escalation", note("urgent", json!({"to": ann})), json!({"email": "no_provider"})),
    ] {
        let receipt = server.post("/v1/notifications", &key.replace(' ', "-"), &request);
        assert_eq!(receipt["skipped_channels"], skipped, "{key}");
        assert_eq!(channels_of(&server, receipt["id"].as_str().unwrap()), json!(["inbox"]), "{key}");
    }

    let step = |name: &str, channels: Value| json!({"name": name, "send": {"template": "note", "channels": channels}});
    let steps = [step("mail", json!(["email"])), step("both", json!(["push", "inbox"]))];
    let definition = json!({"class": "receipt", "steps": steps});
    let (_, saved) = server.call_with_retries("PUT", "/v1/workflows/note", None, Some(&definition));
    for (index, channel) in ["email", "push"].into_iter().enumerate() {
        assert!(saved["warnings"][index].to_string().contains(&format!("no provider for {channel}")), "{saved}");
    }
    server.post("/v1/workflows/note/trigger", "run", &json!({"to": {"recipients": ["ann"]}}));
    let run = wait_until("the run completes", TIMEOUT, || {
        server.get("/v1/recipients/ann/runs")["data"].get(0).cloned().filter(|run| run["state"] == "completed")
    });
    assert_eq!([&run["steps"][0]["outcome"], &run["steps"][1]["outcome"]], ["no_provider", "accepted"]);
    let sent = server.get(&format!("/v1/notifications/{}", run["steps"][1]["notification"].as_str().unwrap()));
    assert_eq!(sent["workflow"]["skipped_channels"], json!({"push": "no_provider"}));
    assert_eq!(server.get("/v1/outbox")["messages"], json!([]));
}

#[test]
fn the_outbox_stands_in_only_until_the_first_real_provider() {
    let mut server = start(DEFAULT_FALLBACK);
    let sms = json!({"class": "security", "to": {"phone": "+46701234567"}, "content": {"sms": "Hi"}});
    let status_of = |server: &LiveServer, request: &Value| {
        server.call_with_retries("POST", "/v1/notifications", Some("new"), Some(request)).0
    };
    server.put("/v1/settings/providers/bell", &json!({"kind": "inbox"}));
    let early_id = server.send("early", &sms);
    assert_eq!(outcome(&server, &early_id), "accepted by outbox");

    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    assert_eq!(status_of(&server, &sms), 422);
    let both = json!({"class": "security", "channels": ["sms", "email"],
        "to": {"phone": "+46701234567", "email": "ann@example.com"}, "content": {"subject": "Hi", "text": "Hi", "sms": "Hi"}});
    let receipt = server.post("/v1/notifications", "both", &both);
    assert_eq!(receipt["skipped_channels"], json!({"sms": "no_provider"}));
    assert_eq!(outcome(&server, receipt["id"].as_str().unwrap()), "accepted by main");

    assert!(delete(&server, MAIN).0 < 300);
    assert_eq!(status_of(&server, &email("ann@example.com")), 422);
    server.restart(DEFAULT_FALLBACK);
    assert_eq!(status_of(&server, &email("ann@example.com")), 422);
    assert_eq!(server.send("early", &sms), early_id, "a retry of an accepted request is still a duplicate");

    server.put("/v1/settings/channels/sms", &json!({"providers": ["outbox"]}));
    assert_eq!(outcome(&server, &server.send("listed", &sms)), "accepted by outbox");
    let (status, problem) = server.call_with_retries("PUT", FALLBACK, None, Some(&json!({"value": "no"})));
    assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/value")), "{problem}");
    server.put(FALLBACK, &json!({"value": true}));
    assert_eq!(outcome(&server, &server.send("chosen", &email("ann@example.com"))), "accepted by outbox");
}

#[test]
fn the_outbox_never_stands_in_on_redis() {
    let redis = RedisServer::start_default();
    let server = start_on(&redis, DEFAULT_FALLBACK);
    let (status, problem) =
        server.call_with_retries("POST", "/v1/notifications", Some("k"), Some(&email("ann@example.com")));
    assert_eq!((status, &problem["errors"][0]["code"]), (422, &json!("no_provider")), "{problem}");
}

#[test]
fn slow_a_digest_whose_provider_has_gone_waits_for_the_next_one() {
    let config = "[outbox]\nfallback = false\n[classes.news]\nguarantee = 'at_least_once'\ndigest_window = '1s'\n";
    let provider = "[channels.email]\nproviders = ['mail']\n";
    let config = format!("{config}[providers.mail]\nkind = 'outbox'\n");
    let redis = RedisServer::start_default();
    let mut server = start_on(&redis, &format!("{config}{provider}"));
    prepare(&server);
    server.restart_with_roles(&format!("{config}{provider}"), "api");
    server.send("item", &note("news", json!({"to": {"recipient": "ann"}})));
    server.restart(&config);
    let digest = wait_until("the digest is stored", TIMEOUT, || {
        let page = server.get("/v1/notifications");
        Some(page["data"].get(1).and(page["data"][0]["id"].as_str())?.to_owned())
    });
    server.wait_for_deliveries(&digest, "the digest waits", |delivery| delivery["state"] == "deferred");
    assert_eq!(server.get("/v1/outbox")["messages"], json!([]));
}
