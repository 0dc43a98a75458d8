//! Inboxes in the record store: a head record that every transaction compares and sets, and one record per message.

mod changes;
mod collapse;
mod conversion;
mod layout;
mod mark_all;
mod read;
mod repair;
mod replay;
mod stored_item;
mod transaction;
mod withdrawal;
mod worker;
mod write;

pub use self::mark_all::{MarkAllRequest, MarkAllResult};
pub use self::withdrawal::WithdrawalScope;
