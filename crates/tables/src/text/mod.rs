//! Tables in text files: decodes the text, detects its syntax, and passes it to that syntax's parser.

mod delimited;
mod envelope;
mod joined_rows;
mod json;
mod scanner;
mod splitter;

use belfry_core::text::starts_with_nul;
use encoding_rs::{Decoder, DecoderResult, UTF_8};

use crate::columns::Schema;
use crate::item::{Item, TableError};
use crate::options::Options;
use delimited::DelimitedParser;
use json::{JsonLayout, JsonLinesParser, JsonValuesParser};

/// Size of the buffer through which text is converted to UTF-8.
const TRANSCODE_BUFFER_BYTES: usize = 4096;

pub(crate) struct TextReader {
    /// Decodes as the byte order mark says, or else the `encoding` option, or else as UTF-8. Nothing is guessed: most
    /// encodings can decode any bytes, and a wrong guess sends `Dvořák` as `Dvoøák`.
    decoder: Decoder,
    /// The 1-based line that the decoder has reached.
    line: u64,
    is_after_carriage_return: bool,
    parser: Parser,
}

enum Parser {
    Delimited(Box<DelimitedParser>),
    JsonLines(Box<JsonLinesParser>),
    JsonValues(Box<JsonValuesParser>),
    JsonObject(Box<UndecidedObject>),
}

/// The start of a file whose first JSON object may be a record or an envelope.
struct UndecidedObject {
    buffered_text: Vec<u8>,
    /// The file's layout if the object is a record.
    record_layout: JsonLayout,
    schema: &'static Schema,
    options: Options,
}

impl TextReader {
    /// Creates the reader for a file that starts with `head`, which the caller must also pass to [`Self::push`].
    pub fn new(head: &[u8], schema: &'static Schema, options: &Options) -> Result<Self, TableError> {
        let encoding = options.encoding.unwrap_or(UTF_8);
        let (head, used_encoding, _) = encoding.decode(head);
        if starts_with_nul(&head) {
            return Err(TableError::Encoding { line: 1, encoding: used_encoding.name().to_owned() });
        }
        let parser = match JsonLayout::detect(&head) {
            Some(record_layout) if record_layout != JsonLayout::Array && !schema.json_envelopes.is_empty() => {
                let options = options.clone();
                Parser::JsonObject(Box::new(UndecidedObject {
                    buffered_text: Vec::new(),
                    record_layout,
                    schema,
                    options,
                }))
            }
            Some(layout) => Parser::for_json(layout, schema),
            None if options.is_json => Parser::for_json(JsonLayout::Lines, schema),
            None => Parser::Delimited(Box::new(DelimitedParser::new(schema, options))),
        };
        Ok(Self { decoder: encoding.new_decoder(), line: 1, is_after_carriage_return: false, parser })
    }

    pub fn push(&mut self, mut bytes: &[u8], is_last: bool, items: &mut Vec<Item>) -> Result<(), TableError> {
        let mut buffer = [0; TRANSCODE_BUFFER_BYTES];
        loop {
            let (result, bytes_read, bytes_written) =
                self.decoder.decode_to_utf8_without_replacement(bytes, &mut buffer, is_last);
            self.count_lines(&buffer[..bytes_written]);
            self.parser.push(&buffer[..bytes_written], items)?;
            match result {
                DecoderResult::OutputFull => bytes = &bytes[bytes_read..],
                DecoderResult::InputEmpty if is_last => return self.parser.finish(items),
                DecoderResult::InputEmpty => return Ok(()),
                DecoderResult::Malformed(..) => {
                    let encoding = self.decoder.encoding().name().to_owned();
                    return Err(TableError::Encoding { line: self.line, encoding });
                }
            }
        }
    }

    /// Counts LF, CRLF and CR as one line break each.
    fn count_lines(&mut self, text: &[u8]) {
        for &byte in text {
            self.line += u64::from(byte == b'\r' || byte == b'\n' && !self.is_after_carriage_return);
            self.is_after_carriage_return = byte == b'\r';
        }
    }
}

/// Returns a record's text. Concatenated files have a byte order mark at the start of each part, and DOS programs end a
/// file with Ctrl-Z.
fn record_text(record: &[u8]) -> &str {
    let text = str::from_utf8(record).expect("records are cut from decoded text at ASCII characters");
    text.trim_start_matches('\u{feff}').trim_end_matches('\u{1a}')
}

impl Parser {
    fn for_json(layout: JsonLayout, schema: &'static Schema) -> Self {
        match layout {
            JsonLayout::Lines => Self::JsonLines(Box::new(JsonLinesParser::new(schema.max_row_bytes))),
            _ => Self::JsonValues(Box::new(JsonValuesParser::new(layout, schema))),
        }
    }

    /// Replaces [`Self::JsonObject`] with the parser for the file's layout, and passes it the buffered text.
    fn choose_json_layout(&mut self, items: &mut Vec<Item>) -> Result<(), TableError> {
        let Self::JsonObject(object) = self else { return Ok(()) };
        let text = std::mem::take(&mut object.buffered_text);
        let head = &text[..text.len().min(object.schema.max_row_bytes)];
        let is_envelope = envelope::is_envelope(head, object.schema, &object.options)?;
        *self = Self::for_json(if is_envelope { JsonLayout::Envelope } else { object.record_layout }, object.schema);
        self.push(&text, items)
    }

    fn push(&mut self, bytes: &[u8], items: &mut Vec<Item>) -> Result<(), TableError> {
        match self {
            Self::Delimited(parser) => parser.push(bytes, items),
            Self::JsonLines(parser) => parser.push(bytes, items),
            Self::JsonValues(parser) => parser.push(bytes, items),
            Self::JsonObject(object) => {
                object.buffered_text.extend_from_slice(bytes);
                let holds_any_record = object.buffered_text.len() >= object.schema.max_row_bytes;
                if holds_any_record { self.choose_json_layout(items) } else { Ok(()) }
            }
        }
    }

    fn finish(&mut self, items: &mut Vec<Item>) -> Result<(), TableError> {
        match self {
            Self::Delimited(parser) => parser.finish(items),
            Self::JsonLines(parser) => {
                parser.end_line(items);
                Ok(())
            }
            Self::JsonValues(parser) => parser.finish(),
            Self::JsonObject(_) => {
                self.choose_json_layout(items)?;
                self.finish(items)
            }
        }
    }
}
