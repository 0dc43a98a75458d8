//! End-to-end tests of emails with attachments, whose contents are stored separately from the message.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::RenderedContent;
use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer as _};
use belfry_domain::ChannelKind;
use belfry_service::render::Templates;
use belfry_store_contract::failing::FailingStore;
use belfry_store_contract::fixture::intent;
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_sqlite::SqliteStore;
use belfry_templates::TemplateCatalog;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::server::LiveServer;

const SAMPLE_DATA: &str = include_str!("../../../templates/order_shipped/sample.json");

fn pdf_bytes() -> Vec<u8> {
    (0..30_000_u32).map(|index| (index * index % 251) as u8).collect()
}

fn start_app() -> (LiveServer, SmtpStub) {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let stub = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let config = format!(
        "[channels.email]\nproviders = [\"main\"]\n[providers.main]\nkind = \"smtp\"\nurl = \"{}\"\n\
         from = \"Shop <no-reply@example.com>\"\n",
        stub.url()
    );
    (LiveServer::start_persistent(runtime, &config, &[]), stub)
}

fn email_request(to: &str) -> Value {
    let attachment = |name: &str| json!({ "filename": name, "content_type": "application/pdf", "base64": STANDARD.encode(pdf_bytes()) });
    let content = json!({
        "subject": "Your order", "text": "It is on its way.", "cc": ["eve@example.com"],
        "attachments": [attachment("order.pdf"), attachment("copy.pdf")],
    });
    json!({ "class": "receipt", "to": { "email": to }, "content": content })
}

fn query_number(server: &LiveServer, sql: &str) -> i64 {
    let conn = rusqlite::Connection::open(server.dir.path().join("belfry.db")).unwrap();
    conn.query_row(sql, [], |row| row.get(0)).unwrap()
}

/// Returns the filename and decoded content of each PDF attachment in a received email.
fn parse_attachments(raw_email: &str) -> Vec<(String, Vec<u8>)> {
    let parts = raw_email.split("\r\n--").filter(|part| part.contains("application/pdf"));
    let parse_part = |part: &str| {
        let (head, body) = part.split_once("\r\n\r\n").unwrap();
        let name = head.split("filename=\"").nth(1).unwrap().split('"').next().unwrap();
        (name.to_owned(), STANDARD.decode(body.replace("\r\n", "")).unwrap())
    };
    parts.map(parse_part).collect()
}

#[test]
fn identical_attachments_are_stored_once_and_sent_with_every_email() {
    let (server, stub) = start_app();
    for (key, to) in [("one", "ann@example.com"), ("two", "bob@example.com")] {
        let notification = server.wait_until_terminal(&server.send(key, &email_request(to)));
        assert!(
            notification["deliveries"].as_array().unwrap().iter().all(|delivery| delivery["state"] == "accepted"),
            "{notification}"
        );
    }
    let emails = stub.messages();
    assert_eq!(emails.len(), 4);
    for email in emails {
        let expected = ["order.pdf", "copy.pdf"].map(|name| (name.to_owned(), pdf_bytes()));
        assert_eq!(parse_attachments(&email.text()), expected);
    }
    assert_eq!(query_number(&server, "SELECT count(*) FROM attachments"), 1);
    assert_eq!(query_number(&server, "SELECT sum(length(content)) FROM attachments"), 30_000);
    assert!(query_number(&server, "SELECT sum(length(body)) FROM inputs") < 3_000);
    // The same body under the same key is a duplicate. A different attachment is rejected as key reuse.
    assert_eq!(server.call("POST", "/v1/notifications", Some("one"), Some(&email_request("ann@example.com"))).0, 202);
    let mut conflicting_request = email_request("ann@example.com");
    conflicting_request["content"]["attachments"][1]["base64"] = STANDARD.encode([1; 2_000]).into();
    let (status, response) = server.call("POST", "/v1/notifications", Some("one"), Some(&conflicting_request));
    assert_eq!((status, response["code"].as_str()), (422, Some("key_reused")), "{response}");
    assert_eq!(query_number(&server, "SELECT count(*) FROM attachments"), 1);
}

/// A templated receipt with its bill attached: the sender, copies, headers and attachments come from the request.
#[test]
fn a_templated_email_includes_the_requests_headers_and_attachments() {
    let (server, stub) = start_app();
    let sample: Value = serde_json::from_str(SAMPLE_DATA).unwrap();
    let bill_attachment =
        json!({ "filename": "bill.pdf", "content_type": "application/pdf", "base64": STANDARD.encode(pdf_bytes()) });
    let content_overrides = json!({
        "from": "Billing <billing@example.com>", "reply_to": ["help@example.com"], "cc": ["eve@example.com"],
        "headers": { "X-Order": "42" }, "attachments": [bill_attachment],
    });
    let body = json!({ "class": "receipt", "to": { "email": "ann@example.com" }, "template": "order_shipped",
        "data": sample, "content": content_overrides });
    let notification = server.wait_until_terminal(&server.send("bill", &body));
    let slots: Vec<_> = notification["deliveries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|delivery| (&delivery["slot"], &delivery["state"]))
        .collect();
    assert_eq!(slots, [(&json!("to"), &json!("accepted")), (&json!("cc/0"), &json!("accepted"))]);
    let emails = stub.messages();
    assert_eq!(emails.len(), 2);
    for email in emails {
        let raw_email = email.text();
        for line in
            ["From: Billing <billing@example.com>", "Reply-To: help@example.com", "Cc: eve@example.com", "X-Order: 42"]
        {
            assert!(raw_email.contains(&format!("{line}\r\n")), "{line} in {raw_email}");
        }
        assert_eq!(parse_attachments(&raw_email), [("bill.pdf".to_owned(), pdf_bytes())]);
    }
    assert_eq!(query_number(&server, "SELECT count(*) FROM attachments"), 1);
}

#[test]
fn an_email_with_a_missing_attachment_is_not_sent() {
    let (server, stub) = start_app();
    let (status, response) = server.call("POST", "/v1/pauses", None, Some(&json!({ "what": "all" })));
    assert_eq!(status, 201, "{response}");
    let id = server.send("one", &email_request("ann@example.com"));
    let conn = rusqlite::Connection::open(server.dir.path().join("belfry.db")).unwrap();
    conn.execute_batch("PRAGMA busy_timeout = 2000; DELETE FROM attachments").unwrap();
    let pause_path = format!("/v1/pauses/{}", response["id"].as_str().unwrap());
    assert_eq!(server.call("DELETE", &pause_path, None, None).0, 204);
    let notification = server.wait_until_terminal(&id);
    for delivery in notification["deliveries"].as_array().unwrap() {
        assert_eq!(delivery["state"], "failed", "{notification}");
        assert!(delivery["reason"].as_str().unwrap().contains("the message could not be rendered"), "{notification}");
    }
    assert_eq!(stub.messages(), []);
}

/// When the store is unavailable the delivery waits, as it does when a pinned template version cannot be read.
#[tokio::test]
async fn an_unavailable_store_is_not_treated_as_a_missing_attachment() {
    let clock = ManualClock::new();
    let (store, failing_store) = (SqliteStore::in_memory(clock.clone()), FailingStore::new());
    failing_store.set_inner(store.clone());
    let harness = Harness::with_store(store.clone(), &clock);
    let mut new_notification = intent(&harness, "k");
    let attachment = AttachmentBlob::new(&Owner::from_notification(&new_notification.notification), pdf_bytes());
    let attachment_json = json!({ "filename": "order.pdf", "content_type": "application/pdf", "kept": attachment.id });
    let inline_content = json!({ "subject": "s", "text": "t", "sms": "t", "attachments": [attachment_json] });
    let to = json!({ "email": { "email": "ann@example.com" }, "phone": "+46700000000" });
    new_notification.inputs = json!({ "to": to, "source": { "inline": inline_content } }).to_string();
    new_notification.attachments = vec![attachment];
    let inputs = new_notification.inputs.clone();
    let mut email = new_notification.deliveries[0].clone();
    (email.channel, email.slot) = (ChannelKind::Email, "to".into());
    let sms = belfry_domain::Delivery { channel: ChannelKind::Sms, slot: "phone".into(), ..email.clone() };
    harness.create(new_notification).await;
    let (_catalog_tx, catalog_rx) = watch::channel(Arc::new(TemplateCatalog::built_in().unwrap()));
    let templates = Templates::new(catalog_rx, store, failing_store.clone());
    failing_store.fail_after(0);
    let rendered = templates.render(&email, &inputs).await;
    assert!(matches!(rendered, Err(MessageRenderError::Store(_))));
    // A message without attachments does not load any.
    assert!(templates.render(&sms, &inputs).await.is_ok());
    failing_store.stop_failing();
    let rendered = templates.render(&email, &inputs).await.ok().unwrap();
    let RenderedContent::Email(email) = rendered.message else { panic!("expected an email") };
    assert_eq!(email.attachments[0].base64, STANDARD.encode(pdf_bytes()));
}
