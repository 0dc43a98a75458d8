//! Configuration from environment variables alone.

use super::*;

const PASSWORD: &str = "hunter2/@:#";
const ENCODED_PASSWORD: &str = "hunter2%2F%40%3A%23";

fn load_from_env(pairs: &[(&str, &str)]) -> Result<Config, ConfigErrors> {
    let common = [
        (FROM_ENV_VAR, "true"),
        ("BELFRY__HTTP__ALLOW_REMOTE", "true"),
        ("BELFRY__ENCRYPTION__KEYS", crate::server::HISTORY_KEY),
    ];
    Config::load(&sources_with_env(&[&common, pairs].concat()))
}

fn redis_password(config: &Config) -> Option<&str> {
    config.store.redis.password.as_ref().map(ExposeSecret::expose_secret)
}

#[test]
fn the_urls_of_hosting_platforms_are_accepted() {
    for (redis_url, database_url, expected_url, expected_password) in [
        // Railway
        (
            "redis://default:pw@redis.railway.internal:6379?family=0",
            "postgresql://postgres:pw@postgres.railway.internal:5432/railway",
            "redis://default@redis.railway.internal:6379?family=0",
            Some("pw"),
        ),
        // Render
        ("redis://red-abc:6379", "postgresql://shop:pw@dpg-abc-a/shop", "redis://red-abc:6379", None),
        // Heroku
        (
            "rediss://:123@ec2.example.com:32269",
            "postgres://u:pw@ec2.example.com:5432/d",
            "rediss://ec2.example.com:32269",
            Some("123"),
        ),
        // Fly
        (
            "redis://default:pw@fly-shop.upstash.io",
            "postgres://shop:pw@shop-db.flycast:5432/shop?sslmode=disable",
            "redis://default@fly-shop.upstash.io",
            Some("pw"),
        ),
    ] {
        let config =
            load_from_env(&[("PORT", "10000"), ("REDIS_URL", redis_url), ("DATABASE_URL", database_url)]).unwrap();
        assert!(config.http.listen.ip().is_unspecified() && config.http.listen.port() == 10_000);
        assert_eq!((config.store.kind, config.store.redis.url.as_str()), (StoreKind::Redis, expected_url));
        assert_eq!(redis_password(&config), expected_password);
        assert_eq!(config.history.postgres_options().unwrap().url, database_url);
        assert_eq!(config.origin("store.kind"), Origin::Env("REDIS_URL".into()));
        assert!(config.store_decides_record_location());
        assert_eq!(config.warnings(), []);
    }
}

#[test]
fn belfry_variables_override_the_platform_s() {
    let platform = [("PORT", "3000"), ("REDIS_URL", "redis://:first@a"), ("DATABASE_URL", "postgres://a/db")];
    let load = |name: &str, value: &str| load_from_env(&[&platform[..], &[(name, value)]].concat()).unwrap();
    let other_server = load("BELFRY__STORE__REDIS__URL", "redis://b");
    assert_eq!((other_server.store.redis.url.as_str(), redis_password(&other_server)), ("redis://b", None));
    assert_eq!(redis_password(&load("BELFRY__STORE__REDIS__PASSWORD", "second")), Some("second"));
    assert_eq!(load("BELFRY__STORE__KIND", "sqlite").store.kind, StoreKind::Sqlite);
    assert!(!load("BELFRY__HISTORY__RECORDS", "false").store_decides_record_location());
    let other_port = load("BELFRY__HTTP__LISTEN", "127.0.0.1:4000");
    assert_eq!(other_port.http.listen.port(), 4000);
    assert_eq!(other_port.warnings()[0].message, "has no effect: BELFRY__HTTP__LISTEN sets another port");
    // The image's default is the exception.
    assert_eq!(load("BELFRY__HTTP__LISTEN", "0.0.0.0:8090").http.listen.port(), 3000);
}

#[test]
fn only_a_pod_with_an_ipv6_address_listens_on_ipv6() {
    for (pod_ip, configured, expected) in [
        ("fd00::7", "0.0.0.0:8090", "[::]:8090"),
        ("10.0.0.7", "0.0.0.0:8090", "0.0.0.0:8090"),
        ("fd00::7", "127.0.0.1:8090", "127.0.0.1:8090"),
    ] {
        let env = [
            ("BELFRY_POD_IP", pod_ip),
            ("BELFRY__HTTP__ALLOW_REMOTE", "true"),
            ("BELFRY__HTTP__LISTEN", configured),
            ("BELFRY__INTEGRATIONS__SMTP__LISTEN", configured),
        ];
        let config = Config::load(&sources_with_env(&env)).unwrap();
        assert_eq!([config.http.listen, config.integrations.smtp.listen], [expected.parse().unwrap(); 2]);
        assert!(config.unknown_env_vars.is_empty());
    }
}

#[test]
fn platform_variables_are_read_and_empty_ones_unset_only_with_the_flag() {
    let empty_variables = ["PORT", "REDIS_URL", "DATABASE_URL", BOOTSTRAP_KEY_ENV_VAR, "BELFRY__LOG__FORMAT"];
    let empty_variables = empty_variables.map(|name| (name, ""));
    let config = load_from_env(&empty_variables).unwrap();
    assert!(config.store.kind == StoreKind::Sqlite && config.history.url.is_none() && config.bootstrap_key.is_none());
    let errors = Config::load(&sources_with_env(&empty_variables)).unwrap_err();
    assert_eq!(
        Vec::from_iter(errors.problems.iter().map(|problem| &problem.key)),
        [BOOTSTRAP_KEY_ENV_VAR, "log.format"]
    );

    let config = Config::load(&sources_with_env(&[("PORT", "1"), ("DATABASE_URL", "postgres://a/db")])).unwrap();
    assert!(config.http.listen.port() == 8090 && config.history.url.is_none());
}

#[test]
fn an_invalid_platform_variable_is_named_without_its_password() {
    for (name, value, expected) in [
        ("PORT", "http", "PORT: expected a whole number"),
        ("PORT", "3000", "requires BELFRY_BOOTSTRAP_KEY or http.allow_remote"),
        ("REDIS_URL", "http://:hunter2@a", "store.redis.url: expected redis://"),
        ("REDIS_URL", "redis://:hunter2/x@a", "percent-encoded"),
        ("REDIS_URL", "redis://a?password=hunter2", "store.redis.url: expected redis://"),
        ("DATABASE_URL", "mysql://u:hunter2@a/db", "history.url: must have the form postgres://"),
        (FROM_ENV_VAR, "yes", "expected true or false"),
    ] {
        let error = Config::load(&sources_with_env(&[(FROM_ENV_VAR, "1"), (name, value)])).unwrap_err().to_string();
        assert!(error.contains(expected) && error.contains(name) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn a_url_in_a_variable_may_hold_a_password_which_is_never_displayed() {
    let [redis, smtp, imap, broker] =
        ["redis", "smtp", "imaps", "rediss"].map(|scheme| format!("{scheme}://ann:{ENCODED_PASSWORD}@example.com"));
    let config = Config::load(&sources_with_env(&[
        ("BELFRY__STORE__KIND", "redis"),
        ("BELFRY__STORE__REDIS__URL", &redis),
        ("BELFRY__PROVIDERS__MAIN__KIND", "smtp"),
        ("BELFRY__PROVIDERS__MAIN__FROM", "shop@example.com"),
        ("BELFRY__PROVIDERS__MAIN__URL", &smtp),
        ("BELFRY__PROVIDERS__MAIN__RECEIPTS__KIND", "mail"),
        ("BELFRY__PROVIDERS__MAIN__RECEIPTS__IMAP__URL", &imap),
        ("BELFRY__TRANSPORTS__MAIN__URL", &broker),
        ("BELFRY__INTEGRATIONS__TARGETS__OPS__TO", "mailto:ops@example.com, webhook:https://example.com/hunter2"),
    ]))
    .unwrap();
    let smtp = provider_settings::<SmtpConfig>(&config, "main");
    let imap = smtp.receipts.as_ref().unwrap().imap.as_ref().unwrap();
    for password in [&config.store.redis.password, &smtp.password, &imap.password, &config.transports["main"].password]
    {
        assert_eq!(password.as_ref().unwrap().expose_secret(), PASSWORD);
    }
    assert_eq!(config.integrations.to_settings().targets["ops"].entries.len(), 2);
    let settings = config.effective_settings();
    assert!(!format!("{config:?} {settings:?} {:?}", config.warnings()).contains("hunter2"));
    let password_setting = settings.iter().find(|setting| setting.key == "store.redis.password").unwrap();
    assert_eq!(password_setting.origin, Origin::Env("BELFRY__STORE__REDIS__URL".into()));
}

#[test]
fn a_pinned_certificate_is_a_fingerprint_in_either_notation() {
    let load = |url: &str, pins: &str| {
        load_from_env(&[("REDIS_URL", url), ("BELFRY__STORE__REDIS__PINNED_CERTIFICATES", pins)])
    };
    let pins = format!("{}, {}", "ab".repeat(32), ["CD"; 32].join(":"));
    assert_eq!(load("rediss://a", &pins).unwrap().store.redis.pinned_certificates.len(), 2);
    for (url, pins, expected) in
        [("rediss://a", "abcd", "each must be"), ("redis://a", &pins, "has no effect without TLS")]
    {
        let error = load(url, pins).unwrap_err().to_string();
        assert!(error.contains(&format!("store.redis.pinned_certificates: {expected}")), "{error}");
    }
}

/// Removes every `_file` key, and collects their dotted inline forms.
fn take_file_keys(prefix: &str, table: &mut toml::Table, keys: &mut Vec<String>) {
    let names = Vec::from_iter(table.keys().filter_map(|name| name.strip_suffix("_file")).map(str::to_owned));
    for name in names {
        table.remove(&format!("{name}_file"));
        keys.push(format!("{prefix}{name}"));
    }
    for (name, value) in table.iter_mut() {
        if let Some(subtable) = value.as_table_mut() {
            take_file_keys(&format!("{prefix}{name}."), subtable, keys);
        }
    }
}

#[test]
fn slow_every_file_key_has_a_variable_with_the_same_effect() {
    let (mut examples, mut keys) = (uncommented_defaults(), Vec::new());
    take_file_keys("", &mut examples, &mut keys);
    assert!(keys.len() > 60, "{keys:?}");
    let dir = ConfigDir::new();
    let content_path = dir.write_file("content", "x");
    for key in keys {
        let mut parts = key.split('.');
        let (section, entry) = (parts.next().unwrap(), parts.next().unwrap());
        let mut example = examples[section].as_table().unwrap().clone();
        example
            .retain(|name, _| if section == "providers" { name == entry } else { key != format!("{section}.{name}") });
        let file =
            dir.write_file("belfry.toml", &toml::Table::from_iter([(section.into(), example.into())]).to_string());
        let variable = format!("{ENV_PREFIX}{}", key.replace('.', "__").to_uppercase());
        let inline = (variable.clone(), "x".to_owned());
        let from_file = (format!("{variable}_FILE"), content_path.display().to_string());
        let problems = |env: &[&(String, String)]| {
            let sources = ConfigSources { file: Some(file.clone()), env: env.iter().copied().cloned().collect() };
            Config::load(&sources).err().map_or_else(Vec::new, |errors| errors.problems)
        };
        let invalid_keys = |setting| {
            BTreeSet::from_iter(
                problems(&[setting]).iter().map(|problem| problem.key.trim_end_matches("_file").to_owned()),
            )
        };
        assert_eq!(invalid_keys(&inline), invalid_keys(&from_file), "{key}");
        // A conflict shows that both fill the same field. These two keys may be combined with their files.
        let conflicts = problems(&[&inline, &from_file])
            .iter()
            .any(|problem| problem.key == key && problem.message.starts_with("is set twice"));
        let may_combine = ["providers.main.dkim.key", "integrations.targets.ops.to"].contains(&key.as_str());
        assert_eq!(conflicts, !may_combine, "{key}");
    }
}
