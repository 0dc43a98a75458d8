//! Warnings about an audience file, counted by kind so that their number does not grow with the file.

/// Maximum number of different warnings about rows.
const MAX_WARNINGS: usize = 64;

/// A likely mistake that did not cause a row to be rejected. Never includes a cell's content.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct AudienceWarning {
    /// Empty if the warning is not about one column.
    pub column: String,
    /// The first line that it applies to, or 0 if it is about an option or the rule that selects recipients.
    pub line: u64,
    /// The number of rows that it applies to.
    pub row_count: u64,
    pub detail: String,
}

#[derive(Default)]
pub(super) struct Warnings(Vec<AudienceWarning>);

impl Warnings {
    pub fn add(&mut self, column: &str, line: u64, detail: &str) {
        if let Some(existing) =
            self.0.iter_mut().find(|existing| existing.column == column && existing.detail == detail)
        {
            existing.row_count += 1;
        } else if self.0.len() < MAX_WARNINGS {
            self.0.push(AudienceWarning { column: column.to_owned(), line, row_count: 1, detail: detail.to_owned() });
        } else if let Some(overflow_warning) = self.0.get_mut(MAX_WARNINGS) {
            overflow_warning.row_count += 1;
        } else {
            let detail = "has a warning of a further kind; too many kinds to list".to_owned();
            self.0.push(AudienceWarning { column: String::new(), line, row_count: 1, detail });
        }
    }

    pub fn to_vec(&self) -> Vec<AudienceWarning> {
        self.0.clone()
    }
}
