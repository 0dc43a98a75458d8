//! Requests access tokens with client credentials or a refresh token.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::credential_cache::{CredentialCache, CredentialSource};
use belfry_core::ports::clock::Clock;
use bytes::Bytes;
use http::header::{ACCEPT, DATE};
use http::{HeaderValue, Request, Uri};
use secrecy::{ExposeSecret as _, SecretString};

use super::refresh_token::{RefreshToken, RefreshTokens};
use super::{AccessToken, AccessTokenError, OAuth2Config, response, to_access_token};
use crate::https::HttpsClient;
use crate::https::common::{FORM_CONTENT_TYPE, post_request};
use crate::kind::RetainedState;
use crate::setting::{ConfigError, reread_secret};

/// The current access token of an OAuth client.
pub type OAuth2Tokens = CredentialCache<OAuth2Grant>;

/// The grant that an [`OAuth2Config`] describes.
pub struct OAuth2Grant {
    client: HttpsClient,
    token_uri: Uri,
    client_id: String,
    client_secret: Option<SecretString>,
    client_secret_file: Option<PathBuf>,
    refresh_token: Option<Arc<RefreshToken>>,
    scope: Option<String>,
    clock: Arc<dyn Clock>,
}

impl OAuth2Config {
    /// Builds the token cache without connecting. A rotated refresh token is kept in `retained_state`.
    ///
    /// # Errors
    /// Names the invalid key.
    pub fn build(&self, clock: Arc<dyn Clock>, retained_state: &RetainedState) -> Result<OAuth2Tokens, ConfigError> {
        if let Some(error) = self.validate().into_iter().next() {
            return Err(error);
        }
        let grant = OAuth2Grant {
            client: self.build_client()?,
            token_uri: self.token_uri()?,
            client_id: self.client_id.clone(),
            client_secret: self.client_secret.clone(),
            client_secret_file: self.client_secret_file.clone(),
            refresh_token: self
                .uses_refresh_token()
                .then(|| retained_state.get_or_default::<RefreshTokens>().get(self)),
            scope: self.scope.clone(),
            clock: clock.clone(),
        };
        Ok(CredentialCache::new(grant, clock))
    }
}

impl OAuth2Grant {
    /// Checks, for `doctor`, that the latest refresh token is in the configured file.
    ///
    /// # Errors
    /// Says why the file could not be replaced.
    pub fn check_refresh_token_saved(&self) -> Result<(), String> {
        match self.refresh_token.as_ref().and_then(|token| token.save_error()) {
            Some(error) => Err(format!(
                "the server issued a new refresh token, but oauth2.refresh_token_file cannot be replaced: {error}; \
                 make the file and its directory writable, or the new token is lost at a restart"
            )),
            None => Ok(()),
        }
    }

    async fn build_request(&self) -> Request<Bytes> {
        let client_secret = match &self.client_secret_file {
            Some(file) => reread_secret(file).await.or_else(|| self.client_secret.clone()),
            None => self.client_secret.clone(),
        };
        let refresh_token = match &self.refresh_token {
            Some(token) => Some(token.current().await),
            None => None,
        };
        let grant_type = if refresh_token.is_some() { "refresh_token" } else { "client_credentials" };
        let fields = [
            ("grant_type", Some(grant_type)),
            ("client_id", Some(self.client_id.as_str())),
            ("client_secret", client_secret.as_ref().map(|secret| secret.expose_secret().trim())),
            ("refresh_token", refresh_token.as_ref().map(|token| token.expose_secret())),
            ("scope", self.scope.as_deref()),
        ];
        let present_fields = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(present_fields).finish();
        let mut request = post_request(self.token_uri.clone(), FORM_CONTENT_TYPE, body);
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("application/json"));
        request
    }
}

#[async_trait]
impl CredentialSource for OAuth2Grant {
    type Credential = AccessToken;
    type Error = AccessTokenError;

    async fn fetch(&self) -> Result<(AccessToken, Duration), AccessTokenError> {
        let request = self.build_request().await;
        let mut response = self.client.send(request, &|| Ok(())).await?;
        // Remove `Date`, so that `parse_response` does not attribute a rejection to clock skew: these grants contain no
        // timestamp.
        response.headers.remove(DATE);
        let mut granted_token = response::parse_response(&response, self.clock.now())?;
        if let Some((refresh_token, replacement)) = self.refresh_token.as_ref().zip(granted_token.refresh_token.take())
        {
            refresh_token.rotate(replacement).await;
        }
        to_access_token(granted_token)
    }
}
