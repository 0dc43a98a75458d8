//! Parses an SQS transport's URL: `sqs://[ACCESS_KEY_ID@]sqs.REGION.amazonaws.com/ACCOUNT[?region=…&profile=…]`.

use belfry_aws::{KeySource, is_aws_host, is_valid_access_key_id, is_valid_region};
use reqwest::Url;

use crate::config::{TransportConfig, TransportConfigError};

const INVALID_URL: TransportConfigError =
    ("url", "must be sqs://sqs.REGION.amazonaws.com/ACCOUNT_ID, which is the queue's URL without the queue's name");

pub(crate) struct SqsEndpoint {
    /// The scheme, host and port that requests go to.
    pub origin: String,
    pub account_id: String,
    pub region: String,
    pub keys: KeySource,
}

impl SqsEndpoint {
    pub fn parse(config: &TransportConfig) -> Result<Self, TransportConfigError> {
        let transport_url = config.parse_url()?;
        let (_, rest) = config.url.split_once("://").ok_or(INVALID_URL)?;
        let scheme = if transport_url.tls { "https" } else { "http" };
        let url = Url::parse(&format!("{scheme}://{rest}")).map_err(|_| INVALID_URL)?;
        let account_id = url.path().trim_matches('/');
        if account_id.is_empty() || !account_id.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(INVALID_URL);
        }
        let (mut region, mut profile) = (url.host_str().and_then(region_of_host).map(str::to_owned), None);
        for (name, value) in url.query_pairs() {
            match &*name {
                "region" => region = Some(value.into_owned()),
                "profile" => profile = Some(value.into_owned()),
                _ => return Err(("url", "may only have the parameters region and profile")),
            }
        }
        let region = region
            .filter(|region| is_valid_region(region))
            .ok_or(("url", "must name the region, in the host or as in ?region=eu-west-1"))?;
        Ok(Self {
            origin: url.origin().ascii_serialization(),
            account_id: account_id.to_owned(),
            region,
            keys: key_source(config, transport_url.user, profile)?,
        })
    }
}

/// Finds the region in a host such as `sqs.eu-west-1.amazonaws.com`, including FIPS, dual-stack and VPC endpoints.
fn region_of_host(host: &str) -> Option<&str> {
    let region = host.split('.').skip_while(|label| !["sqs", "sqs-fips"].contains(label)).nth(1)?;
    (is_aws_host(host) && region.contains('-')).then_some(region)
}

fn key_source(
    config: &TransportConfig,
    access_key_id: Option<String>,
    profile: Option<String>,
) -> Result<KeySource, TransportConfigError> {
    match (access_key_id, config.password.clone()) {
        (None, None) => Ok(KeySource::Chain { profile }),
        (Some(_), _) if profile.is_some() => Err(("url", "must not have both an access key id and a profile")),
        (Some(access_key_id), Some(secret_access_key)) if is_valid_access_key_id(&access_key_id) => {
            Ok(KeySource::Static { access_key_id, secret_access_key })
        }
        (Some(_), None) => Err(("password_file", "must hold the secret access key, because url has an access key id")),
        (_, Some(_)) => Err(("url", "must have the access key id as its user name when a password is set")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(url: &str, password: Option<&str>) -> Result<SqsEndpoint, TransportConfigError> {
        SqsEndpoint::parse(&TransportConfig {
            url: url.into(),
            password: password.map(Into::into),
            ..Default::default()
        })
    }

    #[test]
    fn region_is_parsed_from_the_host_or_a_query_parameter() {
        for (url, origin, region) in [
            ("sqs://sqs.eu-west-1.amazonaws.com/1", "https://sqs.eu-west-1.amazonaws.com", "eu-west-1"),
            ("sqs://v.sqs.us-east-2.vpce.amazonaws.com/1/", "https://v.sqs.us-east-2.vpce.amazonaws.com", "us-east-2"),
            ("sqs://sqs.eusc-de-east-1.amazonaws.eu/1", "https://sqs.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1"),
            ("sqs+http://localhost:9324/1?region=local&profile=p", "http://localhost:9324", "local"),
        ] {
            let endpoint = parse(url, None).unwrap();
            assert_eq!([endpoint.origin, endpoint.account_id, endpoint.region], [origin, "1", region]);
            assert!(matches!(endpoint.keys, KeySource::Chain { .. }));
        }
        let endpoint = parse("sqs://AKID@sqs.eu-west-1.amazonaws.com/1", Some("secret")).unwrap();
        assert!(matches!(endpoint.keys, KeySource::Static { .. }));
        assert_eq!(endpoint.origin, "https://sqs.eu-west-1.amazonaws.com");
    }

    #[test]
    fn errors_name_the_key_and_the_cause() {
        for (url, password, key, cause) in [
            ("sqs://sqs.eu-west-1.amazonaws.com", None, "url", "ACCOUNT_ID"),
            ("sqs://sqs.eu-west-1.amazonaws.com/1/orders", None, "url", "without the queue's name"),
            ("sqs://queue.example.com/1", None, "url", "must name the region"),
            ("sqs://sqs.amazonaws.com/1", None, "url", "must name the region"),
            ("sqs://sqs.eu-west-1.amazonaws.com/1?wait=1", None, "url", "only have the parameters"),
            ("sqs://AKID@sqs.eu-west-1.amazonaws.com/1", None, "password_file", "secret access key"),
            ("sqs://sqs.eu-west-1.amazonaws.com/1", Some("s"), "url", "access key id"),
            ("sqs://AKID@sqs.eu-west-1.amazonaws.com/1?profile=p", Some("s"), "url", "both"),
        ] {
            let error = parse(url, password).err().unwrap();
            assert!(error.0 == key && error.1.contains(cause), "{url}: {error:?}");
        }
    }
}
