//! The status of a node's event sources and sinks.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::ports::events::BrokerStats;

/// Whether an event flow reads from a broker (source) or publishes to one (sink).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FlowSide {
    Source,
    Sink,
}

impl FlowSide {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Sink => "sink",
        }
    }
}

/// A telemetry event of one source or sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowEvent {
    /// The status of one connection. `error` says why it is down.
    Connection {
        connection_number: u16,
        error: Option<String>,
    },
    Stats(BrokerStats),
    Paused(bool),
    /// This many events were deleted before they could be processed.
    Lost(u64),
    Events {
        outcome: &'static str,
        count: usize,
    },
    /// An event was dead-lettered; holds its position in the source.
    DeadLetter(String),
}

/// The status of a source or sink, accumulated from its events.
#[derive(Clone, Debug, Default)]
pub struct FlowStatus {
    /// Current errors, by connection number.
    pub errors: BTreeMap<u16, String>,
    pub stats: BrokerStats,
    pub paused: bool,
}

impl FlowStatus {
    /// Returns the first connection error, or else the broker's warning.
    #[must_use]
    pub fn first_problem(&self) -> Option<&String> {
        self.errors.values().chain(&self.stats.warning).next()
    }
}

/// The status of each source and sink, by side and name.
pub type FlowStatuses = BTreeMap<(FlowSide, String), FlowStatus>;
pub type FlowStatusesFn = Arc<dyn Fn() -> FlowStatuses + Send + Sync>;
