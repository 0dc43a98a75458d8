//! The stored form of a run. It is binary because millions of runs may be stored in Redis while they wait in a delay.

use belfry_core::ports::StoreError;
use belfry_core::ports::records::CounterChange;
use belfry_core::records::{Record, Result};
use belfry_domain::workflow::{RunState, TriggerId};
use belfry_domain::{Key, UnixMs};

use super::record::Run;

/// The format version, which is the first byte of a stored run.
const FORMAT_VERSION: u8 = 1;
const BULK_FLAG: u8 = 1;
const DISCARDED_FLAG: u8 = 2;
/// The recipient's id is a UUID, stored as 16 bytes instead of 36.
const UUID_FLAG: u8 = 4;
const RECOVERABLE_FLAG: u8 = 8;
/// `woken_at` follows `updated_at`.
const WOKEN_FLAG: u8 = 16;

/// Returns what a decrypted record adds to its triggers' counters, which is nothing unless it is a run.
#[must_use]
pub fn trigger_counter_shares(record: &[u8]) -> Vec<CounterChange> {
    let counters = Run::from_bytes(record).into_iter().flat_map(|run| run.trigger_independent_index().counters);
    counters.map(|(group, name)| CounterChange { group, name, delta: 1 }).collect()
}

impl Record for Run {
    fn encode(&self) -> Vec<u8> {
        let uuid = parse_uuid(&self.recipient).map(u128::to_be_bytes);
        let recipient = uuid.as_ref().map_or(self.recipient.as_bytes(), |uuid| uuid.as_slice());
        let flags = (u8::from(self.is_bulk) * BULK_FLAG)
            | (u8::from(self.is_discarded) * DISCARDED_FLAG)
            | (u8::from(uuid.is_some()) * UUID_FLAG)
            | (u8::from(self.is_recoverable) * RECOVERABLE_FLAG)
            | (u8::from(self.woken_at.is_some()) * WOKEN_FLAG);
        let recipient_length = u8::try_from(recipient.len()).expect("a recipient id has at most 255 bytes");
        let item_count = u16::try_from(self.items.len()).expect("a batch's `max_items` is a u16");
        let mut bytes = Vec::with_capacity(128);
        bytes.extend([FORMAT_VERSION, flags, recipient_length]);
        bytes.extend(item_count.to_be_bytes());
        bytes.extend(self.updated_at.0.to_be_bytes());
        bytes.extend(self.woken_at.into_iter().flat_map(|at| at.0.to_be_bytes()));
        bytes.extend(recipient);
        for trigger in std::iter::once(&self.trigger).chain(&self.items) {
            bytes.extend(trigger.0.as_bytes());
        }
        bytes.extend(self.state.to_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        Self::from_bytes(bytes).ok_or_else(|| StoreError::Corrupt("a workflow run".into()))
    }
}

impl Run {
    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (&[format, flags, recipient_length], rest) = bytes.split_first_chunk::<3>()?;
        if format != FORMAT_VERSION
            || flags & !(BULK_FLAG | DISCARDED_FLAG | UUID_FLAG | RECOVERABLE_FLAG | WOKEN_FLAG) != 0
        {
            return None;
        }
        let (item_count, rest) = rest.split_first_chunk::<2>()?;
        let (updated_at, rest) = rest.split_first_chunk::<8>()?;
        let (woken_at, rest) = rest.split_at_checked(if flags & WOKEN_FLAG == 0 { 0 } else { 8 })?;
        let (recipient, rest) = rest.split_at_checked(recipient_length.into())?;
        let (trigger, rest) = rest.split_first_chunk::<12>()?;
        let (items, state) = rest.split_at_checked(usize::from(u16::from_be_bytes(*item_count)) * 12)?;
        let recipient = if flags & UUID_FLAG == 0 {
            std::str::from_utf8(recipient).ok()?.to_owned()
        } else {
            format_uuid(u128::from_be_bytes(recipient.try_into().ok()?))
        };
        Some(Self {
            trigger: TriggerId(Key::from_bytes(*trigger)),
            recipient,
            items: items.as_chunks::<12>().0.iter().map(|id| TriggerId(Key::from_bytes(*id))).collect(),
            state: RunState::from_bytes(state)?,
            updated_at: UnixMs(i64::from_be_bytes(*updated_at)),
            woken_at: woken_at.try_into().ok().map(|bytes| UnixMs(i64::from_be_bytes(bytes))),
            is_bulk: flags & BULK_FLAG != 0,
            is_discarded: flags & DISCARDED_FLAG != 0,
            is_recoverable: flags & RECOVERABLE_FLAG != 0,
        })
    }
}

const UUID_LENGTH: usize = 36;
const UUID_HYPHENS: [usize; 4] = [8, 13, 18, 23];

/// Parses a UUID, but only if [`format_uuid`] would reproduce the same text.
fn parse_uuid(id: &str) -> Option<u128> {
    if id.len() != UUID_LENGTH {
        return None;
    }
    id.bytes().enumerate().try_fold(0_u128, |number, (index, byte)| match (byte, UUID_HYPHENS.contains(&index)) {
        (b'-', true) => Some(number),
        (b'0'..=b'9' | b'a'..=b'f', false) => Some((number << 4) | u128::from(char::from(byte).to_digit(16)?)),
        _ => None,
    })
}

fn format_uuid(number: u128) -> String {
    let mut text = format!("{number:032x}");
    for index in UUID_HYPHENS {
        text.insert(index, '-');
    }
    text
}
