//! The `version` command.

use belfry_cli::exit::Exit;
use belfry_cli::terminal::{Format, print, print_json};
use clap::Args;
use serde_json::json;

use super::ServerContext;

#[derive(Args)]
pub struct VersionArgs {
    /// Print as JSON
    #[arg(long)]
    json: bool,
}

pub fn run(context: &ServerContext, args: VersionArgs) -> anyhow::Result<Exit> {
    let version = env!("CARGO_PKG_VERSION");
    if args.json || context.output.format == Format::Json {
        let build = if cfg!(debug_assertions) { "debug" } else { "release" };
        print_json(&json!({ "name": "belfry", "version": version, "build": build, "target": std::env::consts::ARCH }))?;
    } else {
        print(&format!("belfry {version}\n"))?;
    }
    Ok(Exit::Ok)
}
