//! The `recipients` command: lists, shows, blocks and imports stored recipients.

pub(crate) mod block;
mod destinations;

use belfry_imports::profiles::Profiles;
use clap::Subcommand;

use super::CommandContext;
use super::client::{Client, ServerArgs, path_segment};
use super::exit::Exit;
use super::import::FileArgs;
use super::paging::Listing;
use super::terminal::{json_cells, print_json};
use super::topics::parse_id;

#[derive(Subcommand)]
pub enum RecipientsCommand {
    /// List stored recipients, with masked addresses
    List {
        /// Maximum number of results
        #[arg(long, default_value_t = 100)]
        limit: usize,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Print a recipient's profile and devices as JSON
    Show {
        /// The recipient's id
        #[arg(value_parser = parse_id)]
        recipient: String,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Stop every message to a recipient, including codes and waiting messages
    Block {
        /// Why the recipient is blocked, for support staff
        #[arg(long)]
        reason: String,
        #[command(flatten)]
        target: block::BlockArgs,
    },
    /// Allow messages to a blocked recipient again
    Unblock(block::BlockArgs),
    /// Show whether a recipient is blocked, and why
    Blocked(block::BlockArgs),
    /// Manage where a recipient gets chat messages and webhooks
    #[command(subcommand)]
    Destinations(destinations::DestinationsCommand),
    /// Merge a file or OneSignal export into recipients; safe to repeat; exit code 3 if some rows are invalid
    Import {
        #[command(flatten)]
        file: FileArgs,
        /// Store this column as an attribute; repeat for several
        #[arg(long, value_name = "COLUMN")]
        attribute: Vec<String>,
        /// The app of the devices in a OneSignal export
        #[arg(long)]
        app: Option<String>,
        #[command(flatten)]
        server: ServerArgs,
    },
}

pub async fn run(context: &CommandContext, command: &RecipientsCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let connect = |server| Client::discover(server, &config);
    match command {
        RecipientsCommand::List { limit, server } => {
            let listing = Listing::fetch(&connect(server)?, "/v1/recipients", *limit).await?;
            listing.print(context, "recipients", &["ID", "NAME", "EMAIL", "PHONE"], |item| {
                json_cells(item, &["id", "name", "email", "phone"])
            })
        }
        RecipientsCommand::Show { recipient, server } => {
            let client = connect(server)?;
            let response = client.get(&format!("/v1/recipients/{}", path_segment(recipient))).await?;
            block::mention_block(&client, recipient).await?;
            print_json(&response.error_for_status()?.body)?;
            Ok(Exit::Ok)
        }
        RecipientsCommand::Block { reason, target } => target.block(context, &connect(&target.server)?, reason).await,
        RecipientsCommand::Unblock(target) => target.unblock(context, &connect(&target.server)?).await,
        RecipientsCommand::Blocked(target) => target.show(context, &connect(&target.server)?).await,
        RecipientsCommand::Destinations(command) => destinations::run(context, &config, command).await,
        RecipientsCommand::Import { file, attribute, app, server } => {
            let target = Profiles { options: file.table.to_options()?, attributes: attribute, app: app.as_deref() };
            super::import::run(context, &connect(server)?, file, &target, "/v1/recipients").await
        }
    }
}
