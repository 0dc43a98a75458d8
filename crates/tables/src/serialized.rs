//! The form in which items leave a sandbox process.

use serde::{Deserialize, Serialize};

use crate::columns::{Column, Header, Schema};
use crate::item::{Item, LineProblem, Row};

/// An [`Item`] whose columns name their fields with owned strings.
#[derive(Serialize, Deserialize)]
pub enum SerializedItem {
    Header { line: u64, columns: Vec<SerializedColumn>, is_bare_list: bool },
    Row(Row),
    Json { line: u64, text: String },
    BadRow(LineProblem),
    Note(LineProblem),
}

#[derive(Serialize, Deserialize)]
pub struct SerializedColumn {
    name: String,
    field: Option<String>,
    data_name: Option<String>,
}

impl From<Item> for SerializedItem {
    fn from(item: Item) -> Self {
        let convert =
            |Column { name, field, data_name }| SerializedColumn { name, field: field.map(str::to_owned), data_name };
        match item {
            Item::Header(Header { line, columns, separator: _, is_bare_list }) => {
                Self::Header { line, columns: columns.into_iter().map(convert).collect(), is_bare_list }
            }
            Item::Row(row) => Self::Row(row),
            Item::Json { line, text } => Self::Json { line, text },
            Item::BadRow(problem) => Self::BadRow(problem),
            Item::Note(note) => Self::Note(note),
        }
    }
}

impl SerializedItem {
    /// `schema` is the one that the item was read with.
    #[must_use]
    pub fn into_item(self, schema: &Schema) -> Item {
        let convert = |SerializedColumn { name, field, data_name }| {
            let field = schema.fields.iter().map(|known| known.name).find(|known| Some(*known) == field.as_deref());
            Column { name, field, data_name }
        };
        match self {
            Self::Header { line, columns, is_bare_list } => {
                let columns = columns.into_iter().map(convert).collect();
                Item::Header(Header { line, columns, separator: None, is_bare_list })
            }
            Self::Row(row) => Item::Row(row),
            Self::Json { line, text } => Item::Json { line, text },
            Self::BadRow(problem) => Item::BadRow(problem),
            Self::Note(note) => Item::Note(note),
        }
    }
}
