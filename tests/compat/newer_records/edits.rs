//! Turns records into ones that a newer version could have written, and back.

use super::START;
use crate::installation::{Installation, Store};
use crate::raw_store::edit_records;

/// Replaces `known` with `newer` in the records that contain `selector`.
pub struct Edit {
    selector: &'static str,
    known: Vec<u8>,
    newer: Vec<u8>,
}

impl Edit {
    fn bytes(selector: &'static str, known: &[u8], newer: &[u8]) -> Self {
        Self { selector, known: known.to_vec(), newer: newer.to_vec() }
    }

    /// Adds a JSON field before the member `sibling`.
    pub fn field(selector: &'static str, sibling: &str) -> Self {
        let known = format!("\"{sibling}\":");
        Self::bytes(selector, known.as_bytes(), format!("\"added_later\":true,{known}").as_bytes())
    }

    pub fn reversed(self) -> Self {
        Self { selector: self.selector, known: self.newer, newer: self.known }
    }

    fn apply(&self, record: &[u8]) -> Option<Vec<u8>> {
        let find = |part: &[u8]| record.windows(part.len()).position(|window| window == part);
        let offset = find(self.selector.as_bytes()).and(find(&self.known))?;
        Some([&record[..offset], &self.newer, &record[offset + self.known.len()..]].concat())
    }
}

pub fn edits_for(store: Store) -> Vec<Edit> {
    let mut edits = vec![
        Edit::field("newer-profile", "attributes"),
        Edit::field("\"every\"", "every"),
        Edit::field("newer-suppression", "note"),
        Edit::field("newer-brand", "name"),
        Edit::field("newer_template", "publications"),
        Edit::field("newer-definition", "delay"),
        Edit::field("newer-trigger", "program"),
        Edit::field("\"items\"", "closes_at"),
        // An inbox message, and its inbox's head.
        Edit::field(r#"{"i":{"h":"#, "d"),
        Edit::field("\"epoch\"", "counts"),
        Edit::field("newer-schedule", "cron"),
        Edit::field("\"tried_at\"", "diverted"),
        // A run starts with its version, its flags, and the lengths of its recipient and its items.
        Edit::bytes("flagged-run", &[1, 0, 11, 0, 0], &[1, 0x80, 11, 0, 0]),
    ];
    if store == Store::Sqlite {
        edits.extend([
            Edit::field("newer-record", "reference"),
            Edit::field("\"once\"", "what"),
            Edit::field("For content", "subject"),
        ]);
    } else {
        // CBOR field 9, a notification's reference or a timeline entry's name, becomes field 99 in the same space.
        edits.extend([
            Edit::bytes("newer-recor", b"\x09\x6cnewer-record", b"\x18\x63\x6bnewer-recor"),
            Edit::bytes("\x64once", b"\x09\x64http", b"\x18\x63\x63htt"),
        ]);
    }
    edits
}

/// Applies the edits, and returns how many records each one changed, which must be at least one.
pub fn apply_all(installation: &mut Installation, edits: &[Edit]) -> Vec<usize> {
    let mut counts = vec![0; edits.len()];
    edit_records(installation, START, |record| {
        edits.iter().zip(&mut counts).find_map(|(edit, count)| edit.apply(record).inspect(|_| *count += 1))
    });
    for (edit, count) in edits.iter().zip(&counts) {
        assert!(*count > 0, "no record matches {}", edit.selector);
    }
    counts
}
