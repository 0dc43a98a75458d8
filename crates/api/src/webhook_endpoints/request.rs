//! The requests of the webhook endpoint API.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::webhook_signing::{ED25519_PREFIX, HMAC_PREFIX, SigningKey};
use belfry_core::message::Address;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::endpoint::{CredentialsUpdate, EndpointAuth};
use belfry_request::fields::Problems;
use belfry_request::object::request;
use belfry_request::rules::{Reader, Rule};
use belfry_request::schema::Kind;
use belfry_request::{address, closed_sets, rules};
use belfry_service::webhook_endpoints::{EndpointSpec, SigningKeySpec};

use super::credentials::{NewEndpointAuth, read_auth, read_headers};
use crate::paging::NOT_FROM_RESPONSE;
use crate::request::query::decode_cursor;
use crate::state::Api;

const DAY: Duration = Duration::from_secs(24 * 3_600);

request! {
    pub(super) struct NewEndpoint {
        pub url: Option<Address> = line()
            .parse(parse_url)
            .required()
            .doc_bounds(..=2048)
            .doc_pattern("^https?://")
            .example("https://example.com/hooks"),
        /// Receives an email when the endpoint is disabled because of its responses.
        pub owner_email: Option<Address> = line().parse(address::parse_email),
        /// The algorithm of the key that Belfry generates. If absent, it is unchanged; a new endpoint uses `hmac`.
        pub signing: Option<&'static str> = key_prefix(),
        /// Your own key, instead of a generated one: `whsec_…` or `whsk_…`.
        pub secret: Option<String> = line(),
        pub auth: Option<EndpointAuth> = custom(Kind::of::<NewEndpointAuth>(), read_auth),
        /// At most 20 headers to send with every request, by name. They replace the current ones, and their values are
        /// never returned. `webhook-*`, `Content-*` and headers that control the connection are not allowed.
        pub headers: Option<BTreeMap<String, String>> = custom(Kind::StringMap, read_headers),
    }

    pub(super) struct Rotation {
        /// The algorithm of the key that Belfry generates. If absent, it is unchanged; a new endpoint uses `hmac`.
        pub signing: Option<&'static str> = key_prefix(),
        /// Your own key, instead of a generated one: `whsec_…` or `whsk_…`.
        pub secret: Option<String> = line(),
        /// How long the previous keys also sign: `0s` to `30d`. Defaults to `24h`.
        pub overlap: Option<Duration> = line().parse(parse_overlap).example("24h"),
    }

    pub(super) struct Replay {
        /// The `next_cursor` of the previous call.
        pub cursor: Option<u64> = line().parse(|text| decode_cursor(text).ok_or(NOT_FROM_RESPONSE)),
    }
}

impl NewEndpoint {
    pub fn validate(self, api: &Api, problems: &mut Problems) -> Option<EndpointSpec> {
        let Self { url, owner_email, signing, secret, auth, headers } = self;
        if let Some(reason) = url.as_ref().and_then(|url| api.features.webhook_endpoints.block_reason(url)) {
            problems.add("/url", format!("is blocked by policy: {reason}"));
        }
        let key = validate_key(signing, secret, problems)?;
        Some(EndpointSpec { url: url?, owner_email, key, credentials: CredentialsUpdate { auth, headers } })
    }
}

impl Rotation {
    /// Returns the new key and the overlap.
    pub fn validate(self, problems: &mut Problems) -> Option<(SigningKeySpec, Duration)> {
        Some((validate_key(self.signing, self.secret, problems)?, self.overlap.unwrap_or(DAY)))
    }
}

fn validate_key(
    prefix: Option<&'static str>,
    secret: Option<String>,
    problems: &mut Problems,
) -> Option<SigningKeySpec> {
    let Some(secret) = secret else { return Some(prefix.map_or(SigningKeySpec::Any, SigningKeySpec::Kind)) };
    problems.check("/secret", secret.parse::<SigningKey>())?;
    if prefix.is_some_and(|prefix| !secret.starts_with(prefix)) {
        problems.add("/secret", "must match the algorithm given in `signing`");
    }
    Some(SigningKeySpec::Provided(secret))
}

/// A signing algorithm, as the prefix of its keys.
fn key_prefix<'a>() -> Rule<impl Reader<'a, &'static str>> {
    rules::line().doc_as::<closed_sets::Signing>().parse(|name| match name {
        "hmac" => Ok(HMAC_PREFIX),
        "ed25519" => Ok(ED25519_PREFIX),
        _ => Err("must be hmac or ed25519"),
    })
}

fn parse_url(text: &str) -> Result<Address, &'static str> {
    if text.split(['/', '?', '#']).nth(2).is_some_and(|authority| authority.contains('@')) {
        return Err("must not contain a user name or password; put them in `auth`");
    }
    address::parse_webhook_url(text)
}

fn parse_overlap(text: &str) -> Result<Duration, &'static str> {
    let overlap = text.parse::<ConfigDuration>().ok().map(|duration| duration.0);
    overlap.filter(|overlap| *overlap <= 30 * DAY).ok_or("must be from 0s to 30d, such as 24h")
}
