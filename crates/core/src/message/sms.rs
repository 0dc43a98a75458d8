//! SMS rules that several crates share: valid senders, and segment counting.

/// The error message for a sender that [`is_valid_sender`] rejects.
pub const SENDER_RULE: &str = "must be a number such as \"+46701234567\", a short code, a name of at most 11 letters, \
     digits and spaces, or a messaging service ID (MG…)";

/// Whether an SMS can have this sender.
#[must_use]
pub fn is_valid_sender(from: &str) -> bool {
    match (from.strip_prefix('+'), from.strip_prefix("MG")) {
        (Some(digits), _) => (7..=15).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit()),
        (_, Some(id)) if id.len() == 32 => id.bytes().all(|byte| byte.is_ascii_hexdigit()),
        _ => {
            (1..=11).contains(&from.len())
                && from.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_&.".contains(&byte))
        }
    }
}

/// Whether the text has only characters of the GSM alphabet.
#[must_use]
pub fn is_gsm_text(text: &str) -> bool {
    text.chars().all(|character| gsm_width(character).is_some())
}

/// Returns how many segments a text needs. In the GSM alphabet (where some characters count twice), a single segment
/// holds 160 characters and each of several holds 153; otherwise 70 and 67 UTF-16 units. No character is split across
/// segments.
#[must_use]
pub fn count_sms_segments(text: &str) -> usize {
    let widths: Option<Vec<usize>> = text.chars().map(gsm_width).collect();
    let (widths, single_segment_limit, multipart_limit) = match widths {
        Some(widths) => (widths, 160, 153),
        None => (text.chars().map(char::len_utf16).collect(), 70, 67),
    };
    if widths.iter().sum::<usize>() <= single_segment_limit {
        return 1;
    }
    let mut segment_count = 1;
    let mut segment_width = 0;
    for width in widths {
        if segment_width + width > multipart_limit {
            segment_count += 1;
            segment_width = 0;
        }
        segment_width += width;
    }
    segment_count
}

/// A character outside the GSM alphabet, without which a text would need fewer segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CostlyCharacter {
    pub character: char,
    pub segments: usize,
    pub segments_without: usize,
}

impl CostlyCharacter {
    /// Returns `None` if the text has a letter outside the alphabet, because its language then needs the other encoding.
    #[must_use]
    pub fn find(text: &str) -> Option<Self> {
        let mut foreign = text.chars().filter(|character| gsm_width(*character).is_none());
        let character = foreign.clone().next().filter(|_| !foreign.any(char::is_alphanumeric))?;
        let segments = count_sms_segments(text);
        let segments_without = count_sms_segments(&text.replace(|character| gsm_width(character).is_none(), " "));
        (segments_without < segments).then_some(Self { character, segments, segments_without })
    }
}

impl std::fmt::Display for CostlyCharacter {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            out,
            "the character U+{:04X} is outside the GSM alphabet, so the SMS needs {} segments instead of {}",
            u32::from(self.character),
            self.segments,
            self.segments_without
        )
    }
}

/// Returns a character's width in GSM 03.38: one in the basic alphabet, two in the extension, `None` otherwise.
fn gsm_width(c: char) -> Option<usize> {
    const BASIC: &str = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?\
                         ¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà";
    const EXTENSION: &str = "\u{c}^{}\\[~]|€";
    if BASIC.contains(c) { Some(1) } else { EXTENSION.contains(c).then_some(2) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_are_counted_by_encoding() {
        for (text, expected_count) in [
            ("".to_owned(), 1),
            ("æøå".repeat(53), 1),
            ("a".repeat(160), 1),
            ("a".repeat(161), 2),
            ("a".repeat(306), 2),
            ("€".repeat(80), 1),
            ("€".repeat(81), 2),
            // 153 is odd, and an escape pair is not split.
            ("€".repeat(153), 3),
            ("ж".repeat(70), 1),
            ("ж".repeat(71), 2),
            ("😀".repeat(35), 1),
            ("😀".repeat(67), 3),
        ] {
            assert_eq!(count_sms_segments(&text), expected_count, "{text}");
        }
    }
}
