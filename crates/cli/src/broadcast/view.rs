//! Formats broadcasts, uploads and previews.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::BuildHasher as _;
use std::time::Duration;

use belfry_api::broadcasts::view::{
    AudienceUploadView, BroadcastView, ColumnSuggestionView, ConnectionLimitView, PreviewView, RowProblemView,
};
use belfry_domain::plural;
use serde_json::{Value, json};

use super::super::consent;
use super::super::terminal::{OutputStyle, format_table};
use super::super::time_format::format_duration;
use super::file_report::{format_columns, format_warning};

/// Maximum number of row problems reported across all preview pages.
const MAX_REPORTED_PROBLEMS: usize = 20;

pub fn format_row_problem(problem: &RowProblemView) -> String {
    // Omit the JSON pointers: they refer to a request that the server builds from the row and the user never sees.
    if let Some(rest) = problem.detail.strip_prefix("has no address in /to") {
        return format!("  line {}: has no address for the broadcast's channel{rest}\n", problem.line);
    }
    let field_prefix = problem.field.as_ref().map(|field| format!("{field} ")).unwrap_or_default();
    format!("  line {}: {field_prefix}{}\n", problem.line, problem.detail)
}

/// Formats a count with its label, or returns `None` if the count is zero.
pub fn format_if_nonzero(count: u64, label: &str) -> Option<String> {
    (count > 0).then(|| format!("{count} {label}"))
}

pub fn join_with_commas(parts: impl IntoIterator<Item = Option<String>>) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// The sendable rows of a preview's earlier pages: a hash of each row's values, by a hash of its id.
#[derive(Default)]
pub struct SeenRows(HashMap<u64, u64>);

impl SeenRows {
    /// Corrects the page's counts, because the server finds repeated rows only within a page.
    pub fn count_repeats(&mut self, page: &mut PreviewView) {
        for (id, values) in page.sendable_ids.iter().zip(&page.sendable_hashes) {
            let values = self.0.hasher().hash_one(values);
            match self.0.entry(self.0.hasher().hash_one(id)) {
                Entry::Vacant(entry) => {
                    entry.insert(values);
                }
                Entry::Occupied(first) => {
                    page.sendable -= 1;
                    page.repeats += 1;
                    page.conflicting += u64::from(*first.get() != values);
                }
            }
        }
    }
}

pub fn add_preview_page(preview: &mut PreviewView, page: PreviewView) {
    preview.rows += page.rows;
    preview.sendable += page.sendable;
    preview.repeats += page.repeats;
    preview.conflicting += page.conflicting;
    preview.no_address += page.no_address;
    preview.refused += page.refused;
    preview.suppressed += page.suppressed;
    preview.quiet += page.quiet;
    preview.capped += page.capped;
    preview.scheduled += page.scheduled;
    if let Some(count) = page.sms_segments {
        *preview.sms_segments.get_or_insert(0) += count;
    }
    preview.gaps += page.gaps;
    preview.gap_rows.extend(page.gap_rows);
    preview.gap_rows.truncate(MAX_REPORTED_PROBLEMS);
    if let Some(duration_ms) = page.duration_ms {
        *preview.duration_ms.get_or_insert(0) += duration_ms;
        preview.rate_limited_by = page.rate_limited_by;
        preview.expiry_ms = page.expiry_ms;
    }
    if let Some(limit) = page.connection_limit {
        let duration_ms = limit.duration_ms + preview.connection_limit.as_ref().map_or(0, |total| total.duration_ms);
        preview.connection_limit = Some(ConnectionLimitView { duration_ms, ..limit });
    }
    preview.deadline_ms = page.deadline_ms;
    preview.unreachable_links |= page.unreachable_links;
    preview.missing_unsubscribe |= page.missing_unsubscribe;
    preview.literal_placeholders |= page.literal_placeholders;
    preview.ids_are_recipients |= page.ids_are_recipients;
    preview.columns.extend(page.columns);
    preview.problems.extend(page.problems);
    preview.problems.truncate(MAX_REPORTED_PROBLEMS);
}

pub fn preview_json(preview: &PreviewView) -> Value {
    json!({
        "rows": preview.rows, "sendable": preview.sendable, "repeats": preview.repeats, "no_address": preview.no_address,
        "refused": preview.refused, "suppressed": preview.suppressed, "quiet": preview.quiet, "capped": preview.capped,
        "scheduled": preview.scheduled, "problems": preview.problems, "columns": preview.columns,
        "missing_unsubscribe": preview.missing_unsubscribe, "literal_placeholders": preview.literal_placeholders,
        "gaps": preview.gaps, "gap_rows": preview.gap_rows, "unreachable_links": preview.unreachable_links,
        "duration_ms": preview.duration_ms, "expiry_ms": preview.expiry_ms, "rate_limited_by": preview.rate_limited_by,
        "deadline_ms": preview.deadline_ms, "conflicting": preview.conflicting,
        "connection_limit": preview.connection_limit, "sms_segments": preview.sms_segments,
        "ids_are_recipients": preview.ids_are_recipients,
    })
}

pub fn format_preview(preview: &PreviewView) -> String {
    let delayed_text = join_with_commas([
        format_if_nonzero(preview.quiet, "would wait for quiet hours to end"),
        format_if_nonzero(preview.capped, "would be deferred or dropped by a frequency cap"),
        format_if_nonzero(preview.scheduled, "would be scheduled for a later time"),
    ]);
    let delayed_text = if delayed_text.is_empty() { delayed_text } else { format!(" (of these {delayed_text})") };
    let duplicate_count = preview.repeats.saturating_sub(preview.conflicting);
    let not_sent_text = join_with_commas([
        format_if_nonzero(preview.suppressed, "suppressed or opted out"),
        format_if_nonzero(preview.no_address, "without an address"),
        format_if_nonzero(preview.refused, "rejected"),
        (duplicate_count > 0).then(|| plural(duplicate_count, "duplicate", "duplicates")),
        format_if_nonzero(preview.conflicting, "conflicting with an earlier row"),
    ]);
    let not_sent_text = if not_sent_text.is_empty() { not_sent_text } else { format!("; {not_sent_text}") };
    let mut problems_text: String = preview.problems.iter().map(format_row_problem).collect();
    if let unlisted_count @ 1.. = (preview.no_address + preview.refused).saturating_sub(preview.problems.len() as u64) {
        problems_text.push_str(&format!("  and {unlisted_count} more\n"));
    }
    if let Some(count) = preview.sms_segments {
        problems_text.push_str(&format!("The texts need {}.\n", plural(count, "SMS segment", "SMS segments")));
    }
    if preview.literal_placeholders {
        problems_text
            .push_str("warning: {{ … }} in inline content is sent as written; use --template to fill variables.\n");
    }
    if preview.missing_unsubscribe {
        problems_text
            .push_str("The email has no unsubscribe link; add {{ belfry.unsubscribe_url }} to the template.\n");
    }
    if preview.unreachable_links {
        problems_text.push_str("warning: recipients cannot open the unsubscribe link; set http.public_url to this server's public address.\n");
    }
    problems_text.extend(
        [format_gaps(preview), format_sending_time(preview), format_connection_limit(preview)].into_iter().flatten(),
    );
    format!(
        "{}: {} would be sent{delayed_text}{not_sent_text}\n{problems_text}",
        plural(preview.rows, "row", "rows"),
        preview.sendable
    )
}

fn format_gaps(preview: &PreviewView) -> Option<String> {
    const MAX_EXAMPLES: usize = 5;
    let rows = plural(preview.gaps, "row", "rows");
    let examples: String = preview.gap_rows.iter().take(MAX_EXAMPLES).map(format_row_problem).collect();
    (preview.gaps > 0).then(|| {
        format!(
            "warning: {rows} would show a gap; add a fallback such as |default(\"there\") to the template.\n{examples}"
        )
    })
}

fn format_sending_time(preview: &PreviewView) -> Option<String> {
    let duration = Duration::from_millis(preview.duration_ms.filter(|millis| *millis >= 1_000)?);
    let rate = match &preview.rate_limited_by {
        Some(provider) => format!("the rate limit of provider `{provider}` with any warm-up, if nothing else uses it"),
        None => "the broadcast's rate".to_owned(),
    };
    let mut text = format!("Sending takes about {}, at {rate}.\n", format_duration(duration));
    if let Some(deadline) = preview.deadline_ms.map(Duration::from_millis).filter(|deadline| duration > *deadline) {
        let late_count = u128::from(preview.sendable) * (duration - deadline).as_millis() / duration.as_millis();
        text.push_str(&format!(
            "warning: about {late_count} rows would not be sent, because expires_at comes first.\n"
        ));
    } else if let Some(expiry) = preview.expiry_ms.map(Duration::from_millis).filter(|expiry| duration > *expiry) {
        text.push_str(&format!("warning: that is longer than the class's expiry of {}. Rows wait for their turn without expiring, so check \
             that the message is still true at the end.\n", format_duration(expiry)));
    }
    Some(text)
}

/// Says nothing if a rate is slower, or if the broadcast is over in seconds.
fn format_connection_limit(preview: &PreviewView) -> Option<String> {
    const MIN_REPORTED_MS: u64 = 10_000;
    let ConnectionLimitView { provider, concurrent_calls, duration_ms } = preview.connection_limit.as_ref()?;
    (*duration_ms >= MIN_REPORTED_MS.max(preview.duration_ms.unwrap_or(0))).then(|| {
        format!(
            "Each node makes {} at a time to provider `{provider}` for this class. If a call takes 100 ms, one node needs \
             about {}. To send faster, raise providers.{provider}.connections.\n",
            plural(concurrent_calls, "call", "calls"),
            format_duration(Duration::from_millis(*duration_ms))
        )
    })
}

pub fn format_upload(upload: &AudienceUploadView) -> String {
    let broadcast = &upload.broadcast;
    let skipped_text = match broadcast.bad_rows.unwrap_or_default() {
        0 => String::new(),
        count => format!("; skipped {}", plural(count, "invalid row", "invalid rows")),
    };
    let rows_text = plural(broadcast.rows.unwrap_or_default(), "row", "rows");
    let mut text = format!("{}: {rows_text}{skipped_text}\n", broadcast.id);
    broadcast.bad.iter().for_each(|problem| text.push_str(&format_row_problem(problem)));
    text.push_str(&format_columns(&upload.columns));
    for ColumnSuggestionView { column, meant: suggestion } in &upload.perhaps {
        text.push_str(&format!("Unknown column {column}; did you mean {suggestion}?\n"));
    }
    text.push_str(&consent::format_values(&upload.consent));
    text.extend(upload.warnings.iter().map(format_warning));
    text
}

pub fn format_broadcast(broadcast: &BroadcastView) -> String {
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
    if let Some(provider) = &broadcast.rate_limited_by {
        text.push_str(&format!("The remaining rows wait for the rate limit of provider `{provider}`.\n"));
    }
    broadcast.refused.iter().for_each(|problem| text.push_str(&format_row_problem(problem)));
    if let Some(count @ 1..) = broadcast.bad_rows {
        text.push_str(&format!("The upload skipped {}:\n", plural(count, "invalid row", "invalid rows")));
        text.extend(broadcast.bad.iter().map(format_row_problem));
    }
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
        "late" => "it could not begin within its class's expiry: resume it if the message is still true, or abort it",
        "left_alone" => "inactive for 30 days",
        other => other,
    }
}

pub fn format_list(output: &OutputStyle, broadcasts: &[BroadcastView]) -> String {
    if broadcasts.is_empty() {
        return "there are no broadcasts\n".into();
    }
    let to_row = |broadcast: &BroadcastView| {
        let total_suffix = broadcast.rows.map(|total| format!(" of {total}")).unwrap_or_default();
        vec![
            broadcast.id.clone(),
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
        let problem =
            RowProblemView { line: 5, field: Some("/channels/0".into()), detail: "has no address in /to".into() };
        assert_eq!(format_row_problem(&problem), "  line 5: has no address for the broadcast's channel\n");
    }
}
