//! Parses and validates `[store.redis]`: the servers, the durability and the key prefix.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use secrecy::SecretString;
use serde::{Deserialize, Serialize};

const URL_FORMAT_HINT: &str = "expected redis://host:6379, rediss://host:6379 (TLS), redis+sentinel://host:26379,host:26379/name or \
     redis+cluster://host:6379,host:6379 (for TLS, start the last two with rediss+)";
const DURABILITY_FORMAT_HINT: &str = "expected \"auto\", \"ack\", \"fsync\" or \"replicas:N\" with N from 1 to 9";
const MAX_SERVERS: usize = 64;

/// The `[store.redis]` section as written. Every key is either required or inherently optional; the embedded default
/// configuration supplies the rest.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RedisConfig {
    pub url: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing)]
    pub password: Option<SecretString>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_file: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    /// SHA-256 fingerprints of the only certificates to trust.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pinned_certificates: Vec<String>,
    pub durability: String,
    /// Number of shards, fixed at the first start. `None` uses the installation's existing count; see
    /// [`Self::initial_shards`] for a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<u16>,
    /// Prefix of every key and pub/sub channel.
    pub prefix: String,
    /// The operator's confirmation that losing keys to eviction is acceptable.
    pub allow_eviction: bool,
    /// The operator's confirmation that losing the writes since the last snapshot is acceptable.
    pub allow_snapshots: bool,
}

/// Two configurations are equal if no setting that needs a restart differs. Passwords are compared by value.
impl PartialEq for RedisConfig {
    fn eq(&self, other: &Self) -> bool {
        use secrecy::ExposeSecret as _;
        let password_of = |config: &Self| config.password.as_ref().map(|password| password.expose_secret().to_owned());
        self.url == other.url
            && self.user == other.user
            && password_of(self) == password_of(other)
            && self.password_file == other.password_file
            && self.ca_file == other.ca_file
            && (self.ca_file.is_some() || self.ca == other.ca)
            && self.pinned_certificates == other.pinned_certificates
            && self.durability == other.durability
            && self.shards == other.shards
            && self.prefix == other.prefix
            && self.allow_eviction == other.allow_eviction
    }
}

impl Eq for RedisConfig {}

impl RedisConfig {
    /// Returns the shard count for a new installation. Work in one shard shares a round trip, so fewer shards are
    /// cheaper, but a Cluster needs several per server.
    #[must_use]
    pub fn initial_shards(&self) -> u16 {
        let default_shards = match self.url.parse::<RedisTarget>().map(|target| target.topology) {
            Ok(Topology::Cluster(_)) => 16,
            _ => 4,
        };
        self.shards.unwrap_or(default_shards)
    }

    /// Returns the key that replaces the system's root certificates, if one is set.
    #[must_use]
    pub fn trust_key(&self) -> Option<&'static str> {
        let keys = [
            ("ca_file", self.ca_file.is_some()),
            ("ca", self.ca.is_some()),
            ("pinned_certificates", !self.pinned_certificates.is_empty()),
        ];
        keys.into_iter().find_map(|(key, is_set)| is_set.then_some(key))
    }
}

/// An invalid setting: its key and what was expected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisConfigError {
    /// The key within `store.redis`.
    pub key: &'static str,
    pub problem: String,
}

impl fmt::Display for RedisConfigError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "store.redis.{}: {}", self.key, self.problem)
    }
}

/// What to wait for before a write counts as stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Under Sentinel or on a Cluster, the write is in the memory of every replica that could take over. A single
    /// server's replicas get a moment to confirm it.
    Auto,
    /// The write is in the primary's memory.
    Ack,
    /// The write is on the primary's disk.
    Fsync,
    /// As `Auto`, and the write is in the memory of at least this many replicas.
    Replicas(u8),
}

impl FromStr for Durability {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "auto" => Ok(Self::Auto),
            "ack" => Ok(Self::Ack),
            "fsync" => Ok(Self::Fsync),
            _ => match text.strip_prefix("replicas:").map(str::parse) {
                Some(Ok(replica_count @ 1..=9)) => Ok(Self::Replicas(replica_count)),
                _ => Err(DURABILITY_FORMAT_HINT),
            },
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Address {
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            return write!(out, "[{}]:{}", self.host, self.port);
        }
        write!(out, "{}:{}", self.host, self.port)
    }
}

impl Address {
    /// Parses `host`, `host:port` or `[::1]:port`.
    pub(super) fn parse(text: &str, default_port: u16) -> Option<Self> {
        let (host, port_suffix) = match text.strip_prefix('[') {
            Some(inner) => inner.split_once(']')?,
            None => text.find(':').map_or((text, ""), |offset| text.split_at(offset)),
        };
        let port_number = match port_suffix.strip_prefix(':') {
            Some(port_text) => port_text.parse().ok().filter(|parsed| *parsed != 0)?,
            None if port_suffix.is_empty() => default_port,
            None => return None,
        };
        let is_host_char = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:%".contains(&byte);
        (!host.is_empty() && host.bytes().all(is_host_char)).then(|| Self { host: host.to_owned(), port: port_number })
    }
}

/// How the primaries are found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Topology {
    Single(Address),
    Sentinel {
        sentinels: Vec<Address>,
        /// The name under which the sentinels monitor the primary.
        primary_name: String,
    },
    Cluster(Vec<Address>),
}

impl fmt::Display for Topology {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let join = |addresses: &[Address]| addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        match self {
            Self::Single(address) => address.fmt(out),
            Self::Sentinel { sentinels, primary_name: primary } => {
                write!(out, "{primary} (sentinels {})", join(sentinels))
            }
            Self::Cluster(seeds) => write!(out, "the Cluster with seeds {}", join(seeds)),
        }
    }
}

#[derive(Clone, Default)]
pub struct RedisCredentials {
    pub user: Option<String>,
    pub password: Option<SecretString>,
}

/// A parsed Redis URL.
#[derive(Clone)]
pub struct RedisTarget {
    pub topology: Topology,
    pub tls: bool,
    pub database: i64,
    pub login: RedisCredentials,
}

impl FromStr for RedisTarget {
    type Err = &'static str;

    fn from_str(url: &str) -> Result<Self, Self::Err> {
        let (scheme, rest) = url.split_once("://").ok_or(URL_FORMAT_HINT)?;
        let (tls, topology_kind) = match scheme.split_once('+').unwrap_or((scheme, "")) {
            ("redis", topology_kind) => (false, topology_kind),
            ("rediss", topology_kind) => (true, topology_kind),
            _ => return Err(URL_FORMAT_HINT),
        };
        let (login, rest) = match rest.rsplit_once('@') {
            Some((login, rest)) => (parse_login(login), rest),
            None => (RedisCredentials::default(), rest),
        };
        // Hosting guides add `family` for ioredis, which otherwise looks up only IPv4 addresses.
        let rest = ["?family=0", "?family=6"].iter().find_map(|query| rest.strip_suffix(query)).unwrap_or(rest);
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        let default_port = if topology_kind == "sentinel" { 26_379 } else { 6_379 };
        let parsed_hosts: Option<Vec<_>> = hosts.split(',').map(|host| Address::parse(host, default_port)).collect();
        let mut hosts = parsed_hosts.filter(|hosts| hosts.len() <= MAX_SERVERS).ok_or(URL_FORMAT_HINT)?;
        let mut database = 0;
        let topology = match topology_kind {
            "" if hosts.len() == 1 => {
                if !path.is_empty() {
                    database = path.parse().ok().filter(|number| (0..=1023).contains(number)).ok_or(URL_FORMAT_HINT)?;
                }
                Topology::Single(hosts.remove(0))
            }
            "sentinel" if is_valid_primary_name(path) => {
                Topology::Sentinel { sentinels: hosts, primary_name: path.to_owned() }
            }
            "sentinel" if path.split_once('/').is_some_and(|(name, _)| is_valid_primary_name(name)) => {
                return Err("must not specify a database with Sentinel: use redis+sentinel://host:26379/name");
            }
            "sentinel" => return Err("is missing the primary's name: use redis+sentinel://host:26379/name"),
            "cluster" if path.is_empty() => Topology::Cluster(hosts),
            "cluster" => return Err("must not specify a database; Redis Cluster has only one"),
            _ => return Err(URL_FORMAT_HINT),
        };
        Ok(Self { topology, tls, database, login })
    }
}

fn is_valid_primary_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

fn parse_login(text: &str) -> RedisCredentials {
    let (user, password) = text.split_once(':').map_or((text, None), |(user, password)| (user, Some(password)));
    RedisCredentials { user: (!user.is_empty()).then(|| user.to_owned()), password: password.map(SecretString::from) }
}

/// All settings that the Redis client needs.
#[derive(Clone)]
pub struct RedisClientSettings {
    pub target: RedisTarget,
    pub durability: Durability,
    pub prefix: String,
    pub allow_eviction: bool,
    /// Whether one shard is configured, so that no call combines the keys of several.
    pub has_one_shard: bool,
    pub trust: TlsTrust,
}

/// Which TLS certificates a server may present.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TlsTrust {
    /// Those that chain to the system's roots.
    System,
    /// Those that chain to a certificate in this PEM text.
    Ca(String),
    /// Those with one of these SHA-256 fingerprints, in lower-case hex, and those issued by such a certificate.
    Pinned(Vec<String>),
}

impl TlsTrust {
    fn from_config(config: &RedisConfig) -> Result<Self, &'static str> {
        // OpenSSL prints a fingerprint in upper case, with colons.
        let pins = Vec::from_iter(config.pinned_certificates.iter().map(|pin| pin.replace(':', "").to_lowercase()));
        if !pins.iter().all(|pin| pin.len() == 64 && pin.bytes().all(|byte| byte.is_ascii_hexdigit())) {
            return Err("each must be a certificate's SHA-256 fingerprint: 64 hex digits");
        }
        match (&config.ca, pins.is_empty()) {
            (None, true) => Ok(Self::System),
            (None, false) => Ok(Self::Pinned(pins)),
            (Some(pem), true) => Ok(Self::Ca(pem.clone())),
            (Some(_), false) => Err("cannot be combined with ca_file; set only one"),
        }
    }
}

impl RedisClientSettings {
    /// Whether the number of replicas that a write waits for depends on their state.
    pub(super) const fn follows_replicas(&self) -> bool {
        match self.durability {
            Durability::Auto => true,
            Durability::Replicas(_) => !matches!(self.target.topology, Topology::Single(_)),
            Durability::Ack | Durability::Fsync => false,
        }
    }

    /// Returns settings with `ack` durability, the key prefix `belfry`, and everything else from the URL.
    ///
    /// # Errors
    /// The URL is not a valid Redis URL.
    pub fn for_url(url: &str) -> Result<Self, RedisConfigError> {
        let target = url.parse().map_err(|problem: &str| RedisConfigError { key: "url", problem: problem.into() })?;
        Ok(Self {
            target,
            durability: Durability::Ack,
            prefix: "belfry".into(),
            allow_eviction: false,
            has_one_shard: false,
            trust: TlsTrust::System,
        })
    }

    /// Validates the configuration section and converts it.
    ///
    /// # Errors
    /// Every invalid or contradictory setting, by key.
    pub fn from_config(config: &RedisConfig) -> Result<Self, Vec<RedisConfigError>> {
        let mut problems = Vec::new();
        let mut reject = |key, problem: &str| problems.push(RedisConfigError { key, problem: problem.to_owned() });
        let target = config.url.parse::<RedisTarget>().map_err(|problem| reject("url", problem)).ok();
        let durability = config.durability.parse().map_err(|problem| reject("durability", problem)).ok();
        let trust = TlsTrust::from_config(config).map_err(|problem| reject("pinned_certificates", problem)).ok();
        let is_prefix_char = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        if config.prefix.is_empty() || config.prefix.len() > 32 || !config.prefix.bytes().all(is_prefix_char) {
            reject("prefix", "expected 1 to 32 lower-case letters, digits, \"-\" and \"_\"");
        }
        if config.shards.is_some_and(|shards| !(1..=256).contains(&shards)) {
            reject("shards", "expected a whole number from 1 to 256");
        }
        if let Some(target) = &target {
            if target.login.password.is_some() {
                reject("url", "must not contain a password; use password_file");
            }
            if target.login.user.is_some() && config.user.is_some() {
                reject("user", "is set twice: here and in url");
            }
            if let Some(key) = config.trust_key().filter(|_| !target.tls) {
                reject(key, "has no effect without TLS; use rediss:// in url");
            }
            let has_user = config.user.is_some() || target.login.user.is_some();
            if has_user && config.password.is_none() && config.password_file.is_none() {
                reject("user", "requires a password; set password_file");
            }
        }
        let (Some(mut target), Some(durability), Some(trust), true) = (target, durability, trust, problems.is_empty())
        else {
            return Err(problems);
        };
        target.login.user = config.user.clone().or(target.login.user);
        target.login.password.clone_from(&config.password);
        Ok(Self {
            target,
            durability,
            prefix: config.prefix.clone(),
            allow_eviction: config.allow_eviction,
            has_one_shard: config.shards == Some(1),
            trust,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_topology(url: &str) -> Result<Topology, &'static str> {
        url.parse::<RedisTarget>().map(|target| target.topology)
    }

    fn address(host: &str, port: u16) -> Address {
        Address { host: host.into(), port }
    }

    #[test]
    fn url_specifies_servers_and_topology() {
        assert_eq!(parse_topology("redis://h"), Ok(Topology::Single(address("h", 6379))));
        assert_eq!(parse_topology("rediss://[::1]:7000/3"), Ok(Topology::Single(address("::1", 7000))));
        assert_eq!(
            parse_topology("redis+sentinel://u:p@a:1,b/shop"),
            Ok(Topology::Sentinel {
                sentinels: vec![address("a", 1), address("b", 26_379)],
                primary_name: "shop".into()
            })
        );
        assert_eq!(
            parse_topology("rediss+cluster://a:1,b:2"),
            Ok(Topology::Cluster(vec![address("a", 1), address("b", 2)]))
        );
        assert_eq!(parse_topology("redis://h:1?family=0"), Ok(Topology::Single(address("h", 1))));
        assert!("rediss+cluster://a".parse::<RedisTarget>().unwrap().tls);
        assert_eq!("redis://a/7".parse::<RedisTarget>().unwrap().database, 7);
    }

    #[test]
    fn invalid_urls_are_rejected() {
        for url in [
            "",
            "h:1",
            "http://h",
            "redis://",
            "redis://a,b",
            "redis://h:0",
            "redis://h:x",
            "redis://h/x",
            "redis://h h",
            "redis+sentinel://h",
            "redis+cluster://h/1",
            "redis+what://h",
            "redis://[::1",
            "redis://h:1:2",
        ] {
            assert!(parse_topology(url).is_err(), "{url}");
        }
    }

    #[test]
    fn an_invalid_sentinel_url_gets_a_specific_error() {
        let error_for = |url: &str| parse_topology(url).unwrap_err();
        assert!(error_for("redis+sentinel://h/mymaster/1").starts_with("must not specify a database"));
        assert!(error_for("redis+sentinel://h/").starts_with("is missing the primary's name"));
        assert!(error_for("redis+sentinel://h//1").starts_with("is missing the primary's name"));
    }

    #[test]
    fn every_durability_is_parsed() {
        assert_eq!("auto".parse(), Ok(Durability::Auto));
        assert_eq!("ack".parse(), Ok(Durability::Ack));
        assert_eq!("fsync".parse(), Ok(Durability::Fsync));
        assert_eq!("replicas:2".parse(), Ok(Durability::Replicas(2)));
        for text in ["", "Ack", "replicas", "replicas:0", "replicas:10", "replicas:-1", "disk"] {
            assert_eq!(text.parse::<Durability>(), Err(DURABILITY_FORMAT_HINT), "{text}");
        }
    }
}
