//! Delivery receipts in the format that the configuration describes.
//!
//! A receipt is matched to its delivery by the signed reference that was sent with the message. Providers that sign
//! their receipts do not sign the URL, so the reference is verified in every case.

use belfry_core::crypto::mail_mark::{DeliveryMark, MarkKey};
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::callback::{Callback, CallbackEvent, CallbackReport};
use belfry_domain::report::{DeliveryReport, ReportStatus};
use belfry_domain::{Reason, ReasonCode, UnixMs};
use belfry_provider_kit::kind::BuildContext;
use belfry_provider_kit::setting::{ConfigError, config_error};
use serde_json::Value;

use super::config::ReceiptsConfig;
use super::error_codes::{check_pointer, failure_status, find_repeated, text_at};
use super::receipt_auth::Verifier;
use crate::sms::replies::to_e164;
use crate::sms::rules::{SmsRules, is_valid_message_id, sender_circuit_key};

const REFERENCE_PARAMETER: &str = "reference";

/// What routes a message's receipts back to it: the values of the `{reference}` and `{callback_url}` placeholders.
#[derive(Default)]
pub(super) struct ReceiptAddress {
    pub reference: String,
    pub callback_url: String,
}

/// The endpoint to which the provider posts receipts.
pub(super) struct ReceiptEndpoint {
    config: ReceiptsConfig,
    verifier: Option<Verifier>,
    mark_key: MarkKey,
    /// Empty if there is no public URL. In that case the configuration does not use `{callback_url}`.
    url: String,
}

impl ReceiptEndpoint {
    /// Returns `None` if the provider is built without a vault (outside a server), and so has no signing key.
    pub fn new(config: &ReceiptsConfig, context: &BuildContext<'_>) -> Result<Option<Self>, ConfigError> {
        let verifier = Verifier::new(config)?;
        Ok(context.vault.as_ref().map(|vault| Self {
            config: config.clone(),
            verifier,
            mark_key: vault.mark_key.clone(),
            url: context.callback_url.clone().unwrap_or_default(),
        }))
    }

    pub fn address_for(&self, outgoing: &OutgoingMessage) -> ReceiptAddress {
        let reference = self.mark_key.sign(outgoing.delivery, outgoing.send).to_string();
        // Some providers limit the URL's length, so the reference goes in the URL only if their receipts have no field
        // that echoes the reference.
        let callback_url = match self.config.reference_pointer {
            Some(_) => self.url.clone(),
            None => format!("{}?{REFERENCE_PARAMETER}={reference}", self.url),
        };
        ReceiptAddress { reference, callback_url }
    }

    /// Whether the callback has a valid signature or token in its header.
    pub fn is_signed(&self, callback: &Callback<'_>, now: UnixMs) -> bool {
        self.verifier.as_ref().is_some_and(|verifier| verifier.is_authentic(callback, now))
    }

    /// Returns an event for each authentic receipt in the callback.
    pub fn parse(
        &self,
        callback: &Callback<'_>,
        body: &Value,
        is_signed: bool,
        rules: &SmsRules,
    ) -> Vec<CallbackEvent> {
        if self.verifier.is_some() && !is_signed {
            return Vec::new();
        }
        let items = items_at(body, self.config.items_pointer.as_deref());
        items.iter().filter_map(|item| self.parse_item(callback, item, rules)).collect()
    }

    fn parse_item(&self, callback: &Callback<'_>, item: &Value, rules: &SmsRules) -> Option<CallbackEvent> {
        let mark = self.find_verified_reference(callback, item)?;
        let Some(report) = self.parse_report(item) else { return Some(CallbackEvent::Ignored) };
        Some(CallbackEvent::Report(CallbackReport {
            delivery: mark.delivery,
            send: mark.send,
            // These two serve only to record a STOP, which no receipt reports.
            environment: String::new(),
            senders: Vec::new(),
            refused_senders: self.refused_senders(item, report.reason.code, rules),
            report,
            recipient_ids: Vec::new(),
        }))
    }

    /// Returns the circuits to open, so that the provider does not accept and drop further messages.
    fn refused_senders(&self, item: &Value, cause: ReasonCode, rules: &SmsRules) -> Vec<String> {
        let holds_sender = cause.is_account_or_sender_error() || cause == ReasonCode::RateLimited;
        let to_pointer = self.config.to_pointer.as_ref().filter(|_| holds_sender);
        let Some(to) = to_pointer.and_then(|pointer| to_e164(&text_at(item, pointer)?)) else { return Vec::new() };
        let senders = senders_at(item, self.config.from_pointer.as_deref(), rules);
        senders.iter().map(|sender| sender_circuit_key(sender, &to)).collect()
    }

    /// Returns the delivery and send that the receipt's reference identifies, if the reference's signature is valid.
    fn find_verified_reference(&self, callback: &Callback<'_>, body: &Value) -> Option<DeliveryMark> {
        let reference = match &self.config.reference_pointer {
            Some(pointer) => text_at(body, pointer)?,
            None => parse_form(callback.query?.as_bytes())[REFERENCE_PARAMETER].as_str()?.to_owned(),
        };
        reference.parse().ok().filter(|mark| self.mark_key.verify(mark))
    }

    /// Returns `None` for a status that the configuration does not list.
    fn parse_report(&self, body: &Value) -> Option<DeliveryReport> {
        let config = &self.config;
        let provider_ref = text_at(body, &config.id_pointer).filter(|id| is_valid_message_id(id))?;
        let status = text_at(body, &config.status_pointer)?;
        let (status, reason) = if config.failed.contains(&status) {
            let reason =
                config.errors.as_ref().map_or(Reason::new(ReasonCode::Unrecognised), |errors| errors.reason(body));
            (failure_status(reason.code), reason)
        } else if config.delivered.contains(&status) {
            (ReportStatus::Delivered, Reason::new(ReasonCode::Ok))
        } else if config.accepted.contains(&status) {
            (ReportStatus::Accepted, Reason::new(ReasonCode::Ok))
        } else {
            return None;
        };
        Some(DeliveryReport { provider_ref, status, reason })
    }
}

/// Returns the items of a batch, or else the body as the only item.
pub(super) fn items_at<'a>(body: &'a Value, pointer: Option<&str>) -> &'a [Value] {
    pointer.and_then(|pointer| body.pointer(pointer)?.as_array()).map_or(std::slice::from_ref(body), Vec::as_slice)
}

/// Returns the sender at `pointer` if it is one of the provider's. Without a pointer, returns `from` and all `senders`.
pub(super) fn senders_at(item: &Value, pointer: Option<&str>, rules: &SmsRules) -> Vec<String> {
    let named = pointer.map(|pointer| text_at(item, pointer).unwrap_or_default());
    let is_meant = |sender: &&str| match &named {
        Some(named) => named.trim().trim_start_matches('+') == sender.trim_start_matches('+'),
        None => *sender == rules.from || rules.senders.iter().any(|own| own.from == *sender),
    };
    rules.all_senders().filter(is_meant).map(str::to_owned).collect()
}

/// Converts a form to a JSON object, so that pointers apply to both formats.
pub(super) fn parse_form(bytes: &[u8]) -> Value {
    form_urlencoded::parse(bytes).into_owned().collect()
}

pub(super) fn validate(config: &ReceiptsConfig) -> Result<(), ConfigError> {
    check_pointer("receipts.id_pointer", &config.id_pointer)?;
    check_pointer("receipts.status_pointer", &config.status_pointer)?;
    config.reference_pointer.iter().try_for_each(|pointer| check_pointer("receipts.reference_pointer", pointer))?;
    config.to_pointer.iter().try_for_each(|pointer| check_pointer("receipts.to_pointer", pointer))?;
    config.from_pointer.iter().try_for_each(|pointer| check_pointer("receipts.from_pointer", pointer))?;
    config.errors.iter().try_for_each(|errors| errors.validate("receipts.errors"))?;
    let mut items_pointer = config.items_pointer.iter().filter(|pointer| !pointer.is_empty());
    items_pointer.try_for_each(|pointer| check_pointer("receipts.items_pointer", pointer))?;
    if config.items_pointer.is_some() && config.reference_pointer.is_none() {
        return Err(config_error(
            "receipts.reference_pointer",
            "is required with items_pointer, because a URL names only one message",
        ));
    }
    if config.delivered.is_empty() && config.failed.is_empty() {
        return Err(config_error("receipts.delivered", "must list at least one status, unless `failed` does"));
    }
    if let Some(status) = find_repeated(config.accepted.iter().chain(&config.delivered).chain(&config.failed)) {
        return Err(config_error("receipts", format!("lists the status \"{status}\" twice")));
    }
    Verifier::new(config).map(drop)
}
