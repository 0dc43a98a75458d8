//! In-app inboxes (see `docs/decisions/inbox.md#an-inbox-is-one-partition-of-records`). Every fallible operation fails
//! with a `StoreError` and is safe to retry.

mod documents;
mod inboxes;
mod message;
mod query;
mod records;
mod watch;

pub use inboxes::{InboxDeps, Inboxes, SeenRecorder};
pub use message::{AddResult, Collapse, Counts, Folder, Group, Message, NewMessage};
pub use query::{Changes, Event, Filter, Page, PageQuery, Removal, StreamPosition};
pub use records::{MarkAllRequest, MarkAllResult, WithdrawalScope};
pub use watch::Watch;

/// The upper limit of an inbox's size.
pub const MAX_CAPACITY: u32 = 10_000;
/// Maximum number of messages in one page, request or transaction.
pub const MAX_PAGE_SIZE: u16 = 200;
