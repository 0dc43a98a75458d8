//! The syntax of the ids that callers choose: those of recipients, devices, destinations, topics and endpoints.

/// Error message for an invalid id. In a URL path, an id must be percent-encoded.
pub const INVALID_ID_MESSAGE: &str =
    "must have 1 to 255 bytes of A-Z a-z 0-9 . _ ~ : @ | + = / ' # - and visible non-ASCII characters";

/// Whether `text` is a valid id. Ids are compared byte by byte, without Unicode normalisation.
#[must_use]
pub fn is_valid_id(text: &str) -> bool {
    (1..=255).contains(&text.len()) && text.chars().all(is_allowed)
}

fn is_allowed(character: char) -> bool {
    match character {
        '.' | '_' | '~' | ':' | '@' | '|' | '+' | '=' | '/' | '\'' | '#' | '-' => true,
        ..='\x7f' => character.is_ascii_alphanumeric(),
        // Invisible formatting makes different ids look alike, and a replacement character makes them collide.
        '\u{ad}'
        | '\u{200b}'..='\u{200f}'
        | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}'
        | '\u{feff}'
        | '\u{fffd}' => false,
        // Marks a masked value, which was copied from a response.
        '…' => false,
        _ => !character.is_control() && !character.is_whitespace(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_visible_text_of_at_most_255_bytes() {
        for id in ["o'brien@example.com", "USER#7", "åsa", "a\u{30a}sa", "अर्जुन", &"å".repeat(127)] {
            assert!(is_valid_id(id), "{id}");
        }
        for id in [
            "",
            "a b",
            "a%2F",
            "a…@example.com",
            "a\0",
            "a\u{a0}b",
            "\u{9b}",
            "\u{202e}a",
            "\u{fffd}sa",
            &"å".repeat(128),
        ] {
            assert!(!is_valid_id(id), "{id:?}");
        }
    }
}
