//! Shell quoting and follow-up hints for error messages.

/// Quotes `word` so that a shell reads it as a single argument.
#[must_use]
pub fn shell_quote(word: &str) -> String {
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-._/:@%+=,".contains(&byte);
    if !word.is_empty() && word.bytes().all(is_safe) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

/// Returns advice for a problem response, on its own line; empty if the problem's detail is enough.
pub(super) fn advice_for_problem(problem: &belfry_client::Problem) -> String {
    match (problem.status, &problem.home) {
        (401, _) => {
            "\nProvide a key with --api-key-file or BELFRY_API_KEY; create one with `belfry keys create`.".into()
        }
        // The redirect is not followed: the API key is sent only to a server that the user named.
        (421, Some(home_url)) => format!("\nRun the command again with --server {}", shell_quote(home_url)),
        _ => String::new(),
    }
}
