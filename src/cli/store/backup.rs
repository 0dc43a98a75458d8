//! `store backup` and `store restore`, for SQLite.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Format, print, print_json};
use belfry_core::ports::clock::Clock as _;
use belfry_core::system::SystemClock;
use belfry_store_sqlite::backup::{self, Backup};
use clap::Args;
use serde_json::json;

use crate::cli::ServerContext;
use crate::config::{Config, StoreKind};

#[derive(Args)]
pub struct FileArgs {
    /// The backup file, or - for standard input or output
    file: PathBuf,
}

impl FileArgs {
    /// Returns `None` for the standard stream, which must not be a terminal.
    fn path(&self, is_terminal: bool) -> Result<Option<&Path>, CommandError> {
        match self.file.to_str() {
            Some("-") if is_terminal => Err(CommandError::new(Exit::Usage, "-: redirect a file, and omit docker's -t")),
            Some("-") => Ok(None),
            _ => Ok(Some(&self.file)),
        }
    }
}

fn database_path(config: &Config) -> Result<&Path, CommandError> {
    match config.store.kind {
        StoreKind::Sqlite => Ok(&config.store.sqlite.path),
        StoreKind::Redis => {
            Err(CommandError::new(Exit::Usage, "store.kind: this needs SQLite; for Redis, see docs/restore.md"))
        }
    }
}

pub fn back_up(context: &ServerContext, args: &FileArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let database = database_path(&config)?;
    let target = args.path(io::stdout().is_terminal())?;
    let Backup { mut file, integrity } = backup::back_up(database, SystemClock.now())
        .with_context(|| format!("cannot back up {} (see docs/restore.md)", database.display()))?;
    match target {
        Some(target) => {
            backup::write_private(target, &mut file).with_context(|| format!("cannot create {}", target.display()))?;
        }
        None => io::copy(&mut file, &mut io::stdout())
            .and_then(|_| io::stdout().flush())
            .context("cannot write the backup")?,
    }
    integrity.context("the backup was written, but it is damaged, so keep the earlier ones and see docs/restore.md")?;
    let Some(target) = target else { return Ok(Exit::Ok) };
    match context.output.format {
        Format::Json => print_json(&json!({"file": target.to_string_lossy()}))?,
        Format::Table => print(&format!("Backed up {} to {}.\n", database.display(), target.display()))?,
    }
    Ok(Exit::Ok)
}

pub fn restore(context: &ServerContext, args: &FileArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let database = database_path(&config)?;
    let replaced = backup::restore(database, args.path(io::stdin().is_terminal())?, SystemClock.now())
        .with_context(|| format!("cannot restore {}", args.file.display()))?;
    let replaced = replaced.map(|path| path.display().to_string());
    let starts_paused = config.history.url.is_none();
    if context.output.format == Format::Json {
        print_json(&json!({"replaced_file": replaced, "starts_paused": starts_paused}))?;
        return Ok(Exit::Ok);
    }
    let old_file = match replaced {
        Some(path) => format!("The previous store is now {path}. It is deleted after a week, or by the next erasure."),
        None => "No store was there before. If the server uses another path, repeat this with its --config.".into(),
    };
    print(&format!("Restored {}. {old_file}\nStart the server, then run `belfry restored`.\n", database.display()))?;
    if starts_paused {
        print("All sending stays paused until you have repeated later opt-outs and run `belfry pauses resume all`.\n")?;
    }
    Ok(Exit::Ok)
}
