//! End-to-end tests of the suppressions that bounces create, and of the suppression check before each call.

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Builder;

use crate::server::LiveServer;

struct SmtpApp {
    server: LiveServer,
    stub: SmtpStub,
}

/// Returns the server configuration. It ends with the retry section, so that tests can append keys to it.
fn smtp_config(stub: &SmtpStub, from: &str) -> String {
    format!(
        "[channels.email]\nproviders = [\"main\"]\n[providers.main]\nkind = \"smtp\"\nurl = \"{}\"\nfrom = \"{from}\"\n\
         [classes.receipt.retry]\nbase = \"50ms\"\ncap = \"100ms\"\n",
        stub.url()
    )
}

impl SmtpApp {
    fn new(script: SmtpScript) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let stub = runtime.block_on(SmtpStub::start(script));
        let config = smtp_config(&stub, "Shop <no-reply@example.com>");
        Self { server: LiveServer::start_persistent(runtime, &config, &[]), stub }
    }

    fn config(&self, from: &str) -> String {
        smtp_config(&self.stub, from)
    }

    fn send_and_wait(&self, key: &str, body: &Value) -> Value {
        self.server.wait_until_terminal(&self.server.send(key, body))
    }

    fn suppressions(&self) -> Vec<Value> {
        self.server.get("/v1/suppressions")["data"].as_array().unwrap().clone()
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let (status, response) = self.server.call("POST", path, None, Some(body));
        assert!(status < 300, "{path}: {response}");
        response
    }
}

fn email_request(to: &str) -> Value {
    json!({"class": "receipt", "to": {"email": to}, "content": {"subject": "Your order", "text": "It is on its way."}})
}

fn delivery_states(notification: &Value) -> Vec<(&str, &str)> {
    let deliveries = notification["deliveries"].as_array().unwrap();
    deliveries
        .iter()
        .map(|delivery| (delivery["address"].as_str().unwrap(), delivery["state"].as_str().unwrap()))
        .collect()
}

#[test]
fn only_the_address_that_bounces_is_suppressed() {
    let no_such_user = SmtpAction::Reply("550 5.1.1 no such user".into());
    let app = SmtpApp::new(SmtpScript::default().when_contains(SmtpStage::Rcpt, "bob@", no_such_user));
    let mut body = email_request("ann@example.com");
    body["content"]["cc"] = json!(["bob@example.com", "eve@example.com"]);
    let first_notification = app.send_and_wait("first", &body);
    let (ann, bob, eve) = ("a…@example.com", "b…@example.com", "e…@example.com");
    assert_eq!(
        delivery_states(&first_notification),
        [(ann, "accepted"), (bob, "bounced"), (eve, "accepted")],
        "{first_notification}"
    );
    let suppressions = app.suppressions();
    let suppression = &suppressions[0];
    assert_eq!(
        (suppressions.len(), &suppression["address"], &suppression["kind"]),
        (1, &json!(bob), &json!("hard_bounce"))
    );
    assert_eq!(suppression["origin"], first_notification["deliveries"][1]["id"]);
    // Only the SMTP status codes are stored, because the text of the server's reply may contain an address.
    assert_eq!(suppression["note"], "550 5.1.1");
    let emails_before = app.stub.messages().len();
    let second_notification = app.send_and_wait("second", &body);
    assert_eq!(delivery_states(&second_notification), [(ann, "accepted"), (bob, "suppressed"), (eve, "accepted")]);
    let reason = second_notification["deliveries"][1]["reason"].as_str().unwrap();
    assert!(reason.starts_with("Suppressed: an earlier message to this address bounced (since 20"), "{reason}");
    assert_eq!(app.stub.messages().len(), emails_before + 2);
    // An operator lifts the suppression.
    let path = format!("/v1/suppressions/{}", suppression["id"].as_str().unwrap());
    assert_eq!(app.server.call("DELETE", &path, None, None).0, 204);
    app.stub.set_script(SmtpScript::default());
    assert_eq!(delivery_states(&app.send_and_wait("third", &email_request("bob@example.com"))), [(bob, "accepted")]);
    assert_eq!(app.suppressions(), Vec::<Value>::new());
}

#[test]
fn a_suppression_survives_a_crash_after_the_bounce_or_an_outage_before_it() {
    for state in ["bounced", "sending"] {
        let no_such_user = SmtpAction::Reply("550 5.1.1 no such user".into());
        let app = SmtpApp::new(SmtpScript::default().always(SmtpStage::Rcpt, no_such_user));
        let fail_writes = format!(
            "CREATE TRIGGER fault BEFORE INSERT ON suppressions WHEN (SELECT state FROM deliveries) = '{state}'
             BEGIN SELECT RAISE(ABORT, 'unavailable'); END"
        );
        let database = rusqlite::Connection::open(app.server.dir.path().join("belfry.db")).unwrap();
        database.execute_batch(&fail_writes).unwrap();
        app.send_and_wait("k", &email_request("bob@example.com"));
        wait_until("the address is suppressed", belfry_test_support::smtp_stub::TIMEOUT, || app.suppressions().pop());
    }
}

/// A misconfigured relay replies "no such user" for every address. Suppressing them all would stop those users from
/// receiving login codes.
#[test]
fn a_server_that_rejects_every_recipient_suppresses_nobody() {
    let app =
        SmtpApp::new(SmtpScript::default().always(SmtpStage::Rcpt, SmtpAction::Reply("550 5.1.1 no such user".into())));
    for index in 0..8 {
        let notification = app.send_and_wait(&format!("k{index}"), &email_request(&format!("{index}@example.com")));
        assert_eq!(notification["deliveries"][0]["state"], "bounced", "{notification}");
    }
    wait_until(
        "the suppressions created before the misconfiguration was detected are removed",
        belfry_test_support::smtp_stub::TIMEOUT,
        || Some(()).filter(|()| app.suppressions().is_empty()),
    );
    app.stub.set_script(SmtpScript::default());
    assert_eq!(
        delivery_states(&app.send_and_wait("again", &email_request("0@example.com"))),
        [("0…@example.com", "accepted")]
    );
}

/// Suppressions are checked again before each call, even for a notification that was accepted earlier.
#[test]
fn a_delivery_suppressed_while_waiting_is_not_retried() {
    let temporary_failure = SmtpAction::Reply("450 4.2.0 try later".into());
    let app = SmtpApp::new(SmtpScript::default().always(SmtpStage::Rcpt, temporary_failure));
    let id = app.server.send("k", &email_request("ann@example.com"));
    app.server
        .wait_for_deliveries(&id, "the first attempt is made", |delivery| delivery["attempts"].as_u64() > Some(0));
    app.post("/v1/suppressions", &json!({"channel": "email", "address": "ann@example.com", "note": "asked by phone"}));
    let notification = app.server.wait_until_terminal(&id);
    assert_eq!(delivery_states(&notification), [("a…@example.com", "suppressed")], "{notification}");
    let reason = notification["deliveries"][0]["reason"].as_str().unwrap();
    assert!(reason.starts_with("Suppressed: the address was suppressed manually (since 20"), "{reason}");
    assert_eq!(app.stub.messages().len(), 0);
}

/// A rejection caused by Belfry's credentials, a full mailbox or a policy does not prove that the address is invalid.
#[test]
fn other_rejections_create_no_suppressions() {
    let script = SmtpScript::default().when_contains(
        SmtpStage::Rcpt,
        "ann@",
        SmtpAction::Reply("552 5.2.2 mailbox full".into()),
    );
    let script = script.when_contains(SmtpStage::Rcpt, "bob@", SmtpAction::Reply("550 5.7.1 not wanted here".into()));
    let script =
        script.when_contains(SmtpStage::Rcpt, "eve@", SmtpAction::Reply("550 administrative prohibition".into()));
    let app = SmtpApp::new(script);
    let eve_notification = app.send_and_wait("e", &email_request("eve@example.com"));
    assert_eq!(delivery_states(&eve_notification), [("e…@example.com", "failed")]);
    let expected_reason =
        "Permanently rejected: the mail server rejected the recipient without stating that the mailbox does not exist.";
    assert_eq!(eve_notification["deliveries"][0]["reason"], expected_reason);
    app.server.wait_for_deliveries(
        &app.server.send("a", &email_request("ann@example.com")),
        "the first attempt is made",
        |delivery| delivery["attempts"].as_u64() > Some(0),
    );
    app.server.wait_for_deliveries(
        &app.server.send("b", &email_request("bob@example.com")),
        "the first attempt is made",
        |delivery| delivery["attempts"].as_u64() > Some(0),
    );
    // The next delivery is claimed only after those outcomes were stored.
    let joe_notification = app.send_and_wait("c", &email_request("joe@example.com"));
    assert_eq!(delivery_states(&joe_notification), [("j…@example.com", "accepted")]);
    assert_eq!(app.suppressions(), Vec::<Value>::new());
}

/// The recipient may already have the first copy, and a resend would have a different Message-ID and sender, so the
/// delivery is parked instead.
#[test]
fn a_resend_after_an_unknown_outcome_is_parked_if_the_sender_has_changed() {
    let app = SmtpApp::new(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
    let config_with_sender = |from: &str| {
        app.config(from)
            + "max_attempts = 1000\n[classes.receipt]\nguarantee = \"at_least_once\"\nresend_limit = 1000\n"
    };
    app.server.reload(&config_with_sender("no-reply@example.com"));
    let id = app.server.send("k", &email_request("ann@example.com"));
    app.server.wait_for_deliveries(&id, "the delivery is retried", |delivery| delivery["attempts"].as_u64() > Some(1));
    app.server.reload(&config_with_sender("no-reply@other.example"));
    let notification = app.server.wait_until_terminal(&id);
    assert_eq!(delivery_states(&notification), [("a…@example.com", "parked")], "{notification}");
    let reason = notification["deliveries"][0]["reason"].as_str().unwrap();
    assert!(reason.starts_with("A retry would have had different content from the first attempt"), "{reason}");
    let senders: Vec<String> = app.stub.messages().into_iter().map(|email| email.from).collect();
    assert!(senders.len() > 1 && senders.iter().all(|from| from == "no-reply@example.com"), "{senders:?}");
}

#[test]
fn an_address_that_microsoft_365_does_not_find_is_suppressed_for_a_day() {
    let refusal = SmtpAction::Reply("550 5.4.1 Recipient address rejected: Access denied.".into());
    let app = SmtpApp::new(SmtpScript::default().when_contains(SmtpStage::Rcpt, "bob@", refusal));
    let notification = app.send_and_wait("first", &email_request("bob@example.com"));
    assert_eq!(delivery_states(&notification), [("b…@example.com", "bounced")]);
    let entry =
        wait_until("the address is suppressed", belfry_test_support::smtp_stub::TIMEOUT, || app.suppressions().pop());
    let seconds = |name: &str| entry[name].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_second();
    assert_eq!(seconds("until") - seconds("since"), 24 * 3600);
}
