//! The protocol on a child's standard input and output. A frame is a tag byte, a 32-bit length and a payload. Both
//! sides are the same binary, so the protocol has no version.
//!
//! The child reads a whole batch before it writes anything, so the two sides never both wait on a full pipe.

use std::time::Duration;

/// To the child: a CPU limit, the job's name, a newline and its JSON.
pub const JOB: u8 = b'J';
/// To the child: run the jobs that were sent.
pub const RUN: u8 = b'R';
/// From the child: a request for the current job's attachment. To the child: the attachment.
pub const ATTACHMENT: u8 = b'A';
/// From the child: its limits are in place.
pub const READY: u8 = b'H';
/// From the child: one item of a stream.
pub const ITEM: u8 = b'I';
/// From the child: the current job's output, followed by its CPU time.
pub const OUTPUT: u8 = b'O';
/// From the child: the batch has used its time slice, and its remaining jobs were not run.
pub const YIELD: u8 = b'Y';

pub const HEADER_BYTES: usize = 5;
pub const DURATION_BYTES: usize = 8;
/// Maximum size of a job's output, which bounds what a job can make the server allocate.
pub const MAX_OUTPUT_BYTES: usize = 32 * 1024 * 1024;

/// The child's exit code when a job exceeds its CPU time.
pub const CPU_LIMIT_EXIT_CODE: i32 = 100;
/// The child's exit code when a job panics.
pub const PANIC_EXIT_CODE: i32 = 101;

pub fn header(tag: u8, payload_bytes: usize) -> [u8; HEADER_BYTES] {
    let mut header = [tag; HEADER_BYTES];
    // Requests and outputs are limited to far less than 4 GiB.
    header[1..].copy_from_slice(&(payload_bytes as u32).to_le_bytes());
    header
}

/// Returns the tag and the size of the payload.
pub fn parse_header([tag, length @ ..]: [u8; HEADER_BYTES]) -> (u8, usize) {
    (tag, u32::from_le_bytes(length) as usize)
}

pub fn encode(tag: u8, payload: &[&[u8]]) -> Vec<u8> {
    let payload_bytes = payload.iter().map(|part| part.len()).sum();
    let mut frame = Vec::with_capacity(HEADER_BYTES + payload_bytes);
    frame.extend(header(tag, payload_bytes));
    payload.iter().for_each(|part| frame.extend_from_slice(part));
    frame
}

pub fn encode_duration(duration: Duration) -> [u8; DURATION_BYTES] {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX).to_le_bytes()
}

pub fn decode_duration(bytes: [u8; DURATION_BYTES]) -> Duration {
    Duration::from_micros(u64::from_le_bytes(bytes))
}
