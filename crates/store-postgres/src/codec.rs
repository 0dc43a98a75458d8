//! The encoding of records, inputs and duplicate logs. The first byte names the format.
//!
//! Records and duplicate logs are JSON with the same stable field names as in SQLite.

use belfry_core::ports::support::DuplicateRequest;
use belfry_core::stored;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Key, NotificationId, UnixMs};
use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress, Status};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, Result};

/// Format byte of uncompressed text.
const FORMAT_PLAIN: u8 = 0;
/// Format byte of compressed text: its length (four bytes, big endian), then an LZ4 block that uses [`DICTIONARY`].
const FORMAT_LZ4: u8 = 1;
/// The compression dictionary: text that most records share. It must never change; changes need a new format byte.
const DICTIONARY: &[u8] = include_bytes!("dictionary-1.txt");
/// Like [`FORMAT_LZ4`], with a raw Deflate stream that uses [`RECORD_DICTIONARY`]. A record is
/// mostly hexadecimal hashes, which LZ4 cannot shorten. LZ4 is quicker, but its records are over half as large again,
/// and disk costs an operator more than CPU time does.
const FORMAT_DEFLATE: u8 = 2;
/// Must never change either.
const RECORD_DICTIONARY: &[u8] = include_bytes!("dictionary-2.txt");
/// Maximum length of a text that is compressed. A greater length in a compressed value means corruption.
const MAX_COMPRESSED_TEXT_BYTES: usize = 64 << 20;

/// A duplicate request's time, entry point and requester.
type StoredDuplicate = (UnixMs, String, Option<String>);

pub(crate) fn encode_text(text: &str) -> Vec<u8> {
    if text.len() <= MAX_COMPRESSED_TEXT_BYTES {
        let block = lz4_flex::block::compress_with_dict(text.as_bytes(), DICTIONARY);
        if block.len() + 4 < text.len() {
            return with_header(FORMAT_LZ4, text, &block);
        }
    }
    [&[FORMAT_PLAIN][..], text.as_bytes()].concat()
}

fn with_header(format: u8, text: &str, compressed: &[u8]) -> Vec<u8> {
    [&[format][..], &(text.len() as u32).to_be_bytes(), compressed].concat()
}

pub(crate) fn decode_text(bytes: &[u8]) -> Result<String> {
    let text = match bytes {
        [FORMAT_PLAIN, text @ ..] => Some(text.to_vec()),
        [FORMAT_LZ4, rest @ ..] => decompress(rest),
        [FORMAT_DEFLATE, rest @ ..] => inflate(rest),
        _ => return Err(Error::Corrupt("a value in an unknown format")),
    };
    text.and_then(|text| String::from_utf8(text).ok()).ok_or(Error::Corrupt("a damaged value"))
}

fn split_length(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (length, compressed) = bytes.split_first_chunk::<4>()?;
    let length = u32::from_be_bytes(*length) as usize;
    (length <= MAX_COMPRESSED_TEXT_BYTES).then_some((length, compressed))
}

fn decompress(bytes: &[u8]) -> Option<Vec<u8>> {
    let (length, block) = split_length(bytes)?;
    lz4_flex::block::decompress_with_dict(block, length, DICTIONARY).ok()
}

fn inflate(bytes: &[u8]) -> Option<Vec<u8>> {
    let (length, stream) = split_length(bytes)?;
    let mut decompressor = Decompress::new(false);
    decompressor.set_dictionary(RECORD_DICTIONARY).ok()?;
    let mut text = Vec::with_capacity(length);
    let status = decompressor.decompress_vec(stream, &mut text, FlushDecompress::Finish).ok()?;
    (status == Status::StreamEnd && text.len() == length).then_some(text)
}

fn to_json(value: &impl Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|_| Error::Corrupt("a record"))
}

fn decode_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    stored::decode("a record in Postgres", decode_text(bytes)?.as_bytes()).map_err(Error::Decode)
}

/// Encodes a batch of records with one compressor, whose state takes several hundred kilobytes.
pub(crate) struct RecordEncoder(Compress);

impl RecordEncoder {
    pub fn new() -> Self {
        Self(Compress::new(Compression::default(), false))
    }

    pub fn encode(&mut self, record: &NotificationRecord) -> Result<Vec<u8>> {
        let json = to_json(record)?;
        Ok(self.deflate(&json).unwrap_or_else(|| encode_text(&json)))
    }

    /// Returns `None` if that would not shorten the text.
    fn deflate(&mut self, text: &str) -> Option<Vec<u8>> {
        let compressor = (text.len() <= MAX_COMPRESSED_TEXT_BYTES).then_some(&mut self.0)?;
        compressor.reset();
        compressor.set_dictionary(RECORD_DICTIONARY).ok()?;
        let mut stream = Vec::with_capacity(text.len());
        let status = compressor.compress_vec(text.as_bytes(), &mut stream, FlushCompress::Finish).ok()?;
        (status == Status::StreamEnd).then(|| with_header(FORMAT_DEFLATE, text, &stream))
    }
}

pub(crate) fn decode_record(bytes: &[u8]) -> Result<NotificationRecord> {
    decode_json(bytes)
}

/// Encodes a record's log of duplicate requests. An empty log is stored as NULL.
pub(crate) fn encode_duplicates(duplicates: &[DuplicateRequest]) -> Result<Option<Vec<u8>>> {
    let stored: Vec<StoredDuplicate> = duplicates
        .iter()
        .map(|request| (request.at, request.entry_point.name().to_owned(), request.requested_by.clone()))
        .collect();
    (!stored.is_empty()).then(|| to_json(&stored).map(|json| encode_text(&json))).transpose()
}

/// Decodes a record's log of duplicate requests, omitting entries whose entry point this build does not know.
pub(crate) fn decode_duplicates(bytes: Option<&[u8]>) -> Result<Vec<DuplicateRequest>> {
    let stored: Vec<StoredDuplicate> = bytes.map(decode_json).transpose()?.unwrap_or_default();
    let to_request = |(at, entry_point, requested_by): StoredDuplicate| {
        Some(DuplicateRequest { at, entry_point: entry_point.parse().ok()?, requested_by })
    };
    Ok(stored.into_iter().filter_map(to_request).collect())
}

pub(crate) fn encode_ids(ids: &[NotificationId]) -> Vec<&[u8]> {
    ids.iter().map(|id| id.0.as_bytes().as_slice()).collect()
}

pub(crate) fn decode_id(bytes: &[u8]) -> Result<NotificationId> {
    bytes.try_into().map(|bytes| NotificationId(Key::from_bytes(bytes))).map_err(|_| Error::Corrupt("an id"))
}

#[cfg(test)]
mod tests {
    use belfry_core::ports::StoreError;
    use belfry_domain::timeline::EntryPoint;
    use belfry_domain::{hex, sha256};

    use super::*;

    fn decode(bytes: &[u8]) -> std::result::Result<String, StoreError> {
        Ok(decode_text(bytes)?)
    }

    #[test]
    fn stored_formats_never_change() {
        assert_eq!(hex(&sha256(DICTIONARY)[..8]), "7026d046f26cf20f");
        assert_eq!(decode(b"\x00text").unwrap(), "text");
        // An LZ4 block that copies the dictionary's last eight bytes and appends five literal bytes.
        assert_eq!(decode(b"\x01\x00\x00\x00\x0d\x04\x08\x00\x50 more").unwrap(), "eats\":0} more");
        assert_eq!(hex(&sha256(RECORD_DICTIONARY)[..8]), "9dac4e584da0877d");
        // Written by zlib.
        assert_eq!(decode(b"\x02\x00\x00\x00\x11\x43\x66\x2b\xe4\xe6\x17\xa5\x02\x00").unwrap(), "\"repeats\":0} more");

        let log = decode_duplicates(Some(&b"\x00[[5,\"http\",\"key_1\"],[6,\"newer\",null]]"[..]));
        let expected =
            DuplicateRequest { at: UnixMs(5), entry_point: EntryPoint::Http, requested_by: Some("key_1".into()) };
        assert_eq!(log.ok(), Some(vec![expected]));
    }

    #[test]
    fn text_round_trips_in_the_shorter_format() {
        for (text, format) in
            [(String::new(), FORMAT_PLAIN), ("a\0ü".into(), FORMAT_PLAIN), ("ab".repeat(99), FORMAT_LZ4)]
        {
            let encoded = encode_text(&text);
            assert_eq!((encoded[0], decode(&encoded).unwrap()), (format, text));
        }
    }

    #[test]
    fn each_deflated_text_of_a_batch_can_be_read_alone() {
        let mut encoder = RecordEncoder::new();
        for count in [3, 2_000, 5, 5, 40] {
            let text: String = (0_u32..count).map(|number| hex(&sha256(number.to_be_bytes())) + "ü").collect();
            assert_eq!(decode(&encoder.deflate(&text).unwrap()).unwrap(), text);
            assert_eq!(encoder.deflate("a"), None);
        }
    }

    #[test]
    fn a_deflated_text_that_is_cut_or_has_another_length_is_corrupt() {
        let encoded = RecordEncoder::new().deflate(&"ab".repeat(99)).unwrap();
        let cut = (0..encoded.len()).map(|length| encoded[..length].to_vec());
        let mislabelled = [197, 199].map(|length| [&encoded[..4], &[length], &encoded[5..]].concat());
        for bytes in cut.chain(mislabelled) {
            assert!(matches!(decode(&bytes), Err(StoreError::Corrupt(_))), "{bytes:?}");
        }
    }

    #[test]
    fn damaged_values_are_corrupt() {
        for bytes in
            [&b""[..], b"\x07text", b"\x00\xff", b"\x01\x00", b"\x01\xff\xff\xff\xff\x00", b"\x01\x00\x00\x00\x09\xf0"]
        {
            assert!(matches!(decode(bytes), Err(StoreError::Corrupt(_))), "{bytes:?}");
        }
    }
}
