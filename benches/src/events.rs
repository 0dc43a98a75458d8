//! Measures how fast one node with default settings accepts events from a Redis stream and from a Postgres outbox
//! table.

use std::time::Instant;

use anyhow::Result;
use serde_json::{Value, json};

use crate::installation::Installation;
use crate::metrics::ACCEPTED;
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::redis_server::{Persistence, RedisServer};
use crate::report::{Report, ReportRow};
use crate::requests::due_in_a_month;
use crate::sampling::{per_second, wait_for_count};

const EVENT_COUNT: usize = 30_000;
/// The name of the stream or table.
const SOURCE_NAME: &str = "belfry_outbox";
/// A minimal template: a large one would hide the cost of the source.
const TEMPLATE_FILES: [(&str, &str); 3] = [
    ("meta.toml", "description = 'Small.'\nlocale = 'en'\nchannels = ['email']"),
    ("subject.txt", "Order {{ order }}"),
    ("text.txt", "{{ words }}"),
];

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(EVENT_COUNT);
    let mut redis_row = ReportRow::informational(&format!("events from Redis, {}", plan.store.name()), "accepts/s");
    let mut postgres_row =
        ReportRow::informational(&format!("events from Postgres, {}", plan.store.name()), "accepts/s");
    for _ in 0..plan.rounds {
        let redis = RedisServer::start(Persistence::EverySecond).await?;
        let mut pipeline = redis::pipe();
        for number in 0..count {
            pipeline
                .cmd("XADD")
                .arg(SOURCE_NAME)
                .arg("*")
                .arg("data")
                .arg(event(&number.to_string()).to_string())
                .ignore();
        }
        pipeline.exec_async(&mut redis.connect().await?).await?;
        redis_row.rounds.push((measure_accept_rate(plan, &redis.url(), count).await?, 1.0));
        redis.stop().await?;

        let postgres = PostgresServer::start().await?;
        let (schema, event_format) = (include_str!("../../docs/outbox.sql"), event("%1$s"));
        postgres.query(schema).await?;
        let select_events_sql =
            format!("SELECT format('{event_format}', number)::jsonb FROM generate_series(1, {count}) AS number");
        postgres.query(&format!("INSERT INTO {SOURCE_NAME} (event) {select_events_sql}")).await?;
        postgres_row.rounds.push((measure_accept_rate(plan, &postgres.url(), count).await?, 1.0));
        postgres.stop().await?;
    }
    report.add([redis_row, postgres_row]);
    Ok(())
}

fn event(id: &str) -> Value {
    let data = json!({"order": id, "email": format!("ann{id}@example.com"), "words": "On its way. ".repeat(30)});
    json!({"specversion": "1.0", "source": "/", "id": id, "type": "t", "data": data})
}

/// Starts a node that reads the `count` events at `url`, and returns its accepts per second.
async fn measure_accept_rate(plan: &BenchPlan, url: &str, count: usize) -> Result<f64> {
    let config = format!(
        "[transports.t]\nurl = '{url}'\n[sources.s]\ntransport = 't'\nfrom = '{SOURCE_NAME}'\n[routes.r]\ntype = 't'\n\
         class = 'receipt'\ntemplate = 'order'\nto.email = '/data/email'\nsend_at = '{}'\n",
        due_in_a_month()
    );
    let files = TEMPLATE_FILES.map(|(name, content)| (format!("templates/order/{name}"), content));
    let node = Installation::start(&plan.program, plan.store, &config, &files).await?;
    // Timing starts at the first accepted event, so that connecting to the source is not counted.
    let initial_count = wait_for_count("events", 1, async || node.counter(ACCEPTED).await).await?;
    let started = Instant::now();
    node.wait_for_counter(ACCEPTED, count).await?;
    let rate = per_second(count - initial_count, started);
    node.stop().await?;
    Ok(rate)
}
