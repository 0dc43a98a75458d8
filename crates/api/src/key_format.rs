//! The API key format: `blf_<environment>_<48 hex digits><8 hex digits of checksum>`. The prefix lets secret scanners
//! find leaked keys. The checksum lets a mistyped key be rejected without a store lookup.

use belfry_core::ports::api_keys::{ApiKey, KeyLimits, KeyPermission};
use belfry_domain::{UnixMs, hex, sha256};
use belfry_request::fields::FieldProblem;

/// Messages in this environment are really sent, unless configured otherwise.
pub const LIVE_ENVIRONMENT: &str = "live";
/// Messages in this environment always go to the outbox.
pub const TEST_ENVIRONMENT: &str = "test";
/// Maximum length of a key's display name, in characters.
pub const MAX_NAME_CHARS: usize = 100;

/// Number of random bytes in a key.
pub const RANDOM_BYTES: usize = 24;
const CHECKSUM_DIGITS: usize = 8;

/// Builds a key from its random bytes. The key is shown once; only its [`hash`] is stored.
#[must_use]
pub fn build_key(environment: &str, random_bytes: [u8; RANDOM_BYTES]) -> String {
    let key = format!("blf_{environment}_{}", hex(&random_bytes));
    let checksum_digits = checksum(&key);
    format!("{key}{checksum_digits}")
}

/// Whether `key` has the format and checksum of a generated key.
#[must_use]
pub fn is_well_formed(key: &str) -> bool {
    let Some((environment, digits)) = key.strip_prefix("blf_").and_then(|rest| rest.rsplit_once('_')) else {
        return false;
    };
    let is_hex = digits.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte));
    if environment.is_empty() || !is_hex || digits.len() != RANDOM_BYTES * 2 + CHECKSUM_DIGITS {
        return false;
    }
    let (key_body, checksum_digits) = key.split_at(key.len() - CHECKSUM_DIGITS);
    checksum(key_body) == checksum_digits
}

/// Extracts the random bytes from a valid key of `environment`, so that another region can create the same key.
#[must_use]
pub fn extract_random_bytes(key: &str, environment: &str) -> Option<[u8; RANDOM_BYTES]> {
    let (_, digits) = key.rsplit_once('_')?;
    let random_bytes = belfry_domain::decode_hex(digits.get(..2 * RANDOM_BYTES)?)?;
    (build_key(environment, random_bytes) == key).then_some(random_bytes)
}

/// Error messages for a request to copy a key from another region (`same_as`).
pub const INVALID_SAME_AS_MESSAGE: &str = "must be a key created by `keys create` for the same environment";
pub const KEY_EXISTS_MESSAGE: &str = "already exists here as an active or revoked key";

/// Returns the key's SHA-256 in hex. Keys are random, so a plain hash is enough.
#[must_use]
pub fn hash(key: &str) -> String {
    hex(&sha256(key.as_bytes()))
}

/// Derives a key's public id from its hash.
#[must_use]
pub fn public_id(hash: &str) -> String {
    format!("key_{}", &hash[..hash.len().min(12)])
}

/// The validated settings of a new key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewKey {
    pub name: Option<String>,
    pub tenant: String,
    pub environment: String,
    /// `None` gives the key a namespace of its own.
    pub namespace: Option<String>,
    pub permissions: Vec<KeyPermission>,
    pub only: Option<KeyLimits>,
    pub expires_at: Option<UnixMs>,
}

impl NewKey {
    /// Returns a key with the rights and the namespace of `key`. Without `expires_at`, it has its lifetime too.
    #[must_use]
    pub fn successor_of(key: &ApiKey, expires_at: Option<UnixMs>, now: UnixMs) -> Self {
        let ApiKey { name, tenant, environment, namespace, permissions, only, .. } = key.clone();
        let expires_at = expires_at.or(key.expires_at.map(|at| now.plus(at.since(key.created_at))));
        Self { name, tenant, environment, namespace: Some(namespace), permissions, only, expires_at }
    }

    /// Checks the limits and the expiry.
    #[must_use]
    pub fn problems(&self, is_class: impl Fn(&str) -> bool, now: UnixMs) -> Vec<FieldProblem> {
        let mut classes = self.only.iter().flat_map(|only| only.classes.iter().flatten());
        let is_restricted_admin = self.only.is_some() && self.permissions.contains(&KeyPermission::Admin);
        let checks = [
            (is_restricted_admin, "/can", "must not include `admin` for a restricted key"),
            (!classes.all(|class| is_class(class)), "/only/classes", "must name only configured classes"),
            (self.expires_at.is_some_and(|at| at <= now), "/expires_at", "must be in the future"),
        ];
        let failed = checks.into_iter().filter(|(has_failed, ..)| *has_failed);
        failed.map(|(_, pointer, detail)| FieldProblem::new(pointer, detail)).collect()
    }

    /// Returns the secret key, to be shown once, and the record to store.
    #[must_use]
    pub fn generate(self, random_bytes: [u8; RANDOM_BYTES], now: UnixMs) -> (String, ApiKey) {
        let secret = build_key(&self.environment, random_bytes);
        let hash = hash(&secret);
        let mut permissions = self.permissions;
        permissions.sort_unstable();
        permissions.dedup();
        let key = ApiKey {
            id: public_id(&hash),
            name: self.name,
            tenant: self.tenant,
            environment: self.environment,
            namespace: self.namespace.unwrap_or_else(|| public_id(&hash)),
            permissions,
            hash,
            is_operator: false,
            created_at: now,
            revoked_at: None,
            only: self.only,
            expires_at: self.expires_at,
            retires_at: None,
        };
        (secret, key)
    }
}

/// Returns why `name` is not a valid tenant, environment or namespace, or `None` if it is valid. The format is strict
/// because these names become part of keys and derived ids.
#[must_use]
pub fn name_error(name: &str) -> Option<&'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'_';
    let is_valid = (1..=64).contains(&name.len()) && name.bytes().all(is_allowed);
    (!is_valid).then_some("must be 1 to 64 lower-case letters, digits, \"-\" and \"_\"")
}

/// Returns why no key may be created for this environment, or `None` if one may. Unknown names are rejected because a
/// mistyped environment has no restrictions and would send real messages.
#[must_use]
pub fn environment_error(environment: &str, configured_environments: &[String]) -> Option<String> {
    let is_known = [LIVE_ENVIRONMENT, TEST_ENVIRONMENT].contains(&environment)
        || configured_environments.iter().any(|name| name == environment);
    let names: Vec<&str> = [LIVE_ENVIRONMENT, TEST_ENVIRONMENT]
        .into_iter()
        .chain(configured_environments.iter().map(String::as_str))
        .collect();
    (!is_known).then(|| {
        format!(
            "is not configured; must be one of {}. To add another, create \
             [environments.<name>] in the configuration; set allow = [\"*\"] there to send for real",
            names.join(", ")
        )
    })
}

fn checksum(key_body: &str) -> String {
    hex(&sha256(key_body.as_bytes())[..CHECKSUM_DIGITS / 2])
}
