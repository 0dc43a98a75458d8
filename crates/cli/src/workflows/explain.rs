//! `explain` for a trigger or a run: what happened at each step, and why.

use std::collections::BTreeSet;

use belfry_domain::workflow::{RunId, TriggerId};
use reqwest::StatusCode;
use serde_json::Value;

use crate::CommandContext;
use crate::client::Client;
use crate::exit::Exit;
use crate::paging::Listing;
use crate::terminal::{Colour, Format, OutputStyle, json_cells, print, print_json_text};

/// Maximum number of runs that the explanation of a trigger shows.
const MAX_EXPLAINED_RUNS: usize = 10;

pub async fn explain_run(
    context: &CommandContext,
    client: &Client,
    id: RunId,
    time_zone: Option<&str>,
) -> anyhow::Result<Exit> {
    let response = client.get(&run_path(&id.to_string(), time_zone)).await?.error_for_status()?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => {
            print(&Explainer::new(&context.output, client, time_zone).explain_with_batch(&response.body).await?)?;
        }
    }
    Ok(Exit::Ok)
}

pub async fn explain_trigger(
    context: &CommandContext,
    client: &Client,
    id: TriggerId,
    time_zone: Option<&str>,
) -> anyhow::Result<Exit> {
    let response = client.get(&format!("/v1/triggers/{id}")).await?.error_for_status()?;
    if context.output.format == Format::Json {
        print_json_text(&response.text)?;
        return Ok(Exit::Ok);
    }
    let mut runs = Listing::fetch(client, &format!("/v1/triggers/{id}/runs"), MAX_EXPLAINED_RUNS).await?;
    runs.items.sort_by_cached_key(|run| (field_text(run, "recipient"), field_text(run, "started_at")));
    let mut text = format_trigger(&context.output, &response.body);
    text.push_str(&describe_unreached(client, id).await.unwrap_or_default());
    let mut explainer = Explainer::new(&context.output, client, time_zone);
    for listed_run in &runs.items {
        // The list does not include the latest state of a run's notifications, so fetch each run separately.
        if let Some(run) = explainer.fetch_unexplained_run(&field_text(listed_run, "id")).await? {
            text.push_str(&format!("\n{}", explainer.explain_with_batch(&run).await?));
        }
    }
    if runs.has_more {
        text.push_str(&format!("\nThere are more runs; list them with `belfry workflows runs {id}`.\n"));
    }
    print(&text)?;
    Ok(Exit::Ok)
}

/// A run is `completed` once it has created its messages, whatever becomes of them. This counts the people on the first
/// page of runs who were missed. Returns `None` if there are none, or if the server cannot tell.
async fn describe_unreached(client: &Client, id: TriggerId) -> Option<String> {
    let page = client.get(&format!("/v1/triggers/{id}/runs?reached=false&limit=100")).await.ok()?;
    let missed_count = page.items().iter().filter(|run| run["unreached"]["kind"] == "missed").count();
    let bound = if page.body["next_cursor"].is_null() { "" } else { "at least " };
    let command = format!("belfry workflows runs {id} --not-reached");
    (missed_count > 0).then(|| format!("People who were missed: {bound}{missed_count}. List them with `{command}`.\n"))
}

/// Returns the ids of the runs that continue `run`: only that of `item`, if it is one of its items.
fn successors(run: &Value, item: &Value) -> Vec<String> {
    let list = |name: &str| run[name].as_array().into_iter().flatten();
    let position = list("items").position(|id| id == item);
    let handed_on = list("continued_in").skip(position.unwrap_or(0)).take(position.map_or(usize::MAX, |_| 1));
    handed_on.chain([&run["merged_into"]]).filter_map(|id| Some(id.as_str()?.to_owned())).collect()
}

/// Explains runs, each at most once.
struct Explainer<'a> {
    output: &'a OutputStyle,
    client: &'a Client,
    time_zone: Option<&'a str>,
    fetched_run_ids: BTreeSet<String>,
}

impl<'a> Explainer<'a> {
    fn new(output: &'a OutputStyle, client: &'a Client, time_zone: Option<&'a str>) -> Self {
        Self { output, client, time_zone, fetched_run_ids: BTreeSet::new() }
    }

    /// Explains a run. If a batch step merged it into a batch run, also explains the runs that continue it, which may
    /// belong to other triggers.
    async fn explain_with_batch(&mut self, run: &Value) -> anyhow::Result<String> {
        let mut text = self.explain(run).await?;
        let mut pending = successors(run, &run["id"]);
        while let Some(id) = pending.pop() {
            if let Some(later_run) = self.fetch_unexplained_run(&id).await? {
                text.push_str(&format!("\n{}", self.explain(&later_run).await?));
                pending.extend(successors(&later_run, &run["id"]));
            }
        }
        Ok(text)
    }

    async fn explain(&self, run: &Value) -> anyhow::Result<String> {
        let mut text = format_run_heading(self.output, run);
        for step in run["steps"].as_array().into_iter().flatten() {
            let notification = step["notification"].as_str();
            let suffix = notification.map(|id| format!("  {}", self.output.paint(Colour::Faint, id)));
            text.push_str(&format!("  {}{}\n", field_text(step, "sentence"), suffix.unwrap_or_default()));
            if let Some(response) = step.get("response").filter(|_| run["state"] == "failed") {
                text.push_str(&format!("    {response}\n"));
            }
            // The reason for a wait or a failure is recorded only on the notification.
            if let Some(id) = notification.filter(|_| step["sent_at"].is_null() || !step["failed_at"].is_null()) {
                let notification = self.fetch_if_exists(&format!("/v1/notifications/{id}")).await?.unwrap_or_default();
                for delivery in notification["deliveries"].as_array().into_iter().flatten() {
                    text.push_str(&format!(
                        "    {}: {}\n",
                        field_text(delivery, "channel"),
                        field_text(delivery, "reason")
                    ));
                }
            }
        }
        if run["state"] == "failed" {
            text.push_str(&format!("Fix the cause, then run `belfry workflows redrive {}`.\n", field_text(run, "id")));
            if run["steps"].as_array().into_iter().flatten().any(|step| step["outcome"] == "fetched") {
                text.push_str("A redrive reuses the fetched responses. To fetch them again, send a new trigger.\n");
            }
        }
        Ok(text)
    }

    /// Fetches a run. Returns `None` if it was fetched before or no longer exists.
    async fn fetch_unexplained_run(&mut self, id: &str) -> anyhow::Result<Option<Value>> {
        if !self.fetched_run_ids.insert(id.to_owned()) {
            return Ok(None);
        }
        self.fetch_if_exists(&run_path(id, self.time_zone)).await
    }

    /// Returns `None` for a record that has expired or was erased.
    async fn fetch_if_exists(&self, path: &str) -> anyhow::Result<Option<Value>> {
        let response = self.client.retrying().get(path).await?;
        if matches!(response.status, StatusCode::NOT_FOUND | StatusCode::GONE) {
            return Ok(None);
        }
        Ok(Some(response.error_for_status()?.body))
    }
}

fn run_path(id: &str, time_zone: Option<&str>) -> String {
    let encode = |zone: &str| form_urlencoded::byte_serialize(zone.as_bytes()).collect::<String>();
    format!("/v1/runs/{id}{}", time_zone.map(|zone| format!("?time_zone={}", encode(zone))).unwrap_or_default())
}

/// Returns a field as text without control characters.
fn field_text(object: &Value, name: &str) -> String {
    json_cells(object, &[name]).concat()
}

/// Joins the items of an array. Returns `None` if it has none.
fn join_items(array: &Value) -> Option<String> {
    let to_text = |item: &Value| item.as_str().map_or_else(|| item.to_string(), str::to_owned);
    let items: Vec<String> = array.as_array()?.iter().map(to_text).collect();
    (!items.is_empty()).then(|| items.join(", "))
}

/// Describes an object of counts, such as `2 batched, 1 completed`. Returns `None` if all are zero.
pub(super) fn describe_counts(counts: &Value) -> Option<String> {
    let nonzero_counts = counts.as_object()?.iter().filter(|(_, count)| count.as_u64().is_some_and(|count| count > 0));
    let parts: Vec<String> =
        nonzero_counts.map(|(name, count)| format!("{count} {}", name.replace('_', " "))).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn format_heading(output: &OutputStyle, object: &Value) -> String {
    let id = output.paint(Colour::Bold, &field_text(object, "id"));
    format!("{id}  {}  {}", field_text(object, "workflow"), output.paint_state(&field_text(object, "state")))
}

pub(super) fn format_trigger(output: &OutputStyle, trigger: &Value) -> String {
    let skipped = &trigger["skipped"];
    let no_address_count = trigger["runs_without_address"].as_u64().filter(|count| *count > 0);
    let lines = [
        Some(format_heading(output, trigger)),
        Some(format!("Accepted {} from {}.", field_text(trigger, "created_at"), field_text(trigger, "requested_by"))),
        trigger["start_at"].as_str().map(|at| format!("Start: {at}.")),
        join_items(&trigger["topics"]).map(|topics| format!("Topics: {topics}.")),
        trigger["sequence"].as_i64().map(|sequence| format!("Sequence: {sequence}.")),
        if trigger["superseded"] == true {
            Some("Superseded: a higher trigger, or a cancellation at least as high, had arrived first.".to_owned())
        } else {
            trigger["cancelled_at"].as_str().map(|at| format!("Cancelled {at}."))
        },
        Some(format!("Runs: {}.", describe_counts(&trigger["runs"]).unwrap_or_else(|| "none".into()))),
        no_address_count.map(|count| format!("Runs whose recipient had no address for a step: {count}.")),
        describe_counts(skipped).map(|counts| format!("Left out: {counts}.")),
        join_items(&skipped["invalid_recipients"]).map(|indexes| format!("Invalid ids in to.recipients: {indexes}.")),
        join_items(&skipped["empty_topics"]).map(|topics| format!("Empty or unknown topics: {topics}.")),
    ];
    lines.into_iter().flatten().map(|line| line + "\n").chain([describe_invalid_profiles(trigger)]).collect()
}

pub(super) fn describe_invalid_profiles(trigger: &Value) -> String {
    let problems = trigger["invalid_profiles"].as_object().into_iter().flatten();
    problems.map(|(pointer, detail)| format!("Skipped: {pointer} {}.\n", detail.as_str().unwrap_or_default())).collect()
}

fn format_run_heading(output: &OutputStyle, run: &Value) -> String {
    let origin = match join_items(&run["items"]) {
        Some(items) => format!("as the batch of {items}"),
        None => format!("by {}", field_text(run, "trigger")),
    };
    let (recipient, started_at) = (field_text(run, "recipient"), field_text(run, "started_at"));
    format!("{}, for {recipient}\nStarted {started_at} {origin}.\n", format_heading(output, run))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn trigger_summary_lists_skipped_recipients_and_empty_topics() {
        let trigger = json!({
            "id": "trg_1", "workflow": "comment", "state": "running", "created_at": "2026-01-05T10:00:00.000Z",
            "requested_by": "key_1", "topics": ["doc-7", "doc-8"], "runs": {"batched": 2}, "runs_without_address": 0,
            "skipped": {
                "excluded": 1, "muted": 0, "other_region": 3, "invalid_recipients": [4], "empty_topics": ["doc-8"]
            }
        });
        let expected = "trg_1  comment  running\nAccepted 2026-01-05T10:00:00.000Z from key_1.\nTopics: doc-7, doc-8.\n\
            Runs: 2 batched.\nLeft out: 1 excluded, 3 other region.\nInvalid ids in to.recipients: 4.\n\
            Empty or unknown topics: doc-8.\n";
        let output = OutputStyle { format: Format::Table, colour: false, width: None };
        assert_eq!(format_trigger(&output, &trigger), expected);
    }
}
