//! Builds the TLS client configuration: trusted roots and the client certificate.

use belfry_core::tls::{client_config_builder, system_roots};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, Error};

use super::{ClientIdentity, HttpProtocol, HttpsSettings};
use crate::pem::describe_invalid_key;
use crate::setting::{ConfigError, SettingValue, config_error};

pub(super) fn client_config(settings: &HttpsSettings) -> Result<ClientConfig, ConfigError> {
    let mut roots = system_roots();
    if let Some(extra_roots) = &settings.extra_roots {
        for certificate in parse_certificates(extra_roots)? {
            let invalid_root = |_| {
                extra_roots.to_error(
                    "contains a certificate that cannot be parsed; expected X.509 certificates of the CAs to trust",
                )
            };
            roots.add(certificate).map_err(invalid_root)?;
        }
    }
    let builder =
        client_config_builder(roots).map_err(|error| config_error("url", format!("TLS is not available: {error}")))?;
    let mut config = match &settings.identity {
        None => builder.with_no_client_auth(),
        Some(ClientIdentity { chain, key }) => {
            let certificates = parse_certificates(chain)?;
            let key_der = PrivateKeyDer::from_pem_slice(key.text().as_bytes())
                .map_err(|_| key.to_error(describe_invalid_key(key.text())))?;
            builder.with_client_auth_cert(certificates, key_der).map_err(|error| identity_error(&error, chain, key))?
        }
    };
    config.alpn_protocols = match settings.protocol {
        HttpProtocol::Http2 => vec![b"h2".to_vec()],
        HttpProtocol::Any => vec![b"h2".to_vec(), b"http/1.1".to_vec()],
    };
    Ok(config)
}

fn parse_certificates(setting: &SettingValue) -> Result<Vec<CertificateDer<'static>>, ConfigError> {
    const EXPECTED: &str = "expected PEM, from BEGIN CERTIFICATE to END CERTIFICATE";
    let certificates = CertificateDer::pem_slice_iter(setting.text().as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|_| setting.to_error(format!("contains corrupt or truncated PEM; {EXPECTED}")))?;
    if certificates.is_empty() {
        Err(setting.to_error(format!("contains no certificate; {EXPECTED}")))
    } else {
        Ok(certificates)
    }
}

fn identity_error(error: &Error, chain: &SettingValue, key: &SettingValue) -> ConfigError {
    match error {
        Error::InconsistentKeys(_) => chain.to_error(format!(
            "does not start with the certificate that matches the key in {}; provide a matching certificate and key",
            key.key
        )),
        // rustls parses the key before it compares it with the certificate, so this error concerns the key.
        Error::General(_) => key.to_error("contains an unsupported key; expected RSA, ECDSA or Ed25519"),
        _ => chain.to_error(
            "contains a certificate that cannot be parsed; expected an X.509 chain with the leaf certificate \
                 first",
        ),
    }
}
