//! Warnings about settings without effect.

use super::*;

const SMTP: &str = "providers.main = { kind = 'smtp', url = 'smtp://127.0.0.1', from = 'a@example.com' }\n\
    http.public_url = 'https://example.com'\n";
const REDIS_TRANSPORT: &str = "transports.t.url = 'redis://127.0.0.1'\n";
const ROUTE: &str = "routes.r = { type = '*', class = 'receipt', template = 'welcome', to = { email = '/data/to' } }\n";

fn warned_keys(config: &Config) -> Vec<(String, bool)> {
    config.warnings().into_iter().map(|warning| (warning.key, warning.is_serious)).collect()
}

#[test]
fn a_setting_is_reported_until_its_feature_is_on() {
    let dir = ConfigDir::new();
    let source = "sources.s = { transport = 't', from = 'events' }";
    for (text, key, is_serious, fix) in [
        ("store.redis.durability = 'fsync'", "store.redis.durability", false, "store.kind = 'redis'"),
        ("history.move_after = '1h'", "history.move_after", false, "history.url = 'postgres://db/belfry'"),
        ("archive.rotate_mib = 1", "archive.rotate_mib", false, "archive.path = 'archive'"),
        ("traces.sample = 0.5", "traces.sample", false, "traces.endpoint = 'http://localhost:4318'"),
        (
            "integrations.smtp.listen = '127.0.0.1:25'",
            "integrations.smtp.listen",
            false,
            "integrations.smtp.enabled = true\nintegrations.smtp.class = 'receipt'",
        ),
        (
            &format!("{SMTP}channels.email.providers = []"),
            "providers.main",
            true,
            "alerts.to.ops = { provider = 'main', address = 'ops@example.com' }",
        ),
        (REDIS_TRANSPORT, "transports.t", false, "sinks.s = { transport = 't', to = 'events' }"),
        (ROUTE, "routes.r", false, &format!("{REDIS_TRANSPORT}{source}")),
        (
            "alerts.max_queue_age.high = '5s'",
            "alerts.max_queue_age.high",
            false,
            &format!("{SMTP}alerts.to.ops = {{ provider = 'main', address = 'ops@example.com' }}"),
        ),
    ] {
        assert_eq!(warned_keys(&dir.load(text).unwrap()), [(key.to_owned(), is_serious)], "{text}");
        assert_eq!(dir.load(&format!("{text}\n{fix}")).unwrap().warnings(), [], "{text}");
    }
}

#[test]
fn a_setting_that_another_replaces_is_reported() {
    let dir = ConfigDir::new();
    let email = format!("{SMTP}channels.email.providers = ['main']\n");
    for (text, key) in [
        ("region.foreign_events = 'skip'".to_owned(), "region.foreign_events"),
        (format!("{email}channels.email.slow_after = '1s'"), "channels.email.slow_after"),
        (
            format!("{email}providers.spare = {{ kind = 'smtp', url = 'smtp://localhost', from = 'a@example.com' }}"),
            "providers.spare",
        ),
        (
            "[classes.security]\nchannels = ['sms']\n\
             escalation = { first = 'push', then = [{ after = '5m', unless = 'seen', channel = 'sms' }] }"
                .to_owned(),
            "classes.security.channels",
        ),
        (
            format!(
                "{REDIS_TRANSPORT}sinks.s = {{ transport = 't', to = 'e', events = ['seen'], states = ['failed'] }}"
            ),
            "sinks.s.states",
        ),
        (
            format!(
                "{ROUTE}transports.t.url = 'postgres://db/shop'\nsources.s = {{ transport = 't', from = 'e', field = 'f' }}"
            ),
            "sources.s.field",
        ),
    ] {
        assert_eq!(warned_keys(&dir.load(&text).unwrap()), [(key.to_owned(), false)], "{text}");
    }
}

#[test]
fn a_channel_without_a_list_uses_its_only_provider() {
    let spare = "providers.spare = { kind = 'smtp', url = 'smtp://localhost', from = 'a@example.com' }\n";
    let alerts = "alerts.to.ops = { provider = 'spare', address = 'ops@example.com' }";
    let providers_of = |text: &str| {
        let config = ConfigDir::new().load(text).map_err(|errors| errors.to_string())?;
        Ok::<_, String>(config.channels.values().flat_map(|channel| channel.providers.clone()).collect::<Vec<_>>())
    };
    assert_eq!(providers_of(SMTP).unwrap(), ["main"]);
    assert_eq!(providers_of(&format!("{SMTP}{spare}{alerts}")).unwrap(), ["main"]);
    assert_eq!(providers_of(&format!("{spare}{alerts}")).unwrap(), [""; 0]);
    assert_eq!(providers_of(&format!("{SMTP}channels.email.providers = []")).unwrap(), [""; 0]);
    let error = providers_of(&format!("{SMTP}{spare}")).unwrap_err();
    assert!(error.contains("channels.email.providers: is required; list main, spare"), "{error}");
}

#[test]
fn a_copy_of_the_defaults_has_no_warnings() {
    assert_eq!(ConfigDir::new().load(DEFAULTS).unwrap().warnings(), []);
}

#[test]
fn variables_that_leave_a_node_on_its_own_store_are_reported() {
    let redis_url = ("REDIS_URL", "redis://db");
    let public_listener = [("BELFRY__HTTP__LISTEN", "0.0.0.0:8090"), ("BELFRY__HTTP__ALLOW_REMOTE", "true")];
    for (env, expected) in [
        (vec![redis_url], Some(("REDIS_URL", false))),
        ([&public_listener[..], &[redis_url]].concat(), Some(("REDIS_URL", true))),
        (vec![redis_url, ("BELFRY__STORE__KIND", "sqlite")], None),
        (vec![(FROM_ENV_VAR, "true")], Some(("REDIS_URL", false))),
        (vec![("BELFRY__HISTORY__PASSWORD", "secret")], Some(("history.password", true))),
    ] {
        let expected = Vec::from_iter(expected.map(|(key, is_serious)| (key.to_owned(), is_serious)));
        assert_eq!(warned_keys(&Config::load(&sources_with_env(&env)).unwrap()), expected, "{env:?}");
    }
}

#[test]
fn a_redis_url_needs_the_store_kind() {
    let dir = ConfigDir::new();
    for url in ["store.redis.url = 'redis://db'", "store.redis.url = 'redis://127.0.0.1:6379'"] {
        let error = dir.load(url).map(drop).unwrap_err().to_string();
        assert!(error.contains("is set, but store.kind is not"), "{error}");
        assert_eq!(dir.load(&format!("{url}\nstore.kind = 'redis'")).unwrap().warnings(), []);
    }
}
