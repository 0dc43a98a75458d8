//! Connects an email API to the provider registry, and validates the settings that all APIs have.

use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::crypto::mail_mark::MarkKey;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::MailReceiptSource;
use belfry_core::system::SystemClock;
use belfry_domain::ChannelKind;
use belfry_provider_kit::https::{HttpsClient, HttpsSettings, HttpsTimeouts, common};
use belfry_provider_kit::kind::{
    BuildContext, BuiltProvider, ProviderKind, RetainedState, SecretLoader, Starter, describe_probe_result,
};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error, zero_value_errors};
use serde::{Deserialize, Serialize};

use super::provider::EmailApiProvider;
use super::{Checked, EmailApi};
use crate::mime::MailSender;
use crate::receipts::MailReceipts;
use crate::receipts::config::{ReceiptsConfig, ReceiptsKind};

/// Maximum size of a response. The largest are the lists that probes and lookups read.
const MAX_RESPONSE_BYTES: usize = 256 * 1024;

/// The settings that every email API has, each named after its configuration key.
pub struct CommonSettings<'a> {
    /// The base URL in effect, which `doctor` shows.
    pub url: String,
    pub from: &'a str,
    pub ca: Option<&'a str>,
    pub ca_file: Option<&'a Path>,
    pub connections: u16,
    pub timeouts: &'a HttpsTimeouts,
    pub receipts: Option<&'a ReceiptsConfig>,
}

/// The `[providers.<name>]` section of an email API. Implementations must follow the contract documented on
/// [`ProviderKind`].
pub trait EmailApiConfig: Debug + Send + Sync + 'static {
    type Api: EmailApi;

    /// The keys that `belfry init` writes.
    const STARTER: Starter = Starter::with_secret("api_key_file", &[]);

    fn common(&self) -> CommonSettings<'_>;

    /// Loads the credentials, and those of `receipts` with [`ReceiptsConfig::load_secrets`].
    fn load_secrets(&mut self, loader: &mut dyn SecretLoader);

    /// Returns every error that would make [`Self::build_api`] fail, including one in `url`.
    fn api_errors(&self) -> Vec<ConfigError>;

    /// See [`ProviderKind::aws_profile`].
    fn aws_profile(&self) -> Option<&str> {
        None
    }

    /// Builds the API without connecting.
    ///
    /// # Errors
    /// Names the invalid key.
    fn build_api(&self, context: &BuildContext<'_>) -> Result<Self::Api, ConfigError>;
}

/// The provider kind of an email API, as it is listed in the registry.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub struct EmailApiKind<C>(pub C);

impl<C: EmailApiConfig> EmailApiKind<C> {
    /// Like [`ProviderKind::build`], but signs tracking marks with `mark_key` instead of the vault's key.
    ///
    /// # Errors
    /// Names the invalid key.
    pub fn build_with_mark_key(
        &self,
        context: &BuildContext<'_>,
        mark_key: Option<MarkKey>,
    ) -> Result<BuiltProvider, ConfigError> {
        let provider = EmailApiProvider { mark_key, ..self.build_provider(context)? };
        Ok(BuiltProvider::new(provider, self.0.common().connections))
    }

    fn build_provider(&self, context: &BuildContext<'_>) -> Result<EmailApiProvider<C::Api>, ConfigError> {
        let settings = self.0.common();
        Ok(EmailApiProvider {
            api: self.0.build_api(context)?,
            client: settings.build_client()?,
            sender: settings.parse_sender()?,
            receipts: settings.build_receipts::<C::Api>(context.clock.clone(), context.retained_state)?,
            mark_key: None,
            clock: context.clock.clone(),
        })
    }
}

#[async_trait]
impl<C: EmailApiConfig> ProviderKind for EmailApiKind<C> {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::Email)
    }

    fn starter() -> Option<Starter> {
        Some(C::STARTER)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        self.0.load_secrets(loader);
    }

    fn aws_profile(&self) -> Option<&str> {
        self.0.aws_profile()
    }

    fn validate(&self) -> Vec<ConfigError> {
        let settings = self.0.common();
        let HttpsTimeouts { connect, response, body } = *settings.timeouts;
        let timeouts = [("timeouts.connect", connect), ("timeouts.response", response), ("timeouts.body", body)];
        let mut errors = self.0.api_errors();
        errors.extend(settings.parse_sender().err());
        let zero_errors = zero_value_errors(&[("connections", settings.connections)], &timeouts);
        if zero_errors.is_empty() {
            errors.extend(settings.build_client().err());
        }
        errors.extend(zero_errors);
        errors.extend(settings.build_receipts::<C::Api>(Arc::new(SystemClock), &RetainedState::default()).err());
        errors
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        self.build_with_mark_key(context, context.vault.as_ref().map(|vault| vault.mark_key.clone()))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        let provider = self.build_provider(context).map_err(|error| error.to_string())?;
        let url = self.0.common().url;
        let result = provider.api.probe(&provider.client).await;
        let mut status = describe_probe_result(&url, result.as_ref().map(|_| ()))?;
        if let Ok(Checked::Except(subject)) = result {
            status = format!("{status}, but they cannot check {subject}");
        }
        if let Some(mailbox) = provider.receipts.as_ref().and_then(MailReceiptSource::mailbox) {
            mailbox
                .open_session()
                .await
                .map_err(|error| format!("{url} is reachable, but the bounce mailbox check failed: {}", error.0))?;
        }
        Ok(status)
    }

    fn default_sender(&self) -> Option<&str> {
        Some(self.0.common().from)
    }
}

impl CommonSettings<'_> {
    fn build_client(&self) -> Result<HttpsClient, ConfigError> {
        let ca = CA_SETTING.resolve(self.ca, self.ca_file)?;
        common::build_client((self.connections, self.timeouts), ca, |defaults| HttpsSettings {
            max_body_bytes: MAX_RESPONSE_BYTES,
            ..defaults
        })
    }

    pub(crate) fn parse_sender(&self) -> Result<MailSender, ConfigError> {
        if self.from.contains(char::is_control) {
            return Err(config_error("from", "must not contain line breaks or other control characters"));
        }
        MailSender::parse(self.from).map_err(|error| config_error("from", error.to_string()))
    }

    fn build_receipts<A: EmailApi>(
        &self,
        clock: Arc<dyn Clock>,
        state: &RetainedState,
    ) -> Result<Option<MailReceipts>, ConfigError> {
        let Some(config) = self.receipts else { return Ok(None) };
        let kind = config.kind.unwrap_or(A::RECEIPTS_KIND);
        // `Signed` and `Mail` receipts need only the tracking mark in the email's header, so they work with every
        // provider.
        if ![A::RECEIPTS_KIND, ReceiptsKind::Signed, ReceiptsKind::Mail].contains(&kind) {
            let problem = format!("names another provider's format; remove it to receive {}'s receipts", A::NAME);
            return Err(config_error("receipts.kind", problem));
        }
        if config.return_path.is_some() {
            let problem = format!("applies only to SMTP: {} chooses the envelope sender", A::NAME);
            return Err(config_error("receipts.return_path", problem));
        }
        MailReceipts::new(&ReceiptsConfig { kind: Some(kind), ..config.clone() }, clock, state).map(Some)
    }
}
