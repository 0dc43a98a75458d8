//! The certificate of the SMTP port: its TLS settings, its renewal and its expiry.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::text::file;
use belfry_core::tls::validity_period;
use belfry_domain::UnixMs;
use belfry_provider_kit::setting::describe_read_error;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use secrecy::ExposeSecret as _;

use super::{ConfigWarning, SmtpIntegrationConfig};

/// The longest time before expiry at which a certificate is reported.
const MAX_WARNING_PERIOD: Duration = Duration::from_secs(14 * 24 * 3_600);

impl SmtpIntegrationConfig {
    /// Builds the TLS settings; `None` without a certificate. The error is a (key, error message) pair.
    pub(super) fn tls_config(&self) -> Result<Option<Arc<ServerConfig>>, (&'static str, &'static str)> {
        let (Some(chain), Some(key)) = (&self.certificate, &self.key) else { return Ok(None) };
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain.as_bytes()).collect();
        let chain = chain
            .ok()
            .filter(|certificates| !certificates.is_empty())
            .ok_or(("certificate_file", "expected certificates in PEM format"))?;
        let key = PrivateKeyDer::from_pem_slice(key.expose_secret().as_bytes())
            .map_err(|_| ("key_file", "expected an unencrypted private key in PEM format"))?;
        let server_config = ServerConfig::builder_with_provider(Arc::new(belfry_core::tls::crypto_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key));
        server_config
            .map(|config| Some(Arc::new(config)))
            .map_err(|_| ("key_file", "does not match the first certificate"))
    }

    /// Whether the port runs with a certificate that can be renewed on disk.
    #[must_use]
    pub const fn has_certificate_file(&self) -> bool {
        self.enabled && self.certificate_file.is_some()
    }

    /// Reads the certificate and key files again, and returns the settings with their contents if those have changed.
    ///
    /// # Errors
    /// A warning about a file that is unusable, as it may be while the pair is being replaced.
    pub fn with_renewed_certificate(&self) -> Result<Option<Self>, ConfigWarning> {
        let to_warning = |key: &str, problem: &str| ConfigWarning {
            key: format!("integrations.smtp.{key}"),
            message: format!("has changed and cannot be used, so the previous certificate stays: {problem}"),
            is_serious: true,
        };
        let read = |key: &str, path: &Path| match file::read(path, file::MAX_SMALL_FILE_BYTES) {
            Ok(text) => Ok(file::trim_lines(&text)),
            Err(error) => Err(to_warning(key, &describe_read_error(path, &error))),
        };
        let mut renewed = self.clone();
        if let Some(path) = &self.certificate_file {
            renewed.certificate = Some(read("certificate_file", path)?);
        }
        if let Some(path) = &self.key_file {
            renewed.key = Some(read("key_file", path)?.into());
        }
        // A new key always comes with a new certificate.
        if renewed.certificate == self.certificate {
            return Ok(None);
        }
        renewed.tls_config().map_err(|(key, problem)| to_warning(key, problem))?;
        Ok(Some(renewed))
    }

    /// Warns about a certificate whose renewal is overdue. ACME clients renew when a third of the lifetime remains, so
    /// the warning starts at a sixth, which suits short-lived certificates too.
    #[must_use]
    pub fn certificate_warning(&self, now: UnixMs) -> Option<ConfigWarning> {
        let (issued_at, expires_at) =
            validity_period(self.certificate.as_deref().filter(|_| self.enabled)?)?.into_inner();
        let warning_period = (expires_at.since(issued_at) / 6).min(MAX_WARNING_PERIOD);
        let verb = if now > expires_at { "expired" } else { "expires" };
        let key = if self.certificate_file.is_some() { "certificate_file" } else { "certificate" };
        (expires_at.since(now) <= warning_period).then(|| ConfigWarning {
            key: format!("integrations.smtp.{key}"),
            message: format!(
                "{verb} at {}. Renew it, or apps cannot send email to the SMTP port",
                expires_at.to_rfc3339()
            ),
            is_serious: true,
        })
    }
}
