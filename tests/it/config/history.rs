use super::*;

#[test]
fn history_is_off_by_default() {
    assert!(ConfigDir::new().load("").unwrap().history.postgres_options().is_none());
}

#[test]
fn the_url_comes_from_a_file_or_the_environment_and_is_never_shown() {
    const URL: &str = "postgres://belfry:deep-secret@db/belfry";
    let dir = ConfigDir::new();
    let url_file = dir.write_file("url", &format!("{URL}\n"));
    let from_file = dir.load(&format!("[history]\nurl_file = {url_file:?}")).unwrap();
    let from_env = Config::load(&sources_with_env(&[("BELFRY__HISTORY__URL", URL)])).unwrap();
    for config in [&from_file, &from_env] {
        assert_eq!(config.history.postgres_options().unwrap().url, URL);
        assert!(!format!("{config:?} {:?}", config.effective_settings()).contains("deep-secret"));
        assert_eq!(dir.load("").unwrap().keys_needing_restart(config), ["history"]);
    }
}

#[test]
fn invalid_history_settings_name_their_key() {
    for (lines, key) in [
        ("url = 'postgres://belfry:deep-secret@db/belfry'", "history.url"),
        ("url = 'postgres://belfry@db/belfry?password=deep-secret'", "history.url"),
        ("url = 'mysql://db/belfry'", "history.url"),
        ("url = 'postgres://db/belfry'\npassword = 'deep-secret'", "history.password"),
        ("url = 'postgres://db/belfry'\nmax_connections = 1", "history.max_connections"),
        ("url = 'postgres://db/belfry'\nabandoned = true", "history.abandoned"),
        ("adopt = 'adopt_0'", "history.adopt"),
        ("url = 'postgres://db/belfry'\nadopt = 'yes'", "history.adopt"),
        ("move_after = '31d'", "history.move_after"),
    ] {
        let errors = ConfigDir::new().load(&format!("[history]\n{lines}")).unwrap_err();
        assert_eq!(Vec::from_iter(errors.problems.iter().map(|problem| problem.key.as_str())), [key], "{lines}");
        assert!(!errors.to_string().contains("deep-secret"), "{errors}");
    }
}

#[test]
fn a_copy_of_redis_needs_an_encryption_key() {
    let history = ("BELFRY__HISTORY__URL", "postgres://belfry@db/belfry");
    let redis = ("BELFRY__STORE__KIND", "redis");
    let key = ("BELFRY__ENCRYPTION__KEYS", crate::server::HISTORY_KEY);
    let errors = Config::load(&sources_with_env(&[history, redis])).unwrap_err();
    assert_eq!(Vec::from_iter(errors.problems.iter().map(|problem| &problem.key)), ["encryption.keys_file"]);
    for env in [&[history, redis, key][..], &[history], &[redis]] {
        assert!(Config::load(&sources_with_env(env)).is_ok(), "{env:?}");
    }
}
