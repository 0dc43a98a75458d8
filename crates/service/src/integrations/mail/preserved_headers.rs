//! Selects the headers of a received email that are copied to the outgoing email.

use std::collections::BTreeSet;

use belfry_core::message::mail::{
    MAX_HEADER_VALUE_LEN, MAX_HEADERS, MAX_RAW_HEADERS, header_error, is_repeatable_header,
};
use mail_parser::Message;
use serde_json::{Map, Value, json};

use super::BELFRY_HEADER_PREFIX;
use crate::integrations::to_single_line;

/// Headers that are preserved, in addition to all that begin with `X-` or `List-`.
const PRESERVED_HEADERS: [&str; 11] = [
    "in-reply-to",
    "references",
    "auto-submitted",
    "precedence",
    "importance",
    "priority",
    "feedback-id",
    "thread-index",
    "thread-topic",
    "sensitivity",
    "disposition-notification-to",
];
/// Words in the names of headers in which mail servers list blind recipients, such as `X-Bcc` and `X-Rcpt-To`.
const BLIND_RECIPIENT_WORDS: [&str; 2] = ["bcc", "rcpt"];

/// Returns the `headers` content field, and `raw_headers` if a header is repeated or already encoded. Headers that a
/// request may not set are dropped.
pub(super) fn collect(message: &Message<'_>) -> Map<String, Value> {
    let (mut headers, mut raw_headers, mut seen_names) = (Map::new(), Vec::new(), BTreeSet::new());
    for (name, value) in super::raw_headers(message) {
        let lowercase_name = name.to_lowercase();
        let mut value = to_single_line(value);
        if lowercase_name == "references" && value.len() > MAX_HEADER_VALUE_LEN {
            value = shorten_references(&value, MAX_HEADER_VALUE_LEN);
        }
        let is_preserved = PRESERVED_HEADERS.contains(&lowercase_name.as_str())
            || lowercase_name.starts_with("x-")
            || lowercase_name.starts_with("list-");
        if !is_preserved
            || lowercase_name.split('-').any(|word| BLIND_RECIPIENT_WORDS.contains(&word))
            || lowercase_name.starts_with(BELFRY_HEADER_PREFIX)
            || header_error(name, &value, &[]).is_some()
        {
            continue;
        }
        let is_repeated = !seen_names.insert(lowercase_name);
        if is_repeated && !is_repeatable_header(name) {
            continue;
        }
        if is_repeated || value.contains("=?") {
            raw_headers.push(json!({"name": name, "value": value}));
        } else {
            headers.insert(name.to_owned(), value.into());
        }
        // Stop at the first header over a limit; that is enough for validation to reject the email.
        if headers.len() > MAX_HEADERS || raw_headers.len() > MAX_RAW_HEADERS {
            break;
        }
    }
    let mut fields = Map::from_iter([("headers".to_owned(), Value::Object(headers))]);
    if !raw_headers.is_empty() {
        fields.insert("raw_headers".to_owned(), Value::Array(raw_headers));
    }
    fields
}

/// Returns the ids of a References header that fit `max_len`: the first, which identifies the thread, and the latest.
pub(super) fn shorten_references(value: &str, max_len: usize) -> String {
    let ids = value.split_inclusive('>').filter_map(|text| Some(&text[text.rfind('<')?..]));
    let mut ids = ids.filter(|id| id.ends_with('>') && id.bytes().all(|byte| byte.is_ascii_graphic()));
    let Some(first_id) = ids.next().filter(|id| id.len() <= max_len) else { return String::new() };
    let mut total_len = first_id.len();
    let fits = |id: &&str| {
        total_len += 1 + id.len();
        total_len <= max_len
    };
    let mut kept_ids: Vec<&str> = ids.rev().take_while(fits).chain([first_id]).collect();
    kept_ids.reverse();
    kept_ids.join(" ")
}
