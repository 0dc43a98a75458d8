//! Compares a command's output with what a page shows.

const ID_PREFIXES: [&str; 7] = ["brc_", "dlv_", "key_", "ntf_", "run_", "sup_", "trg_"];
/// A timestamp up to its seconds, with `0` for any digit.
const TIMESTAMP_SHAPE: &str = "0000-00-00T00:00:00";

/// Returns the first part of `expected` that is missing from `actual`. The parts are the lines, split at `…`, and must
/// appear in order. Whitespace, ids, timestamps and durations may differ.
pub fn first_missing_part<'a>(expected: &'a str, actual: &str) -> Option<&'a str> {
    let actual = normalize(actual);
    let mut rest = actual.as_str();
    for part in expected.split(['\n', '…']) {
        let Some((_, after)) = rest.split_once(&normalize(part)) else { return Some(part) };
        rest = after;
    }
    None
}

fn normalize(text: &str) -> String {
    let (mut normalized, mut rest) = (String::new(), text);
    while let Some(ch) = rest.chars().next() {
        if let Some((placeholder, after)) = strip_variable_part(rest) {
            normalized.push_str(placeholder);
            rest = after;
        } else {
            normalized.extend(Some(ch).filter(|ch| !ch.is_whitespace()));
            rest = &rest[ch.len_utf8()..];
        }
    }
    normalized
}

/// If `text` starts with something that differs from run to run, returns a placeholder and the text after it.
fn strip_variable_part(text: &str) -> Option<(&'static str, &str)> {
    let is_digit_or_dot = |ch: char| ch.is_ascii_digit() || ch == '.';
    if let Some(prefix) = ID_PREFIXES.into_iter().find(|prefix| text.starts_with(prefix)) {
        return Some((prefix, text[prefix.len()..].trim_start_matches(|ch: char| ch.is_ascii_hexdigit())));
    }
    let shape = text.bytes().map(|byte| if byte.is_ascii_digit() { b'0' } else { byte });
    if shape.take(TIMESTAMP_SHAPE.len()).eq(TIMESTAMP_SHAPE.bytes()) {
        return Some(("<time>", text[TIMESTAMP_SHAPE.len()..].trim_start_matches(is_digit_or_dot)));
    }
    let after_number =
        text.starts_with(|ch: char| ch.is_ascii_digit()).then(|| text.trim_start_matches(is_digit_or_dot))?;
    let unit_and_rest = after_number.strip_prefix(' ').unwrap_or(after_number);
    let after_unit = unit_and_rest.strip_prefix("ms").or_else(|| unit_and_rest.strip_prefix('s'))?;
    (!after_unit.starts_with(char::is_alphanumeric)).then_some(("<duration>", after_unit))
}

#[test]
fn only_the_parts_that_vary_may_differ() {
    let expected = "ntf_a442d9  accepted\n…\nReceived 2026-11-30T00:24:53.884Z after 13 ms, 2 times. …";
    let actual = "ntf_0123456789abcdef01234567 accepted\nmore\nReceived 2027-01-02T03:04:05Z after 1.2 s, 2 times. Bye";
    assert_eq!(first_missing_part(expected, actual), None);
    assert_eq!(first_missing_part(expected, &actual.replace("accepted", "failed")), Some("ntf_a442d9  accepted"));
    assert!(first_missing_part(expected, &actual.replace("2 times", "3 times")).is_some());
    assert_eq!(first_missing_part("two\none", "one\ntwo"), Some("one"));
}
