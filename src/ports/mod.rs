//! The traits between the rooms: one per concern, each with a contract suite under
//! `tests/it/contract`. [`mail`] has the rules that
//! two of them share, [`reminders`] how often rooms tell of what goes on, [`near`] what a mistyped name was meant to
//! be. Knows the domain and nothing else of Belfry.

pub mod admin;
pub mod attachments;
pub mod broadcasts;
pub mod callback;
pub mod caps;
pub mod certificate;
pub mod channel;
pub mod circuits;
pub mod clock;
pub mod csv;
pub mod deliveries;
pub mod documents;
pub mod doors;
pub mod due;
pub mod endpoints;
pub mod events;
pub mod flows;
pub mod gatherings;
pub mod holds;
pub mod inbox;
pub mod journal;
pub mod links;
pub mod locale;
pub mod mail;
pub mod mail_receipts;
pub mod mark;
pub mod message;
pub mod moment;
pub mod near;
pub mod outbox;
pub mod paces;
pub mod pauses;
pub mod policy;
pub mod preferences;
pub mod recipients;
pub mod regions;
pub mod reminders;
pub mod retention;
pub mod routes;
pub mod schedules;
pub mod search;
pub mod signing;
pub mod sms;
pub mod span;
pub mod steering;
pub mod store_news;
pub mod support;
pub mod suppressions;
pub mod tally;
pub mod troubles;
pub mod vault;
pub mod wishes;

use thiserror::Error;

/// What a store cannot do, by what the caller does about it.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum StoreError {
    /// Nothing is known to have happened; the same call may be made again. HTTP answers 503.
    #[error("the store is unavailable: {0}")]
    Unavailable(String),
    /// Stored bytes cannot be read; an operator has to look.
    #[error("the store holds something unreadable: {0}")]
    Corrupt(String),
}
