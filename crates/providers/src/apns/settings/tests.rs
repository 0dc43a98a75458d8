use belfry_core::text::duration::ConfigDuration;
use secrecy::SecretString;

use super::*;
use crate::apns::config::{ApnsEnvironment, ApnsTimeouts};

fn generate_key(alg: &'static rcgen::SignatureAlgorithm) -> Option<SecretString> {
    Some(rcgen::KeyPair::generate_for(alg).unwrap().serialize_pem().into())
}

fn parse_config(value: serde_json::Value) -> ApnsConfig {
    serde_json::from_value(value).unwrap()
}

/// Returns a minimal valid configuration with its key loaded.
fn valid_config() -> ApnsConfig {
    let minimal = serde_json::json!({ "topic": "com.example.shop", "team_id": "TEAM000001", "key_id": "KEY0000001" });
    ApnsConfig { key: generate_key(&rcgen::PKCS_ECDSA_P256_SHA256), ..parse_config(minimal) }
}

fn invalid_config_keys(config: &ApnsConfig) -> Vec<&'static str> {
    ApnsSettings::config_errors(config).into_iter().map(|error| error.key).collect()
}

#[test]
fn environment_selects_the_url() {
    let url_and_target = |config: &ApnsConfig| {
        ApnsSettings::from_config(config).map(|settings| (settings.url, settings.display_target)).ok()
    };
    let expected_for_host = |host: &str| Some((format!("https://{host}"), host.to_owned()));
    assert_eq!(url_and_target(&valid_config()), expected_for_host("api.push.apple.com"));
    let sandbox = ApnsConfig { environment: ApnsEnvironment::Sandbox, ..valid_config() };
    assert_eq!(url_and_target(&sandbox), expected_for_host("api.sandbox.push.apple.com"));
    let gateway = ApnsConfig { url: Some("https://gateway.example.com:2197/".into()), ..valid_config() };
    assert_eq!(url_and_target(&gateway), expected_for_host("gateway.example.com:2197"));
}

#[test]
fn defaults_match_the_documentation() {
    let defaults = valid_config();
    assert_eq!((defaults.environment, defaults.connections, defaults.streams), (ApnsEnvironment::Production, 2, 100));
    let timeouts = [defaults.timeouts.connect, defaults.timeouts.response, defaults.timeouts.body];
    assert_eq!(timeouts, [10, 30, 5].map(ConfigDuration::from_secs));
    let durations = [defaults.keepalive, defaults.keepalive_timeout, defaults.idle];
    assert_eq!(durations, [60, 10, 1800].map(ConfigDuration::from_secs));
    assert!(serde_json::from_value::<ApnsConfig>(serde_json::json!({ "topic": "a", "teamid": "x" })).is_err());
}

#[test]
fn every_invalid_config_key_is_reported() {
    assert_eq!(invalid_config_keys(&valid_config()), [""; 0]);
    for topic in ["", "com..shop", ".shop", "com.shop.", "com.sh op", "com.é", &"a".repeat(156)] {
        assert_eq!(invalid_config_keys(&ApnsConfig { topic: topic.into(), ..valid_config() }), ["topic"], "{topic}");
    }
    for url in [
        "http://127.0.0.1",
        "api.push.apple.com",
        "https://u@x",
        "https://x/y",
        "https://x?y",
        "https://x:0",
        "https://x:65536",
    ] {
        assert_eq!(invalid_config_keys(&ApnsConfig { url: Some(url.into()), ..valid_config() }), ["url"], "{url}");
    }
    for id in ["", "TEAM00001", "TEAM0000012", "team000001", "TEAM-00001", "TEAM00000É"] {
        assert_eq!(
            invalid_config_keys(&ApnsConfig { team_id: Some(id.into()), ..valid_config() }),
            ["team_id"],
            "{id}"
        );
        assert_eq!(invalid_config_keys(&ApnsConfig { key_id: Some(id.into()), ..valid_config() }), ["key_id"], "{id}");
    }
    let zero = ConfigDuration::from_secs(0);
    let timeouts = ApnsTimeouts { connect: zero, response: zero, body: zero };
    let all_invalid_config = ApnsConfig {
        connections: 0,
        streams: 0,
        timeouts,
        keepalive: zero,
        keepalive_timeout: zero,
        idle: zero,
        ca: Some("x".into()),
        topic: "-.".into(),
        ..valid_config()
    };
    let reported_keys = invalid_config_keys(&all_invalid_config);
    let expected = [
        "connections",
        "streams",
        "timeouts.connect",
        "timeouts.response",
        "timeouts.body",
        "keepalive",
        "keepalive_timeout",
        "idle",
        "topic",
    ];
    assert_eq!(reported_keys, expected, "certificates are validated only after the other settings are valid");
    assert_eq!(invalid_config_keys(&ApnsConfig { ca: Some("x".into()), ..valid_config() }), ["ca"]);
}

#[test]
fn exactly_one_authentication_method_is_required() {
    let generated = rcgen::generate_simple_self_signed(["client.test".to_owned()]).unwrap();
    let certificate = Some(generated.cert.pem());
    let private_key: Option<SecretString> = Some(generated.signing_key.serialize_pem().into());
    let with_certificate = ApnsConfig { certificate, key: private_key, team_id: None, key_id: None, ..valid_config() };
    assert_eq!(invalid_config_keys(&with_certificate), [""; 0]);
    let with_both_methods = ApnsConfig {
        team_id: Some("TEAM000001".into()),
        key_id: Some("KEY0000001".into()),
        ..with_certificate.clone()
    };
    assert_eq!(invalid_config_keys(&with_both_methods), ["team_id", "key_id"]);
    assert_eq!(invalid_config_keys(&ApnsConfig { key: None, ..with_certificate.clone() }), ["key_file"]);
    assert_eq!(invalid_config_keys(&ApnsConfig { key: valid_config().key, ..with_certificate }), ["certificate"]);
    let no_credentials = ApnsConfig { team_id: None, key_id: None, key: None, ..valid_config() };
    assert_eq!(invalid_config_keys(&no_credentials), ["key_file", "team_id", "key_id"]);
    for invalid_key in [Some("".into()), Some("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n".into())]
    {
        assert_eq!(invalid_config_keys(&ApnsConfig { key: invalid_key, ..valid_config() }), ["key"]);
    }
    for alg in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
        assert_eq!(invalid_config_keys(&ApnsConfig { key: generate_key(alg), ..valid_config() }), ["key"]);
    }
}

#[test]
fn files_are_read_when_no_inline_value_is_set() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("key.p8");
    let with_key_file = ApnsConfig { key: None, key_file: Some(path.clone()), ..valid_config() };
    assert_eq!(invalid_config_keys(&with_key_file), ["key_file"]);
    std::fs::write(&path, valid_config().key.unwrap().expose_secret()).unwrap();
    assert_eq!(invalid_config_keys(&with_key_file), [""; 0]);
    let missing_path = Some(folder.path().join("missing"));
    assert_eq!(invalid_config_keys(&ApnsConfig { ca_file: missing_path.clone(), ..valid_config() }), ["ca_file"]);
    assert_eq!(
        invalid_config_keys(&ApnsConfig { certificate_file: missing_path, ..valid_config() }),
        ["certificate_file"]
    );
}

#[test]
fn private_key_never_appears_in_output() {
    let key = valid_config().key.unwrap().expose_secret().to_owned();
    let key_material = key.lines().nth(1).unwrap();
    let corrupt_key = key.replace("BEGIN PRIVATE", "BEGIN PUBLIC");
    let config = ApnsConfig { key: Some(corrupt_key.into()), ..valid_config() };
    let output =
        format!("{config:?} {:?} {}", ApnsSettings::config_errors(&config), serde_json::to_string(&config).unwrap());
    assert!(!output.contains(key_material) && !output.contains(&key_material[..16]));
}

/// Generates a certificate for `app` and its private key.
fn generate_certificate(app: &str) -> (String, SecretString) {
    let mut params = rcgen::CertificateParams::new(["client.test".to_owned()]).unwrap();
    let user_id = rcgen::DnType::CustomDnType(vec![0, 9, 2342, 19_200_300, 100, 1, 1]);
    params.distinguished_name.push(user_id, app);
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let key = rcgen::KeyPair::generate().unwrap();
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem().into())
}

fn certificate_config((certificate, key): (String, SecretString)) -> ApnsConfig {
    ApnsConfig { certificate: Some(certificate), key: Some(key), team_id: None, key_id: None, ..valid_config() }
}

/// Returns the key and message of the only configuration error.
fn only_error(config: &ApnsConfig) -> String {
    let errors = ApnsSettings::config_errors(config);
    assert_eq!(errors.len(), 1, "{errors:?}");
    errors[0].to_string()
}

#[test]
fn certificate_for_another_app_is_rejected_but_an_expired_one_is_not() {
    let matching_config = certificate_config(generate_certificate("com.example.shop"));
    let settings = ApnsSettings::from_config(&matching_config).map_err(|errors| format!("{errors:?}")).unwrap();
    assert!(matches!(settings.auth, ApnsAuth::Certificate(Some(UnixMs(1_577_836_800_000)))));
    let mismatched_config = ApnsConfig { topic: "com.example.other".into(), ..matching_config };
    let expected = "topic: does not match the app that certificate was issued for (\"com.example.shop\"); use that bundle ID, \
         or this app's certificate";
    assert_eq!(only_error(&mismatched_config), expected);
    let gateway_config = ApnsConfig { url: Some("https://gateway.example.com".into()), ..mismatched_config };
    assert_eq!(invalid_config_keys(&gateway_config), [""; 0], "a gateway decides which certificates it accepts");
}

#[test]
fn every_error_explains_the_fix() {
    let (certificate, private_key) = generate_certificate("com.example.shop");
    let with_certificate = |certificate: &str, key: SecretString| certificate_config((certificate.to_owned(), key));
    let pem_with_label = |label: &str| format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n");
    let with_signing_key = |key: &str| ApnsConfig { key: Some(key.into()), ..valid_config() };
    let p384_key = generate_key(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
    for (config, expected) in [
        (
            with_certificate(&certificate, generate_key(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()),
            "certificate: does not start with the certificate that matches the key in key;",
        ),
        (
            with_certificate(&certificate, pem_with_label("ENCRYPTED PRIVATE KEY").into()),
            "key: is encrypted, and passphrases are not supported; decrypt it with openssl pkey",
        ),
        (
            with_certificate(&certificate, pem_with_label("PRIVATE KEY").into()),
            "key: contains an unsupported key; expected RSA,",
        ),
        (
            with_certificate(private_key.expose_secret(), private_key.clone()),
            "certificate: contains no certificate; expected PEM, from BEGIN CERTIFICATE",
        ),
        (
            with_certificate(&pem_with_label("CERTIFICATE"), private_key.clone()),
            "certificate: contains a certificate that cannot be parsed; expected an X.509",
        ),
        (
            with_certificate(&certificate[..200], private_key.clone()),
            "certificate: contains corrupt or truncated PEM; expected PEM",
        ),
        (
            ApnsConfig { team_id: Some("TEAM000001".into()), ..with_certificate(&certificate, private_key) },
            "team_id: applies only to a signing key (.p8); remove either it or certificate",
        ),
        (
            with_signing_key(p384_key.expose_secret()),
            "key: contains the wrong type of key; expected a P-256 key that includes its public key (Apple's AuthKey",
        ),
        (with_signing_key(&pem_with_label("ENCRYPTED PRIVATE KEY")), "key: is encrypted"),
        (with_signing_key(&certificate), "key: contains a certificate without its key"),
        (ApnsConfig { key: None, ..valid_config() }, "key_file: is missing: the signing key downloaded from Apple"),
        (ApnsConfig { team_id: None, ..valid_config() }, "team_id: is missing: ten upper-case letters and digits"),
        (
            ApnsConfig { key_id: Some("x".into()), ..valid_config() },
            "key_id: must be ten upper-case letters and digits, as shown on Apple's",
        ),
        (ApnsConfig { topic: "shop!".into(), ..valid_config() }, "topic: must be the app's bundle id, such as"),
        (
            ApnsConfig { topic: "TEAM000001.com.example.shop".into(), ..valid_config() },
            "topic: starts with the team ID; use only the bundle ID",
        ),
        (ApnsConfig { url: Some("http://x".into()), ..valid_config() }, "url: must begin with https://, such as"),
        (
            ApnsConfig { ca: Some(pem_with_label("CERTIFICATE")), ..valid_config() },
            "ca: contains a certificate that cannot be parsed; expected X.509 certificates of the CAs",
        ),
    ] {
        let message = only_error(&config);
        assert!(message.starts_with(expected), "{message}\ndoes not start with\n{expected}");
    }
}

#[test]
fn error_names_the_file_setting_when_a_file_is_configured() {
    let folder = tempfile::tempdir().unwrap();
    let write_file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        Some(path)
    };
    let (not_pem, file) = ("no PEM at all", write_file("odd", "no PEM at all"));
    let key_configs = [
        ApnsConfig { key: None, key_file: file.clone(), ..valid_config() },
        ApnsConfig { key: Some(not_pem.into()), key_file: file.clone(), ..valid_config() },
    ];
    assert_eq!(key_configs.map(|config| invalid_config_keys(&config)), [["key_file"], ["key_file"]]);
    let base_config = certificate_config(generate_certificate("com.example.shop"));
    let certificate_configs = [
        ApnsConfig { certificate: None, certificate_file: file.clone(), ..base_config.clone() },
        ApnsConfig { certificate: Some(not_pem.into()), certificate_file: file.clone(), ..base_config.clone() },
    ];
    assert_eq!(
        certificate_configs.map(|config| invalid_config_keys(&config)),
        [["certificate_file"], ["certificate_file"]]
    );
    let ca_configs = [
        ApnsConfig { ca: None, ca_file: file.clone(), ..valid_config() },
        ApnsConfig { ca: Some(not_pem.into()), ca_file: file, ..valid_config() },
    ];
    assert_eq!(ca_configs.map(|config| invalid_config_keys(&config)), [["ca_file"], ["ca_file"]]);
}
