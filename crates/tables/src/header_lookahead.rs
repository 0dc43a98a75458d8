//! Tells a title such as `Phone,020 7946 0000` from a header such as `phone,2027`, by whether another header follows.

use crate::columns::Header;
use crate::item::{Item, LineProblem};
use crate::values::{email, phone};

/// Number of rows below a tentative header that are searched for another header.
const LOOKAHEAD_ROWS: usize = 20;
const REPLACED_MESSAGE: &str = "was taken as the header, and the lines above it were skipped as titles";

/// Whether the header's only field may be a label that is followed by its value.
pub(crate) fn may_be_title(header: &Header) -> bool {
    let mut columns = header.columns.iter().skip_while(|column| column.field.is_none());
    let Some((label, value)) = columns.next().zip(columns.next()) else { return false };
    let has_mostly_digits =
        value.name.matches(char::is_numeric).count() > value.name.matches(char::is_alphabetic).count();
    (has_mostly_digits || label.name.ends_with(':'))
        && value.field.is_none()
        && columns.all(|column| column.field.is_none())
}

/// Buffers a header that may be a title, and the rows below it, until it is confirmed or replaced.
#[derive(Default)]
pub(crate) struct HeaderLookahead {
    buffered_items: Vec<Item>,
}

impl HeaderLookahead {
    pub const fn is_undecided(&self) -> bool {
        !self.buffered_items.is_empty()
    }

    /// Appends `item` to `output`, or buffers it. An address in the column of the header's field confirms the header.
    pub fn push(&mut self, item: Item, output: &mut Vec<Item>) {
        let is_decided = match (self.buffered_items.first(), &item) {
            (None, Item::Header(header)) => !may_be_title(header),
            (None, _) => true,
            (Some(Item::Header(header)), Item::Row(row)) => {
                header.columns.iter().zip(row.cells()).any(|(column, cell)| {
                    column.field.is_some() && (email::is_one_address(cell) || phone::is_international(cell))
                })
            }
            (Some(_), _) => false,
        };
        self.buffered_items.push(item);
        if is_decided || self.buffered_items.len() > LOOKAHEAD_ROWS {
            self.flush(output);
        }
    }

    /// Drops the buffered items as titles and outputs `header` instead, unless it may be a title too.
    pub fn try_replace(&mut self, header: &Header, output: &mut Vec<Item>) -> bool {
        if header.is_bare_list || may_be_title(header) {
            return false;
        }
        self.buffered_items.clear();
        output.extend([Item::Header(header.clone()), Item::Note(LineProblem::new(header.line, REPLACED_MESSAGE))]);
        true
    }

    pub fn flush(&mut self, output: &mut Vec<Item>) {
        output.append(&mut self.buffered_items);
    }
}
