//! Keeps finished records in a history store instead of the live store.
//!
//! [`CombinedStore`] implements the record traits on top of both stores, so that no feature needs to know where a
//! record is. [`Mover`] moves finished records and expires them. The protocol is in
//! [`belfry_core::ports::history`].

mod archive;
mod breaker;
pub mod catch_up;
mod change_log;
mod expiry;
pub mod mirror;
mod mover;
mod pairing;
mod rebuild;
mod store;
pub mod went_back;

pub use archive::ArchiveView;
use belfry_core::ports::StoreError;
pub use change_log::{ChangeLog, LostChange, MirroredPeriod, Replay};
pub use expiry::to_history_entry;
pub use mover::{MoveOutcome, Mover};
pub use pairing::{ADOPTION_CODE_PREFIX, Pairing};
pub use store::{CombinedStore, CombinedStoreDeps, LiveStore, RecordHasher, RecordHashes, is_overdue};

type Result<T> = std::result::Result<T, StoreError>;
