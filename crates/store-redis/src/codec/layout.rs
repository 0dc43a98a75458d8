//! Byte layouts and codes of stored values, defined once for the Rust codec and the Lua scripts.
//!
//! Scripts refer to these definitions through [`super::placeholders`]. Numbers are big-endian and times are Unix
//! milliseconds. Everything here is persisted, so a field never moves or changes its length.

use belfry_core::ports::documents::STAMP_LEN;
use belfry_core::store_rules::devices::TIME_DIGITS;

/// Length of a notification, delivery or other id.
pub const ID_LEN: usize = 12;
/// Length of the digest that represents an owner or recipient in key names and list members.
pub const NAME_DIGEST_LEN: usize = 16;
/// Digits of the revision that begins a broadcast's value.
pub const BROADCAST_REV_LEN: usize = 16;
/// Length of a search term: the kind and hash that begin an index entry.
pub const INDEX_TERM_LEN: usize = index_entry::HASH.end();
/// Multiplier that gives each of an owner's states a different index hash.
pub const STATE_HASH_MULTIPLIER: u64 = 2_654_435_761;
/// Format tag (first byte) of stored inputs that have attachments. A count and that many attachment digests follow it.
pub const TAG_ATTACHMENTS: u8 = 2;
/// The ordinal (sequence number within a shard) of every record that was restored from the history store, or
/// copied from another store.
pub const RESTORED_ORDINAL: u64 = (1 << 40) - 1;

/// The delivery is isolated: it must be claimed in a batch of its own. Scripts rely on this being the lowest bit.
pub const FLAG_CLAIM_ALONE: u8 = 1;
/// The provider may have been called under the current claim.
pub const FLAG_ATTEMPTED: u8 = 2;
/// The current claim was made for this delivery alone, not as part of a batch.
pub const FLAG_HELD_ALONE: u8 = 4;
pub const FLAG_AWAITS_RECEIPT: u8 = 8;
/// The delivery is a skipped escalation stage, so it does not count towards its notification's state.
pub const FLAG_UNNEEDED: u8 = 16;
/// The provider's id for the delivery is in the search index.
pub const FLAG_HAS_PROVIDER_REF: u8 = 32;
/// The recipient has seen the current send.
pub const FLAG_SEEN: u8 = 64;
/// The delivery was opened or clicked, but not both. A write records only one of them, so each changes this flag.
pub const FLAG_ENGAGED_ONCE: u8 = 128;

/// A byte range in a value. The offset counts from 0.
#[derive(Clone, Copy)]
pub struct Field {
    pub offset: usize,
    pub len: usize,
}

impl Field {
    /// Offset of the first byte after the field.
    pub const fn end(self) -> usize {
        self.offset + self.len
    }

    /// The field of `len` bytes that follows this one.
    pub const fn followed_by(self, len: usize) -> Self {
        Self { offset: self.end(), len }
    }
}

/// A layout's fields by name.
pub struct Layout {
    pub name: &'static str,
    pub len: usize,
    pub fields: &'static [(&'static str, Field)],
}

/// Defines a constant for each of the consecutive fields that start at `$offset`, and `LEN` for their total length.
macro_rules! fields {
    ($offset:expr;) => { pub const LEN: usize = $offset; };
    ($offset:expr; $(#[$doc:meta])* $field:ident: $len:expr, $($rest:tt)*) => {
        $(#[$doc])*
        pub const $field: Field = Field { offset: $offset, len: $len };
        fields!($field.end(); $($rest)*);
    };
}

/// Defines one module of [`Field`] constants per layout, from `NAME: length` in stored order.
macro_rules! layouts {
    ($($(#[$doc:meta])* $layout:ident { $($(#[$field_doc:meta])* $field:ident: $len:expr,)+ })+) => {
        $($(#[$doc])*
        pub mod $layout {
            use super::*;
            fields!(0; $($(#[$field_doc])* $field: $len,)+);
        })+

        pub const LAYOUTS: &[Layout] = &[$(Layout {
            name: stringify!($layout),
            len: $layout::LEN,
            fields: &[$((stringify!($field), $layout::$field)),+],
        }),+];
    };
}

layouts! {
    /// A delivery's header. The queue name, collapse group, lane and body follow.
    delivery {
        /// The notification's position in the order of acceptance.
        POSITION: 7,
        /// Index among the notification's deliveries.
        INDEX: 1,
        NOTIFICATION: ID_LEN,
        QUEUE_LEN: 1,
        COLLAPSE_LEN: 1,
        LANE_LEN: 1,
        STATE: 1,
        FLAGS: 1,
        ENDED_AT: 6,
        REV: 6,
        FENCE: 6,
        NONCE: 8,
        LEASE_UNTIL: 6,
        WORKER: 24,
        LEASE_MS: 6,
        DUE_AT: 6,
        /// `SETTLED_FENCE`, `SETTLED_NONCE` and `SETTLED_REV` identify the last settle, so that a retry of it is
        /// recognised.
        SETTLED_FENCE: 6,
        SETTLED_NONCE: 8,
        SETTLED_REV: 6,
    }
    /// A notification's header. The delivery ids, body and inputs follow.
    notification {
        POSITION: 7,
        /// The notification's sequence number within its shard. Determines which epoch (segment) of the search index
        /// lists it.
        ORDINAL: 5,
        STATE: 1,
        /// 1 while the record is exempt from purging, as when a delivery has failed or is parked.
        HELD: 1,
        ENDED_AT: 6,
        DELIVERY_COUNT: 1,
        DUPLICATES: 4,
        REMEMBERED_UNTIL: 6,
        KEEP_CONTENT_MS: 6,
        OWNER_HASH: 6,
        BODY_LEN: 4,
        INPUTS_LEN: 4,
        FINGERPRINT: 32,
    }
    /// The script argument that carries the new values of a delivery's header fields. The search terms of a new address
    /// may follow it.
    update {
        STATE: 1,
        FLAGS: 1,
        ENDED_AT: 6,
        REV: 6,
        LEASE_MS: 6,
        DUE_AT: 6,
        RECEIPT_UNTIL: 6,
        CHANGED_AT: 6,
        /// Search term of the provider's message id. Omitted if the delivery has no such id.
        PROVIDER_TERM: INDEX_TERM_LEN,
    }
    /// A claim token as a script argument.
    token { FENCE: delivery::FENCE.len, NONCE: delivery::NONCE.len, }
    /// One claim in the claim script's reply.
    claim_reply { DELIVERY: ID_LEN, FENCE: delivery::FENCE.len, }
    /// What remains of a purged notification. The fingerprint is truncated.
    tombstone { FINGERPRINT: 16, STATE: 1, REMEMBERED_UNTIL: 6, }
    /// The tombstone of a record that is in the history store. It begins like an ordinary tombstone.
    moved_tombstone { FINGERPRINT: 16, STATE: 1, REMEMBERED_UNTIL: 6, REVISION: 6, }
    /// An entry of the search index.
    index_entry { KIND: 1, HASH: 6, POSITION: notification::POSITION.len, NOTIFICATION: ID_LEN, }
    /// A member of the index of phone numbers.
    phone_entry {
        HASH: index_entry::HASH.len,
        OWNER_HASH: notification::OWNER_HASH.len,
        POSITION: notification::POSITION.len,
        NOTIFICATION: ID_LEN,
    }
    /// A member of a queue of waiting deliveries.
    queue_member { POSITION: delivery::POSITION.len, INDEX: delivery::INDEX.len, DELIVERY: ID_LEN, }
    /// An entry of the lists from which content and records are purged.
    expiry_entry { ENDED_AT: notification::ENDED_AT.len, NOTIFICATION: ID_LEN, }
    /// A state change in a sink's journal.
    journal_entry { DELIVERY: ID_LEN, STATE: 1, REV: delivery::REV.len, CHANGED_AT: update::CHANGED_AT.len, }
    /// A node's lease for publishing a journal. The node's name follows.
    journal_turn { TAKEN_AT: 6, }
    /// A pause, with its times in decimal digits. The body follows.
    pause { UNTIL: TIME_DIGITS, SINCE: TIME_DIGITS, }
    /// A suppression, with its times in decimal digits. The body follows.
    suppression { SINCE: TIME_DIGITS, UNTIL: TIME_DIGITS, }
    /// An encrypted document. The content follows.
    document { STAMP: STAMP_LEN, }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each layout's length and field offsets in Redis layout 2.
    const RELEASED_LAYOUTS: &[(&str, usize, &str)] = &[
        (
            "delivery",
            113,
            "POSITION=0 INDEX=7 NOTIFICATION=8 QUEUE_LEN=20 COLLAPSE_LEN=21 LANE_LEN=22 STATE=23 FLAGS=24 ENDED_AT=25 \
             REV=31 FENCE=37 NONCE=43 LEASE_UNTIL=51 WORKER=57 LEASE_MS=81 DUE_AT=87 SETTLED_FENCE=93 \
             SETTLED_NONCE=99 SETTLED_REV=107",
        ),
        (
            "notification",
            83,
            "POSITION=0 ORDINAL=7 STATE=12 HELD=13 ENDED_AT=14 DELIVERY_COUNT=20 DUPLICATES=21 REMEMBERED_UNTIL=25 \
             KEEP_CONTENT_MS=31 OWNER_HASH=37 BODY_LEN=43 INPUTS_LEN=47 FINGERPRINT=51",
        ),
        (
            "update",
            45,
            "STATE=0 FLAGS=1 ENDED_AT=2 REV=8 LEASE_MS=14 DUE_AT=20 RECEIPT_UNTIL=26 CHANGED_AT=32 PROVIDER_TERM=38",
        ),
        ("token", 14, "FENCE=0 NONCE=6"),
        ("claim_reply", 18, "DELIVERY=0 FENCE=12"),
        ("tombstone", 23, "FINGERPRINT=0 STATE=16 REMEMBERED_UNTIL=17"),
        ("moved_tombstone", 29, "FINGERPRINT=0 STATE=16 REMEMBERED_UNTIL=17 REVISION=23"),
        ("index_entry", 26, "KIND=0 HASH=1 POSITION=7 NOTIFICATION=14"),
        ("phone_entry", 31, "HASH=0 OWNER_HASH=6 POSITION=12 NOTIFICATION=19"),
        ("queue_member", 20, "POSITION=0 INDEX=7 DELIVERY=8"),
        ("expiry_entry", 18, "ENDED_AT=0 NOTIFICATION=6"),
        ("journal_entry", 25, "DELIVERY=0 STATE=12 REV=13 CHANGED_AT=19"),
        ("journal_turn", 6, "TAKEN_AT=0"),
        ("pause", 30, "UNTIL=0 SINCE=15"),
        ("suppression", 30, "SINCE=0 UNTIL=15"),
        ("document", 16, "STAMP=0"),
    ];

    #[test]
    fn offsets_match_the_released_layout() {
        assert_eq!(LAYOUTS.len(), RELEASED_LAYOUTS.len());
        for (layout, released) in LAYOUTS.iter().zip(RELEASED_LAYOUTS) {
            let offsets: Vec<_> =
                layout.fields.iter().map(|(name, field)| format!("{name}={}", field.offset)).collect();
            assert_eq!((layout.name, layout.len, offsets.join(" ").as_str()), *released);
        }
    }
}
