//! Email receipts, tested through the API of a complete server.

mod history;
mod http_api;
mod late;
mod mailbox;
mod ordering;
mod parsing;
mod providers;
mod ses;
mod settings;
mod soft_bounces;
mod tracking;
mod unknown_outcomes;

use belfry_core::crypto::webhook_signing::SigningKey;
use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{ReceivedEmail, SmtpScript, SmtpStub};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::server::LiveServer;

pub(crate) use self::providers::SENDGRID_KEY;

const SIGNING_KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
/// Receipt settings that accept Belfry's own signed format and returned email (bounces).
const SIGNED_RECEIPTS_CONFIG: &str =
    "kind = 'signed'\nsecret_file = '{dir}/secret'\nreturn_path = 'bounces@example.com'\n";

struct ReceiptFixture {
    server: LiveServer,
    stub: SmtpStub,
    client: reqwest::Client,
}

/// An HTTP request to the receipts endpoint. The field names match the JSON that `signer.py` prints.
#[derive(Clone, Debug, Deserialize)]
struct ReceiptRequest {
    headers: std::collections::BTreeMap<String, String>,
    body: String,
    /// The event type as parsed by Anymail, an independent library.
    read: Option<String>,
}

#[derive(Deserialize)]
struct SignedRequests {
    calls: Vec<ReceiptRequest>,
    certificate: Option<String>,
}

/// Runs `signer.py` to turn each body into a request signed as `provider_kind` would sign it.
fn sign_requests(provider_kind: &str, secret: &str, bodies: &[Value]) -> SignedRequests {
    let output = stdout_of(python(include_str!("signer.py")).args([provider_kind, secret, &json!(bodies).to_string()]));
    serde_json::from_str(&output).unwrap()
}

impl ReceiptRequest {
    /// Builds a signed request in Belfry's own receipt format.
    fn signed(body: &Value) -> Self {
        let (body, timestamp) = (body.to_string(), jiff::Timestamp::now().as_second().to_string());
        let signature = SIGNING_KEY.parse::<SigningKey>().unwrap().sign(format!("evt.{timestamp}.{body}").as_bytes());
        let headers = [("id", "evt".to_owned()), ("timestamp", timestamp), ("signature", signature)];
        Self { headers: headers.map(|(name, value)| (format!("webhook-{name}"), value)).into(), body, read: None }
    }

    /// Builds a signed receipt that reports `event` for `email`.
    fn event(email: &ReceivedEmail, event: &str) -> Self {
        Self::signed(&json!({"mark": mark_header(email), "event": event, "status": "5.1.1", "id": "relay-1"}))
    }

    /// Builds a returned email (bounce or report) about `email` from a sample.
    fn returned_mail(sample: &str, email: &ReceivedEmail) -> Self {
        let body = sample.replace(parsing::MARK, &mark_header(email));
        Self { headers: [("content-type".into(), "message/rfc822".into())].into(), body, read: None }
    }
}

/// Returns the email's tracking mark, by which a receipt finds its delivery.
fn mark_header(email: &ReceivedEmail) -> String {
    email.header("X-Belfry-Mark").unwrap().split_whitespace().next().unwrap().to_owned()
}

fn new_runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

fn email_request(class: &str, to: &str) -> Value {
    json!({"class": class, "to": {"email": to}, "channels": ["email"], "content": {"subject": "Hello", "text": "Hello"}})
}

fn base_config(relay_url: &str, extra_config: &str) -> String {
    let http = if extra_config.contains("[http]") { "" } else { "[http]\npublic_url = 'https://notify.example.com'\n" };
    format!(
        "{http}[classes.receipt.retry]\nbase = '50ms'\ncap = '100ms'\n[channels.email]\nproviders = ['main']\n\
         [providers.main]\nkind = 'smtp'\nurl = '{relay_url}'\nfrom = 'Shop <shop@example.com>'\n{extra_config}"
    )
}

fn with_fixture_on_both_stores(test: impl Fn(&ReceiptFixture)) {
    let redis = RedisServer::start_default();
    for store_config in [None, Some(redis.store_config())] {
        test(&ReceiptFixture::with_store(new_runtime(), store_config.as_deref(), SIGNED_RECEIPTS_CONFIG, SIGNING_KEY));
    }
}

impl ReceiptFixture {
    fn new(receipts_config: &str, secret: &str) -> Self {
        Self::with_store(new_runtime(), None, receipts_config, secret)
    }

    fn with_store(runtime: Runtime, store_config: Option<&str>, receipts_config: &str, secret: &str) -> Self {
        let stub = runtime.block_on(SmtpStub::start(SmtpScript::default()));
        let config = base_config(&stub.url(), &format!("[providers.main.receipts]\n{receipts_config}"));
        let server = LiveServer::start_with(runtime, store_config, &config, |dir| {
            std::fs::write(dir.path().join("secret"), secret).unwrap()
        });
        Self { server, stub, client: reqwest::Client::new() }
    }

    /// Submits a notification and waits until the relay has the email. Returns the notification id and the email.
    fn submit_until_relayed(&self, body: &Value) -> (String, ReceivedEmail) {
        let emails_before = self.stub.messages().len();
        let id = self.server.send(&format!("mail-{emails_before}"), body);
        (id, self.server.runtime.block_on(self.stub.wait_for_messages(emails_before + 1)).remove(emails_before))
    }

    /// Submits a notification and waits until it is `accepted`. Returns its id and the email.
    fn submit_until_accepted(&self, body: &Value) -> (String, ReceivedEmail) {
        let (id, email) = self.submit_until_relayed(body);
        self.expect_final_state(&id, "accepted");
        (id, email)
    }

    #[track_caller]
    fn expect_final_state(&self, id: &str, state: &str) -> Value {
        crate::sms::expect_final_state(&self.server, id, state)
    }

    fn post_async(&self, receipt: &ReceiptRequest) -> impl Future<Output = u16> + use<> {
        let request = self.client.post(format!("{}/v1/receipts/main", self.server.url())).body(receipt.body.clone());
        let request = receipt.headers.iter().fold(request, |request, (name, value)| request.header(name, value));
        async { request.send().await.unwrap().status().as_u16() }
    }

    fn post(&self, request: &ReceiptRequest) -> u16 {
        self.server.runtime.block_on(self.post_async(request))
    }

    #[track_caller]
    fn post_ok(&self, request: &ReceiptRequest) {
        assert_eq!(self.post(request), 200, "{request:?}");
    }
}

/// Returns the address and kind of every suppression, sorted.
fn list_suppressions(server: &LiveServer) -> Vec<String> {
    let page = server.get("/v1/suppressions");
    let describe =
        |entry: &Value| format!("{} {}", entry["address"].as_str().unwrap(), entry["kind"].as_str().unwrap());
    let mut lines: Vec<String> = page["data"].as_array().unwrap().iter().map(describe).collect();
    lines.sort();
    lines
}

/// Returns the number of receipts that the server has counted with `outcome`, the metric's `fate` label.
fn receipt_count(server: &LiveServer, outcome: &str) -> u32 {
    let series = format!("belfry_mail_receipts_total{{provider=\"main\",fate=\"{outcome}\"}} ");
    server.metrics().lines().find_map(|line| line.strip_prefix(&series)?.parse().ok()).unwrap_or(0)
}

/// Four sent emails whose receipts will report them as, in order, delivered, hard-bounced, blocked and reported as
/// spam.
struct FourEmails(Vec<(String, ReceivedEmail)>);

impl FourEmails {
    /// Sends the four emails with the given caller-supplied headers.
    fn send_all(fixture: &ReceiptFixture, headers: &Value) -> Self {
        let send = |name| {
            let mut body = email_request("receipt", &format!("{name}@example.com"));
            body["content"]["headers"] = headers.clone();
            fixture.submit_until_accepted(&body)
        };
        Self(["ann", "bob", "cy", "dee"].map(send).into())
    }

    /// Builds one event per email by calling `build` with the email and its entry of `event_fields`.
    fn build_events(&self, event_fields: [Value; 4], build: impl Fn(&ReceivedEmail, Value) -> Value) -> Vec<Value> {
        self.0.iter().zip(event_fields).map(|((_, email), event_fields)| build(email, event_fields)).collect()
    }

    fn assert_unchanged(&self, fixture: &ReceiptFixture) {
        for (id, _) in &self.0 {
            assert_eq!(
                fixture.expect_final_state(id, "accepted")["reason"],
                "The provider accepted it; a delivery receipt may still arrive."
            );
        }
        assert!(list_suppressions(&fixture.server).is_empty());
    }

    /// Posts each of the four receipts twice and asserts the final states, suppressions and counters.
    fn apply_and_verify(&self, fixture: &ReceiptFixture, requests: &[ReceiptRequest]) {
        requests[..4].iter().chain(&requests[..4]).for_each(|request| fixture.post_ok(request));
        for ((id, _), state) in self.0.iter().zip(["delivered", "bounced", "bounced", "accepted"]) {
            assert!(!fixture.expect_final_state(id, state)["timeline"].to_string().contains('@'));
        }
        assert_eq!(list_suppressions(&fixture.server), ["b…@example.com hard_bounce", "d…@example.com complaint"]);
        assert_eq!([receipt_count(&fixture.server, "applied"), receipt_count(&fixture.server, "repeat")], [4, 4]);
    }
}

fn merge_objects(mut base: Value, extra: Value) -> Value {
    base.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    base
}
