use belfry_domain::preferences::ChannelToggles;

use super::*;

/// Removes the settings that refer to files from the example configuration, since those files do not exist in tests.
pub fn without_file_settings(mut tree: toml::Table) -> toml::Table {
    let main_provider = tree["providers"]["main"].as_table_mut().unwrap();
    for key in ["rate_limit", "password_file", "ca_file", "oauth2", "dkim", "idempotency", "receipts"] {
        assert!(main_provider.remove(key).is_some(), "{key}");
    }
    let redis = tree["store"]["redis"].as_table_mut().unwrap();
    for key in ["user", "password_file", "ca_file", "pinned_certificates"] {
        assert!(redis.remove(key).is_some(), "{key}");
    }
    assert!(tree["links"].as_table_mut().unwrap().remove("keys_file").is_some());
    assert!(tree.remove("oidc").is_some());
    tree
}

const KEY: &str = "0123456789-abcdef-0123456789-abcdef";

#[test]
fn link_keys_are_read_one_per_line() {
    let dir = ConfigDir::new();
    let load = |text: &str| {
        let file = dir.write_file("links", text);
        dir.load(&format!("[links]\nkeys_file = \"{}\"\n", file.display()))
    };
    let config = load(&format!("{KEY}\n{KEY}x\n")).unwrap();
    assert_eq!(config.links.keys.as_ref().unwrap().expose_secret(), format!("{KEY}\n{KEY}x"));
    assert_eq!(config.links.sealing_keys().len(), 2);
    assert!(!format!("{:?}", config.effective_settings()).contains(KEY));
    let nine_keys = format!("{KEY}\n").repeat(9);
    for invalid_keys in ["short", &format!("{KEY}\n\n{KEY}"), &format!("{KEY} x"), &format!("{KEY}ä"), &nine_keys] {
        let errors = load(invalid_keys).map(|_| ()).unwrap_err().to_string();
        assert!(errors.contains("links.keys_file: must contain 1 to 8 lines of 32 to 256"), "{errors}");
        assert!(!errors.contains(KEY), "{errors}");
    }
}

#[test]
fn invalid_unsubscribe_defaults_and_titles_are_rejected() {
    let load_error = |text: &str| ConfigDir::new().load(text).map(|_| ()).unwrap_err().to_string();
    let unsubscribe_error = load_error("[classes.code]\nunsubscribe = true\n");
    assert!(
        unsubscribe_error.contains("classes.code.unsubscribe: must be false for a required class"),
        "{unsubscribe_error}"
    );
    let defaults_error = load_error("[classes.code]\ndefaults = { sms = false }\n");
    assert!(defaults_error.contains("classes.code.defaults: must not turn off a required class"), "{defaults_error}");
    let locale_error = load_error("[classes.digest]\ntitles = { \"d!\" = \"x\" }\n");
    assert!(locale_error.contains("classes.digest.titles.d!: must be a language tag"), "{locale_error}");
    let blank_title_error = load_error("[classes.digest]\ntitles = { de = \"\" }\n");
    assert!(blank_title_error.contains("classes.digest.titles.de: must be a language tag"), "{blank_title_error}");
}

#[test]
fn default_preferences_support_every_channel() {
    let all_channels =
        |value: &str| ChannelKind::ALL.iter().map(|channel| format!("{channel} = {value}, ")).collect::<String>();
    let text = format!("[classes.digest]\ndefaults = {{ {}all = true }}\n", all_channels("false"));
    let config = ConfigDir::new().load(&text).unwrap();
    let defaults = &config.policy_parts().rules["digest"].defaults;
    assert!(ChannelKind::ALL.iter().all(|channel| defaults.get(*channel) == Some(false)) && defaults.all == Some(true));
    assert_eq!(config.policy_parts().rules["marketing"].defaults, ChannelToggles::default());
}

#[test]
fn unusable_public_url_warns_only_when_email_is_really_sent() {
    let smtp_config = "[providers.main]\nkind = \"smtp\"\nurl = \"smtp://127.0.0.1:25\"\nfrom = \"a@b.example\"\n\
                [channels.email]\nproviders = [\"main\"]\n";
    let warnings = |text: &str| {
        let warnings = ConfigDir::new().load(text).unwrap().warnings();
        warnings.into_iter().map(|warning| (warning.key, warning.message, warning.is_serious)).collect::<Vec<_>>()
    };
    let [(key, message, true)] = &warnings(smtp_config)[..] else { panic!("{:?}", warnings(smtp_config)) };
    assert_eq!(key, "http.public_url");
    assert!(message.starts_with("is not set, so emails of digest, marketing are refused"), "{message}");
    let plain_http = format!("[http]\npublic_url = \"http://notify.example.com\"\n{smtp_config}");
    assert!(
        warnings(&plain_http)[0].1.starts_with("is not https: emails of digest, marketing have"),
        "{:?}",
        warnings(&plain_http)
    );
    let no_unsubscribe = "[classes.digest]\nunsubscribe = false\n[classes.marketing]\nunsubscribe = false\n";
    let outbox_only = "[providers.main]\nkind = \"outbox\"\n[channels.email]\nproviders = [\"main\"]\n";
    for config_text in [
        "",
        outbox_only,
        &format!("[http]\npublic_url = \"https://b.example\"\n{smtp_config}"),
        &format!("{no_unsubscribe}{smtp_config}"),
    ] {
        assert_eq!(warnings(config_text), [], "{config_text}");
    }
}

#[test]
fn duplicate_class_titles_warn_per_language() {
    let text = "[classes.news]\nguarantee = \"at_most_once\"\ntitles = { en = \"News and offers\", de = \"Neues\" }\n";
    let [ConfigWarning { key, message, is_serious: false }] = &ConfigDir::new().load(text).unwrap().warnings()[..]
    else {
        panic!()
    };
    assert_eq!(key, "classes.news.titles.en");
    assert_eq!(
        message,
        "is the same as the title of marketing: recipients see the class names marketing and news next to it"
    );
}

#[test]
fn built_in_classes_have_a_title_in_every_page_language() {
    let config = Config::load(&ConfigSources::default()).unwrap();
    for (name, class) in &config.classes {
        let languages: Vec<&str> = class.titles.keys().map(String::as_str).collect();
        assert_eq!(languages, ["de", "en", "es", "fr", "nl", "sv"], "{name}");
    }
}
