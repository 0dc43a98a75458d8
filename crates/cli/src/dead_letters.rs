//! The `dead-letters` command: events that could not be accepted and deliveries that could not be delivered.

use belfry_client::{Method, Request};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::Exit;
use super::paging::Listing;
use super::redrives::{self, BulkRedriveArgs};
use super::terminal::{Format, json_cells, print, print_json};

#[derive(Subcommand)]
pub enum DeadLettersCommand {
    /// List dead letters with their reasons
    List(ListArgs),
    /// Show a dead letter and its event
    Show(IdArgs),
    /// Delete a dead-lettered event permanently
    Drop(IdArgs),
    /// Snapshot the dead letters to redrive and preview the result
    Redrive(Box<BulkRedriveArgs>),
    /// List recent redrives
    Redrives(ServerArgs),
    /// Start a previewed redrive
    Start(IdArgs),
    /// Continue a redrive after its canary
    Resume(IdArgs),
    /// Stop a redrive; items not yet redriven remain dead letters
    Abort(IdArgs),
    /// Follow a redrive until it stops running
    Watch(IdArgs),
}

#[derive(Args)]
pub struct IdArgs {
    /// Id of the dead letter or redrive
    id: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args, Serialize)]
pub struct DeadLetterFilters {
    /// Kind of dead letter: event or delivery; or expired, for expired deliveries, which are otherwise left out
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    /// Only events from this source
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<String>,
    /// Only deliveries of this class
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    class: Option<String>,
    /// Only deliveries on this channel
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    channel: Option<String>,
    /// Only items dead-lettered at or after this RFC 3339 time
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<String>,
    /// Only items dead-lettered before this RFC 3339 time
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<String>,
    /// Only deliveries of this provider
    #[arg(long)]
    #[serde(skip_serializing_if = "Option::is_none")]
    provider: Option<String>,
}

#[derive(Args)]
pub struct ListArgs {
    #[command(flatten)]
    filters: DeadLetterFilters,
    /// Maximum number of results
    #[arg(long, default_value_t = 100)]
    limit: usize,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, command: &DeadLettersCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let client_for = |server| Client::discover(server, &config);
    match command {
        DeadLettersCommand::List(args) => list(context, &client_for(&args.server)?, args).await?,
        DeadLettersCommand::Show(args) => print_json(
            &client_for(&args.server)?.get(&format!("/v1/dead-letters/{}", args.id)).await?.error_for_status()?.body,
        )?,
        DeadLettersCommand::Drop(args) => {
            drop(client_for(&args.server)?.delete(&format!("/v1/dead-letters/{}", args.id)).await?.error_for_status()?)
        }
        DeadLettersCommand::Redrive(args) => return redrives::create(context, args).await,
        DeadLettersCommand::Redrives(server) => redrives::list(context, &client_for(server)?).await?,
        DeadLettersCommand::Start(args) => {
            return redrives::apply_action_and_watch(context, &args.server, &args.id, Some("start")).await;
        }
        DeadLettersCommand::Resume(args) => {
            return redrives::apply_action_and_watch(context, &args.server, &args.id, Some("resume")).await;
        }
        DeadLettersCommand::Abort(args) => {
            return redrives::apply_action_and_watch(context, &args.server, &args.id, Some("abort")).await;
        }
        DeadLettersCommand::Watch(args) => {
            return redrives::apply_action_and_watch(context, &args.server, &args.id, None).await;
        }
    }
    Ok(Exit::Ok)
}

/// Maps a JSON pointer into a request to the flag that set that field.
pub fn flag_for_pointer(pointer: &str) -> Option<String> {
    pointer
        .split('/')
        .find(|part| !["", "query"].contains(part))
        .filter(|name| *name != "ids")
        .map(|name| format!("--{name}"))
}

async fn list(context: &CommandContext, client: &Client, args: &ListArgs) -> anyhow::Result<()> {
    let mut request = Request::new(Method::GET, &["dead-letters"]);
    for (name, value) in json!(args.filters).as_object().into_iter().flatten() {
        request = request.query(name, value.as_str().unwrap_or_default());
    }
    let listing = Listing::fetch_with_flags(client, &request, args.limit, flag_for_pointer).await?;
    let to_row = |dead_letter: &Value| {
        let origin = if dead_letter["kind"] == "event" { "source" } else { "channel" };
        json_cells(dead_letter, &["id", "since", origin, "event_id", "reason"])
    };
    listing.print(context, "dead letters", &["id", "since", "source/channel", "event", "reason"], to_row)?;
    if context.output.format == Format::Table && has_failed_runs(client).await? {
        print("Workflow runs have failed; list them with `belfry workflows runs --failed`.\n")?;
    }
    Ok(())
}

async fn has_failed_runs(client: &Client) -> anyhow::Result<bool> {
    Ok(client.get("/v1/failed-runs?limit=1").await?.error_for_status()?.body["data"][0].is_object())
}
