//! Imports a file with one recipient per row. [`check_file`] reads it once to check that it is readable, and [`Import`]
//! reads it again to send its rows to the API in chunks. An invalid row does not affect the other rows.

pub mod api;
mod check;
pub mod ids;
mod import;
pub mod opt_outs;
pub mod profiles;
pub mod report;
pub mod sandboxed;
mod target;

pub use self::check::{ANSWER_HINT, FileCheck, check_file};
pub use self::import::Import;
pub use self::target::Target;
