//! Pure rules that the SQLite and Redis stores share, so that both behave the same.

pub mod collapse;
pub mod devices;
pub mod due;
pub mod schedules;
pub mod search;
pub mod suppressions;
pub mod topics;
