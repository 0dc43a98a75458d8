//! Searches bytes in blocks that the compiler can vectorize. Predicates must be free of branches. To find up to three
//! particular bytes, use `memchr`.

const BLOCK_LEN: usize = 16;

/// Returns the index of the first matching byte.
#[inline]
pub fn position(bytes: &[u8], predicate: impl Fn(u8) -> bool) -> Option<usize> {
    let (blocks, tail) = bytes.as_chunks::<BLOCK_LEN>();
    for (index, block) in blocks.iter().enumerate() {
        let flags =
            u128::from_le_bytes(std::array::from_fn(|offset| if predicate(block[offset]) { u8::MAX } else { 0 }));
        if flags != 0 {
            return Some(index * BLOCK_LEN + flags.trailing_zeros() as usize / 8);
        }
    }
    Some(blocks.len() * BLOCK_LEN + tail.iter().position(|byte| predicate(*byte))?)
}

/// Counts the matching bytes.
#[inline]
pub fn count(bytes: &[u8], predicate: impl Fn(u8) -> bool) -> usize {
    // The count of a block fits in one byte.
    let count_block = |block: &[u8]| block.iter().map(|byte| u8::from(predicate(*byte))).sum::<u8>();
    bytes.chunks(128).map(count_block).map(usize::from).sum()
}
