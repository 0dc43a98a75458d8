//! What differs between the kinds of import.

use belfry_tables::{Header, Row, Schema};
use serde_json::Value;

use crate::opt_outs::OptOut;

/// What the rows become.
pub trait Target {
    /// What the first pass over the file learns about its columns.
    type Survey: Default;

    const SCHEMA: &'static Schema;
    /// The request's field for the list of items.
    const LIST_FIELD: &'static str;
    /// The counts in the response. One more, which it need not have, takes the remaining rows.
    const COUNTS: &'static [&'static str];
    const REMAINDER: &'static str;
    /// Whether a recipient who has opted out is imported with their opt-out. Otherwise all their rows are skipped.
    const STORES_OPT_OUTS: bool;
    /// Whether to refuse a row that repeats an id with other values, which would mix two people.
    const REFUSES_CONFLICTS: bool = false;
    /// Whether to warn if no stored item has an `email` or a `phone`.
    const EXPECTS_ADDRESSES: bool = false;

    /// See [`belfry_tables::Options::json_paths`].
    fn json_paths(&self) -> Vec<String> {
        Vec::new()
    }

    fn header_warning(&self, _header: &Header) -> Option<String> {
        None
    }

    /// Says what is missed in a known kind of export.
    fn format_warning(&self, _header: &Header) -> Option<&'static str> {
        None
    }

    /// Whether a person has several rows by design, so that they are no conflict.
    fn has_rows_per_person(&self, _header: &Header) -> bool {
        false
    }

    /// Returns the row's opt-out, if the target knows of one that no opt-out column states.
    fn opt_out(&self, _id: &str, _header: &Header, _row: &Row, _survey: &Self::Survey) -> Option<OptOut> {
        None
    }

    /// Returns the number of rows whose device is left out because it cannot be reached.
    fn unreachable_devices(&self, _survey: &Self::Survey) -> u64 {
        0
    }

    /// Returns what was asked for and is in no row.
    fn file_warnings(&self, _survey: &Self::Survey) -> Vec<String> {
        Vec::new()
    }

    fn observe(&self, _header: &Header, _row: &Row, _survey: &mut Self::Survey) {}

    fn item(&self, id: &str, header: &Header, row: &Row, survey: &Self::Survey, warn: impl FnMut(String)) -> Value;
}
