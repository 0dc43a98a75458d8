//! Measures how fast people are imported, and how fast their copy in Postgres restores an empty Redis.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::api_client::ApiClient;
use crate::installation::Installation;
use crate::plan::BenchPlan;
use crate::postgres_server::{PostgresServer, run_command};
use crate::redis_server::{Persistence, RedisServer};
use crate::report::{Report, ReportRow};
use crate::sampling::per_second;
use crate::stores::StoreKind;
use crate::workflows::node::{email_profile, recipient_id};

const WRITES_PER_ROUND: usize = 40_000;
/// A restore waits for a node that has just used Postgres. It can also bring back that node's last heartbeat, which blocks
/// `store copy` for this long.
const QUIET_PERIOD: Duration = Duration::from_secs(15);
const PEOPLE_PER_REQUEST: usize = 1_000;

pub(crate) async fn import_people(node: &Installation, count: usize) -> Result<()> {
    import(node.address(), count, email_profile).await
}

fn profile_with_device(number: usize) -> Value {
    let mut profile = email_profile(number);
    profile["devices"] = json!([{"id": "phone", "kind": "apns", "token": format!("{number:064x}")}]);
    profile
}

pub(crate) async fn measure_device_import(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let mut row = ReportRow::higher_is_better("import of people with a device", "people/s", 0.5, 0.8)
        .with_baseline("profiles alone");
    for _ in 0..plan.rounds {
        row.rounds.push((import_rate(plan, profile_with_device).await?, import_rate(plan, email_profile).await?));
    }
    report.add([row]);
    Ok(())
}

async fn import_rate(plan: &BenchPlan, profile: fn(usize) -> Value) -> Result<f64> {
    let node = Installation::start(&plan.program, StoreKind::Redis, "", &[]).await?;
    let count = plan.scaled_steeply(WRITES_PER_ROUND);
    let started = Instant::now();
    import(node.address(), count, profile).await?;
    let rate = per_second(count, started);
    node.stop().await?;
    Ok(rate)
}

pub(crate) async fn import(address: &str, count: usize, profile: fn(usize) -> Value) -> Result<()> {
    let person = |number| {
        let mut profile = profile(number);
        profile["id"] = recipient_id(number).into();
        profile
    };
    let mut client = ApiClient::connect(address).await?;
    for start in (0..count).step_by(PEOPLE_PER_REQUEST) {
        let people: Vec<_> = (start..count.min(start + PEOPLE_PER_REQUEST)).map(person).collect();
        client.post("/v1/recipients", &json!({"recipients": people})).await?;
    }
    Ok(())
}

async fn start(plan: &BenchPlan) -> Result<(Installation, PostgresServer)> {
    let postgres = PostgresServer::start().await?;
    let config = postgres.records_config() + "[encryption]\nkeys_file = \"keys\"\n";
    let files = [("keys".to_owned(), "fake-encryption-key-for-the-benchmarks-only")];
    Ok((Installation::start(&plan.program, StoreKind::Redis, &config, &files).await?, postgres))
}

struct Restore {
    rate: f64,
    copy_rate: f64,
    peak_mib: f64,
}

pub(crate) async fn measure_restore(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let small = restore(plan, plan.backlog.div_ceil(10)).await?;
    let large = restore(plan, plan.backlog).await?;
    let label = format!("restore of {} people into an empty Redis", plan.backlog);
    let mut rate_row = ReportRow::higher_is_better(&label, "people/s", 0.5, 1.0).with_baseline("store copy");
    rate_row.rounds.push((large.rate, large.copy_rate));
    let mut memory_row =
        ReportRow::lower_is_better(&format!("{label}: peak memory"), "MiB", 1.5, 1.1).with_baseline("a tenth");
    memory_row.rounds.push((large.peak_mib, small.peak_mib));
    report.add([rate_row, memory_row]);
    Ok(())
}

async fn restore(plan: &BenchPlan, count: usize) -> Result<Restore> {
    eprintln!("restore: importing {count} people");
    let (mut node, postgres) = start(plan).await?;
    import_people(&node, count).await?;
    node.wait_until_copied().await?;
    node.stop_nodes().await?;
    let redis = node.store.redis.as_ref().context("the store is not Redis")?;
    let redis_url = redis.url();
    redis::cmd("FLUSHALL").query_async::<()>(&mut redis.connect().await?).await?;

    tokio::time::sleep(QUIET_PERIOD).await;
    eprintln!("restore: restoring");
    node.flags = &["--after-restore"];
    let started = Instant::now();
    node.add_node().await?;
    let rate = per_second(count, started);
    let peak_mib = node.nodes[0].peak_resident_mib()?;
    node.wait_until_copied().await?;
    node.stop_nodes().await?;

    eprintln!("restore: copying");
    let target = RedisServer::start(Persistence::EverySecond).await?;
    let folder = node.store.folder.path();
    let config = fs::read_to_string(folder.join("belfry.toml"))?;
    fs::write(folder.join("new.toml"), config.replace(&redis_url, &target.url()))?;
    let arguments = "store copy --from belfry.toml --to new.toml --output json".split(' ');
    let started = Instant::now();
    let output = run_command(plan.program.command().current_dir(folder).args(arguments)).await?;
    let copy_rate = per_second(count, started);
    let copied: serde_json::Value = serde_json::from_str(&output)?;
    anyhow::ensure!(copied["verified"]["profiles"] == count, "not everybody was restored: {copied}");
    target.stop().await?;
    node.stop().await?;
    postgres.stop().await?;
    Ok(Restore { rate, copy_rate, peak_mib })
}
