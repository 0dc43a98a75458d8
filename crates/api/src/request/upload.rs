//! Reads a body that is processed as a stream and never fully buffered, such as an audience file.

use std::io;
use std::time::Duration;

use axum::body::{Bytes, HttpBody as _};
use axum::extract::Request;
use futures::stream::{BoxStream, Fuse};
use futures::{StreamExt as _, TryStreamExt as _};
use tokio_util::io::StreamReader;

use super::decoding::Compression;
use super::receive::too_large_problem;
use crate::problem::{Code, Problem};
use crate::state::Api;
use crate::state::body_budget::{BodySender, ReceiveReservation};

/// Memory for the rows that an upload has parsed and not yet stored.
const ROW_BUFFER_BYTES: usize = 4 * 1024 * 1024;

/// A decompressed body of any length, with its share of the body budget.
pub struct StreamedBody {
    chunks: Fuse<BoxStream<'static, io::Result<Bytes>>>,
    /// Bytes that have been peeked at and not yet returned.
    peeked: Vec<u8>,
    idle_timeout: Duration,
    /// Memory reserved for the whole upload, for parsed rows and the decoder.
    base_bytes: usize,
    reservation: ReceiveReservation,
}

impl Api {
    /// Starts reading a body as a stream.
    ///
    /// # Errors
    /// 503.
    pub fn streamed_body(&self, request: Request) -> Result<StreamedBody, Problem> {
        let sender = request.extensions().get::<BodySender>().cloned().unwrap_or_default();
        let compression = Compression::from_headers(request.headers()).filter(|_| !request.body().is_end_stream());
        let base_bytes = ROW_BUFFER_BYTES + compression.map_or(0, Compression::decoder_bytes);
        let mut reservation = self.deps.limits.body_budget.start_receiving(sender);
        reservation.grow_to(base_bytes)?;
        let raw_chunks = request.into_body().into_data_stream().map_err(io::Error::other);
        let chunks = match compression {
            Some(compression) => compression.decompress(StreamReader::new(raw_chunks)),
            None => raw_chunks.boxed(),
        };
        let idle_timeout = self.deps.limits.body_deadline;
        Ok(StreamedBody { chunks: chunks.fuse(), peeked: Vec::new(), idle_timeout, base_bytes, reservation })
    }
}

impl StreamedBody {
    /// Returns the next chunk, or `None` at the end.
    ///
    /// # Errors
    /// 400 or 408.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, Problem> {
        if self.peeked.is_empty() {
            self.receive_chunk().await
        } else {
            Ok(Some(std::mem::take(&mut self.peeked).into()))
        }
    }

    /// Returns at least the next `len` bytes, or all that are left, without consuming them.
    ///
    /// # Errors
    /// 400 or 408.
    pub async fn peek(&mut self, len: usize) -> Result<&[u8], Problem> {
        while self.peeked.len() < len {
            let Some(chunk) = self.receive_chunk().await? else { break };
            self.peeked.extend_from_slice(&chunk);
        }
        Ok(&self.peeked)
    }

    /// Reads the rest of the body into memory, for a body that is a small document rather than a file.
    ///
    /// # Errors
    /// 400, 408 or 413.
    pub async fn read_to_end(&mut self, max_bytes: usize) -> Result<Vec<u8>, Problem> {
        if self.peek(max_bytes + 1).await?.len() > max_bytes {
            return Err(too_large_problem(max_bytes));
        }
        Ok(std::mem::take(&mut self.peeked))
    }

    async fn receive_chunk(&mut self) -> Result<Option<Bytes>, Problem> {
        let Ok(chunk_result) = tokio::time::timeout(self.idle_timeout, self.chunks.try_next()).await else {
            let detail = format!("No more data was received for {} s.", self.idle_timeout.as_secs());
            return Err(Problem::new(Code::RequestTimeout, detail));
        };
        chunk_result.map_err(|error| {
            let detail = match error.kind() {
                io::ErrorKind::OutOfMemory => "An upload of 16 MiB or more must not use Brotli's large-window option.",
                _ => "The upload was interrupted or could not be decoded.",
            };
            Problem::new(Code::BadBody, detail)
        })
    }

    /// Reserves a total of `bytes` from the body budget, for a format that cannot be streamed and has to be buffered.
    ///
    /// # Errors
    /// 503.
    pub fn reserve(&mut self, bytes: usize) -> Result<(), Problem> {
        Ok(self.reservation.grow_to(self.base_bytes + bytes)?)
    }
}
