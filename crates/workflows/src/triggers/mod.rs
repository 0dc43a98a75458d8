//! Triggers: requests to run a workflow once for each person in an audience.

pub(crate) mod accept;
pub(crate) mod attachments;
mod audience;
pub(crate) mod cancellation;
mod copies;
mod derived;
pub(crate) mod early_start;
mod email_steps;
pub(crate) mod erasure;
mod event_cancellations;
pub(crate) mod expiry;
pub(crate) mod fan_out;
mod guests;
mod key_limits;
pub(crate) mod labels;
pub(crate) mod later_start;
pub(crate) mod lost_triggers;
pub(crate) mod people;
mod rate_check;
pub(crate) mod record;
pub(crate) mod replacement;
pub(crate) mod request;
mod reset;
mod send_check;
pub(crate) mod sequence;
mod status;
mod warnings;

pub use accept::{TriggerArrival, TriggerOutcome, TriggerReceipt, Triggers};
pub use audience::SkippedRecipients;
pub use belfry_service::workflows::TriggerTarget;
pub use cancellation::{CancelCounts, CancelOutcome, Cancellations, MAX_CANCELLED_RECIPIENTS, cancel_key_source};
pub use copies::{CopyAddress, copy_list};
pub use expiry::TriggerRetention;
pub use fan_out::MAX_SMALL_AUDIENCE;
pub use record::TOPIC_NOTIFICATION_WORKFLOW;
pub use request::{
    CancelRequest, MAX_DATA_BYTES, MAX_RECIPIENTS, MAX_TOPICS, NewTopicNotification, NewTrigger,
    NewWorkflowCancellation,
};
pub use status::TriggerStatus;
