//! Connects `kind = "smtp"` to the provider registry.

use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::provider::Provider as _;
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::{
    BuildContext, BuiltProvider, ProviderKind, SecretLoader, Starter, describe_probe_result,
};
use belfry_provider_kit::setting::{ConfigError, config_error};

use super::SmtpProvider;
use super::config::SmtpConfig;
use super::settings::MailServerUrl;

/// Shorter than the deadline of `settings check`, so that the check can say that no greeting came.
const MAX_PROBE_GREETING_TIMEOUT: Duration = Duration::from_secs(20);

#[async_trait]
impl ProviderKind for SmtpConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::Email)
    }

    fn starter() -> Option<Starter> {
        Some(Starter {
            is_secret_optional: true,
            ..Starter::with_secret("password_file", &[("url", "smtp://127.0.0.1:1025")])
        })
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
        loader.load_password("password", &mut self.password, self.password_file.as_deref());
        if let Some(oauth2) = &mut self.oauth2 {
            oauth2.load_secrets("oauth2", loader);
        }
        if let Some(dkim) = &mut self.dkim {
            // Unlike other secrets, the variable may be set together with the file, and replaces it.
            let file = dkim.key_file.as_deref().filter(|_| dkim.key.is_none());
            loader.load_secret("dkim.key", &mut dkim.key, file);
        }
        if let Some(receipts) = &mut self.receipts {
            receipts.load_secrets(loader);
        }
    }

    fn validate(&self) -> Vec<ConfigError> {
        super::validation::validate(self)
    }

    fn warnings(&self) -> Vec<ConfigError> {
        let problem = match MailServerUrl::parse(&self.url).map(|url| (url.implicit_tls, url.port)) {
            Ok((false, 465)) => "has port 465, where servers usually expect smtps://",
            Ok((true, 25 | 587)) => "has port 25 or 587, where servers usually expect smtp:// with STARTTLS",
            _ => return Vec::new(),
        };
        vec![config_error("url", problem)]
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        let mut provider = SmtpProvider::with_state(self, context.clock.clone(), context.retained_state)?
            .with_domain_keys(&context.brand_senders.domain_keys)?;
        if let Some(vault) = &context.vault {
            provider = provider.with_mark_key(vault.mark_key.clone());
        }
        Ok(BuiltProvider::new(provider, self.connections))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        let mut config = self.clone();
        config.timeouts.greeting.0 = self.timeouts.greeting.0.min(MAX_PROBE_GREETING_TIMEOUT);
        let provider = SmtpProvider::with_state(&config, context.clock.clone(), context.retained_state)
            .map_err(|error| error.to_string())?;
        let target = provider.display_target();
        let login_status = describe_probe_result(&target, provider.check().await)?;
        provider.login.check_refresh_token_saved()?;
        if let Some(mailbox) = provider.mail_receipts().and_then(|receipts| receipts.mailbox()) {
            mailbox
                .open_session()
                .await
                .map_err(|error| format!("{target} is reachable, but the bounce mailbox check failed: {}", error.0))?;
        }
        Ok(if self.password.is_some() || self.oauth2.is_some() {
            login_status
        } else {
            format!("{target} is reachable; no credentials are configured")
        })
    }

    fn default_sender(&self) -> Option<&str> {
        Some(&self.from)
    }
}
