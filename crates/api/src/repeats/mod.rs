//! What a write does when it is repeated, possibly after later changes. Every write declares that in the route table.

mod attempt;
mod middleware;
mod receipts;
mod requester;

pub use attempt::RequestAttempt;
pub(crate) use middleware::{needs_receipt, run_once};
pub(crate) use requester::{Authenticate, key, key_across_resets, key_or_token};

use crate::handler::ErasedHandler;

pub(crate) enum Repeat {
    /// The request changes nothing that callers can read, as a search or a new token.
    NoEffect,
    /// Nothing undoes the request, so a repeat finds its work done.
    Irreversible,
    /// The request states the whole new value, and a repeat writes it again. Only for requests that cannot have a
    /// receipt: a browser's form has no key, and a streamed body is not known until it is stored.
    LastWriteWins,
    /// The handler stores the request's identity in the same write as its effect.
    Deduplicated,
    /// [`run_once`] keeps a receipt under the optional `Idempotency-Key`.
    Recorded(Recording),
}

pub(crate) struct Recording {
    pub authenticate: Authenticate,
    pub replay: Replay,
    pub max_body_bytes: usize,
}

/// Where the response to a repeat comes from.
pub(crate) enum Replay {
    /// The receipt. Only for responses without secrets and personal data.
    Stored,
    /// A handler that reads the resource's current state.
    Read(ErasedHandler),
    /// The route's own handler, whose [selection](RequestAttempt::select) makes it harmless to run again.
    Rerun,
}

impl Repeat {
    /// Returns the value of the operation's `x-repeat` in the OpenAPI document.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::NoEffect => "no_effect",
            Self::Irreversible => "irreversible",
            Self::LastWriteWins => "last_write_wins",
            Self::Deduplicated => "deduplicated",
            Self::Recorded(_) => "optional_key",
        }
    }
}
