//! The `alerts` command: tests whether the alert targets can be reached.

use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Format, format_wrapping_table, print, print_json};
use belfry_core::system::SystemClock;
use clap::Subcommand;
use serde_json::json;

use super::ServerContext;
use crate::app::monitoring;

#[derive(Subcommand)]
pub enum AlertsCommand {
    /// Send a test message from this machine to each target in [alerts.to]; needs no server or store
    Test,
}

pub async fn run(context: &ServerContext, AlertsCommand::Test: &AlertsCommand) -> anyhow::Result<Exit> {
    let results = monitoring::build_alert_plan(&context.load_config()?)?.send_test(&SystemClock).await;
    if results.is_empty() {
        return Err(CommandError::new(
            Exit::Configuration,
            "alerts.to: no alert targets are configured; add an [alerts.to.<name>] section",
        )
        .into());
    }
    match context.output.format {
        Format::Json => {
            let entries = results
                .iter()
                .map(|(target, result)| json!({"to": target, "sent": result.is_ok(), "why": result.as_ref().err()}));
            print_json(&json!({"data": entries.collect::<Vec<_>>()}))?;
        }
        Format::Table => {
            let rows = results
                .iter()
                .map(|(target, result)| vec![target.clone(), result.clone().err().unwrap_or("sent".into())]);
            print(&format_wrapping_table(&context.output, &["to", "result"], &rows.collect::<Vec<_>>()))?;
        }
    }
    Ok(if results.iter().all(|(_, result)| result.is_ok()) { Exit::Ok } else { Exit::Failed })
}
