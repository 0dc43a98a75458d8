//! The requests of `fetch` steps, with the address checks and the signature of a webhook.

use belfry_core::ports::provider::FetchRequest;
use belfry_domain::workflow::{FetchError, FetchFailure};
use belfry_domain::{ReasonCode, hex, sha256};
use belfry_provider_kit::https::HttpsError;
use belfry_provider_kit::https::retry_after::parse_retry_after;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderValue, Method, Uri};

use super::WebhookProvider;

impl WebhookProvider {
    pub(super) fn validate_fetch(&self, fetch: &FetchRequest) -> Result<Uri, FetchFailure> {
        let uri = self.validate_url(&fetch.url).map_err(|_| FetchFailure::Blocked)?;
        let keys = fetch.signing_keys.as_ref().unwrap_or(&self.signing_keys);
        if keys.is_empty() { Err(FetchFailure::NoSigningKey) } else { Ok(uri) }
    }

    pub(super) async fn fetch_body(&self, fetch: FetchRequest) -> Result<Vec<u8>, FetchError> {
        let uri = self.validate_fetch(&fetch)?;
        let keys = fetch.signing_keys.as_ref().unwrap_or(&self.signing_keys);
        let method = if fetch.body.is_some() { Method::POST } else { Method::GET };
        // Standard Webhooks signs only the id, the time and the body, so the id carries the method and the URL.
        let signed_id = format!("{}_{}", fetch.id, hex(&sha256(format!("{method} {uri}"))));
        let mut request = self
            .signed_post(uri, &signed_id, &fetch.body.unwrap_or_default(), keys)
            .ok_or(FetchFailure::NoSigningKey)?;
        if method == Method::GET {
            *request.method_mut() = method;
            request.headers_mut().remove(CONTENT_TYPE);
        }
        let headers = request.headers_mut();
        headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        headers.extend(fetch.headers);
        headers.insert("idempotency-key", HeaderValue::try_from(fetch.id).map_err(|_| FetchFailure::NoSigningKey)?);
        let response = self.client.send(request, &|| Ok(())).await.map_err(|error| match error {
            HttpsError::InternalAddress => FetchFailure::Blocked,
            HttpsError::Unknown { code: ReasonCode::TimedOutAfter } => FetchFailure::TimedOut,
            _ => FetchFailure::Unreachable,
        })?;
        if !response.status.is_success() {
            let retry_after = parse_retry_after(&response.headers, self.clock.now());
            return Err(FetchError { failure: FetchFailure::Status(response.status.as_u16()), retry_after });
        }
        let failure = if response.is_too_large { FetchFailure::TooLarge } else { FetchFailure::Incomplete };
        Ok(response.body.ok_or(failure)?.into())
    }
}
