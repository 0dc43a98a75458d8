//! Decodes one record at a time. A file that does not declare its encoding is UTF-8 or Windows-1252, which cannot be
//! told apart until the first non-ASCII byte, perhaps after a million rows.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

use crate::item::{Item, LineProblem};

const UNKNOWN_ENCODING_MESSAGE: &str =
    "is neither UTF-8 nor Windows-1252; save the file as UTF-8, or name its encoding with the encoding option";
const READ_AS_WINDOWS_1252_MESSAGE: &str =
    "is not UTF-8, so the file was read as Windows-1252; if it has another encoding, name it with the encoding option";
const MIXED_ENCODINGS_MESSAGE: &str =
    "is not UTF-8, though later lines are; the file mixes encodings, so save it as UTF-8";
/// Western European words have fewer consecutive accented letters than this; words in other scripts have more.
const NON_WESTERN_RUN_LENGTH: usize = 4;

pub(super) struct CharsetDecoder {
    /// The encoding from which the bytes have already been converted to UTF-8.
    transcoded_from: Option<&'static Encoding>,
    is_known_utf8: bool,
    first_windows_1252_line: Option<u64>,
}

impl CharsetDecoder {
    pub fn new(declared_encoding: Option<&'static Encoding>) -> Self {
        let transcoded_from = declared_encoding.filter(|encoding| *encoding != UTF_8);
        Self { transcoded_from, is_known_utf8: declared_encoding.is_some(), first_windows_1252_line: None }
    }

    /// Decodes the record at `line`, and appends a note if the file turns out to be Windows-1252 or mixed.
    pub fn decode<'a>(
        &mut self,
        bytes: &'a [u8],
        line: u64,
        items: &mut Vec<Item>,
    ) -> Result<Cow<'a, str>, LineProblem> {
        let Ok(text) = std::str::from_utf8(bytes) else { return self.decode_windows_1252(bytes, line, items) };
        if let Some(encoding) = self.transcoded_from
            && text.contains(char::REPLACEMENT_CHARACTER)
        {
            return Err(LineProblem::corruption(
                line,
                format!("is not valid {}; save the file as UTF-8", encoding.name()),
            ));
        }
        if !self.is_known_utf8 && !text.is_ascii() {
            self.is_known_utf8 = true;
            items.extend(
                self.first_windows_1252_line
                    .map(|first_line| Item::Note(LineProblem::corruption(first_line, MIXED_ENCODINGS_MESSAGE))),
            );
        }
        // Concatenated files have a byte order mark at the start of each part, and DOS programs end a file with Ctrl-Z.
        Ok(Cow::Borrowed(text.trim_start_matches('\u{feff}').trim_end_matches('\u{1a}')))
    }

    fn decode_windows_1252<'a>(
        &mut self,
        bytes: &'a [u8],
        line: u64,
        items: &mut Vec<Item>,
    ) -> Result<Cow<'a, str>, LineProblem> {
        if self.is_known_utf8 {
            return Err(LineProblem::corruption(
                line,
                "is not UTF-8, unlike the rest of the file; its encoding is damaged",
            ));
        }
        let (text, _) = WINDOWS_1252.decode_without_bom_handling(bytes);
        if is_mostly_utf8(bytes) || !is_western_text(&text) {
            return Err(LineProblem::corruption(line, UNKNOWN_ENCODING_MESSAGE));
        }
        if self.first_windows_1252_line.is_none() {
            self.first_windows_1252_line = Some(line);
            items.push(Item::Note(LineProblem::new(line, READ_AS_WINDOWS_1252_MESSAGE)));
        }
        Ok(text)
    }
}

fn is_mostly_utf8(bytes: &[u8]) -> bool {
    let valid_non_ascii_count =
        bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|c| !c.is_ascii()).count();
    valid_non_ascii_count >= bytes.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count()
}

/// Whether the text is plausible in a Western European language. Any bytes can be decoded as Windows-1252, but text in
/// other encodings then shows long runs of accents, or capitals and symbols inside words.
fn is_western_text(text: &str) -> bool {
    let characters: Vec<char> = text.chars().collect();
    let has_long_non_ascii_run = characters.split(char::is_ascii).any(|run| {
        run.len() >= NON_WESTERN_RUN_LENGTH && run.iter().filter(|character| character.is_alphabetic()).count() > 1
    });
    let has_symbol_inside_word = |window: &[char]| {
        let is_unexpected_character =
            !window[1].is_ascii() && !window[1].is_lowercase() && !"’‘´–—…·•®™\u{a0}\u{ad}".contains(window[1]);
        is_unexpected_character && window[0].is_alphabetic() && window[2].is_lowercase()
    };
    let has_control_character = characters.iter().any(|character| ('\u{80}'..='\u{9f}').contains(character));
    !has_long_non_ascii_run && !has_control_character && !characters.windows(3).any(has_symbol_inside_word)
}
