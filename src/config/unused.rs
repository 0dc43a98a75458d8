//! Warnings about settings that are given but have no effect, because the feature that reads them is off.

use belfry_brokers::TransportKind;
use belfry_core::ports::journal::SinkEventKind;
use belfry_domain::ChannelKind;

use super::layers::find;
use super::{Config, ConfigWarning, StoreKind};

struct UnusedSettings<'a> {
    config: &'a Config,
    warnings: Vec<ConfigWarning>,
}

impl Config {
    pub(super) fn unused_setting_warnings(&self) -> Vec<ConfigWarning> {
        let mut unused = UnusedSettings { config: self, warnings: Vec::new() };
        unused.check_stores();
        unused.check_features();
        unused.check_sending();
        unused.check_providers();
        unused.check_events();
        unused.warnings
    }
}

impl UnusedSettings<'_> {
    /// Whether `key` differs from its default. A file that began as a copy of the defaults sets every key.
    fn is_given(&self, key: &str) -> bool {
        let layers = &self.config.layers;
        layers.layers.iter().rev().find_map(|layer| find(&layer.tree, key)) != find(layers.defaults(), key)
    }

    fn warn(&mut self, key: String, reason: &str, is_serious: bool) {
        self.warnings.push(ConfigWarning { key, message: format!("has no effect: {reason}"), is_serious });
    }

    /// Warns about those of the section's `keys` that are given.
    fn note(&mut self, section: &str, keys: &[&str], reason: &str) {
        for key in keys.iter().map(|key| format!("{section}.{key}")) {
            if self.is_given(&key) {
                self.warn(key, reason, false);
            }
        }
    }

    fn check_stores(&mut self) {
        let config = self.config;
        if config.store.kind == StoreKind::Sqlite {
            if self.is_given("store.redis.url") {
                let reason = "store.kind is \"sqlite\", so every node has its own store and sends its own copy of a \
                              repeated request. Set store.kind = \"redis\", or remove the URL";
                self.warn("store.redis.url".into(), reason, true);
            } else {
                let login_keys = ["user", "password", "password_file", "ca", "ca_file", "pinned_certificates"];
                let keys = [&login_keys[..], &["durability", "shards", "prefix", "allow_eviction", "allow_snapshots"]]
                    .concat();
                self.note("store.redis", &keys, "store.kind is \"sqlite\"");
            }
        }
        if config.history.url.is_none() {
            let reason = "history.url is not set, so nothing is moved to Postgres";
            if self.is_given("history.password") {
                self.warn("history.password".into(), reason, true);
            }
            self.note("history", &["ca", "move_after", "move_records", "change_retention", "max_connections"], reason);
        }
        if config.archive.path.is_none() {
            self.note("archive", &["rotate_after", "rotate_mib"], "archive.path is not set");
        }
    }

    fn check_features(&mut self) {
        let config = self.config;
        if config.traces.endpoint.is_none() {
            let keys = ["sample", "service", "headers", "headers_file", "ca", "ca_file"];
            self.note("traces", &keys, "traces.endpoint is not set");
        }
        if config.alerts.to.is_empty() {
            let keys =
                ["name", "interval", "after", "takeover_delay", "max_unknown_age", "mute", "runbooks"].into_iter();
            let keys = Vec::from_iter(keys.chain(["max_queue_age.high", "max_queue_age.normal", "max_queue_age.low"]));
            self.note("alerts", &keys, "no [alerts.to.<name>] section says where to send alerts");
        }
        if !config.integrations.smtp.enabled {
            // `keep_headers` and `class` are left out, because files from `init` can have them for later.
            let tls_keys = ["certificate", "certificate_file", "key", "key_file"];
            let keys = ["listen", "require_key", "max_connections", "command_timeout", "message_timeout"];
            self.note("integrations.smtp", &[&keys[..], &tls_keys].concat(), "integrations.smtp.enabled is false");
        }
        if !config.region.is_enabled() {
            self.note("region", &["foreign_events"], "region.name is not set");
        }
    }

    fn check_sending(&mut self) {
        let config = self.config;
        for (name, _) in config.classes.iter().filter(|(_, class)| class.escalation.is_some()) {
            self.note(&format!("classes.{name}"), &["channels"], "escalation replaces it");
        }
        for (kind, channel) in &config.channels {
            if channel.providers.len() < 2 && channel.routes.is_empty() {
                self.note(&format!("channels.{kind}"), &["slow_after"], "the channel has no second provider");
            }
        }
        let email_kinds = config.providers.values().filter(|provider| provider.sends_on(ChannelKind::Email));
        let email_kinds = Vec::from_iter(email_kinds.map(|provider| provider.kind));
        if !email_kinds.is_empty() && !email_kinds.contains(&"smtp") {
            for name in config.senders.keys() {
                let reason = "Belfry signs only for smtp providers; set up DKIM at your email service";
                self.note(&format!("senders.{name}"), &["dkim_key", "dkim_key_file"], reason);
            }
        }
    }

    /// Warns about providers that no channel or alert uses.
    fn check_providers(&mut self) {
        let config = self.config;
        for (name, provider) in config.providers.iter().filter(|(name, _)| !config.sends_alerts(name)) {
            let Some(kind) = provider.channel else { continue };
            let listed = Vec::from_iter(config.channels.get(&kind).iter().flat_map(|channel| channel.all_providers()));
            if listed.contains(&name) {
                continue;
            }
            let consequence = if listed.is_empty() { format!(", so no {kind} message is sent") } else { String::new() };
            self.warnings.push(ConfigWarning {
                key: format!("providers.{name}"),
                message: format!("is unused: channels.{kind}.providers does not list it{consequence}"),
                is_serious: listed.is_empty(),
            });
        }
    }

    fn check_events(&mut self) {
        let config = self.config;
        for name in config.transports.keys() {
            let sources = config.sources.values().map(|source| &source.transport);
            let mut users = sources.chain(config.sinks.values().map(|sink| &sink.transport));
            if !users.any(|transport| transport == name) && config.archive.transport.as_ref() != Some(name) {
                self.warn(format!("transports.{name}"), "no source, sink or archive uses it", false);
            }
        }
        for name in config.routes.keys().filter(|_| config.sources.is_empty()) {
            self.warn(format!("routes.{name}"), "no [sources.<name>] section supplies events", false);
        }
        for (name, source) in &config.sources {
            let kind = config.transports.get(&source.transport).and_then(|transport| transport.validate().ok());
            if kind != Some(TransportKind::Redis) {
                self.note(&format!("sources.{name}"), &["field"], "it applies only to Redis");
            }
            if matches!(kind, Some(TransportKind::Amqp | TransportKind::Postgres | TransportKind::Sqs)) {
                self.note(&format!("sources.{name}"), &["group"], "its transport has no consumer groups");
            }
        }
        for (name, _) in config.sinks.iter().filter(|(_, sink)| !sink.events.contains(&SinkEventKind::Delivery)) {
            self.note(&format!("sinks.{name}"), &["states"], "events does not include delivery");
        }
    }
}
