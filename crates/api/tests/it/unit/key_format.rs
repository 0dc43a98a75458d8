//! The format and checksum of API keys.

use belfry_api::key_format::{RANDOM_BYTES, build_key, environment_error, is_well_formed};

#[test]
fn key_format_is_stable() {
    let key = build_key("live", [0xab; RANDOM_BYTES]);
    assert_eq!(key, "blf_live_ababababababababababababababababababababababababa1202f50");
    assert!(is_well_formed(&key));
}

#[test]
fn an_environment_that_is_not_configured_is_refused() {
    let configured_environments = ["staging".to_owned()];
    for known_environment in ["live", "test", "staging"] {
        assert_eq!(environment_error(known_environment, &configured_environments), None, "{known_environment}");
    }
    let error = environment_error("stagging", &configured_environments).unwrap();
    assert!(error.contains("live, test, staging"), "{error}");
}

#[test]
fn one_wrong_character_is_detected() {
    let key = build_key("my_env", [7; RANDOM_BYTES]);
    assert!(is_well_formed(&key));
    for index in 0..key.len() {
        let mut bytes = key.clone().into_bytes();
        bytes[index] = if bytes[index] == b'1' { b'2' } else { b'1' };
        assert!(!is_well_formed(&String::from_utf8(bytes).unwrap()), "{index}");
    }
    for malformed_key in ["", "blf_", "blf_live_", "blf__00", "x", &key[..key.len() - 1], &format!("{key}0")] {
        assert!(!is_well_formed(malformed_key), "{malformed_key}");
    }
}
