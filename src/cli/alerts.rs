//! The `alerts` command: tests whether the alert targets can be reached.

use std::collections::BTreeSet;

use belfry_admin::alerts::AlertPlan;
use belfry_api::settings_host::Section;
use belfry_cli::client::{Client, ServerArgs};
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::settings;
use belfry_cli::terminal::{Format, format_wrapping_table, print, print_json};
use clap::Subcommand;
use futures::future::join_all;
use serde_json::json;

use super::ServerContext;
use crate::app::monitoring;
use crate::app::probe::{self, OpenStoreError};
use crate::config::Config;

/// By target name. The error says why the alert is not known to have arrived.
type TestResults = Vec<(String, Result<(), String>)>;

#[derive(Subcommand)]
pub enum AlertsCommand {
    /// Send a test message to each target in [alerts.to], stored ones included; needs no server
    Test,
}

pub async fn run(context: &ServerContext, AlertsCommand::Test: &AlertsCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let file_plan = monitoring::build_alert_plan(&config)?;
    let results = match test_with_stored_settings(&config, &file_plan).await {
        Ok(results) => results,
        Err(error) => {
            eprintln!("warning: stored targets and providers were not tested: {error}");
            send_tests(&config).await
        }
    };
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

/// Sends nothing if it fails.
async fn test_with_stored_settings(config: &Config, file_plan: &AlertPlan) -> anyhow::Result<TestResults> {
    match probe::open_store(config).await {
        Ok(stores) => {
            let result = probe::with_stored_settings(config, &stores).await;
            stores.close().await;
            Ok(send_tests(&result?).await)
        }
        Err(OpenStoreError::InUse) => test_with_server(config, file_plan).await,
        Err(OpenStoreError::Missing(_) | OpenStoreError::NotInitialized(_)) => Ok(send_tests(config).await),
        Err(error) => Err(error.into()),
    }
}

/// Leaves the targets that depend on stored settings to the server that has locked the store.
async fn test_with_server(config: &Config, file_plan: &AlertPlan) -> anyhow::Result<TestResults> {
    let client = Client::discover(&ServerArgs::local(), &config.to_cli_config())?;
    let entries = settings::fetch(&client).await?.data.into_iter();
    let mut names = BTreeSet::from_iter(config.alerts.to.keys().cloned());
    names.extend(entries.filter(|entry| entry.section == Section::AlertTargets.name()).map(|entry| entry.name));
    let test = async |name: String| {
        let result = if file_plan.targets.contains_key(&name) {
            monitoring::send_test(file_plan, &name).await
        } else {
            match settings::test_alert(&client, &name).await {
                Ok(check) if check.ok => Ok(()),
                Ok(check) => Err(check.detail),
                Err(error) => Err(error.to_string()),
            }
        };
        (name, result)
    };
    Ok(join_all(names.into_iter().map(test)).await)
}

async fn send_tests(config: &Config) -> TestResults {
    let (plan, _) = monitoring::build_partial_alert_plan(config);
    let test = async |name: &String| (name.clone(), monitoring::send_test(&plan, name).await);
    let mut results = join_all(config.alerts.to.keys().map(test)).await;
    for key in config.stored.problems.keys() {
        let name = key.strip_prefix("alerts.to.").map(str::to_owned);
        results.extend(name.zip(config.stored.describe_problems(key).map(Err)));
    }
    results
}
