//! Matches phrases in text that a mail system wrote, whatever its case, punctuation and line breaks. No I/O.

use std::sync::{LazyLock, OnceLock};

use regex::{Captures, Regex};

/// Patterns for URLs, addresses, status codes and host names. They are removed before phrases are matched, so that
/// `<quota@spam.example.com>` matches neither the "mailbox full" nor the "blocked" phrases.
const IDENTIFIER_PATTERNS: &[&str] = &[
    r"https?://[^\s<>]+",
    // Addresses. An unbounded local part would make the search quadratic.
    r"[a-z0-9._%+=#'/-]{0,64}@[a-z0-9-]+(?:\.[a-z0-9-]+)*",
    // The codes that interrupt a sentence on each line of a multiline reply.
    r"[45][0-9][0-9][ -][45]\.[0-9]+\.[0-9]+",
    // Host names and IP addresses.
    r"(?:[a-z0-9-]+\.){2,}[a-z0-9-]+",
];
/// Parts of blocklists' host names and URLs, which some servers give as their whole explanation.
const BLOCKLIST_NAMES: [&str; 7] = ["spamhaus", "spamcop", "sorbs.", "dnsbl", "rbl.", "blocklist", "blacklist"];

static IDENTIFIER_REGEX: LazyLock<Regex> = LazyLock::new(|| compile_regex(&IDENTIFIER_PATTERNS.join("|")));

fn compile_regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the patterns are constants that the tests compile")
}

/// Lower-case ASCII words, separated by single spaces.
pub(super) struct Words(String);

impl Words {
    /// Returns all the words of `text`.
    pub fn from_text(text: &str) -> Self {
        let words = text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        Self(words.collect::<Vec<_>>().join(" ").to_ascii_lowercase())
    }

    /// Returns the words of `text` that are not part of an address, URL or host name.
    pub fn from_prose(text: &str) -> Self {
        let replacement = |captures: &Captures<'_>| {
            let identifier = &captures[0];
            let is_address = identifier.contains('@') && !identifier.starts_with("http");
            let is_blocklist = !is_address && BLOCKLIST_NAMES.iter().any(|name| identifier.contains(name));
            if is_blocklist { " blocklist " } else { " " }
        };
        Self::from_text(&IDENTIFIER_REGEX.replace_all(&text.to_ascii_lowercase(), replacement))
    }
}

/// A set of regular expressions that match whole words in [`Words`]. An apostrophe becomes a space there, so a pattern
/// spells "doesn't" as `doesn t`.
pub(super) struct Phrases {
    patterns: &'static [&'static str],
    regex: OnceLock<Regex>,
}

impl Phrases {
    pub const fn new(patterns: &'static [&'static str]) -> Self {
        Self { patterns, regex: OnceLock::new() }
    }

    pub fn occur_in(&self, words: &Words) -> bool {
        self.regex.get_or_init(|| compile_regex(&format!(r"\b(?:{})\b", self.patterns.join("|")))).is_match(&words.0)
    }
}
