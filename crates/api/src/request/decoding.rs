//! Decompresses request bodies as a stream, so that size limits apply to the decompressed bytes.

use std::io;

use async_compression::tokio::bufread::{BrotliDecoder, GzipDecoder};
use axum::body::Bytes;
use axum::http::{HeaderMap, header};
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, Chain};
use tokio_util::io::ReaderStream;

/// Size of the chunks that a decoder yields.
const CHUNK_BYTES: usize = 16 * 1024;
/// The first byte of a Brotli stream that uses the large-window extension. The low six bits of the next byte are the
/// base-2 logarithm of the stream's window size, which can be up to 1 GiB.
const BROTLI_LARGE_WINDOW: u8 = 0x11;
/// Base-2 logarithm of the largest window that is allocated, which is also the largest in standard Brotli.
const MAX_WINDOW_BITS: u8 = 24;
/// Size of the largest window (RFC 7932, 9.1).
pub const MAX_WINDOW_BYTES: usize = (1 << MAX_WINDOW_BITS) - 16;

/// The compression that a Content-Encoding header names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    Gzip,
    Brotli,
}

impl Compression {
    /// Returns `None` for an uncompressed body. The outermost middleware has already rejected unknown codings.
    pub(crate) fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let coding = headers.get(header::CONTENT_ENCODING)?.as_bytes().trim_ascii();
        let known_codings = [("gzip", Self::Gzip), ("br", Self::Brotli)];
        known_codings
            .into_iter()
            .find(|(name, _)| coding.eq_ignore_ascii_case(name.as_bytes()))
            .map(|(_, compression)| compression)
    }

    /// Maximum memory that the decoder uses, in bytes: its window and its tables.
    pub(crate) const fn decoder_bytes(self) -> usize {
        match self {
            Self::Gzip => 128 * 1024,
            Self::Brotli => 20 * 1024 * 1024,
        }
    }

    /// Decompresses `input`, which may be several concatenated streams, called members (RFC 1952, 2.2). All are read,
    /// because stopping after the first would truncate an audience upload. The output fails with
    /// [`io::ErrorKind::OutOfMemory`] at the point where decoding needs a window above the limit.
    pub fn decompress<'a>(self, input: impl AsyncBufRead + Send + Unpin + 'a) -> BoxStream<'a, io::Result<Bytes>> {
        match self {
            Self::Gzip => {
                let mut decoder = GzipDecoder::new(input);
                decoder.multiple_members(true);
                ReaderStream::with_capacity(decoder, CHUNK_BYTES).boxed()
            }
            Self::Brotli => decompress_brotli(input).boxed(),
        }
    }
}

/// Decompresses Brotli with a new decoder for each member, so that the window limit applies to every member.
fn decompress_brotli<R: AsyncBufRead + Send + Unpin>(input: R) -> impl Stream<Item = io::Result<Bytes>> + Send {
    stream::once(BrotliMember::open(input))
        .map_ok(|first_member| stream::try_unfold(first_member, next_brotli_chunk))
        .try_flatten()
}

struct BrotliMember<R> {
    decoder: BrotliDecoder<Chain<io::Cursor<Vec<u8>>, R>>,
    /// How many more bytes can be decoded correctly with a reduced window. Effectively unlimited if it was not reduced.
    remaining_bytes: usize,
}

impl<R: AsyncBufRead + Send + Unpin> BrotliMember<R> {
    /// Starts the next member, if there is one. A window above the limit is reduced, which does not change the output
    /// until the reduced window is full.
    async fn open(mut input: R) -> io::Result<Option<Self>> {
        let Some(first_byte) = input.fill_buf().await?.first().copied() else { return Ok(None) };
        let (mut header, mut remaining_bytes) = (Vec::new(), usize::MAX);
        if first_byte == BROTLI_LARGE_WINDOW {
            header.resize(2, 0);
            input.read_exact(&mut header).await?;
            if header[1] & 0x3f > MAX_WINDOW_BITS {
                header[1] = (header[1] & 0xc0) | MAX_WINDOW_BITS;
                remaining_bytes = MAX_WINDOW_BYTES;
            }
        }
        let decoder = BrotliDecoder::with_large_window(io::Cursor::new(header).chain(input));
        Ok(Some(Self { decoder, remaining_bytes }))
    }
}

async fn next_brotli_chunk<R: AsyncBufRead + Send + Unpin>(
    mut next_member: Option<BrotliMember<R>>,
) -> io::Result<Option<(Bytes, Option<BrotliMember<R>>)>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    while let Some(mut member) = next_member {
        if member.decoder.read_buf(&mut chunk).await? > 0 {
            let remaining = member.remaining_bytes.checked_sub(chunk.len());
            member.remaining_bytes = remaining.ok_or(io::ErrorKind::OutOfMemory)?;
            return Ok(Some((chunk.into(), Some(member))));
        }
        // Yield, so that a long series of empty members cannot block the thread.
        tokio::task::yield_now().await;
        let (_, input) = member.decoder.into_inner().into_inner();
        next_member = BrotliMember::open(input).await?;
    }
    Ok(None)
}
