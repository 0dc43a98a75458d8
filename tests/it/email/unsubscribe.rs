//! One-click unsubscribe (RFC 8058), from the headers of the received email to the suppression of the next message.

use std::process::Command;

use belfry_test_support::mail::check::python;
use belfry_test_support::mail::generate_key_pair;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use mail_parser::MessageParser;
use serde_json::{Value, json};
use tokio::runtime::Builder;

use crate::server::LiveServer;

const PUBLIC_URL: &str = "https://notify.example.com";
const OLD_LINK_KEY: &str = "an-old-key-for-links-0123456789-abcdef";
const NEW_LINK_KEY: &str = "a-new-key-for-links-0123456789-abcdefg";

struct UnsubscribeApp {
    server: LiveServer,
    stub: SmtpStub,
    config: String,
    /// DNS TXT record of the DKIM signing key.
    dkim_record: String,
}

impl UnsubscribeApp {
    fn new() -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let stub = runtime.block_on(SmtpStub::start(SmtpScript::default()));
        let (private_key, public_key) =
            generate_key_pair(&["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]);
        let config = format!(
            "[http]\npublic_url = \"{PUBLIC_URL}/\"\n[links]\nkeys_file = \"{{dir}}/links\"\nsender = \"Shop & Co\"\n\
             [channels.email]\nproviders = [\"main\"]\n[providers.main]\nkind = \"smtp\"\nurl = \"{}\"\n\
             from = \"Shop <no-reply@example.com>\"\n[providers.main.dkim]\ndomain = \"example.com\"\nselector = \"s1\"\n\
             key_file = \"{{dir}}/dkim.pem\"\n",
            stub.url()
        );
        let server =
            LiveServer::start(runtime, &config, &[("dkim.pem", &private_key), ("links", &format!("{OLD_LINK_KEY}\n"))]);
        Self { server, stub, config, dkim_record: format!("v=DKIM1; k=rsa; p={public_key}") }
    }

    fn send_and_get_state(&self, key: &str, class: &str) -> String {
        let to = json!({"email": "ann@example.com", "locale": "de"});
        let body =
            json!({"class": class, "to": to, "channels": ["email"], "content": {"subject": "News", "text": "Cheap."}});
        let notification = self.server.wait_until_terminal(&self.server.send(key, &body));
        notification["deliveries"][0]["state"].as_str().unwrap().to_owned()
    }

    /// Returns the path of the latest email's unsubscribe link. The public URL is stripped, because the test server
    /// does not listen there.
    fn unsubscribe_path(&self) -> String {
        let email = self.stub.messages().pop().unwrap();
        let header = email.header("List-Unsubscribe").unwrap();
        let link = header.strip_prefix('<').and_then(|rest| rest.strip_suffix('>')).unwrap();
        link.strip_prefix(PUBLIC_URL).unwrap().to_owned()
    }

    fn set_link_keys(&self, keys: &[&str]) {
        std::fs::write(self.server.dir.path().join("links"), keys.join("\n")).unwrap();
        self.server.reload(&self.config);
    }

    fn fetch_page(&self, method: &str, path: &str) -> (u16, String) {
        let (status, page) = self.server.call(method, path, None, None);
        (status, page.as_str().unwrap().to_owned())
    }
}

#[test]
fn one_click_unsubscribes_from_the_category_and_codes_are_still_sent() {
    let app = UnsubscribeApp::new();
    assert_eq!(app.send_and_get_state("a", "marketing"), "accepted");
    let email = app.stub.messages().pop().unwrap();
    assert_eq!(email.header("List-Unsubscribe-Post").as_deref(), Some("List-Unsubscribe=One-Click"));
    let parsed_email = MessageParser::default().parse(&email.bytes).unwrap();
    let header = parsed_email.headers().get("List-Unsubscribe").unwrap().raw_value();
    let header = str::from_utf8(header).unwrap().replace("\r\n", "").trim().to_owned();
    assert_eq!(header, format!("<{PUBLIC_URL}{}>", app.unsubscribe_path()));
    let path = app.unsubscribe_path();
    let (status, page) = app.fetch_page("GET", &path);
    assert!(
        status == 200 && page.contains("„Neuigkeiten und Angebote“ nicht mehr an <bdi>a…@example.com</bdi> senden?"),
        "{page}"
    );
    assert!(page.contains("Shop &amp; Co"), "{page}");
    assert_eq!(app.send_and_get_state("b", "marketing"), "accepted");
    assert_eq!(app.fetch_page("POST", &path).0, 200);
    assert_eq!(app.send_and_get_state("c", "marketing"), "suppressed");
    assert_eq!(app.send_and_get_state("d", "code"), "accepted");
    assert_eq!(app.stub.messages().pop().unwrap().header("List-Unsubscribe"), None, "codes have no unsubscribe header");
    assert!(app.server.metrics().contains("belfry_unsubscribes_total{class=\"marketing\",back=\"false\"} 1"));
}

#[test]
fn both_unsubscribe_headers_are_added_to_the_maximum_number_of_custom_headers() {
    let app = UnsubscribeApp::new();
    let headers: serde_json::Map<String, Value> = (0..50).map(|index| (format!("X-{index}"), json!("x"))).collect();
    let content = json!({"subject": "News", "text": "Cheap.", "headers": headers});
    let body =
        json!({"class": "marketing", "to": {"email": "ann@example.com"}, "channels": ["email"], "content": content});
    assert_eq!(app.server.wait_until_terminal(&app.server.send("a", &body))["deliveries"][0]["state"], "accepted");
    let email = app.stub.messages().pop().unwrap();
    assert!(email.header("X-49").is_some() && email.header("List-Unsubscribe-Post").is_some());
}

/// RFC 8058, section 4: the DKIM signature must cover both unsubscribe headers.
#[test]
fn the_dkim_signature_covers_both_unsubscribe_headers() {
    let app = UnsubscribeApp::new();
    app.send_and_get_state("a", "marketing");
    let email = app.stub.messages().pop().unwrap();
    let email_path = app.server.dir.path().join("mail.eml");
    let script = "import sys, dkim, email, email.policy\n\
        whole = open(sys.argv[1], 'rb').read()\n\
        dns = lambda *asked, **more: sys.argv[2].encode()\n\
        both = ('List-Unsubscribe', 'List-Unsubscribe-Post')\n\
        mail = email.message_from_bytes(whole, policy=email.policy.default)\n\
        assert all(len(mail.get_all(name)) == 1 for name in both), mail.keys()\n\
        assert dkim.verify(whole, dnsfunc=dns)\n\
        for name in both:\n\
        \x20   bent = whole.replace((name + ': ').encode(), (name + ': x').encode(), 1)\n\
        \x20   assert bent != whole and not dkim.verify(bent, dnsfunc=dns), name\n";
    std::fs::write(&email_path, &email.bytes).unwrap();
    let output = Command::new(python()).args(["-c", script]).arg(&email_path).arg(&app.dkim_record).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn old_links_work_after_key_rotation_until_their_key_is_removed() {
    let app = UnsubscribeApp::new();
    app.send_and_get_state("a", "marketing");
    let old_link_path = app.unsubscribe_path();
    app.set_link_keys(&[NEW_LINK_KEY, OLD_LINK_KEY]);
    app.send_and_get_state("b", "marketing");
    let new_link_path = app.unsubscribe_path();
    assert_ne!(old_link_path, new_link_path);
    for path in [&old_link_path, &new_link_path] {
        assert_eq!(app.fetch_page("GET", path).0, 200);
    }
    app.set_link_keys(&[NEW_LINK_KEY]);
    assert_eq!([&old_link_path, &new_link_path].map(|path| app.fetch_page("GET", path).0), [404, 200]);
    assert_eq!(app.fetch_page("POST", &old_link_path).0, 404);
    assert_eq!(app.send_and_get_state("c", "marketing"), "accepted");
    let no_suppressions: Vec<Value> = Vec::new();
    assert_eq!(app.server.get("/v1/suppressions")["data"], json!(no_suppressions));
}
