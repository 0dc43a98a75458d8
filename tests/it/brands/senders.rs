//! A brand's email sender: the operator's permission, DKIM, and refusals by the provider.

use std::process::Command;

use belfry_test_support::mail::check::python;
use belfry_test_support::mail::generate_key_pair;
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use mail_parser::MessageParser;
use serde_json::{Value, json};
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
    let from: Vec<_> = parsed_email.from().unwrap().mailboxes().map(|from| (from.name(), from.address())).collect();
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
    server.reload(&(provider_config(&stub) + &senders.replace("'default'", "'other'") + "shared = true\n"));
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

fn email_from(from: &str) -> Value {
    let content = json!({"from": from, "subject": "Hello", "text": "Hello"});
    json!({"class": "transactional", "to": {"email": "ann@example.com"}, "content": content})
}

#[test]
fn another_tenants_domain_is_refused_in_every_spelling() {
    let config = "[senders]\n\
        acme = { tenants = ['acme'], domain = 'acme.example' }\n\
        books = { tenants = ['acme'], domain = 'Bücher.example' }\n\
        ours = { tenants = ['default'], domain = 'ours.acme.example' }\n\
        also_theirs = { tenants = ['acme'], domain = 'ours.acme.example' }\n\
        all = { tenants = ['*'], domain = 'all.example' }\n\
        open = { tenants = ['acme'], domain = 'open.example', shared = true }\n";
    let server = LiveServer::start(Runtime::new().unwrap(), config, &[]);
    let refused_field = |request: &Value| {
        server.call("POST", "/v1/notifications", Some("k"), Some(request)).1["errors"][0]["pointer"].clone()
    };
    for from in [
        "a@acme.example",
        "Acme <a@ACME.Example>",
        "a@acme.example.",
        "a@\u{ff41}cme\u{3002}example",
        "a@ac\u{ad}me.example",
        "a@mail.acme.example",
        "a@xn--bcher-kva.example",
        "a@bu\u{308}cher.example",
        "a@acme.example, B <b@all.example>",
    ] {
        assert_eq!(refused_field(&email_from(from)), "/content/from", "{from}");
    }
    for name in ["From", "Sender", "Resent-From"] {
        let mut request = email_from("a@all.example");
        request["content"]["raw_headers"] = json!([{"name": name, "value": "a@acme.example"}]);
        assert!(refused_field(&request).as_str().unwrap().starts_with("/content/raw_headers/0"), "{name}");
    }
    for from in ["a@ours.acme.example", "a@all.example", "a@open.example", "a@notacme.example", "a@acme.example.org"] {
        server.send(from, &email_from(from));
    }
}

#[test]
fn every_route_refuses_another_tenants_domain_but_still_recognises_a_retry() {
    let server = LiveServer::start(Runtime::new().unwrap(), SENDERS_CONFIG, &[]);
    server.put("/v1/brands/acme", &json!({"name": "Acme", "from": "a@acme.example"}));
    let steps = json!([{"name": "mail", "send": {"template": "welcome"}}]);
    server.put("/v1/workflows/hello", &json!({"class": "transactional", "steps": steps}));
    let email = email_from("a@acme.example");
    let templated = json!({"class": "transactional", "template": "welcome", "content": {"from": "a@acme.example"}});
    let requests = [
        ("/v1/notifications", email.clone()),
        ("/v1/topics/news/notifications", templated.clone()),
        ("/v1/broadcasts", json!({"name": "News", "notification": templated})),
        ("/v1/workflows/hello/trigger", json!({"to": {"recipients": ["ann"]}, "brand": "acme"})),
        ("/v1/codes", json!({"recipient": "ann", "purpose": "login", "to": email["to"], "brand": "acme"})),
    ];
    let responses = requests.each_ref().map(|(path, body)| server.post(path, path, body));

    server.reload(&SENDERS_CONFIG.replace("'default'", "'acme'"));
    let assert_refused = |method: &str, path: &str, body: &Value| {
        let (_, response) = server.call(method, path, Some("new"), Some(body));
        assert!(response.to_string().contains("(senders.<name>."), "{path}: {response}");
    };
    for ((path, body), response) in requests.iter().zip(responses) {
        assert_eq!(server.post(path, path, body)["id"], response["id"], "{path}");
        assert_refused("POST", path, body);
    }
    assert_refused(
        "PUT",
        "/v1/schedules/daily",
        &json!({"cron": "0 8 * * *", "time_zone": "UTC", "notification": email}),
    );
    let mut item = email;
    item["key"] = "item".into();
    assert_refused("POST", "/v1/notifications/batch", &json!({"items": [item]}));
}

#[test]
fn a_brand_may_use_its_providers_address_until_that_changes() {
    let (server, stub) = start_with_smtp_stub("", &[]);
    server.put("/v1/brands/acme", &json!({"name": "Acme", "from": "shop@example.com"}));
    let request = welcome_request("ann@example.com", "acme");
    expect_final_state(&server, &server.send("first", &request), "accepted");
    assert_eq!(stub.messages()[0].header("From").unwrap().replace('"', ""), "Acme <shop@example.com>");

    server.reload(&provider_config(&stub).replace("shop@", "hello@"));
    let (status, response) = server.call("POST", "/v1/notifications", Some("second"), Some(&request));
    assert!(status == 422 && response.to_string().contains("the current `from` address"), "{response}");
    server.put("/v1/brands/acme", &json!({"name": "Acme"}));
    expect_final_state(&server, &server.send("second", &request), "accepted");
    assert!(stub.messages()[1].header("From").unwrap().contains("hello@example.com"));
}
