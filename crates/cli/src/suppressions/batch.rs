//! Groups consecutive rows into a batch and keeps one row per suppression, so that concurrent requests never write the
//! same suppression. Across batches, the server keeps the suppression that expires later.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use belfry_request::address;
use jiff::Timestamp;

use super::rows::SuppressionRequest;

/// Total request body size at which a batch is full: about 50,000 addresses.
const MAX_BATCH_BYTES: usize = 4 * 1024 * 1024;

/// Among the rows for one suppression, the one that expires last; the first such row wins a tie.
pub struct ChosenRow {
    pub line: u64,
    pub body: String,
    /// Tried first. A server without the class `marketing` refuses it.
    pub marketing_body: Option<String>,
    expires_at: Timestamp,
}

#[derive(Default)]
pub struct Batch {
    rows: Vec<ChosenRow>,
    /// The position in `rows` of each suppression.
    index_by_key: HashMap<String, usize>,
    body_bytes: usize,
}

impl Batch {
    /// Adds a row. Returns false if the batch already has one for the same suppression.
    pub fn add(&mut self, line: u64, request: &SuppressionRequest) -> bool {
        let row = ChosenRow {
            line,
            body: request.to_body().to_string(),
            marketing_body: request.to_marketing_body().map(|body| body.to_string()),
            expires_at: request.until.unwrap_or(Timestamp::MAX),
        };
        self.body_bytes += row.body.len();
        match self.index_by_key.entry(suppression_key(request)) {
            Entry::Vacant(entry) => {
                entry.insert(self.rows.len());
                self.rows.push(row);
                true
            }
            Entry::Occupied(entry) => {
                let existing_row = &mut self.rows[*entry.get()];
                if row.expires_at > existing_row.expires_at {
                    *existing_row = row;
                }
                false
            }
        }
    }

    /// Adds a row of an export, which lists each suppression once.
    pub fn add_exported(&mut self, line: u64, body: String) {
        self.body_bytes += body.len();
        self.rows.push(ChosenRow { line, body, marketing_body: None, expires_at: Timestamp::MAX });
    }

    pub const fn is_full(&self) -> bool {
        self.body_bytes >= MAX_BATCH_BYTES
    }

    /// Empties the batch and returns its rows.
    pub fn take(&mut self) -> Vec<ChosenRow> {
        std::mem::take(self).rows
    }
}

fn suppression_key(request: &SuppressionRequest) -> String {
    let address = address::normalize(request.channel, &request.address);
    [
        request.channel.name(),
        request.kind.name(),
        request.category.as_deref().unwrap_or_default(),
        if request.is_marketing_only { "marketing only" } else { "" },
        request.brand.as_deref().unwrap_or_default(),
        &address,
    ]
    .join("\0")
}

#[cfg(test)]
mod tests {
    use belfry_domain::ChannelKind;
    use belfry_domain::suppression::SuppressionKind::{self, Complaint, Manual};

    use super::*;

    fn request(address: &str, kind: SuppressionKind, until: Option<i64>) -> SuppressionRequest {
        SuppressionRequest {
            channel: ChannelKind::Email,
            address: address.into(),
            kind,
            has_default_kind: false,
            has_stated_cause: false,
            category: None,
            is_marketing_only: false,
            brand: None,
            until: until.map(|second| Timestamp::from_second(second).unwrap()),
            note: None,
            warnings: Vec::new(),
        }
    }

    fn chosen_lines(rows: &[(&str, SuppressionKind, Option<i64>)]) -> Vec<u64> {
        let mut batch = Batch::default();
        for (line, &(address, kind, until)) in (1..).zip(rows) {
            batch.add(line, &request(address, kind, until));
        }
        batch.take().iter().map(|row| row.line).collect()
    }

    #[test]
    fn the_longer_suppression_wins_in_either_order() {
        let (mia, mia_uppercase) = ("mia@example.org", "MIA@example.org");
        assert_eq!(chosen_lines(&[(mia, Manual, None), (mia_uppercase, Manual, Some(9))]), [1]);
        assert_eq!(chosen_lines(&[(mia, Manual, Some(9)), (mia_uppercase, Manual, None), (mia, Manual, None)]), [2]);
        assert_eq!(chosen_lines(&[(mia, Manual, Some(5)), (mia, Manual, Some(9)), (mia, Manual, Some(7))]), [2]);
        // Different kinds are different suppressions, so both are kept; the server applies the stricter one.
        assert_eq!(chosen_lines(&[(mia, Manual, Some(5)), (mia, Complaint, None)]), [1, 2]);
    }

    #[test]
    fn batch_fills_up_and_take_resets_it() {
        let (mut batch, mia) = (Batch::default(), request("mia@example.org", Manual, None));
        assert!(batch.add(1, &mia) && !batch.add(2, &mia) && !batch.is_full());
        batch.body_bytes = MAX_BATCH_BYTES - 1;
        assert!(batch.add(3, &request("ole@example.org", Manual, None)) && batch.is_full());
        assert_eq!(batch.take().len(), 2);
        assert!(!batch.is_full() && batch.add(4, &mia));
    }
}
