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

/// Bytes before compressed text: the tag and the text's length.
const COMPRESSED_PREFIX_LEN: usize = 5;

/// Returns the room that [`compress`] needs for `text`.
pub const fn max_compressed_len(text: &[u8]) -> usize {
    COMPRESSED_PREFIX_LEN + lz4_flex::block::get_maximum_output_size(text.len())
}

/// Appends compressed text, or plain text if compression saves nothing.
pub fn compress(text: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.push(TAG_COMPRESSED);
    out.extend(u32::try_from(text.len()).unwrap_or(u32::MAX).to_be_bytes());
    let block_start = out.len();
    out.resize(start + max_compressed_len(text), 0);
    match lz4_flex::block::compress_into_with_dict(text, &mut out[block_start..], DICTIONARY) {
        Ok(block_len) if COMPRESSED_PREFIX_LEN + block_len <= text.len() => out.truncate(block_start + block_len),
        _ => {
            out.truncate(start);
            out.push(TAG_PLAIN);
            out.extend(text);
        }
    }
}

/// Appends inputs, prefixed with the digests of their attachments.
pub fn encode_inputs(text: &[u8], attachments: &[AttachmentBlob], out: &mut Vec<u8>) -> Result<()> {
    if !attachments.is_empty() {
        let too_many_error = || StoreError::Unavailable(format!("too many attachments: {}", attachments.len()).into());
        out.extend([TAG_ATTACHMENTS, u8::try_from(attachments.len()).map_err(|_| too_many_error())?]);
        attachments.iter().for_each(|attachment| out.extend(attachment.id.as_bytes()));
    }
    compress(text, out);
    Ok(())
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
