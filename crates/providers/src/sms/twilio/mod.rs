//! Twilio Messages API provider. The API has no idempotency key, so when a call gets no response, its result is taken
//! from Twilio's status callback or from the account's message list.

pub(crate) mod callback;
mod classify;
pub mod config;
mod credentials;
mod kind;
mod message_lookup;

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage};
use belfry_core::ports::callback::{Callback, CallbackEvent, UnverifiedCallbackError};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::{CallContext, LookupFilter, Provider, ProviderCheckError, UpstreamService};
use belfry_domain::Outcome;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_provider_kit::https::retry_after::parse_retry_after;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse, HttpsSettings, common};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error};
use belfry_provider_kit::url::parse_secure_url;
use bytes::Bytes;
use form_urlencoded::Serializer;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request, Uri};
use serde_json::Value;

use self::callback::CallbackEndpoint;
use self::config::TwilioConfig;
use super::rules::{SmsRules, allowed_country, is_messaging_service, is_sid, is_valid_message_id};

/// Number of messages per page of the message list. The response limit below fits a page of maximum-length messages.
const PAGE_SIZE: &str = "50";
const MAX_RESPONSE_BYTES: usize = 640 * 1024;
/// Maximum time in seconds that a message may wait in Twilio's queue.
const MAX_VALIDITY_SECS: u64 = 36_000;

/// A `[providers.<name>]` of kind `twilio`.
pub struct TwilioProvider {
    client: HttpsClient,
    messages_uri: Uri,
    pub(crate) authorization: HeaderValue,
    pub(crate) rules: SmsRules,
    callback_endpoint: Option<CallbackEndpoint>,
    clock: Arc<dyn Clock>,
}

impl TwilioProvider {
    /// Validates the configuration without connecting. `callback_url` is the URL at which Twilio can call Belfry, if
    /// any.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn new(
        config: &TwilioConfig,
        callback_url: Option<String>,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, ConfigError> {
        Ok(Self {
            messages_uri: build_messages_uri(config)?,
            authorization: config.authorization()?,
            rules: build_rules(config)?,
            client: build_client(config)?,
            callback_endpoint: callback_url.map(|url| CallbackEndpoint::new(url, config)).transpose()?,
            clock,
        })
    }

    /// Sets the senders that brands may use, so that callbacks about them are recognised.
    #[must_use]
    pub fn with_brand_senders(mut self, senders: &[String]) -> Self {
        self.rules.brand_senders = senders.to_vec();
        self
    }

    /// Returns the configuration errors that would make [`Self::new`] fail.
    #[must_use]
    pub fn config_errors(config: &TwilioConfig) -> Vec<ConfigError> {
        [
            build_messages_uri(config).err(),
            config.authorization().err(),
            config.sms_keywords().err(),
            build_rules(config).err(),
            build_client(config).err(),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Reads the message list without sending anything; used by `doctor`.
    ///
    /// # Errors
    /// The reason the list cannot be read.
    pub async fn check_connection(&self) -> Result<(), ProviderCheckError> {
        self.list_messages("PageSize=1")
            .await
            .map(drop)
            .map_err(|outcome| ProviderCheckError { reason: outcome.reason().clone(), detail: None })
    }

    async fn list_messages(&self, query: &str) -> Result<Bytes, Outcome> {
        let request = Request::get(format!("{}?{query}", self.messages_uri)).header(AUTHORIZATION, &self.authorization);
        let request = request.body(Bytes::new()).expect("a valid URL with an encoded query is valid");
        let response = self.client.send(request, &|| Ok(())).await.map_err(|error| error.to_outcome())?;
        response.body.clone().filter(|_| response.status.is_success()).ok_or_else(|| self.classify_failure(&response))
    }

    /// Creates a message with these form fields. Returns the response's status and the message's id.
    pub(crate) async fn create_message(
        &self,
        outgoing: &OutgoingMessage,
        fields: &[(&str, &str)],
        call: &CallContext,
    ) -> Result<(u16, String), Outcome> {
        let request = self.build_request(outgoing, fields);
        let response = self.client.send(request, &|| call.commit()).await.map_err(|error| error.to_outcome())?;
        let mut body = response.json();
        let is_accepted = response.status.is_success() && !body["status"].as_str().is_some_and(classify::has_failed);
        match body.get_mut("sid").map(Value::take) {
            Some(Value::String(sid)) if is_accepted && is_valid_message_id(&sid) => Ok((response.status.as_u16(), sid)),
            _ => Err(self.classify_failure(&response)),
        }
    }

    fn build_request(&self, outgoing: &OutgoingMessage, fields: &[(&str, &str)]) -> Request<Bytes> {
        // Without a validity period, a code queued at Twilio could arrive after it has expired.
        let validity_secs =
            outgoing.expires_at.since(self.clock.now()).as_secs().clamp(1, MAX_VALIDITY_SECS).to_string();
        let form = Serializer::new(String::new())
            .extend_pairs(fields)
            .append_pair("ValidityPeriod", &validity_secs)
            .extend_pairs(
                self.callback_endpoint
                    .as_ref()
                    .map(|endpoint| ("StatusCallback", endpoint.status_callback_url(outgoing))),
            )
            .finish();
        let mut request = common::post_request(self.messages_uri.clone(), common::FORM_CONTENT_TYPE, form);
        request.headers_mut().insert(AUTHORIZATION, self.authorization.clone());
        request
    }

    fn classify_failure(&self, response: &HttpsResponse) -> Outcome {
        let body = response.json();
        let code = body["code"].as_u64().or_else(|| body["error_code"].as_u64());
        classify::classify_failure(
            response.status.as_u16(),
            code,
            parse_retry_after(&response.headers, self.clock.now()),
        )
    }
}

#[async_trait]
impl Provider for TwilioProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::Lookup
    }

    fn sends_receipts(&self) -> bool {
        self.callback_endpoint.is_some()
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

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let sms = match self.rules.prepare_sms(outgoing) {
            Ok(sms) => sms,
            Err(reason) => return Outcome::Refused { reason },
        };
        let sender_field = if is_messaging_service(sms.from) { "MessagingServiceSid" } else { "From" };
        let mut fields = vec![("To", sms.to), (sender_field, sms.from), ("Body", sms.text)];
        // Otherwise Twilio's Compliance Toolkit guesses the purpose, and may postpone the message until the morning.
        if call.is_login_code {
            fields.push(("MessageIntent", "otp"));
        } else if outgoing.is_required {
            fields.push(("MessageIntent", "notifications"));
        }
        match self.create_message(outgoing, &fields, call).await {
            Ok((status, sid)) => sms.accepted_outcome(status, Some(sid)),
            Err(outcome) => outcome,
        }
    }

    async fn look_up(&self, outgoing: &OutgoingMessage, filter: &LookupFilter) -> ProviderLookup {
        let Ok(sms) = self.rules.prepare_sms(outgoing) else { return ProviderLookup::Inconclusive };
        let query = Serializer::new(String::new()).extend_pairs([("To", sms.to), ("PageSize", PAGE_SIZE)]).finish();
        self.list_messages(&query)
            .await
            .ok()
            .and_then(|page| message_lookup::find_message(&page, &sms, filter))
            .unwrap_or(ProviderLookup::Inconclusive)
    }

    fn parse_callback(&self, callback: &Callback<'_>) -> Result<CallbackEvent, UnverifiedCallbackError> {
        self.callback_endpoint.as_ref().ok_or(UnverifiedCallbackError)?.verify_and_parse(callback, &self.rules)
    }
}

fn build_messages_uri(config: &TwilioConfig) -> Result<Uri, ConfigError> {
    if is_sid(&config.account_sid, "SK") {
        return Err(config_error(
            "account_sid",
            "is an API key's SID; move it to api_key_sid, and set the AC… SID here",
        ));
    }
    if !is_sid(&config.account_sid, "AC") {
        return Err(config_error(
            "account_sid",
            "must be AC followed by 32 hex digits, as shown on the Twilio Console home page",
        ));
    }
    if config.url.contains(['?', '#']) {
        return Err(config_error("url", "must not contain a query"));
    }
    let url = format!("{}/2010-04-01/Accounts/{}/Messages.json", config.url.trim_end_matches('/'), config.account_sid);
    parse_secure_url(&url).map_err(|requirement| config_error("url", format!("must {requirement}")))
}

fn build_rules(config: &TwilioConfig) -> Result<SmsRules, ConfigError> {
    SmsRules {
        from: config.from.clone(),
        senders: config.senders.clone(),
        countries: config.countries.clone(),
        max_segments: config.max_segments,
        brand_senders: Vec::new(),
    }
    .validate()
}

fn build_client(config: &TwilioConfig) -> Result<HttpsClient, ConfigError> {
    let ca = CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref())?;
    common::build_client((config.connections, &config.timeouts), ca, |defaults| HttpsSettings {
        max_body_bytes: MAX_RESPONSE_BYTES,
        ..defaults
    })
}
