//! The wording of a TOML syntax error, for templates, workflows and the configuration.

/// Returns the cause of `error` in one line. It quotes no value of `text`, because a value may be a secret.
#[must_use]
pub fn describe(error: &toml::de::Error, text: &str) -> String {
    let cause = error.message().trim().replace('\n', ", ");
    match error.span().and_then(|span| text.get(span)) {
        Some(key) if cause == "duplicate key" => format!("{cause} `{key}`"),
        _ => cause,
    }
}
