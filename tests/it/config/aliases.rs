//! Legacy key names: each has the same effect as the current name, in a file and in the environment.

use super::*;

const SMTP_CONFIG: &str = "[providers.p]\nkind = 'smtp'\nurl = 'smtp://127.0.0.1:2525'\nfrom = 'a@b.example'\n";
const CHAT_CONFIG: &str = "[providers.p]\nkind = 'chat'\n";
const CAP_CONFIG: &str = "[classes.receipt]\ncaps = ['c']\n[caps.c]\nper = 'address'\nlimit = 1\nwindow = '1h'\n";
const HTTP_SMS_CONFIG: &str = "[providers.p]\nkind = 'http_sms'\nurl = 'https://example.com/send'\nfrom = 'Shop'\n\
                        countries = ['*']\nbody = { to = '{to}', text = '{text}', id = '{id}' }\n";
const APNS_CONFIG: &str = "[providers.p]\nkind = 'apns'\ntopic = 'com.shop'\nteam_id = 'TEAM000001'\n\
                    key_id = 'KEY0000001'\nkey_file = '{dir}/key.p8'\n";
const IMAP_CONFIG: &str = "[providers.p]\nkind = 'smtp'\nurl = 'smtp://127.0.0.1:2525'\nfrom = 'a@b.example'\n\
                    [providers.p.receipts]\nkind = 'mail'\n\
                    [providers.p.receipts.imap]\nurl = 'imaps://u@mail.example.com'\npassword_file = '{dir}/password'\n";

/// Each case is (legacy key, current key, a non-default value, the rest of a valid configuration).
const CASES: &[(&str, &str, &str, &str)] = &[
    ("doors.smtp.max_connections", "integrations.smtp.max_connections", "7", ""),
    ("doors.alerts.same_within", "integrations.alerts.dedup_window", "'7s'", ""),
    ("doors.apprise.same_within", "integrations.apprise.dedup_window", "'7s'", ""),
    ("remember.record", "retention.record", "'7d'", ""),
    ("alerts.every", "alerts.interval", "'7s'", ""),
    ("alerts.lane_age.high", "alerts.max_queue_age.high", "'7m'", ""),
    ("alerts.stand_in", "alerts.takeover_delay", "'7m'", ""),
    ("alerts.unknown_age", "alerts.max_unknown_age", "'7m'", ""),
    ("archive.keep", "archive.retention", "'7d'", "[archive]\npath = 'archive'\n"),
    ("caps.c.then", "caps.c.on_limit", "'suppress'", CAP_CONFIG),
    ("classes.digest.gather", "classes.digest.digest_window", "'7m'", ""),
    ("classes.digest.gather_most", "classes.digest.digest_max_items", "7", "[classes.digest]\ndigest_window = '1h'\n"),
    ("classes.code.keep_content", "classes.code.content_retention", "'7m'", ""),
    ("classes.digest.order", "classes.digest.guarantee", "'at_least_once'", ""),
    ("classes.code.window", "classes.code.dedup_window", "'7d'", ""),
    ("codes.lock", "codes.lockout", "'7m'", ""),
    ("codes.tries", "codes.max_attempts", "7", ""),
    ("engine.poll", "engine.poll_interval", "'7s'", ""),
    ("engine.purge", "engine.purge_interval", "'7s'", ""),
    ("http.limit", "http.rate_limit", "{ rate = 7, per = '1s' }", ""),
    ("outbox.keep", "outbox.max_messages", "7", ""),
    ("outbox.misbehave", "outbox.fault_injection", "false", ""),
    ("providers.p.keep", "providers.p.retention", "'7d'", "[providers.p]\nkind = 'inbox'\n"),
    ("providers.p.keepalive_wait", "providers.p.keepalive_timeout", "'7s'", APNS_CONFIG),
    ("providers.p.key_window", "providers.p.idempotency_window", "'7h'", HTTP_SMS_CONFIG),
    ("providers.p.pace", "providers.p.rate_limit", "{ rate = 7, per = '1s' }", SMTP_CONFIG),
    ("providers.p.receipts.imap.every", "providers.p.receipts.imap.poll_interval", "'7s'", IMAP_CONFIG),
    ("providers.p.timeouts.answer", "providers.p.timeouts.response", "'7s'", CHAT_CONFIG),
    ("reconcile.every", "reconcile.interval", "'7h'", ""),
    ("region.homes.eu", "region.urls.eu", "'https://eu.example.com'", "[region]\nname = 'eu'\n"),
];

/// Returns `base` with the dotted `key` set to the TOML `value`.
fn with_key(base: &str, key: &str, value: &str) -> String {
    let mut tree: toml::Table = base.parse().unwrap();
    let (parents, name) = key.rsplit_once('.').unwrap();
    let table = parents.split('.').fold(&mut tree, |table, part| {
        table.entry(part).or_insert_with(|| toml::Table::new().into()).as_table_mut().unwrap()
    });
    let mut assignment: toml::Table = format!("value = {value}").parse().unwrap();
    table.insert(name.to_owned(), assignment.remove("value").unwrap());
    toml::to_string(&tree).unwrap()
}

fn env_var_name(key: &str) -> String {
    format!("{ENV_PREFIX}{}", key.replace('.', "__").to_uppercase())
}

fn load(dir: &ConfigDir, file: &str, env: &[(&str, &str)]) -> Result<Config, ConfigErrors> {
    Config::load(&ConfigSources { file: Some(dir.write_file("belfry.toml", file)), ..sources_with_env(env) })
}

/// Returns the settings at or below `key`.
fn settings_at(config: &Config, key: &str) -> Vec<EffectiveSetting> {
    let prefix = format!("{key}.");
    let is_match = |setting: &EffectiveSetting| setting.key == key || setting.key.starts_with(&prefix);
    config.effective_settings().into_iter().filter(is_match).collect()
}

#[test]
fn slow_both_names_set_the_same_key_in_a_file_and_in_the_environment() {
    let dir = ConfigDir::new();
    dir.write_file("key.p8", belfry_providers::web_push::vapid::generate().pem.expose_secret());
    dir.write_file("password", "secret");
    for &(legacy_name, current_name, value, base_config) in CASES {
        let base_config = base_config.replace("{dir}", dir.0.path().to_str().unwrap());
        let mut results = Vec::new();
        for key in [legacy_name, current_name] {
            let name = env_var_name(key);
            for (config, origin) in [
                (load(&dir, &with_key(&base_config, key, value), &[]), Origin::File(dir.0.path().join("belfry.toml"))),
                (load(&dir, &base_config, &[(&name, value)]), Origin::Env(name.clone())),
            ] {
                let settings = settings_at(&config.unwrap_or_else(|errors| panic!("{key}: {errors}")), current_name);
                assert!(!settings.is_empty() && settings.iter().all(|setting| setting.origin == origin), "{key}");
                results.push(settings.into_iter().map(|setting| setting.value).collect::<Vec<_>>());
            }
        }
        assert!(results.iter().all(|values| *values == results[0]), "{legacy_name}: {results:?}");
        assert_eq!(
            (current_key(legacy_name), legacy_key(current_name)),
            (current_name.to_owned(), legacy_name.to_owned())
        );
    }
}

#[test]
fn every_alias_is_tested_and_documented() {
    let docs_page = include_str!("../../../docs/configuration.md");
    for alias in ALIASES {
        let dotted_key = |name: &str| format!("{}.{name}", alias.table_pattern).trim_start_matches('.').to_owned();
        let pattern = dotted_key(alias.current_name);
        let matches_pattern = |key: &str| {
            let mut parts = key.split('.');
            pattern.split('.').all(|expected| parts.next().is_some_and(|part| expected == "*" || expected == part))
        };
        assert!(CASES.iter().any(|(_, current, ..)| matches_pattern(current)), "{pattern} has no test case");
        let row = format!("| `{}` | `{pattern}`", dotted_key(alias.legacy_name)).replace('*', "<name>");
        assert!(docs_page.contains(&row), "docs/configuration.md lacks {row}");
    }
}

#[test]
fn legacy_values_are_accepted_under_either_name() {
    let dir = ConfigDir::new();
    for (value, expected) in
        [("send_then_record", SendOrder::SendThenRecord), ("record_then_send", SendOrder::RecordThenSend)]
    {
        for name in ["order", "guarantee"] {
            let from_file = load(&dir, &format!("classes.x.{name} = '{value}'"), &[]);
            let from_env = load(&dir, "", &[(&env_var_name(&format!("classes.x.{name}")), value)]);
            for config in [from_file, from_env] {
                assert_eq!(config.unwrap().policy_parts().classes["x"].send_order, expected);
            }
        }
    }
}

#[test]
fn the_environment_overrides_a_file_that_uses_the_other_name() {
    let dir = ConfigDir::new();
    for (file_key, env_key) in [("outbox.keep", "outbox.max_messages"), ("outbox.max_messages", "outbox.keep")] {
        let config = load(&dir, &format!("{file_key} = 1"), &[(&env_var_name(env_key), "2")]).unwrap();
        assert_eq!(config.outbox.max_messages, 2);
    }
}

#[test]
fn both_names_in_one_source_are_rejected() {
    let dir = ConfigDir::new();
    let only_problem = |file: &str, env: &[(&str, &str)]| {
        let problems = load(&dir, file, env).map(drop).unwrap_err().problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        format!("{}: {}", problems[0].key, problems[0].message)
    };
    assert_eq!(
        only_problem("[outbox]\nkeep = 1\nmax_messages = 2\n", &[]),
        "outbox.max_messages: is set under both of its names, \"keep\" and \"max_messages\"; use only one"
    );
    assert_eq!(
        only_problem("doors.smtp.enabled = false\nintegrations.apprise.class = 'receipt'\n", &[]),
        "integrations: is set under both of its names, \"doors\" and \"integrations\"; use only one"
    );
    assert_eq!(
        only_problem("", &[("BELFRY__CODES__TRIES", "1"), ("BELFRY__CODES__MAX_ATTEMPTS", "2")]),
        "codes.max_attempts: is set under both of its names, \"max_attempts\" in BELFRY__CODES__MAX_ATTEMPTS and \
         \"tries\"; use only one"
    );
}

#[test]
fn an_invalid_value_is_reported_under_the_current_name_with_its_origin() {
    let errors = Config::load(&sources_with_env(&[("BELFRY__OUTBOX__KEEP", "0")])).map(drop).unwrap_err();
    assert_eq!(errors.problems[0].to_string(), "outbox.max_messages: must be at least 1 (BELFRY__OUTBOX__KEEP)");
}

#[test]
fn names_that_users_choose_are_not_translated() {
    for key in ["classes.window.expiry", "providers.pace.url", "caps.then.window", "providers.p.headers.keep"] {
        assert_eq!((current_key(key), legacy_key(key)), (key.to_owned(), key.to_owned()));
    }
}
