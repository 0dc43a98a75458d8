//! Meta's callbacks: batches of statuses and replies, signed with HMAC-SHA256 over the body.

use belfry_core::crypto::constant_time_eq;
use belfry_core::message::Address;
use belfry_core::ports::callback::{
    Callback, CallbackEvent, CallbackReport, InboundMessage, InboundText, UnverifiedCallbackError,
};
use belfry_domain::report::{DeliveryReport, ReportStatus};
use belfry_domain::{Reason, ReasonCode, UnixMs, hex};
use ring::hmac;
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::Value;

use super::classify::{classify_report, holds_sender};
use super::message_id;
use crate::sms::replies::{Keywords, to_e164};
use crate::sms::rules::sender_circuit_key;
use crate::whatsapp::items;

pub(super) struct CallbackEndpoint {
    signature_key: hmac::Key,
    verify_token: SecretString,
}

impl CallbackEndpoint {
    pub fn new(app_secret: &str, verify_token: &str) -> Self {
        Self {
            signature_key: hmac::Key::new(hmac::HMAC_SHA256, app_secret.as_bytes()),
            verify_token: verify_token.into(),
        }
    }

    pub fn answer_challenge(&self, query: &str) -> Option<String> {
        let get =
            |name: &str| Some(form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name)?.1.into_owned());
        let is_authentic = constant_time_eq(get("hub.verify_token")?, self.verify_token.expose_secret());
        get("hub.challenge").filter(|_| is_authentic)
    }

    pub fn verify(&self, callback: &Callback<'_>) -> Result<(), UnverifiedCallbackError> {
        let signature = callback.headers.get("x-hub-signature-256").ok_or(UnverifiedCallbackError)?;
        let expected = format!("sha256={}", hex(hmac::sign(&self.signature_key, callback.body).as_ref()));
        constant_time_eq(signature, expected).then_some(()).ok_or(UnverifiedCallbackError)
    }
}

/// Returns the events about `sender`. An app's callbacks also cover its other numbers, which may belong to another
/// installation with the same delivery ids.
pub(super) fn parse_events(body: &[u8], number_id: &str, sender: &str, keywords: &Keywords) -> Vec<CallbackEvent> {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let mut events = Vec::new();
    for change in items(&body["entry"]).flat_map(|entry| items(&entry["changes"])) {
        let value = &change["value"];
        if value["metadata"]["phone_number_id"] == number_id {
            events.extend(
                items(&value["statuses"]).filter_map(|status| parse_status(status, &value["contacts"], sender)),
            );
            events.extend(items(&value["messages"]).filter_map(|message| parse_inbound(message, sender, keywords)));
        }
    }
    events
}

fn parse_inbound(message: &Value, sender: &str, keywords: &Keywords) -> Option<CallbackEvent> {
    let seconds = message["timestamp"].as_str().and_then(|seconds| seconds.parse::<u32>().ok());
    let first_text = |pointers: &[&str]| pointers.iter().find_map(|pointer| message.pointer(pointer)?.as_str());
    let reply = InboundMessage {
        phone_number: phone_number(&message["from"]).map(Address),
        user_id: user_id(&message["from_user_id"]),
        senders: vec![sender.to_owned()],
        sent_at: seconds.map(|seconds| UnixMs(i64::from(seconds) * 1_000)),
        text: InboundText::new(
            message["id"].as_str(),
            first_text(&[
                "/text/body",
                "/button/text",
                "/interactive/button_reply/title",
                "/interactive/list_reply/title",
            ]),
            first_text(&["/button/payload", "/interactive/button_reply/id", "/interactive/list_reply/id"]),
        ),
    };
    let texts = [&message["text"]["body"], &message["button"]["text"], &message["button"]["payload"]];
    keywords.parse(&texts.map(Value::as_str), reply)
}

fn parse_status(update: &Value, contacts: &Value, sender: &str) -> Option<CallbackEvent> {
    let (delivery, send) = update["biz_opaque_callback_data"].as_str()?.split_once('/')?;
    let (status, reason) = match update["status"].as_str()? {
        "sent" => (ReportStatus::Accepted, Reason::new(ReasonCode::Ok)),
        "delivered" | "read" => (ReportStatus::Delivered, Reason::new(ReasonCode::Ok)),
        "failed" => classify_report(&update["errors"][0]),
        _ => return None,
    };
    let number = phone_number(&update["recipient_id"]);
    let refused_to = number.clone().filter(|_| update["status"] == "failed" && holds_sender(&update["errors"][0]));
    let contact = || items(contacts).find(|contact| number.is_some() && contact["wa_id"] == update["recipient_id"]);
    let user = user_id(&update["recipient_user_id"]).or_else(|| user_id(&contact()?["user_id"]));
    let report = CallbackReport {
        delivery: delivery.parse().ok()?,
        send: send.parse().ok()?,
        // These two serve only to record a STOP, which no status reports.
        environment: String::new(),
        senders: Vec::new(),
        report: DeliveryReport { provider_ref: message_id(update)?, status, reason },
        recipient_ids: number.into_iter().chain(user).collect(),
        refused_senders: refused_to.iter().map(|to| sender_circuit_key(sender, to)).collect(),
    };
    Some(if update["status"] == "read" { CallbackEvent::Read(report) } else { CallbackEvent::Report(report) })
}

pub(super) fn phone_number(whatsapp_id: &Value) -> Option<String> {
    to_e164(whatsapp_id.as_str()?)
}

pub(super) fn user_id(id: &Value) -> Option<String> {
    id.as_str().filter(|id| !id.is_empty()).map(str::to_owned)
}
