//! The application layer, with one module per feature. Every feature that sends goes through [`belfry_accept`].
//! Nothing here knows HTTP or a concrete store.

pub mod background;
pub mod broadcasts;
mod cap_check;
pub mod dead_letters;
pub mod deliveries;
pub mod digests;
pub mod ended_work;
pub mod events;
pub mod inbox;
pub mod integrations;
pub mod otp;
pub mod pauses;
pub mod privacy;
pub mod receipts;
mod rejection;
pub mod render;
pub mod replies;
mod required_classes;
pub mod restore;
pub mod schedules;
mod services;

pub mod webhook_endpoints;
pub mod workflows;

pub use self::services::{ServiceDeps, ServiceOptions, Services};
