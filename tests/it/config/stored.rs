//! Validation of stored settings, and how they combine with the file.

use std::collections::BTreeSet;

use belfry::config::stored::forms;
use belfry::config::{Config, ConfigSources, DEFAULTS, PROVIDER_KINDS, reference};
use belfry_admin::settings::StoredSettings;
use belfry_api::settings_host::views::FieldType;
use belfry_api::settings_host::{ChangeError, EntryKey};
use belfry_core::policy::held::HeldMessages;
use belfry_domain::ChannelKind;
use serde_json::{Value, json};

struct Installation {
    file_config: Config,
    settings: StoredSettings,
}

impl Installation {
    fn new(file: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("belfry.toml");
        std::fs::write(&path, file).unwrap();
        let file_config = Config::load(&ConfigSources { file: Some(path), ..ConfigSources::default() }).unwrap();
        Self { file_config, settings: StoredSettings::default() }
    }

    /// Stores the values, or deletes the entry for `null`. The error has a line for each problem.
    fn change(&mut self, key: &str, values: &Value) -> Result<(), String> {
        let (section, name) = key.split_once('.').unwrap();
        let key = EntryKey::parse(section, name).unwrap();
        match self.file_config.change_stored(&self.settings, &key, values.as_object().cloned(), &|_| Ok(())) {
            Ok(settings) => self.settings = settings,
            Err(ChangeError::Conflict(detail)) => return Err(detail),
            Err(ChangeError::Invalid(problems)) => {
                return Err(problems
                    .iter()
                    .map(|problem| format!("{} {}\n", problem.pointer, problem.detail))
                    .collect());
            }
        }
        Ok(())
    }

    fn config(&self) -> Config {
        self.file_config.with_stored(&self.settings, &|_| Ok(()))
    }
}

fn with(mut values: Value, changes: &Value) -> Value {
    values.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    values
}

fn sendgrid(changes: &Value) -> Value {
    with(json!({"kind": "sendgrid", "from": "shop@example.com"}), changes)
}

#[test]
fn advice_names_the_key_that_can_be_stored() {
    let values = json!({"kind": "smtp", "url": "smtp://ann@localhost", "from": "shop@example.com"});
    let error = Installation::new("").change("providers.a", &values).unwrap_err();
    assert_eq!(error, "/url includes a user name but no password is set; set password\n");
    let error = Installation::new("").change("channels.email", &json!({"providers": ["my_file"]})).unwrap_err();
    assert!(error.contains("\"my_file\""), "{error}");
}

#[test]
fn a_problem_names_its_field() {
    let key = json!({"api_key": "secret"});
    for (entry, values, expected) in [
        ("providers.a", json!({}), "/kind is required: expected one of smtp"),
        ("providers.a", json!({"kind": "smtp", "url": "smtp://localhost"}), "/from is required"),
        ("providers.a", sendgrid(&json!({})), "/api_key "),
        ("providers.a", sendgrid(&json!({"api_kye": "x"})), "/api_kye unknown key; did you mean \"api_key\"?"),
        ("providers.a", with(sendgrid(&key), &json!({"topic": "x"})), "/topic unknown key"),
        ("providers.a", with(sendgrid(&key), &json!({"timeouts": {"body": "0s"}})), "/timeouts/body must be greater"),
        ("providers.a", sendgrid(&json!({"url": "https://a:b@example.com"})), "/url must not contain a password"),
        ("providers.a", sendgrid(&json!({"api_key_file": "/etc/passwd"})), "/api_key_file names a file"),
        (
            "providers.a",
            sendgrid(&json!({"receipts": {"imap": {"ca_file": "x"}}})),
            "/receipts/imap/ca_file names a file",
        ),
        ("providers.a", sendgrid(&json!({"receipts.secret": "x"})), "/receipts/secret has a dot"),
        (
            "providers.a",
            json!({"kind": "ses", "region": "eu-west-1", "from": "a@example.com"}),
            "/access_key_id is required",
        ),
        (
            "providers.a",
            json!({"kind": "webhook", "allow_networks": ["10.0.0.0/8"]}),
            "/allow_networks can be set only in",
        ),
        ("providers.a", json!({"kind": "smtp", "plaintext": true}), "/plaintext can be set only in"),
        ("providers.a", json!({"kind": "smtp", "host": "mail"}), "/host unknown key; it is part of url"),
        ("providers.a", json!({"kind": "web_push", "allow_internal": true}), "/allow_internal can be set only in"),
        ("providers.a", json!({"kind": "chat", "origins": {"slack": []}}), "/origins can be set only in"),
        ("channels.email", json!({"providers": ["a"]}), "/providers unknown provider \"a\""),
        ("environments.staging", json!({}), " is empty"),
        (
            "caps.daily",
            json!({"per": "prefix", "limit": 1, "window": "1d", "on_limit": "defer"}),
            "/digits is required: the prefix length",
        ),
        ("classes.news", json!({"priority": "low"}), "/guarantee is required"),
        ("classes.marketing", json!({"track": ["views"]}), "/track "),
        ("http.public_url", json!({"value": "example.com"}), "/value expected a URL"),
        ("http.public_url", json!({}), "/value expected a URL"),
        ("http.cors_origins", json!({"value": "https://app.example.com"}), "/value expected a list"),
    ] {
        let error = Installation::new("").change(entry, &values).unwrap_err();
        assert!(error.starts_with(expected), "{values}: {error}");
    }
}

#[test]
fn an_origin_that_no_browser_would_send_is_refused_with_the_reason() {
    let mut installation = Installation::new("");
    for (origin, reason) in [
        ("https://app.example.com/", "without a path; use https://app.example.com\n"),
        ("http://localhost:3000/inbox?tab=1", "without a path; use http://localhost:3000\n"),
        ("https://*.example.com", "has a wildcard"),
        ("*://app.example.com", "has a wildcard"),
        ("app.example.com", "must start with https://"),
        ("null", "must start with https://"),
        ("https://app.example.com:443", "default port, which browsers leave out; use https://app.example.com\n"),
        ("https://app.example.com:port", "optionally a port"),
        ("https://bücher.example", "Punycode"),
        ("https://ann:secret@app.example.com", "user name or password"),
    ] {
        let error = installation.change("http.cors_origins", &json!({"value": ["*", origin]})).unwrap_err();
        assert!(error.starts_with("/value ") && error.contains(reason) && !error.contains("secret"), "{error}");
    }
    let origins = ["*", "https://app.example.com", "http://localhost:3000", "http://[::1]", "capacitor://localhost"];
    installation.change("http.cors_origins", &json!({"value": origins})).unwrap();
    assert_eq!(installation.config().http.cors_origins, origins);
}

#[test]
fn the_files_origins_replace_the_stored_ones() {
    let mut installation = Installation::new("");
    let stored = json!({"value": ["https://stored.example.com"]});
    installation.change("http.cors_origins", &stored).unwrap();
    installation.file_config = Installation::new("http.cors_origins = ['https://file.example.com']").file_config;
    assert_eq!(installation.config().http.cors_origins, ["https://file.example.com"]);
    assert!(installation.change("http.cors_origins", &stored).unwrap_err().contains("read-only"));
}

#[test]
fn a_credential_is_kept_until_it_could_reach_someone_else() {
    let mut installation = Installation::new("");
    installation.change("providers.a", &sendgrid(&json!({"api_key": " secret\r\n"}))).unwrap();
    installation.change("providers.a", &sendgrid(&json!({"connections": 2}))).unwrap();
    assert_eq!(installation.settings.values("providers.a").unwrap()["api_key"], "secret");
    for change in [
        json!({"url": "https://other.example"}),
        json!({"region": "eu"}),
        json!({"ca": "x"}),
        json!({"kind": "resend"}),
        json!({"receipts": {"imap": {"url": "imaps://a@other.example"}}}),
    ] {
        let error = installation.change("providers.a", &sendgrid(&change)).unwrap_err();
        assert!(error.starts_with("/api_key must be given again"), "{change}: {error}");
    }
    installation.change("providers.a", &sendgrid(&json!({"region": "eu", "api_key": "secret"}))).unwrap();
}

#[test]
fn sending_back_what_was_read_changes_nothing() {
    let mut installation = Installation::new("");
    let postmark =
        json!({"kind": "postmark", "api_key": "secret", "receipts": {"secret": "user:a-long-enough-password"}});
    installation.change("providers.a", &sendgrid(&postmark)).unwrap();
    let before = installation.settings.clone();
    let view = installation.config().describe_settings(&before).into_iter().find(|view| view.name == "a").unwrap();
    installation.change("providers.a", &view.stored.into()).unwrap();
    assert!(installation.settings == before);
}

#[test]
fn the_file_wins_by_key_and_for_a_provider_as_a_whole() {
    let file = "[providers.a]\nkind = 'outbox'\n[classes.marketing]\nexpiry = '1d'\n";
    let mut installation = Installation::new(file);
    assert!(
        installation.change("providers.a", &json!({"kind": "outbox"})).unwrap_err().contains("belfry.toml sets it")
    );
    assert!(installation.change("providers.a", &Value::Null).unwrap_err().contains("read-only"));
    assert!(
        installation
            .change("classes.marketing", &json!({"expiry": "2d"}))
            .unwrap_err()
            .starts_with("/expiry is read-only")
    );
    installation.change("classes.marketing", &json!({"priority": "normal"})).unwrap();
    installation.change("providers.b", &sendgrid(&json!({"api_key": "secret"}))).unwrap();

    installation.file_config = Installation::new(&format!("{file}[providers.b]\nkind = 'outbox'\n")).file_config;
    let config = installation.config();
    assert!(config.providers["b"].is_outbox());
    assert!(
        config
            .warnings()
            .iter()
            .any(|warning| warning.key == "providers.b" && warning.message.contains("overrides it"))
    );
    let views = config.describe_settings(&installation.settings);
    let marketing = views.iter().find(|view| view.name == "marketing").unwrap();
    assert_eq!((&marketing.values["expiry"], &marketing.values["priority"]), (&json!("1d"), &json!("normal")));
    assert_eq!(Vec::from_iter(marketing.read_only_keys.keys()), ["expiry"]);
}

#[test]
fn a_cap_is_stored_before_its_class_and_deleted_after_it() {
    let mut installation = Installation::new("");
    let cap = json!({"per": "recipient", "limit": 1, "window": "1d", "on_limit": "defer"});
    installation.change("caps.daily", &cap).unwrap();
    assert!(installation.config().warnings().iter().any(|warning| warning.key == "caps.daily"));
    installation.change("classes.marketing", &json!({"caps": ["daily"]})).unwrap();
    assert_eq!(installation.config().policy_parts().caps["marketing"][0].limit, 1);
    assert!(installation.change("caps.daily", &Value::Null).unwrap_err().starts_with("caps.daily is in use"));
}

#[test]
fn a_bad_entry_holds_its_own_messages_and_leaves_the_others_in_effect() {
    let names = |name: &str| BTreeSet::from([name.to_owned()]);
    let none = HeldMessages::default;
    for (entry, expected) in [
        ("providers.a", HeldMessages { providers: names("a"), ..none() }),
        ("channels.email", HeldMessages { channels: [ChannelKind::Email].into(), ..none() }),
        ("caps.daily", HeldMessages { classes: names("marketing"), ..none() }),
        ("classes.code", HeldMessages { classes: names("code"), ..none() }),
        ("environments.staging", HeldMessages { environments: names("staging"), ..none() }),
        ("senders.acme", HeldMessages { channels: [ChannelKind::Email, ChannelKind::Sms].into(), ..none() }),
        ("http.cors_origins", none()),
        ("newer.section", HeldMessages { all: true, ..none() }),
    ] {
        let mut installation = Installation::new("");
        installation.change("providers.a", &sendgrid(&json!({"api_key": "secret"}))).unwrap();
        installation
            .change("caps.daily", &json!({"per": "scope", "limit": 1, "window": "1d", "on_limit": "defer"}))
            .unwrap();
        installation.change("classes.marketing", &json!({"caps": ["daily"]})).unwrap();
        installation.change("environments.preview", &json!({"outbox": true})).unwrap();
        installation.settings.set(entry, json!({"newer_key": 1}).as_object().cloned());
        let config = installation.config();
        assert_eq!(config.stored.held, expected, "{entry}");
        assert!(config.environments.contains_key("preview"));
        installation.change("environments.preview", &Value::Null).unwrap();
    }
}

/// A new key of a provider must be added to the allowlist, or here.
#[test]
fn the_forms_have_every_documented_key_but_those_for_the_file_only() {
    let forms = forms(PROVIDER_KINDS);
    assert_eq!(forms.len(), PROVIDER_KINDS.len() + 6);
    let mut missing_keys = BTreeSet::new();
    for section in reference::parse(DEFAULTS) {
        let Some(name) = section.name.strip_prefix("providers.") else { continue };
        let prefix = name.split_once('.').map(|(_, table)| format!("{table}.")).unwrap_or_default();
        let keys = section.keys.iter().map(|key| format!("{prefix}{}", key.name.trim_end_matches("_file")));
        let is_in_a_form = |key: &String| {
            forms
                .iter()
                .flat_map(|form| &form.fields)
                .any(|field| field.key == *key || field.key.starts_with(&format!("{key}.")))
        };
        missing_keys.extend(keys.filter(|key| key != "kind" && !is_in_a_form(key)));
    }
    let expected = "allow_http allow_internal allow_networks dkim.domain dkim.key dkim.selector plaintext profile receipts.sns_url";
    assert_eq!(Vec::from_iter(missing_keys).join(" "), expected);

    let resend = forms.iter().find(|form| form.kind.as_deref() == Some("resend")).unwrap();
    let required = resend.fields.iter().filter(|field| field.required && !field.key.contains('.'));
    let required = Vec::from_iter(required.map(|field| (field.key.as_str(), field.field_type)));
    assert_eq!(required, [("api_key", FieldType::Secret), ("from", FieldType::Text)]);
    let classes = forms.iter().find(|form| form.section == "classes").unwrap();
    assert!(classes.fields.iter().any(|field| field.key == "track" && field.description.contains("clicks")));
    for field in forms.iter().flat_map(|form| &form.fields) {
        assert!(!field.description.contains("_file"), "{} names a key that a form does not have", field.key);
    }
}

#[test]
fn an_unchosen_smtp_class_and_content_that_outlasts_its_record_are_reported() {
    let warned_keys = |installation: &Installation| {
        Vec::from_iter(installation.config().warnings().into_iter().map(|warning| warning.key)).join(" ")
    };
    for (file, expected) in [
        ("", ""),
        (DEFAULTS, ""),
        ("integrations.smtp.enabled = true", "integrations.smtp.class"),
        ("integrations.smtp = { enabled = true, class = 'transactional' }", ""),
        ("classes.receipt.content_retention = '16d'", "classes.receipt.content_retention"),
        ("classes.receipt.content_retention = '16d'\nretention.record = '16d'", ""),
        ("retention.record = '1d'", ""),
    ] {
        assert_eq!(warned_keys(&Installation::new(file)), expected, "{file}");
    }
    let mut installation = Installation::new("");
    installation.change("classes.receipt", &json!({"content_retention": "90d"})).unwrap();
    assert_eq!(warned_keys(&installation), "classes.receipt.content_retention");
}
