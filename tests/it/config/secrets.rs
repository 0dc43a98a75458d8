//! Secrets in environment variables.

use belfry::config::{Config, ConfigSources};

#[test]
fn an_empty_password_variable_counts_as_unset() {
    let load = |url: &str| {
        let settings = [("KIND", "smtp"), ("URL", url), ("FROM", "shop@example.com"), ("PASSWORD", "")];
        let env = settings.map(|(key, value)| (format!("BELFRY__PROVIDERS__MAIN__{key}"), value.to_owned()));
        Config::load(&ConfigSources { file: None, env: env.into() }).err().map(|errors| errors.to_string())
    };
    assert_eq!(load("smtp://localhost"), None);
    assert!(load("smtp://ann@localhost").unwrap().contains("no password is set"));
}
