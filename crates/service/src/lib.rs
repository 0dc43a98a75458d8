//! The application layer, with one module per feature. Every feature that sends goes through [`accept`]. Nothing here
//! knows HTTP or a concrete store.

pub mod accept;
pub mod background;
pub mod brands;
pub mod broadcasts;
mod cap_check;
pub mod categories;
pub mod dead_letters;
pub mod deliveries;
pub mod destinations;
pub mod digests;
pub mod directory;
pub mod endpoints;
pub mod events;
pub mod inbox;
pub mod integrations;
pub mod otp;
pub mod pauses;
pub mod preferences;
pub mod privacy;
pub mod receipts;
pub mod recipients;
pub mod request;
pub mod reset_index;
pub mod restore;
pub mod schedules;
mod services;
pub mod slack;
pub mod suppressions;

pub mod topic_details;
pub mod webhook_endpoints;
pub mod workflows;

pub use self::services::{ServiceDeps, ServiceOptions, Services};
