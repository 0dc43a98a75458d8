//! Email addresses as they are copied from links, mail clients and spreadsheets.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

use super::unwrap_cell;

const MAILTO: &str = "mailto:";

/// Removes a spreadsheet's leading `'`, a `mailto:` and a trailing separator. Keeps a display name, and does not
/// validate the address.
#[must_use]
pub fn clean(text: &str) -> Cow<'_, str> {
    // Keep a leading apostrophe if there is a display name, because it may be part of the name.
    let text = if text.contains('<') { text.trim() } else { unwrap_cell(text) };
    let text = text.trim_end_matches([',', ';', ' ']);
    match text.get(..MAILTO.len()) {
        Some(scheme) if scheme.eq_ignore_ascii_case(MAILTO) => {
            let address = text[MAILTO.len()..].split('?').next().unwrap_or_default();
            percent_decode_str(address.trim()).decode_utf8_lossy()
        }
        _ => Cow::Borrowed(text),
    }
}

/// Returns the address of `Name <address>`, and any other text as it is.
#[must_use]
pub fn without_name(text: &str) -> &str {
    text.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')).map_or(text, |(_, address)| address.trim())
}

/// Whether the text has the shape of one address, with or without a display name.
#[must_use]
pub fn is_one_address(text: &str) -> bool {
    if text.matches('@').count() != 1 || text.starts_with("# ") {
        return false;
    }
    let cleaned = clean(text);
    let address = without_name(&cleaned);
    // A separator outside a quoted display name means that the text is several cells, not one address.
    let text_after_quoted_name = cleaned.strip_prefix('"').and_then(|rest| rest.split_once('"')).map(|(_, rest)| rest);
    let has_separator = text_after_quoted_name.unwrap_or(&cleaned).contains([',', ';', '|', '\t']);
    let has_only_address_characters =
        !has_separator && !address.contains(|c: char| c.is_whitespace() || c == ':' || c == '"');
    has_only_address_characters
        && address.split_once('@').is_some_and(|(local, domain)| !local.is_empty() && domain.contains('.'))
}
