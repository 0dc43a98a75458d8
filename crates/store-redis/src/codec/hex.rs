//! Stores hex strings compactly as the bytes they represent.

use std::borrow::Cow;

use minicbor::decode::Error;
use minicbor::encode::Write;
use minicbor::{Decode, Decoder, Encode, Encoder};

/// Text that is usually lowercase hex and then stored as bytes. Any other text is stored unchanged.
pub struct Hex<'a>(pub Cow<'a, str>);

impl<C> Encode<C> for Hex<'_> {
    fn encode<W: Write>(&self, out: &mut Encoder<W>, _: &mut C) -> Result<(), minicbor::encode::Error<W::Error>> {
        let mut buffer = [0; 32];
        match decode_hex_into(&self.0, &mut buffer) {
            Some(bytes) => out.bytes(bytes)?,
            None => out.str(&self.0)?,
        };
        Ok(())
    }
}

impl<'b, C> Decode<'b, C> for Hex<'b> {
    fn decode(input: &mut Decoder<'b>, _: &mut C) -> Result<Self, Error> {
        match input.datatype()? {
            minicbor::data::Type::Bytes => Ok(Self(Cow::Owned(belfry_domain::hex(input.bytes()?)))),
            _ => Ok(Self(Cow::Borrowed(input.str()?))),
        }
    }
}

/// Decodes lowercase hex into `buffer`. Returns `None` if the text is not hex or does not fit.
pub fn decode_hex_into<'a>(text: &str, buffer: &'a mut [u8; 32]) -> Option<&'a [u8]> {
    let length = text.len() / 2;
    if !text.len().is_multiple_of(2) || length > buffer.len() {
        return None;
    }
    for (byte, pair) in buffer.iter_mut().zip(text.as_bytes().as_chunks().0) {
        *byte = decode_hex_pair(pair)?;
    }
    Some(&buffer[..length])
}

/// Like [`decode_hex_into`], for any length.
pub fn decode_hex(text: &str) -> Option<Vec<u8>> {
    let has_even_length = text.len().is_multiple_of(2);
    has_even_length.then(|| text.as_bytes().as_chunks().0.iter().map(decode_hex_pair).collect())?
}

fn decode_hex_pair(pair: &[u8; 2]) -> Option<u8> {
    let (high, low) = (NIBBLES[usize::from(pair[0])], NIBBLES[usize::from(pair[1])]);
    (high | low < 16).then_some(high << 4 | low)
}

/// The value of each hex digit, or more than 15 for other bytes. A lookup table, because the CPU cannot predict whether
/// a hash's next digit is a letter.
const NIBBLES: [u8; 256] = {
    let (mut nibbles, mut nibble) = ([u8::MAX; 256], 0);
    while nibble < 16 {
        nibbles[b"0123456789abcdef"[nibble as usize] as usize] = nibble;
        nibble += 1;
    }
    nibbles
};
