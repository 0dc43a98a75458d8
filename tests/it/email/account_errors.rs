//! SMTP refusals that are about the account or the sender, and not about the message.

use std::time::{Duration, Instant};

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;
use crate::sms::expect_final_state;

const TIMEOUT: Duration = Duration::from_secs(60);
const UNRECOGNISED_REPLY: &str = "554 5.7.0 Plan closed";

/// A server whose email provider `main` follows a script, optionally with a healthy `backup`.
struct RelayFixture {
    server: LiveServer,
    main: SmtpStub,
    backup: SmtpStub,
    config: String,
}

impl RelayFixture {
    fn start(script: SmtpScript, providers: &[&str]) -> Self {
        let runtime = Runtime::new().unwrap();
        let [main, backup] = [script, SmtpScript::default()].map(|script| runtime.block_on(SmtpStub::start(script)));
        let provider_config = |name: &str, stub: &SmtpStub| {
            let url = stub.url();
            format!("[providers.{name}]\nkind = 'smtp'\nurl = '{url}'\nfrom = 'shop@example.com'\nconnections = 4\n")
        };
        let config = format!(
            "[channels.email]\nproviders = {providers:?}\n{}{}[classes.receipt.retry]\nbase = '50ms'\ncap = '100ms'\n",
            provider_config("main", &main),
            provider_config("backup", &backup)
        );
        Self { server: LiveServer::start(runtime, &config, &[]), main, backup, config }
    }

    fn send(&self, class: &str, recipient: &str, from: Option<&str>) -> String {
        let mut content = json!({"subject": "Hello", "text": "Hello"});
        from.into_iter().for_each(|from| content["from"] = json!(from));
        let to = json!({"email": format!("{recipient}@example.com")});
        self.server.send(recipient, &json!({"class": class, "to": to, "content": content}))
    }

    fn send_receipt_emails(&self, count: usize) -> Vec<String> {
        (0..count).map(|index| self.send("receipt", &format!("user{index}"), None)).collect()
    }

    /// Returns the details of the readiness checks with this name.
    fn readiness_details(&self, name: &str) -> Vec<String> {
        let readiness = self.server.get("/readyz?verbose");
        let matching_checks = readiness["checks"].as_array().unwrap().iter().filter(|check| check["name"] == name);
        matching_checks.map(|check| check["detail"].as_str().unwrap().to_owned()).collect()
    }

    fn wait_for_readiness_check(&self, name: &str) -> String {
        wait_until("the readiness check appears", TIMEOUT, || self.readiness_details(name).pop())
    }

    fn count_in_final_state(&self, ids: &[String], state: &str) -> usize {
        ids.iter().filter(|id| self.server.wait_until_terminal(id)["deliveries"][0]["state"] == state).count()
    }

    /// Makes `main` accept everything, and reloads as an operator would.
    fn fix_main_relay(&self) {
        self.main.set_script(SmtpScript::default());
        self.server.reload(&self.config);
    }
}

fn refusing_script(stage: SmtpStage, reply: &str) -> SmtpScript {
    SmtpScript::default().always(stage, SmtpAction::Reply(reply.into()))
}

#[test]
fn a_healthy_second_provider_gets_every_email() {
    for (stage, reply, cause) in [
        (SmtpStage::Data, "550 5.4.5 Daily user sending limit exceeded", "(quota_exceeded)"),
        (
            SmtpStage::Dot,
            "554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException",
            "(quota_exceeded)",
        ),
        (SmtpStage::Dot, "554 Access denied", "(sender_refused)"),
        (SmtpStage::Dot, "554 Message rejected: Email address is not verified.", "(sender_refused)"),
    ] {
        let relays = RelayFixture::start(refusing_script(stage, reply), &["main", "backup"]);
        assert_eq!(relays.count_in_final_state(&relays.send_receipt_emails(20), "accepted"), 20, "{reply}");
        assert_eq!(relays.backup.messages().len(), 20, "{reply}");
        let check = relays.wait_for_readiness_check("circuit");
        assert!(check.starts_with("main: ") && check.ends_with(cause), "{check}");
        assert!(relays.server.metrics().contains("belfry_circuit_open{provider=\"main\"} 1"), "{reply}");
    }
}

#[test]
fn adding_another_provider_leaves_the_circuit_open() {
    let relays = RelayFixture::start(refusing_script(SmtpStage::Data, "550 5.4.5 Daily limit"), &["main"]);
    relays.send_receipt_emails(5);
    let check = relays.wait_for_readiness_check("circuit");
    let spare = json!({"kind": "smtp", "url": "smtp://127.0.0.1:1", "from": "shop@example.com"});
    relays.server.put("/v1/settings/providers/spare", &spare);
    assert_eq!(relays.readiness_details("circuit"), [check]);
    assert!(relays.server.metrics().contains("belfry_circuit_open{provider=\"main\"} 1"));
}

#[test]
fn slow_without_a_second_provider_emails_wait_for_the_quota() {
    let relays = RelayFixture::start(refusing_script(SmtpStage::Data, "550 5.4.5 Daily limit"), &["main"]);
    let ids = relays.send_receipt_emails(10);
    relays.wait_for_readiness_check("circuit");
    // No reload: the circuit's trial call finds that the quota has been reset.
    relays.main.set_script(SmtpScript::default());
    assert_eq!((relays.count_in_final_state(&ids, "accepted"), relays.main.messages().len()), (10, 10));
    assert_eq!(relays.readiness_details("circuit"), [""; 0]);
}

#[test]
fn a_node_stays_ready_when_every_provider_has_a_quota_or_credential_error() {
    for (reply, cause) in
        [("550 5.4.5 Daily limit", "(quota_exceeded)"), ("530 5.7.0 Authentication required", "(credential_refused)")]
    {
        let relays = RelayFixture::start(refusing_script(SmtpStage::Mail, reply), &["main", "backup"]);
        relays.backup.set_script(refusing_script(SmtpStage::Mail, reply));
        relays.send("receipt", "ann", None);
        let checks = wait_until("both circuits are open", TIMEOUT, || {
            Some(relays.readiness_details("circuit")).filter(|checks| checks.len() == 2)
        });
        assert!(checks.iter().all(|check| check.ends_with(cause)), "{checks:?}");
        assert_eq!(relays.server.call("GET", "/readyz", None, None), (200, json!({"ready": true})));
        relays.send("receipt", "bob", None);
    }
}

#[test]
fn throttling_bounds_the_transmissions() {
    for reply in ["454 Throttling failure: Maximum sending rate exceeded.", "432 4.3.2 Too many connections"] {
        let (relays, started_at) =
            (RelayFixture::start(refusing_script(SmtpStage::Dot, reply), &["main"]), Instant::now());
        let ids = relays.send_receipt_emails(100);
        assert!(relays.wait_for_readiness_check("circuit").ends_with("(rate_limited)"));
        // Each of the four connections had one call in flight when the circuit opened; after that, one trial call is
        // made per backoff delay. A slower machine only raises this bound.
        let transmission_count = relays.main.messages().len() as u64;
        assert!(transmission_count <= 4 + started_at.elapsed().as_secs(), "{transmission_count}: {reply}");
        assert_eq!(relays.server.get(&format!("/v1/notifications/{}", ids[0]))["deliveries"][0]["attempts"], 0);
    }
}

#[test]
fn a_refused_sender_holds_only_its_own_emails() {
    let refusal = SmtpAction::Reply("554 Message rejected: Email address is not verified.".into());
    let relays = RelayFixture::start(SmtpScript::default().always(SmtpStage::Dot, refusal), &["main"]);
    let held_id = relays.send("code", "ann", Some("news@tenant.example"));
    let check = relays.wait_for_readiness_check("sender");
    assert!(!check.contains("tenant.example"), "{check}");
    assert_eq!(relays.readiness_details("circuit"), [""; 0]);
    let metrics = relays.server.metrics();
    assert!(!metrics.contains("belfry_circuit_open{provider=\"main\"} 1") && !metrics.contains("tenant.example"));

    // From here on, only that sender is refused.
    let refusal = SmtpAction::Reply("553 5.7.1 Sender address rejected".into());
    relays.main.set_script(SmtpScript::default().when_contains(SmtpStage::Mail, "tenant.example", refusal));
    let code_notification = expect_final_state(&relays.server, &relays.send("code", "bob", None), "accepted");
    assert!(!code_notification.to_string().contains("deferred"), "{code_notification}");
    relays.fix_main_relay();
    expect_final_state(&relays.server, &held_id, "accepted");
    assert_eq!(relays.readiness_details("sender"), [""; 0]);
}

#[test]
fn a_streak_of_unrecognised_refusals_fails_over_and_leaves_dead_letters() {
    let relays = RelayFixture::start(refusing_script(SmtpStage::Data, UNRECOGNISED_REPLY), &["main", "backup"]);
    let ids = relays.send_receipt_emails(30);
    assert_eq!(["failed", "accepted"].map(|state| relays.count_in_final_state(&ids, state)), [9, 21]);
    assert_eq!(relays.backup.messages().len(), 21);
    assert!(relays.wait_for_readiness_check("circuit").contains("same unrecognised refusal"));
    assert_eq!(relays.server.get("/v1/dead-letters")["data"].as_array().map(Vec::len), Some(9));
    assert!(
        relays.server.metrics().contains("belfry_setup_refusals_total{provider=\"main\",why=\"account_refused\"} 1")
    );
}

#[test]
fn slow_circuit_trial_calls_during_a_refusal_streak_fail_no_more_emails() {
    let relays = RelayFixture::start(refusing_script(SmtpStage::Data, UNRECOGNISED_REPLY), &["main"]);
    let ids = relays.send_receipt_emails(14);
    let has_failed_or_deferred = |delivery: &Value| delivery["state"] == "failed" || delivery["state"] == "deferred";
    ids.iter()
        .for_each(|id| drop(relays.server.wait_for_deliveries(id, "the email fails or waits", has_failed_or_deferred)));
    let calls_before = relays.main.command_count("DATA");
    wait_until("a trial is made", TIMEOUT, || (relays.main.command_count("DATA") > calls_before).then_some(()));
    relays.main.set_script(SmtpScript::default());
    assert_eq!(["failed", "accepted"].map(|state| relays.count_in_final_state(&ids, state)), [9, 5]);
    assert_eq!(relays.readiness_details("circuit"), [""; 0]);
}

#[test]
fn a_mailing_to_refused_recipients_does_not_delay_a_login_code() {
    let refusal = SmtpAction::Reply(UNRECOGNISED_REPLY.into());
    let relays = RelayFixture::start(SmtpScript::default().when_contains(SmtpStage::Rcpt, "<user", refusal), &["main"]);
    let ids = relays.send_receipt_emails(12);
    relays.wait_for_readiness_check("circuit");
    let code_notification = expect_final_state(&relays.server, &relays.send("code", "ann", None), "accepted");
    assert!(!code_notification.to_string().contains("deferred"), "{code_notification}");
    // The successful email shows that the account works, so the remaining refused emails fail as usual.
    assert_eq!(relays.count_in_final_state(&ids, "failed"), 12);
}

#[test]
fn recognised_bad_recipients_open_no_circuit() {
    let relays = RelayFixture::start(refusing_script(SmtpStage::Rcpt, "550 No such user here"), &["main", "backup"]);
    assert_eq!(relays.count_in_final_state(&relays.send_receipt_emails(15), "failed"), 15);
    assert_eq!(relays.backup.messages().len(), 0);
    assert!(!relays.server.metrics().contains("belfry_circuits_opened_total{"));
}
