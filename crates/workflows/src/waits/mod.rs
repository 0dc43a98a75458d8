//! What ends a `wait_for` step before its timeout. An event or a change to a message is stored first, and the run is
//! woken second. Only a worker decides the wait, by a compare-and-set of the run.

pub(crate) mod downtime;
pub(crate) mod events;
pub(crate) mod index;
pub(crate) mod missed_events;
pub(crate) mod wakes;

pub(crate) use events::EventReceipt;
pub use events::{EventOutcome, EventRequest, NewWorkflowEvent, Waits};
pub(crate) use wakes::{SECOND_CHECK_DELAY, run_waker};
