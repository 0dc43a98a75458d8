//! `workflows list`, `show`, `push` and `delete`.

use std::io::{IsTerminal as _, stderr, stdin};
use std::path::PathBuf;

use belfry_api::workflows::definition_view::{WorkflowList, WorkflowView};
use belfry_api::workflows::request::is_derived_name;
use belfry_domain::workflow::check_workflow_name;
use belfry_domain::{Key, plural};
use belfry_workflows::definitions::{MAX_DEFINITION_BYTES, read_document};
use clap::Args;
use serde_json::json;

use super::drafts;
use crate::CommandContext;
use crate::cancel::bulk::cancel_workflow;
use crate::cancel::format_totals;
use crate::client::{Client, ServerArgs};
use crate::exit::{CommandError, Exit};
use crate::terminal::{Format, ask_yes_no, format_table, print, print_json, print_json_text};

const WORKFLOWS_PATH: &str = "/v1/workflows";

#[derive(Args)]
pub struct NameArgs {
    /// The workflow's name
    pub name: String,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args)]
pub struct ShowArgs {
    #[command(flatten)]
    pub workflow: NameArgs,
    /// Print the draft
    #[arg(long, conflicts_with = "version")]
    draft: bool,
    /// Print this version
    #[arg(long, value_parser = drafts::parse_version)]
    version: Option<Key>,
}

#[derive(Args)]
pub struct DeleteArgs {
    #[command(flatten)]
    pub workflow: NameArgs,
    /// Discard the draft instead
    #[arg(long)]
    draft: bool,
    /// Also end its unfinished runs, and cancel its unsent messages
    #[arg(long, conflicts_with = "draft")]
    runs: bool,
}

#[derive(Args)]
pub struct PushArgs {
    /// The definition: a TOML file, or a JSON file whose name ends in .json
    file: PathBuf,
    /// The workflow's name; default: the file's name without its extension
    #[arg(long)]
    name: Option<String>,
    /// Validate the definition on the server without storing it
    #[arg(long)]
    dry_run: bool,
    /// Replace the draft instead of the live version; exit code 3 if it has problems
    #[arg(long, conflicts_with = "dry_run")]
    draft: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}

pub(super) fn workflow_path(name: &str) -> Result<String, CommandError> {
    check_workflow_name(name).map_err(|problem| CommandError::new(Exit::Usage, format!("the name {problem}")))?;
    Ok(format!("{WORKFLOWS_PATH}/{name}"))
}

/// Like [`workflow_path`], but also accepts `@topic` and `NAME@test`.
pub(super) fn triggered_workflow_path(name: &str) -> Result<String, CommandError> {
    if is_derived_name(name) { Ok(format!("{WORKFLOWS_PATH}/{name}")) } else { workflow_path(name) }
}

pub async fn list(context: &CommandContext, client: &Client) -> anyhow::Result<Exit> {
    let response = client.get(WORKFLOWS_PATH).await?.error_for_status()?;
    let WorkflowList { data: workflows, drafts } = response.parse("a list of workflows")?;
    let to_row = |WorkflowView { name, version, origin, definition, .. }: WorkflowView| {
        let steps: Vec<String> = definition.flat_steps().into_iter().map(|flat| flat.step.name.clone()).collect();
        vec![
            name,
            origin,
            version,
            if definition.class.is_empty() { "-".to_owned() } else { definition.class },
            definition.category.unwrap_or_else(|| "-".to_owned()),
            steps.join(", "),
        ]
    };
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table if workflows.is_empty() => print("no workflows; add one with `belfry workflows push FILE`\n")?,
        Format::Table => {
            let rows: Vec<Vec<String>> = workflows.into_iter().map(to_row).collect();
            print(&format_table(&context.output, &["NAME", "ORIGIN", "VERSION", "CLASS", "CATEGORY", "STEPS"], &rows))?;
        }
    }
    if context.output.format == Format::Table && !drafts.is_empty() {
        print(&format!("drafts: {}\n", Vec::from_iter(drafts.into_iter().map(|draft| draft.name)).join(", ")))?;
    }
    Ok(Exit::Ok)
}

pub async fn show(context: &CommandContext, client: &Client, args: &ShowArgs) -> anyhow::Result<Exit> {
    let name = &args.workflow.name;
    if args.draft {
        return drafts::show(context, client, name).await;
    }
    let query = args.version.map(|version| format!("?version={version}")).unwrap_or_default();
    let response = client.get(&(workflow_path(name)? + &query)).await?.error_for_status()?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => {
            let WorkflowView { name, version, origin, definition, .. } = response.parse("a workflow")?;
            print(&format!("# {name} ({origin}), version {version}\n{}", toml::to_string(&definition)?))?;
        }
    }
    Ok(Exit::Ok)
}

pub async fn push(context: &CommandContext, client: &Client, args: &PushArgs) -> anyhow::Result<Exit> {
    let file_stem = args.file.file_stem().unwrap_or_default().to_string_lossy();
    let path = workflow_path(args.name.as_deref().unwrap_or(&file_stem))?;
    let document =
        read_document(&args.file, MAX_DEFINITION_BYTES).map_err(|problem| CommandError::new(Exit::Usage, problem))?;
    if args.draft {
        let response = client.put(&format!("{path}/draft"), json!({ "definition": document }).to_string()).await?;
        return drafts::report_saved(context, &response.error_for_status()?);
    }
    let path = if args.dry_run { format!("{path}?dry_run=true") } else { path };
    let response = client.put(&path, document.to_string()).await?.error_for_status()?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => {
            let result = if args.dry_run { "is valid; nothing was stored" } else { "is stored" };
            print(&format_result(response.parse("a workflow")?, result))?;
        }
    }
    Ok(Exit::Ok)
}

pub(super) fn format_result(WorkflowView { name, version, warnings, .. }: WorkflowView, result: &str) -> String {
    let mut text = format!("{name}, version {version}, {result}\n");
    text.extend(warnings.iter().map(|warning| format!("warning: {warning}\n")));
    text
}

pub async fn delete(context: &CommandContext, client: &Client, args: &DeleteArgs) -> anyhow::Result<Exit> {
    let name = &args.workflow.name;
    let path = workflow_path(name)? + if args.draft { "/draft" } else { "" };
    // Deleting is idempotent, but a mistyped name must not look as if a workflow had been deleted.
    let existed = client.get(&path).await?.status != 404
        || !args.draft && client.get(&format!("{path}/draft")).await?.status == 200;
    let mut runs_remaining = client.delete(&path).await?.error_for_status()?.runs_remaining.unwrap_or(0);
    let is_table = context.output.format == Format::Table;
    if is_table {
        print(&match (args.draft, existed) {
            (true, true) => format!("the draft of {name} is discarded\n"),
            (true, false) => format!("{name} has no draft\n"),
            (false, true) => format!("{name} deleted\n"),
            (false, false) if runs_remaining > 0 => format!("{name} was already deleted\n"),
            (false, false) => "no workflow has this name; see `belfry workflows list`\n".to_owned(),
        })?;
    }
    let remark = format!("{} unfinished and may send more.", plural(runs_remaining, "run is", "runs are"));
    let can_ask = is_table && runs_remaining > 0 && stdin().is_terminal() && stderr().is_terminal();
    let mut runs_cancelled = 0;
    if args.runs || can_ask && ask_yes_no(&format!("{remark} End them, and cancel their unsent messages?"))? {
        let totals = cancel_workflow(client, name, "its workflow was deleted").await?;
        runs_cancelled = totals.runs_cancelled;
        runs_remaining = 0;
        if is_table {
            print(&format_totals(&totals, false))?;
        }
    }
    if !is_table {
        let mut body = json!({ "name": name, "deleted": existed });
        let counts = [("runs_remaining", runs_remaining), ("runs_cancelled", runs_cancelled)];
        for (field, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
            body[field] = count.into();
        }
        print_json(&body)?;
    } else if runs_remaining > 0 {
        print(&format!("{remark} To end them, run this command again with --runs.\n"))?;
    }
    Ok(client.exit_after_removal(existed || runs_remaining + runs_cancelled > 0))
}
