//! Sends email through a provider's HTTP API.
//!
//! A provider implements two traits: [`EmailApi`], which builds its requests and classifies its responses, and
//! [`EmailApiConfig`] for its configuration section. [`EmailApiKind`] connects them to the provider registry and adds
//! what all APIs share: the HTTPS client, the tracking mark, receipts and the redaction of responses.
//!
//! Each request has one recipient, as each SMTP transaction does. Nothing here repeats a request that may have had an
//! effect.

mod api_key_config;
mod email;
mod kind;
pub mod limits;
mod provider;
pub mod request;
mod verdict;

use async_trait::async_trait;
use belfry_core::crypto::mail_mark::DeliveryMark;
use belfry_core::message::{Address, EmailMessage};
use belfry_domain::Outcome;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_provider_kit::https::{HttpsClient, HttpsResponse};
use bytes::Bytes;
use http::Request;

pub(crate) use self::api_key_config::{api_key_config, api_key_config_methods};
pub use self::email::{ApiEmail, ApiMailbox};
pub use self::kind::{CommonSettings, EmailApiConfig, EmailApiKind};
pub use self::verdict::{Classification, Verdict};
use crate::receipts::config::ReceiptsKind;

/// One provider's HTTP API.
#[async_trait]
pub trait EmailApi: Send + Sync + 'static {
    /// The provider's name in messages, such as `Postmark`.
    const NAME: &'static str;
    /// The format of the provider's receipts, which is the default for `receipts.kind`.
    const RECEIPTS_KIND: ReceiptsKind;

    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    /// Describes any content of this email that the API does not support, as a phrase that completes the error message
    /// "`NAME` cannot send". Never quotes the email. Checked when a request is accepted, and again before each call.
    fn unsupported_content(&self, mail: &EmailMessage, recipient: &Address) -> Option<String>;

    /// Builds the request that sends `email`, without credentials. It must be the same on every attempt.
    ///
    /// # Errors
    /// The outcome of the attempt, if the email cannot be built.
    fn send_request(&self, email: &ApiEmail<'_>) -> Result<Request<Bytes>, Outcome>;

    /// Adds credentials or a signature to a finished request. Must apply its own deadline to every wait.
    ///
    /// # Errors
    /// The outcome of the attempt, if no credentials are available. Never `Unknown`, because nothing has been sent.
    async fn authorize(&self, request: &mut Request<Bytes>) -> Result<(), Outcome>;

    /// Called when the provider has refused the credentials, so that cached ones can be discarded.
    fn on_credentials_refused(&self) {}

    /// Returns the credentials to mask wherever a response quotes them.
    fn secrets(&self) -> &[String] {
        &[]
    }

    /// Classifies the response to [`Self::send_request`].
    fn classify(&self, response: &HttpsResponse) -> Classification;

    /// Searches the provider's sent email for `mark`. Used only if the duplicate protection is `Lookup`.
    async fn look_up(&self, _client: &HttpsClient, _mark: &DeliveryMark) -> ProviderLookup {
        ProviderLookup::Inconclusive
    }

    /// Checks the credentials for `belfry doctor`, without sending an email.
    ///
    /// # Errors
    /// Describes the problem; see [`request::query`] and [`request::require_success`].
    async fn probe(&self, client: &HttpsClient) -> Result<Checked, String>;
}

/// How much a successful probe could check.
pub enum Checked {
    Fully,
    /// The credentials may not read something that decides whether emails arrive. Completes "cannot check".
    Except(&'static str),
}
