//! Web push settings, loaded and validated once at startup. Each error names its configuration key.

use std::time::Duration;

use belfry_provider_kit::https::{AddressPolicy, HttpsClient, HttpsSettings};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, SettingKeys, config_error};
use secrecy::ExposeSecret as _;

use super::config::WebPushConfig;
use super::vapid::VapidKey;

const VAPID_KEY_SETTING: SettingKeys = SettingKeys { inline_key: "vapid_key", file_key: "vapid_key_file" };
/// Maximum push services in the connection pool. Far more than there are browser vendors, since a subscription can name
/// any host.
const MAX_SERVICES: usize = 64;
/// Maximum response body size. The known services' longest error is under 300 bytes.
const MAX_RESPONSE_BYTES: usize = 4096;
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

/// Returns every configuration error: limits set to zero, and invalid key, subject or client settings.
pub(super) fn config_errors(config: &WebPushConfig) -> Vec<ConfigError> {
    let mut errors = config.https_limits().zero_value_errors();
    errors.extend(load_vapid_key(config).err());
    errors.extend(validate_subject(config).err());
    errors.extend(build_client(config).err());
    errors
}

pub(super) fn load_vapid_key(config: &WebPushConfig) -> Result<VapidKey, ConfigError> {
    let text = config.vapid_key.as_ref().map(|secret| secret.expose_secret());
    let Some(setting) = VAPID_KEY_SETTING.resolve(text, config.vapid_key_file.as_deref())? else {
        return Err(config_error(
            VAPID_KEY_SETTING.file_key,
            "is missing; create a key once with `belfry vapid generate` and never replace it",
        ));
    };
    VapidKey::from_pem(setting.text()).map_err(|problem| {
        if is_npm_web_push_key(setting.text()) {
            return setting
                .to_error("is a key in the format of npm's web-push; convert it to PEM with `belfry vapid import`");
        }
        setting.to_error(problem)
    })
}

/// Whether the text is a key from npm's `web-push`: its JSON, or the bare private key (32 bytes in base64url).
fn is_npm_web_push_key(text: &str) -> bool {
    let text = text.trim().trim_end_matches('=');
    let is_base64url = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    text.starts_with('{') && text.contains("\"privateKey\"") || text.len() == 43 && text.bytes().all(is_base64url)
}

/// Validates the VAPID subject. RFC 8292 2.1 allows any contact, but Apple returns 403 for an unreachable one such as
/// `mailto:admin@localhost`. Other services accept it, so the mistake would otherwise be noticed late.
pub(super) fn validate_subject(config: &WebPushConfig) -> Result<&str, ConfigError> {
    let contact = config.subject.as_str();
    let is_printable = contact.bytes().all(|byte| byte.is_ascii_graphic());
    let host = if let Some(address) = contact.strip_prefix("mailto:") {
        address.rsplit_once('@').filter(|(local_part, _)| !local_part.is_empty()).map(|(_, host)| host)
    } else {
        contact.strip_prefix("https://").map(|rest| rest.split(['/', '?', '#', ':']).next().unwrap_or(rest))
    };
    match host {
        Some(host) if is_printable && is_public_host_name(host) => Ok(contact),
        _ => Err(config_error(
            "subject",
            "must be a contact for push services, such as \"mailto:ops@example.com\" or \
             \"https://example.com/contact\", with a publicly reachable host name",
        )),
    }
}

fn is_public_host_name(host: &str) -> bool {
    let has_valid_labels = host
        .split('.')
        .all(|label| !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'));
    has_valid_labels && host.contains('.') && !host.ends_with(".localhost") && !host.ends_with(".local")
}

pub(super) fn build_client(config: &WebPushConfig) -> Result<HttpsClient, ConfigError> {
    HttpsClient::new(HttpsSettings {
        address_policy: if config.allow_internal { AddressPolicy::Any } else { AddressPolicy::PublicOnly },
        max_origins: MAX_SERVICES,
        max_body_bytes: MAX_RESPONSE_BYTES,
        idle_timeout: IDLE_TIMEOUT,
        ..HttpsSettings::new(
            config.https_limits(),
            CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref())?,
        )
    })
}

#[cfg(test)]
mod tests {
    use secrecy::SecretString;

    use super::super::vapid::generate;
    use super::*;
    use belfry_core::text::duration::ConfigDuration;
    use belfry_provider_kit::https;

    fn config_with_subject(subject: &str) -> WebPushConfig {
        WebPushConfig {
            app: None,
            vapid_key_file: None,
            vapid_key: Some(generate().pem),
            subject: subject.to_owned(),
            ca_file: None,
            ca: None,
            allow_internal: false,
            connections: 2,
            streams: 50,
            timeouts: https::HttpsTimeouts::default(),
        }
    }

    fn valid_config() -> WebPushConfig {
        config_with_subject("mailto:push@example.com")
    }

    fn error_keys(config: &WebPushConfig) -> Vec<&'static str> {
        config_errors(config).into_iter().map(|error| error.key).collect()
    }

    #[test]
    fn parses_toml_with_defaults() {
        let text = "vapid_key_file = \"vapid.pem\"\nsubject = \"mailto:push@example.com\"\n";
        let parsed: WebPushConfig = toml::from_str(text).unwrap();
        assert_eq!((parsed.connections, parsed.streams, parsed.allow_internal), (2, 50, false));
        let timeouts = [parsed.timeouts.connect, parsed.timeouts.response, parsed.timeouts.body];
        assert_eq!(
            timeouts,
            [ConfigDuration::from_secs(10), ConfigDuration::from_secs(30), ConfigDuration::from_secs(5)]
        );
        assert!(toml::from_str::<WebPushConfig>(&format!("{text}urgency = \"high\"\n")).is_err());
        assert!(toml::from_str::<WebPushConfig>("vapid_key_file = \"vapid.pem\"\n").is_err(), "no subject");
        let serialized = toml::to_string(&valid_config()).unwrap();
        assert!(!serialized.contains("vapid_key"), "{serialized}");
    }

    #[test]
    fn errors_name_their_config_key() {
        assert_eq!(error_keys(&valid_config()), [""; 0]);
        assert_eq!(error_keys(&WebPushConfig { vapid_key: None, ..valid_config() }), ["vapid_key_file"]);
        assert_eq!(error_keys(&WebPushConfig { vapid_key: Some("x".into()), ..valid_config() }), ["vapid_key"]);
        let missing_file_config =
            WebPushConfig { vapid_key: None, vapid_key_file: Some("/nonexistent".into()), ..valid_config() };
        assert_eq!(error_keys(&missing_file_config), ["vapid_key_file"]);
        assert_eq!(error_keys(&WebPushConfig { ca_file: Some("/nonexistent".into()), ..valid_config() }), ["ca_file"]);
        assert_eq!(error_keys(&WebPushConfig { ca: Some("no certificate".into()), ..valid_config() }), ["ca"]);
        assert_eq!(error_keys(&WebPushConfig { connections: 0, ..valid_config() }), ["connections"]);
        assert_eq!(error_keys(&WebPushConfig { streams: 0, ..valid_config() }), ["streams"]);
        let timeouts = https::HttpsTimeouts { body: ConfigDuration::from_secs(0), ..https::HttpsTimeouts::default() };
        assert_eq!(error_keys(&WebPushConfig { timeouts, ..valid_config() }), ["timeouts.body"]);
        let invalid_config = WebPushConfig { subject: String::new(), vapid_key: None, ..valid_config() };
        assert_eq!(error_keys(&invalid_config), ["vapid_key_file", "subject"]);
    }

    #[test]
    fn errors_do_not_leak_the_key() {
        let pem = generate().pem;
        let corrupt_pem = pem.expose_secret().replace("PRIVATE", "PUBLIC");
        let errors =
            config_errors(&WebPushConfig { vapid_key: Some(SecretString::from(corrupt_pem)), ..valid_config() });
        let key_material = pem.expose_secret().lines().nth(1).unwrap().to_owned();
        assert_eq!(errors.len(), 1);
        assert!(!format!("{errors:?} {:?}", valid_config()).contains(&key_material[..16]));
    }

    #[test]
    fn an_invalid_vapid_key_error_suggests_the_fix() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("vapid.pem");
        let npm_json_key = r#"{"publicKey":"BPub","privateKey":"secret"}"#;
        let npm_bare_key = "q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94";
        let rsa_key = "-----BEGIN RSA PRIVATE KEY-----\nc2VjcmV0\n-----END RSA PRIVATE KEY-----\n";
        let p384_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap().serialize_pem();
        for (text, hint) in [
            (npm_json_key, "convert it to PEM with `belfry vapid import`"),
            (npm_bare_key, "convert it to PEM with `belfry vapid import`"),
            (rsa_key, "openssl pkey"),
            (&p384_key, "wrong type of key; expected a P-256 key"),
            ("", "expected a PEM private key"),
        ] {
            std::fs::write(&path, text).unwrap();
            let inline_config = WebPushConfig { vapid_key: Some(text.into()), ..valid_config() };
            let file_config = WebPushConfig { vapid_key: None, vapid_key_file: Some(path.clone()), ..valid_config() };
            let loaded_file_config = WebPushConfig { vapid_key_file: Some(path.clone()), ..inline_config.clone() };
            for (config, key) in
                [(inline_config, "vapid_key"), (file_config, "vapid_key_file"), (loaded_file_config, "vapid_key_file")]
            {
                let errors = config_errors(&config);
                assert_eq!(errors.iter().map(|error| error.key).collect::<Vec<_>>(), [key], "{text}");
                assert!(errors[0].problem.contains(hint) && !errors[0].problem.contains("secret"), "{errors:?}");
            }
        }
    }

    #[test]
    fn validates_subjects() {
        for valid_subject in ["mailto:push@example.com", "https://shop.example/contact", "https://shop.example:8443"] {
            assert_eq!(validate_subject(&config_with_subject(valid_subject)).ok(), Some(valid_subject));
        }
        for invalid_subject in [
            "",
            "push@example.com",
            "mailto:",
            "mailto:@example.com",
            "mailto:push@localhost",
            "mailto:push@shop.localhost",
            "mailto:pu sh@example.com",
            "mailto:push@example.com\n",
            "mailto:push@exämple.com",
            "http://shop.example",
            "https://",
            "https://localhost/contact",
            "https://.example",
        ] {
            assert_eq!(
                validate_subject(&config_with_subject(invalid_subject)).map_err(|error| error.key),
                Err("subject"),
                "{invalid_subject}"
            );
        }
    }
}
