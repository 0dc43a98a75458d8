//! Tracked links and the open pixel, from the email to the record, the events and the funnel.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::dashboard::session::Session;
use crate::server::{LiveServer, on_two_nodes};

pub const TARGET: &str = "https://shop.example/sale?a=1&b=2";
const CONFIG: &str = "[classes.marketing]\ntrack = ['clicks', 'opens']\n";
const TIMEOUT: Duration = Duration::from_secs(60);

pub fn email(class: &str) -> Value {
    let html = format!("<a href=\"{}\">Go</a>", TARGET.replace('&', "&amp;"));
    let content = json!({"subject": "Sale", "text": TARGET, "html": html});
    json!({"class": class, "to": {"recipient": "ann", "email": "ann@example.com"}, "content": content})
}

pub fn delivery(server: &LiveServer, id: &str) -> Value {
    server.get(&format!("/v1/notifications/{id}"))["deliveries"][0].take()
}

/// Returns the status and the `Location`, which is not followed.
pub fn visit(server: &LiveServer, method: &str, path: &str) -> (u16, String) {
    visit_with(server, method, path, ("accept", "*/*"))
}

fn visit_with(server: &LiveServer, method: &str, path: &str, (name, value): (&str, &str)) -> (u16, String) {
    let client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build().unwrap();
    let request = client.request(method.parse().unwrap(), server.url() + path).header(name, value);
    let response = server.runtime.block_on(async { request.send().await }).unwrap();
    let location = response.headers().get("location").map_or("", |value| value.to_str().unwrap());
    (response.status().as_u16(), location.to_owned())
}

/// A sent email with the paths of its links, which are empty if it lacks them.
struct Sent {
    id: String,
    click: String,
    open: String,
    unsubscribe: String,
}

fn send(server: &LiveServer, key: &str, request: &Value) -> Sent {
    let id = server.send(key, request);
    server.wait_until_terminal(&id);
    let outbox = server.get("/v1/outbox");
    let message = outbox["messages"].as_array().unwrap().iter().find(|message| message["notification"] == id);
    let json = message.unwrap().to_string();
    let [click, open, unsubscribe] = [Some("click"), Some("open"), None].map(|action| {
        let mut paths = json.split(['"', '\\', '<', '>']).filter_map(|url| url.strip_prefix(&server.url()));
        paths.find(|path| path.split('/').nth(3) == action).unwrap_or_default().to_owned()
    });
    Sent { id, click, open, unsubscribe }
}

fn wait_for(server: &LiveServer, sent: &Sent, field: &str) -> Value {
    server.wait_for_deliveries(&sent.id, field, |delivery| delivery[field].is_string())["deliveries"][0].take()
}

#[test]
fn repeats_on_two_nodes_count_once_and_erasure_leaves_only_the_redirect() {
    on_two_nodes(CONFIG, |mut server, mut other| {
        let sent = send(&server, "a", &email("marketing"));
        let before = delivery(&server, &sent.id);
        assert_eq!(visit(&server, "HEAD", &sent.click), (302, TARGET.into()));
        assert_eq!(visit(&server, "HEAD", &sent.open).0, 200);
        for path in [
            sent.click.replace("/click", "AAAA/click"),
            sent.click.replace("/click", ""),
            sent.open.replace("/open", "/click"),
            format!("{}/click", sent.unsubscribe),
        ] {
            assert_eq!(visit(&server, "GET", &path), (404, String::new()));
        }
        assert_eq!(delivery(&server, &sent.id), before);

        let engage = |node: &LiveServer| {
            assert_eq!(visit(node, "GET", &format!("{}?url=https://other.example", sent.click)), (302, TARGET.into()));
            assert_eq!([visit(node, "GET", &sent.open).0, visit(node, "POST", &sent.unsubscribe).0], [200; 2]);
        };
        std::thread::scope(|scope| {
            scope.spawn(|| engage(&other));
            engage(&server);
        });
        let [.., engaged] = ["opened_at", "clicked_at", "unsubscribed_at"].map(|field| wait_for(&server, &sent, field));
        assert_eq!(engaged["timeline"], before["timeline"]);
        engage(&other);
        assert_eq!(delivery(&server, &sent.id), engaged);
        other.stop();
        server.restart(CONFIG);
        let totals = json!({"sent": 1, "delivered": 1, "read": 0, "opened": 1, "clicked": 1, "unsubscribed": 1,
            "emails": 1, "readable": 0});
        assert_eq!(server.get("/v1/engagement")["totals"], totals);

        let ann = json!({"recipient": "ann"});
        assert!(server.post("/v1/exports", "-", &ann).to_string().contains("clicked_at"));
        wait_until("Ann is erased", TIMEOUT, || (server.post("/v1/erasures", "-", &ann)["done"] == true).then_some(()));
        assert_eq!(visit(&server, "GET", &sent.click), (302, TARGET.into()));
        assert_eq!(server.get("/v1/notifications")["data"], json!([]));
    });
}

#[test]
fn a_category_overrides_its_class() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    for (name, category, expected) in [
        ("inherits", json!({"class": "marketing"}), [true, true]),
        ("off", json!({"class": "marketing", "track": []}), [false, false]),
        ("default", json!({"class": "receipt"}), [false, false]),
        ("on", json!({"class": "receipt", "track": ["clicks"]}), [true, false]),
    ] {
        server.put(&format!("/v1/categories/{name}"), &category);
        let mut request = email(category["class"].as_str().unwrap());
        request["category"] = name.into();
        let sent = send(&server, name, &request);
        assert_eq!([sent.click, sent.open].map(|path| !path.is_empty()), expected, "{name}");
    }
    let data: Value = serde_json::from_str(include_str!("../../templates/password_reset/sample.json")).unwrap();
    let reset =
        json!({"category": "on", "to": {"email": "ann@example.com"}, "template": "password_reset", "data": data});
    assert_eq!(send(&server, "reset", &reset).click, "");
    let alerts = json!({"class": "security", "track": ["clicks"]});
    assert_eq!(server.call("PUT", "/v1/categories/alerts", None, Some(&alerts)).1["errors"][0]["pointer"], "/track");
}

#[test]
fn a_request_that_declares_itself_automatic_is_redirected_but_is_no_click() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let sent = send(&server, "a", &email("marketing"));
    for header in [
        ("sec-purpose", "prefetch;prerender"),
        ("purpose", "prefetch"),
        ("x-purpose", "preview"),
        ("user-agent", "Slackbot-LinkExpanding 1.0"),
        ("user-agent", "Mozilla/5.0 (Windows NT 6.1; WOW64) SkypeUriPreview Preview/0.5"),
        ("user-agent", "Mozilla/5.0 (compatible; Google-Safety; +http://www.google.com/bot.html)"),
        ("user-agent", "Twitterbot/1.0"),
        ("user-agent", "WhatsApp/2.23 A"),
    ] {
        assert_eq!(visit_with(&server, "GET", &sent.click, header), (302, TARGET.into()));
    }
    // A click that was queued before this open would be stored by now.
    visit(&server, "GET", &sent.open);
    assert_eq!(wait_for(&server, &sent, "opened_at")["clicked_at"], Value::Null);
    let phone = "Mozilla/5.0 (Linux; Android 10; CUBOT X30) AppleWebKit/537.36 Chrome/120.0 Mobile Safari/537.36";
    visit_with(&server, "GET", &sent.click, ("user-agent", phone));
    wait_for(&server, &sent, "clicked_at");
}

#[test]
fn a_link_that_is_marked_for_another_sender_is_not_tracked_and_stays_whole_in_the_text() {
    let mut request = email("marketing");
    let html = format!("<table><tr><td>Sale</td><td><a ses:no-track href='{TARGET}'>Go</a></td></tr></table>");
    request["content"] = json!({"subject": "Sale", "html": html});
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    assert_eq!(send(&server, "a", &request).click, "");
    let outbox = server.get("/v1/outbox").to_string();
    assert!(outbox.contains(&format!("Sale Go <{TARGET}>")), "{outbox}");
}

#[test]
fn previews_and_the_dashboard_cannot_count_as_opens_or_clicks() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let data = json!({"action_url": TARGET});
    let request =
        json!({"class": "marketing", "to": {"email": "ann@example.com"}, "template": "welcome", "data": data});
    let sent = send(&server, "a", &request);
    assert!(!sent.click.is_empty() && !sent.open.is_empty());
    let session = Session::sign_in(&server);
    assert_eq!(session.get("choices")["unmeasured"], json!([]));
    let before = delivery(&server, &sent.id);
    let message = session.call("POST", &format!("messages/{}", before["id"].as_str().unwrap()), "default/live");
    let preview = server.post("/v1/templates/welcome/preview", "-", &json!({"data": data}));
    for shown in [message.to_string(), preview.to_string()] {
        assert!(shown.contains(TARGET) && !shown.contains("/click") && !shown.contains("/open"), "{shown}");
    }
    assert_eq!(delivery(&server, &sent.id), before);
}

#[test]
fn a_restore_returns_the_times_and_counts_to_the_backup_and_a_lost_click_can_count_again() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), CONFIG, &[]);
    let [store, backup] = ["belfry.db", "backup.db"].map(|name| server.dir.path().join(name));
    let counts = |server: &LiveServer| {
        let totals = server.get("/v1/engagement")["totals"].take();
        ["sent", "opened", "clicked", "unsubscribed"].map(|stage| totals[stage].as_u64().unwrap())
    };
    let sent = send(&server, "a", &email("marketing"));
    visit(&server, "GET", &sent.open);
    // This response does not wait for the engagement to be stored, so the shutdown must.
    visit(&server, "POST", &sent.unsubscribe);
    server.stop();
    std::fs::copy(&store, &backup).unwrap();

    server.restart(CONFIG);
    let backed_up = delivery(&server, &sent.id);
    visit(&server, "GET", &sent.click);
    wait_for(&server, &sent, "clicked_at");
    server.stop();
    std::fs::copy(&backup, &store).unwrap();
    server.restart_after_restore(CONFIG);
    assert_eq!(delivery(&server, &sent.id), backed_up);
    assert_eq!(counts(&server), [1, 1, 0, 1]);

    visit(&server, "GET", &sent.open);
    assert_eq!(visit(&server, "GET", &sent.click), (302, TARGET.into()));
    server.restart(CONFIG);
    assert_eq!(counts(&server), [1; 4]);
}

#[test]
fn slow_a_click_during_an_outage_of_the_history_store_redirects_and_is_recorded_later() {
    let mut postgres = PostgresServer::start();
    let config = format!("{CONFIG}[history]\nurl = '{}'\nmove_after = '0s'", postgres.url());
    let server = LiveServer::start_persistent(Runtime::new().unwrap(), &config, &[]);
    let sent = send(&server, "a", &email("marketing"));
    wait_until("the record has moved", TIMEOUT, || server.metrics().find("belfry_history_moved_records_total 1"));
    postgres.stop();
    assert_eq!(visit(&server, "GET", &sent.click), (302, TARGET.into()));
    postgres.restart();
    wait_until("the click is counted", TIMEOUT, || {
        (server.get("/v1/engagement")["totals"]["clicked"] == 1).then_some(())
    });
    wait_for(&server, &sent, "clicked_at");
}

#[test]
fn only_sinks_that_subscribe_get_opens_and_clicks() {
    let redis = RedisServer::start_default();
    for store in [None, Some(redis.store_config())] {
        let runtime = Runtime::new().unwrap();
        let stubs = [(); 2].map(|()| HttpStub::start(&runtime));
        let mut config = CONFIG.to_owned();
        for (n, events) in ["'opened', 'clicked'", "'delivery', 'seen'"].into_iter().enumerate() {
            config += &format!(
                "[transports.t{n}]\nurl = '{}'\ncredentials_file = '{{dir}}/key'\n\
                 [sinks.s{n}]\ntransport = 't{n}'\nevents = [{events}]\n",
                stubs[n].url
            );
        }
        let server = LiveServer::start_with(runtime, store.as_deref(), &config, |dir| {
            std::fs::write(dir.path().join("key"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        });
        let sent = send(&server, "a", &email("marketing"));
        for path in [&sent.open, &sent.open, &sent.click] {
            visit(&server, "GET", path);
        }
        for (stub, expected) in stubs.iter().zip([["opened", "clicked"], ["queued", "accepted"]]) {
            let mut types = BTreeMap::new();
            while types.len() < 2 {
                let request = stub.next_request();
                types.insert(request.json()["id"].to_string(), request.json()["type"].take());
                request.respond(200, &json!({}));
            }
            assert_eq!(Vec::from_iter(types.into_values()), expected.map(|name| format!("belfry.delivery.{name}")));
        }
        wait_until("nothing else waits", TIMEOUT, || {
            (server.get("/readyz?verbose=1").to_string().matches(": lag 0").count() == 2).then_some(())
        });
    }
}

#[test]
fn slow_a_broadcast_with_more_than_a_page_of_results_has_whole_totals() {
    const ROW_COUNT: usize = 2_200;
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    let notification = json!({"class": "marketing", "channels": ["email"], "content": {"subject": "Hi", "text": "Hi"}});
    let broadcast = server.post("/v1/broadcasts", "k", &json!({"name": "Sale", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    let rows = (0..ROW_COUNT).map(|number| json!({"to": {"email": format!("user{number}@example.com")}}));
    server.put(&format!("{path}/audience"), &rows.collect());
    server.post("/v1/suppressions", "k", &json!({"channel": "email", "address": "user7@example.com"}));
    server.post(&format!("{path}/start"), "k", &json!({}));
    let results = wait_until("the totals have every row but one", Duration::from_secs(120), || {
        Some(server.get(&format!("{path}/results"))).filter(|results| results["totals"]["sent"] == ROW_COUNT - 1)
    });
    let next_page = server.get(&format!("{path}/results?cursor={}", results["next_cursor"].as_str().unwrap()));
    assert_eq!(next_page["totals"], Value::Null);
}
