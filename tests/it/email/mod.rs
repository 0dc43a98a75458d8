//! Email through the whole server: attachments, suppressions and unsubscribe links.

mod account_errors;
mod attachments;
mod footer;
mod headers;
mod message_ids;
mod render_once;
mod routes;
mod suppressions;
mod unsubscribe;
