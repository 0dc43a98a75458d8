//! The first pass over an import file. It counts the rows and infers whether dates are day-first or month-first, which
//! one date alone can leave ambiguous.

use belfry_tables::Item;
use belfry_tables::values::ConventionEvidence;
use belfry_tables::values::time::{self, DateOrder};

#[derive(Debug, PartialEq, Eq)]
pub struct FileSummary {
    pub rows: usize,
    /// The order of day and month in the `until` column, if at least one date is unambiguous and no date contradicts
    /// it.
    pub date_order: Option<DateOrder>,
}

impl FileSummary {
    /// # Errors
    /// The file is unreadable.
    pub fn from_items<E>(items: impl Iterator<Item = Result<Item, E>>) -> Result<Self, E> {
        let (mut rows, mut until_column, mut date_order) = (0, None, ConventionEvidence::default());
        for item in items {
            match item? {
                Item::Header(header) => until_column = header.column_index("until"),
                Item::Row(row) => {
                    rows += 1;
                    if let Some(parsed_time) = until_column.and_then(|index| time::read(row.cell(index))) {
                        date_order.observe(row.line, &parsed_time);
                    }
                }
                Item::BadRow(_) => rows += 1,
                Item::Note(_) | Item::Json { .. } => {}
            }
        }
        Ok(Self { rows, date_order: date_order.convention() })
    }
}

#[cfg(test)]
mod tests {
    use belfry_tables::{Items, Options};

    use super::super::rows::SCHEMA;
    use super::*;

    #[test]
    fn date_order_is_inferred_from_unambiguous_dates_in_the_column() {
        for (second_row, date_order) in [
            ("25/04/2098,", Some(DateOrder::DayFirst)),
            ("04/25/2098 14:40,", Some(DateOrder::MonthFirst)),
            ("2098-04-25,25/04/2098", None),
            ("25/04/2098,\numa@example.org,04/25/2098,", None),
        ] {
            let file = format!("email,expires,created\nmia@example.org,03/04/2098,\nole@example.org,{second_row}\n");
            let summary = FileSummary::from_items(Items::new(file.as_bytes(), &SCHEMA, &Options::default())).unwrap();
            assert_eq!(summary, FileSummary { rows: file.lines().count() - 1, date_order }, "{second_row}");
        }
    }
}
