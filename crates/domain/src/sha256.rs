//! SHA-256, on `ring`. Every message is hashed several times, and `ring` has assembly code for CPUs without SHA
//! instructions, where `sha2` falls back to portable code.

use ring::digest::{Context, Digest, SHA256, digest};

#[must_use]
pub fn sha256(bytes: impl AsRef<[u8]>) -> [u8; 32] {
    to_array(digest(&SHA256, bytes.as_ref()))
}

/// Hashes `prefix`, then each part after its length (eight bytes, big endian). The lengths keep `("ab", "c")` and
/// `("a", "bc")` apart.
#[must_use]
pub fn sha256_of_parts<'a>(prefix: &[u8], parts: impl IntoIterator<Item = &'a [u8]>) -> [u8; 32] {
    let mut context = Context::new(&SHA256);
    context.update(prefix);
    for part in parts {
        context.update(&(part.len() as u64).to_be_bytes());
        context.update(part);
    }
    to_array(context.finish())
}

fn to_array(digest: Digest) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(digest.as_ref());
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hex;

    #[test]
    fn matches_the_published_test_vector() {
        assert_eq!(hex(&sha256("abc")), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    }

    #[test]
    fn parts_are_hashed_after_their_lengths() {
        let parts: [&[u8]; 2] = [b"ab", b"c"];
        assert_eq!(sha256_of_parts(b"x", parts), sha256(b"x\0\0\0\0\0\0\0\x02ab\0\0\0\0\0\0\0\x01c"));
    }
}
