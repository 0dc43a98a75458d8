//! Request processing that all handlers share: authentication, path, headers, query and body.

pub mod auth;
pub mod body;
pub mod decoding;
pub mod headers;
pub mod path;
pub mod query;
mod receive;
pub mod recipient_auth;
pub(crate) mod regions;
pub(crate) mod restricted;
pub mod upload;
