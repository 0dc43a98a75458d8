//! Decompression of Brotli request bodies.

use std::io;

use async_compression::Level;
use async_compression::tokio::bufread::BrotliEncoder;
use axum::body::Bytes;
use belfry_api::request::decoding::{Compression, MAX_WINDOW_BYTES};
use futures::TryStreamExt as _;
use tokio::io::AsyncReadExt as _;

async fn compress_brotli(text: &[u8]) -> Vec<u8> {
    let mut compressed = Vec::new();
    BrotliEncoder::with_quality(text, Level::Fastest).read_to_end(&mut compressed).await.unwrap();
    compressed
}

async fn decompress(compressed: &[u8]) -> io::Result<Vec<u8>> {
    let chunks: Vec<Bytes> = Compression::Brotli.decompress(compressed).try_collect().await?;
    Ok(chunks.concat())
}

#[tokio::test]
async fn every_brotli_member_is_read() {
    let long_text = b"0123456789".repeat(5_000);
    let members =
        [compress_brotli(&long_text).await, compress_brotli(b"").await, compress_brotli(b"end").await].concat();
    assert_eq!(decompress(&members).await.unwrap(), [long_text.as_slice(), b"end".as_slice()].concat());
    assert!(decompress(&members[..members.len() - 2]).await.is_err());
}

/// Returns `text` as one uncompressed block, in a stream that declares a window of 1 GiB.
fn large_window_stream(text: &[u8]) -> Vec<u8> {
    let (nibbles, header_bytes): (u64, usize) = if text.len() > 1 << 20 { (6, 6) } else { (4, 5) };
    let length = text.len() as u64 - 1;
    let header: u64 = 0x11 | (30 << 8) | ((nibbles - 4) << 15) | (length << 17) | (1 << (17 + 4 * nibbles));
    [&header.to_le_bytes()[..header_bytes], text, b"\x03".as_slice()].concat()
}

#[tokio::test]
async fn an_oversized_brotli_window_fails_only_when_the_output_exceeds_the_window_limit() {
    let members =
        [large_window_stream(b"one "), compress_brotli(b"two ").await, large_window_stream(b"three")].concat();
    assert_eq!(decompress(&members).await.unwrap(), b"one two three");
    let too_long = [compress_brotli(b"first").await, large_window_stream(&vec![0; MAX_WINDOW_BYTES + 1])].concat();
    assert_eq!(decompress(&too_long).await.err().map(|error| error.kind()), Some(io::ErrorKind::OutOfMemory));
}
