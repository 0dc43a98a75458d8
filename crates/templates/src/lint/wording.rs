//! Detects wording and variable names that are wrong if a message arrives late or twice.

use crate::page::markup::html_comment_len;

/// Phrases that become wrong if a message arrives late or twice, in lower case. They match whole words; `*` matches one
/// word or one template value.
const REPEAT_UNSAFE_PHRASES: &[&str] = &[
    // English
    "just now",
    "right now",
    "a moment ago",
    "* minutes ago",
    "* hours ago",
    "minutes ago",
    "hours ago",
    "in * minutes",
    "in * hours",
    "* minutes from now",
    "for the next * minutes",
    "again",
    "another",
    "one more",
    "you have new",
    "you have * new",
    "* new message",
    "* new messages",
    "* new notification",
    "* new notifications",
    "since your last visit",
    "since yesterday",
    "today",
    "tomorrow",
    "yesterday",
    // German
    "gerade eben",
    "soeben",
    "vor * minuten",
    "in * minuten",
    "erneut",
    "noch eine",
    "noch einen",
    "noch einmal",
    "neue nachricht",
    "neue nachrichten",
    "heute",
    "gestern",
    // Swedish
    "just nu",
    "nyss",
    "för * minuter sedan",
    "om * minuter",
    "igen",
    "ännu en",
    "ännu ett",
    "nytt meddelande",
    "nya meddelanden",
    "idag",
    "imorgon",
    "igår",
];

/// Words in a key that indicate a change rather than a state.
const DELTA_WORDS: &[&str] =
    &["delta", "increment", "incremented", "diff", "added", "gained", "newly", "increase", "decrease"];
/// Keys that indicate a change, matched in full or after the last dot.
const DELTA_KEYS: &[&str] = &[
    "new_count",
    "count_new",
    "new_messages",
    "new_items",
    "new_total",
    "since_last",
    "unread_since",
    "plus",
    "more_count",
];

/// Returns each 1-based line that contains one of [`REPEAT_UNSAFE_PHRASES`], with that phrase.
pub(super) fn find_repeat_unsafe_phrases(text: &str, is_html: bool) -> Vec<(usize, &'static str)> {
    let mut findings = Vec::new();
    for (index, line) in visible_text(text, is_html).lines().enumerate() {
        let words: Vec<String> = line
            .split(|c: char| !(c.is_alphanumeric() || c == '#' || c == '\''))
            .filter(|word| !word.is_empty())
            .map(str::to_lowercase)
            .collect();
        let mut matches: Vec<&'static str> =
            REPEAT_UNSAFE_PHRASES.iter().copied().filter(|phrase| contains_phrase(&words, phrase)).collect();
        // Report the longest match, which is the most specific.
        matches.sort_by_key(|phrase| std::cmp::Reverse(phrase.len()));
        findings.extend(matches.first().map(|phrase| (index + 1, *phrase)));
    }
    findings
}

fn contains_phrase(words: &[String], phrase: &str) -> bool {
    let phrase: Vec<&str> = phrase.split(' ').collect();
    words
        .windows(phrase.len())
        .any(|window| window.iter().zip(&phrase).all(|(word, expected)| *expected == "*" || word == expected))
}

/// Replaces template values with `#` and removes everything invisible to the reader, preserving line breaks.
fn visible_text(text: &str, is_html: bool) -> String {
    let mut visible = String::with_capacity(text.len());
    let mut rest = text;
    loop {
        let openings = ["{{", "{%", "{#", "<style", "<"];
        let delimiters = if is_html { &openings[..] } else { &openings[..3] };
        let next_opening = rest.match_indices(['{', '<']).find_map(|(offset, _)| {
            Some((offset, *delimiters.iter().find(|open| rest[offset..].starts_with(**open))?))
        });
        let Some((offset, open)) = next_opening else {
            visible.push_str(rest);
            return visible;
        };
        visible.push_str(&rest[..offset]);
        let close = match open {
            "{{" => "}}",
            "{%" => "%}",
            "{#" => "#}",
            "<style" => "</style>",
            _ => ">",
        };
        let body_start = offset + open.len();
        let end = match html_comment_len(&rest[offset..]) {
            // Outlook displays the content of a conditional comment.
            Some(length) if !rest[offset..].starts_with("<!--[if") => offset + length,
            _ => rest[body_start..].find(close).map_or(rest.len(), |length| body_start + length + close.len()),
        };
        visible.push_str(if open == "{{" { "#" } else { "" });
        visible.extend(rest[offset..end].chars().filter(|c| *c == '\n'));
        rest = &rest[end..];
    }
}

/// Whether a variable or key name indicates a change rather than a state.
pub(super) fn is_delta(name: &str) -> bool {
    let key = name.rsplit('.').next().unwrap_or_default();
    let mut snake_case = String::new();
    for c in key.chars() {
        if c.is_uppercase() && !snake_case.is_empty() {
            snake_case.push('_');
        }
        snake_case.extend(c.to_lowercase());
    }
    let snake_case = snake_case.replace('-', "_");
    DELTA_KEYS.contains(&snake_case.as_str()) || snake_case.split('_').any(|word| DELTA_WORDS.contains(&word))
}

/// Returns the 1-based line of the first occurrence of `needle`, or 0 if there is none.
pub(super) fn line_of(text: &str, needle: &str) -> usize {
    text.find(needle).map_or(0, |offset| text[..offset].matches('\n').count() + 1)
}

/// Returns the 1-based numbers of the lines that use the Jinja filter named `filter`.
pub(super) fn lines_with_filter(text: &str, filter: &'static str) -> impl Iterator<Item = usize> {
    let uses_filter = move |line: &str| {
        line.split('|').skip(1).any(|after_pipe| {
            after_pipe
                .trim_start()
                .strip_prefix(filter)
                .is_some_and(|after| !after.starts_with(|c: char| c.is_alphanumeric() || c == '_'))
        })
    };
    text.lines().enumerate().filter(move |(_, line)| uses_filter(line)).map(|(index, _)| index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_repeat_unsafe_wording() {
        for (text, phrase) in [
            ("You have 1 new message", Some("you have * new")),
            ("Only 1 new message", Some("* new message")),
            ("You have {{ n }} new\nmessages", Some("you have * new")),
            ("Sent just now.", Some("just now")),
            ("We tried <b>again</b>", Some("again")),
            ("valid for {{ n }} minutes, in {{ n }} minutes", Some("in * minutes")),
            ("Ihre Nachricht, erneut", Some("erneut")),
            ("New in the shop: {{ again }} {% if again %}{# again #}", None),
            ("Order 42 has shipped. It is against nothing.", None),
            ("<p class=\"again\">x</p>", None),
            ("<style>.again { }</style>", None),
            ("{#} again #}", None),
            ("<!-- <b>again</b> -->", None),
            ("<!-->again<!-- a -->", Some("again")),
            ("<!--[if mso]>again<![endif]-->", Some("again")),
        ] {
            let detected_phrases = find_repeat_unsafe_phrases(text, true);
            assert_eq!(detected_phrases.first().map(|(_, phrase)| *phrase), phrase, "{text}");
        }
        assert_eq!(find_repeat_unsafe_phrases("{{ a\n}}\n\njust now", false), [(4, "just now")]);
    }

    #[test]
    fn detects_delta_keys() {
        for delta in
            ["new_count", "newCount", "order.delta", "balance_delta", "increment", "points-added", "stats.diff"]
        {
            assert!(is_delta(delta), "{delta}");
        }
        for state in ["count", "news", "order.number", "address", "different", "renewed_at", "total"] {
            assert!(!is_delta(state), "{state}");
        }
    }

    #[test]
    fn filter_names_match_only_whole_words() {
        let text = "{{ a|safe }}\n{{ a|safely }}\n{{ a | safe}}\nsafe | b";
        assert_eq!(lines_with_filter(text, "safe").collect::<Vec<_>>(), [1, 3]);
    }
}
