//! Fills the record store in Postgres. Sending millions of triggers would take an hour, so this copies the rows that
//! real triggers left, under keys that are spread over the whole key space. Belfry never reads the copies.

use anyhow::Result;

use crate::postgres_server::PostgresServer;

const CHUNKS: usize = 20;
/// Keeps the copies from becoming due during the benchmark.
const DUE_DELAY_MS: u32 = 86_400_000;

/// Adds `count` records, and list entries and counters in the same proportion as the real ones.
pub(super) async fn add_records(postgres: &PostgresServer, count: usize) -> Result<()> {
    let real_count = count_rows(postgres, "belfry_items").await?;
    let items = format!("due_at + {DUE_DELAY_MS} + n, queue, new_key, body");
    for (table, columns) in [
        ("belfry_items", items.as_str()),
        ("belfry_list_entries", "new_key || substr(entry, 13)"),
        ("belfry_counters", "value, new_key || substr(counter, 13)"),
    ] {
        postgres
            .query(&format!("CREATE TABLE bench_sample AS SELECT row_number() OVER () - 1 AS number, * FROM {table}"))
            .await?;
        let sample_size = count_rows(postgres, "bench_sample").await?;
        let total = count * sample_size / real_count;
        for chunk in 0..CHUNKS {
            let start = total * chunk / CHUNKS;
            let end = total * (chunk + 1) / CHUNKS;
            let insert = format!(
                "INSERT INTO {table} SELECT {columns} FROM (
                     SELECT n, substr(int8send((n << 32) / {total}), 5) || int8send(hashint8extended(n, 0)) AS new_key
                     FROM generate_series({start}::bigint, {end} - 1) n
                 ) copies JOIN bench_sample ON number = n % {sample_size}"
            );
            postgres.query(&insert).await?;
            eprintln!("  {end} of {total} rows added to {table}");
        }
        postgres.query("DROP TABLE bench_sample").await?;
    }
    eprintln!("  vacuuming and analysing");
    postgres.query("VACUUM ANALYZE").await?;
    postgres.query("CHECKPOINT").await.map(drop)
}

async fn count_rows(postgres: &PostgresServer, table: &str) -> Result<usize> {
    Ok(postgres.query(&format!("SELECT count(*) FROM {table}")).await?.parse()?)
}
