//! What release 0.8 wrote still loads. The `init-*.toml` files are the output of its `belfry init`. The other files and the
//! variables are those of its recipes in `deploy/`. Do not edit them.

use super::*;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/config/release_0_8");
const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

type Variables = &'static [(&'static str, &'static str)];

const IMAGE: Variables =
    &[("BELFRY__HTTP__LISTEN", "0.0.0.0:8090"), ("BELFRY__STORE__SQLITE__PATH", "/var/lib/belfry/belfry.db")];
/// The variables that the manual puts into an environment file.
const ENV_FILE: Variables = &[
    ("BELFRY_BOOTSTRAP_KEY", SECRET),
    ("BELFRY__ENCRYPTION__KEYS", SECRET),
    ("BELFRY__OUTBOX__FALLBACK", "false"),
    ("BELFRY__NETWORK__PROXY", "env"),
];
const COMPOSE: Variables = &[
    ("BELFRY__STORE__REDIS__PASSWORD", SECRET),
    ("BELFRY__HISTORY__PASSWORD", SECRET),
    ("BELFRY__HISTORY__RECORDS", "true"),
];
/// Fly.io and Railway.
const PLATFORM: Variables = &[
    ("BELFRY_FROM_ENV", "true"),
    ("PORT", "8090"),
    ("REDIS_URL", "redis://redis:6379"),
    ("DATABASE_URL", "postgres://belfry@postgres/belfry"),
];
const HELM: Variables = &[
    ("BELFRY_BOOTSTRAP_KEY", SECRET),
    ("BELFRY_POD_IP", "10.0.0.7"),
    ("BELFRY__ENGINE__SHUTDOWN_GRACE", "25s"),
    ("BELFRY__STORE__KIND", "redis"),
    ("BELFRY__STORE__REDIS__URL", "redis://redis:6379"),
    ("BELFRY__STORE__REDIS__DURABILITY", "ack"),
];
/// All that the chart adds for its optional values.
const HELM_OPTIONS: Variables = &[
    ("BELFRY__STORE__REDIS__DURABILITY", "replicas:1"),
    ("BELFRY__STORE__REDIS__PASSWORD_FILE", "/run/secrets/belfry/redis-password"),
    ("BELFRY__ENCRYPTION__KEYS_FILE", "/run/secrets/belfry/encryption-keys"),
    ("BELFRY__OUTBOX__FALLBACK", "false"),
    ("BELFRY__HISTORY__URL", "postgres://belfry@postgres.databases/belfry?sslmode=require"),
    ("BELFRY__HISTORY__MOVE_RECORDS", "true"),
    ("BELFRY__HISTORY__RECORDS", "true"),
    ("BELFRY__HISTORY__PASSWORD_FILE", "/run/secrets/belfry/history-password"),
    ("BELFRY__HISTORY__CA_FILE", "/run/secrets/belfry-smtp/tls.crt"),
    ("BELFRY__HTTP__TRUSTED_PROXIES", r#"["10.0.0.0/8"]"#),
    ("BELFRY__INTEGRATIONS__SMTP__ENABLED", "true"),
    ("BELFRY__INTEGRATIONS__SMTP__LISTEN", "0.0.0.0:2525"),
    ("BELFRY__INTEGRATIONS__SMTP__CERTIFICATE_FILE", "/run/secrets/belfry-smtp/tls.crt"),
    ("BELFRY__INTEGRATIONS__SMTP__KEY_FILE", "/run/secrets/belfry-smtp/tls.key"),
];

/// Loads a recorded file, with the secrets that it and the variables name in a temporary folder.
fn load(file: Option<&str>, variables: &[Variables]) -> Config {
    let dir = ConfigDir::new();
    for name in ["secret", "redis-password", "encryption-keys", "history-password", "smtp-password"] {
        dir.write_file(name, SECRET);
    }
    dir.write_file("ops-chat", "https://hooks.slack.com/services/T0/B0/x");
    let certified_key = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    dir.write_file("tls.crt", &certified_key.cert.pem());
    dir.write_file("tls.key", &certified_key.signing_key.serialize_pem());
    let secrets = dir.0.path().to_str().unwrap();
    let relocate = |text: &str| {
        text.replace("/run/secrets/belfry-smtp", secrets)
            .replace("/run/secrets/belfry", secrets)
            .replace("\"secret\"", &format!("\"{secrets}/secret\""))
    };
    let text = file.map(|name| std::fs::read_to_string(format!("{FOLDER}/{name}.toml")).unwrap());
    let sources = ConfigSources {
        file: text.map(|text| dir.write_file("belfry.toml", &relocate(&text))),
        env: variables.concat().into_iter().map(|(name, value)| (name.to_owned(), relocate(value))).collect(),
    };
    let config = Config::load(&sources).unwrap_or_else(|errors| panic!("{file:?}: {errors}"));
    assert_eq!(config.unknown_env_vars, [""; 0], "{file:?}");
    config
}

#[test]
fn every_file_that_init_wrote_loads() {
    for kind in ["default", "smtp", "sendgrid", "postmark", "mailgun", "resend", "ses", "graph", "expo"] {
        let config = load(Some(&format!("init-{kind}")), &[]);
        assert_eq!(config.providers.contains_key("main"), kind != "default", "{kind}");
        assert_eq!(config.classes["alert"].guarantee, DeliveryGuarantee::AtLeastOnce, "{kind}");
    }
}

#[test]
fn every_recipe_loads_with_its_variables() {
    let recipes: [(Option<&str>, &[Variables], StoreKind); 6] = [
        (None, &[IMAGE, ENV_FILE], StoreKind::Sqlite),
        (None, &[IMAGE, ENV_FILE, PLATFORM], StoreKind::Redis),
        (Some("systemd"), &[ENV_FILE], StoreKind::Sqlite),
        (Some("compose"), &[IMAGE, ENV_FILE, COMPOSE], StoreKind::Redis),
        (Some("helm"), &[IMAGE, HELM], StoreKind::Redis),
        (Some("helm-example"), &[IMAGE, HELM, HELM_OPTIONS], StoreKind::Redis),
    ];
    for (file, variables, store) in recipes {
        assert_eq!(load(file, variables).store.kind, store, "{file:?}");
    }
}
