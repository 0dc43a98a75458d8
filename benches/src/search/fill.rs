//! Fills Postgres with history. Belfry writes a sample of real records to the partition of each day of the retention
//! period. Sending millions would take hours, so the rest are copies of those rows, with other ids and search keys and
//! earlier positions.

use std::ops::Range;
use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::api_client::accept_in_batches;
use crate::installation::Installation;
use crate::metrics::MOVED;
use crate::postgres_server::PostgresServer;
use crate::sampling::per_second;

/// The default record retention, in days.
pub(super) const DAYS: usize = 15;
const COPIES_PER_CHUNK: usize = 100_000;

/// Returns the idempotency key of a notification in the sample.
pub(super) fn sample_key(number: usize, records_per_day: usize) -> String {
    format!("day{}/{}", number / records_per_day, number % records_per_day)
}

/// Sends `records_per_day` notifications for each record retention from 1 to [`DAYS`] days, so that each daily
/// partition gets some. Waits until they are in Postgres.
pub(super) async fn send_sample(
    node: &mut Installation,
    config: &str,
    records_per_day: usize,
    build_notification: impl Fn(usize) -> Value,
) -> Result<()> {
    for day in 0..DAYS {
        node.restart_with(&format!("{config}[retention]\nrecord = \"{}d\"\n", day + 1)).await?;
        let build_for_day = |index: usize| build_notification(day * records_per_day + index);
        accept_in_batches(node.address(), &format!("day{day}"), records_per_day, build_for_day).await?;
        node.wait_for_counter(MOVED, records_per_day).await?;
        eprintln!("  {} of {} sample records moved", (day + 1) * records_per_day, DAYS * records_per_day);
    }
    Ok(())
}

/// Adds `count` copies of the sample records, spread evenly over the days.
pub(super) async fn copy_sample(postgres: &PostgresServer, records_per_day: usize, count: usize) -> Result<()> {
    postgres.query(include_str!("seed.sql")).await?;
    let first_position: usize = postgres.query("SELECT min(position) FROM belfry_records").await?.parse()?;
    ensure!(first_position > count, "there is no room for {count} records before position {first_position}");
    let unchanged_columns = postgres
        .query(
            "SELECT string_agg(quote_ident(column_name), ', ') FROM information_schema.columns
             WHERE table_name = 'belfry_records' AND column_name NOT IN ('id', 'position', 'keys')",
        )
        .await?;
    let insert = async |numbers: Range<usize>| {
        postgres.query(&copy_statement(&unchanged_columns, &numbers, records_per_day, count)).await
    };
    let started = Instant::now();
    for start in (0..count).step_by(COPIES_PER_CHUNK) {
        let end = count.min(start + COPIES_PER_CHUNK);
        let middle = start.midpoint(end);
        tokio::try_join!(insert(start..middle), insert(middle..end))?;
        eprintln!("  {end} of {count} records copied, {:.0}/s", per_second(end, started));
    }
    eprintln!("  vacuuming and analysing");
    for statement in ["DROP TABLE bench_sample", "VACUUM ANALYZE", "CHECKPOINT"] {
        postgres.query(statement).await?;
    }
    Ok(())
}

/// Returns the statement that inserts the copies with the given numbers, out of `total`.
fn copy_statement(columns: &str, numbers: &Range<usize>, records_per_day: usize, total: usize) -> String {
    let Range { start, end } = numbers;
    format!(
        "WITH inserted AS (
            INSERT INTO belfry_records (id, position, keys, {columns})
            SELECT substr(decode(md5(n::text), 'hex'), 1, length(id)), first_position - {total} + n,
                   shared_keys || ARRAY(SELECT hashint8extended(key, n + 1) FROM unnest(own_keys) key), {columns}
            FROM generate_series({start}::bigint, {end} - 1) n
            JOIN bench_sample ON sample_number = n * {DAYS} / {total} * {records_per_day} + n % {records_per_day}
            RETURNING expires_at, keys, position, id
        )
        INSERT INTO belfry_record_keys (expires_at, key, position, id)
        SELECT expires_at, unnest(keys), position, id FROM inserted"
    )
}
