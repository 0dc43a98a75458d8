//! The drill's scenarios: a fault, the hop where it occurs, the class, and the guard under test.

use Class::{RecordThenSend, SendThenRecord};
use serde::{Serialize, Serializer};

use crate::Guard;

macro_rules! named_enum {
    ($(#[$doc:meta])* $kind:ident { $($member:ident = $name:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $kind { $($member),+ }

        impl $kind {
            pub const ALL: &[Self] = &[$(Self::$member),+];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$member => $name),+ }
            }
        }

        impl std::str::FromStr for $kind {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                let names = Self::ALL.iter().map(|variant| variant.name()).collect::<Vec<_>>().join(", ");
                let found = Self::ALL.iter().copied().find(|variant| variant.name() == text);
                found.ok_or_else(|| format!("must be one of {names}"))
            }
        }

        impl Serialize for $kind {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.name())
            }
        }
    };
}

named_enum!(
    /// A stage on a notification's path.
    Hop {
        App = "app",
        Balancer = "balancer",
        Api = "api",
        Queue = "queue",
        Worker = "worker",
        Provider = "provider",
        Device = "device",
        Callback = "callback",
    }
);

named_enum!(
    /// The delivery guarantee: `SendThenRecord` is at least once, and `RecordThenSend` is at most once.
    Class {
        SendThenRecord = "at_least_once",
        RecordThenSend = "at_most_once",
    }
);

named_enum!(
    /// The fault to inject.
    Fault {
        DoubleTap = "double submit",
        LostReply = "retries after a lost response",
        FreshKeys = "each submit with a new key",
        ProxyRetries = "the proxy retries on another node",
        KilledBeforeReply = "crash after the commit, before the response",
        KilledAfterReply = "crash right after the response",
        PublishedTwice = "the event is published twice",
        KilledBeforeAccept = "crash between receive and commit",
        KilledBeforeAck = "crash after the commit, before the ack",
        KilledBeforeCall = "crash between claim and call",
        KilledInCall = "crash mid-call, after the provider accepted",
        KilledBeforeSettle = "crash before the outcome is recorded",
        SuspendedBeforeCall = "paused before the call until the lease expires",
        SuspendedThenReports = "paused, then reports after a takeover",
        TimedOut = "timeout after the provider accepted",
        DuplicateCallbacks = "duplicate failure callbacks",
        EarlyCallback = "callback before the attempt is recorded",
    }
);

/// One scenario, which is one row of the drill's report.
#[derive(Clone, Copy, Debug)]
pub struct DrillScenario {
    pub hop: Hop,
    pub fault: Fault,
    pub class: Class,
    /// The guard that protects against the fault. It is disabled in the second run.
    pub guard: Guard,
    pub route: DrillRoute,
}

/// How the message is delivered, and whether the receiving end deduplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrillRoute {
    /// By email; no deduplication.
    Email,
    /// To a provider that deduplicates by Belfry's key.
    IdempotentProvider,
    /// To a phone, where a second copy with the same collapse id replaces the first on screen.
    Push,
    /// Through a carrier that sends callbacks; no deduplication.
    Carrier,
}

const fn scenario(hop: Hop, fault: Fault, class: Class, guard: Guard) -> DrillScenario {
    let route = match (hop, guard) {
        (Hop::Device, _) => DrillRoute::Push,
        (Hop::Callback, _) => DrillRoute::Carrier,
        (_, Guard::StableKey) => DrillRoute::IdempotentProvider,
        _ => DrillRoute::Email,
    };
    DrillScenario { hop, fault, class, guard, route }
}

/// All scenarios, in the order of the notification's path.
pub const SCENARIOS: [DrillScenario; 33] = [
    scenario(Hop::App, Fault::DoubleTap, SendThenRecord, Guard::IdempotencyKey),
    scenario(Hop::App, Fault::DoubleTap, RecordThenSend, Guard::IdempotencyKey),
    scenario(Hop::App, Fault::LostReply, SendThenRecord, Guard::IdempotencyKey),
    scenario(Hop::App, Fault::LostReply, RecordThenSend, Guard::IdempotencyKey),
    scenario(Hop::App, Fault::FreshKeys, SendThenRecord, Guard::Unique),
    scenario(Hop::App, Fault::FreshKeys, RecordThenSend, Guard::Unique),
    scenario(Hop::Balancer, Fault::ProxyRetries, SendThenRecord, Guard::SharedRecord),
    scenario(Hop::Balancer, Fault::ProxyRetries, RecordThenSend, Guard::SharedRecord),
    scenario(Hop::Api, Fault::KilledBeforeReply, SendThenRecord, Guard::SharedRecord),
    scenario(Hop::Api, Fault::KilledBeforeReply, RecordThenSend, Guard::SharedRecord),
    scenario(Hop::Api, Fault::KilledAfterReply, SendThenRecord, Guard::DurableBeforeReply),
    scenario(Hop::Api, Fault::KilledAfterReply, RecordThenSend, Guard::DurableBeforeReply),
    scenario(Hop::Queue, Fault::PublishedTwice, SendThenRecord, Guard::EventId),
    scenario(Hop::Queue, Fault::PublishedTwice, RecordThenSend, Guard::EventId),
    scenario(Hop::Queue, Fault::KilledBeforeAccept, SendThenRecord, Guard::DurableBeforeAck),
    scenario(Hop::Queue, Fault::KilledBeforeAccept, RecordThenSend, Guard::DurableBeforeAck),
    scenario(Hop::Queue, Fault::KilledBeforeAck, SendThenRecord, Guard::EventId),
    scenario(Hop::Queue, Fault::KilledBeforeAck, RecordThenSend, Guard::EventId),
    scenario(Hop::Worker, Fault::KilledBeforeCall, SendThenRecord, Guard::LeaseExpiry),
    scenario(Hop::Worker, Fault::KilledBeforeCall, RecordThenSend, Guard::LeaseExpiry),
    scenario(Hop::Worker, Fault::KilledInCall, SendThenRecord, Guard::StableKey),
    scenario(Hop::Worker, Fault::KilledInCall, RecordThenSend, Guard::AttemptedMark),
    scenario(Hop::Worker, Fault::KilledBeforeSettle, SendThenRecord, Guard::StableKey),
    scenario(Hop::Worker, Fault::KilledBeforeSettle, RecordThenSend, Guard::ExpiredLeaseIsUnknown),
    // The next scenario has no at-most-once variant: such a delivery is already marked attempted by then, so no other
    // worker may send it.
    scenario(Hop::Worker, Fault::SuspendedBeforeCall, SendThenRecord, Guard::LeaseGate),
    scenario(Hop::Worker, Fault::SuspendedThenReports, SendThenRecord, Guard::Fence),
    scenario(Hop::Worker, Fault::SuspendedThenReports, RecordThenSend, Guard::Fence),
    scenario(Hop::Provider, Fault::TimedOut, SendThenRecord, Guard::StableKey),
    scenario(Hop::Provider, Fault::TimedOut, RecordThenSend, Guard::TimeoutIsUnknown),
    // The device scenarios have no at-most-once variants: those guards are covered above, and a device would collapse a
    // second copy.
    scenario(Hop::Device, Fault::KilledInCall, SendThenRecord, Guard::CollapseId),
    scenario(Hop::Device, Fault::TimedOut, SendThenRecord, Guard::CollapseId),
    scenario(Hop::Callback, Fault::DuplicateCallbacks, SendThenRecord, Guard::ReceiptsStored),
    scenario(Hop::Callback, Fault::EarlyCallback, SendThenRecord, Guard::EarlyReceiptHeld),
];
