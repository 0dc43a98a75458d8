//! Meta's WhatsApp Cloud API.

mod callback;
mod classify;
pub mod config;
mod request;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::whatsapp::WhatsAppMessage;
use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::ports::callback::{Callback, CallbackEvent, UnverifiedCallbackError};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::{CallContext, Provider, ProviderCheckError, UpstreamService};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::retry_after::parse_retry_after;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse, common};
use belfry_provider_kit::setting::ConfigError;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request, Uri};
use serde_json::Value;

use self::callback::{CallbackEndpoint, phone_number, user_id};
use self::config::MetaConfig;
use super::catalog::Catalog;
use super::requirements::meta_name;
use super::{RECEIPT_WAIT, accepted, items, parse_message, refuse_content, with_prefix};
use crate::sms::replies::Keywords;
use crate::sms::rules::{allowed_country, sender_circuit_key};

const MAX_CALLBACK_BYTES: usize = 3 * 1024 * 1024;
const HELD_STATUS: &str = "held_for_quality_assessment";

pub struct MetaProvider {
    client: HttpsClient,
    number_uri: Uri,
    messages_uri: Uri,
    app_uri: Uri,
    subscriptions_uri: Option<Uri>,
    authorization: HeaderValue,
    number_id: String,
    sender: String,
    catalog: Catalog,
    countries: Vec<String>,
    callbacks: CallbackEndpoint,
    keywords: Keywords,
    clock: Arc<dyn Clock>,
}

impl MetaProvider {
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn new(config: &MetaConfig, clock: Arc<dyn Clock>) -> Result<Self, ConfigError> {
        Ok(Self {
            client: config.client()?,
            number_uri: config.uri("")?,
            messages_uri: config.uri("/messages")?,
            app_uri: config.object_uri("app", "")?,
            subscriptions_uri: config.account_id()?.map(|id| config.object_uri(id, "/subscribed_apps")).transpose()?,
            authorization: config.authorization()?,
            number_id: config.phone_number_id.clone(),
            sender: with_prefix(config.number()?),
            catalog: Catalog::new(config.template_listing()?, clock.clone()),
            countries: config.countries.clone(),
            callbacks: CallbackEndpoint::new(config.app_secret()?, config.verify_token()?),
            keywords: config.keywords()?,
            clock,
        })
    }

    /// Reads the sending number's profile; used by `doctor`.
    ///
    /// # Errors
    /// The reason it cannot be read.
    pub async fn check_connection(&self) -> Result<(), ProviderCheckError> {
        let failure = match self.get(&self.number_uri).await {
            // An account's or an app's id can be read too, but has no number.
            Ok(response) if let Some(shown) = response.json()["display_phone_number"].as_str() => {
                if shown.chars().filter(char::is_ascii_digit).eq(self.sender.chars().filter(char::is_ascii_digit)) {
                    return Ok(());
                }
                Outcome::Refused {
                    reason: Reason::with_detail(
                        ReasonCode::SetupRefused,
                        "`from` is not the number of `phone_number_id`",
                    ),
                }
            }
            Ok(response) => self.classify_failure(&response),
            Err(outcome) => outcome,
        };
        Err(ProviderCheckError { reason: failure.reason().clone(), detail: None })
    }

    /// Checks that the token's app is subscribed to the business account; used by `doctor`.
    ///
    /// # Errors
    /// What is wrong, as a sentence.
    pub async fn check_subscription(&self) -> Result<&'static str, String> {
        let Some(uri) = &self.subscriptions_uri else { return Ok("subscribed_apps is not checked") };
        let unreadable = |failure: Outcome| format!("cannot read {uri}: {}", failure.reason().describe());
        let response = self.get(uri).await.map_err(unreadable)?;
        if !response.status.is_success() {
            return Err(unreadable(self.classify_failure(&response)));
        }
        let own_app = self.get(&self.app_uri).await.map(|response| response.json()).unwrap_or_default();
        let own_id = &own_app["id"];
        let is_own = |app: &Value| own_id.is_null() || app["whatsapp_business_api_data"]["id"] == *own_id;
        if !items(&response.json()["data"]).any(is_own) {
            return Err(format!(
                "the app is not subscribed, so no receipt or STOP arrives; POST to {uri} with the access token"
            ));
        }
        Ok(if own_id.is_null() {
            "an app is subscribed, but it may not be the token's"
        } else {
            "the app is subscribed"
        })
    }

    async fn get(&self, uri: &Uri) -> Result<HttpsResponse, Outcome> {
        let request = Request::get(uri).header(AUTHORIZATION, &self.authorization);
        let request = request.body(Bytes::new()).expect("the URL and the header are valid");
        self.client.send(request, &|| Ok(())).await.map_err(|error| error.to_outcome())
    }

    async fn try_send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Result<Outcome, Outcome> {
        allowed_country(&outgoing.address.0, &self.countries).map_err(|reason| Outcome::Refused { reason })?;
        let body = request::build_body(outgoing).map_err(refuse_content)?;
        let mut request = common::post_request(self.messages_uri.clone(), "application/json", body);
        request.headers_mut().insert(AUTHORIZATION, self.authorization.clone());
        let response = self.client.send(request, &|| call.commit()).await.map_err(|error| error.to_outcome())?;
        let body = response.json();
        let contact = &body["contacts"][0];
        let other_number = phone_number(&contact["wa_id"]).filter(|number| *number != outgoing.address.0);
        call.recipient_ids.get_or_init(|| other_number.into_iter().chain(user_id(&contact["user_id"])).collect());
        let message = &body["messages"][0];
        let id = message_id(message).filter(|_| response.status.is_success());
        let summary = if message["message_status"] == HELD_STATUS { HELD_STATUS } else { response.status.as_str() };
        Ok(accepted(id.ok_or_else(|| self.classify_failure(&response))?, summary.to_owned()))
    }

    fn classify_failure(&self, response: &HttpsResponse) -> Outcome {
        let retry_after = parse_retry_after(&response.headers, self.clock.now());
        classify::classify_failure(response.status.as_u16(), &response.json()["error"], retry_after)
    }
}

/// Returns a digest of a message's `id`. The id itself contains the recipient's number in base64, so it must not go
/// into a timeline.
fn message_id(message: &Value) -> Option<String> {
    let id = message["id"].as_str().filter(|id| !id.is_empty())?;
    Some(belfry_domain::hex(&belfry_domain::sha256(id)[..16]))
}

#[async_trait]
impl Provider for MetaProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    fn sends_receipts(&self) -> bool {
        true
    }

    fn receipt_wait(&self) -> Option<Duration> {
        Some(RECEIPT_WAIT)
    }

    fn unsupported_content(&self, message: &RenderedContent, _address: &Address) -> Option<String> {
        request::build_content(message).err().map(str::to_owned)
    }

    fn template_mismatch(&self, message: &RenderedContent) -> Option<String> {
        let Ok(WhatsAppMessage::Template(template)) = parse_message(message) else { return None };
        let (name, language) = template.name.as_ref()?;
        self.catalog.mismatch(&meta_name(name, language), &template)
    }

    async fn refresh_templates(&self) -> Result<(), ReasonCode> {
        self.catalog.refresh().await
    }

    fn countries(&self) -> &[String] {
        &self.countries
    }

    fn allows_country(&self, address: &Address) -> bool {
        allowed_country(&address.0, self.countries()).is_ok()
    }

    fn settings_fingerprint(&self) -> Option<String> {
        Some(self.sender.clone())
    }

    fn sender<'a>(&'a self, _outgoing: &'a OutgoingMessage) -> Option<&'a str> {
        Some(&self.sender)
    }

    fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        UpstreamService::configured_sender(sender_circuit_key(&self.sender, &outgoing.address.0))
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        self.try_send(outgoing, call).await.unwrap_or_else(|failure| failure)
    }

    fn parse_callback(&self, callback: &Callback<'_>) -> Result<CallbackEvent, UnverifiedCallbackError> {
        self.callbacks.verify(callback)?;
        Ok(CallbackEvent::Batch(callback::parse_events(callback.body, &self.number_id, &self.sender, &self.keywords)))
    }

    fn max_batch_bytes(&self) -> Option<usize> {
        Some(MAX_CALLBACK_BYTES)
    }

    fn shares_callback_url(&self) -> bool {
        true
    }

    fn answer_challenge(&self, query: &str) -> Option<String> {
        self.callbacks.answer_challenge(query)
    }
}
