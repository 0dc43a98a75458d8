//! Checks the server running on this machine, if any: it may use this store, a shared store or a different one.

use std::time::Duration;

use belfry_api::health::{Check, Readiness};
use belfry_cli::client::{ApiResponse, Client, ServerArgs, TimeoutProfile};
use belfry_cli::exit::CommandError;
use belfry_cli::local::LocalDir;

use super::{CheckResult, CheckVerdict, RESTORE_HOLD_MESSAGE, sqlite_path};
use crate::config::Config;

/// Timeout for connecting to a process on this machine.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

async fn request_readiness(config: &Config) -> Result<(Client, ApiResponse), CommandError> {
    let client = Client::discover_with_timeouts(&ServerArgs::local(), &config.to_cli_config(), TimeoutProfile::Short)?;
    let response = client.get("/readyz?verbose").await?;
    Ok((client, response))
}

/// Checks the server that has locked the SQLite store.
pub(super) async fn check_server_locking_store(config: &Config) -> CheckResult {
    match request_readiness(config).await {
        Ok((_, response)) if has_restore_hold(&response) => {
            CheckResult::new("server", CheckVerdict::Finding, RESTORE_HOLD_MESSAGE)
        }
        Ok((client, response)) if response.status.is_success() => {
            let message =
                format!("ready at {}{}: a test write and read succeeded", client.base_url(), format_roles(&response));
            ready_result(&response, message)
        }
        Ok((client, response)) => not_ready_result(&client, &response),
        Err(error) => {
            let message = format!("a server has locked {} but is not responding: {error}", sqlite_path(config));
            CheckResult::new("server", CheckVerdict::Finding, message)
        }
    }
}

/// Checks the node reachable from this machine, one of possibly several that share a Redis store, and reports its
/// roles.
pub(super) async fn check_redis_node(config: &Config) -> CheckResult {
    match request_readiness(config).await {
        Ok((client, response)) if response.status.is_success() => {
            ready_result(&response, format!("ready at {}{}", client.base_url(), format_roles(&response)))
        }
        Ok((client, response)) => not_ready_result(&client, &response),
        Err(_) => {
            CheckResult::new("server", CheckVerdict::Note, "no node that uses this store is responding on this machine")
        }
    }
}

/// Notes the running server's active pauses, which stop messages although every other check passes.
pub(super) async fn check_pauses(config: &Config) -> Option<CheckResult> {
    let (client, _) = request_readiness(config).await.ok()?;
    let targets = belfry_cli::pauses::active_targets(&client).await.ok().filter(|targets| !targets.is_empty())?;
    let message = format!("sending is paused for: {}; see `belfry pauses list`", targets.join(", "));
    Some(CheckResult::new("pauses", CheckVerdict::Note, message))
}

/// Returns the problem that the running server reports in the check with this name, if any.
pub(super) async fn problem(config: &Config, name: &str) -> Option<String> {
    let (_, response) = request_readiness(config).await.ok()?;
    failing_checks(&response).find(|check| check.name == name).map(|check| check.detail.into_owned())
}

/// Builds the result for a ready server. Readiness ignores unavailable event sources and sinks, so they are reported
/// here.
fn ready_result(response: &ApiResponse, message: String) -> CheckResult {
    let flow_checks = failing_checks(response).filter(|check| check.name == "source" || check.name == "sink");
    match Vec::from_iter(flow_checks.map(|check| check.detail)).as_slice() {
        [] => CheckResult::new("server", CheckVerdict::Good, message),
        details => CheckResult::new(
            "server",
            CheckVerdict::Finding,
            format!("ready, but event processing may be interrupted: {}", details.join("; ")),
        ),
    }
}

fn not_ready_result(client: &Client, response: &ApiResponse) -> CheckResult {
    let (base_url, status) = (client.base_url(), response.status.as_u16());
    let details = Vec::from_iter(failing_checks(response).map(|check| check.detail)).join("; ");
    let reason = if details.is_empty() { "no reason given" } else { &details };
    CheckResult::new("server", CheckVerdict::Finding, format!("{base_url} returned {status}: not ready: {reason}"))
}

fn failing_checks(response: &ApiResponse) -> impl Iterator<Item = Check> {
    parse_readiness(response).and_then(|readiness| readiness.checks).into_iter().flatten().filter(|check| !check.ok)
}

fn parse_readiness(response: &ApiResponse) -> Option<Readiness> {
    response.parse("a readiness report").ok()
}

/// Formats the roles as ` as api, worker`; empty if the server does not report any.
fn format_roles(response: &ApiResponse) -> String {
    match parse_readiness(response).and_then(|readiness| readiness.roles) {
        Some(roles) if !roles.is_empty() => format!(" as {}", roles.join(", ")),
        Some(_) | None => String::new(),
    }
}

fn has_restore_hold(response: &ApiResponse) -> bool {
    parse_readiness(response).is_some_and(|readiness| {
        readiness.ready && readiness.checks.iter().flatten().any(|check| check.name == "restore")
    })
}

/// Checks the listen address when no server has this store open: another program, or a server on a different store, may
/// be using it.
pub(super) async fn check_listen_address_without_server(config: &Config) -> CheckResult {
    if LocalDir::of_store(&config.store.sqlite.path).read_server_url().is_some()
        && let Ok((client, response)) = request_readiness(config).await
        && let Some(readiness) = parse_readiness(&response)
    {
        let status = if readiness.ready { "ready" } else { "not ready" };
        let message = format!(
            "{status} at {}{}, but on a different store than this configuration's: pass that server's --config to \
             check it",
            client.base_url(),
            format_roles(&response)
        );
        return CheckResult::new("server", CheckVerdict::Note, message);
    }
    let listen_address = config.http.listen;
    let port_in_use =
        listen_address.port() != 0 && std::net::TcpStream::connect_timeout(&listen_address, CONNECT_TIMEOUT).is_ok();
    let message = if port_in_use {
        format!(
            "no server is running on this store; another program is listening at {listen_address}, so starting here \
             requires --port or a different http.listen"
        )
    } else {
        "no server is running on this store".into()
    };
    CheckResult::new("server", CheckVerdict::Note, message)
}
