//! `workflows publish`, `rollback` and `versions`, and the `--draft` forms of `push` and `show`.

use belfry_api::workflows::drafts::WorkflowDraftView;
use belfry_api::workflows::publishing::WorkflowVersionInfo;
use belfry_client::Page;
use belfry_domain::Key;
use clap::Args;
use serde_json::json;

use super::definitions::{NameArgs, format_result, workflow_path};
use crate::CommandContext;
use crate::client::{ApiResponse, Client};
use crate::exit::{CommandError, Exit};
use crate::terminal::{Format, format_table, print, print_json_text};

#[derive(Args)]
pub struct PublishArgs {
    #[command(flatten)]
    pub workflow: NameArgs,
    /// Roll back to this version instead of publishing the draft
    #[arg(long, value_parser = parse_version)]
    version: Option<Key>,
    /// Publish the draft even if the live version has changed since the draft was started
    #[arg(long, conflicts_with = "version")]
    force: bool,
}

pub(super) fn parse_version(text: &str) -> Result<Key, &'static str> {
    text.parse().map_err(|_| "expected all 24 hex digits of a version; see `belfry workflows versions NAME`")
}

async fn fetch(client: &Client, name: &str) -> Result<ApiResponse, CommandError> {
    let response = client.get(&format!("{}/draft", workflow_path(name)?)).await?;
    if response.status == 404 {
        return Err(CommandError::new(
            Exit::Failed,
            format!("{name} has no draft; save one with `belfry workflows push --draft FILE`"),
        ));
    }
    response.error_for_status()
}

pub async fn show(context: &CommandContext, client: &Client, name: &str) -> anyhow::Result<Exit> {
    let response = fetch(client, name).await?;
    let WorkflowDraftView { revision, definition, .. } = response.parse("a draft")?;
    match (context.output.format, toml::to_string(&definition)) {
        (Format::Table, Ok(toml)) => print(&format!("# {name} (draft), revision {revision}\n{toml}"))?,
        // TOML cannot hold every unfinished draft: it has no null.
        _ => print_json_text(&response.text)?,
    }
    Ok(Exit::Ok)
}

pub fn report_saved(context: &CommandContext, response: &ApiResponse) -> anyhow::Result<Exit> {
    let WorkflowDraftView { name, revision, problems, .. } = response.parse("a draft")?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => {
            print(&format!("{name}, revision {revision}, is saved as a draft\n"))?;
            problems.iter().try_for_each(|problem| print(&format!("  problem: {}\n", problem.message)))?;
        }
    }
    Ok(if problems.is_empty() { Exit::Ok } else { Exit::Findings })
}

pub async fn publish(context: &CommandContext, client: &Client, args: &PublishArgs) -> anyhow::Result<Exit> {
    let name = &args.workflow.name;
    let request = if let Some(version) = args.version {
        json!({"version": version.to_string()})
    } else {
        let WorkflowDraftView { revision, based_on, .. } = fetch(client, name).await?.parse("a draft")?;
        if args.force { json!({"revision": revision}) } else { json!({"revision": revision, "expected": based_on}) }
    };
    let path = format!("{}/publish", workflow_path(name)?);
    let response = client.retrying().post(&path, None, request.to_string()).await?;
    let hint =
        if response.body["code"] == "version_conflict" { "\nadd --force to publish the draft regardless" } else { "" };
    let response =
        response.error_for_status().map_err(|error| CommandError { message: error.message + hint, ..error })?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => print(&format_result(response.parse("a workflow")?, "is live"))?,
    }
    Ok(Exit::Ok)
}

pub async fn versions(context: &CommandContext, client: &Client, name: &str) -> anyhow::Result<Exit> {
    let response = client.get(&format!("{}/versions", workflow_path(name)?)).await?.error_for_status()?;
    let to_row = |WorkflowVersionInfo { version, author, published_at, is_live }| {
        vec![version, published_at, author, if is_live { "yes" } else { "no" }.to_owned()]
    };
    let rows =
        Vec::from_iter(response.parse::<Page<WorkflowVersionInfo>>("a list of versions")?.data.into_iter().map(to_row));
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table if rows.is_empty() => print("no workflow of this name was ever stored\n")?,
        Format::Table => print(&format_table(&context.output, &["VERSION", "PUBLISHED", "BY", "LIVE"], &rows))?,
    }
    Ok(Exit::Ok)
}
