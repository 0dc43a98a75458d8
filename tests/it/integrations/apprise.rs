//! Tests `/notify` with Apprise itself and with requests written for the Apprise API.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_test_support::ports::closed_address;
use belfry_test_support::programs::{python, stdout_of};
use serde_json::{Value, json};

use super::{list_notifications, messages_to, start_node};
use crate::server::{KEY, LiveServer, on_both_stores};

const OPS_TARGET_CONFIG: &str =
    "[integrations.targets.ops]\nto = ['mailto:ops@example.com', 'night,db=sms:+46701234567']\n";

const APPRISE_SCRIPT: &str = r#"
import apprise, sys
host, key, file = sys.argv[1:]
def notify(options, key=key, **said):
    return bool(apprise.Apprise(f'apprise://belfry:{key}@{host}/ops?{options}').notify(**said))
for method in 'form', 'json':
    assert notify(f'method={method}', title=f'Säkerhetskopia {method}', body='Done\n\x1b[0m3 files', attach=file)
assert notify('version=1&tags=night db', body='Disk full', notify_type='failure')
assert notify('method=form', body='<b>Up</b>', body_format='html')
assert not notify('tags=nobody', body='Lost') and not notify('', key='guess', body='Lost')
"#;

#[test]
fn the_apprise_library_notifies_a_target_with_form_and_json_bodies() {
    let server = start_node(OPS_TARGET_CONFIG, &[]);
    let (file, attachment_bytes) = (server.dir.path().join("log.txt"), b"\xe5\r\n--\n\0end\r\n");
    std::fs::write(&file, attachment_bytes).unwrap();
    stdout_of(python(APPRISE_SCRIPT).arg(&server.url()["http://".len()..]).arg(KEY).arg(file));
    let [form_email, json_email, html_email] = &messages_to(&server, "ops@example.com")[..] else {
        panic!("expected three emails")
    };
    let mut emails = [form_email, json_email, html_email];
    emails.sort_by_key(|message| message["subject"].to_string());
    for (email, subject) in emails.into_iter().zip(["Säkerhetskopia form", "Säkerhetskopia json"]) {
        assert_eq!([&email["subject"], &email["text"]], [subject, "Done\n[0m3 files"]);
        let file = &email["attachments"][0];
        assert_eq!([&file["filename"], &file["base64"]], ["log.txt", &STANDARD.encode(attachment_bytes)]);
    }
    assert_eq!([&emails[2]["subject"], &emails[2]["html"]], ["Up", "<b>Up</b>"]);
    assert_eq!(messages_to(&server, "+46701234567"), [json!({"kind": "sms", "text": "Disk full"})]);
}

fn notify(server: &LiveServer, idempotency_key: Option<&str>, body: &Value) -> (u16, Value) {
    server.call("POST", "/notify", idempotency_key, Some(body))
}

#[test]
fn a_retry_with_the_same_key_sends_only_to_the_remaining_urls() {
    let server = start_node("", &[]);
    let urls = "mailtos://me:pw@smtp.example.com?to=ann@example.com,bo@example.com, slack://T0/B0/x/#ops recipient:cy";
    let body = json!({"urls": urls, "title": "Backup", "body": "Done"});
    let (status, response) = notify(&server, Some("k"), &body);
    assert_eq!((status, &response["errors"][0]["pointer"]), (424, &json!("/destinations/3")), "{response}");
    server.put("/v1/recipients/cy", &json!({"email": "cy@example.com"}));
    for replayed in [false, true] {
        let (status, response) = notify(&server, Some("k"), &body);
        assert_eq!((status, &response["replayed"]), (200, &json!(replayed)), "{response}");
    }
    assert_eq!(["ann", "bo", "cy"].map(|name| messages_to(&server, &format!("{name}@example.com")).len()), [1; 3]);
    assert_eq!(messages_to(&server, "https://hooks.slack.com/services/T0/B0/x")[0]["text"], "Backup\nDone");
    assert_eq!(notify(&server, Some("k"), &json!({"urls": urls, "body": "Failed"})).1["code"], "key_reused");

    let form_request =
        server.request("POST", "/notify/?type=warning").body("urls=webhook:https://example.com/h&body=Hot");
    assert_eq!(server.runtime.block_on(async { form_request.send().await }).unwrap().status(), 200);
    let webhook_body = messages_to(&server, "https://example.com/h")[0]["body"].to_string();
    assert!(webhook_body.contains("warning") && webhook_body.contains("Hot"), "{webhook_body}");
}

#[test]
fn calls_without_a_key_are_deduplicated_only_when_configured() {
    on_both_stores("", |server| {
        let body = json!({"urls": ["mailto://ann@example.com"], "body": "The door is open"});
        let notify_twice = || [(); 2].map(|()| notify(server, None, &body).1["replayed"].as_bool().unwrap());
        assert_eq!(notify_twice(), [false, false]);
        server.reload("[integrations.apprise]\ndedup_window = '1h'");
        assert_eq!(notify_twice(), [false, true]);
        let recovery_body = json!({"urls": body["urls"], "body": body["body"], "type": "success"});
        assert_eq!(notify(server, None, &recovery_body).1["replayed"], false);
    });
}

#[test]
fn errors_name_the_field_and_never_quote_a_url() {
    let server = start_node(&format!("{OPS_TARGET_CONFIG}tenant = 'acme'"), &[]);
    let to = "mailto:ann@example.com";
    for (body, pointer) in [
        (json!({"body": "x"}), "/urls"),
        (json!({"urls": "pover://secret@token", "body": "x"}), "/urls/0"),
        (json!({"urls": to}), "/body"),
        (json!({"urls": to, "body": "x", "type": "loud"}), "/type"),
        (json!({"urls": to, "body": "x", "attach": format!("http://{}/secret", closed_address())}), "/attachments"),
        (json!([]), ""),
    ] {
        let (status, response) = notify(&server, None, &body);
        assert_eq!((status, &response["errors"][0]["pointer"]), (422, &json!(pointer)), "{response}");
        assert!(!response.to_string().contains("secret"), "{response}");
    }
    assert_eq!(
        server.call("POST", "/notify/ops", None, Some(&json!({"body": "x"}))).0,
        404,
        "the target belongs to another tenant"
    );
    let basic_auth_request =
        reqwest::Client::new().get(server.url() + "/v1/notifications").basic_auth("belfry", Some(KEY));
    assert_eq!(
        server.runtime.block_on(async { basic_auth_request.send().await }).unwrap().status(),
        401,
        "Basic authentication works only on integration endpoints"
    );
    assert_eq!(list_notifications(&server).len(), 0);
}
