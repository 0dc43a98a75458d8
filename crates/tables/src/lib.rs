//! Reads imported tables: delimited text in any common encoding, Excel workbooks, JSON, and bare lists of
//! addresses. Every import uses this reader, so all follow the same rules.
//!
//! [`TableReader`] is fed a file in chunks, and [`Items`] reads a file from a stream; both yield [`Item`]s. A
//! [`Schema`] names the fields that an import looks for. Cells stay text, and [`values`] interprets them.
//!
//! No error or warning contains a cell's content. Only a [`ConsentSurvey`] repeats cells, and never an address.

mod columns;
mod consent;
mod fingerprint;
mod header_lookahead;
mod header_search;
mod item;
mod item_iter;
mod json_columns;
pub mod names;
mod options;
mod reader;
mod row_question;
mod serialized;
mod shared_columns;
mod text;
pub mod values;
mod workbook;

pub use columns::{
    Column, EMAIL_SYNONYMS, Field, Header, LOCALE_SYNONYMS, MAX_COLUMNS, PHONE_SYNONYMS, Schema, TIME_ZONE_SYNONYMS,
};
pub use consent::{ColumnFacts, Consent, ConsentColumn, ConsentSurvey, ConsentValue, Effect};
pub use fingerprint::Fingerprint;
pub use item::{Item, JOINED_ROWS_MESSAGE, LineProblem, Row, TableError};
pub use item_iter::Items;
pub use json_columns::spread_json_cell;
pub use options::{OPTION_NAMES, Options};
pub use reader::TableReader;
pub use row_question::{RowChoice, RowQuestion};
pub use serialized::SerializedItem;
pub use workbook::{MAX_WORKBOOK_BYTES, Workbook};
