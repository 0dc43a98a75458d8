//! Typed configuration sections. Every key is required here unless it is inherently optional: default values come from
//! the embedded defaults file, so that they are defined in one place.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use belfry_core::crypto::links::SealingKey;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::pace::InvalidPaceError;
use belfry_domain::warm_up::WarmUp;
use belfry_domain::{Pace, PacePlan};
pub use belfry_store_redis::client::RedisConfig;
use secrecy::{ExposeSecret as _, SecretString};
use serde::{Deserialize, Serialize};

use super::timestamp::ConfigTime;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct HttpConfig {
    pub listen: SocketAddr,
    /// Whether the listener may be reachable from other hosts.
    pub allow_remote: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_url: Option<String>,
    pub header_timeout: ConfigDuration,
    pub body_timeout: ConfigDuration,
    /// Memory for all request bodies in flight, in MiB.
    pub body_memory_mib: u32,
    pub write_timeout: ConfigDuration,
    pub idle_timeout: ConfigDuration,
    pub max_connections: u32,
    pub max_streams: u32,
    /// Origins of the web pages that may call the routes that accept a recipient's token.
    pub cors_origins: Vec<String>,
    /// Addresses and networks of the reverse proxies whose `X-Forwarded-For` header is trusted.
    pub trusted_proxies: Vec<String>,
    /// Rate limit per API key and node. Unlimited if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<ApiRateLimitConfig>,
}

/// The `[http.rate_limit]` section. See [`Pace`] for the semantics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ApiRateLimitConfig {
    pub rate: u32,
    pub per: ConfigDuration,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<u32>,
}

impl ApiRateLimitConfig {
    /// Builds the rate limit. `burst` defaults to `rate`, the number of calls in one `per` period.
    ///
    /// # Errors
    /// Identifies the invalid setting.
    pub fn to_pace(&self) -> Result<Pace, InvalidPaceError> {
        Pace::new(self.rate, self.per.0, self.burst.or(Some(self.rate)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum StoreKind {
    Sqlite,
    Redis,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct StoreConfig {
    pub kind: StoreKind,
    pub sqlite: SqliteConfig,
    pub redis: RedisConfig,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SqliteConfig {
    /// The database file. Its directory is created with mode 0700.
    pub path: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct EngineConfig {
    pub poll_interval: ConfigDuration,
    pub purge_interval: ConfigDuration,
    pub shutdown_grace: ConfigDuration,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RetentionConfig {
    /// How long a record is retained after it reaches a final state.
    pub record: ConfigDuration,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TemplatesConfig {
    pub path: PathBuf,
    pub stored: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct WorkflowsConfig {
    pub path: PathBuf,
}

/// Settings for links in messages to the recipient's unsubscribe and preference pages.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LinksConfig {
    /// Sender name shown on the pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<String>,
    /// File with one key per line: the first encrypts new links, and any of them can decrypt a link. If unset, the
    /// installation's own key is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys_file: Option<PathBuf>,
    #[serde(default, skip_serializing)]
    pub keys: Option<SecretString>,
}

impl LinksConfig {
    /// Returns one key per line. Invalid keys were already rejected when the configuration was loaded.
    pub fn sealing_keys(&self) -> Vec<Arc<SealingKey>> {
        let text = self.keys.as_ref().map_or("", |keys| keys.expose_secret());
        text.lines().map(|key| Arc::new(SealingKey::new(key.as_bytes()))).collect()
    }
}

/// Keys that encrypt login codes, endpoints and inboxes.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct EncryptionConfig {
    /// Same format as [`LinksConfig::keys_file`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys_file: Option<PathBuf>,
    #[serde(default, skip_serializing)]
    pub keys: Option<SecretString>,
}

impl EncryptionConfig {
    /// Returns the keys, one per line.
    #[must_use]
    pub fn keys(&self) -> &str {
        self.keys.as_ref().map_or("", |keys| keys.expose_secret())
    }
}

/// Validates a list of encryption keys. The error message never contains a key.
pub(super) fn validate_keys(keys: &SecretString) -> Option<&'static str> {
    let text = keys.expose_secret();
    let is_valid_key = |key: &str| (32..=256).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic());
    let lines: Vec<&str> = text.lines().collect();
    let is_valid = (1..=8).contains(&lines.len()) && lines.iter().all(|key| is_valid_key(key));
    (!is_valid).then_some("must contain 1 to 8 lines of 32 to 256 visible ASCII characters, with the newest key first")
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct OutboxConfig {
    /// Maximum number of stored messages; the oldest is evicted first.
    pub max_messages: u32,
    pub concurrency: u16,
    /// Whether the API may inject failures into the outbox. If unset, allowed only when listening on loopback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault_injection: Option<bool>,
    /// Whether escalations keep their other steps while only the inbox has a provider.
    pub beside_inbox: bool,
    /// Whether live messages for a channel without a provider go to the outbox. If unset, they do in a SQLite store
    /// that has never had a real provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ChannelConfig {
    /// Provider names in order of preference.
    pub providers: Vec<String>,
    /// Each provider's share of new messages; a provider without a weight is only a fallback. If empty, the first
    /// provider gets all messages.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub weights: BTreeMap<String, u16>,
    /// Calls that take longer than this count as slow. If unset, no provider is skipped for being slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_after: Option<ConfigDuration>,
    /// Other providers for some classes, tenants or brands. The first match wins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<RouteConfig>,
}

impl ChannelConfig {
    /// Returns the providers of the default route and of all others.
    pub fn all_providers(&self) -> impl Iterator<Item = &String> {
        self.providers.iter().chain(self.routes.iter().flat_map(|route| &route.providers))
    }
}

/// An entry of `[[channels.<kind>.routes]]`. An absent selector matches every message.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RouteConfig {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub classes: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenants: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brands: Option<Vec<String>>,
    /// Provider names in order of preference.
    pub providers: Vec<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub weights: BTreeMap<String, u16>,
    /// If unset, the channel's value applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_after: Option<ConfigDuration>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct EnvironmentConfig {
    /// Address patterns to which messages are really sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow: Option<Vec<String>>,
    /// Whether all messages go to the outbox instead of being sent.
    #[serde(default)]
    pub outbox: bool,
    /// Whether inbox messages reach the environment's own inboxes, whatever the other keys say.
    #[serde(default)]
    pub inbox: bool,
}

/// A provider's send rate limit, shared by all nodes. See [`Pace`] for the semantics.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SendRateLimitConfig {
    pub rate: u32,
    pub per: ConfigDuration,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<u32>,
    /// If unset, the full rate applies from the first day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warm_up: Option<WarmUpConfig>,
}

/// The `warm_up` schedule of a send rate limit. See [`WarmUp`] for the semantics.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct WarmUpConfig {
    pub starts: ConfigTime,
    /// Maximum number of calls on each day.
    pub days: Vec<u32>,
}

impl SendRateLimitConfig {
    /// # Errors
    /// Identifies the invalid setting.
    pub fn to_plan(&self) -> Result<PacePlan, InvalidPaceError> {
        let full_rate = Pace::new(self.rate, self.per.0, self.burst)?;
        let warm_up = self.warm_up.as_ref().map(|warm_up| WarmUp::new(warm_up.starts.0, warm_up.days.clone()));
        Ok(PacePlan::new(full_rate, warm_up.transpose()?))
    }
}
