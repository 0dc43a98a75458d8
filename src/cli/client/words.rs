//! Words of a command line.

/// As a shell takes it for one word.
#[must_use]
pub fn quoted(word: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._/:@%+=,".contains(&byte);
    if !word.is_empty() && word.bytes().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

/// What to do about a problem, on a line of its own; nothing where its detail says all.
pub(super) fn advice(status: reqwest::StatusCode, problem: &serde_json::Value) -> String {
    match (status.as_u16(), problem["home"].as_str()) {
        (401, _) => "\nGive a key by --api-key-file or BELFRY_API_KEY; make one with `belfry keys create`.".into(),
        // Not followed: a key is shown only to a server that a person has named.
        (421, Some(home)) => format!("\nGive the command again with --server {}", quoted(home)),
        _ => String::new(),
    }
}
