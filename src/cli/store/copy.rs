//! The `store copy` command.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::progress::Progress;
use belfry_cli::terminal::{Format, format_table, print, print_json};
use belfry_core::ports::StoreError;
use clap::Args;
use parking_lot::Mutex;
use serde_json::json;

use crate::app::copy::{self, Abandoned, Event, InUseError, Phase, Report};
use crate::cli::ServerContext;
use crate::config::{Config, ConfigSources, FROM_ENV_VAR};

#[derive(Args)]
pub struct CopyArgs {
    /// The configuration that the nodes have used so far
    #[arg(long, value_name = "FILE")]
    from: PathBuf,
    /// The configuration that they will use
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// Give up: make the source usable again, and delete an unfinished copy
    #[arg(long)]
    abandon: bool,
    /// Give up even a finished copy, losing what the target has accepted since
    #[arg(long, requires = "abandon")]
    yes: bool,
}

pub async fn run(context: &ServerContext, args: &CopyArgs) -> anyhow::Result<Exit> {
    let from = load_config(context, &args.from).context("--from")?;
    let to = load_config(context, &args.to).context("--to")?;
    if args.abandon {
        let Abandoned { is_source_usable, notes } =
            copy::abandon(&from, &to, args.yes).await.map_err(with_exit_code)?;
        match context.output.format {
            Format::Json => {
                print_json(&json!({ "abandoned": true, "source_usable": is_source_usable, "notes": notes }))?
            }
            Format::Table => {
                if is_source_usable {
                    print(&format!("Nodes can use {} again.\n", args.from.display()))?;
                } else {
                    print("The unfinished copy is deleted.\n")?;
                }
                notes.iter().try_for_each(|note| print(&format!("{note}\n")))?;
            }
        }
        return Ok(Exit::Ok);
    }
    let report = copy_with_progress(&from, &to).await.map_err(with_exit_code)?;
    if context.output.format == Format::Json {
        print_json(&report)?;
        return Ok(Exit::Ok);
    }
    let mut rows = Vec::new();
    for (kind, count) in &report.verified {
        rows.push(vec![json!(kind).as_str().unwrap_or_default().replace('_', " "), count.to_string()]);
    }
    if !rows.is_empty() {
        print(&format_table(&context.output, &["KIND", "VERIFIED"], &rows))?;
    }
    report
        .source_losses
        .iter()
        .try_for_each(|loss| print(&format!("Before the copy, the source reported: {loss}\n")))?;
    let outcome = if report.in_place {
        "Both files name the same live store, and its records are in Postgres"
    } else {
        "The store is copied, and the source is retired"
    };
    print(&format!("{outcome}. Start the nodes with {}.\n", args.to.display()))?;
    Ok(Exit::Ok)
}

/// The environment applies to both files, so it must not override what tells their stores apart.
fn load_config(context: &ServerContext, file: &Path) -> anyhow::Result<Config> {
    let mut sources = ConfigSources { file: Some(file.to_owned()), env: context.sources.env.clone() };
    // The platform's variables name one store, so they cannot stand for both.
    if sources.uses_platform_variables() {
        sources.env.retain(|name, value| name != FROM_ENV_VAR && !value.is_empty());
    }
    if let Some(key) =
        sources.overridden_keys().iter().find(|key| key.starts_with("store.") || key.starts_with("history."))
    {
        let message = format!(
            "an environment variable overrides {key} in {}, and would apply to both stores; unset it",
            file.display()
        );
        return Err(CommandError::new(Exit::Configuration, message).into());
    }
    Ok(Config::load(&sources)?)
}

async fn copy_with_progress(from: &Config, to: &Config) -> anyhow::Result<Report> {
    let shown = Mutex::new((None, Progress::new("", None)));
    let show = |event| {
        let Event::Progress { phase, done, total } = event else { return Ok(()) };
        let (shown_phase, progress) = &mut *shown.lock();
        if shown_phase.replace(phase) != Some(phase) {
            let unit = match phase {
                Phase::CheckingKeys => "items checked for their encryption key",
                Phase::Checking => "items checked in the source",
                Phase::Copying => "items copied",
                Phase::Verifying => "items verified in the target",
            };
            *progress = Progress::new(unit, total);
        }
        progress.update(done, None);
        Ok(())
    };
    let result = copy::copy(from, to, &show).await;
    shown.lock().1.finish();
    result
}

fn with_exit_code(error: anyhow::Error) -> anyhow::Error {
    if error.is::<InUseError>() || matches!(error.downcast_ref(), Some(StoreError::Unavailable(_))) {
        return CommandError::new(Exit::RetryLater, format!("{error:#}")).into();
    }
    error
}
