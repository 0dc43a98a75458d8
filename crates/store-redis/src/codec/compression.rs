//! Compresses a notification's stored inputs (its content or template data) with a dictionary of common text.

use belfry_core::message::attachments::{AttachmentBlob, DIGEST_LEN};
use belfry_core::ports::StoreError;

use super::layout::TAG_ATTACHMENTS;
use super::{Result, corrupt};

/// The compression dictionary. It must never change; a new dictionary needs a new format tag.
const DICTIONARY: &[u8] = include_bytes!("../inputs-1.json");
// Format tags: the first byte of a stored value. The third tag, `TAG_ATTACHMENTS`, is defined in `layout`.
const TAG_PLAIN: u8 = 0;
const TAG_COMPRESSED: u8 = 1;
/// Maximum size of decompressed inputs. Valid inputs are smaller: a request has at most 10 MiB of attachments.
const MAX_DECOMPRESSED_BYTES: usize = 64 << 20;

/// Compresses text, or stores it plain if compression saves nothing.
pub fn compress(text: &[u8]) -> Vec<u8> {
    let compressed = lz4_flex::block::compress_with_dict(text, DICTIONARY);
    if compressed.len() + 4 >= text.len() {
        return [&[TAG_PLAIN][..], text].concat();
    }
    let length = u32::try_from(text.len()).unwrap_or(u32::MAX).to_be_bytes();
    [&[TAG_COMPRESSED][..], &length, &compressed].concat()
}

/// Encodes inputs for storage, prefixed with the digests of their attachments.
pub fn encode_inputs(text: &[u8], attachments: &[AttachmentBlob]) -> Result<Vec<u8>> {
    let compressed = compress(text);
    if attachments.is_empty() {
        return Ok(compressed);
    }
    let too_many_error = || StoreError::Unavailable(format!("too many attachments: {}", attachments.len()));
    let mut encoded = vec![TAG_ATTACHMENTS, u8::try_from(attachments.len()).map_err(|_| too_many_error())?];
    attachments.iter().for_each(|attachment| encoded.extend(attachment.id.as_bytes()));
    encoded.extend(compressed);
    Ok(encoded)
}

pub fn decode_inputs(bytes: &[u8]) -> Result<Vec<u8>> {
    match bytes {
        [TAG_ATTACHMENTS, attachment_count, rest @ ..] => decompress(
            rest.get(usize::from(*attachment_count) * DIGEST_LEN..).ok_or_else(|| corrupt("the attachment list"))?,
        ),
        text => decompress(text),
    }
}

pub fn decompress(bytes: &[u8]) -> Result<Vec<u8>> {
    match bytes.split_first() {
        Some((&TAG_PLAIN, text)) => Ok(text.to_vec()),
        Some((&TAG_COMPRESSED, rest)) => {
            let (length, compressed) = rest.split_first_chunk::<4>().ok_or_else(|| corrupt("a string"))?;
            let length = u32::from_be_bytes(*length) as usize;
            if length > MAX_DECOMPRESSED_BYTES {
                return Err(corrupt("a string length"));
            }
            lz4_flex::block::decompress_with_dict(compressed, length, DICTIONARY).map_err(|_| corrupt("a string"))
        }
        _ => Err(corrupt("a string")),
    }
}
