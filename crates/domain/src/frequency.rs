//! How often a recipient wants the messages of a category.

use crate::lane::named_enum;

named_enum!(
    /// Selects one of a batch step's `windows`.
    Frequency {
        /// The batch is skipped.
        Instant = "instant",
        Daily = "daily",
        Weekly = "weekly",
    }
);
