//! Checks for brands whose Slack token is revoked.

use std::time::Duration;

use belfry_cli::client::{Client, ServerArgs, TimeoutProfile};
use belfry_cli::slack_connections::describe_revoked;

use super::{CheckResult, CheckVerdict};
use crate::config::Config;

const SCAN_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns `None` without a Slack app. A revoked token is only a note, because the customer has to act.
pub(super) async fn check_connections(config: &Config) -> Option<CheckResult> {
    if !config.has_slack_app() {
        return None;
    }
    let scan = async {
        let client =
            Client::discover_with_timeouts(&ServerArgs::local(), &config.to_cli_config(), TimeoutProfile::Short)?;
        describe_revoked(&client, SCAN_TIMEOUT).await
    };
    let (verdict, message) = match scan.await {
        Ok(None) => (CheckVerdict::Good, "no revoked tokens in the API key's tenant".to_owned()),
        Ok(Some(warning)) => (CheckVerdict::Note, warning),
        Err(error) => (CheckVerdict::Note, format!("not checked: {error}")),
    };
    Some(CheckResult::new("slack", verdict, message))
}
