//! Broadcast API responses and their text formatting.
//!
//! Field names follow the API. `why` is the reason for the state, `bad` lists unparsable rows, `walked` counts
//! processed rows, `left` remaining rows, `repeats` duplicates, `differing` rows accepted earlier with different
//! content, and `quiet` rows that quiet hours would defer. `perhaps` lists suggestions for misspelled columns, and
//! `meant` is the suggested name.

use belfry_domain::{BroadcastId, plural};
use serde::Deserialize;
use serde_json::{Value, json};

use super::super::terminal::{OutputStyle, format_table};
use super::file_report::{AudienceColumn, AudienceWarning, format_columns};

#[derive(Deserialize)]
pub struct BroadcastResponse {
    pub id: BroadcastId,
    pub name: String,
    class: String,
    pub state: String,
    why: Option<String>,
    #[serde(default)]
    uploading: bool,
    pub rows: Option<u64>,
    bad_rows: Option<u64>,
    #[serde(default)]
    bad: Vec<RowProblem>,
    pub progress: BroadcastCounts,
    #[serde(default)]
    refused: Vec<RowProblem>,
    estimated_end: Option<String>,
    created_at: String,
}

#[derive(Deserialize)]
pub struct BroadcastCounts {
    pub walked: u64,
    left: u64,
    accepted: u64,
    scheduled: u64,
    suppressed: u64,
    repeats: u64,
    differing: u64,
    refused: u64,
}

#[derive(Clone, Deserialize, serde::Serialize)]
pub struct RowProblem {
    line: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    detail: String,
}

#[derive(Deserialize)]
pub struct BroadcastListResponse {
    #[serde(rename = "data")]
    pub broadcasts: Vec<BroadcastResponse>,
}

#[derive(Deserialize)]
pub struct UploadResponse {
    pub broadcast: BroadcastResponse,
    #[serde(default)]
    columns: Vec<AudienceColumn>,
    #[serde(default)]
    perhaps: Vec<ColumnSuggestion>,
    #[serde(default)]
    warnings: Vec<AudienceWarning>,
    /// The first sign of damaged encoding or quoting.
    pub damage: Option<RowProblem>,
}

#[derive(Deserialize)]
struct ColumnSuggestion {
    column: String,
    meant: String,
}

#[derive(Default, Deserialize)]
pub struct PreviewResponse {
    pub rows: u64,
    pub sendable: u64,
    repeats: u64,
    no_address: u64,
    refused: u64,
    suppressed: u64,
    quiet: u64,
    capped: u64,
    scheduled: u64,
    problems: Vec<RowProblem>,
    #[serde(default)]
    columns: Vec<AudienceColumn>,
    pub next_cursor: Option<String>,
}

/// Maximum number of row problems reported across all preview pages.
const MAX_REPORTED_PROBLEMS: usize = 20;

impl RowProblem {
    pub fn to_text(&self) -> String {
        // Omit the JSON pointers: they refer to a request that the server builds from the row and the user never sees.
        if let Some(rest) = self.detail.strip_prefix("has no address in /to") {
            return format!("  line {}: has no address for the broadcast's channel{rest}\n", self.line);
        }
        let field_prefix = self.field.as_ref().map(|field| format!("{field} ")).unwrap_or_default();
        format!("  line {}: {field_prefix}{}\n", self.line, self.detail)
    }
}

/// Formats a count with its label, or returns `None` if the count is zero.
fn format_if_nonzero(count: u64, label: &str) -> Option<String> {
    (count > 0).then(|| format!("{count} {label}"))
}

fn join_with_commas(parts: impl IntoIterator<Item = Option<String>>) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

impl PreviewResponse {
    pub fn add_page(&mut self, page: Self) {
        self.rows += page.rows;
        self.sendable += page.sendable;
        self.repeats += page.repeats;
        self.no_address += page.no_address;
        self.refused += page.refused;
        self.suppressed += page.suppressed;
        self.quiet += page.quiet;
        self.capped += page.capped;
        self.scheduled += page.scheduled;
        self.columns.extend(page.columns);
        self.problems.extend(page.problems);
        self.problems.truncate(MAX_REPORTED_PROBLEMS);
    }

    pub fn to_json(&self) -> Value {
        json!({
            "rows": self.rows, "sendable": self.sendable, "repeats": self.repeats, "no_address": self.no_address,
            "refused": self.refused, "suppressed": self.suppressed, "quiet": self.quiet, "capped": self.capped,
            "scheduled": self.scheduled, "problems": self.problems, "columns": self.columns,
        })
    }

    pub fn columns_text(&self) -> String {
        format_columns(&self.columns)
    }

    pub fn to_text(&self) -> String {
        let delayed_text = join_with_commas([
            format_if_nonzero(self.quiet, "would wait for quiet hours to end"),
            format_if_nonzero(self.capped, "would be deferred or dropped by a frequency cap"),
            format_if_nonzero(self.scheduled, "would be scheduled for a later time"),
        ]);
        let delayed_text = if delayed_text.is_empty() { delayed_text } else { format!(" (of these {delayed_text})") };
        let not_sent_text = join_with_commas([
            format_if_nonzero(self.suppressed, "suppressed or opted out"),
            format_if_nonzero(self.no_address, "without an address"),
            format_if_nonzero(self.refused, "rejected"),
            (self.repeats > 0).then(|| plural(self.repeats, "duplicate", "duplicates")),
        ]);
        let not_sent_text = if not_sent_text.is_empty() { not_sent_text } else { format!("; {not_sent_text}") };
        let mut problems_text: String = self.problems.iter().map(RowProblem::to_text).collect();
        if let unlisted_count @ 1.. = (self.no_address + self.refused).saturating_sub(self.problems.len() as u64) {
            problems_text.push_str(&format!("  and {unlisted_count} more\n"));
        }
        format!(
            "{}: {} would be sent{delayed_text}{not_sent_text}\n{problems_text}",
            plural(self.rows, "row", "rows"),
            self.sendable
        )
    }
}

impl UploadResponse {
    pub fn to_text(&self) -> String {
        let broadcast = &self.broadcast;
        let skipped_text = match broadcast.bad_rows.unwrap_or_default() {
            0 => String::new(),
            count => format!("; skipped {}", plural(count, "invalid row", "invalid rows")),
        };
        let rows_text = plural(broadcast.rows.unwrap_or_default(), "row", "rows");
        let mut text = format!("{}: {rows_text}{skipped_text}\n", broadcast.id);
        broadcast.bad.iter().for_each(|problem| text.push_str(&problem.to_text()));
        text.push_str(&format_columns(&self.columns));
        for ColumnSuggestion { column, meant: suggestion } in &self.perhaps {
            text.push_str(&format!("Unknown column {column}; did you mean {suggestion}?\n"));
        }
        text.extend(self.warnings.iter().map(AudienceWarning::to_text));
        text
    }
}

pub fn format_broadcast(broadcast: &BroadcastResponse) -> String {
    let reason_text =
        broadcast.why.as_ref().map(|reason| format!(" ({})", describe_state_reason(reason))).unwrap_or_default();
    let uploading_note = if broadcast.uploading { ", an audience is being uploaded" } else { "" };
    let estimated_end_text = broadcast
        .estimated_end
        .as_ref()
        .map(|end_time| format!(", estimated to finish at {end_time}"))
        .unwrap_or_default();
    let counts = &broadcast.progress;
    let breakdown = join_with_commas([
        format_if_nonzero(counts.accepted, "accepted"),
        format_if_nonzero(counts.scheduled, "of them scheduled for later"),
        format_if_nonzero(counts.suppressed, "of them suppressed"),
        format_if_nonzero(counts.repeats, "already accepted"),
        format_if_nonzero(counts.differing, "already accepted with different content"),
        format_if_nonzero(counts.refused, "rejected"),
    ]);
    let breakdown = if breakdown.is_empty() { breakdown } else { format!(": {breakdown}") };
    let mut text = format!("{}  {}  {}{reason_text}{uploading_note}\n", broadcast.id, broadcast.name, broadcast.state);
    let processed_text = plural(counts.walked, "row", "rows");
    text.push_str(&format!("{processed_text} processed, {} remaining{estimated_end_text}{breakdown}\n", counts.left));
    broadcast.refused.iter().for_each(|problem| text.push_str(&problem.to_text()));
    text
}

fn describe_state_reason(reason: &str) -> &str {
    match reason {
        "asked" => "requested manually",
        "canary" => "the canary rows have been accepted: check their results, then resume",
        "cancelled" => "its notifications were cancelled: abort it, or resume it to send the remaining rows",
        "rows_lost" => "the store has lost rows: upload the file again",
        "restored" => {
            "the store was restored from a backup: rows after this position may already have been sent; resuming \
             sends them again"
        }
        "left_alone" => "inactive for 30 days",
        other => other,
    }
}

pub fn format_list(output: &OutputStyle, broadcasts: &[BroadcastResponse]) -> String {
    if broadcasts.is_empty() {
        return "there are no broadcasts\n".into();
    }
    let to_row = |broadcast: &BroadcastResponse| {
        let total_suffix = broadcast.rows.map(|total| format!(" of {total}")).unwrap_or_default();
        vec![
            broadcast.id.to_string(),
            broadcast.name.clone(),
            broadcast.class.clone(),
            broadcast.state.clone(),
            format!("{}{total_suffix}", broadcast.progress.walked),
            broadcast.created_at.clone(),
        ]
    };
    let rows: Vec<Vec<String>> = broadcasts.iter().map(to_row).collect();
    format_table(output, &["BROADCAST", "NAME", "CLASS", "STATE", "ROWS", "CREATED"], &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_address_is_described_without_json_pointers() {
        let problem = RowProblem { line: 5, field: Some("/channels/0".into()), detail: "has no address in /to".into() };
        assert_eq!(problem.to_text(), "  line 5: has no address for the broadcast's channel\n");
    }
}
