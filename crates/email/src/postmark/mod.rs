//! Postmark's email API. It has no idempotency key, so after a call with an unknown outcome its sent messages are
//! searched for the tracking mark (Belfry's signed id of the delivery).

mod classify;
pub mod config;
mod message;

use async_trait::async_trait;
use belfry_core::crypto::mail_mark::DeliveryMark;
use belfry_core::message::{Address, EmailMessage};
use belfry_domain::Outcome;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_provider_kit::https::{HttpsClient, HttpsResponse};
use bytes::Bytes;
use http::{Request, Uri};
use serde_json::Value;

use crate::http_api::request::{self, ApiKey};
use crate::http_api::{ApiEmail, Checked, Classification, EmailApi};
use crate::receipts::config::ReceiptsKind;
use crate::receipts::events::is_valid_provider_ref;
use crate::receipts::tracking::MARK_METADATA_KEY;

/// A `[providers.<name>]` of kind `postmark`.
pub struct PostmarkApi {
    key: ApiKey,
    stream: Option<String>,
    send_uri: Uri,
    search_uri: Uri,
    server_uri: Uri,
    stream_uri: Option<Uri>,
}

#[async_trait]
impl EmailApi for PostmarkApi {
    const NAME: &'static str = "Postmark";
    const RECEIPTS_KIND: ReceiptsKind = ReceiptsKind::Postmark;

    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::Lookup
    }

    fn unsupported_content(&self, mail: &EmailMessage, recipient: &Address) -> Option<String> {
        message::unsupported_content(mail, recipient)
    }

    fn send_request(&self, email: &ApiEmail<'_>) -> Result<Request<Bytes>, Outcome> {
        Ok(request::post_json(self.send_uri.clone(), &message::Message::new(email, self.stream.as_deref())))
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

    async fn look_up(&self, client: &HttpsClient, tracking_mark: &DeliveryMark) -> ProviderLookup {
        let stream_filter = self.stream.as_ref().map(|stream| format!("&messagestream={stream}")).unwrap_or_default();
        let url = format!(
            "{}?count=10&offset=0&metadata_{MARK_METADATA_KEY}={tracking_mark}{stream_filter}",
            self.search_uri
        );
        let uri = url.parse().expect("a mark and a stream id need no escaping");
        match request::query(self, client, request::get(uri)).await {
            Ok(response) if response.status.is_success() => find_message(&response.json(), &tracking_mark.to_string()),
            _ => ProviderLookup::Inconclusive,
        }
    }

    async fn probe(&self, client: &HttpsClient) -> Result<Checked, String> {
        let response = request::query(self, client, request::get(self.server_uri.clone())).await?;
        request::require_success(self, &response)?;
        // A sandbox server reports every email as delivered, so no later check would notice.
        if response.json()["DeliveryType"].as_str().is_some_and(|kind| kind.eq_ignore_ascii_case("sandbox")) {
            return Err("the token is valid, but its server is a sandbox, which delivers no email".to_owned());
        }
        if let Some(uri) = &self.stream_uri {
            let response = request::query(self, client, request::get(uri.clone())).await?;
            request::require_success(self, &response)?;
        }
        Ok(Checked::Fully)
    }
}

/// Interprets a page of search results. Each result must have exactly this tracking mark to match, because a false
/// match would record an unsent email as sent.
fn find_message(page: &Value, tracking_mark: &str) -> ProviderLookup {
    let Some(messages) = page["Messages"].as_array() else { return ProviderLookup::Inconclusive };
    match messages.iter().find(|message| message["Metadata"][MARK_METADATA_KEY] == tracking_mark) {
        Some(message) => {
            let id = message["MessageID"].as_str().filter(|id| is_valid_provider_ref(id));
            ProviderLookup::Found { provider_ref: id.map(str::to_owned) }
        }
        // The search index lags behind sending.
        None if messages.is_empty() => ProviderLookup::Unlisted,
        // The filter was not applied, so the email may be on a later page.
        None => ProviderLookup::Inconclusive,
    }
}
