//! Loads AWS credentials, from configured keys or from the standard chain.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use async_trait::async_trait;
use aws_config::Region;
use aws_config::default_provider::credentials::DefaultCredentialsChain;
use aws_config::provider_config::ProviderConfig;
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials as _;
use aws_credential_types::provider::error::CredentialsError as ChainError;
use aws_smithy_runtime_api::client::identity::Identity;
use belfry_core::credential_cache::CredentialSource;
use belfry_core::ports::clock::Clock;
use secrecy::{ExposeSecret as _, SecretString};

use crate::http_client::build_http_client;

/// Time limit for the whole credential provider chain, including its retries.
const CHAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// How long keys without an expiry time are cached. A changed profile takes effect after this time.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(20 * 60);
/// Minimum time for which keys are cached. Without it, a source that returns expired keys, or a wrong local clock,
/// would cause a fetch for every request.
const MIN_LIFETIME: Duration = Duration::from_secs(10);
const MAX_ERROR_CHARS: usize = 400;

/// Where the keys come from.
#[derive(Clone, Debug)]
pub enum KeySource {
    /// Keys from Belfry's configuration. Nothing else is consulted.
    Static { access_key_id: String, secret_access_key: SecretString },
    /// The standard chain: environment variables, the shared profile files, a web identity token, the container's role,
    /// and the instance's role. `profile` replaces `AWS_PROFILE`.
    Chain { profile: Option<String> },
}

/// Keys that can sign requests.
#[derive(Debug)]
pub struct AwsCredentials(pub(crate) Identity);

/// Why a request could not be signed. Never contains a key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CredentialsError {
    #[error(
        "no AWS credentials were found in the environment, the profile, a web identity token, or a container or \
         instance role"
    )]
    NotFound,
    #[error("the AWS credentials could not be loaded: {0}")]
    Unavailable(String),
    #[error("the AWS credentials contain characters that are not allowed in a request")]
    Malformed,
}

pub(crate) struct KeyLoader {
    pub source: KeySource,
    /// The region whose STS endpoint is used to assume a role.
    pub region: String,
    pub clock: Arc<dyn Clock>,
}

impl KeyLoader {
    /// Loads credentials from the standard chain. Builds a new chain every time, because a chain reads the profile
    /// files only once.
    async fn load_from_chain(&self, profile: Option<&str>) -> Result<Credentials, CredentialsError> {
        let http_client = build_http_client().map_err(|error| to_unavailable_error(&*error))?;
        let region = Region::new(self.region.clone());
        let config = ProviderConfig::without_region().with_region(Some(region.clone())).with_http_client(http_client);
        let mut builder = DefaultCredentialsChain::builder().configure(config).region(region);
        if let Some(profile) = profile {
            builder = builder.profile_name(profile);
        }
        let chain = builder.build().await;
        match tokio::time::timeout(CHAIN_TIMEOUT, chain.provide_credentials()).await {
            Ok(Ok(credentials)) => Ok(credentials),
            Ok(Err(ChainError::CredentialsNotLoaded(_))) => Err(CredentialsError::NotFound),
            Ok(Err(error)) => Err(to_unavailable_error(&error)),
            Err(_) => Err(CredentialsError::Unavailable(format!("no response within {CHAIN_TIMEOUT:?}"))),
        }
    }

    fn remaining_lifetime(&self, credentials: &Credentials) -> Duration {
        let now = UNIX_EPOCH + Duration::from_millis(u64::try_from(self.clock.now().0).unwrap_or(0));
        credentials
            .expiry()
            .map_or(DEFAULT_LIFETIME, |expiry| expiry.duration_since(now).unwrap_or_default().max(MIN_LIFETIME))
    }
}

#[async_trait]
impl CredentialSource for KeyLoader {
    type Credential = AwsCredentials;
    type Error = CredentialsError;

    async fn fetch(&self) -> Result<(AwsCredentials, Duration), CredentialsError> {
        let credentials = match &self.source {
            KeySource::Static { access_key_id, secret_access_key } => {
                Credentials::new(access_key_id.as_str(), secret_access_key.expose_secret(), None, None, "Belfry")
            }
            KeySource::Chain { profile } => self.load_from_chain(profile.as_deref()).await?,
        };
        let lifetime = self.remaining_lifetime(&credentials);
        Ok((AwsCredentials(credentials.into()), lifetime))
    }
}

/// Describes an error with its causes. The error's `Debug` form is not used: it includes whole responses.
fn to_unavailable_error(error: &(dyn Error + 'static)) -> CredentialsError {
    let causes: Vec<String> =
        std::iter::successors(Some(error), |cause| (*cause).source()).map(ToString::to_string).collect();
    let description = causes.join(": ").replace(char::is_control, " ");
    CredentialsError::Unavailable(description.chars().take(MAX_ERROR_CHARS).collect())
}
