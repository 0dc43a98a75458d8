//! WhatsApp providers: Meta's Cloud API and Twilio. Neither has an idempotency key or a way to look up a template
//! message, so a call without a response is settled by a receipt that carries the delivery's id.

mod catalog;
pub mod meta;
mod requirements;
pub mod twilio;

use std::time::Duration;

use belfry_core::message::RenderedContent;
use belfry_core::message::whatsapp::WhatsAppMessage;
use belfry_domain::{Outcome, Reason, ReasonCode};
use serde_json::Value;

/// Starts Twilio's WhatsApp addresses, and the senders that opt-outs are stored for.
pub(crate) const PREFIX: &str = "whatsapp:";
const RECEIPT_WAIT: Duration = Duration::from_secs(60);
/// Fewer than for SMS: in a conversation, "Cancel" and "Yes" answer a question.
pub(crate) const STOP_KEYWORDS: &[&str] = &["STOP", "STOPALL", "UNSUBSCRIBE", "OPTOUT"];

/// Why a provider cannot send a message.
type Unsupported = &'static str;

fn parse_message(content: &RenderedContent) -> Result<WhatsAppMessage, Unsupported> {
    WhatsAppMessage::parse(content.body()).or(Err("it is not a WhatsApp message"))
}

fn refuse_content(detail: impl Into<String>) -> Outcome {
    Outcome::Refused { reason: Reason::with_detail(ReasonCode::ContentRefused, detail) }
}

fn accepted(provider_ref: String, summary: String) -> Outcome {
    Outcome::Accepted { provider_ref: Some(provider_ref), reason: Reason::with_detail(ReasonCode::Ok, summary) }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn with_prefix(address: &str) -> String {
    [PREFIX, address].concat()
}
