//! Twilio's callbacks: message status updates and inbound replies. Each is signed with HMAC-SHA1 over the called URL
//! and the sorted form (Twilio, "Webhooks security").

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::{Address, OutgoingMessage};
use belfry_core::ports::callback::{
    Callback, CallbackEvent, CallbackReport, InboundMessage, InboundText, UnverifiedCallbackError,
};
use belfry_domain::ReasonCode;
use belfry_provider_kit::setting::ConfigError;
use http::Uri;
use ring::hmac;

use super::classify::parse_report;
use super::config::TwilioConfig;
use crate::sms::replies::Keywords;
use crate::sms::rules::{SmsRules, is_valid_message_id, sender_circuit_key};
use crate::whatsapp;

/// URL fragment that enables callback retries; by default Twilio only retries connection failures ("Connection
/// overrides"). The fragment is neither sent back nor signed.
const RETRY_FRAGMENT: &str = "#rc=5&rp=ct,rt,5xx";

/// Form fields, sorted in the order in which they are signed.
pub(crate) struct SortedForm(pub BTreeSet<(String, String)>);

impl SortedForm {
    fn parse(bytes: &[u8]) -> Self {
        Self(form_urlencoded::parse(bytes).into_owned().collect())
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    pub fn inbound_text(&self) -> Option<InboundText> {
        InboundText::new(self.get("MessageSid"), self.get("Body"), self.get("ButtonPayload"))
    }

    /// Returns the configured senders that the form names. `sender_field` is the field that holds Belfry's number.
    pub fn matching_senders(&self, sender_field: &str, rules: &SmsRules) -> Vec<String> {
        let candidates = [sender_field, "MessagingServiceSid"].into_iter().filter_map(|name| self.get(name));
        candidates
            .filter(|candidate| rules.all_senders().any(|configured_sender| configured_sender == *candidate))
            .map(str::to_owned)
            .collect()
    }
}

/// The endpoint at which Twilio calls Belfry.
pub(super) struct CallbackEndpoint {
    /// Taken from the configuration, never from the request, whose URL a proxy may rewrite and a forger can choose.
    url: String,
    signature_key: hmac::Key,
    sms_keywords: Keywords,
    whatsapp_keywords: Keywords,
}

impl CallbackEndpoint {
    pub fn new(url: String, config: &TwilioConfig) -> Result<Self, ConfigError> {
        let signing_key = config.callback_signing_key()?;
        Ok(Self {
            url,
            signature_key: hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, signing_key.as_bytes()),
            sms_keywords: config.sms_keywords()?,
            whatsapp_keywords: Keywords::new(whatsapp::STOP_KEYWORDS, &config.stop_keywords, &config.start_keywords)?,
        })
    }

    /// Returns the status callback URL for a message. This URL is the only place where Twilio stores Belfry's ids.
    pub fn status_callback_url(&self, outgoing: &OutgoingMessage) -> String {
        let environment: String = form_urlencoded::byte_serialize(outgoing.environment.as_bytes()).collect();
        format!(
            "{}?delivery={}&environment={environment}&send={}{RETRY_FRAGMENT}",
            self.url, outgoing.delivery, outgoing.send
        )
    }

    pub fn verify_and_parse(
        &self,
        callback: &Callback<'_>,
        rules: &SmsRules,
    ) -> Result<CallbackEvent, UnverifiedCallbackError> {
        let form = SortedForm::parse(callback.body);
        self.verify(callback, &form)?;
        let query = SortedForm::parse(callback.query.unwrap_or_default().as_bytes());
        // A messaging service has one URL for the replies on both channels.
        let event = if form.get("To").is_some_and(|to| to.starts_with(whatsapp::PREFIX)) {
            whatsapp::twilio::parse_event(&query, form, rules, &self.whatsapp_keywords)
        } else if query.get("delivery").is_some() {
            parse_status_report(&query, &form, rules).map(CallbackEvent::Report)
        } else {
            parse_inbound_reply(&form, rules, &self.sms_keywords)
        };
        Ok(event.unwrap_or(CallbackEvent::Ignored))
    }

    fn verify(&self, callback: &Callback<'_>, form: &SortedForm) -> Result<(), UnverifiedCallbackError> {
        let signature = callback.headers.get("x-twilio-signature").ok_or(UnverifiedCallbackError)?;
        let signature = STANDARD.decode(signature).map_err(|_| UnverifiedCallbackError)?;
        let mut signed_suffix = callback.query.map(|query| format!("?{query}")).unwrap_or_default();
        signed_suffix.extend(form.0.iter().flat_map(|(name, value)| [name.as_str(), value]));
        let matches_signature = |url: &String| {
            hmac::verify(&self.signature_key, format!("{url}{signed_suffix}").as_bytes(), &signature).is_ok()
        };
        if matches_signature(&self.url) || self.url_with_port_toggled().as_ref().is_some_and(matches_signature) {
            Ok(())
        } else {
            Err(UnverifiedCallbackError)
        }
    }

    /// Returns the URL with its port added or removed. Twilio signs either form, and its own libraries accept both.
    fn url_with_port_toggled(&self) -> Option<String> {
        let uri: Uri = self.url.parse().ok()?;
        let scheme = uri.scheme_str()?;
        let port = match (uri.port(), scheme) {
            (Some(_), _) => "",
            (None, "https") => ":443",
            (None, _) => ":80",
        };
        Some(format!("{scheme}://{}{port}{}", uri.host()?, uri.path()))
    }
}

pub(crate) fn parse_status_report(query: &SortedForm, form: &SortedForm, rules: &SmsRules) -> Option<CallbackReport> {
    let code = form.get("ErrorCode").and_then(|code| code.parse().ok());
    let sid = form.get("MessageSid").filter(|sid| is_valid_message_id(sid))?;
    let report = parse_report(sid, form.get("MessageStatus")?, code)?;
    let senders = form.matching_senders("From", rules);
    let holds_sender = report.reason.code.is_account_or_sender_error()
        || report.reason.code == ReasonCode::RateLimited
        || code.is_some_and(crate::whatsapp::twilio::is_outage);
    let refused_senders = match form.get("To").filter(|_| holds_sender) {
        Some(to) => senders.iter().map(|sender| sender_circuit_key(sender, to)).collect(),
        None => Vec::new(),
    };
    Some(CallbackReport {
        delivery: query.get("delivery")?.parse().ok()?,
        send: query.get("send")?.parse().ok()?,
        environment: query.get("environment")?.to_owned(),
        senders,
        report,
        refused_senders,
        recipient_ids: Vec::new(),
    })
}

/// Parses an inbound message. `OptOutType` is present if the account has custom keywords.
fn parse_inbound_reply(form: &SortedForm, rules: &SmsRules, keywords: &Keywords) -> Option<CallbackEvent> {
    let text = form.get("OptOutType").or_else(|| form.get("Body"))?;
    // Twilio lifts its own block for exactly this word. "Yes!" more likely answers a question.
    let text = if text.trim().eq_ignore_ascii_case("YES") { "START" } else { text };
    let reply = InboundMessage {
        phone_number: Some(Address(form.get("From")?.to_owned())),
        user_id: None,
        senders: form.matching_senders("To", rules),
        sent_at: None,
        text: form.inbound_text(),
    };
    keywords.parse(&[Some(text)], reply)
}
