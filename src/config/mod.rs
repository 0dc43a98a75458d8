//! Configuration: TOML overrides the embedded defaults, and environment variables override both. It is validated as a
//! whole before anything starts. No other part of Belfry reads the environment or a secret file, or validates a setting
//! again. Secrets are held as [`SecretString`] and are never printed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_brokers::TransportConfig;
use belfry_core::crypto::links::LinkPolicy;
use belfry_core::policy::event_routes::EventRoute;
use belfry_core::policy::routing::RouteRule;
use belfry_core::policy::{EnvironmentRule, OUTBOX_PROVIDER, Route};
use belfry_core::ports::callback;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::caps::Cap;
use belfry_domain::{ChannelKind, Class, Pace};
use reader::ConfigReader;
use secrecy::SecretString;
use serde::Serialize;

mod alerts;
mod caps;
mod channel_defaults;
mod channel_list;
mod check;
mod class;
mod conventional_file;
mod escalation;
mod events;
mod history;
mod integrations;
mod layers;
mod maintenance;
mod network;
mod oidc;
mod otel;
mod otp;
mod plain_events;
mod platform;
mod problem;
mod provider;
mod rate_limits;
mod reader;
pub mod reference;
mod regions;
mod registry;
mod route_rules;
mod routes;
mod sandbox;
mod secrets;
mod sections;
mod senders;
mod show;
mod smtp_certificate;
pub mod stored;
pub mod timestamp;
mod unused;
mod url_passwords;
pub mod variables;
mod warnings;

pub use alerts::{AlertTarget, AlertsConfig, MaxQueueAges};
pub use belfry_core::text::suggestions::closest_match;
pub use belfry_telemetry::config::{LogConfig, LogFormat};
pub use belfry_telemetry::traces::config::TracesConfig;
pub use caps::{CapConfig, CapDimensionConfig};
pub use class::{ClassConfig, DefaultsConfig, DeliveryGuarantee, QuietHoursConfig, RetryConfig};
pub use conventional_file::CONVENTIONAL_CONFIG_FILE;
pub use events::{SinkConfig, SourceConfig};
pub use history::HistoryConfig;
pub use integrations::{IntegrationsConfig, SmtpIntegrationConfig, TargetConfig};
pub use layers::{ConfigSources, DEFAULTS, ENV_PREFIX};
pub use maintenance::{ArchiveConfig, ReconcileConfig};
pub use network::NetworkConfig;
pub use oidc::OidcConfig;
pub use otp::CodesConfig;
pub use platform::FROM_ENV_VAR;
pub use problem::{ConfigErrors, ConfigProblem, MissingKey, Origin};
pub use provider::ProviderConfig;
pub use registry::{PROVIDER_KINDS, RegisteredKind};
pub use route_rules::ClassRoute;
pub use sections::{
    ApiRateLimitConfig, ChannelConfig, EncryptionConfig, EngineConfig, EnvironmentConfig, HttpConfig, LinksConfig,
    OutboxConfig, RedisConfig, RetentionConfig, SendRateLimitConfig, SqliteConfig, StoreConfig, StoreKind,
    TemplatesConfig, WarmUpConfig, WorkflowsConfig,
};
pub use senders::SenderConfig;
pub use show::{EffectiveSetting, SettingValue};
pub use warnings::ConfigWarning;

/// The environment variable that supplies the first admin API key.
pub const BOOTSTRAP_KEY_ENV_VAR: &str = "BELFRY_BOOTSTRAP_KEY";

pub const SECTIONS: &[&str] = &[
    "http",
    "network",
    "store",
    "engine",
    "retention",
    "history",
    "archive",
    "reconcile",
    "templates",
    "workflows",
    "sandbox",
    "settings",
    "links",
    "encryption",
    "oidc",
    "codes",
    "outbox",
    "log",
    "traces",
    "alerts",
    "channels",
    "providers",
    "senders",
    "environments",
    "region",
    "integrations",
    "classes",
    "caps",
    "transports",
    "sources",
    "routes",
    "sinks",
];

/// A validated configuration.
#[derive(Clone, Debug, Serialize)]
pub struct Config {
    pub http: HttpConfig,
    pub network: NetworkConfig,
    pub store: StoreConfig,
    pub engine: EngineConfig,
    pub retention: RetentionConfig,
    pub history: HistoryConfig,
    pub archive: ArchiveConfig,
    pub reconcile: ReconcileConfig,
    pub templates: TemplatesConfig,
    pub workflows: WorkflowsConfig,
    pub sandbox: sandbox::SandboxConfig,
    pub settings: stored::SettingsConfig,
    pub links: LinksConfig,
    pub encryption: EncryptionConfig,
    pub oidc: Option<OidcConfig>,
    pub codes: CodesConfig,
    pub outbox: OutboxConfig,
    pub log: LogConfig,
    pub traces: TracesConfig,
    pub alerts: AlertsConfig,
    pub channels: BTreeMap<ChannelKind, ChannelConfig>,
    pub providers: BTreeMap<String, ProviderConfig>,
    pub senders: BTreeMap<String, SenderConfig>,
    pub environments: BTreeMap<String, EnvironmentConfig>,
    pub integrations: IntegrationsConfig,
    pub region: belfry_core::policy::regions::Regions,
    pub classes: BTreeMap<String, ClassConfig>,
    pub caps: BTreeMap<String, CapConfig>,
    pub transports: BTreeMap<String, TransportConfig>,
    pub sinks: BTreeMap<String, SinkConfig>,
    pub sources: BTreeMap<String, SourceConfig>,
    pub routes: BTreeMap<String, EventRoute>,
    /// From [`BOOTSTRAP_KEY_ENV_VAR`]: 32 to 128 visible ASCII characters.
    #[serde(skip)]
    pub bootstrap_key: Option<SecretString>,
    /// Environment variables that have Belfry's prefix but are not recognised.
    #[serde(skip)]
    pub unknown_env_vars: Vec<String>,
    /// Whether the environment has an AWS access key.
    #[serde(skip)]
    has_aws_env_key: bool,
    /// Where each key's value came from, by dotted key.
    #[serde(skip)]
    origins: BTreeMap<String, Origin>,
    /// The defaults, file and environment as they were read, so that stored settings can be added without reading them
    /// again.
    #[serde(skip)]
    layers: Arc<layers::Layers>,
    /// What the stored settings add besides their values.
    #[serde(skip)]
    pub stored: stored::StoredState,
    /// The provider kinds that were available when this configuration was loaded.
    #[serde(skip)]
    registry: &'static [RegisteredKind],
}

/// The parts of the configuration that request handling and the delivery engine need, except for the providers, which
/// only the application wiring can build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyParts {
    pub classes: BTreeMap<String, Class>,
    pub rules: BTreeMap<String, AdmissionRules>,
    /// The caps of each class that has any.
    pub caps: BTreeMap<String, Vec<Cap>>,
    /// The providers of each channel that has any.
    pub routes: BTreeMap<ChannelKind, Vec<Route>>,
    pub route_rules: BTreeMap<ChannelKind, Vec<RouteRule>>,
    pub environments: BTreeMap<String, EnvironmentRule>,
    pub record_retention: Duration,
}

impl Config {
    /// Reads, merges and validates the whole configuration, including secret files.
    ///
    /// # Errors
    /// Returns all problems at once, each with its key and a description of the valid values.
    pub fn load(sources: &ConfigSources) -> Result<Self, ConfigErrors> {
        Self::load_with_kinds(sources, PROVIDER_KINDS)
    }

    /// Like [`Self::load`], but with the kinds of provider in `registry` instead of [`PROVIDER_KINDS`].
    ///
    /// # Errors
    /// The same as [`Self::load`].
    pub fn load_with_kinds(sources: &ConfigSources, registry: &'static [RegisteredKind]) -> Result<Self, ConfigErrors> {
        let mut reader = ConfigReader::new(sources);

        reader.reject_unknown_sections(SECTIONS);
        let config = Self::read_sections(&mut reader, sources, registry);
        let ConfigReader { layers, reported_keys: missing_keys, mut problems, .. } = reader;
        if let Some(mut config) = config {
            config.layers = Arc::new(layers.clone());
            layers.otel.apply(&mut config.traces);
            config.network.read_variables(sources);
            let origin_of = |key: &str| layers.origin(key).unwrap_or(Origin::Default);
            // The placeholder for a missing key must not be reported as a second problem.
            let is_new_problem = |problem: &ConfigProblem| !missing_keys.contains(&problem.key);
            problems.extend(secrets::load_secrets(&mut config, &origin_of).into_iter().filter(is_new_problem));
            let check_problems = check::check(&config, &origin_of, &problems);
            problems.extend(check_problems.into_iter().filter(is_new_problem));
            if problems.is_empty() {
                config.unknown_env_vars.clone_from(&layers.unknown_variables);
                config.has_aws_env_key = sources.env.get("AWS_ACCESS_KEY_ID").is_some_and(|id| !id.trim().is_empty());
                config.origins = show::collect_origins(&config, &origin_of);
                return Ok(config);
            }
        }
        problems.sort_by(|a, b| a.key.cmp(&b.key));
        problems.dedup();
        Err(ConfigErrors { problems })
    }

    /// Deserializes all sections. Returns `None` if one is invalid, after reporting its problem. Invalid named entries
    /// are left out.
    #[expect(clippy::too_many_lines, reason = "lists every section")]
    fn read_sections(
        reader: &mut ConfigReader,
        sources: &ConfigSources,
        registry: &'static [RegisteredKind],
    ) -> Option<Self> {
        let (http, store) = (reader.read_section("http"), reader.read_section("store"));
        let (engine, retention) = (reader.read_section("engine"), reader.read_section("retention"));
        let (archive, reconcile) = (reader.read_section("archive"), reader.read_section("reconcile"));
        let (templates, links) = (reader.read_section("templates"), reader.read_section("links"));
        let (workflows, history) = (reader.read_section("workflows"), reader.read_section("history"));
        let (encryption, log) = (reader.read_section("encryption"), reader.read_section("log"));
        let oidc = layers::find(&reader.tree, "oidc").is_some().then(|| reader.read_section("oidc")).flatten();
        let (codes, outbox) = (reader.read_section("codes"), reader.read_section("outbox"));
        let (traces, alerts) = (reader.read_section("traces"), reader.read_section("alerts"));
        let network = reader.read_section("network");
        let sandbox = reader.read_section("sandbox");
        let settings = reader.read_section("settings");
        let providers =
            read_named_sections(reader, "providers", |reader, key| provider::read_provider(reader, key, registry));
        if let Some(alerts) = &alerts {
            channel_defaults::add_only_providers(reader, &providers, alerts);
        }
        let channels = read_channels(reader);
        let senders = read_named_sections(reader, "senders", |reader, key| reader.read_section(key));
        let environments = read_named_sections(reader, "environments", |reader, key| reader.read_section(key));
        let integrations = reader.read_section("integrations").map(IntegrationsConfig::with_target_classes);
        let region = reader.read_section("region");
        let classes = read_named_sections(reader, "classes", |reader, key| reader.read_section(key));
        let caps = read_named_sections(reader, "caps", |reader, key| reader.read_section(key));
        let bootstrap_key = secrets::read_bootstrap_key(sources, &mut reader.problems);
        let transports = read_named_sections(reader, "transports", |reader, key| reader.read_section(key));
        let sinks = read_named_sections(reader, "sinks", |reader, key| reader.read_section(key));
        let sources = read_named_sections(reader, "sources", |reader, key| reader.read_section(key));
        let routes = read_named_sections(reader, "routes", |reader, key| reader.read_section(key));
        Some(Self {
            http: http?,
            network: network?,
            store: store?,
            engine: engine?,
            retention: retention?,
            history: history?,
            archive: archive?,
            reconcile: reconcile?,
            templates: templates?,
            workflows: workflows?,
            sandbox: sandbox?,
            settings: settings?,
            links: links?,
            encryption: encryption?,
            oidc,
            codes: codes?,
            outbox: outbox?,
            log: log?,
            traces: traces?,
            alerts: alerts?,
            channels,
            providers,
            senders,
            environments,
            integrations: integrations?,
            region: region?,
            classes,
            caps,
            transports,
            sinks,
            sources,
            routes,
            bootstrap_key,
            unknown_env_vars: Vec::new(),
            has_aws_env_key: false,
            origins: BTreeMap::new(),
            layers: Arc::default(),
            stored: stored::StoredState::default(),
            registry,
        })
    }

    #[must_use]
    pub fn policy_parts(&self) -> PolicyParts {
        let to_environment_rule = |environment: &EnvironmentConfig| match &environment.allow {
            Some(patterns) => EnvironmentRule::Allow(patterns.clone()),
            None => EnvironmentRule::Outbox,
        };
        PolicyParts {
            classes: self.classes.iter().map(|(name, class)| (name.clone(), class.to_class(name))).collect(),
            rules: self.classes.iter().map(|(name, class)| (name.clone(), class.admission_rules(name))).collect(),
            caps: caps::caps_by_class(self),
            routes: self
                .channels
                .iter()
                .filter(|(_, channel)| !channel.providers.is_empty())
                .map(|(kind, channel)| (*kind, self.channel_routes(channel)))
                .collect(),
            route_rules: self.route_rules(),
            environments: self
                .environments
                .iter()
                .map(|(name, environment)| (name.clone(), to_environment_rule(environment)))
                .collect(),
            record_retention: self.retention.record.0,
        }
    }

    #[must_use]
    pub fn class_pages(&self) -> belfry_templates::lint::ClassPages {
        self.classes.iter().map(|(name, class)| (name.clone(), class.to_page())).collect()
    }

    /// Returns the settings for building links, for a server that listens at `bound_address`.
    #[must_use]
    pub fn link_policy(&self, bound_address: std::net::SocketAddr) -> LinkPolicy {
        LinkPolicy {
            base_url: self.public_url(bound_address),
            is_unreachable: self.are_links_unreachable(),
            sender: self.links.sender.clone(),
            keys: self.links.sealing_keys(),
            pages: self.class_pages(),
        }
    }

    /// The base URL for links, without a trailing slash. Defaults to `bound_address`, which differs from the configured
    /// address if the configured port is 0.
    #[must_use]
    pub fn public_url(&self, bound_address: std::net::SocketAddr) -> String {
        self.http
            .public_url
            .as_ref()
            .map_or_else(|| format!("http://{bound_address}"), |url| url.trim_end_matches('/').into())
    }

    /// The origins of the web pages that may read inboxes.
    #[must_use]
    pub fn inbox_origins(&self) -> Vec<String> {
        self.providers.values().flat_map(|provider| provider.settings.browser_origins()).cloned().collect()
    }

    /// The environments with `inbox = true`.
    #[must_use]
    pub fn inbox_environments(&self) -> BTreeSet<String> {
        self.environments.iter().filter(|(_, environment)| environment.inbox).map(|(name, _)| name.clone()).collect()
    }

    /// The URL for a provider's callbacks; `None` if no public URL is configured.
    #[must_use]
    pub fn callback_url(&self, provider: &str) -> Option<String> {
        Some(format!("{}{}{provider}", self.http.public_url.as_ref()?.trim_end_matches('/'), callback::RECEIPTS_PATH))
    }

    /// The request rate limit per API key on each node.
    #[must_use]
    pub fn api_rate_limit(&self) -> Option<Pace> {
        // An invalid limit was already rejected when the configuration was loaded.
        self.http.rate_limit.and_then(|limit| limit.to_pace().ok())
    }

    /// Whether fault injection in the outbox is allowed.
    #[must_use]
    pub fn fault_injection_allowed(&self) -> bool {
        self.outbox.fault_injection.unwrap_or_else(|| self.http.listen.ip().is_loopback())
    }

    /// Whether a provider can reach the outside world, be it only for alerts or once its stored entry is valid.
    #[must_use]
    pub fn has_real_provider(&self) -> bool {
        let is_real = |provider: &ProviderConfig| !provider.is_outbox() && provider.channel != Some(ChannelKind::Inbox);
        self.providers.values().any(is_real) || !self.stored.held.providers.is_empty()
    }

    /// The provider names allowed as telemetry labels, including the outbox.
    pub fn provider_names(&self) -> impl Iterator<Item = &str> {
        let configured_names = self.providers.keys().map(String::as_str);
        configured_names.filter(|name| *name != OUTBOX_PROVIDER).chain(std::iter::once(OUTBOX_PROVIDER))
    }

    /// Where the value of `key` came from.
    #[must_use]
    pub fn origin(&self, key: &str) -> Origin {
        self.origins.get(key).cloned().unwrap_or(Origin::Default)
    }

    /// Returns the changed keys that a reload cannot apply, because they need a restart.
    #[must_use]
    pub fn keys_needing_restart(&self, new_config: &Self) -> Vec<&'static str> {
        let restart_only_keys = [
            ("http.listen", self.http.listen != new_config.http.listen),
            ("sandbox", self.sandbox != new_config.sandbox),
            ("http.header_timeout", self.http.header_timeout != new_config.http.header_timeout),
            ("http.body_timeout", self.http.body_timeout != new_config.http.body_timeout),
            ("http.body_memory_mib", self.http.body_memory_mib != new_config.http.body_memory_mib),
            ("http.write_timeout", self.http.write_timeout != new_config.http.write_timeout),
            ("http.idle_timeout", self.http.idle_timeout != new_config.http.idle_timeout),
            ("http.trusted_proxies", self.http.trusted_proxies != new_config.http.trusted_proxies),
            ("http.max_connections", self.http.max_connections != new_config.http.max_connections),
            ("http.max_streams", self.http.max_streams != new_config.http.max_streams),
            (
                "integrations.smtp: enabled, listen, max_connections",
                self.integrations.smtp.listener_settings() != new_config.integrations.smtp.listener_settings(),
            ),
            ("network", self.network.to_network() != new_config.network.to_network()),
            ("store", self.store != new_config.store),
            ("history", !self.history.has_same_settings(&new_config.history)),
            ("encryption", self.encryption.keys() != new_config.encryption.keys()),
            ("transports, sinks, and source subscriptions", !self.has_same_broker_settings(new_config)),
            ("oidc", self.oidc != new_config.oidc),
            ("archive, reconcile", self.archive != new_config.archive || self.reconcile != new_config.reconcile),
            ("engine", self.engine != new_config.engine),
            ("outbox.max_messages", self.outbox.max_messages != new_config.outbox.max_messages),
            ("outbox.fault_injection", self.outbox.fault_injection != new_config.outbox.fault_injection),
            ("log", self.log != new_config.log),
            ("traces", !self.traces.has_same_settings(&new_config.traces)),
        ];
        restart_only_keys.into_iter().filter(|(_, is_changed)| *is_changed).map(|(key, _)| key).collect()
    }
}

fn read_channels(reader: &mut ConfigReader) -> BTreeMap<ChannelKind, ChannelConfig> {
    let mut channels = BTreeMap::new();
    for name in reader.entry_names("channels") {
        let key = format!("channels.{name}");
        let Ok(kind) = name.parse::<ChannelKind>() else {
            let channel_names: Vec<&str> = ChannelKind::ALL.iter().map(|kind| kind.name()).collect();
            let message = match closest_match(&name, channel_names.iter().copied()) {
                Some(suggestion) => format!("unknown channel; did you mean \"{suggestion}\"?"),
                None => format!("unknown channel; expected one of {}", channel_names.join(", ")),
            };
            reader.report(&key, message);
            continue;
        };
        channels.extend(reader.read_section(&key).map(|channel| (kind, channel)));
    }
    channels
}

/// Reads every `[<section>.<name>]` table, by name. Entries for which `read_section` returns `None` are left out.
fn read_named_sections<T>(
    reader: &mut ConfigReader,
    section: &str,
    mut read_section: impl FnMut(&mut ConfigReader, &str) -> Option<T>,
) -> BTreeMap<String, T> {
    let names = reader.entry_names(section);
    names
        .into_iter()
        .filter_map(|name| Some((name.clone(), read_section(reader, &format!("{section}.{name}"))?)))
        .collect()
}
