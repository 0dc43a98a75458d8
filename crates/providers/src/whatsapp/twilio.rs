//! `kind = "twilio_whatsapp"`: the SMS provider's endpoint and callbacks, with WhatsApp's addresses and content.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::whatsapp::WhatsAppMessage;
use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::ports::callback::{Callback, CallbackEvent, InboundMessage, UnverifiedCallbackError};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::{CallContext, Provider, UpstreamService};
use belfry_domain::outcome::{DuplicateProtection, ThrottleScope};
use belfry_domain::{ChannelKind, Outcome, ReasonCode};
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, ProviderKind, SecretLoader, SmsScope};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error};
use belfry_provider_kit::url::parse_secure_url;
use http::Uri;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::catalog::{Catalog, Listing};
use super::requirements::parse_twilio_page;
use super::{PREFIX, RECEIPT_WAIT, Unsupported, accepted, parse_message, refuse_content, with_prefix};
use crate::sms::error_kind::ErrorKind;
use crate::sms::replies::{Keywords, to_e164};
use crate::sms::rules::{SmsRules, allowed_country, default_max_segments, is_messaging_service};
use crate::sms::twilio::TwilioProvider;
use crate::sms::twilio::callback::{SortedForm, parse_status_report};
use crate::sms::twilio::config::{TwilioConfig, default_url};

const CONTENT_URL: &str = "https://content.twilio.com";
const MAX_BODY_CHARS: usize = 1_600;
const SENDER_RULE: &str = "must be a phone number such as +46700000001, without `whatsapp:`, or a messaging service";

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub struct TwilioWhatsAppConfig(TwilioConfig);

#[async_trait]
impl ProviderKind for TwilioWhatsAppConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::WhatsApp)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        self.0.load_secrets(loader);
    }

    fn validate(&self) -> Vec<ConfigError> {
        let is_sender = |from: &str| from.starts_with('+') || is_messaging_service(from);
        let mut errors = Vec::new();
        if !is_sender(&self.0.from) {
            errors.push(config_error("from", SENDER_RULE));
        }
        if !self.0.senders.iter().all(|sender| is_sender(&sender.from)) {
            errors.push(config_error("senders", format!("each `from` {SENDER_RULE}")));
        }
        if self.0.max_segments != default_max_segments() {
            errors.push(config_error("max_segments", "applies only to SMS"));
        }
        errors.extend(TwilioProvider::config_errors(&self.0));
        errors.extend(templates_uri(&self.0).err());
        errors
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        let provider = TwilioWhatsApp::new(&self.0, context.callback_url.clone(), context.clock.clone())?;
        Ok(BuiltProvider::new(provider, self.0.connections))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        let connection = self.0.probe(context).await?;
        let provider = TwilioWhatsApp::new(&self.0, None, context.clock.clone()).map_err(|error| error.to_string())?;
        Ok(format!("{connection}; {}", provider.catalog.probe("content_url").await?))
    }

    /// WhatsApp reports most failures only in receipts, and leaves STOP to the sender.
    fn needs_public_url(&self) -> bool {
        true
    }

    fn sms_scope(&self) -> Option<SmsScope<'_>> {
        self.0.sms_scope()
    }
}

fn templates_uri(config: &TwilioConfig) -> Result<Option<Uri>, ConfigError> {
    let default = (config.url == default_url()).then_some(CONTENT_URL);
    let Some(url) = config.content_url.as_deref().or(default) else { return Ok(None) };
    let uri = parse_secure_url(&format!("{}/v1/Content", url.trim_end_matches('/')));
    uri.map(Some).map_err(|requirement| config_error("content_url", format!("must {requirement}")))
}

pub struct TwilioWhatsApp {
    catalog: Catalog,
    twilio: TwilioProvider,
    /// Each configured sender, and the same with [`PREFIX`].
    senders: BTreeMap<String, String>,
}

impl TwilioWhatsApp {
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn new(
        config: &TwilioConfig,
        callback_url: Option<String>,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, ConfigError> {
        let twilio = TwilioProvider::new(config, callback_url, clock.clone())?;
        let listing = match templates_uri(config)? {
            Some(uri) => Some(Listing {
                client: Listing::build_client(
                    &config.timeouts,
                    CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref())?,
                )?,
                uri,
                first_query: "PageSize=100",
                authorization: twilio.authorization.clone(),
                parse_page: parse_twilio_page,
            }),
            None => None,
        };
        let senders = twilio.rules.all_senders().map(|sender| (sender.to_owned(), with_prefix(sender))).collect();
        Ok(Self { catalog: Catalog::new(listing, clock), twilio, senders })
    }

    async fn try_send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Result<Outcome, Outcome> {
        let rules = &self.twilio.rules;
        let country =
            allowed_country(&outgoing.address.0, &rules.countries).map_err(|reason| Outcome::Refused { reason })?;
        let mut fields = content_fields(&outgoing.message).map_err(refuse_content)?;
        // The template may not have been cached at accept, and Twilio would fill in its sample values.
        if let Some(mismatch) = self.template_mismatch(&outgoing.message) {
            return Err(refuse_content(mismatch));
        }
        fields.push(("To", with_prefix(&outgoing.address.0)));
        fields.push(match rules.select_sender(outgoing, country) {
            service if is_messaging_service(service) => ("MessagingServiceSid", service.to_owned()),
            number => ("From", with_prefix(number)),
        });
        let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let (status, sid) = self.twilio.create_message(outgoing, &fields, call).await?;
        Ok(accepted(sid, status.to_string()))
    }
}

pub(crate) fn parse_event(
    query: &SortedForm,
    form: SortedForm,
    rules: &SmsRules,
    keywords: &Keywords,
) -> Option<CallbackEvent> {
    let text = form.inbound_text();
    let strip = |(name, value): (String, String)| (name, value.trim_start_matches(PREFIX).to_owned());
    let form = SortedForm(form.0.into_iter().map(strip).collect());
    let prefixed = |senders: &[String]| senders.iter().map(|sender| with_prefix(sender)).collect::<Vec<_>>();
    let user_id = form.get("ExternalUserId").filter(|id| !id.is_empty()).map(str::to_owned);
    if query.get("delivery").is_none() {
        let texts = ["OptOutType", "Body", "ButtonPayload"].map(|name| form.get(name));
        let mut senders = prefixed(&form.matching_senders("To", rules));
        // A reply to a messaging service is also stored for its number, which may move to another provider.
        let number = form.get("To").map(with_prefix).filter(|number| !senders.is_empty() && !senders.contains(number));
        senders.extend(number);
        // If WhatsApp withholds the number, `From` has the user's id.
        let from = form.get("From")?;
        let phone_number = to_e164(from).map(Address);
        let user_id = user_id.or_else(|| phone_number.is_none().then(|| from.to_owned()));
        return keywords.parse(&texts, InboundMessage { phone_number, user_id, senders, sent_at: None, text });
    }
    let mut report = parse_status_report(query, &form, rules)?;
    report.recipient_ids = form.get("To").and_then(to_e164).into_iter().chain(user_id).collect();
    report.senders = prefixed(&report.senders);
    Some(if form.get("MessageStatus")? == "read" { CallbackEvent::Read(report) } else { CallbackEvent::Report(report) })
}

#[async_trait]
impl Provider for TwilioWhatsApp {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    fn sends_receipts(&self) -> bool {
        self.twilio.sends_receipts()
    }

    fn receipt_wait(&self) -> Option<Duration> {
        Some(RECEIPT_WAIT)
    }

    fn unsupported_content(&self, message: &RenderedContent, _address: &Address) -> Option<String> {
        content_fields(message).err().map(str::to_owned)
    }

    fn template_mismatch(&self, message: &RenderedContent) -> Option<String> {
        let Ok(WhatsAppMessage::Template(template)) = parse_message(message) else { return None };
        self.catalog.mismatch(template.content_sid.as_ref()?, &template)
    }

    async fn refresh_templates(&self) -> Result<(), ReasonCode> {
        self.catalog.refresh().await
    }

    fn countries(&self) -> &[String] {
        &self.twilio.rules.countries
    }

    fn allows_country(&self, address: &Address) -> bool {
        allowed_country(&address.0, self.countries()).is_ok()
    }

    fn settings_fingerprint(&self) -> Option<String> {
        self.twilio.settings_fingerprint()
    }

    fn sender<'a>(&'a self, outgoing: &'a OutgoingMessage) -> Option<&'a str> {
        self.senders.get(self.twilio.rules.sender(outgoing)).map(String::as_str)
    }

    fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        self.twilio.sender_circuit(outgoing)
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        self.try_send(outgoing, call).await.unwrap_or_else(|failure| failure)
    }

    fn parse_callback(&self, callback: &Callback<'_>) -> Result<CallbackEvent, UnverifiedCallbackError> {
        self.twilio.parse_callback(callback)
    }
}

fn content_fields(content: &RenderedContent) -> Result<Vec<(&'static str, String)>, Unsupported> {
    let template = match parse_message(content)? {
        WhatsAppMessage::Text(text) if text.chars().count() > MAX_BODY_CHARS => {
            return Err("Twilio limits `text` to 1600 characters");
        }
        WhatsAppMessage::Text(text) => return Ok(vec![("Body", text)]),
        WhatsAppMessage::Template(template) => template,
    };
    if !template.components.is_empty() {
        return Err("Twilio takes the values of headers and buttons in `parameters`, not in `components`");
    }
    let mut fields = vec![("ContentSid", template.content_sid.ok_or("Twilio needs the template's `content_sid`")?)];
    if !template.parameters.is_empty() {
        let numbered = (1_usize..).zip(template.parameters);
        let variables = numbered.map(|(number, value)| (value.name.unwrap_or_else(|| number.to_string()), value.text));
        fields.push(("ContentVariables", variables.collect::<Value>().to_string()));
    }
    Ok(fields)
}

/// Whether the error code says that Twilio's or Meta's WhatsApp service is failing.
pub(crate) const fn is_outage(code: u64) -> bool {
    matches!(code, 63009 | 63010 | 63012)
}

/// Classifies the error codes that SMS does not have.
pub(crate) const fn classify_error_code(code: u64) -> Option<(ErrorKind, ReasonCode)> {
    Some(match code {
        63003 | 63024 | 63031 => (ErrorKind::Permanent, ReasonCode::BadNumber),
        // The person has blocked the sender, or has not joined the sandbox.
        63014 | 63015 => (ErrorKind::Permanent, ReasonCode::RecipientRefused),
        // The person has turned off marketing. Not a STOP, which would also block login codes.
        63033 | 63050 => (ErrorKind::Permanent, ReasonCode::Unsubscribed),
        // The content or its media cannot be used.
        63006 | 63019 | 63030 | 63034 => (ErrorKind::Permanent, ReasonCode::ContentRefused),
        _ if is_outage(code) => (ErrorKind::Temporary, ReasonCode::TryLater),
        // Against Meta's policy, free text outside the 24-hour window, or marketing that Meta withholds.
        63013 | 63016 | 63026 | 63032 | 63049 => (ErrorKind::Permanent, ReasonCode::PolicyRefused),
        // The template is unknown, rejected, paused or disabled, or the values do not fit it.
        21655 | 21656 | 63005 | 63021 | 63027 | 63028 | 63040..=63042 => {
            (ErrorKind::Permanent, ReasonCode::ContentRefused)
        }
        63017 | 63018 => (ErrorKind::RateLimited(ThrottleScope::Provider), ReasonCode::RateLimited),
        // The number is not a working WhatsApp sender, or Meta has locked or disabled its account.
        63001 | 63002 | 63007 | 63008 | 63020 | 63051 | 63109 | 63112 => (ErrorKind::Sender, ReasonCode::SenderRefused),
        _ => return None,
    })
}
