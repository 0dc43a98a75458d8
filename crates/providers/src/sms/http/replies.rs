//! Inbound messages in the format that the configuration describes.

use belfry_core::crypto::constant_time_eq;
use belfry_core::message::Address;
use belfry_core::ports::callback::{Callback, CallbackEvent, InboundMessage, InboundText};
use belfry_domain::UnixMs;
use belfry_provider_kit::setting::{ConfigError, config_error};
use jiff::Timestamp;
use secrecy::ExposeSecret as _;
use serde_json::Value;

use super::config::{ReceiptAuth, ReceiptsConfig, RepliesConfig};
use super::error_codes::{check_pointer, text_at};
use super::receipt_auth::MIN_SECRET_LEN;
use super::receipts::{items_at, parse_form, senders_at};
use crate::sms::replies::{Keywords, to_e164};
use crate::sms::rules::SmsRules;

impl RepliesConfig {
    pub(super) fn validate(&self, receipts: Option<&ReceiptsConfig>) -> Result<(), ConfigError> {
        for (key, pointer) in [
            ("replies.items_pointer", self.items_pointer.as_ref().filter(|pointer| !pointer.is_empty())),
            ("replies.from_pointer", Some(&self.from_pointer)),
            ("replies.to_pointer", self.to_pointer.as_ref()),
            ("replies.text_pointer", Some(&self.text_pointer)),
            ("replies.id_pointer", self.id_pointer.as_ref()),
            ("replies.time_pointer", self.time_pointer.as_ref()),
        ] {
            pointer.map_or(Ok(()), |pointer| check_pointer(key, pointer))?;
        }
        match &self.token {
            Some(token) if token.expose_secret().len() < MIN_SECRET_LEN => {
                Err(config_error("replies.token_file", format!("must hold at least {MIN_SECRET_LEN} characters")))
            }
            None if receipts.is_none_or(|receipts| receipts.auth == ReceiptAuth::Reference) => {
                Err(config_error("replies.token_file", "is required, unless receipts.auth checks a header"))
            }
            _ => Ok(()),
        }
    }

    /// `is_signed` says whether the callback has the header that receipts need.
    pub(super) fn is_authentic(&self, callback: &Callback<'_>, is_signed: bool) -> bool {
        let Some(token) = &self.token else { return is_signed };
        let query = parse_form(callback.query.unwrap_or_default().as_bytes());
        // A base64 token that is pasted into a URL has its `+` decoded as a space.
        let expected = token.expose_secret().replace('+', " ");
        query["token"].as_str().is_some_and(|given| constant_time_eq(given.replace('+', " "), expected))
    }

    pub(super) fn parse(&self, body: &Value, rules: &SmsRules, keywords: &Keywords) -> Vec<CallbackEvent> {
        let items = items_at(body, self.items_pointer.as_deref());
        items.iter().filter_map(|item| self.parse_item(item, rules, keywords)).collect()
    }

    fn parse_item(&self, item: &Value, rules: &SmsRules, keywords: &Keywords) -> Option<CallbackEvent> {
        let body = item.pointer(&self.text_pointer)?.as_str();
        let message_id = self.id_pointer.as_ref().and_then(|pointer| text_at(item, pointer));
        let message_id = message_id.unwrap_or_else(|| item.to_string());
        let reply = InboundMessage {
            phone_number: text_at(item, &self.from_pointer).and_then(|from| to_e164(&from)).map(Address),
            user_id: None,
            senders: senders_at(item, self.to_pointer.as_deref(), rules),
            sent_at: self.time_pointer.as_ref().and_then(|pointer| parse_time(&text_at(item, pointer)?)),
            text: InboundText::new(Some(&message_id), body, None),
        };
        keywords.parse(&[body], reply)
    }
}

/// Reads an ISO 8601 time. One without an offset is taken as UTC.
fn parse_time(text: &str) -> Option<UnixMs> {
    let time = text.parse::<Timestamp>().or_else(|_| format!("{text}Z").parse()).ok()?;
    Some(UnixMs(time.as_millisecond()))
}
