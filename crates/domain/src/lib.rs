//! Belfry's pure core: decision logic without side effects.
//!
//! Nothing here reads a clock, generates random numbers, logs, or accesses a store or the network. Callers pass in the
//! time and the randomness (`StepContext`) and apply the result (`Transition`).

pub mod action;
pub mod admission;
pub mod breaker;
pub mod broadcast;
pub mod budget;
pub mod caps;
pub mod class;
pub mod clock_skew;
pub mod delivery;
pub mod device;
pub mod digest;
pub mod duration;
pub mod endpoint;
pub mod escalation;
pub mod explain;
pub mod failover;
pub mod frequency;
pub mod hex;
pub mod inbox;
pub mod key;
pub mod lane;
pub mod login_code;
pub mod message_id;
pub mod notification;
pub mod outcome;
pub mod pace;
pub mod pace_share;
pub mod pause;
pub mod plural;
pub mod precedence;
pub mod preferences;
pub mod quiet_hours;
pub mod redrive;
pub mod refusals;
pub mod rejection_spike;
pub mod report;
pub mod retry;
pub mod schedule;
mod sha256;
pub mod step;
pub mod subject;
pub mod suppression;
pub mod time;
pub mod timeline;
pub mod wait_reasons;
pub mod warm_up;
pub mod workflow;
pub mod zone;

pub use action::{Action, ActionRequest};
pub use class::{Class, SendOrder};
pub use delivery::{Delivery, State};
pub use hex::hex;
pub use key::{BatchId, BroadcastId, DeliveryId, Key, KeyKind, NotificationId, RunId, TriggerId, derive_key};
pub use lane::{ChannelKind, Lane, Priority};
pub use notification::Notification;
pub use outcome::{Outcome, Reason, ReasonCode};
pub use pace::Pace;
pub use plural::plural;
pub use sha256::{sha256, sha256_of_parts};
pub use step::{DeliveryEvent, StepContext, Transition, step};
pub use time::UnixMs;
pub use warm_up::PacePlan;
