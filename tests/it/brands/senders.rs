//! A brand's email sender: the operator's permission, DKIM, and refusals by the provider.

use std::process::Command;

use belfry_test_support::mail::check::python;
use belfry_test_support::mail::generate_key_pair;
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use mail_parser::MessageParser;
use serde_json::json;
use tokio::runtime::Runtime;

use super::welcome_request;
use crate::server::LiveServer;
use crate::sms::expect_final_state;

const SENDERS_CONFIG: &str = "[senders.acme]\ntenants = ['default']\ndomain = 'acme.example'\n";

fn provider_config(stub: &SmtpStub) -> String {
    let url = stub.url();
    format!(
        "[channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\nurl = '{url}'\n\
         from = 'shop@example.com'\n"
    )
}

fn start_with_smtp_stub(extra_config: &str, files: &[(&str, &str)]) -> (LiveServer, SmtpStub) {
    let runtime = Runtime::new().unwrap();
    let stub = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    (LiveServer::start(runtime, &(provider_config(&stub) + extra_config), files), stub)
}

#[test]
fn a_login_code_comes_from_the_brand_and_only_its_tenants_get_the_domains_signature() {
    let (private_key, public_key) =
        generate_key_pair(&["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]);
    let senders = format!("{SENDERS_CONFIG}dkim_selector = 'b1'\ndkim_key_file = '{{dir}}/acme.pem'\n");
    let (server, stub) = start_with_smtp_stub(&senders, &[("acme.pem", &private_key)]);
    let brand_name = "Acme: <script>\"Bcc\" x@example.com, Inc.";
    server.put(
        "/v1/brands/acme",
        &json!({"name": brand_name, "from": "hi@acme.example", "reply_to": "help@acme.example"}),
    );
    let code_request =
        json!({"recipient": "ann", "purpose": "login", "to": {"email": "ann@example.com"}, "brand": "acme"});
    let code_response = server.post("/v1/codes", "code", &code_request);
    expect_final_state(&server, code_response["notification"]["id"].as_str().unwrap(), "accepted");
    let email = stub.messages().pop().unwrap();
    let parsed_email = MessageParser::default().parse(&email.bytes).unwrap();
    let from: Vec<_> = parsed_email.from().unwrap().iter().map(|from| (from.name(), from.address())).collect();
    assert_eq!(from, [(Some("Acme: scriptBcc x@example.com, Inc."), Some("hi@acme.example"))]);
    assert_eq!(parsed_email.reply_to().unwrap().first().unwrap().address(), Some("help@acme.example"));
    assert!(parsed_email.subject().unwrap().contains(brand_name));
    assert!(email.header("DKIM-Signature").unwrap().contains("d=acme.example;"));
    let path = server.dir.path().join("code.eml");
    std::fs::write(&path, &email.bytes).unwrap();
    let script = "import sys, dkim\n\
        dns = lambda name, timeout=5: sys.argv[2].encode() if name == b'b1._domainkey.acme.example.' else None\n\
        assert dkim.verify(open(sys.argv[1], 'rb').read(), dnsfunc=dns)\n";
    let dns_record = format!("v=DKIM1; k=rsa; p={public_key}");
    let output = Command::new(python()).args(["-c", script]).arg(&path).arg(dns_record).output().unwrap();
    assert!(output.status.success(), "{output:?}");

    // Grant the domain to another tenant instead.
    server.reload(&(provider_config(&stub) + &senders.replace("'default'", "'other'")));
    let request = welcome_request("ann@example.com", "acme");
    let (status, problem) = server.call("POST", "/v1/notifications", Some("withdrawn"), Some(&request));
    assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/brand")));
    let content = json!({"from": "hi@acme.example", "subject": "Hello", "text": "Hello"});
    let request = json!({"class": "transactional", "to": {"email": "ann@example.com"}, "content": content});
    expect_final_state(&server, &server.send("own-from", &request), "accepted");
    assert_eq!(stub.messages().pop().unwrap().header("DKIM-Signature"), None);
}

#[test]
fn a_refused_brand_sender_does_not_hold_other_senders() {
    let (server, stub) = start_with_smtp_stub(SENDERS_CONFIG, &[]);
    for id in ["unverified", "verified"] {
        server.put(&format!("/v1/brands/{id}"), &json!({"name": id, "from": format!("{id}@acme.example")}));
    }
    let refusal = SmtpAction::Reply("554 Message rejected: Email address is not verified.".into());
    stub.set_script(SmtpScript::default().always(SmtpStage::Dot, refusal));
    let held_id = server.send("held", &welcome_request("ann@example.com", "unverified"));
    server.wait_for_deliveries(&held_id, "the message waits", |delivery| delivery["state"] == "deferred");
    assert!(!server.metrics().contains("belfry_circuit_open{provider=\"main\"} 1"));

    stub.set_script(SmtpScript::default());
    let other_id = server.send("other", &welcome_request("bob@example.com", "verified"));
    assert_eq!(expect_final_state(&server, &other_id, "accepted")["attempts"], 1);
}
