//! `[transports.<name>]`: a broker's address and the credentials Belfry uses there.

use std::path::PathBuf;

use belfry_aws::KeySource;
use belfry_core::ports::events::TransportError;
use belfry_core::tls::{client_config_builder, system_roots};
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};

use crate::transport_error;

/// Each transport's plain-text URL scheme, TLS scheme and kind.
const SCHEMES: [(&str, &str, TransportKind); 7] = [
    ("redis", "rediss", TransportKind::Redis),
    ("nats", "nats+tls", TransportKind::Nats),
    ("amqp", "amqps", TransportKind::Amqp),
    ("kafka", "kafka+tls", TransportKind::Kafka),
    // For Postgres, `sslmode` controls TLS; the scheme does not.
    ("postgres", "postgresql", TransportKind::Postgres),
    ("sqs+http", "sqs", TransportKind::Sqs),
    ("http", "https", TransportKind::Webhook),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransportKind {
    Redis,
    Nats,
    Amqp,
    Kafka,
    Postgres,
    Sqs,
    Webhook,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct TransportConfig {
    pub url: String,
    pub password_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub password: Option<SecretString>,
    /// For NATS, the `.creds` file. For a webhook, a file of signing keys, one per line.
    pub credentials_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub credentials: Option<SecretString>,
    pub ca_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub ca: Option<String>,
    /// librdkafka properties, each written as `name=value`.
    pub properties: Vec<String>,
}

/// The parts of a transport URL, which may list several comma-separated hosts.
pub(super) struct TransportUrl<'a> {
    pub kind: TransportKind,
    pub tls: bool,
    pub user: Option<String>,
    #[cfg_attr(not(any(feature = "kafka", feature = "nats")), expect(dead_code, reason = "read by those transports"))]
    pub hosts: &'a str,
}

/// An invalid configuration key and a message that explains how to fix it.
pub type TransportConfigError = (&'static str, &'static str);

impl TransportConfig {
    pub(super) fn parse_url(&self) -> Result<TransportUrl<'_>, TransportConfigError> {
        const INVALID_URL: TransportConfigError = (
            "url",
            "must start with redis(s)://, nats(+tls)://, amqp(s)://, kafka(+tls)://, postgres://, sqs:// or \
             http(s)://, followed by a host",
        );
        let (scheme, rest) = self.url.split_once("://").ok_or(INVALID_URL)?;
        let (_, tls_scheme, kind) = SCHEMES
            .into_iter()
            .find(|(plain_scheme, tls_scheme, _)| [*plain_scheme, *tls_scheme].contains(&scheme))
            .ok_or(INVALID_URL)?;
        let (user, rest) = rest.rsplit_once('@').map_or((None, rest), |(user, rest)| (Some(user), rest));
        if user.is_some_and(|user| user.contains(':')) || rest.contains("password=") {
            return Err(("url", "must not contain a password; use password_file"));
        }
        let hosts = rest.split(['/', '?']).next().filter(|hosts| !hosts.is_empty()).ok_or(INVALID_URL)?;
        let user = user.map(|user| percent_encoding::percent_decode_str(user).decode_utf8_lossy().into());
        Ok(TransportUrl { kind, tls: scheme == tls_scheme, user, hosts })
    }

    /// Validates the configuration without connecting and returns the transport kind.
    ///
    /// # Errors
    /// A [`TransportConfigError`] for the first invalid key.
    pub fn validate(&self) -> Result<TransportKind, TransportConfigError> {
        let TransportUrl { kind, tls, .. } = self.parse_url()?;
        let rules = [
            (
                self.properties.is_empty() || kind == TransportKind::Kafka,
                ("properties", "are only supported for Kafka"),
            ),
            (
                self.credentials.is_none() || [TransportKind::Nats, TransportKind::Webhook].contains(&kind),
                ("credentials_file", "is only supported for NATS and webhooks"),
            ),
            (self.ca.is_none() || tls || kind == TransportKind::Postgres, ("ca_file", "requires a URL that uses TLS")),
            (
                self.ca.is_none() || self.ca_certificates().next().is_some(),
                ("ca_file", "must contain PEM certificates"),
            ),
        ];
        rules.into_iter().try_for_each(|(is_valid, error)| is_valid.then_some(()).ok_or(error))?;
        match kind {
            TransportKind::Redis => drop(crate::redis_stream::build_client(self)?),
            #[cfg(feature = "nats")]
            TransportKind::Nats => drop(crate::nats::connect_options(self)?),
            #[cfg(not(feature = "nats"))]
            TransportKind::Nats => return Err(("url", "requires Belfry to be built with `--features nats`")),
            #[cfg(feature = "amqp")]
            TransportKind::Amqp => drop(crate::amqp::parse_uri(self)?),
            #[cfg(not(feature = "amqp"))]
            TransportKind::Amqp => return Err(("url", "requires Belfry to be built with `--features amqp`")),
            TransportKind::Postgres => drop(crate::postgres::connection_config(self)?),
            TransportKind::Sqs => drop(crate::sqs::SqsEndpoint::parse(self)?),
            TransportKind::Webhook => drop(crate::webhook::parse_signing_keys(self)?),
            #[cfg(feature = "kafka")]
            TransportKind::Kafka => drop(crate::kafka::client_config(self, &[])?),
            #[cfg(not(feature = "kafka"))]
            TransportKind::Kafka => return Err(("url", "requires Belfry to be built with `--features kafka`")),
        }
        Ok(kind)
    }

    /// Whether this is an SQS transport whose URL names an AWS profile.
    #[must_use]
    pub fn has_aws_profile(&self) -> bool {
        self.parse_url().is_ok_and(|url| url.kind == TransportKind::Sqs)
            && crate::sqs::SqsEndpoint::parse(self)
                .is_ok_and(|endpoint| matches!(endpoint.keys, KeySource::Chain { profile: Some(_) }))
    }

    pub(super) fn password(&self) -> Option<&str> {
        self.password.as_ref().map(ExposeSecret::expose_secret)
    }

    pub(super) fn credentials(&self) -> Option<&str> {
        self.credentials.as_ref().map(ExposeSecret::expose_secret)
    }

    fn ca_certificates(&self) -> impl Iterator<Item = CertificateDer<'static>> {
        CertificateDer::pem_slice_iter(self.ca.as_deref().unwrap_or_default().as_bytes()).flatten()
    }

    /// Builds a TLS configuration that trusts the system's root certificates and those in `ca_file`.
    pub(super) fn tls_config(&self) -> Result<ClientConfig, TransportError> {
        let mut roots = system_roots();
        roots.add_parsable_certificates(self.ca_certificates());
        Ok(client_config_builder(roots).map_err(transport_error)?.with_no_client_auth())
    }
}

/// Reports an invalid setting as a connection failure.
pub(crate) fn config_transport_error((key, requirement): TransportConfigError) -> TransportError {
    TransportError(format!("{key} {requirement}"))
}
