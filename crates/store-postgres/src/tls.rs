//! TLS with libpq's meanings of `sslmode`.

use std::borrow::Cow;
use std::str::FromStr;
use std::sync::Arc;

use belfry_core::tls::system_roots;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_postgres::config::SslMode as DriverMode;
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::options::InvalidOption;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

impl FromStr for SslMode {
    type Err = InvalidOption;

    fn from_str(text: &str) -> Result<Self, InvalidOption> {
        match text {
            "disable" => Ok(Self::Disable),
            "allow" => Ok(Self::Allow),
            "prefer" => Ok(Self::Prefer),
            "require" => Ok(Self::Require),
            "verify-ca" => Ok(Self::VerifyCa),
            "verify-full" => Ok(Self::VerifyFull),
            _ => Err(InvalidOption::url("must have sslmode disable, allow, prefer, require, verify-ca or verify-full")),
        }
    }
}

impl SslMode {
    /// Returns the driver's mode for the first attempt, and the fallback mode if `pg_hba.conf` rejects that attempt.
    pub fn attempts(self) -> (DriverMode, Option<DriverMode>) {
        match self {
            Self::Disable => (DriverMode::Disable, None),
            Self::Allow => (DriverMode::Disable, Some(DriverMode::Require)),
            Self::Prefer => (DriverMode::Prefer, Some(DriverMode::Disable)),
            Self::Require | Self::VerifyCa | Self::VerifyFull => (DriverMode::Require, None),
        }
    }
}

pub(crate) fn parse_roots(ca_pem: &str) -> Result<RootCertStore, InvalidOption> {
    const INVALID: InvalidOption =
        InvalidOption { field: "ca_file", reason: Cow::Borrowed("must contain valid PEM certificates") };
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca_pem.as_bytes()) {
        roots.add(certificate.map_err(|_| INVALID)?).map_err(|_| INVALID)?;
    }
    if roots.is_empty() { Err(INVALID) } else { Ok(roots) }
}

/// Builds the TLS connector. As in libpq, a configured CA is checked in every mode, and the host name only with
/// `verify-full`.
pub(crate) fn connector(mode: SslMode, ca_pem: Option<&str>) -> Result<MakeRustlsConnect, InvalidOption> {
    let verifies_hostname = mode == SslMode::VerifyFull;
    let roots = ca_pem.map(parse_roots).transpose()?.or_else(|| verifies_hostname.then(system_roots));
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier =
        CertificateVerifier { roots, verifies_hostname, algorithms: provider.signature_verification_algorithms };
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default TLS versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    // Required by `sslnegotiation=direct`.
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(MakeRustlsConnect::new(config))
}

#[derive(Debug)]
struct CertificateVerifier {
    /// Without roots, the connection is encrypted but the server is not authenticated.
    roots: Option<RootCertStore>,
    verifies_hostname: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for CertificateVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(roots) = &self.roots {
            let certificate = ParsedCertificate::try_from(end_entity)?;
            verify_server_cert_signed_by_trust_anchor(&certificate, roots, intermediates, now, self.algorithms.all)?;
            if self.verifies_hostname {
                verify_server_name(&certificate, server_name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
