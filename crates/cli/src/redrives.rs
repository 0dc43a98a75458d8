//! `dead-letters redrive` and the commands that control a redrive. The server does the work, so a redrive continues if
//! the command is interrupted.
//!
//! In the API's redrive object, `found` counts the matching dead letters, `frozen` those selected for the redrive,
//! `already` those that had already been handled, and `left` those that were skipped.

use std::time::Duration;

use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::dead_letters::{DeadLetterFilters, flag_for_pointer};
use super::exit::Exit;
use super::progress::Progress;
use super::terminal::{Format, format_table, json_cells, print, print_json};

/// The API name and the description of each category of dead letters in a redrive's preview.
const PREVIEW_CATEGORIES: [(&str, &str); 13] = [
    ("safe", "not delivered to anyone"),
    ("already", "already handled; removed without sending"),
    ("may_repeat", "may already have arrived; requires --include"),
    ("expired", "older than their class allows; requires --include"),
    ("over_cap", "a cap would defer or suppress them; requires --include"),
    ("suppressed", "the recipient does not want them"),
    ("impossible", "would be rejected again, or their content was deleted"),
    ("at_most_once", "may have arrived, and their class never sends twice"),
    ("login_code", "login codes are never sent late"),
    ("outdated", "their own expires_at has passed"),
    ("cancelled", "cancelled, withdrawn or replaced by the sender"),
    ("replaced", "a newer message has the same collapse key"),
    ("other_channel", "another escalation stage has arrived or goes first"),
];

#[derive(Args, Serialize)]
pub struct BulkRedriveArgs {
    /// Only the dead letters with these ids
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ids: Vec<String>,
    #[command(flatten)]
    #[serde(flatten)]
    filters: DeadLetterFilters,
    /// Only dead letters whose reason contains this text
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Categories to redrive in addition to the safe ones: may_repeat, expired, over_cap
    #[arg(long, value_delimiter = ',')]
    include: Vec<String>,
    /// Pause after this many dead letters, until resumed
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    canary: Option<u32>,
    /// Dead letters per second
    #[arg(long, default_value_t = 100)]
    rate: u32,
    /// Start immediately after the preview
    #[arg(long)]
    #[serde(skip)]
    yes: bool,
    #[command(flatten)]
    #[serde(skip)]
    server: ServerArgs,
}

pub async fn create(context: &CommandContext, args: &BulkRedriveArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let created_redrive = client
        .retrying()
        .post("/v1/redrives", None, json!(args).to_string())
        .await?
        .error_for_status_with_flags(&flag_for_pointer)?
        .body;
    let id = created_redrive["id"].as_str().unwrap_or_default();
    if args.yes {
        wait_until_idle(&client, id).await?;
    }
    apply_action_and_watch(context, &args.server, id, args.yes.then_some("start")).await
}

/// Applies `action`, if any, then follows the redrive until it stops. Returns [`Exit::Findings`] if the redrive skipped
/// some dead letters.
pub async fn apply_action_and_watch(
    context: &CommandContext,
    server: &ServerArgs,
    id: &str,
    action: Option<&str>,
) -> anyhow::Result<Exit> {
    let client = Client::discover(server, &context.load_config()?)?;
    let follow_up_command =
        |verb| format!("belfry dead-letters {verb} {id}{}{}", server.to_flags(), context.config_flag());
    if let Some(action) = action {
        let path = format!("/v1/redrives/{id}/{action}");
        if client.retrying().post(&path, None, String::new()).await?.error_for_status()?.body["state"] == "running" {
            eprintln!(
                "The redrive runs on the server and continues if this command exits. To stop it: {}",
                follow_up_command("abort")
            );
        }
    }
    let redrive = wait_until_idle(&client, id).await?;
    let [found_count, selected_count, redriven_count, already_done_count, skipped_count] =
        ["found", "frozen", "redriven", "already", "left"].map(|name| to_count(&redrive[name]));
    let preview_row = |(name, description): (&str, &str)| {
        let count = to_count(&redrive["preview"][name]);
        (count > 0).then(|| {
            vec![
                name.into(),
                count.to_string(),
                "#".repeat((20 * count).div_ceil(found_count.max(1))),
                description.into(),
            ]
        })
    };
    let preview_table = format_table(
        &context.output,
        &["preview", "count", "", ""],
        &Vec::from_iter(PREVIEW_CATEGORIES.into_iter().filter_map(preview_row)),
    );
    let remaining_count = skipped_count + found_count.saturating_sub(selected_count);
    let summary = format!(
        "{redriven_count} of {selected_count} redriven, {already_done_count} already done, {remaining_count} left as dead letters"
    );
    let text = match redrive["state"].as_str().unwrap_or_default() {
        _ if found_count == 0 => "No dead letters found.".into(),
        "ready" if selected_count == 0 => format!("{preview_table}None of the {found_count} would be redriven."),
        "ready" => format!(
            "{preview_table}{selected_count} of {found_count} would be redriven. Nothing has been sent yet. To start:\n  {}",
            follow_up_command("start")
        ),
        "canary" => {
            format!(
                "{preview_table}The canary batch is done: {summary}. Check the results, then run:\n  {}",
                follow_up_command("resume")
            )
        }
        state => format!("{preview_table}The redrive is {state}: {summary}."),
    };
    match context.output.format {
        Format::Json => print_json(&redrive)?,
        Format::Table => print(&(text + "\n"))?,
    }
    Ok(if skipped_count > 0 { Exit::Findings } else { Exit::Ok })
}

fn to_count(json_value: &Value) -> usize {
    usize::deserialize(json_value).unwrap_or(0)
}

/// Polls the redrive, showing its progress, until it is neither previewing nor running, and returns it.
async fn wait_until_idle(client: &Client, id: &str) -> anyhow::Result<Value> {
    let (path, mut progress) = (format!("/v1/redrives/{id}"), None);
    loop {
        let redrive = client.retrying().get(&path).await?.error_for_status()?.body;
        let (done_count, total) = match redrive["state"].as_str() {
            Some("previewing") => (to_count(&redrive["found"]), None),
            Some("running") => (
                to_count(&redrive["redriven"]) + to_count(&redrive["already"]) + to_count(&redrive["left"]),
                Some(to_count(&redrive["frozen"])),
            ),
            _ => {
                progress.iter_mut().for_each(Progress::finish);
                return Ok(redrive);
            }
        };
        progress.get_or_insert_with(|| Progress::new("dead letters", total)).update(done_count, None);
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

pub async fn list(context: &CommandContext, client: &Client) -> anyhow::Result<()> {
    const COLUMNS: &[&str] = &["id", "created_at", "state", "frozen", "redriven", "already", "left"];
    let body = client.get("/v1/redrives").await?.error_for_status()?.body;
    let rows: Vec<_> =
        body["data"].as_array().into_iter().flatten().map(|redrive| json_cells(redrive, COLUMNS)).collect();
    Ok(match context.output.format {
        Format::Json => print_json(&body),
        Format::Table => print(&format_table(&context.output, COLUMNS, &rows)),
    }?)
}
