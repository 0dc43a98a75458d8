//! Exchanges a service account's signed assertion for an OAuth access token (RFC 7523, 2.1).

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::credential_cache::CredentialSource;
use belfry_core::ports::clock::Clock;
use belfry_domain::outcome::ReasonCode;
use belfry_provider_kit::https::HttpsClient;
use belfry_provider_kit::https::common::FORM_CONTENT_TYPE;
use belfry_provider_kit::oauth2::{AccessToken, AccessTokenError, request_token};
use bytes::Bytes;
use http::Request;
use http::header::CONTENT_TYPE;

use super::account::ServiceAccount;

/// Fetches access tokens for a service account, using the JWT bearer grant.
pub(super) struct ServiceAccountGrant {
    pub account: ServiceAccount,
    pub client: HttpsClient,
    pub clock: Arc<dyn Clock>,
}

#[async_trait]
impl CredentialSource for ServiceAccountGrant {
    type Credential = AccessToken;
    type Error = AccessTokenError;

    async fn fetch(&self) -> Result<(AccessToken, Duration), AccessTokenError> {
        let assertion = self
            .account
            .sign_assertion(self.clock.now())
            .map_err(|_| AccessTokenError::refused(ReasonCode::CredentialRefused))?;
        let request = build_request(&self.account.token_uri, &assertion)
            .map_err(|_| AccessTokenError::refused(ReasonCode::SetupRefused))?;
        request_token(&self.client, request, &*self.clock).await
    }
}

fn build_request(uri: &str, assertion: &str) -> Result<Request<Bytes>, http::Error> {
    // The assertion contains only base64url characters and dots, which need no escaping.
    let body = format!("grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion={assertion}");
    Request::post(uri).header(CONTENT_TYPE, FORM_CONTENT_TYPE).body(Bytes::from(body))
}

#[cfg(test)]
mod tests {
    use http::Method;

    use super::*;

    #[test]
    fn token_request_is_form_encoded() {
        let request = build_request("https://oauth2.googleapis.com/token", "aa.bb-_.cc").unwrap();
        assert_eq!((request.method(), request.uri().path()), (&Method::POST, "/token"));
        assert_eq!(request.headers()[CONTENT_TYPE], "application/x-www-form-urlencoded");
        let form = "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=aa.bb-_.cc";
        assert_eq!(request.body(), form);
    }
}
