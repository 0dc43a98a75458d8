//! Checks the workflows folder, and finds stored workflows with an invalid expression, which an earlier release accepted.

use std::time::Duration;

use belfry_api::workflows::definition_view::WorkflowView;
use belfry_cli::client::{Client, ServerArgs, TimeoutProfile};
use belfry_client::Page;
use belfry_core::ports::deliveries::Owner;
use belfry_workflows::definitions::{CurrentWorkflow, expression_problems};
use tokio::time::timeout;

use super::{CheckResult, CheckVerdict};
use crate::app::Stores;
use crate::app::probe::OpenStoreError;
use crate::app::workflow_folder::load_workflows;
use crate::config::Config;

const SCAN_TIMEOUT: Duration = Duration::from_secs(30);
const ADVICE: &str = "Store a corrected definition with `belfry workflows push`, or publish a missing template";

/// Reports a folder with which the server would not start.
pub(super) fn check_folder(config: &Config) -> Option<CheckResult> {
    let errors = load_workflows(config, false).err()?;
    Some(CheckResult::new("workflows folder", CheckVerdict::Finding, errors.to_string()))
}

/// Returns `None` if there is no store to check.
pub(super) async fn check_stored(config: &Config, store: &Result<Stores, OpenStoreError>) -> Option<CheckResult> {
    let (problems, scope) = match store {
        Ok(stores) => (timeout(SCAN_TIMEOUT, scan_store(config, stores)).await, ""),
        Err(OpenStoreError::InUse) => {
            (Ok(ask_server(config).await), "\nOnly the API key's tenant was checked; stop the server to check all")
        }
        Err(_) => return None,
    };
    let (verdict, message) = match problems {
        Ok(Ok(problems)) if problems.is_empty() => (CheckVerdict::Good, format!("no invalid expressions{scope}")),
        Ok(Ok(problems)) => (CheckVerdict::Finding, format!("{}\n{ADVICE}{scope}", problems.join("\n"))),
        Ok(Err(error)) => (CheckVerdict::Note, format!("not checked: {error}")),
        Err(_) => (CheckVerdict::Note, "not checked: the scan takes too long".to_owned()),
    };
    Some(CheckResult::new("workflows", verdict, message))
}

async fn scan_store(config: &Config, stores: &Stores) -> anyhow::Result<Vec<String>> {
    let definitions = stores.stored_workflows(config).await?;
    let mut problems = Vec::new();
    let mut owners = Vec::from_iter(stores.api_keys.list_owners().await?);
    // The bootstrap key is not stored.
    let default_owner = Owner { tenant: "default".into(), environment: "live".into() };
    if !owners.contains(&default_owner) {
        owners.push(default_owner);
    }
    for owner in owners {
        for CurrentWorkflow { workflow, .. } in definitions.list(&owner).await? {
            let name = format!("{} ({}/{})", workflow.name, owner.tenant, owner.environment);
            problems.extend(expression_problems(&workflow).iter().map(|problem| format!("{name}: {problem}")));
        }
    }
    Ok(problems)
}

async fn ask_server(config: &Config) -> anyhow::Result<Vec<String>> {
    let client = Client::discover_with_timeouts(&ServerArgs::local(), &config.to_cli_config(), TimeoutProfile::Short)?;
    let page: Page<WorkflowView> =
        client.get("/v1/workflows").await?.error_for_status()?.parse("a list of workflows")?;
    let describe =
        |WorkflowView { name, problems, .. }| problems.into_iter().map(move |problem| format!("{name}: {problem}"));
    Ok(page.data.into_iter().flat_map(describe).collect())
}
