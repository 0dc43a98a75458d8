//! The stored form of a run's state. Numbers are LEB128, and times are offsets from the run's start, so a typical step
//! takes 3 to 15 bytes. Never change a tag or the order of fields: stored runs depend on them.

use super::fetch::{FailedAttempts, FetchFailure};
use super::run::{
    Cause, Parent, RunEnd, RunError, RunState, RunStatus, SendFact, SendProgress, StepOutcome, StepRecord,
};
use crate::key::{BatchId, Key, RunId};
use crate::time::UnixMs;

const FORMAT_VERSION: u8 = 1;
/// Precedes the parent of a run that has one, and both precede the format version.
const PARENT_TAG: u8 = 0x80;
/// Causes are numbered in blocks, each with four facts for each of 256 steps.
const CAUSES_PER_BLOCK: u64 = 1_024;

impl RunState {
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut writer = Writer { bytes: vec![FORMAT_VERSION, self.first_step], origin: UnixMs(0) };
        writer.write_time(self.started_at);
        writer.origin = self.started_at;
        writer.write_varint(u64::from(self.redrives));
        writer.write_status(self.status);
        for record in &self.records {
            writer.write_time(record.at);
            writer.write_outcome(record.outcome);
        }
        match self.parent {
            Some(Parent { run, step }) => [&[PARENT_TAG, step][..], run.0.as_bytes(), &writer.bytes].concat(),
            None => writer.bytes,
        }
    }

    /// Returns `None` if the bytes are damaged.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (parent, bytes) = match bytes {
            [PARENT_TAG, step, rest @ ..] => {
                let (run, rest) = rest.split_first_chunk()?;
                (Some(Parent { run: RunId(Key::from_bytes(*run)), step: *step }), rest)
            }
            _ => (None, bytes),
        };
        let mut reader = Reader { bytes: bytes.strip_prefix(&[FORMAT_VERSION])?, origin: UnixMs(0) };
        let first_step = reader.read_byte()?;
        let started_at = reader.read_time()?;
        reader.origin = started_at;
        let redrives = u16::try_from(reader.read_varint()?).ok()?;
        let status = reader.read_status()?;
        let mut records = Vec::new();
        while !reader.bytes.is_empty() {
            records.push(StepRecord { at: reader.read_time()?, outcome: reader.read_outcome()? });
        }
        Some(Self { started_at, first_step, records, status, redrives, parent })
    }
}

struct Writer {
    bytes: Vec<u8>,
    /// The instant that encoded times are relative to.
    origin: UnixMs,
}

impl Writer {
    fn write_tag(&mut self, tag: u8) -> &mut Self {
        self.bytes.push(tag);
        self
    }

    fn write_varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.bytes.push(number.to_le_bytes()[0]);
    }

    /// Writes a time as an offset from `origin`. The offset is zigzag-encoded because it can be negative: clocks
    /// differ, and a time from the trigger's data may be in the past.
    fn write_time(&mut self, time: UnixMs) {
        let offset = time.0.wrapping_sub(self.origin.0);
        self.write_varint(((offset << 1) ^ (offset >> 63)) as u64);
    }

    fn write_batch_id(&mut self, batch: BatchId) {
        self.bytes.extend_from_slice(batch.0.as_bytes());
    }

    fn write_cause(&mut self, cause: Option<Cause>) {
        self.write_varint(cause.map_or(0, |Cause { step, fact }| {
            1 + fact as u64 / 4 * CAUSES_PER_BLOCK + u64::from(step) * 4 + fact as u64 % 4
        }));
    }

    fn write_attempts(&mut self, attempts: FailedAttempts) {
        self.bytes.push(attempts.count);
        self.write_varint(attempts.last.to_number());
    }

    fn write_status(&mut self, status: RunStatus) {
        match status {
            RunStatus::Ready => self.bytes.push(0),
            RunStatus::Decided => self.bytes.push(1),
            RunStatus::Sleeping { until } => self.write_tag(2).write_time(until),
            RunStatus::Batched { batch } => self.write_tag(3).write_batch_id(batch),
            RunStatus::Ended { at, end } => {
                self.write_tag(4).write_time(at);
                self.write_end(end);
            }
        }
    }

    fn write_end(&mut self, end: RunEnd) {
        match end {
            RunEnd::Completed => self.bytes.push(0),
            RunEnd::Stopped => self.bytes.push(1),
            RunEnd::Throttled => self.bytes.push(2),
            RunEnd::Cancelled => self.bytes.push(3),
            RunEnd::Merged => self.bytes.push(4),
            RunEnd::Dropped(cause) => self.write_tag(5).write_cause(cause),
            RunEnd::Failed(error) => self.bytes.extend([6, error as u8]),
            RunEnd::Muted => self.bytes.push(7),
            RunEnd::Replaced => self.bytes.push(8),
            RunEnd::Exited(event) => self.bytes.extend([9, event]),
        }
    }

    fn write_outcome(&mut self, outcome: StepOutcome) {
        match outcome {
            StepOutcome::Skipped(cause) => self.write_tag(0).write_cause(cause),
            StepOutcome::Accepted(progress) => {
                let times = SendFact::ALL.map(|fact| progress.time_of(fact));
                let presence_bits = times.iter().rev().fold(0_u8, |bits, time| (bits << 1) | u8::from(time.is_some()));
                self.bytes.extend([1, presence_bits]);
                for time in times.into_iter().flatten() {
                    self.write_time(time);
                }
            }
            StepOutcome::NoAddress => self.bytes.push(2),
            StepOutcome::Delayed { until } => self.write_tag(3).write_time(until),
            StepOutcome::Joined { batch, closes_at } => {
                self.write_tag(4).write_batch_id(batch);
                self.write_time(closes_at);
            }
            StepOutcome::Passed => self.bytes.push(5),
            StepOutcome::Throttled => self.bytes.push(6),
            StepOutcome::Stopped(cause) => self.write_tag(7).write_cause(cause),
            StepOutcome::Instant => self.bytes.push(8),
            StepOutcome::HandedOn => self.bytes.push(9),
            StepOutcome::Branched(arm) => self.bytes.extend([10, arm.map_or(0, |arm| arm + 1)]),
            StepOutcome::NotTaken => self.bytes.push(11),
            StepOutcome::Waiting { until } => self.write_tag(12).write_time(until),
            StepOutcome::Matched { at } => self.write_tag(13).write_time(at),
            StepOutcome::TimedOut { at } => self.write_tag(14).write_time(at),
            StepOutcome::Fetching(None) => self.bytes.push(15),
            StepOutcome::Fetching(Some(attempts)) => self.write_tag(16).write_attempts(attempts),
            StepOutcome::Fetched => self.bytes.push(17),
            StepOutcome::FetchFailed(attempts) => self.write_tag(18).write_attempts(attempts),
            StepOutcome::Expired => self.bytes.push(19),
            StepOutcome::OverLimit => self.bytes.push(20),
            StepOutcome::NoProvider => self.bytes.push(21),
            StepOutcome::Blocked => self.bytes.push(22),
        }
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    /// The instant that encoded times are relative to.
    origin: UnixMs,
}

impl Reader<'_> {
    fn read_byte(&mut self) -> Option<u8> {
        let (byte, rest) = self.bytes.split_first()?;
        self.bytes = rest;
        Some(*byte)
    }

    fn read_varint(&mut self) -> Option<u64> {
        let mut number = 0_u64;
        for shift in (0..64_u32).step_by(7) {
            let byte = self.read_byte()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    fn read_time(&mut self) -> Option<UnixMs> {
        let number = self.read_varint()?;
        let offset = ((number >> 1) as i64) ^ -((number & 1) as i64);
        Some(UnixMs(self.origin.0.wrapping_add(offset)))
    }

    fn read_batch_id(&mut self) -> Option<BatchId> {
        let (key, rest) = self.bytes.split_first_chunk::<12>()?;
        self.bytes = rest;
        Some(BatchId(Key::from_bytes(*key)))
    }

    /// Reads an optional cause. The outer `None` means that the bytes are damaged.
    fn read_cause(&mut self) -> Option<Option<Cause>> {
        let Some(number) = self.read_varint()?.checked_sub(1) else { return Some(None) };
        let fact = *SendFact::ALL.get(usize::try_from(number / CAUSES_PER_BLOCK * 4 + number % 4).ok()?)?;
        Some(Some(Cause { step: u8::try_from(number % CAUSES_PER_BLOCK / 4).ok()?, fact }))
    }

    fn read_attempts(&mut self) -> Option<FailedAttempts> {
        Some(FailedAttempts { count: self.read_byte()?, last: FetchFailure::from_number(self.read_varint()?)? })
    }

    fn read_status(&mut self) -> Option<RunStatus> {
        Some(match self.read_byte()? {
            0 => RunStatus::Ready,
            1 => RunStatus::Decided,
            2 => RunStatus::Sleeping { until: self.read_time()? },
            3 => RunStatus::Batched { batch: self.read_batch_id()? },
            4 => RunStatus::Ended { at: self.read_time()?, end: self.read_end()? },
            _ => return None,
        })
    }

    fn read_end(&mut self) -> Option<RunEnd> {
        Some(match self.read_byte()? {
            0 => RunEnd::Completed,
            1 => RunEnd::Stopped,
            2 => RunEnd::Throttled,
            3 => RunEnd::Cancelled,
            4 => RunEnd::Merged,
            5 => RunEnd::Dropped(self.read_cause()?),
            6 => RunEnd::Failed(*RunError::ALL.get(usize::from(self.read_byte()?))?),
            7 => RunEnd::Muted,
            8 => RunEnd::Replaced,
            9 => RunEnd::Exited(self.read_byte()?),
            _ => return None,
        })
    }

    fn read_outcome(&mut self) -> Option<StepOutcome> {
        Some(match self.read_byte()? {
            0 => StepOutcome::Skipped(self.read_cause()?),
            1 => StepOutcome::Accepted(self.read_progress()?),
            2 => StepOutcome::NoAddress,
            3 => StepOutcome::Delayed { until: self.read_time()? },
            4 => StepOutcome::Joined { batch: self.read_batch_id()?, closes_at: self.read_time()? },
            5 => StepOutcome::Passed,
            6 => StepOutcome::Throttled,
            7 => StepOutcome::Stopped(self.read_cause()?),
            8 => StepOutcome::Instant,
            9 => StepOutcome::HandedOn,
            10 => StepOutcome::Branched(self.read_byte()?.checked_sub(1)),
            11 => StepOutcome::NotTaken,
            12 => StepOutcome::Waiting { until: self.read_time()? },
            13 => StepOutcome::Matched { at: self.read_time()? },
            14 => StepOutcome::TimedOut { at: self.read_time()? },
            15 => StepOutcome::Fetching(None),
            16 => StepOutcome::Fetching(Some(self.read_attempts()?)),
            17 => StepOutcome::Fetched,
            18 => StepOutcome::FetchFailed(self.read_attempts()?),
            19 => StepOutcome::Expired,
            20 => StepOutcome::OverLimit,
            21 => StepOutcome::NoProvider,
            22 => StepOutcome::Blocked,
            _ => return None,
        })
    }

    fn read_progress(&mut self) -> Option<SendProgress> {
        let presence_bits = self.read_byte().filter(|bits| bits >> SendFact::ALL.len() == 0)?;
        let mut times = [None; SendFact::ALL.len()];
        for (bit, time) in times.iter_mut().enumerate() {
            if presence_bits & (1 << bit) != 0 {
                *time = Some(self.read_time()?);
            }
        }
        Some(SendProgress::from_times(times))
    }
}
