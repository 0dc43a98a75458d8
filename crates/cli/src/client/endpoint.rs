//! One address of the server: its [`belfry_client::Client`], credentials and error messages.

use std::sync::OnceLock;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use belfry_client::{Error, Request};
use percent_encoding::percent_decode_str;
use reqwest::Url;
use secrecy::{ExposeSecret as _, SecretString};

use super::TimeoutProfile;
use crate::exit::{CommandError, Exit};

pub(super) struct Endpoint {
    /// As the user wrote it.
    pub url: String,
    pub api_key: Option<SecretString>,
    timeouts: TimeoutProfile,
    /// Built on first use, because that reads the system's root certificates.
    client: OnceLock<Result<belfry_client::Client, Error>>,
}

impl Endpoint {
    pub fn new(url: String, api_key: Option<String>, timeouts: TimeoutProfile) -> Self {
        Self { url, api_key: api_key.map(SecretString::from), timeouts, client: OnceLock::new() }
    }

    /// Returns the client, and `request` with its credentials. The server validates the key, so an empty or malformed
    /// one does not fail a command that needs none.
    pub fn prepare(&self, mut request: Request) -> Result<(belfry_client::Client, Request), Error> {
        let url = Url::parse(&self.url)
            .map_err(|error| Error::Usage(format!("{} is not a valid server URL: {error}", self.url)))?;
        if !url.username().is_empty() || url.password().is_some() {
            let user_info = format!("{}:{}", url.username(), url.password().unwrap_or_default());
            let encoded = BASE64_STANDARD.encode(Vec::from_iter(percent_decode_str(&user_info)));
            request = request.header("Authorization", &format!("Basic {encoded}"));
        }
        if let Some(key) = &self.api_key {
            request = request.header("Authorization", &format!("Bearer {}", key.expose_secret()));
        }
        let client = self.client.get_or_init(|| {
            let (connect_timeout, timeout) = self.timeouts.timeouts();
            let base_url = url.origin().ascii_serialization() + url.path();
            belfry_client::Client::builder_without_key(&base_url)
                .connect_timeout(connect_timeout)
                .timeout(timeout)
                .on_warning(|warning| eprintln!("warning: {warning}"))
                .build()
        });
        Ok((client.clone()?, request))
    }

    pub fn to_command_error(&self, error: &Error) -> CommandError {
        match error {
            Error::Usage(message) => CommandError::new(Exit::Usage, message),
            Error::NoAnswer(_) => {
                let cause = anyhow::Error::from(error.clone()).root_cause().to_string();
                let hint = if cause.contains("certificate") {
                    "Check the host name, and for a private CA that SSL_CERT_FILE names its PEM file."
                } else {
                    "Is `belfry serve` running?"
                };
                let message = format!("no response from {} ({cause}). {hint}", self.url);
                CommandError::new(Exit::RetryLater, message)
            }
            _ => CommandError::new(Exit::Failed, error.to_string()),
        }
    }
}
