//! Receives a whole body within its size limit, its deadline and the body budget.

use std::borrow::Cow;
use std::ops::Deref;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use belfry_core::text;
use futures::TryStreamExt as _;
use http_body_util::BodyExt as _;

use super::decoding::Compression;
use crate::problem::{Code, Problem};
use crate::state::Api;
use crate::state::body_budget::{BodySender, BodySize, OverBudget, ProcessingReservation, ReceiveReservation};

/// How long to read and discard the rest of a body that is over budget. Most clients read the response only after they
/// have sent the whole body, and would otherwise see a reset connection instead of Retry-After.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// The decompressed bytes of a body. The memory stays reserved until they are dropped, even if a blocking task still
/// holds them after the client has disconnected.
pub struct BodyBytes {
    bytes: Vec<u8>,
    _reservation: ProcessingReservation,
}

impl Deref for BodyBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl BodyBytes {
    /// Converts UTF-16 with a byte order mark to UTF-8. Any other bytes are left unchanged for the parser to validate.
    pub(super) fn into_utf8(mut self, max_bytes: usize) -> Result<Self, Problem> {
        if matches!(self.bytes.first(), Some(0xfe | 0xff))
            && let Ok(converted) = text::decode(&self.bytes).map(Cow::into_owned)
        {
            self.bytes = converted.into_bytes();
        }
        if self.bytes.len() > max_bytes { Err(too_large_problem(max_bytes)) } else { Ok(self) }
    }
}

impl From<OverBudget> for Problem {
    fn from(_: OverBudget) -> Self {
        Self::new(Code::Busy, "Too many large bodies are in progress at this moment. Nothing was done; try again.")
    }
}

pub(super) fn too_large_problem(max_bytes: usize) -> Problem {
    Problem::new(Code::BodyTooLarge, format!("The body must be at most {max_bytes} bytes after decompression."))
}

impl Api {
    /// Receives a body of at most `max_bytes` after decompression, and waits for the memory to process it.
    pub(super) async fn receive_body(&self, request: Request, max_bytes: usize) -> Result<BodyBytes, Problem> {
        let (budget, deadline) = (&self.deps.limits.body_budget, self.deps.limits.body_deadline);
        let sender = request.extensions().get::<BodySender>().cloned().unwrap_or_default();
        let compression = Compression::from_headers(request.headers());
        let mut receive_reservation = budget.start_receiving(sender.clone());
        // Compression can make incompressible data slightly larger, so allow a margin.
        let max_raw_bytes = if compression.is_some() { max_bytes + max_bytes / 4 } else { max_bytes };
        let collect_future = collect_body(request.into_body(), max_raw_bytes, &mut receive_reservation);
        let timeout_problem = |_| {
            let detail = format!("The body was not fully received within {} s.", deadline.as_secs());
            Problem::new(Code::RequestTimeout, detail)
        };
        let raw_body = tokio::time::timeout(deadline, collect_future).await.map_err(timeout_problem)??;
        let raw_body = raw_body.ok_or_else(|| match compression {
            Some(_) => {
                Problem::new(Code::BodyTooLarge, format!("The compressed body must be at most {max_raw_bytes} bytes."))
            }
            None => too_large_problem(max_bytes),
        })?;
        let Some(compression) = compression.filter(|_| !raw_body.is_empty()) else {
            let reservation =
                budget.reserve_processing(&sender, BodySize::measure(&raw_body).processing_cost(), deadline).await?;
            return Ok(BodyBytes { bytes: raw_body, _reservation: reservation });
        };
        // Decompress only after the whole body has arrived, so that a sender cannot hold megabytes by sending kilobytes
        // and stalling. The first pass only measures the size, so an oversized body is never buffered.
        let mut decompressed_size = BodySize::default();
        let decoder_reservation = budget.reserve_processing(&sender, compression.decoder_bytes(), deadline).await?;
        decompress(compression, &raw_body, max_bytes, |chunk| decompressed_size.add_chunk(chunk)).await?;
        drop(decoder_reservation);
        receive_reservation.grow_to(decompressed_size.bytes)?;
        let cost = decompressed_size.processing_cost();
        let mut reservation = budget.reserve_processing(&sender, cost + compression.decoder_bytes(), deadline).await?;
        let mut bytes = Vec::with_capacity(decompressed_size.bytes);
        decompress(compression, &raw_body, max_bytes, |chunk| bytes.extend_from_slice(chunk)).await?;
        reservation.shrink_to(cost);
        Ok(BodyBytes { bytes, _reservation: reservation })
    }
}

/// Returns the bytes as they were sent, or `None` if there are more than `max_bytes`.
async fn collect_body(
    mut body: Body,
    max_bytes: usize,
    reservation: &mut ReceiveReservation,
) -> Result<Option<Vec<u8>>, Problem> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Problem::new(Code::BadBody, "The body was truncated."))?;
        let Ok(chunk) = frame.into_data() else { continue };
        if bytes.len() + chunk.len() > max_bytes {
            return Ok(None);
        }
        if let Err(over_budget) = reservation.grow_to(bytes.len() + chunk.len()) {
            drop(bytes);
            reservation.release();
            let discard = async { while let Some(Ok(_)) = body.frame().await {} };
            tokio::time::timeout(DISCARD_TIMEOUT, discard).await.ok();
            return Err(over_budget.into());
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(Some(bytes))
}

/// Passes the decompressed body to `consume`, chunk by chunk.
async fn decompress(
    compression: Compression,
    compressed: &[u8],
    max_bytes: usize,
    mut consume: impl FnMut(&[u8]) + Send,
) -> Result<(), Problem> {
    let (mut chunks, mut total_bytes) = (compression.decompress(compressed), 0);
    while let Some(chunk) = chunks.try_next().await.map_err(|_| undecodable_problem())? {
        total_bytes += chunk.len();
        if total_bytes > max_bytes {
            return Err(too_large_problem(max_bytes));
        }
        consume(&chunk);
        // The input is already in memory and never returns `Pending`, so yield explicitly to let other requests run.
        tokio::task::coop::consume_budget().await;
    }
    Ok(())
}

fn undecodable_problem() -> Problem {
    Problem::new(Code::BadBody, "The body is incomplete, or is not compressed as its Content-Encoding says.")
}
