//! Mock providers, real servers and helpers for tests.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests fail by panicking and use the real clock")]

pub mod api_stub;
pub mod apns_sim;
#[cfg(feature = "brokers")]
pub mod broker;
pub mod clock;
pub mod exim;
pub mod fcm_sim;
pub mod fetch;
pub mod golden;
pub mod guarantees;
pub mod http_stub;
pub mod mail;
pub mod mail_server;
pub mod moto;
pub mod policy;
pub mod ports;
pub mod postgres;
pub mod programs;
pub mod redis;
pub mod rng;
pub mod signal;
pub mod size;
pub mod smtp_stub;
pub mod wait;
pub mod web_push_sim;
pub mod workbook;
