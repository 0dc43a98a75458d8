//! Email over HTTP APIs. `contract` runs against every provider that `cases` lists.

mod cases;
mod configuration;
mod content;
mod contract;
mod graph;
mod guarantees;
mod official_sdks;
mod probes;
mod resend_events;
mod ses;

use std::sync::Arc;

use belfry_core::crypto::mail_mark::MarkKey;
use belfry_core::message::{Attachment, EmailMessage, OutgoingMessage};
use belfry_core::ports::provider::Provider;
use belfry_core::system::SystemClock;
use belfry_domain::Outcome;
use belfry_email::http_api::{EmailApiConfig, EmailApiKind};
use belfry_provider_kit::kind::{BuildContext, ProviderKind, RetainedState};
use belfry_test_support::api_stub::{ApiReply, ApiRequest, ApiStub};
use belfry_test_support::mail::{leased_call, mailbox, named_mailbox, plain_email};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use self::cases::ApiCase;

/// The credential of every provider under test.
const API_KEY: &str = "test-key-0123456789";
const UNSUBSCRIBE_LINK: &str = "<https://notify.example.com/u/token>";

/// A provider's configuration section, whatever its kind.
trait ConfigSection: ProviderKind {
    fn provider(&self) -> Arc<dyn Provider>;
}

impl<C: EmailApiConfig> ConfigSection for EmailApiKind<C> {
    fn provider(&self) -> Arc<dyn Provider> {
        let state = RetainedState::default();
        let context = BuildContext::standalone(Arc::new(SystemClock), &state);
        self.build_with_mark_key(&context, Some(mark_key())).unwrap().adapter
    }
}

fn parse_section<C: EmailApiConfig + DeserializeOwned>(settings: Value) -> Box<dyn ConfigSection> {
    Box::new(serde_json::from_value::<EmailApiKind<C>>(settings).unwrap())
}

impl ApiCase {
    /// Returns the section for an API at `url`, with timeouts that never fire unless `overrides` shortens them.
    fn section(&self, url: &str, overrides: &Value) -> Box<dyn ConfigSection> {
        let timeouts = json!({"connect": "60s", "response": "60s", "body": "60s"});
        let mut settings = json!({"url": url, "from": "Shop <shop@example.com>", "timeouts": timeouts});
        for layer in [&(self.settings)(), overrides] {
            settings.as_object_mut().unwrap().extend(layer.as_object().unwrap().clone());
        }
        (self.parse)(settings)
    }

    fn provider(&self, url: &str) -> Arc<dyn Provider> {
        self.section(url, &json!({})).provider()
    }

    /// Sends `outgoing` to a server that answers with `reply`, and returns the outcome and the only request.
    async fn exchange(&self, outgoing: &OutgoingMessage, reply: ApiReply) -> (Outcome, ApiRequest) {
        let stub = ApiStub::start([reply]);
        let outcome = self.provider(&stub.url).send(outgoing, &leased_call()).await;
        (outcome, stub.only_request())
    }

    async fn request_for(&self, outgoing: &OutgoingMessage) -> ApiRequest {
        self.exchange(outgoing, self.accepted.clone()).await.1
    }

    async fn probe(&self, url: &str, overrides: &Value) -> Result<String, String> {
        let state = RetainedState::default();
        self.section(url, overrides).probe(&BuildContext::standalone(Arc::new(SystemClock), &state)).await
    }
}

fn mark_key() -> MarkKey {
    MarkKey::new(&[7; 32])
}

fn tracking_mark_of(outgoing: &OutgoingMessage) -> String {
    mark_key().sign(outgoing.delivery, outgoing.send).to_string()
}

fn attachment(filename: &str, content_type: &str) -> Attachment {
    Attachment { filename: filename.into(), content_type: content_type.into(), base64: "aGVsbG8=".into(), cid: None }
}

/// Returns an email with an attachment, an inline image, Reply-To, a custom header and one-click unsubscribe.
fn full_email() -> EmailMessage {
    let headers = [
        ("X-Order", "42"),
        ("List-Unsubscribe", UNSUBSCRIBE_LINK),
        ("List-Unsubscribe-Post", "List-Unsubscribe=One-Click"),
    ];
    EmailMessage {
        reply_to: vec![named_mailbox("Help", "help@example.com"), mailbox("sales@example.com")],
        html: Some("<img src='cid:logo'>".to_owned()),
        headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        attachments: vec![
            attachment("invoice.pdf", "application/pdf"),
            Attachment { cid: Some("logo".to_owned()), ..attachment("logo.png", "image/png") },
        ],
        ..plain_email()
    }
}
