//! Both WhatsApp providers against a scripted API.

mod contract;
mod sdks;
mod templates;

use std::sync::Arc;

use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::Provider;
use belfry_core::system::SystemClock;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_providers::whatsapp::meta::MetaProvider;
use belfry_providers::whatsapp::twilio::TwilioWhatsApp;
use belfry_test_support::api_stub::ApiReply;
use belfry_test_support::mail::{outgoing_email, plain_email};
use serde_json::{Value, json};

const ANN: &str = "+46701234567";
const ACCOUNT_SID: &str = "AC00000000000000000000000000000001";

#[derive(Clone, Copy, Debug)]
enum Service {
    Meta,
    Twilio,
}

impl Service {
    const ALL: [Self; 2] = [Self::Meta, Self::Twilio];

    fn provider(self, url: &str) -> Box<dyn Provider> {
        match self {
            Self::Meta => Box::new(meta(url)),
            Self::Twilio => {
                let config = json!({"url": url, "account_sid": ACCOUNT_SID, "auth_token": "token",
                    "from": "+46700000001", "content_url": url, "countries": ["SE"]});
                Box::new(
                    TwilioWhatsApp::new(&serde_json::from_value(config).unwrap(), None, Arc::new(SystemClock)).unwrap(),
                )
            }
        }
    }

    fn accepted(self) -> ApiReply {
        match self {
            Self::Meta => ApiReply::json(
                200,
                &json!({"messages": [{"id": "wamid.1"}], "contacts": [{"input": ANN, "wa_id": &ANN[1..]}]}),
            ),
            Self::Twilio => ApiReply::json(201, &json!({"sid": "SM1", "status": "queued"})),
        }
    }

    fn error(self, status: u16, code: u64) -> ApiReply {
        let error = json!({"code": code, "message": ANN});
        match self {
            Self::Meta => ApiReply::json(status, &json!({"error": error})),
            Self::Twilio => ApiReply::json(status, &error),
        }
    }
}

fn meta(url: &str) -> MetaProvider {
    meta_with_clock(url, Arc::new(SystemClock))
}

fn meta_with_clock(url: &str, clock: Arc<dyn Clock>) -> MetaProvider {
    let config = json!({"url": url, "phone_number_id": "1001", "access_token": "token", "app_secret": "secret",
        "verify_token": "verify", "from": "+46700000001", "business_account_id": "7", "countries": ["SE"]});
    MetaProvider::new(&serde_json::from_value(config).unwrap(), clock).unwrap()
}

fn outgoing(content: &Value) -> OutgoingMessage {
    OutgoingMessage {
        channel: ChannelKind::WhatsApp,
        address: Address(ANN.into()),
        message: RenderedContent::WhatsApp { payload: content.to_string() },
        expires_at: UnixMs(i64::MAX / 2),
        ..outgoing_email(plain_email())
    }
}
