//! Validation that goes beyond parsing single values: checks that the configuration is consistent as a whole.

use belfry_admin::clients::TrustedProxies;
use belfry_core::policy::{OUTBOX_PROVIDER, UNSERVED_PROVIDER};
use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::origin::{INVALID_ORIGINS_MESSAGE, is_origin_or_wildcard};
use belfry_core::text::suggestions::closest_match;
use belfry_domain::ChannelKind;
use belfry_store_redis::client::{RedisClientSettings, check_ca_file};
use hyper::Uri;

use super::problem::{ConfigProblem, MissingKey, Origin};
use super::sections::{EnvironmentConfig, RedisConfig};
use super::{
    ChannelConfig, Config, HttpConfig, ProviderConfig, StoreKind, caps, class, rate_limits, route_rules, routes,
};

/// Validates the configuration. `known_problems` holds the problems already found, so that none is reported twice.
pub(super) fn check(
    config: &Config,
    origin_of: &dyn Fn(&str) -> Origin,
    known_problems: &[ConfigProblem],
) -> Vec<ConfigProblem> {
    let mut validator = ConfigValidator { origin_of, known_problems, problems: Vec::new() };
    validator.check_listener(config);
    config.validate_maintenance().into_iter().for_each(|(key, message)| validator.report(&key, message));
    config.history.validate().into_iter().for_each(|(key, message)| validator.report(&key, message));

    validator.check_http(&config.http);
    config.network.validate().into_iter().for_each(|(key, message)| validator.report(&key, message));
    config.sandbox.problems().for_each(|(key, problem)| validator.report(key, problem));
    validator.check_nonzero_and_nonempty_values(config);
    validator.check_log_level(&config.log.level);
    validator.check_redis(&config.store.redis);
    validator.check_store_choice(config);
    for (kind, channel) in &config.channels {
        validator.check_channel(config, *kind, channel);
    }
    for (name, provider) in &config.providers {
        validator.check_provider(name, provider);
        if provider.settings.needs_public_url() && config.http.public_url.is_none() {
            let message = format!("is required, because providers.{name} tells its service where to post receipts");
            validator.report("http.public_url", message);
        }
    }
    for (key, message) in rate_limits::validate(config) {
        if !validator.has_problem(&key) {
            validator.report(&key, message);
        }
    }
    for (key, message) in
        super::regions::validate(&config.region).into_iter().chain(super::integrations::validate(config))
    {
        validator.report(&key, message);
    }
    for (key, message) in
        config.traces.validate().into_iter().chain(config.validate_alerts()).chain(config.validate_senders())
    {
        validator.report(&key, message);
    }
    for (name, environment) in &config.environments {
        validator.check_environment(name, environment);
    }
    for (key, message) in
        class::validate(config).into_iter().chain(caps::validate(config, &|key| validator.has_problem(key)))
    {
        validator.report(&key, message);
    }
    validator.check_required_keys(config);
    for (key, message) in config.codes.validate().into_iter().chain(config.validate_events()) {
        validator.report(&key, message);
    }
    for (key, message) in config.oidc.iter().flat_map(super::OidcConfig::validate) {
        validator.report(&key, message);
    }
    validator.problems
}

struct ConfigValidator<'a> {
    origin_of: &'a dyn Fn(&str) -> Origin,
    known_problems: &'a [ConfigProblem],
    problems: Vec<ConfigProblem>,
}

impl ConfigValidator<'_> {
    fn report(&mut self, key: &str, message: impl Into<String>) {
        // A list entry has the same origin (file or variable) as the list.
        let origin_key = key.split_once('[').map_or(key, |(list_key, _)| list_key);
        self.problems.push(ConfigProblem {
            key: key.to_owned(),
            origin: (self.origin_of)(origin_key),
            message: message.into(),
            missing_key: None,
        });
    }

    /// Reports the keys that are required only for some values of other keys.
    fn check_required_keys(&mut self, config: &Config) {
        for (name, cap) in &config.caps {
            let Some(missing_key) = caps::missing_key(cap) else { continue };
            let table = format!("caps.{name}");
            self.problems.push(ConfigProblem::for_missing_key(&table, (self.origin_of)(&table), missing_key));
        }
        for (name, target) in &config.alerts.to {
            if target.address.is_none() && target.address_file.is_none() {
                let key = format!("alerts.to.{name}");
                self.problems.push(ConfigProblem {
                    origin: (self.origin_of)(&key),
                    key,
                    message: "missing key \"address\" or \"address_file\"".to_owned(),
                    missing_key: Some(MissingKey { name: "address".to_owned(), hint: String::new() }),
                });
            }
        }
    }

    /// Whether a problem is already known at `key` or below it.
    fn has_problem(&self, key: &str) -> bool {
        let is_at_or_below = |problem_key: &str| {
            problem_key == key || problem_key.strip_prefix(key).is_some_and(|suffix| suffix.starts_with('.'))
        };
        self.known_problems.iter().chain(&self.problems).any(|problem| is_at_or_below(&problem.key))
    }

    /// Requires an explicit opt-in to listen beyond loopback. With the defaults the first API key is printed, and the
    /// outbox shows every message to anyone who has that key.
    fn check_listener(&mut self, config: &Config) {
        let opted_in = config.http.allow_remote || config.bootstrap_key.is_some();
        if !config.http.listen.ip().is_loopback() && !opted_in {
            self.report(
                "http.listen",
                "is not a loopback address, which requires BELFRY_BOOTSTRAP_KEY or http.allow_remote = true (and a \
                 TLS proxy in front)",
            );
        }
    }

    fn check_http(&mut self, http: &HttpConfig) {
        if !(16..=1_048_576).contains(&http.body_memory_mib) {
            self.report("http.body_memory_mib", "must be from 16 to 1048576");
        }
        if !http.cors_origins.iter().all(|origin| is_origin_or_wildcard(origin)) {
            self.report("http.cors_origins", INVALID_ORIGINS_MESSAGE);
        }
        if TrustedProxies::parse(&http.trusted_proxies).is_none() {
            self.report("http.trusted_proxies", "each must be an IP address or a network such as \"10.1.0.0/16\"");
        }
        if http.public_url.as_deref().is_some_and(|url| !is_base_url(url)) {
            self.report("http.public_url", "expected a URL such as \"https://notify.example.com\"");
        }
    }

    fn check_nonzero_and_nonempty_values(&mut self, config: &Config) {
        let engine = &config.engine;
        for (key, duration) in [
            ("http.header_timeout", config.http.header_timeout),
            ("http.body_timeout", config.http.body_timeout),
            ("http.write_timeout", config.http.write_timeout),
            ("http.idle_timeout", config.http.idle_timeout),
            ("engine.poll_interval", engine.poll_interval),
            ("engine.purge_interval", engine.purge_interval),
            ("engine.shutdown_grace", engine.shutdown_grace),
            ("retention.record", config.retention.record),
        ] {
            if duration == ConfigDuration::from_secs(0) {
                self.report(key, "must be greater than zero");
            }
        }
        for (key, count) in [
            ("http.max_connections", config.http.max_connections),
            ("http.max_streams", config.http.max_streams),
            ("outbox.max_messages", config.outbox.max_messages),
            ("outbox.concurrency", config.outbox.concurrency.into()),
        ] {
            if count == 0 {
                self.report(key, "must be at least 1");
            }
        }
        for (key, path) in [
            ("store.sqlite.path", &config.store.sqlite.path),
            ("templates.path", &config.templates.path),
            ("workflows.path", &config.workflows.path),
        ] {
            if path.as_os_str().is_empty() {
                self.report(key, "expected a path");
            }
        }
    }

    fn check_log_level(&mut self, level: &str) {
        if !is_log_filter(level) {
            self.report(
                "log.level",
                "expected error, warn, info, debug or trace, or levels by target such as \"info,belfry::engine=debug\"",
            );
        }
    }

    fn check_store_choice(&mut self, config: &Config) {
        let origin_of = self.origin_of;
        // Inferring Redis would start an installation that has used SQLite so far on an empty store.
        let is_set = |key| origin_of(key) != Origin::Default;
        if is_set("store.redis.url") && !is_set("store.kind") && !self.has_problem("store.redis.url") {
            let message = "is set, but store.kind is not, so each node would have its own SQLite store and send its own copy \
                           of a repeated request. Set store.kind = \"redis\", or remove the URL";
            self.report("store.redis.url", message);
        }
        // A generated key would differ between the nodes.
        let has_copy_of_redis = config.store.kind == StoreKind::Redis && config.history.url.is_some();
        let has_key = is_set("encryption.keys_file") || is_set("encryption.keys");
        if has_copy_of_redis && !has_key {
            let message = "is required with Redis and history.url, or the copy in Postgres cannot be read once Redis has lost \
                           its data. Put the result of `openssl rand -hex 32` in that file or in BELFRY__ENCRYPTION__KEYS. \
                           For a store that is in use, see docs/configuration.md#add-a-key-later";
            self.report("encryption.keys_file", message);
        }
    }

    /// Validates `[store.redis]` even if another store is in use, so that an invalid setting is never accepted.
    fn check_redis(&mut self, redis: &RedisConfig) {
        let settings = RedisClientSettings::from_config(redis);
        // Check only configured CA certificates. The system's root certificates are checked when they are first needed.
        if let (Ok(settings), Some(key)) = (&settings, redis.trust_key())
            && !self.has_problem("store.redis.ca_file")
            && let Err(reason) = check_ca_file(settings)
        {
            self.report(&format!("store.redis.{key}"), reason);
        }
        for problem in settings.err().into_iter().flatten() {
            let key = format!("store.redis.{}", problem.key);
            // An unreadable password file has already been reported.
            let already_reported = problem.key == "user" && self.has_problem("store.redis.password_file");
            if !self.has_problem(&key) && !already_reported {
                self.report(&key, problem.problem);
            }
        }
    }

    fn check_channel(&mut self, config: &Config, kind: ChannelKind, channel: &ChannelConfig) {
        self.check_provider_list(config, kind, "providers", &channel.providers);
        if let Some((key, message)) = routes::validate_channel(config, kind, channel) {
            self.report(&format!("channels.{kind}.{key}"), message);
        }
        for (index, route) in channel.routes.iter().enumerate() {
            let key = format!("{}.providers", route_rules::route_key(index));
            self.check_provider_list(config, kind, &key, &route.providers);
        }
        for (key, message) in route_rules::validate(config, kind, channel) {
            self.report(&format!("channels.{kind}.{key}"), message);
        }
    }

    /// Checks that the providers listed at `key`, which is relative to the channel, exist and can send on it.
    fn check_provider_list(&mut self, config: &Config, kind: ChannelKind, key: &str, providers: &[String]) {
        let key = format!("channels.{kind}.{key}");
        for name in providers {
            match config.providers.get(name) {
                Some(provider) if provider.serves(kind) => self.check_sms_sender_classes(config, name, provider),
                Some(_) => {
                    let kinds: Vec<String> =
                        config.provider_kinds_for(kind).map(|name| format!("\"{name}\"")).collect();
                    let hint = format!("; use a provider of kind {} or \"outbox\"", kinds.join(", "));
                    self.report(&key, format!("\"{name}\" cannot send {kind}{hint}"));
                }
                // A provider with an unparsable section still counts as defined, and its problem has already been
                // reported.
                None if name == OUTBOX_PROVIDER || self.has_problem(&format!("providers.{name}")) => {}
                None => {
                    let suggestion = closest_match(name, config.provider_names());
                    let hint = suggestion.map_or_else(
                        || format!("; define [providers.{name}]"),
                        |suggestion| format!("; did you mean \"{suggestion}\"?"),
                    );
                    self.report(&key, format!("unknown provider \"{name}\"{hint}"));
                }
            }
        }
    }

    /// Rejects SMS senders that are configured for an unknown class, since they would silently never be used.
    fn check_sms_sender_classes(&mut self, config: &Config, name: &str, provider: &ProviderConfig) {
        let mut classes = provider.settings.sms_scope().into_iter().flat_map(|scope| scope.sender_classes);
        let key = format!("providers.{name}.senders");
        // Report the problem only once, although several routes may list the provider.
        if let Some(class) = classes.find(|class| !config.classes.contains_key(*class))
            && !self.has_problem(&key)
        {
            self.report(&key, format!("unknown class \"{class}\""));
        }
    }

    fn check_provider(&mut self, name: &str, provider: &ProviderConfig) {
        let prefix = format!("providers.{name}");
        if name == UNSERVED_PROVIDER {
            self.report(
                &prefix,
                "the name \"unserved\" is reserved for devices that no provider serves; choose another name",
            );
        }
        if name == OUTBOX_PROVIDER && !provider.is_outbox() {
            self.report(&prefix, "the name \"outbox\" is reserved for the built-in outbox; choose another name");
            return;
        }
        // The provider named `outbox` is the built-in one, which takes its settings from `[outbox]`.
        if name == OUTBOX_PROVIDER && provider.rate_limit.is_some() {
            self.report(
                &format!("{prefix}.rate_limit"),
                "the built-in outbox does not support a rate limit; set it on an outbox provider with another name",
            );
        }
        let is_stored = (self.origin_of)(&format!("{prefix}.kind")) == Origin::Stored;
        for error in provider.settings.validate() {
            let key = format!("{prefix}.{}", error.key);
            if !self.has_problem(&key) {
                self.report(&key, error.into_message(is_stored));
            }
        }
    }

    fn check_environment(&mut self, name: &str, environment: &EnvironmentConfig) {
        let key = format!("environments.{name}");
        match (&environment.allow, environment.outbox) {
            (Some(_), true) => self.report(&key, "has both allow and outbox = true; set only one"),
            (None, false) if (environment.inbox && name == "test") || self.has_problem(&key) => {}
            (None, false) if environment.inbox => self.report(
                &key,
                "has only inbox = true; add allow = [...] or outbox = true. To send everything, use allow = [\"*\"]",
            ),
            (None, false) => self.report(&key, "is empty; set allow = [...] or outbox = true"),
            (Some(_), false) if name == "test" => {
                self.report(&format!("{key}.allow"), "\"test\" always goes to the outbox");
            }
            (Some(patterns), false) if patterns.iter().any(|pattern| pattern.trim().is_empty()) => {
                self.report(
                    &format!("{key}.allow"),
                    "contains an empty pattern; remove it, or use \"*\" to allow every address",
                );
            }
            (Some(_), false) | (None, true) => {}
        }
    }
}

/// Whether `text` is a comma-separated list of log levels, each bare or per target. Stricter than the subscriber's own
/// parser, which treats any unknown level as a target name.
fn is_log_filter(text: &str) -> bool {
    const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
    let is_target = |name: &str| {
        !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b':' || b == b'-')
    };
    text.split(',').all(|directive| match directive.split_once('=') {
        None => LEVELS.contains(&directive),
        Some((target, level)) => is_target(target) && LEVELS.contains(&level),
    })
}

fn is_base_url(url: &str) -> bool {
    let Ok(uri) = url.parse::<Uri>() else { return false };
    let has_plain_host =
        uri.authority().is_some_and(|authority| !authority.as_str().contains('@') && !authority.host().is_empty());
    matches!(uri.scheme_str(), Some("http" | "https")) && has_plain_host && uri.query().is_none() && !url.contains('#')
}
