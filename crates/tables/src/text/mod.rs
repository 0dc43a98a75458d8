//! Tables in text files: detects the encoding and the syntax, and passes the text to that syntax's parser.

mod charset;
mod delimited;
mod joined_rows;
mod json;
mod scanner;
mod splitter;

use encoding_rs::{CoderResult, Decoder, Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::columns::Schema;
use crate::item::{Item, TableError};
use crate::options::Options;
use charset::CharsetDecoder;
use delimited::DelimitedParser;
use json::{JsonLayout, JsonLinesParser, JsonValuesParser};

/// Size of the buffer through which text is converted to UTF-8.
const TRANSCODE_BUFFER_BYTES: usize = 4096;

pub(crate) struct TextReader {
    /// Converts the file to UTF-8, if it is known to have another encoding.
    transcoder: Option<Decoder>,
    charset: CharsetDecoder,
    parser: Parser,
}

enum Parser {
    Delimited(Box<DelimitedParser>),
    JsonLines(Box<JsonLinesParser>),
    JsonValues(JsonValuesParser),
}

impl TextReader {
    /// Creates the reader for a file that starts with `head`. Also returns the length of the byte order mark, which the
    /// caller must skip before calling [`Self::push`].
    pub fn new(head: &[u8], schema: &'static Schema, options: &Options) -> (Self, usize) {
        let (encoding, bom_length) = match (Encoding::for_bom(head), head) {
            (Some((encoding, length)), _) => (Some(encoding), length),
            (None, _) if options.encoding.is_some() => (options.encoding, 0),
            (None, [1..=0xff, 0, 1..=0xff, 0, ..]) => (Some(UTF_16LE), 0),
            (None, [0, 1..=0xff, 0, 1..=0xff, ..]) => (Some(UTF_16BE), 0),
            (None, _) => (None, 0),
        };
        let (head, _) = encoding.unwrap_or(UTF_8).decode_without_bom_handling(&head[bom_length..]);
        let max_row_bytes = schema.max_row_bytes;
        let parser = match JsonLayout::detect(&head, schema).or(options.is_json.then_some(JsonLayout::Lines)) {
            Some(JsonLayout::Lines) => Parser::JsonLines(Box::new(JsonLinesParser::new(max_row_bytes))),
            Some(layout) => Parser::JsonValues(JsonValuesParser::new(layout, max_row_bytes)),
            None => Parser::Delimited(Box::new(DelimitedParser::new(schema, options))),
        };
        let transcoder = encoding
            .filter(|detected_encoding| *detected_encoding != UTF_8)
            .map(Encoding::new_decoder_without_bom_handling);
        (Self { transcoder, charset: CharsetDecoder::new(encoding), parser }, bom_length)
    }

    pub fn push(&mut self, mut bytes: &[u8], is_last: bool, items: &mut Vec<Item>) -> Result<(), TableError> {
        if let Some(transcoder) = &mut self.transcoder {
            let mut buffer = [0; TRANSCODE_BUFFER_BYTES];
            loop {
                let (result, bytes_read, bytes_written, _) = transcoder.decode_to_utf8(bytes, &mut buffer, is_last);
                self.parser.push(&buffer[..bytes_written], &mut self.charset, items)?;
                bytes = &bytes[bytes_read..];
                if result == CoderResult::InputEmpty {
                    break;
                }
            }
        } else {
            self.parser.push(bytes, &mut self.charset, items)?;
        }
        if is_last { self.parser.finish(&mut self.charset, items) } else { Ok(()) }
    }
}

impl Parser {
    fn push(&mut self, bytes: &[u8], charset: &mut CharsetDecoder, items: &mut Vec<Item>) -> Result<(), TableError> {
        match self {
            Self::Delimited(parser) => parser.push(bytes, charset, items),
            Self::JsonLines(parser) => parser.push(bytes, charset, items),
            Self::JsonValues(parser) => parser.push(bytes, charset, items),
        }
    }

    fn finish(&mut self, charset: &mut CharsetDecoder, items: &mut Vec<Item>) -> Result<(), TableError> {
        match self {
            Self::Delimited(parser) => parser.finish(charset, items),
            Self::JsonLines(parser) => {
                parser.end_line(charset, items);
                Ok(())
            }
            Self::JsonValues(parser) => parser.finish(),
        }
    }
}
