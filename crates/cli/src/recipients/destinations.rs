//! The `recipients destinations` command: manages where a recipient gets chat messages and webhooks.

use anyhow::Context as _;
use belfry_client::Page;
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};

use crate::CliConfig;
use crate::CommandContext;
use crate::client::{Client, ServerArgs, path_segment};
use crate::exit::Exit;
use crate::terminal::{Format, format_table, json_cells, print, print_json_text};
use crate::topics::parse_id;

#[derive(Subcommand)]
pub enum DestinationsCommand {
    /// List a recipient's destinations, with masked URLs
    List(RecipientArgs),
    /// Create or replace a destination; safe to repeat
    Set(SetArgs),
    /// Delete a destination, and send nothing more to it; safe to repeat
    Delete(DestinationArgs),
}

#[derive(Args)]
pub struct RecipientArgs {
    /// The recipient's id
    #[arg(value_parser = parse_id)]
    recipient: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct DestinationArgs {
    #[command(flatten)]
    owner: RecipientArgs,
    /// Your id for the destination, such as team
    #[arg(value_parser = parse_id)]
    destination: String,
}

#[derive(Args)]
#[command(group(ArgGroup::new("address").required(true).args(["chat", "webhook", "endpoint"])))]
pub struct SetArgs {
    /// An incoming webhook's URL, telegram:CHAT, slack:ID or slack:EMAIL; - reads it from standard input
    #[arg(long, value_name = "ADDRESS")]
    chat: Option<String>,
    /// A webhook's URL; - reads it from standard input
    #[arg(long, value_name = "URL")]
    webhook: Option<String>,
    /// A registered endpoint
    #[arg(long, value_name = "ID")]
    endpoint: Option<String>,
    /// Send only this brand's messages to it
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    #[command(flatten)]
    target: DestinationArgs,
}

impl RecipientArgs {
    fn path(&self) -> String {
        format!("/v1/recipients/{}/destinations", path_segment(&self.recipient))
    }
}

impl DestinationArgs {
    fn path(&self) -> String {
        format!("{}/{}", self.owner.path(), path_segment(&self.destination))
    }
}

/// Standard input keeps a URL out of the shell's history.
fn read_address(argument: Option<&str>) -> anyhow::Result<Option<String>> {
    if argument != Some("-") {
        return Ok(argument.map(str::to_owned));
    }
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).context("failed to read the address from standard input")?;
    Ok(Some(line.trim().to_owned()))
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    pointer.split('/').nth(1).map(|field| if field == "path" { "the destination".into() } else { format!("--{field}") })
}

pub async fn run(context: &CommandContext, config: &CliConfig, command: &DestinationsCommand) -> anyhow::Result<Exit> {
    let connect = |args: &RecipientArgs| Client::discover(&args.server, config);
    match command {
        DestinationsCommand::List(args) => {
            let response = connect(args)?.get(&args.path()).await?.error_for_status()?;
            response.print(context, "destinations", |page: &Page<Value>| format_destinations(context, &page.data))
        }
        DestinationsCommand::Set(SetArgs { chat, webhook, endpoint, brand, target }) => {
            let chat = read_address(chat.as_deref())?;
            let webhook = read_address(webhook.as_deref())?;
            let body = json!({"chat": chat, "webhook": webhook, "endpoint": endpoint, "brand": brand});
            let response = connect(&target.owner)?.put(&target.path(), body.to_string()).await?;
            response
                .error_for_status_with_flags(&flag_for_pointer)?
                .print(context, "a destination", |stored| format_destinations(context, std::slice::from_ref(stored)))
        }
        DestinationsCommand::Delete(args) => {
            let client = connect(&args.owner)?;
            let existed = client.delete_existing(&args.path()).await?;
            match context.output.format {
                Format::Json => print_json_text(&json!({"deleted": existed.then_some(&args.destination)}).to_string())?,
                Format::Table if existed => print(&format!("Deleted the destination {}.\n", args.destination))?,
                Format::Table => print("The recipient has no destination with this name.\n")?,
            }
            Ok(client.exit_after_removal(existed))
        }
    }
}

fn format_destinations(context: &CommandContext, destinations: &[Value]) -> String {
    if destinations.is_empty() {
        return "no destinations found\n".into();
    }
    let to_row = |item: &serde_json::Value| {
        let mut cells = json_cells(item, &["id", "channel", "brand", "address"]);
        if item["gone"] == true {
            cells[3].push_str(" (deleted at the platform)");
        }
        cells
    };
    let rows = Vec::from_iter(destinations.iter().map(to_row));
    format_table(&context.output, &["ID", "CHANNEL", "BRAND", "ADDRESS"], &rows)
}
