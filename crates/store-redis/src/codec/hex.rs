//! Stores hex strings compactly as the bytes they represent.

use std::borrow::Cow;

use minicbor::decode::Error;
use minicbor::encode::Write;
use minicbor::{Decode, Decoder, Encode, Encoder};

/// Text that is usually lowercase hex and then stored as bytes. Any other text is stored unchanged.
pub struct Hex<'a>(pub Cow<'a, str>);

impl<C> Encode<C> for Hex<'_> {
    fn encode<W: Write>(&self, out: &mut Encoder<W>, _: &mut C) -> Result<(), minicbor::encode::Error<W::Error>> {
        match belfry_domain::decode_hex::<Vec<u8>>(&self.0).filter(|bytes| bytes.len() <= 32) {
            Some(bytes) => out.bytes(&bytes)?,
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
