//! A client for Belfry. Every send has one idempotency key, which stays the same across retries, redirects to another
//! region and, with a [`Sender`], crashes of the caller.
//!
//! ```no_run
//! use belfry_client::{Client, Intent};
//!
//! # async fn example() -> Result<(), belfry_client::Error> {
//! let client = Client::builder("https://notify.example.com", "blf_live_…").build()?;
//! let intent = Intent::new("receipt").email("ada@example.com").mail("Order 42 has shipped", "It is on its way.");
//! let accepted = client.send("order-42/shipped", &intent).await?;
//! println!("{:?}", client.at(&accepted.home)?.read(&accepted.id).await?.state);
//! # Ok(()) }
//! ```

mod answer;
mod batch;
mod client;
mod error;
mod files;
mod intent;
mod outbox;
mod pages;
mod recipients;
mod regions;
mod request;
mod responses;
mod retry;
mod sender;
mod system;
mod tokens;
mod topics;
mod upload;
mod warnings;
pub mod webhook;
mod withdrawals;
mod workflows;

pub use answer::Answer;
pub use client::{Builder, Client};
pub use error::{Error, FieldProblem, Problem};
pub use files::FileStore;
pub use intent::Intent;
pub use outbox::{Mailbox, OutboxMessage};
pub use pages::{Items, Page, Pager};
pub use request::Request;
pub use reqwest::Method;
pub use responses::{Accepted, Cancellation, Delivery, Notification, State};
pub use retry::Retry;
pub use sender::{Fate, SendStore, Sender, Sent};
pub use tokens::{RecipientToken, TokenScope};
pub use topics::{Subscriber, Topic};
pub use warnings::Warning;
pub use withdrawals::{Withdrawal, WithdrawalTarget};
pub use workflows::{
    Run, RunStep, Trigger, TriggerStatus, Triggered, WorkflowCancellation, WorkflowEvent, WorkflowEventReceipt,
};
