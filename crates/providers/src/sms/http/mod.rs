//! SMS provider for an HTTP API described in the configuration: one POST, the conditions that its response must
//! meet, and the format of its delivery receipts.

pub mod config;
mod error_codes;
mod kind;
mod receipt_auth;
mod receipts;
mod replies;
mod request;
mod validity;

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage};
use belfry_core::ports::callback::{Callback, CallbackEvent, UnverifiedCallbackError};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::{CallContext, Provider, UpstreamService};
use belfry_domain::outcome::{DuplicateProtection, ThrottleScope};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::retry_after::parse_retry_after;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse, common};
use belfry_provider_kit::kind::BuildContext;
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error};

use self::config::HttpSmsConfig;
use self::error_codes::{check_pointer, text_at};
use self::receipts::{ReceiptAddress, ReceiptEndpoint, parse_form};
use self::request::build_request;
use self::validity::Validity;
use super::replies::{Keywords, SMS_STOP_KEYWORDS};
use super::rules::{PreparedSms, SmsRules, allowed_country, is_valid_message_id};

const MAX_BATCH_BYTES: usize = 1024 * 1024;

/// A `[providers.<name>]` of kind `http_sms`.
pub struct HttpSmsProvider {
    config: HttpSmsConfig,
    client: HttpsClient,
    rules: SmsRules,
    keywords: Keywords,
    receipt_endpoint: Option<ReceiptEndpoint>,
    clock: Arc<dyn Clock>,
}

impl HttpSmsProvider {
    /// Validates the configuration without connecting.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn new(config: &HttpSmsConfig, context: &BuildContext<'_>) -> Result<Self, ConfigError> {
        validate_api_description(config)?;
        let receipt_endpoint = config.receipts.as_ref().map(|receipts| ReceiptEndpoint::new(receipts, context));
        Ok(Self {
            config: config.clone(),
            client: build_client(config)?,
            rules: SmsRules { brand_senders: context.brand_senders.sms.clone(), ..build_rules(config)? },
            keywords: build_keywords(config)?,
            receipt_endpoint: receipt_endpoint.transpose()?.flatten(),
            clock: context.clock.clone(),
        })
    }

    /// Returns the configuration errors that would make [`Self::new`] fail.
    #[must_use]
    pub fn config_errors(config: &HttpSmsConfig) -> Vec<ConfigError> {
        [
            validate_api_description(config).err(),
            build_rules(config).err(),
            build_keywords(config).err(),
            build_client(config).err(),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Maps a response to an outcome. Only the status or error code is reported: the body may contain the phone number.
    fn classify(&self, response: &HttpsResponse, sms: &PreparedSms<'_>) -> Outcome {
        let (status, body) = (response.status.as_u16(), response.json());
        let reason = |code| Reason::with_detail(code, status.to_string());
        let failed_condition =
            self.config.accepted.iter().find(|(pointer, value)| body.pointer(pointer) != Some(value));
        let retry_after = parse_retry_after(&response.headers, self.clock.now());
        // After a 5xx the message may have been sent, whatever the body says.
        let is_refusal = if response.status.is_success() { failed_condition.is_some() } else { status < 500 };
        let error_codes = self.config.errors.as_ref().filter(|_| is_refusal);
        if let Some(outcome) = error_codes.and_then(|error_codes| error_codes.outcome(&body, retry_after)) {
            return outcome;
        }
        match (status, failed_condition) {
            (200..=299, None) => {
                let message_id = self.config.id_pointer.as_ref().and_then(|pointer| text_at(&body, pointer));
                sms.accepted_outcome(status, message_id.filter(|id| is_valid_message_id(id)))
            }
            // An unexpected value may be another form of success, so the outcome is unknown.
            (200..=299, Some((pointer, _))) => {
                let mismatch_reason = Reason::with_detail(
                    ReasonCode::Unrecognised,
                    format!("{status}, but {pointer} does not match the value in `accepted`"),
                );
                Outcome::Unknown { retry_after: None, reason: mismatch_reason }
            }
            (400 | 422, _) => Outcome::Refused { reason: reason(ReasonCode::ContentRefused) },
            (401 | 402, _) => common::credential_throttled_outcome(reason(ReasonCode::CredentialRefused)),
            _ => common::classify_by_status(status, status.to_string(), retry_after, ThrottleScope::Provider),
        }
    }
}

#[async_trait]
impl Provider for HttpSmsProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        self.config
            .idempotency_window
            .map_or(DuplicateProtection::None, |window| DuplicateProtection::IdempotencyKey(window.0))
    }

    fn sends_receipts(&self) -> bool {
        self.receipt_endpoint.is_some()
    }

    fn parse_callback(&self, callback: &Callback<'_>) -> Result<CallbackEvent, UnverifiedCallbackError> {
        let endpoint = self.receipt_endpoint.as_ref();
        let is_signed = endpoint.is_some_and(|endpoint| endpoint.is_signed(callback, self.clock.now()));
        let body = serde_json::from_slice(callback.body).unwrap_or_else(|_| parse_form(callback.body));
        let mut events =
            endpoint.map(|endpoint| endpoint.parse(callback, &body, is_signed, &self.rules)).unwrap_or_default();
        // A reply can carry the reference of the message that it answers, so every callback is read both ways.
        match self.config.replies.as_ref().filter(|replies| replies.is_authentic(callback, is_signed)) {
            Some(replies) => events.extend(replies.parse(&body, &self.rules, &self.keywords)),
            None if events.is_empty() && !is_signed => return Err(UnverifiedCallbackError),
            None => {}
        }
        Ok(if events.len() > 1 { CallbackEvent::Batch(events) } else { events.pop().unwrap_or(CallbackEvent::Ignored) })
    }

    fn max_batch_bytes(&self) -> Option<usize> {
        let has_batches = self.config.receipts.as_ref().is_some_and(|receipts| receipts.items_pointer.is_some())
            || self.config.replies.as_ref().is_some_and(|replies| replies.items_pointer.is_some());
        has_batches.then_some(MAX_BATCH_BYTES)
    }

    fn may_ignore_stop(&self, sender: &str) -> bool {
        self.config.replies.is_some() && self.rules.all_senders().any(|own| own == sender)
    }

    fn countries(&self) -> &[String] {
        &self.rules.countries
    }

    fn allows_country(&self, address: &Address) -> bool {
        allowed_country(&address.0, self.countries()).is_ok()
    }

    fn max_sms_segments(&self) -> Option<u16> {
        Some(self.rules.max_segments)
    }

    fn loses_sender_to_brand(&self, sms_from: &str) -> bool {
        self.rules.loses_sender_to_brand(sms_from)
    }

    fn settings_fingerprint(&self) -> Option<String> {
        Some(self.rules.sender_fingerprint())
    }

    fn sender<'a>(&'a self, outgoing: &'a OutgoingMessage) -> Option<&'a str> {
        Some(self.rules.sender(outgoing))
    }

    fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        self.rules.sender_circuit(outgoing)
    }

    /// Only the HTTP status is known, and APIs return 400 for an empty balance as well as for a bad number, so a
    /// content refusal counts as unrecognised.
    fn is_unrecognised_refusal(&self, reason: &Reason) -> bool {
        matches!(reason.code, ReasonCode::Unrecognised | ReasonCode::ContentRefused)
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let sms = match self.rules.prepare_sms(outgoing) {
            Ok(sms) => sms,
            Err(reason) => return Outcome::Refused { reason },
        };
        let receipt_address = self.receipt_endpoint.as_ref().map(|endpoint| endpoint.address_for(outgoing));
        let validity = Validity::new(outgoing.expires_at, self.clock.now(), self.config.validity);
        let request =
            build_request(&self.config, &sms, &outgoing.uuid(), &receipt_address.unwrap_or_default(), &validity)
                .expect("the request template was validated at startup");
        match self.client.send(request, &|| call.commit()).await {
            Ok(response) => self.classify(&response, &sms),
            Err(error) => error.to_outcome(),
        }
    }
}

fn validate_api_description(config: &HttpSmsConfig) -> Result<(), ConfigError> {
    config.accepted.keys().try_for_each(|pointer| check_pointer("accepted", pointer))?;
    config.id_pointer.iter().try_for_each(|pointer| check_pointer("id_pointer", pointer))?;
    config.errors.iter().try_for_each(|errors| errors.validate("errors"))?;
    config.receipts.iter().try_for_each(receipts::validate)?;
    config.replies.iter().try_for_each(|replies| replies.validate(config.receipts.as_ref()))?;
    if config.receipts.is_some() && config.id_pointer.is_none() {
        return Err(config_error("id_pointer", "is required with receipts, which name the provider's message ID"));
    }
    if config.validity.is_some_and(|limits| limits.min.0 > limits.max.0) {
        return Err(config_error("validity", "has a min that is longer than its max"));
    }
    let sms = PreparedSms { from: "", to: "", text: "" };
    build_request(config, &sms, "", &ReceiptAddress::default(), &Validity::default()).map(drop)
}

fn build_keywords(config: &HttpSmsConfig) -> Result<Keywords, ConfigError> {
    if config.replies.is_none() && !(config.stop_keywords.is_empty() && config.start_keywords.is_empty()) {
        return Err(config_error("replies", "is required with stop_keywords and start_keywords"));
    }
    Keywords::new(SMS_STOP_KEYWORDS, &config.stop_keywords, &config.start_keywords)
}

fn build_rules(config: &HttpSmsConfig) -> Result<SmsRules, ConfigError> {
    SmsRules {
        from: config.from.clone(),
        senders: config.senders.clone(),
        countries: config.countries.clone(),
        max_segments: config.max_segments,
        brand_senders: Vec::new(),
    }
    .validate()
}

fn build_client(config: &HttpSmsConfig) -> Result<HttpsClient, ConfigError> {
    let ca = CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref())?;
    common::build_client((config.connections, &config.timeouts), ca, |defaults| defaults)
}
