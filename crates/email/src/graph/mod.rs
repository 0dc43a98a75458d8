//! Microsoft 365, through `sendMail` of Microsoft Graph with raw MIME. Graph has no idempotency key, returns no message
//! id and sends no events. Bounces arrive as emails that quote the header with the tracking mark (Belfry's signed
//! id of the delivery).

mod classify;
pub mod config;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::{Address, EmailMessage};
use belfry_core::ports::provider::ProviderCheckError;
use belfry_domain::Outcome;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse};
use belfry_provider_kit::oauth2::OAuth2Tokens;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{Request, Uri};

use crate::http_api::{ApiEmail, Checked, Classification, EmailApi, limits, request};
use crate::receipts::config::ReceiptsKind;

/// Maximum size of an email. Graph limits a request to 4 MB, and the request is the base64 of the whole email.
const MAX_EMAIL_MIB: usize = 3;

pub struct GraphApi {
    send_uri: Uri,
    user_uri: Uri,
    tokens: OAuth2Tokens,
}

#[async_trait]
impl EmailApi for GraphApi {
    const NAME: &'static str = "Microsoft Graph";
    const RECEIPTS_KIND: ReceiptsKind = ReceiptsKind::Mail;

    fn unsupported_content(&self, mail: &EmailMessage, recipient: &Address) -> Option<String> {
        limits::non_ascii_address(mail, recipient).or_else(|| limits::larger_than(mail, MAX_EMAIL_MIB))
    }

    fn send_request(&self, email: &ApiEmail<'_>) -> Result<Request<Bytes>, Outcome> {
        let mime = email.to_single_recipient_mime(&[])?;
        Ok(request::post(self.send_uri.clone(), "text/plain", STANDARD.encode(&mime.bytes).into_bytes()))
    }

    async fn authorize(&self, request: &mut Request<Bytes>) -> Result<(), Outcome> {
        let token = self.tokens.get(None).await.map_err(|error| error.outcome)?;
        request.headers_mut().insert(AUTHORIZATION, token.authorization.clone());
        Ok(())
    }

    fn on_credentials_refused(&self) {
        self.tokens.discard();
    }

    fn classify(&self, response: &HttpsResponse) -> Classification {
        classify::classify(response)
    }

    async fn probe(&self, client: &HttpsClient) -> Result<Checked, String> {
        self.tokens.get(None).await.map_err(|error| ProviderCheckError::from(error).to_string())?;
        self.tokens.source().check_refresh_token_saved()?;
        let response = request::query(self, client, request::get(self.user_uri.clone())).await?;
        if classify::lacks_directory_permission(&response) {
            return Ok(Checked::Except("that the mailbox exists"));
        }
        request::require_success(self, &response).map(|()| Checked::Fully)
    }
}
