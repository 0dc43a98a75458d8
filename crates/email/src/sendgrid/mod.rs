//! SendGrid's v3 Mail Send API. It has no idempotency key and no search by the caller's reference, so only a webhook
//! event can show whether an unanswered call sent the email.

mod classify;
pub mod config;
mod message;

use async_trait::async_trait;
use belfry_core::message::{Address, EmailMessage};
use belfry_domain::Outcome;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse};
use bytes::Bytes;
use http::{Request, Uri};

use crate::http_api::request::{self, ApiKey};
use crate::http_api::{ApiEmail, Checked, Classification, EmailApi};
use crate::receipts::config::ReceiptsKind;

/// A `[providers.<name>]` of kind `sendgrid`.
pub struct SendGridApi {
    key: ApiKey,
    send_uri: Uri,
    scopes_uri: Uri,
}

#[async_trait]
impl EmailApi for SendGridApi {
    const NAME: &'static str = "SendGrid";
    const RECEIPTS_KIND: ReceiptsKind = ReceiptsKind::Sendgrid;

    fn unsupported_content(&self, mail: &EmailMessage, recipient: &Address) -> Option<String> {
        message::unsupported_content(mail, recipient)
    }

    fn send_request(&self, email: &ApiEmail<'_>) -> Result<Request<Bytes>, Outcome> {
        Ok(request::post_json(self.send_uri.clone(), &message::Message::new(email)))
    }

    async fn authorize(&self, request: &mut Request<Bytes>) -> Result<(), Outcome> {
        self.key.add_to(request);
        Ok(())
    }

    fn secrets(&self) -> &[String] {
        self.key.encodings()
    }

    fn classify(&self, response: &HttpsResponse) -> Classification {
        classify::classify(response)
    }

    async fn probe(&self, client: &HttpsClient) -> Result<Checked, String> {
        let response = request::query(self, client, request::get(self.scopes_uri.clone())).await?;
        request::require_success(self, &response)?;
        match response.json()["scopes"].as_array() {
            Some(scopes) if !scopes.iter().any(|scope| scope == "mail.send") => {
                Err("the API key is valid but lacks the Mail Send permission".to_owned())
            }
            _ => Ok(Checked::Fully),
        }
    }
}
