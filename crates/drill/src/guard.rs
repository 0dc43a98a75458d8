//! The guards that ensure that each intent is delivered exactly once. A drill can disable each of them.

use serde::{Serialize, Serializer};

/// A mechanism that prevents lost or duplicated messages. [`Guard::disabled_behaviour`] describes what each one
/// prevents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    IdempotencyKey,
    Unique,
    SharedRecord,
    DurableBeforeReply,
    EventId,
    DurableBeforeAck,
    LeaseExpiry,
    LeaseGate,
    Fence,
    AttemptedMark,
    ExpiredLeaseIsUnknown,
    TimeoutIsUnknown,
    StableKey,
    CollapseId,
    ReceiptsStored,
    EarlyReceiptHeld,
}

impl Guard {
    pub const ALL: [Self; 16] = [
        Self::IdempotencyKey,
        Self::Unique,
        Self::SharedRecord,
        Self::DurableBeforeReply,
        Self::EventId,
        Self::DurableBeforeAck,
        Self::LeaseExpiry,
        Self::LeaseGate,
        Self::Fence,
        Self::AttemptedMark,
        Self::ExpiredLeaseIsUnknown,
        Self::TimeoutIsUnknown,
        Self::StableKey,
        Self::CollapseId,
        Self::ReceiptsStored,
        Self::EarlyReceiptHeld,
    ];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::IdempotencyKey => "Idempotency-Key",
            Self::Unique => "unique",
            Self::SharedRecord => "shared idempotency records",
            Self::DurableBeforeReply => "durable before 202",
            Self::EventId => "deduplication by event id",
            Self::DurableBeforeAck => "durable before the ack",
            Self::LeaseExpiry => "lease expiry",
            Self::LeaseGate => "no call without a lease",
            Self::Fence => "fencing token",
            Self::AttemptedMark => "attempt recorded first",
            Self::ExpiredLeaseIsUnknown => "expired lease is unknown",
            Self::TimeoutIsUnknown => "timeout is unknown",
            Self::StableKey => "one key for all attempts",
            Self::CollapseId => "one collapse id",
            Self::ReceiptsStored => "receipt deduplication",
            Self::EarlyReceiptHeld => "early receipts are stored",
        }
    }

    /// Describes what happens instead when the guard is disabled.
    #[must_use]
    pub const fn disabled_behaviour(self) -> &'static str {
        match self {
            Self::IdempotencyKey => "every request has its own key",
            Self::Unique => "only the idempotency key identifies the intent",
            Self::SharedRecord => "each node remembers keys locally",
            Self::DurableBeforeReply => "202 is returned before the write",
            Self::EventId => "events are identified by the broker's tag",
            Self::DurableBeforeAck => "events are acknowledged on receipt",
            Self::LeaseExpiry => "leases never expire",
            Self::LeaseGate => "the call is made even without a valid lease",
            Self::Fence => "the last write wins",
            Self::AttemptedMark => "the call is made without being recorded first",
            Self::ExpiredLeaseIsUnknown => "an expired claim is requeued even if attempted",
            Self::TimeoutIsUnknown => "a timeout is treated as \"not sent\"",
            Self::StableKey => "each attempt generates its own key",
            Self::CollapseId => "each attempt generates its own collapse id",
            Self::ReceiptsStored => "every callback is applied to the latest attempt",
            Self::EarlyReceiptHeld => "a callback for an unrecorded attempt is dropped",
        }
    }
}

impl Serialize for Guard {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}
