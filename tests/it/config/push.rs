//! Tests errors for invalid push providers: each names the invalid key and what is expected.

use secrecy::ExposeSecret as _;

use super::{Config, ConfigDir, ConfigSources};

const APNS_BASE_CONFIG: &str = "kind = \"apns\"\nteam_id = \"TEAM000001\"\nkey_id = \"KEY0000001\"\n";
const APNS_WITH_CERTIFICATE: &str = "kind = \"apns\"\ntopic = \"a.b\"\nkey_file = {key}\n";
const FCM_BASE_CONFIG: &str = "kind = \"fcm\"\n";
const WEB_PUSH_BASE_CONFIG: &str = "kind = \"web_push\"\nvapid_key_file = {key}\n";

/// A provider's base settings, its additional lines, and the single expected problem. `{key}`, `{odd}` and `{binary}`
/// stand for the paths of a valid private key, a text file that is neither PEM nor JSON, and a binary file.
const INVALID_PROVIDERS: &[(&str, &str, &str)] = &[
    (
        APNS_BASE_CONFIG,
        "key_file = {key}",
        "p: missing key \"topic\": the app's bundle id, such as \"com.example.shop\"",
    ),
    (
        APNS_BASE_CONFIG,
        "topic = \"a.b\"\nkey_file = {odd}",
        "p.key_file: contains no private key; expected a PEM private key",
    ),
    (
        APNS_BASE_CONFIG,
        "topic = \"a.b\"\nkey_file = {key}\nca = \"odd\"",
        "p.ca: contains no certificate; expected PEM",
    ),
    (
        APNS_BASE_CONFIG,
        "topic = \"a.b\"\nkey_file = {key}\nca_file = {odd}",
        "p.ca_file: contains no certificate; expected PEM",
    ),
    (APNS_WITH_CERTIFICATE, "certificate = \"odd\"", "p.certificate: contains no certificate; expected PEM"),
    (APNS_WITH_CERTIFICATE, "certificate_file = {odd}", "p.certificate_file: contains no certificate; expected PEM"),
    (
        APNS_WITH_CERTIFICATE,
        "certificate_file = {binary}",
        "binary cannot be read: it is not UTF-8 text; keys and certificates must be PEM",
    ),
    (FCM_BASE_CONFIG, "", "p.service_account_file: is missing; expected the JSON key of a service account"),
    (
        FCM_BASE_CONFIG,
        "service_account_file = {odd}",
        "p.service_account_file: is not JSON in the expected format (line 1); expected",
    ),
    (
        WEB_PUSH_BASE_CONFIG,
        "",
        "p: missing key \"subject\": a contact address for push services, such as \"mailto:ops@example.com\"",
    ),
    (
        WEB_PUSH_BASE_CONFIG,
        "subject = \"a@b.example\"",
        "p.subject: must be a contact for push services, such as \"mailto:",
    ),
    (
        WEB_PUSH_BASE_CONFIG,
        "subject = \"mailto:a@b.example\"\nca_file = {odd}",
        "p.ca_file: contains no certificate; expected PEM",
    ),
];

#[test]
fn invalid_settings_are_reported_under_their_key() {
    let dir = ConfigDir::new();
    let key = belfry_providers::web_push::vapid::generate();
    let files = [
        ("{key}", dir.write_file("key.pem", key.pem.expose_secret())),
        ("{odd}", dir.write_file("odd", "neither PEM nor JSON")),
        ("{binary}", dir.write_file("binary", "")),
    ];
    std::fs::write(&files[2].1, b"\x30\x82\xff").unwrap();
    for (base_config, extra_lines, expected) in INVALID_PROVIDERS {
        let substitute_path = |text: String, (placeholder, path): &(&str, std::path::PathBuf)| {
            text.replace(placeholder, &format!("{path:?}"))
        };
        let text = files.iter().fold(format!("[providers.p]\n{base_config}{extra_lines}\n"), substitute_path);
        let errors = dir.load(&text).map(|_| ()).expect_err(&text);
        assert!(errors.to_string().contains(expected), "{text}\ngave\n{errors}\nwithout\n{expected}");
        assert_eq!(errors.problems.len(), 1, "{errors}");
    }
}

#[test]
fn value_set_twice_is_rejected_and_files_are_still_validated() {
    let dir = ConfigDir::new();
    let invalid_pem = dir.write_file("odd", "no PEM");
    let text = format!(
        "[providers.p]\n{APNS_BASE_CONFIG}topic = \"a.b\"\nkey_file = {invalid_pem:?}\nca_file = {invalid_pem:?}\nca = \"x\"\n"
    );
    let errors = dir.load(&text).map(|_| ()).unwrap_err().to_string();
    assert!(errors.contains("providers.p.ca: is set twice, by") && errors.contains("by ca_file"), "{errors}");
    assert!(errors.contains("providers.p.key_file: contains no private key"), "{errors}");
}

#[test]
fn invalid_secret_from_environment_is_reported_under_its_own_key() {
    let dir = ConfigDir::new();
    let file = Some(dir.write_file("belfry.toml", &format!("[providers.p]\n{APNS_BASE_CONFIG}topic = \"a.b\"\n")));
    let env = [("BELFRY__PROVIDERS__P__KEY".to_owned(), "hunter2".to_owned())].into();
    let errors = Config::load(&ConfigSources { file, env }).map(|_| ()).unwrap_err().to_string();
    assert!(errors.contains("providers.p.key: contains no private key; expected"), "{errors}");
    assert!(errors.contains("(BELFRY__PROVIDERS__P__KEY)") && !errors.contains("hunter2"), "{errors}");
}

#[test]
fn certificates_may_be_given_inline() {
    let dir = ConfigDir::new();
    let certified_key = rcgen::generate_simple_self_signed(["client.test".to_owned()]).unwrap();
    let key = dir.write_file("key.pem", &certified_key.signing_key.serialize_pem());
    let certificate = certified_key.cert.pem();
    let config = dir
        .load(&format!(
            "[providers.p]\nkind = \"apns\"\ntopic = \"a.b\"\nkey_file = {key:?}\n\
             certificate = {certificate:?}\nca = {certificate:?}\n"
        ))
        .unwrap();
    let effective_settings = config.effective_settings();
    for key in ["providers.p.certificate", "providers.p.ca"] {
        let setting = effective_settings.iter().find(|setting| setting.key == key).unwrap();
        let is_from_file = setting.origin.to_string().ends_with("belfry.toml");
        assert_eq!((setting.value.to_string().as_str(), is_from_file), ("(set)", true), "{key}");
    }
}
