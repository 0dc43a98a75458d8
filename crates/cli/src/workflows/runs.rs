//! `workflows status`, `runs`, `redrive` and `discard`.

use belfry_client::{Method, Pager, Request};
use belfry_domain::plural;
use belfry_domain::workflow::{RunId, TriggerId};
use clap::{ArgGroup, Args};
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::definitions::triggered_workflow_path;
use super::explain::{describe_counts, format_trigger};
use crate::CommandContext;
use crate::client::{Client, ServerArgs, path_segment};
use crate::exit::{CommandError, Exit};
use crate::paging::Listing;
use crate::progress::Progress;
use crate::terminal::{Format, format_wrapping_table, json_cells, print, print_json, print_json_text};
use crate::topics::parse_id;

const FAILED_RUNS_PATH: &str = "/v1/failed-runs";

#[derive(Args)]
pub struct StatusArgs {
    /// A trigger's id (trg_…), a workflow's name, or @topic for topic notifications
    target: String,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args)]
#[command(group(ArgGroup::new("selection").required(true)))]
pub struct ListArgs {
    /// The runs of this trigger (trg_…)
    #[arg(group = "selection", value_parser = parse_trigger_id)]
    trigger: Option<TriggerId>,
    /// The runs of this recipient, newest first
    #[arg(long, group = "selection", value_name = "ID", value_parser = parse_id)]
    recipient: Option<String>,
    /// The failed runs of all workflows, latest failure first
    #[arg(long, group = "selection")]
    failed: bool,
    /// With a trigger: only the people whom it has reached on no channel, and why
    #[arg(long, conflicts_with_all = ["recipient", "failed"])]
    not_reached: bool,
    /// Maximum number of results
    #[arg(long, default_value_t = 50)]
    limit: usize,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args)]
#[command(group(ArgGroup::new("selection").required(true)))]
pub struct FailedRunArgs {
    /// Ids of failed runs (run_…)
    #[arg(group = "selection", value_parser = parse_run_id)]
    runs: Vec<RunId>,
    /// All failed runs of this workflow
    #[arg(long, group = "selection", value_name = "NAME")]
    workflow: Option<String>,
    /// With --workflow: only runs with this error code; those that are `restored` are included only if named here
    #[arg(long, value_name = "CODE", conflicts_with = "runs")]
    error: Option<String>,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Clone, Copy)]
pub enum FailedRunAction {
    Redrive,
    Discard,
}

impl FailedRunAction {
    /// Returns the last segment of the action's URL path, and the past-tense verb for the output.
    const fn path_segment_and_verb(self) -> (&'static str, &'static str) {
        match self {
            Self::Redrive => ("redrive", "redriven"),
            Self::Discard => ("discard", "discarded"),
        }
    }
}

fn parse_trigger_id(text: &str) -> Result<TriggerId, &'static str> {
    text.parse().map_err(|_| "must be trg_ followed by 24 hex digits")
}

fn parse_run_id(text: &str) -> Result<RunId, &'static str> {
    text.parse().map_err(|_| "must be run_ followed by 24 hex digits")
}

pub async fn status(context: &CommandContext, client: &Client, args: &StatusArgs) -> anyhow::Result<Exit> {
    let trigger = args.target.parse::<TriggerId>().ok();
    let path = match trigger {
        Some(id) => format!("/v1/triggers/{id}"),
        None => format!("{}/steps", triggered_workflow_path(&args.target)?),
    };
    let response = client.get(&path).await?.error_for_status()?;
    let steps = response.items();
    let to_row = |step: &Value| {
        let mut row = json_cells(step, &["name", "kind", "waiting", "failed"]);
        row.push(describe_counts(&step["outcomes"]).unwrap_or_else(|| "-".into()));
        row
    };
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table if trigger.is_some() => print(&format_trigger(&context.output, &response.body))?,
        Format::Table if steps.is_empty() => {
            print("No definition or run has this name; see `belfry workflows list`.\n")?
        }
        Format::Table => {
            let rows: Vec<Vec<String>> = steps.iter().map(to_row).collect();
            print(&format_wrapping_table(&context.output, &["STEP", "KIND", "WAITING", "FAILED", "OUTCOMES"], &rows))?;
        }
    }
    Ok(Exit::Ok)
}

pub async fn list(context: &CommandContext, client: &Client, args: &ListArgs) -> anyhow::Result<Exit> {
    if let Some(id) = args.trigger.filter(|_| args.not_reached) {
        return list_unreached(context, client, id, args.limit).await;
    }
    let path = match (args.trigger, &args.recipient) {
        (Some(id), _) => format!("/v1/triggers/{id}/runs"),
        (None, Some(recipient)) if !args.failed => format!("/v1/recipients/{}/runs", path_segment(recipient)),
        (None, _) => FAILED_RUNS_PATH.to_owned(),
    };
    let to_row = |run: &Value| {
        let mut row = json_cells(run, &["id", "workflow", "recipient", "state", "current_step"]);
        row.extend(json_cells(&run["error"], &["code"]));
        row
    };
    let headers = ["ID", "WORKFLOW", "RECIPIENT", "STATE", "STEP", "ERROR"];
    Listing::fetch(client, &path, args.limit).await?.print(context, "runs", &headers, to_row)
}

async fn list_unreached(
    context: &CommandContext,
    client: &Client,
    id: TriggerId,
    limit: usize,
) -> anyhow::Result<Exit> {
    let path = format!("/v1/triggers/{id}");
    let request = Request::from_path(Method::GET, &format!("{path}/runs")).query("reached", "false");
    let listing = Listing::fetch_with_flags(client, &request, limit, |_| None).await?;
    if context.output.format == Format::Table {
        // Only the trigger knows of the people who have no run.
        let trigger = client.get(&path).await?.error_for_status()?;
        print(&format!("{}\n", format_trigger(&context.output, &trigger.body)))?;
        if trigger.body["runs_total"] == 0 {
            print("The trigger has no runs, so it has reached nobody.\n")?;
            return Ok(Exit::Ok);
        }
    }
    let to_row = |run: &Value| {
        [json_cells(run, &["recipient", "id"]), json_cells(&run["unreached"], &["kind", "reason"])].concat()
    };
    listing.print(context, "runs whose recipient was not reached", &["RECIPIENT", "RUN", "RESULT", "REASON"], to_row)
}

impl FailedRunArgs {
    /// Whether the flags select this failed run. A run that failed because of a restore may already have sent its
    /// message, so it is never selected by default.
    fn selects(&self, run: &Value) -> bool {
        let code = run["error"]["code"].as_str();
        let matches_error_code =
            self.error.as_deref().map_or(code != Some("restored"), |error_code| code == Some(error_code));
        matches_error_code && run["workflow"].as_str() == self.workflow.as_deref()
    }

    async fn resolve_run_ids(&self, client: &Client) -> Result<Vec<RunId>, CommandError> {
        let mut runs = self.runs.clone();
        if self.workflow.is_some() {
            let mut pager = Pager::default();
            let request = Request::from_path(Method::GET, FAILED_RUNS_PATH);
            while let Some(page) = client.next_page(&mut pager, &request, |_| None).await? {
                let selected = page.items().iter().filter(|run| self.selects(run));
                runs.extend(selected.filter_map(|run| run["id"].as_str()?.parse::<RunId>().ok()));
            }
        }
        Ok(runs)
    }
}

/// Redrives or discards the selected runs. Those for which the server answers 404 or 409 are reported as skipped.
pub async fn apply_to_failed_runs(
    context: &CommandContext,
    client: &Client,
    args: &FailedRunArgs,
    action: FailedRunAction,
) -> anyhow::Result<Exit> {
    let (runs, (path_segment, past_tense)) = (args.resolve_run_ids(client).await?, action.path_segment_and_verb());
    let (mut progress, mut skipped) = (Progress::new("runs", Some(runs.len())), Vec::new());
    for (index, run) in runs.iter().enumerate() {
        let path = format!("/v1/runs/{run}/{path_segment}");
        let response = client.retrying().post(&path, None, String::new()).await?;
        if [StatusCode::CONFLICT, StatusCode::NOT_FOUND].contains(&response.status) {
            skipped.push(json!({"id": run.to_string(), "detail": response.body["detail"]}));
        } else {
            response.error_for_status()?;
        }
        progress.update(index + 1, None);
    }
    progress.finish();
    let done_count = runs.len() - skipped.len();
    match context.output.format {
        Format::Json => print_json(&json!({past_tense: done_count, "skipped": skipped}))?,
        Format::Table => {
            for run in &skipped {
                print(&format!("{}\n", json_cells(run, &["id", "detail"]).join(": ")))?;
            }
            print(&format!("{} {past_tense}.\n", plural(done_count, "run", "runs")))?;
        }
    }
    Ok(if skipped.is_empty() { Exit::Ok } else { Exit::Findings })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_failed_after_a_restore_are_selected_only_by_error_code() {
        let args = |error: Option<&str>| FailedRunArgs {
            runs: Vec::new(),
            workflow: Some("comment".into()),
            error: error.map(str::to_owned),
            server: ServerArgs::default(),
        };
        let runs = [("comment", "missing_value"), ("comment", "restored"), ("other", "missing_value")]
            .map(|(workflow, code)| json!({"workflow": workflow, "error": {"code": code}}));
        assert_eq!(runs.each_ref().map(|run| args(None).selects(run)), [true, false, false]);
        assert_eq!(runs.each_ref().map(|run| args(Some("restored")).selects(run)), [false, true, false]);
    }
}
