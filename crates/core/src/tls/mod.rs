//! The common parts of TLS client configurations.

mod problem;

use std::ops::RangeInclusive;
use std::sync::Arc;

use belfry_domain::UnixMs;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WantsClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use x509_cert::der::Decode as _;
use x509_cert::time::Time;
use x509_cert::{Certificate, Version};

use self::problem::ChainProblem;
pub use self::problem::{CertificateProblem, describe_client_rejection, describe_tls_error, find_tls_error};

/// Returns the cryptography of every TLS connection, which has no post-quantum key exchange.
#[must_use]
#[expect(deprecated, reason = "the provider that replaces it builds aws-lc, a second and much larger C library")]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Loads the system's root certificates, skipping unreadable ones. With no roots at all, every handshake fails with an
/// error that says so.
#[must_use]
pub fn system_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

/// Starts a client configuration that uses ring and trusts `roots`.
///
/// # Errors
/// If ring does not support the default TLS versions.
pub fn client_config_builder(roots: RootCertStore) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, Error> {
    ServerVerifier::Full(roots).into_config_builder()
}

/// Returns the period in which the first certificate of a PEM chain is valid.
#[must_use]
pub fn validity_period(chain: &str) -> Option<RangeInclusive<UnixMs>> {
    let certificate = CertificateDer::from_pem_slice(chain.as_bytes()).ok()?;
    let validity = *Certificate::from_der(&certificate).ok()?.tbs_certificate().validity();
    let to_unix_ms = |time: Time| i64::try_from(time.to_unix_duration().as_millis()).ok().map(UnixMs);
    Some(to_unix_ms(validity.not_before)?..=to_unix_ms(validity.not_after)?)
}

/// How a server's certificate is verified.
///
/// Unlike rustls's own verifier, this one also trusts a certificate that is itself one of the roots. By default,
/// `openssl req -x509` marks a self-signed certificate as a CA, which rustls refuses from a server.
#[derive(Debug)]
pub enum ServerVerifier {
    /// Checks the issuer, the validity period and the host name.
    Full(RootCertStore),
    /// Checks the issuer and the validity period, for Postgres's `sslmode=verify-ca`.
    WithoutHostName(RootCertStore),
    /// Encrypts the connection without authenticating the server, for Postgres's `sslmode=require`.
    Unauthenticated,
}

impl ServerVerifier {
    /// Starts a client configuration that uses ring and this verifier.
    ///
    /// # Errors
    /// If ring does not support the default TLS versions.
    pub fn into_config_builder(self) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, Error> {
        let builder = ClientConfig::builder_with_provider(Arc::new(crypto_provider()));
        Ok(builder.with_safe_default_protocol_versions()?.dangerous().with_custom_certificate_verifier(Arc::new(self)))
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let roots = match self {
            Self::Full(roots) | Self::WithoutHostName(roots) => roots,
            Self::Unauthenticated => return Ok(ServerCertVerified::assertion()),
        };
        let certificate = ParsedCertificate::try_from(end_entity)
            .map_err(|error| if is_version_1(end_entity) { ChainProblem::Version1Certificate.into() } else { error })?;
        let algorithms = signature_algorithms().all;
        match verify_server_cert_signed_by_trust_anchor(&certificate, roots, intermediates, now, algorithms) {
            Err(_) if is_root(end_entity, roots) => check_validity_period(end_entity, now)?,
            // rustls refuses a CA's certificate before it looks for the issuer, but the fix is to trust it.
            Err(Error::InvalidCertificate(CertificateError::Other(_))) if is_self_issued(end_entity) => {
                return Err(CertificateError::UnknownIssuer.into());
            }
            Err(Error::InvalidCertificate(CertificateError::UnknownIssuer))
                if intermediates.is_empty() && !is_self_issued(end_entity) =>
            {
                return Err(ChainProblem::UnknownIssuerWithoutIntermediate.into());
            }
            result => result?,
        }
        if matches!(self, Self::Full(_)) {
            verify_server_name(&certificate, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &signature_algorithms())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &signature_algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        signature_algorithms().supported_schemes()
    }
}

fn signature_algorithms() -> WebPkiSupportedAlgorithms {
    crypto_provider().signature_verification_algorithms
}

/// Whether the certificate has the subject and public key of a root without name constraints. Its signature need not
/// be checked: the handshake proves that the server has the root's private key, with which it could sign anything.
fn is_root(certificate: &CertificateDer<'_>, roots: &RootCertStore) -> bool {
    let mut presented = RootCertStore::empty();
    presented.add_parsable_certificates([certificate.clone()]);
    presented.roots.first().is_some_and(|anchor| anchor.name_constraints.is_none() && roots.roots.contains(anchor))
}

fn is_self_issued(certificate: &CertificateDer<'_>) -> bool {
    Certificate::from_der(certificate)
        .is_ok_and(|parsed| parsed.tbs_certificate().issuer() == parsed.tbs_certificate().subject())
}

fn is_version_1(certificate: &CertificateDer<'_>) -> bool {
    Certificate::from_der(certificate).is_ok_and(|parsed| parsed.tbs_certificate().version() == Version::V1)
}

fn check_validity_period(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let certificate = Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
    let validity = certificate.tbs_certificate().validity();
    if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
        return Err(CertificateError::NotValidYet);
    }
    if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
        return Err(CertificateError::Expired);
    }
    Ok(())
}
