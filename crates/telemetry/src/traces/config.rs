//! The `[traces]` section: OpenTelemetry trace export.

use std::path::PathBuf;

use hyper::Uri;
use hyper::header::{HeaderName, HeaderValue};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TracesConfig {
    /// URL of an OTLP/HTTP collector. If unset, tracing is off.
    pub endpoint: Option<String>,
    /// Fraction of notifications to trace, in addition to those that their callers already trace.
    pub sample: f64,
    pub service: String,
    /// File with one `name: value` header per line.
    pub headers_file: Option<PathBuf>,
    /// Loaded from `headers_file` or set by an environment variable; never printed.
    #[serde(skip_serializing)]
    pub headers: Option<SecretString>,
    /// PEM file with additional trusted root certificates.
    pub ca_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub ca: Option<String>,
    /// Whether `endpoint` is the whole URL, as in `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT`, so that no path is appended.
    #[serde(skip)]
    pub is_endpoint_complete: bool,
    /// From `OTEL_RESOURCE_ATTRIBUTES`.
    #[serde(skip)]
    pub resource_attributes: Vec<(String, String)>,
}

impl TracesConfig {
    /// Returns the URL to which spans are posted.
    #[must_use]
    pub fn url(&self) -> Option<String> {
        if self.is_endpoint_complete {
            return self.endpoint.clone();
        }
        let base = self.endpoint.as_ref()?.trim_end_matches('/');
        Some(format!("{}/v1/traces", base.strip_suffix("/v1/traces").unwrap_or(base)))
    }

    #[must_use]
    pub fn is_valid_endpoint(text: &str) -> bool {
        let uri = text.parse::<Uri>().ok().filter(|_| !text.contains(['@', '?', '#']));
        uri.is_some_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")))
    }

    /// Parses one header per line; an invalid line yields `None`.
    #[must_use]
    pub fn parse_headers(&self) -> Vec<Option<(String, String)>> {
        let parse_header = |line: &str| {
            let (name, value) = line.split_once(':')?;
            let is_valid = name.parse::<HeaderName>().is_ok() && value.parse::<HeaderValue>().is_ok();
            // The exporter expects percent-encoded values, as in OTEL_EXPORTER_OTLP_HEADERS.
            is_valid.then(|| (name.to_owned(), value.trim().replace('%', "%25")))
        };
        self.headers.as_ref().map_or("", ExposeSecret::expose_secret).lines().map(parse_header).collect()
    }

    pub fn root_certificates(&self) -> impl Iterator<Item = CertificateDer<'static>> {
        CertificateDer::pem_slice_iter(self.ca.as_deref().unwrap_or_default().as_bytes()).flatten()
    }

    pub fn has_same_settings(&self, other: &Self) -> bool {
        let comparison_key = |config: &Self| {
            (config.url(), config.sample.to_bits(), config.service.clone(), config.parse_headers(), config.ca.clone())
        };
        comparison_key(self) == comparison_key(other)
    }

    /// Returns a `(configuration key, error message)` pair for each invalid setting.
    pub fn validate(&self) -> Vec<(String, String)> {
        let headers_key = if self.headers_file.is_some() { "headers_file" } else { "headers" };
        let endpoint_message =
            "expected an OTLP/HTTP collector URL such as \"http://localhost:4318\", without credentials or a query";
        let checks = [
            (!self.endpoint.as_deref().is_none_or(Self::is_valid_endpoint), "endpoint", endpoint_message),
            (!(0.0..=1.0).contains(&self.sample), "sample", "must be between 0 and 1"),
            (self.service.is_empty(), "service", "expected a name such as \"belfry\""),
            (
                self.parse_headers().contains(&None),
                headers_key,
                "each line must be a header such as \"authorization: Bearer …\"",
            ),
            (self.ca.is_some() && self.root_certificates().next().is_none(), "ca_file", "contains no PEM certificate"),
        ];
        let failed_checks = checks.into_iter().filter(|(is_invalid, ..)| *is_invalid);
        failed_checks.map(|(_, key, message)| (format!("traces.{key}"), message.to_owned())).collect()
    }
}
