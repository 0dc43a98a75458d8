//! Request processing that all handlers share: authentication, rate limits, headers, query and body.

pub mod auth;
pub mod body;
pub mod budget;
pub mod decoding;
pub mod headers;
pub(crate) mod precondition;
pub mod query;
pub mod rate_limit;
mod receive;
pub mod recipient_auth;
pub(crate) mod regions;
pub mod upload;
