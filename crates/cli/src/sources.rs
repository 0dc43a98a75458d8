//! The `sources` command: shows and controls the queues that events are read from.

use clap::{Args, Subcommand};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::Exit;
use super::terminal::{Format, format_wrapping_table, json_cells, print, print_json};

#[derive(Subcommand)]
pub enum SourcesCommand {
    /// List each source with its lag
    List(ServerArgs),
    /// Stop reading a source on all nodes; its events wait at the broker
    Pause(SourceNameArgs),
    /// Resume reading a source
    Resume(SourceNameArgs),
}

#[derive(Args)]
pub struct SourceNameArgs {
    /// The source's name in the configuration
    name: String,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, command: &SourcesCommand) -> anyhow::Result<Exit> {
    let (server, action) = match command {
        SourcesCommand::List(server) => (server, None),
        SourcesCommand::Pause(args) => (&args.server, Some((&args.name, "pause"))),
        SourcesCommand::Resume(args) => (&args.server, Some((&args.name, "resume"))),
    };
    let client = Client::discover(server, &context.load_config()?)?;
    if let Some((name, verb)) = action {
        client.post(&format!("/v1/sources/{name}/{verb}"), None, String::new()).await?.error_for_status()?;
    }
    let body = client.get("/v1/sources").await?.error_for_status()?.body;
    let rows: Vec<_> = body["data"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|source| json_cells(source, &["name", "lag", "paused_since", "trouble"]))
        .collect();
    match context.output.format {
        Format::Json => print_json(&body)?,
        Format::Table if rows.is_empty() => {
            print("No [sources] are configured for this key's tenant and environment.\n")?
        }
        Format::Table => {
            print(&format_wrapping_table(&context.output, &["source", "lag", "paused since", "error"], &rows))?
        }
    }
    Ok(Exit::Ok)
}
