//! TLS for Redis connections: which names a server's certificate may have, and why a handshake failed.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use belfry_core::text::file;
use belfry_core::tls::{CertificateProblem, ServerVerifier, find_tls_error, system_roots};
use rustls::client::ResolvesClientCert;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::errors::RedisErrorKind;
use super::pinning::{PinVerifier, fingerprint};
use super::settings::{TlsTrust, Topology};

const CLIENT_CERTIFICATE_REQUIRED: &str = "the server requires a TLS client certificate, which Belfry does not \
    support: set tls-auth-clients to no or optional";
const MAX_REPORTED_CERTIFICATES: usize = 4;

pub struct TlsClient {
    config: ClientConfig,
    verifier: Arc<dyn ServerCertVerifier>,
    /// The host names in the URL of a Cluster or of sentinels.
    seed_names: Vec<ServerName<'static>>,
}

impl TlsClient {
    /// # Errors
    /// The CA certificates cannot be used; the error says why.
    pub fn new(topology: &Topology, trust: &TlsTrust) -> Result<Self, String> {
        let provider = Arc::new(belfry_core::tls::crypto_provider());
        let roots_verifier = |roots: RootCertStore| {
            if roots.is_empty() {
                return Err("no trusted root certificates are available to verify the server's certificate");
            }
            Ok(Arc::new(ServerVerifier::Full(roots)))
        };
        let verifier: Arc<dyn ServerCertVerifier> = match trust {
            TlsTrust::System => roots_verifier(system_roots())?,
            TlsTrust::Ca(pem) => roots_verifier(parse_roots(pem)?)?,
            TlsTrust::Pinned(pins) => {
                Arc::new(PinVerifier { pins: pins.clone(), algorithms: provider.signature_verification_algorithms })
            }
        };
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone())
            .with_no_client_auth();
        let seeds = match topology {
            Topology::Single(_) => &[][..],
            Topology::Cluster(seeds) | Topology::Sentinel { sentinels: seeds, .. } => seeds.as_slice(),
        };
        let names = seeds.iter().filter_map(|seed| ServerName::try_from(seed.host.clone()).ok());
        Ok(Self { config, verifier, seed_names: names.filter(|name| matches!(name, ServerName::DnsName(_))).collect() })
    }

    /// Returns the names for which the certificate of `host` may be valid. The first is sent as SNI.
    ///
    /// Managed Clusters announce their nodes by IP address, but give them the certificate of the seed's host name.
    /// Accepting that name adds no trust: the holder of the seed's certificate already decides which nodes are used.
    fn accepted_names(&self, host: &str) -> Result<Vec<ServerName<'static>>, RedisErrorKind> {
        let host_name = ServerName::try_from(host.to_owned())
            .map_err(|_| RedisErrorKind::Tls(format!("{host} is not a valid TLS server name")))?;
        let mut names =
            if matches!(host_name, ServerName::IpAddress(_)) { self.seed_names.clone() } else { Vec::new() };
        names.push(host_name);
        Ok(names)
    }

    /// # Errors
    /// [`RedisErrorKind::Tls`] with the reason, or [`RedisErrorKind::Disconnected`].
    pub async fn handshake(&self, host: &str, stream: TcpStream) -> Result<TlsStream<TcpStream>, RedisErrorKind> {
        let names = self.accepted_names(host)?;
        let cert_recorder = Arc::new(ClientCertRequestRecorder::default());
        let mut config = self.config.clone();
        config.client_auth_cert_resolver = cert_recorder.clone();
        let verifier = Arc::new(AnyNameVerifier {
            inner: self.verifier.clone(),
            names: names.clone(),
            rejected_chain: OnceLock::new(),
        });
        config.dangerous().set_certificate_verifier(verifier.clone());
        let to_error = |error: io::Error| describe_failure(&error, &verifier, cert_recorder.was_requested());
        let connector = TlsConnector::from(Arc::new(config));
        let mut stream = connector.connect(names[0].clone(), stream).await.map_err(to_error)?;
        if cert_recorder.was_requested() {
            // In TLS 1.3, a server rejects a client without a certificate only after the client's handshake has ended.
            ping(&mut stream).await.map_err(to_error)?;
        }
        Ok(stream)
    }
}

/// Sends `PING` and skips the reply, which is one line whether or not it is an error.
async fn ping(stream: &mut TlsStream<TcpStream>) -> io::Result<()> {
    stream.write_all(b"*1\r\n$4\r\nPING\r\n").await?;
    stream.flush().await?;
    while stream.read_u8().await? != b'\n' {}
    Ok(())
}

fn describe_failure(error: &io::Error, verifier: &AnyNameVerifier, certificate_requested: bool) -> RedisErrorKind {
    RedisErrorKind::Tls(match find_tls_error(error) {
        Some(rustls::Error::InvalidCertificate(problem)) => {
            let chain = verifier.rejected_chain.get().map(|chain| format!(". Its chain's fingerprints are {chain}"));
            let problem = describe_certificate_problem(problem, &verifier.names);
            format!("the server's TLS certificate {problem}{}", chain.unwrap_or_default())
        }
        _ if certificate_requested => CLIENT_CERTIFICATE_REQUIRED.into(),
        Some(rustls::Error::InvalidMessage(_)) => "the server does not use TLS on this port".into(),
        Some(other) => format!("the TLS handshake failed: {other}"),
        None => return RedisErrorKind::Disconnected,
    })
}

fn describe_certificate_problem(error: &CertificateError, names: &[ServerName<'static>]) -> String {
    if *error == CertificateError::ApplicationVerificationFailure {
        return "is not in store.redis.pinned_certificates".into();
    }
    match CertificateProblem::from_error(error) {
        CertificateProblem::Expired => "has expired".into(),
        CertificateProblem::NotValidYet => "is not valid yet: check this machine's clock".into(),
        CertificateProblem::WrongName => {
            let names: Vec<_> = names.iter().map(ServerName::to_str).collect();
            format!("is not valid for the name {}: use one of its names in store.redis.url", names.join(" or "))
        }
        CertificateProblem::Untrusted | CertificateProblem::Incomplete => {
            "has an unknown issuer: set store.redis.ca_file to the certificate of its CA, or pin it with \
             store.redis.pinned_certificates"
                .into()
        }
        problem => format!("is invalid: {}", problem.describe()),
    }
}

/// Records whether the server asked for a client certificate, and presents none.
#[derive(Debug, Default)]
struct ClientCertRequestRecorder(AtomicBool);

impl ClientCertRequestRecorder {
    fn was_requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl ResolvesClientCert for ClientCertRequestRecorder {
    fn resolve(&self, _root_hints: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.store(true, Ordering::Relaxed);
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

/// Accepts a certificate that passes the inner verification for any of several names.
#[derive(Debug)]
struct AnyNameVerifier {
    inner: Arc<dyn ServerCertVerifier>,
    names: Vec<ServerName<'static>>,
    /// The fingerprints of the certificates that the server sent, its own first, if they were rejected.
    rejected_chain: OnceLock<String>,
}

impl ServerCertVerifier for AnyNameVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let mut result = Err(CertificateError::NotValidForName.into());
        for name in &self.names {
            result = self.inner.verify_server_cert(end_entity, intermediates, name, ocsp_response, now);
            if result.is_ok() {
                return result;
            }
        }
        let chain = std::iter::once(end_entity).chain(intermediates).take(MAX_REPORTED_CERTIFICATES);
        self.rejected_chain.get_or_init(|| Vec::from_iter(chain.map(fingerprint)).join(", "));
        result
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

fn parse_roots(pem: &str) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    let invalid = |error: &dyn std::fmt::Display| format!("contains an invalid certificate: {error}");
    for certificate in CertificateDer::pem_slice_iter(file::trim_lines(pem).as_bytes()) {
        roots.add(certificate.map_err(|error| invalid(&error))?).map_err(|error| invalid(&error))?;
    }
    if roots.is_empty() { Err("contains no certificates".into()) } else { Ok(roots) }
}
