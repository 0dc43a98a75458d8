//! Encodes header values for the wire.
//!
//! lettre's encoder mixes plain and encoded words within one value (so readers that drop the whitespace between them
//! lose a space), fills lines to 78 octets and lets control characters through. Values are therefore encoded here and
//! passed to lettre pre-encoded.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::mail;

/// Maximum length of an encoded word. `MAX_LINE_LEN` is the limit for a line that contains one (RFC 2047 2).
const MAX_ENCODED_WORD_LEN: usize = 75;
const MAX_LINE_LEN: usize = 76;
const ENCODED_WORD_PREFIX: &str = "=?utf-8?b?";
const ENCODED_WORD_SUFFIX: &str = "?=";
const FOLD: &str = "\r\n ";
/// Maximum length of an unencoded word, so that it fits on a line of 998 octets together with the header name.
const MAX_PLAIN_WORD_LEN: usize = 900;

/// Prevents header injection by replacing each run of control characters, including line breaks, with one space.
#[must_use]
pub fn replace_control_chars(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut in_control_run = false;
    for c in text.chars() {
        let is_control = c.is_control() && c != '\t';
        if is_control && !in_control_run {
            out.push(' ');
        } else if !is_control {
            out.push(c);
        }
        in_control_run = is_control;
    }
    out
}

/// Encodes and folds a free-text value (Subject or a caller's custom header). `name` is the header's name.
#[must_use]
pub fn encode_unstructured(name: &str, value: &str) -> String {
    let value = replace_control_chars(value);
    if is_list_of_links(name, &value) {
        return fold_plain(name.len() + 2, &split_long_words(&value));
    }
    if is_safe_unencoded(&value) {
        fold_plain(name.len() + 2, &value)
    } else if let Some((description, id)) = split_list_id(name, &value) {
        format_mailboxes(name, [(Some(description), id)])
    } else {
        to_encoded_words(name.len() + 2, &value)
    }
}

/// Folds a value that is already in wire form, leaving its encoded words as they are. A value with non-ASCII, control
/// characters or overlong words is encoded as free text.
#[must_use]
pub fn encode_raw(name: &str, value: &str) -> String {
    let words: Vec<&str> = value.split_ascii_whitespace().collect();
    let is_valid_unencoded =
        |word: &&str| word.len() <= MAX_PLAIN_WORD_LEN && word.bytes().all(|b| b.is_ascii_graphic());
    if words.iter().all(is_valid_unencoded) {
        fold_plain(name.len() + 2, &words.join(" "))
    } else {
        encode_unstructured(name, value)
    }
}

/// Splits a List-ID into its description and the id, which must stay outside encoded words (RFC 2919, 3).
fn split_list_id<'v>(name: &str, value: &'v str) -> Option<(&'v str, &'v str)> {
    let (description, id) = value.trim_end().strip_suffix('>')?.rsplit_once('<')?;
    let description = description.trim().trim_matches('"').trim();
    let is_id = (1..=255).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic());
    (name.eq_ignore_ascii_case("list-id") && is_id && !description.is_empty()).then_some((description, id))
}

/// Whether this is an RFC 2369 list header. Readers do not decode encoded words there, so encoding would break the
/// links.
fn is_list_of_links(name: &str, value: &str) -> bool {
    name.get(..5).is_some_and(|start| start.eq_ignore_ascii_case("list-")) && value.starts_with('<') && value.is_ascii()
}

/// Inserts a space wherever a link is too long for a line. Readers ignore whitespace within the brackets (RFC 2369, 2).
fn split_long_words(ascii: &str) -> String {
    let words = ascii.split_ascii_whitespace().flat_map(|word| word.as_bytes().chunks(MAX_PLAIN_WORD_LEN));
    words.map(String::from_utf8_lossy).collect::<Vec<_>>().join(" ")
}

/// Whether a plain value survives folding, unfolding and every decoder unchanged.
fn is_safe_unencoded(value: &str) -> bool {
    value.bytes().all(|byte| (b' '..=b'~').contains(&byte))
        && !value.contains("=?")
        && !value.contains("  ")
        && !value.starts_with(' ')
        && !value.ends_with(' ')
        && value.split(' ').all(|word| word.len() <= MAX_PLAIN_WORD_LEN)
}

/// Folds an unencoded value at spaces to keep lines within `MAX_LINE_LEN`. `column` is where the value starts.
fn fold_plain(mut column: usize, value: &str) -> String {
    let mut out = String::with_capacity(value.len() + 16);
    for (index, word) in value.split(' ').enumerate() {
        if index > 0 && column + 1 + word.len() > MAX_LINE_LEN {
            out.push_str(FOLD);
            column = 1;
        } else if index > 0 {
            out.push(' ');
            column += 1;
        }
        out.push_str(word);
        column += word.len();
    }
    out
}

/// Encodes the whole value as encoded words that never split a character, one word per line so that no two are
/// adjacent.
fn to_encoded_words(mut column: usize, value: &str) -> String {
    let mut out = String::with_capacity(value.len() * 2);
    let mut rest = value;
    while !rest.is_empty() {
        let max_bytes = MAX_ENCODED_WORD_LEN
            .min(MAX_LINE_LEN.saturating_sub(column))
            .saturating_sub(ENCODED_WORD_PREFIX.len() + ENCODED_WORD_SUFFIX.len())
            / 4
            * 3;
        let word_len = prefix_len_within(rest, max_bytes);
        if word_len == 0 {
            out.push_str(FOLD);
            column = 1;
            continue;
        }
        let (word, after_word) = rest.split_at(word_len);
        out.push_str(ENCODED_WORD_PREFIX);
        STANDARD.encode_string(word, &mut out);
        out.push_str(ENCODED_WORD_SUFFIX);
        rest = after_word;
        if !rest.is_empty() {
            out.push_str(FOLD);
            column = 1;
        }
    }
    out
}

/// Returns the length of the longest prefix of `text` that has at most `max_bytes` and ends on a character boundary.
fn prefix_len_within(text: &str, max_bytes: usize) -> usize {
    let mut end = max_bytes.min(text.len());
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    end
}

/// Encodes a display name. `column` is where the name starts.
fn encode_display_name(column: usize, name: &str) -> String {
    let name = replace_control_chars(name);
    let name = name.trim();
    let has_only_atoms = |text: &str| {
        text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b' ' || b"!#$%&'*+-/=?^_`{|}~".contains(&b))
            && !text.contains("  ")
    };
    let is_plain = name.bytes().all(|byte| (b' '..=b'~').contains(&byte)) && !name.contains("=?") && name.len() <= 60;
    if is_plain && has_only_atoms(name) {
        name.to_owned()
    } else if is_plain {
        format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\""))
    } else {
        to_encoded_words(column, name)
    }
}

/// Formats a list of mailboxes, one per line. `entries` are display names and addresses in wire form.
#[must_use]
pub fn format_mailboxes<'a>(
    header_name: &str,
    entries: impl IntoIterator<Item = (Option<&'a str>, &'a str)>,
) -> String {
    let mut out = String::new();
    for (index, (name, address)) in entries.into_iter().enumerate() {
        if index > 0 {
            out.push(',');
            out.push_str(FOLD);
        }
        let column = if index == 0 { header_name.len() + 2 } else { 1 };
        match name.map(|name| encode_display_name(column, name)).filter(|phrase| !phrase.is_empty()) {
            Some(phrase) => {
                let last_line_len = phrase.rsplit("\r\n").next().unwrap_or_default().len();
                let address_fits_on_line = column + last_line_len + address.len() + 3 <= MAX_LINE_LEN;
                let separator = if address_fits_on_line { " " } else { FOLD };
                out.push_str(&phrase);
                out.push_str(separator);
                out.push('<');
                out.push_str(address);
                out.push('>');
            }
            None => out.push_str(address),
        }
    }
    out
}

/// Formats a media type in canonical form, with each parameter on its own line.
#[must_use]
pub fn format_media_type(text: &str) -> String {
    let canonical = mail::normalize_media_type(text).unwrap_or_else(|| "application/octet-stream".to_owned());
    let mut out = String::with_capacity(canonical.len() + 16);
    let mut in_quotes = false;
    let mut chars = canonical.chars().peekable();
    while let Some(c) = chars.next() {
        out.push(c);
        match c {
            '\\' if in_quotes => out.extend(chars.next()),
            '"' => in_quotes = !in_quotes,
            ';' if !in_quotes && chars.next_if_eq(&' ').is_some() => out.push_str(FOLD),
            _ => {}
        }
    }
    out
}

/// Formats the media type of a text in UTF-8, adding the charset if it is absent.
#[must_use]
pub fn format_text_media_type(text: &str) -> String {
    let formatted = format_media_type(text);
    if formatted.to_ascii_lowercase().contains(&format!(";{FOLD}charset=")) {
        formatted
    } else {
        format!("{formatted};{FOLD}charset=utf-8")
    }
}

/// Formats `Content-Disposition` with a file name, quoted if possible and otherwise encoded per RFC 2231.
#[must_use]
pub fn format_disposition(disposition: &str, filename: &str) -> String {
    let filename = replace_control_chars(filename);
    let is_quotable = filename.bytes().all(|b| (b' '..=b'~').contains(&b) && b != b'"' && b != b'\\');
    if is_quotable && filename.len() <= 50 && !filename.contains("=?") {
        return format!("{disposition};{FOLD}filename=\"{filename}\"");
    }
    let mut out = disposition.to_owned();
    let mut segment = String::new();
    let mut segment_index = 0;
    for c in filename.chars() {
        let mut encoded = String::new();
        let mut bytes = [0; 4];
        for byte in c.encode_utf8(&mut bytes).bytes() {
            if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
                encoded.push(char::from(byte));
            } else {
                write_percent_encoded(&mut encoded, byte);
            }
        }
        if segment.len() + encoded.len() > 50 {
            push_filename_segment(&mut out, segment_index, &segment);
            segment_index += 1;
            segment.clear();
        }
        segment.push_str(&encoded);
    }
    push_filename_segment(&mut out, segment_index, &segment);
    if segment_index == 0 {
        // A name that needs no continuation is written as a single parameter, which more clients support.
        return out.replacen("filename*0*=", "filename*=", 1);
    }
    out
}

fn write_percent_encoded(out: &mut String, byte: u8) {
    // Writing to a String cannot fail.
    write!(out, "%{byte:02X}").unwrap_or_default();
}

fn push_filename_segment(out: &mut String, index: usize, segment: &str) {
    let charset = if index == 0 { "utf-8''" } else { "" };
    write!(out, ";{FOLD}filename*{index}*={charset}{segment}").unwrap_or_default();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsubscribe_links_are_never_encoded_words() {
        let link = "<https://example.com/u?to=?x>";
        assert_eq!(encode_unstructured("List-Unsubscribe", link), link);
        let long_link = format!("<https://example.com/u/{}>", "x".repeat(1_500));
        assert_eq!(
            encode_unstructured("List-Unsubscribe", &long_link),
            format!("{}\r\n {}", &long_link[..900], &long_link[900..])
        );
    }

    #[test]
    fn the_id_of_a_list_is_never_in_an_encoded_word() {
        assert_eq!(encode_unstructured("List-ID", "José <news.example>"), "=?utf-8?b?Sm9zw6k=?= <news.example>");
        assert_eq!(encode_unstructured("List-ID", "News, daily <news.example>"), "News, daily <news.example>");
    }

    #[test]
    fn raw_values_keep_their_encoded_words_and_cannot_inject_headers() {
        assert_eq!(encode_raw("X-A", "=?UTF-8?Q?=C3=A9?= x"), "=?UTF-8?Q?=C3=A9?= x");
        assert_eq!(encode_raw("X-A", "é"), "=?utf-8?b?w6k=?=");
        assert_eq!(encode_raw("X-A", "a\r\nBcc: x"), "a Bcc: x");
        assert!(encode_raw("X-A", &"x".repeat(2_000)).split("\r\n").all(|line| line.len() <= 76));
    }

    #[test]
    fn plain_values_stay_plain() {
        assert_eq!(encode_unstructured("Subject", "Your order 42"), "Your order 42");
        assert_eq!(encode_unstructured("Subject", ""), "");
        let long_subject = "word ".repeat(40);
        let folded = encode_unstructured("Subject", long_subject.trim_end());
        assert!(folded.split("\r\n").all(|line| line.len() <= 76), "{folded}");
        assert_eq!(folded.replace("\r\n ", " "), long_subject.trim_end());
    }

    #[test]
    fn values_that_would_not_round_trip_are_encoded() {
        for value in ["a  b", " a", "a ", "=?utf-8?q?x?=", "tab\there", "é", &"x".repeat(901)] {
            assert!(encode_unstructured("Subject", value).starts_with(ENCODED_WORD_PREFIX), "{value}");
        }
    }

    #[test]
    fn line_breaks_cannot_inject_headers() {
        assert_eq!(encode_unstructured("Subject", "a\r\nBcc: eve@example.com"), "a Bcc: eve@example.com");
        assert_eq!(encode_unstructured("Subject", "a\0b"), "a b");
        assert_eq!(format_mailboxes("To", [(Some("A\r\nBcc: x"), "a@b.c")]), "\"A Bcc: x\" <a@b.c>");
        assert!(!format_disposition("attachment", "a\"\r\nX: y").contains("\r\nX"));
    }

    #[test]
    fn display_names_are_quoted_or_encoded() {
        assert_eq!(format_mailboxes("To", [(Some("Ann"), "a@b.c"), (None, "d@e.f")]), "Ann <a@b.c>,\r\n d@e.f");
        assert_eq!(format_mailboxes("To", [(Some("O'Hara, \"Ann\""), "a@b.c")]), "\"O'Hara, \\\"Ann\\\"\" <a@b.c>");
        assert_eq!(format_mailboxes("To", [(Some("José"), "a@b.c")]), "=?utf-8?b?Sm9zw6k=?= <a@b.c>");
        assert_eq!(format_mailboxes("To", [(Some(" \r\n "), "a@b.c")]), "a@b.c");
    }

    #[test]
    fn file_names_are_quoted_or_encoded() {
        assert_eq!(format_disposition("attachment", "a b.pdf"), "attachment;\r\n filename=\"a b.pdf\"");
        assert_eq!(format_disposition("attachment", "ä.pdf"), "attachment;\r\n filename*=utf-8''%C3%A4.pdf");
        let long_disposition = format_disposition("inline", &"ä".repeat(40));
        assert!(
            long_disposition.contains("filename*0*=utf-8''") && long_disposition.contains("filename*4*=%"),
            "{long_disposition}"
        );
        assert!(long_disposition.split("\r\n").all(|line| line.len() <= 78), "{long_disposition}");
    }
}
