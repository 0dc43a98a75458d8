//! Tests that need the whole server.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests fail by panicking and use the real clock")]

mod admission;
mod app;
mod brands;
mod chat;
mod cli;
mod clients;
mod concurrently;
mod config;
mod dashboard;
mod destinations;
mod doc_examples;
mod drill;
mod due;
mod email;
mod engagement;
mod escalation;
mod events;
mod facts_and_places;
mod from_env;
mod fuzz;
mod inbox;
mod integrations;
mod kill;
mod lives;
mod maintenance;
mod network;
mod nodes;
mod operating;
mod otp;
mod partitions;
mod people;
mod push;
mod receipts;
mod recipes;
mod reference;
mod refusal_streak;
mod regions;
mod reset;
mod sandbox;
pub(crate) mod server;
mod settings;
mod sim;
mod slack;
mod sms;
#[cfg(feature = "oidc")]
mod sso;
mod store_copy;
mod stored_templates;
mod tidy;
mod warnings;
mod ways_and_rules;
mod webhooks;
mod whatsapp;
mod whole_person;

// Many of these tests run the server in-process, so use the same allocator as the server binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
