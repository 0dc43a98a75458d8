//! The `health` command: exits only with 0 or 1, as container runtimes expect.

use clap::Args;
use serde_json::json;

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::terminal::{Format, print, print_json};

#[derive(Args)]
pub struct HealthArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Check only liveness, not readiness
    #[arg(long)]
    live: bool,
}

pub async fn run(context: &CommandContext, args: &HealthArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let path = if args.live { "/livez" } else { "/readyz" };
    // An unreachable server is unhealthy. Do not exit with 75 (retry later), which container runtimes do not
    // understand.
    let response = client.get(path).await.map_err(|error| CommandError { exit: Exit::Failed, ..error })?;
    let is_healthy = response.status.is_success();
    if context.output.format == Format::Json {
        print_json(&json!({ "ok": is_healthy, "status": response.status.as_u16() }))?;
    } else if is_healthy {
        print(if args.live { "alive\n" } else { "ready\n" })?;
    }
    if is_healthy {
        return Ok(Exit::Ok);
    }
    if context.output.format == Format::Json {
        return Ok(Exit::Failed);
    }
    Err(CommandError::new(Exit::Failed, format!("{}{path} returned {}", client.base_url(), response.status.as_u16()))
        .into())
}
