//! The `store` commands.

mod backup;
mod copy;
pub(super) mod key_usage;

use belfry_admin::reencryption::Options;
use belfry_cli::client::ServerArgs;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::progress::Progress;
use belfry_cli::terminal::{Format, print, print_json};
use belfry_core::crypto::links::KeyId;
use belfry_domain::plural;
use clap::{Args, Subcommand};
use key_usage::{KeyUsage, Scanner};

use super::ServerContext;
use super::store_access::{StoreAccess, map_store_error};

/// Maximum number of passes that write. The second normally finds nothing left.
const MAX_PASSES: usize = 3;

#[derive(Subcommand)]
pub enum StoreCommand {
    /// Write a backup of a SQLite store to a new file
    ///
    /// The server can keep running.
    Backup(backup::FileArgs),
    /// Copy everything from SQLite or Redis to an empty Redis, or move workflow runs and inboxes to Postgres
    ///
    /// Stop every node first. After an interruption, run it again: it resumes.
    Copy(copy::CopyArgs),
    /// Encrypt every record with the first key in encryption.keys_file; exit code 3 if some still need another key
    ///
    /// Nodes can keep running. After an interruption, run it again: finished records are skipped.
    Reencrypt(ReencryptArgs),
    /// Replace a SQLite store with a backup, and keep the old file beside it
    ///
    /// Stop the server first. Its next start holds the messages that are due and, without history, pauses all sending.
    Restore(backup::FileArgs),
}

#[derive(Args)]
pub struct ReencryptArgs {
    /// Only count the records that need each key
    #[arg(long)]
    dry_run: bool,
    /// Permanently delete the records of this lost key that cannot be decrypted
    #[arg(long, value_name = "KEY_ID", requires = "yes", conflicts_with = "dry_run")]
    delete_unreadable: Option<KeyId>,
    /// Confirm the deletion
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &ServerContext, command: &StoreCommand) -> anyhow::Result<Exit> {
    match command {
        StoreCommand::Backup(args) => backup::back_up(context, args),
        StoreCommand::Restore(args) => backup::restore(context, args),
        StoreCommand::Copy(args) => copy::run(context, args).await,
        StoreCommand::Reencrypt(args) => run_reencrypt(context, args).await,
    }
}

async fn run_reencrypt(context: &ServerContext, args: &ReencryptArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let options = Options { dry_run: args.dry_run, delete_unreadable: args.delete_unreadable };
    let access = StoreAccess::open(&config, &args.server, "this command must run").await?;
    if !args.dry_run {
        access.ensure_writable().await?;
    }
    let usage = match access {
        StoreAccess::Api(client) => {
            let scanner = Scanner::Api(client.retrying());
            if !args.server.is_explicit() {
                scanner.ensure_same_keys(&config).await?;
            }
            reencrypt(&scanner, options).await?
        }
        StoreAccess::Store(stores) => {
            let scanner = Scanner::Store(stores.reencryptor(&config).await.map_err(map_store_error)?);
            let usage = reencrypt(&scanner, options).await;
            if let Some(mirror) = stores.mirror.as_ref().filter(|_| usage.is_ok() && !args.dry_run) {
                mirror.flush().await.map_err(map_store_error)?;
            }
            stores.close().await;
            usage?
        }
    };
    match context.output.format {
        Format::Json => print_json(&usage)?,
        Format::Table if args.dry_run => print(&format!("{}\n", usage.describe()))?,
        Format::Table => {
            let rewritten = plural(usage.rewritten, "record", "records");
            print(&format!("{rewritten} rewritten, {} deleted\n{}\n", usage.deleted, usage.describe()))?;
        }
    }
    Ok(if usage.needs_other_keys() { Exit::Findings } else { Exit::Ok })
}

/// Makes passes until one finds nothing to do, because a scan can miss records when Redis fails over. Returns what the
/// last pass found, and what all of them changed.
async fn reencrypt(scanner: &Scanner, options: Options) -> Result<KeyUsage, CommandError> {
    let mut usage = KeyUsage::default();
    for pass in 0..=MAX_PASSES {
        let dry_run = options.dry_run || pass == MAX_PASSES;
        let mut progress = match pass {
            0 => Progress::new("records processed", None),
            _ => Progress::new("records verified", Some(usage.record_count())),
        };
        let found = scanner.run_pass(Options { dry_run, ..options }, |count| progress.update(count, None)).await;
        progress.finish();
        let found = found?;
        let is_done = dry_run || found.rewritten + found.deleted == 0 && !found.needs_other_keys();
        usage =
            KeyUsage { rewritten: usage.rewritten + found.rewritten, deleted: usage.deleted + found.deleted, ..found };
        if is_done {
            break;
        }
    }
    Ok(usage)
}
