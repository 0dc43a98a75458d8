//! The `drill` command: injects a fault at every hop of the delivery path, with each safeguard (guard) on and off, and
//! shows what a recipient would have received.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Format, print_json, should_colour_stderr};
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::system::{SystemClock, SystemRng};
use belfry_drill::{Class, Drill, DrillScenario, Guard, Hop, SCENARIOS, ScenarioReport};
use belfry_telemetry::start_logging;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};

use super::ServerContext;
use crate::app::Stores;
use crate::config::{Config, ConfigSources, LogConfig, LogFormat, StoreKind};
use environment::TempDrillEnvironment;
use table::DrillTable;

mod environment;
pub mod table;
mod temp_redis;

/// Maximum wait for the current scenario after a signal.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Args)]
pub struct DrillArgs {
    /// Only this hop: app, balancer, api, queue, worker, provider, device, callback
    #[arg(long, value_name = "HOP")]
    hop: Option<Hop>,
    /// Only this delivery guarantee: at_least_once, at_most_once
    #[arg(long = "guarantee", value_name = "GUARANTEE")]
    class: Option<Class>,
    /// Seed for the random choices; the same seed reproduces the same run
    #[arg(long)]
    seed: Option<u64>,
    /// Use this Redis instead of starting a temporary one; the drill uses its own keys and removes them afterwards
    #[arg(long, value_name = "URL", conflicts_with = "store")]
    redis: Option<String>,
    /// Store to run the drill on
    #[arg(long, value_enum, default_value = "redis")]
    store: DrillStoreKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DrillStoreKind {
    /// A temporary Redis server
    Redis,
    /// Temporary SQLite files
    Sqlite,
}

pub(super) async fn run(context: &ServerContext, args: &DrillArgs) -> anyhow::Result<Exit> {
    start_logging(&LogConfig { format: LogFormat::Pretty, level: "error".into() }, should_colour_stderr())?;
    let seed = args.seed.unwrap_or_else(|| SystemRng.next_u64() >> 32);
    // Install the handler before creating anything, so that an early signal is not missed.
    let mut sigterm = signal(SignalKind::terminate()).context("cannot listen for signals")?;
    let config = drill_config(context, args)?;
    if args.redis.is_some() {
        check_external_redis(&config).await?;
    }
    let started_at = SystemClock.monotonic();
    let environment = Arc::new(
        TempDrillEnvironment::new(
            config,
            args.redis.is_some(),
            u32::try_from(SystemRng.next_u64() >> 32).unwrap_or_default(),
        )
        .await?,
    );
    let drill = Drill { backend: environment.clone(), seed };
    let is_selected = |scenario: &&DrillScenario| {
        args.hop.is_none_or(|hop| hop == scenario.hop) && args.class.is_none_or(|class| class == scenario.class)
    };
    let scenarios: Vec<&DrillScenario> = SCENARIOS.iter().filter(is_selected).collect();
    let table = DrillTable { output: context.output, seed };
    let is_stopping = AtomicBool::new(false);
    let mut scenarios_future = Box::pin(run_scenarios(&table, &drill, &environment, &scenarios, &is_stopping));
    let stop = |cause| {
        is_stopping.store(true, Ordering::SeqCst);
        Err(CommandError::new(Exit::Failed, cause).into())
    };
    let result = tokio::select! {
        biased;
        // The drill's resources are still cleaned up below.
        _ = sigterm.recv() => stop("terminated"),
        _ = tokio::signal::ctrl_c() => stop("interrupted"),
        result = &mut scenarios_future => result,
    };
    if is_stopping.load(Ordering::SeqCst) && args.redis.is_some() {
        // Let the current scenario finish: if it were cancelled, its writes could reach the user's Redis after cleanup.
        tokio::time::timeout(STOP_TIMEOUT, &mut scenarios_future).await.ok();
    }
    drop(scenarios_future);
    let store_name = environment.store_name();
    drop(drill);
    let cleanup_result = match Arc::into_inner(environment) {
        Some(environment) => environment.clean_up().await,
        None => Ok(()),
    };
    let reports = result.inspect_err(|_| table.write("\n").unwrap_or_default())?;
    cleanup_result?;
    let guarantees_held = reports.iter().all(ScenarioReport::guarantees_held);
    let elapsed = SystemClock.monotonic().saturating_sub(started_at);
    match context.output.format {
        Format::Json => print_json(&report_json(&reports, seed, store_name, elapsed))?,
        Format::Table => table.write(&table.format_summary(&reports, elapsed))?,
    }
    Ok(if guarantees_held { Exit::Ok } else { Exit::Findings })
}

/// Builds the drill's configuration from the embedded defaults. The user's configuration supplies only the connection
/// settings for a `--redis` server.
fn drill_config(context: &ServerContext, args: &DrillArgs) -> anyhow::Result<Config> {
    let mut config = Config::load(&ConfigSources::default())?;
    if let Some(url) = &args.redis {
        config.store.redis = context.load_config()?.store.redis;
        config.store.redis.url.clone_from(url);
    }
    config.store.kind = match args.store {
        DrillStoreKind::Redis => StoreKind::Redis,
        DrillStoreKind::Sqlite => StoreKind::Sqlite,
    };
    Ok(config)
}

/// Validates and connects to the `--redis` server, so that errors are reported before the table starts.
async fn check_external_redis(config: &Config) -> anyhow::Result<()> {
    Stores::check_redis(config).map_err(|error| {
        let message = error.trim_start_matches("store.redis.url: ");
        CommandError::new(Exit::Usage, format!("--redis: {message}"))
    })?;
    Stores::ping_redis(config).await
}

async fn run_scenarios(
    table: &DrillTable,
    drill: &Drill,
    environment: &TempDrillEnvironment,
    scenarios: &[&DrillScenario],
    is_stopping: &AtomicBool,
) -> anyhow::Result<Vec<ScenarioReport>> {
    table.write(&table.format_heading(environment.store_name()))?;
    let mut reports: Vec<ScenarioReport> = Vec::with_capacity(scenarios.len());
    for scenario in scenarios.iter().take_while(|_| !is_stopping.load(Ordering::SeqCst)) {
        if reports.last().is_none_or(|report| report.hop != scenario.hop) {
            table.write(&table.format_hop(scenario.hop))?;
        }
        table.write(&table.format_scenario(scenario))?;
        let report = drill.run(scenario).await?;
        environment.close_stores().await;
        table.write(&table.format_result(&report))?;
        reports.push(report);
    }
    Ok(reports)
}

fn tested_guards(reports: &[ScenarioReport]) -> impl Iterator<Item = Guard> {
    Guard::ALL.into_iter().filter(|guard| reports.iter().any(|report| report.guard == *guard))
}

/// Returns the guards that made no difference in any of their scenarios.
fn guards_without_effect(reports: &[ScenarioReport]) -> impl Iterator<Item = Guard> {
    tested_guards(reports)
        .filter(|guard| !reports.iter().any(|report| report.guard == *guard && report.fails_only_without_guard()))
}

fn report_json(reports: &[ScenarioReport], seed: u64, store_name: &str, elapsed: Duration) -> Value {
    let guard_json = |guard: Guard| {
        let has_effect = reports.iter().any(|report| report.guard == guard && report.fails_only_without_guard());
        json!({ "guard": guard.name(), "off": guard.disabled_behaviour(), "shows_damage": has_effect })
    };
    json!({
    "ok": reports.iter().all(ScenarioReport::guarantees_held),
    "seed": seed,
    "store": store_name,
    "took_ms": u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
    "rows": reports,
    "guards": tested_guards(reports).map(guard_json).collect::<Vec<_>>(),
    })
}
