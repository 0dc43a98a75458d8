//! Loading and validation of the configuration.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

use belfry::config::*;
use belfry_core::brand::Brand;
use belfry_core::policy::Route;
use belfry_domain::{ChannelKind, Priority, SendOrder};
use belfry_email::smtp::config::{DkimConfig, SmtpConfig, SmtpPoolConfig, SmtpTimeouts};
use belfry_provider_kit::https;
use belfry_providers::apns::config::{ApnsConfig, ApnsTimeouts};
use belfry_providers::fcm::config::{FcmConfig, FcmTimeouts};
use belfry_providers::web_push::config::WebPushConfig;
use belfry_request::address::parse_mailbox;
use figment::error::Kind;
use figment::value::{Dict, Value as FigmentValue};
use secrecy::ExposeSecret;
use serde::de::DeserializeOwned;

fn sources_with_env(pairs: &[(&str, &str)]) -> ConfigSources {
    ConfigSources {
        file: None,
        env: pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
    }
}

fn provider_settings<'a, T: Any>(config: &'a Config, name: &str) -> &'a T {
    let settings: &dyn Any = &*config.providers[name].settings;
    settings.downcast_ref().unwrap()
}

struct ConfigDir(tempfile::TempDir);

impl ConfigDir {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write_file(&self, name: &str, text: &str) -> std::path::PathBuf {
        let path = self.0.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    fn load(&self, text: &str) -> Result<Config, ConfigErrors> {
        Config::load(&ConfigSources { file: Some(self.write_file("belfry.toml", text)), env: BTreeMap::new() })
    }
}

mod caps;
mod environment;
mod history;
mod integrations;
mod links;
mod otel;
mod push;
mod registry;
mod release_0_8;
mod routes;
mod secrets;
mod sms_and_chat;
mod stored;
mod suggestions;
mod timestamp;
mod unused;
mod validation;
mod variables;

#[test]
fn defaults_alone_are_valid() {
    let config = Config::load(&ConfigSources::default()).unwrap();
    assert_eq!(config.http.listen.to_string(), "127.0.0.1:8090");
    assert_eq!(config.engine.shutdown_grace, "25s".parse().unwrap());
    assert!(config.effective_settings().iter().all(|setting| setting.origin == Origin::Default));
    let parts = config.policy_parts();
    assert!(parts.routes.is_empty(), "by default, everything goes to the outbox");
    assert_eq!(
        parts.classes.keys().collect::<Vec<_>>(),
        ["code", "digest", "marketing", "receipt", "security", "transactional"]
    );
    for (name, class) in &parts.classes {
        assert_eq!(class.is_at_most_once(), ["digest", "marketing"].contains(&name.as_str()), "{name}");
    }
}

/// Returns the field names that serde accepts for `T`.
fn serde_keys<T: DeserializeOwned>() -> BTreeSet<String> {
    let unknown_field = FigmentValue::from(Dict::from([("\u{1}".to_owned(), FigmentValue::from(0))]));
    match &unknown_field.deserialize::<T>().map(|_| ()).unwrap_err().kind {
        Kind::UnknownField(_, field_names) => field_names.iter().map(|name| (*name).to_owned()).collect(),
        kind => panic!("{kind:?}"),
    }
}

/// Parses the embedded defaults with all commented-out keys enabled.
fn uncommented_defaults() -> toml::Table {
    let is_setting = |line: &str| {
        let name = line.split('=').next().unwrap_or_default().trim();
        (line.starts_with('[') && line.ends_with(']'))
            || (line.contains(" = ") && name.bytes().all(|b| b.is_ascii_lowercase() || b == b'_'))
    };
    let uncommented_toml: String = DEFAULTS
        .lines()
        .map(|line| match line.strip_prefix("# ") {
            Some(comment_text) if is_setting(comment_text) => format!("{comment_text}\n"),
            Some(_) => "\n".to_owned(),
            None => format!("{line}\n"),
        })
        .collect();
    toml::from_str(&uncommented_toml).unwrap()
}

fn keys_at(tree: &toml::Table, path: &str) -> BTreeSet<String> {
    let table = path.split('.').fold(tree, |table, name| table[name].as_table().unwrap());
    table.keys().cloned().collect()
}

/// Keys that the defaults file omits because they are set only from a file or the environment.
fn secret_keys(path: &str) -> &'static [&'static str] {
    match path {
        "providers.main" | "store.redis" => &["password", "ca"],
        "providers.ios" => &["key", "certificate", "ca"],
        "providers.android" => &["service_account", "ca"],
        "providers.web" => &["vapid_key", "ca"],
        "providers.main.dkim" => &["key"],
        "links" => &["keys"],
        "senders.acme" => &["dkim_key"],
        "integrations.smtp" => &["certificate", "key"],
        _ => &[],
    }
}

#[test]
fn defaults_file_lists_exactly_the_known_keys() {
    let tree = uncommented_defaults();
    let mut keys_by_section: Vec<(&str, BTreeSet<String>)> = vec![
        ("http", serde_keys::<HttpConfig>()),
        ("http.rate_limit", serde_keys::<ApiRateLimitConfig>()),
        ("store", serde_keys::<StoreConfig>()),
        ("store.sqlite", serde_keys::<SqliteConfig>()),
        ("store.redis", serde_keys::<RedisConfig>()),
        ("engine", serde_keys::<EngineConfig>()),
        ("retention", serde_keys::<RetentionConfig>()),
        ("templates", serde_keys::<TemplatesConfig>()),
        ("links", serde_keys::<LinksConfig>()),
        ("outbox", serde_keys::<OutboxConfig>()),
        ("log", serde_keys::<LogConfig>()),
        ("channels.email", serde_keys::<ChannelConfig>()),
        ("senders.acme", serde_keys::<SenderConfig>()),
        ("environments.staging", serde_keys::<EnvironmentConfig>()),
        ("caps.codes_per_range", serde_keys::<CapConfig>()),
        ("classes.digest.quiet_hours", serde_keys::<QuietHoursConfig>()),
        ("providers.main", serde_keys::<SmtpConfig>()),
        ("providers.main.rate_limit", serde_keys::<SendRateLimitConfig>()),
        ("providers.main.rate_limit.warm_up", serde_keys::<WarmUpConfig>()),
        ("providers.main.dkim", serde_keys::<DkimConfig>()),
        ("providers.main.timeouts", serde_keys::<SmtpTimeouts>()),
        ("providers.main.reuse", serde_keys::<SmtpPoolConfig>()),
        ("providers.ios", serde_keys::<ApnsConfig>()),
        ("providers.ios.timeouts", serde_keys::<ApnsTimeouts>()),
        ("providers.android", serde_keys::<FcmConfig>()),
        ("providers.android.timeouts", serde_keys::<FcmTimeouts>()),
        ("providers.web", serde_keys::<WebPushConfig>()),
        ("providers.web.timeouts", serde_keys::<https::HttpsTimeouts>()),
    ];
    let classes = keys_at(&tree, "classes");
    let class_paths: Vec<(String, String)> =
        classes.iter().map(|name| (format!("classes.{name}"), format!("classes.{name}.retry"))).collect();
    for (class_path, retry_path) in &class_paths {
        keys_by_section.push((class_path, serde_keys::<ClassConfig>()));
        keys_by_section.push((retry_path, serde_keys::<RetryConfig>()));
    }
    for (path, mut known_keys) in keys_by_section {
        let mut documented_keys = keys_at(&tree, path);
        for secret in secret_keys(path) {
            assert!(known_keys.remove(*secret), "{path}.{secret}");
        }
        match path {
            // These keys are parsed separately, before the provider's own type.
            "providers.main" => {
                assert!(["kind", "rate_limit", "headers"].iter().all(|key| documented_keys.remove(*key)))
            }
            "providers.ios" | "providers.android" | "providers.web" => assert!(documented_keys.remove("kind")),
            // The remaining key is in a second example, because `allow` and `outbox` are mutually exclusive.
            "environments.staging" => documented_keys.extend(keys_at(&tree, "environments.preview")),
            // These keys are documented for one class only.
            _ if known_keys.contains("quiet_hours") => documented_keys.extend(
                "quiet_hours digest_window digest_max_items escalation track sensitive".split(' ').map(str::to_owned),
            ),
            _ => {}
        }
        assert_eq!(documented_keys, known_keys, "{path}");
    }
    assert_eq!(tree.keys().map(String::as_str).collect::<BTreeSet<_>>(), SECTIONS.iter().copied().collect());
}

const PROVIDERS_NEEDING_FILES: [&str; 17] = [
    "expo",
    "hooks",
    "ios",
    "android",
    "web",
    "texts",
    "gateway",
    "chats",
    "slack",
    "sendgrid",
    "postmark",
    "mailgun",
    "resend",
    "ses",
    "graph",
    "meta",
    "twilio_wa",
];

/// Asserts that, for each of `keys`, the example provider `name` has the value that `T` uses by default.
fn assert_documented_defaults<T: DeserializeOwned + serde::Serialize>(name: &str, required_toml: &str, keys: &[&str]) {
    let mut example_config = uncommented_defaults()["providers"][name].clone();
    example_config.as_table_mut().unwrap().remove("kind");
    let example_config = serde_json::to_value(example_config.try_into::<T>().unwrap()).unwrap();
    let minimal_config = serde_json::to_value(toml::from_str::<T>(required_toml).unwrap()).unwrap();
    for key in keys {
        assert_eq!(example_config[key], minimal_config[key], "providers.{name}.{key}");
    }
}

#[test]
fn documented_push_defaults_match_the_code() {
    let common_keys = ["connections", "streams", "timeouts"];
    let apns_keys = ["environment", "keepalive", "keepalive_timeout", "idle"];
    assert_documented_defaults::<ApnsConfig>("ios", "topic = \"a.b\"", &[common_keys.as_slice(), &apns_keys].concat());
    assert_documented_defaults::<FcmConfig>("android", "", &[common_keys.as_slice(), &["url"]].concat());
    assert_documented_defaults::<WebPushConfig>(
        "web",
        "subject = \"mailto:a@b.example\"",
        &[common_keys.as_slice(), &["allow_internal"]].concat(),
    );
}

#[test]
fn push_providers_of_one_channel_must_serve_different_apps() {
    let dir = ConfigDir::new();
    let apns_section = |name: &str, topic: &str, environment: &str| {
        format!(
            "[providers.{name}]\nkind = \"apns\"\ntopic = \"{topic}\"\nenvironment = \"{environment}\"\n\
             team_id = \"TEAM000001\"\nkey_id = \"KEY0000001\"\nkey_file = \"{}\"\n",
            dir.0.path().join("key.p8").display()
        )
    };
    let vapid = belfry_providers::web_push::vapid::generate();
    dir.write_file("key.p8", vapid.pem.expose_secret());
    let load_pair = |first: (&str, &str), second: (&str, &str)| {
        let (first_section, second_section) =
            (apns_section("a", first.0, first.1), apns_section("b", second.0, second.1));
        dir.load(&format!("[channels.apns]\nproviders = [\"a\", \"b\"]\n{first_section}{second_section}"))
    };
    let config = load_pair(("com.shop", "production"), ("com.shop", "sandbox")).unwrap();
    let routes = config.policy_parts().routes[&ChannelKind::Apns].clone();
    assert_eq!(routes[1].environment.as_deref(), Some("sandbox"));
    assert_eq!((routes[0].provider.as_str(), routes[0].app.as_deref()), ("a", Some("com.shop")));
    assert!(load_pair(("com.shop", "production"), ("com.driver", "production")).is_ok());
    let errors = load_pair(("com.shop", "production"), ("com.shop", "production")).map(|_| ()).unwrap_err().to_string();
    assert!(errors.contains("channels.apns.providers: \"a\" and \"b\" would serve the same devices"), "{errors}");
    assert!(!format!("{:?}", config.effective_settings()).contains("PRIVATE KEY"));
}

#[test]
fn documented_smtp_defaults_match_the_code() {
    let dir = ConfigDir::new();
    let mut example_tree = links::without_file_settings(uncommented_defaults());
    // These providers need key files; the push defaults have their own test.
    example_tree["providers"].as_table_mut().unwrap().retain(|name, _| !PROVIDERS_NEEDING_FILES.contains(&name));
    example_tree["channels"].as_table_mut().unwrap().remove("apns");
    example_tree
        .retain(|name, _| !["traces", "alerts", "archive", "integrations", "senders", "network"].contains(&name));
    // No example class references the example cap; the other sections need files.
    example_tree.retain(|name, _| {
        !["caps", "history", "encryption", "transports", "sources", "routes", "sinks"].contains(&name)
    });
    let full = dir.write_file("full.toml", &toml::to_string(&example_tree).unwrap());
    let password_variable = ("BELFRY__PROVIDERS__MAIN__PASSWORD".to_owned(), "secret".to_owned());
    let env = BTreeMap::from([password_variable]);
    let full = Config::load(&ConfigSources { file: Some(full), env: env.clone() }).unwrap();
    let minimal = dir.write_file(
        "short.toml",
        "[providers.main]\nkind = \"smtp\"\nurl = \"smtp://user@mail.example.com:587\"\nfrom = \"Shop <no-reply@example.com>\"\nhelo = \"notify.example.com\"\nvendor = \"generic\"\nreuse.messages = 500\n\
         headers.X-Auto-Response-Suppress = \"OOF, AutoReply\"\n",
    );
    let minimal = Config::load(&ConfigSources { file: Some(minimal), env }).unwrap();
    let provider_json = |config: &Config| serde_json::to_value(&config.providers["main"]).unwrap();
    assert_eq!(provider_json(&full), provider_json(&minimal));
}

#[test]
fn redis_password_is_loaded_and_never_shown() {
    use belfry_store_redis::client::{Durability, RedisClientSettings, Topology};
    let dir = ConfigDir::new();
    let password_file = dir.write_file("password", "deep-secret\n");
    let text = format!(
        "[store]\nkind = \"redis\"\n[store.redis]\nurl = \"redis+sentinel://a,b:1/shop\"\nuser = \"belfry\"\n\
         password_file = {password_file:?}\ndurability = \"replicas:2\"\n"
    );
    let config = dir.load(&text).unwrap();
    assert_eq!(config.store.kind, StoreKind::Redis);
    let settings = RedisClientSettings::from_config(&config.store.redis).unwrap();
    assert_eq!(settings.durability, Durability::Replicas(2));
    assert!(matches!(settings.target.topology, Topology::Sentinel { .. }));
    assert_eq!(settings.target.login.password.unwrap().expose_secret(), "deep-secret");
    let effective_settings = config.effective_settings();
    assert!(
        effective_settings
            .iter()
            .any(|setting| setting.key == "store.redis.password" && setting.value == SettingValue::Hidden)
    );
    assert!(!format!("{effective_settings:?}{config:?}").contains("deep-secret"));
}

#[test]
fn custom_class_requires_only_order_and_defaults_to_transactional_settings() {
    let dir = ConfigDir::new();
    let config = dir
        .load("[classes.news]\nguarantee = \"at_least_once\"\n[classes.nudge]\nguarantee = \"at_most_once\"\n")
        .unwrap();
    let classes = config.policy_parts().classes;
    let mut expected = classes["transactional"].clone();
    expected.name = "news".into();
    assert_eq!(classes["news"], expected);
    let nudge = &classes["nudge"];
    assert_eq!(
        (nudge.send_order, nudge.resend_limit, nudge.priority),
        (SendOrder::RecordThenSend, 0, Priority::Normal)
    );
}

#[test]
fn file_merges_by_key_and_environment_overrides_file_and_defaults() {
    let dir = ConfigDir::new();
    let file = dir.write_file(
        "belfry.toml",
        "[http]\nidle_timeout = \"5s\"\nmax_connections = 7\n[classes.code]\nretry = { cap = \"9s\" }\n",
    );
    let mut sources = sources_with_env(&[
        ("BELFRY__HTTP__MAX_CONNECTIONS", "9"),
        ("BELFRY__CLASSES__CODE__CHANNELS", "sms, email"),
        ("BELFRY__TEMPLATES__PATH", "007"),
        ("BELFRY_SERVER", "not one of them"),
    ]);
    sources.file = Some(file.clone());
    let config = Config::load(&sources).unwrap();
    let code_class = &config.policy_parts().classes["code"];
    assert_eq!((code_class.retry.max_delay.as_secs(), code_class.retry.base_delay.as_secs()), (9, 1));
    assert_eq!(code_class.channels, [ChannelKind::Sms, ChannelKind::Email]);
    let value_and_origin = |key: &str| {
        config
            .effective_settings()
            .into_iter()
            .find(|setting| setting.key == key)
            .map(|setting| (setting.value.to_string(), setting.origin))
    };
    assert_eq!(value_and_origin("http.idle_timeout"), Some(("\"5s\"".into(), Origin::File(file))));
    assert_eq!(
        value_and_origin("http.max_connections"),
        Some(("9".into(), Origin::Env("BELFRY__HTTP__MAX_CONNECTIONS".into())))
    );
    assert_eq!(value_and_origin("http.header_timeout"), Some(("\"10s\"".into(), Origin::Default)));
    assert_eq!(config.templates.path.to_str(), Some("007"));
}

#[test]
fn secrets_come_from_files_and_are_never_shown() {
    let dir = ConfigDir::new();
    let password_file = dir.write_file("password", "hunter2-and-more\n");
    let config_text = format!(
        "[providers.main]\nkind = \"smtp\"\nurl = \"smtps://u@mail.example.com\"\nfrom = \"a@b.example\"\npassword_file = {password_file:?}\n[channels.email]\nproviders = [\"main\"]\n"
    );
    let config = dir.load(&config_text).unwrap();
    let smtp_config: &SmtpConfig = provider_settings(&config, "main");
    assert_eq!(smtp_config.password.as_ref().unwrap().expose_secret(), "hunter2-and-more");
    assert_eq!(config.policy_parts().routes[&ChannelKind::Email], [Route::unrestricted("main")]);
    let effective_settings = config.effective_settings();
    assert!(
        effective_settings
            .iter()
            .any(|setting| setting.key == "providers.main.password" && setting.value == SettingValue::Hidden)
    );
    for text in [format!("{effective_settings:?}"), format!("{config:?}"), serde_json::to_string(&config).unwrap()] {
        assert!(!text.contains("hunter2"), "{text}");
    }
}

#[test]
fn reload_lists_the_keys_that_need_a_restart() {
    let config = Config::load(&ConfigSources::default()).unwrap();
    let new_config = Config::load(&sources_with_env(&[
        ("BELFRY__HTTP__LISTEN", "127.0.0.1:9"),
        ("BELFRY__RETENTION__RECORD", "3d"),
    ]));
    assert_eq!(config.keys_needing_restart(&new_config.unwrap()), ["http.listen"]);
    assert!(config.keys_needing_restart(&config.clone()).is_empty());
}

#[test]
fn keys_read_only_at_startup_need_a_restart() {
    let config = Config::load(&ConfigSources::default()).unwrap();
    let restart_keys = |key: &str, value: &str| {
        let variable = format!("{ENV_PREFIX}{}", key.replace('.', "__").to_uppercase());
        config.keys_needing_restart(&Config::load(&sources_with_env(&[(&variable, value)])).unwrap())
    };
    for (key, value) in [
        ("http.header_timeout", "7s"),
        ("http.body_timeout", "7s"),
        ("http.body_memory_mib", "64"),
        ("http.write_timeout", "7s"),
        ("http.idle_timeout", "7s"),
        ("http.max_connections", "7"),
        ("outbox.max_messages", "7"),
        ("outbox.fault_injection", "false"),
    ] {
        assert_eq!(restart_keys(key, value), [key]);
    }
    assert!(restart_keys("outbox.concurrency", "7").is_empty());
}

#[test]
fn all_problems_are_reported_together() {
    let text = "[http]\nlisten = 1\nidel_timeout = \"1s\"\nmax_connections = -1\n[engine]\npoll_interval = true\n\
        [classes.receipt]\nlease = \"soon\"\n[quiet_hours]\n[providers.a]\nkind = \"pigeon\"\n[providers.b]\nkind = \"smtp\"\nfrom = \"x\"\nurl = \"y\"\n";
    let errors = ConfigDir::new().load(text).map(|_| ()).unwrap_err();
    let keys: Vec<&str> = errors.problems.iter().map(|problem| problem.key.as_str()).collect();
    assert_eq!(
        keys,
        [
            "classes.receipt.lease",
            "engine.poll_interval",
            "http.idel_timeout",
            "http.listen",
            "http.max_connections",
            "providers.a.kind",
            "providers.b.from",
            "providers.b.url",
            "quiet_hours",
        ]
    );
}

#[test]
fn environment_variables_are_validated_like_file_settings() {
    for (name, value, expected) in [
        ("BELFRY__HTTP__LISTNE", "x", "http.listne: unknown key; did you mean \"listen\"? (BELFRY__HTTP__LISTNE)"),
        (
            "BELFRY__HTTP__MAX_CONNECTIONS",
            "lots",
            "http.max_connections: expected a whole number from 1 to 4294967295, found text",
        ),
        ("BELFRY__HTTP", "3", "BELFRY__HTTP: does not name a key"),
        ("BELFRY_BOOTSTRAP_KEY", "hunter2", "BELFRY_BOOTSTRAP_KEY: expected 32 to 128 visible"),
    ] {
        let errors = Config::load(&sources_with_env(&[(name, value)])).map(|_| ()).expect_err(name).to_string();
        assert!(errors.contains(expected), "{name}\ngave\n{errors}");
        assert!(!errors.contains("hunter2"));
    }
    let sources = sources_with_env(&[
        ("BELFRY__PROVIDERS__M__KIND", "smtp"),
        ("BELFRY__PROVIDERS__M__URL", "smtp://u@mail.example.com"),
        ("BELFRY__PROVIDERS__M__FROM", "a@b.example"),
        ("BELFRY__PROVIDERS__M__PASSWORD", "0123456789"),
        ("BELFRY_BOOTSTRAP_KEY", "0123456789abcdef0123456789abcdef"),
    ]);
    let config = Config::load(&sources).unwrap();
    let smtp: &SmtpConfig = provider_settings(&config, "m");
    assert_eq!(smtp.password.as_ref().unwrap().expose_secret(), "0123456789");
    assert!(!format!("{:?}{:?}", config, config.effective_settings()).contains("0123456789"));
}

#[test]
fn non_loopback_listener_requires_opt_in() {
    let remote_listen_variable = ("BELFRY__HTTP__LISTEN", "[::]:8090");
    let is_valid = |pairs: &[(&str, &str)]| Config::load(&sources_with_env(pairs)).is_ok();
    assert!(!is_valid(&[remote_listen_variable]));
    assert!(is_valid(&[remote_listen_variable, ("BELFRY__HTTP__ALLOW_REMOTE", "true")]));
    assert!(is_valid(&[remote_listen_variable, (BOOTSTRAP_KEY_ENV_VAR, "0123456789abcdef0123456789abcdef")]));
    assert!(is_valid(&[("BELFRY__HTTP__LISTEN", "[::1]:8090")]));
    let config =
        Config::load(&sources_with_env(&[remote_listen_variable, ("BELFRY__HTTP__ALLOW_REMOTE", "true")])).unwrap();
    assert!(
        !config.fault_injection_allowed() && Config::load(&ConfigSources::default()).unwrap().fault_injection_allowed()
    );
}

#[test]
fn missing_file_error_includes_the_path() {
    let sources = ConfigSources { file: Some("/nowhere/belfry.toml".into()), env: BTreeMap::new() };
    assert!(Config::load(&sources).unwrap_err().to_string().contains("/nowhere/belfry.toml: cannot be read"));
}

#[test]
fn invalid_senders_are_reported_by_key() {
    let dir = ConfigDir::new();
    let key_file = dir.write_file("acme.pem", "not a key");
    let text = format!(
        "[senders.a]\ntenants = []\ndomain = 'a b'\ndkim_selector = 's'\nsms = ['far too long a name']\n\
         [senders.b]\ntenants = ['*']\ndomain = 'b.example'\ndkim_selector = 's'\ndkim_key_file = '{}'\n",
        key_file.display()
    );
    let keys: Vec<String> = dir.load(&text).unwrap_err().problems.into_iter().map(|problem| problem.key).collect();
    let expected = ["a.dkim_key_file", "a.domain", "a.sms", "a.tenants", "b.dkim_key_file"];
    assert_eq!(keys, expected.map(|key| format!("senders.{key}")));
}

#[test]
fn a_brand_may_use_a_providers_own_address_unless_its_domain_is_another_tenants() {
    let provider = "[providers.main]\nkind = 'smtp'\nurl = 'smtp://127.0.0.1'\nfrom = 'Shop <hi@shop.example>'\n";
    for (senders, from, is_allowed) in [
        ("", "Acme <hi@Shop.example>", true),
        ("", "boss@shop.example", false),
        ("[senders.shop]\ntenants = ['other']\ndomain = 'shop.example'", "hi@shop.example", false),
    ] {
        let config = ConfigDir::new().load(&format!("{provider}{senders}")).unwrap();
        let brand = Brand { from: Some(parse_mailbox(from).unwrap()), ..Brand::default() };
        assert_eq!(config.allowed_senders().email_error("default", &brand).is_none(), is_allowed, "{from}");
    }
}
