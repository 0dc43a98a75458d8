//! TLS for Redis connections: which names a server's certificate may have, and why a handshake failed.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use belfry_core::text::file;
use belfry_core::tls::system_roots;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, WebPkiServerVerifier};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::errors::RedisErrorKind;
use super::settings::Topology;

const CLIENT_CERTIFICATE_REQUIRED: &str = "the server requires a TLS client certificate, which Belfry does not \
    support: set tls-auth-clients to no or optional";

pub struct TlsClient {
    config: ClientConfig,
    verifier: Arc<WebPkiServerVerifier>,
    /// The host names in the URL of a Cluster or of sentinels.
    seed_names: Vec<ServerName<'static>>,
}

impl TlsClient {
    /// # Errors
    /// The CA file cannot be used; the error says why.
    pub fn new(topology: &Topology, ca_file: Option<&Path>) -> Result<Self, String> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(load_roots(ca_file)?), provider.clone())
            .build()
            .map_err(|error| error.to_string())?;
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_webpki_verifier(verifier.clone())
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
        if names.len() > 1 {
            let verifier = AnyNameVerifier { inner: self.verifier.clone(), names: names.clone() };
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
        }
        let to_error = |error: io::Error| describe_failure(&error, &names, cert_recorder.was_requested());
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

fn describe_failure(error: &io::Error, names: &[ServerName<'static>], certificate_requested: bool) -> RedisErrorKind {
    RedisErrorKind::Tls(match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(problem)) => {
            format!("the server's TLS certificate {}", describe_certificate_problem(problem, names))
        }
        _ if certificate_requested => CLIENT_CERTIFICATE_REQUIRED.into(),
        Some(rustls::Error::InvalidMessage(_)) => "the server does not use TLS on this port".into(),
        Some(other) => format!("the TLS handshake failed: {other}"),
        None => return RedisErrorKind::Disconnected,
    })
}

fn describe_certificate_problem(problem: &CertificateError, names: &[ServerName<'static>]) -> String {
    match problem {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired".into(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "is not valid yet: check this machine's clock".into()
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            let names: Vec<_> = names.iter().map(ServerName::to_str).collect();
            format!("is not valid for the name {}: use one of its names in store.redis.url", names.join(" or "))
        }
        // `BadSignature` also means an unknown issuer: a trusted certificate merely has the issuer's name.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "has an unknown issuer: set store.redis.ca_file to the certificate of its CA".into()
        }
        other => format!("is invalid: {other}"),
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

/// Accepts a certificate that passes the standard verification for any of several names.
#[derive(Debug)]
struct AnyNameVerifier {
    inner: Arc<WebPkiServerVerifier>,
    names: Vec<ServerName<'static>>,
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
                break;
            }
        }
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

fn load_roots(ca_file: Option<&Path>) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    match ca_file {
        None => roots = system_roots(),
        Some(file) => {
            let path = file.display();
            let pem = file::read(file, file::MAX_SMALL_FILE_BYTES).map_err(|error| format!("{path}: {error}"))?;
            let pem = file::trim_lines(&pem);
            let certificates = CertificateDer::pem_slice_iter(pem.as_bytes());
            for certificate in certificates {
                let certificate = certificate.map_err(|error| format!("{path}: {error}"))?;
                roots.add(certificate).map_err(|error| format!("{path}: {error}"))?;
            }
        }
    }
    if roots.is_empty() {
        return Err(ca_file.map_or_else(
            || "no trusted root certificates are available to verify the server's certificate".into(),
            |file| format!("{} contains no certificates", file.display()),
        ));
    }
    Ok(roots)
}
