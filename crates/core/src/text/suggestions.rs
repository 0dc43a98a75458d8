//! "Did you mean" suggestions for mistyped names.

/// Returns the known name that `input` is probably a typo of.
///
/// The edit distance may be at most a third of the longer name's length, or one.
#[must_use]
pub fn closest_match<'a>(input: &str, known_names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    known_names
        .into_iter()
        .map(|name| (strsim::osa_distance(&input.to_lowercase(), name), name))
        .filter(|(edit_distance, name)| *edit_distance <= (input.len().max(name.len()) / 3).max(1))
        .min_by_key(|(edit_distance, _)| *edit_distance)
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_similar_names_are_suggested() {
        let known_names = ["listen", "public_url", "allow_remote"];
        for (input, expected) in [
            ("listne", Some("listen")),
            ("Listen", Some("listen")),
            ("publicurl", Some("public_url")),
            ("allow-remote", Some("allow_remote")),
            ("port", None),
            ("", None),
        ] {
            assert_eq!(closest_match(input, known_names), expected, "{input}");
        }
    }
}
