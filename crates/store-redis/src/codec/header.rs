//! Reads and writes the fields that [`super::layout`] defines.

use belfry_domain::{Key, UnixMs};

use super::layout::Field;
use super::{Result, corrupt};

/// Reads fields of a stored value.
pub struct HeaderReader<'a>(pub &'a [u8]);

impl<'a> HeaderReader<'a> {
    pub fn read_bytes(&self, field: Field) -> Result<&'a [u8]> {
        self.0.get(field.offset..field.end()).ok_or_else(|| corrupt("a header"))
    }

    /// Returns everything that follows `field`.
    pub fn bytes_after(&self, field: Field) -> Result<&'a [u8]> {
        self.0.get(field.end()..).ok_or_else(|| corrupt("a header"))
    }

    pub fn read_u64(&self, field: Field) -> Result<u64> {
        Ok(self.read_bytes(field)?.iter().fold(0, |value, byte| value << 8 | u64::from(*byte)))
    }

    pub fn read_u8(&self, field: Field) -> Result<u8> {
        Ok(self.read_bytes(field)?[0])
    }

    pub fn read_usize(&self, field: Field) -> Result<usize> {
        Ok(self.read_u64(field)? as usize)
    }

    pub fn read_time(&self, field: Field) -> Result<UnixMs> {
        Ok(UnixMs(self.read_u64(field)?.cast_signed()))
    }

    pub fn read_str(&self, field: Field) -> Result<&'a str> {
        std::str::from_utf8(self.read_bytes(field)?).map_err(|_| corrupt("a string"))
    }

    pub fn read_key(&self, field: Field) -> Result<Key> {
        let bytes = self.read_bytes(field)?.try_into().map_err(|_| corrupt("an id"))?;
        Ok(Key::from_bytes(bytes))
    }
}

/// Builds a header of `LEN` bytes. Fields that are not set stay zero.
pub struct HeaderWriter<const LEN: usize>(pub [u8; LEN]);

impl<const LEN: usize> HeaderWriter<LEN> {
    pub fn new() -> Self {
        Self([0; LEN])
    }

    /// Sets a field. `bytes` must have the field's length.
    pub fn set(&mut self, field: Field, bytes: impl AsRef<[u8]>) {
        self.0[field.offset..field.end()].copy_from_slice(bytes.as_ref());
    }
}
