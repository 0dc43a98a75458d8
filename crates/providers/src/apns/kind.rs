//! Connects `kind = "apns"` to the provider registry.

use async_trait::async_trait;
use belfry_core::observe::certificate::{CertificateExpiry, CertificateStatus};
use belfry_core::ports::provider::Provider as _;
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::{
    BuildContext, BuiltProvider, DeviceScope, ProviderKind, SecretLoader, describe_probe_result,
};
use belfry_provider_kit::setting::ConfigError;

use super::config::ApnsConfig;
use super::{ApnsProvider, JwtCache};

#[async_trait]
impl ProviderKind for ApnsConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::Apns)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_secret("key", &mut self.key, self.key_file.as_deref());
        loader.load_text("certificate", &mut self.certificate, self.certificate_file.as_deref());
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
    }

    fn validate(&self) -> Vec<ConfigError> {
        ApnsProvider::config_errors(self)
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        // The JWT cache must survive reloads: APNs rejects a second token for the same key within 20 minutes.
        let provider =
            ApnsProvider::new(self, &context.retained_state.get_or_default::<JwtCache>(), context.clock.clone())?;
        Ok(BuiltProvider::new(provider, self.connections.saturating_mul(self.streams)))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        let provider =
            ApnsProvider::new(self, &context.retained_state.get_or_default::<JwtCache>(), context.clock.clone())
                .map_err(|error| error.to_string())?;
        let check_result = provider.check_connection().await;
        with_certificate_expiry(
            describe_probe_result(provider.display_target(), check_result),
            provider.certificate_expiry(),
        )
    }

    fn device_scope(&self) -> DeviceScope {
        DeviceScope { app: Some(self.topic.clone()), environment: Some(self.environment.name().to_owned()) }
    }
}

/// Adds the certificate's expiry to a check result. An expired or soon-to-expire certificate fails the check even if
/// the provider still responds.
fn with_certificate_expiry(
    probe_result: Result<String, String>,
    expiry: Option<CertificateExpiry>,
) -> Result<String, String> {
    let Some(CertificateExpiry { expires_at, status }) = expiry else { return probe_result };
    let expiry_date = jiff::Timestamp::from_millisecond(expires_at.0)
        .map_or_else(|_| "?".into(), |expires_at| expires_at.strftime("%F").to_string());
    match (probe_result, status) {
        (Ok(probe_result), CertificateStatus::Valid) => {
            Ok(format!("{probe_result}; the certificate is valid until {expiry_date}"))
        }
        (Ok(probe_result), CertificateStatus::ExpiringSoon) => {
            Err(format!("{probe_result}, but the certificate expires on {expiry_date}: renew it"))
        }
        (Err(probe_result), CertificateStatus::Valid | CertificateStatus::ExpiringSoon) => Err(probe_result),
        (Ok(probe_result) | Err(probe_result), CertificateStatus::Expired) => {
            Err(format!("{probe_result}; the certificate expired on {expiry_date}: renew it and reload"))
        }
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::UnixMs;

    use super::*;

    #[test]
    fn certificate_expiry_is_reported_with_its_date() {
        const DAY_MS: i64 = 24 * 60 * 60 * 1000;
        let expires_at = UnixMs(1_924_992_000_000);
        let with_expiry_in = |probe_result, remaining_ms: i64| {
            with_certificate_expiry(
                probe_result,
                Some(CertificateExpiry::new(expires_at, UnixMs(expires_at.0 - remaining_ms))),
            )
        };
        let (reachable, unreachable) = (|| Ok("reachable".to_owned()), || Err("unreachable".to_owned()));
        assert_eq!(with_certificate_expiry(reachable(), None), reachable());
        assert_eq!(
            with_expiry_in(reachable(), 90 * DAY_MS),
            Ok("reachable; the certificate is valid until 2031-01-01".into())
        );
        let expiry_warning = "reachable, but the certificate expires on 2031-01-01: renew it";
        assert_eq!(with_expiry_in(reachable(), DAY_MS), Err(expiry_warning.into()));
        assert_eq!(with_expiry_in(unreachable(), DAY_MS), unreachable());
        let expired_message = "unreachable; the certificate expired on 2031-01-01: renew it and reload";
        assert_eq!(with_expiry_in(unreachable(), -DAY_MS), Err(expired_message.into()));
    }
}
