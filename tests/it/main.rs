//! The one integration-test binary.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test fails by panicking, and stands outside the ports"
)]

mod admission;
mod chat;
mod cli;
mod clients;
mod codes;
mod contract;
mod dashboard;
mod doors;
mod drill;
mod due;
mod escalation;
mod events;
mod fuzz;
mod http;
mod inbox;
mod kill;
mod nodes;
mod operating;
mod outbox;
mod peers;
mod push;
mod receipts;
mod redis;
mod reference;
mod regions;
mod sim;
mod sms;
mod smtp;
mod templates;
mod tidy;
mod upkeep;
mod webhooks;
