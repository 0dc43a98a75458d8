//! WhatsApp through the HTTP API of a running server.

mod meta;
mod twilio;
mod validation;

use std::time::Duration;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

const ANN: &str = "+46701234567";
const SECRET: &str = "the-shared-secret";
const PUBLIC_URL: &str = "https://notify.example.com";
const TWILIO_SENDER: &str = "+46700000001";

struct App {
    /// Stands in for both Meta and Twilio.
    api: HttpStub,
    server: LiveServer,
}

impl App {
    /// Sends WhatsApp through `provider`, which is `meta` or `twilio`, and SMS from the same Twilio number.
    fn start(provider: &str, store_config: Option<&str>, sections: &str) -> Self {
        let runtime = Runtime::new().unwrap();
        let api = HttpStub::start(&runtime);
        let config = config(&api, provider, sections);
        let server = LiveServer::start_with(runtime, store_config, &config, |dir| {
            std::fs::write(dir.path().join("secret"), SECRET).unwrap();
        });
        Self { api, server }
    }

    fn send_hello(&self, key: &str) -> String {
        self.send_as("receipt", key)
    }

    fn send_as(&self, class: &str, key: &str) -> String {
        let mut body = request(&json!({"text": "Hello"}));
        body["class"] = class.into();
        self.server.send(key, &body)
    }

    fn wait_until_throttled(&self) {
        let is_throttle =
            |line: &str| line.starts_with("belfry_circuits_opened_total") && line.ends_with("\"throttled\"} 1");
        wait_until("the sender is held", Duration::from_secs(60), || {
            self.server.metrics().lines().any(is_throttle).then_some(())
        });
    }

    /// Checks that a request that names no channel goes out as an SMS.
    fn assert_sms_is_sent(&self) {
        let content = json!({"sms": "Hi", "whatsapp": {"text": "Hi"}});
        let id = self.server.send("sms", &json!({"class": "transactional", "to": {"phone": ANN}, "content": content}));
        let call = self.api.next_request();
        assert_eq!(call.form()["To"], ANN);
        call.respond(201, &json!({"sid": "SM9", "status": "queued"}));
        assert_eq!(self.server.wait_until_terminal(&id)["deliveries"].as_array().unwrap().len(), 1);
    }
}

/// `sections` continues the section of `meta2`.
fn config(api: &HttpStub, provider: &str, sections: &str) -> String {
    let common = format!("url = '{}'\ncountries = ['SE', 'AR']", api.url);
    let file = "'{dir}/secret'";
    let twilio = format!("{common}\naccount_sid = 'AC{:032}'\nauth_token_file = {file}\nfrom = '{TWILIO_SENDER}'", 0);
    let meta = format!(
        "kind = 'whatsapp'\n{common}\naccess_token_file = {file}\napp_secret_file = {file}\nverify_token_file = {file}"
    );
    format!(
        "[http]\npublic_url = '{PUBLIC_URL}'\n[classes.receipt.retry]\nbase = '1ms'\ncap = '100ms'\n\
         [channels.whatsapp]\nproviders = ['{provider}']\n[channels.sms]\nproviders = ['texts']\n\
         [providers.texts]\nkind = 'twilio'\n{twilio}\n[providers.twilio]\nkind = 'twilio_whatsapp'\n{twilio}\n\
         [providers.meta]\n{meta}\nphone_number_id = '1001'\nfrom = '{TWILIO_SENDER}'\n\
         [providers.meta2]\n{meta}\nphone_number_id = '2002'\nfrom = '+46700000002'\n\
         {sections}"
    )
}

fn request(content: &Value) -> Value {
    json!({"class": "receipt", "to": {"phone": ANN}, "channels": ["whatsapp"], "content": {"whatsapp": content}})
}

fn count_seen(delivery: &Value) -> usize {
    delivery["timeline"].as_array().unwrap().iter().filter(|entry| entry["receipt"] == "seen").count()
}

/// Saves the template `code`, and returns the status of publishing it.
fn publish_code_template(server: &LiveServer) -> u16 {
    let files = json!({"files": {
        "meta.toml": "description = 'A code'\nchannels = ['whatsapp', 'sms']\nlocale = 'en'",
        "sample.json": r#"{"code": "123456"}"#,
        "sms.txt": "{{ code }}",
        "whatsapp.json": r#"{"template": "login", "language": "{{ belfry.locale }}", "code": "{{ code }}"}"#,
    }});
    let (status, saved) = server.call_with_retries("PUT", "/v1/templates/code", None, Some(&files));
    assert_eq!(status, 200, "{saved}");
    server.call_with_retries("POST", "/v1/templates/code/publish", None, Some(&json!({"version": saved["version"]}))).0
}
