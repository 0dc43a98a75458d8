//! Measures the latency of the search API for each kind of filter, with all records in Postgres.

mod fill;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::api_client::ApiClient;
use crate::email_api_sink::{EmailApiSink, RESEND};
use crate::installation::Installation;
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::report::{Report, ReportRow};
use crate::requests::{receipt_request, webhook_request};
use crate::sampling::percentile_ms;
use crate::stores::StoreKind;
use crate::webhook_sink::{INSTANT_PATH, WebhookSink, provider_config};
use fill::{DAYS, copy_sample, sample_key, send_sample};

const SEARCH_PATH: &str = "/v1/notifications/search";
const SAMPLE_SIZE_PER_DAY: usize = 1_000;
const SEARCHES_PER_SAMPLE: usize = 100;
/// Step between the records searched for. It is a prime, so that successive searches look for different records from
/// different days.
const STRIDE: usize = 7_919;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (records_per_day, total_records) = (plan.scaled(SAMPLE_SIZE_PER_DAY), plan.history_records);
    let sample_size = DAYS * records_per_day;
    ensure!(total_records >= sample_size, "--history-records: expected at least {sample_size}");
    let (webhook_sink, email_sink) = (WebhookSink::start()?, EmailApiSink::start(RESEND, Duration::ZERO).await?);
    let postgres = PostgresServer::start().await?;
    let config = format!("{}{}{}", provider_config(), email_sink.config(), postgres.history_config());
    let mut node = Installation::start(&plan.program, StoreKind::Redis, &config, &[]).await?;
    let url = webhook_sink.url(INSTANT_PATH);
    send_sample(&mut node, &config, records_per_day, |number| build_notification(&url, number)).await?;
    node.stop_nodes().await?;
    copy_sample(&postgres, records_per_day, total_records - sample_size).await?;
    node.add_node().await?;

    let mut client = node.connect().await?;
    let mut email_numbers = (0..).map(|index: usize| index * STRIDE * 2 % sample_size);
    let mut rows: Vec<ReportRow> = Vec::new();
    for round in 0..plan.rounds {
        eprintln!("  searching, round {}", round + 1);
        let mut latencies = Vec::new();
        for number in email_numbers.by_ref().take(plan.scaled(SEARCHES_PER_SAMPLE)) {
            let searches = build_searches(&mut client, number, records_per_day).await?;
            latencies.resize(searches.len(), Vec::new());
            for (index, search) in searches.iter().enumerate() {
                if index == rows.len() {
                    let label = format!("search in {total_records} records, {}: p95", search.name);
                    rows.push(ReportRow::lower_is_better(&label, "ms", 50.0, 50.0));
                }
                latencies[index].push(search.measure_latency(&mut client).await?);
            }
        }
        for (row, latencies) in rows.iter_mut().zip(&mut latencies) {
            row.rounds.push((percentile_ms(latencies, 95), 1.0));
        }
    }
    report.add(rows);
    node.stop().await?;
    postgres.stop().await
}

/// Even numbers are emails of the class `receipt`, and odd numbers are webhooks of the class `transactional`.
fn build_notification(webhook_url: &str, number: usize) -> Value {
    if !number.is_multiple_of(2) {
        return webhook_request("transactional", webhook_url, number);
    }
    let mut email = receipt_request("receipt", number);
    email["to"]["recipient"] = format!("user-{number}").into();
    email["reference"] = format!("order-{number}").into();
    email["group"] = format!("cart-{number}").into();
    email
}

struct Search {
    name: String,
    filters: Value,
    has_match: bool,
}

impl Search {
    fn new(filters: Value, has_match: bool) -> Self {
        let fields: Vec<&str> = filters.as_object().into_iter().flatten().map(|(field, _)| field.as_str()).collect();
        let fields = if fields.is_empty() { "no filter".to_owned() } else { fields.join(" and ") };
        Self { name: if has_match { fields } else { format!("{fields}, no match") }, filters, has_match }
    }

    /// Returns the latency of the first page. Fails if the presence of results contradicts `has_match`.
    async fn measure_latency(&self, client: &mut ApiClient) -> Result<Duration> {
        let started = Instant::now();
        let page = client.post(SEARCH_PATH, &self.filters).await?;
        let latency = started.elapsed();
        let result_count = page["data"].as_array().context("the response has no data")?.len();
        ensure!((result_count > 0) == self.has_match, "the search {} had {result_count} results", self.filters);
        Ok(latency)
    }
}

/// Returns a search for each kind of filter. The matching searches use the values of sample email `number`.
async fn build_searches(client: &mut ApiClient, number: usize, records_per_day: usize) -> Result<Vec<Search>> {
    // Read the values that Belfry assigns from another email, so that the email searched for is not yet cached.
    let page = client.post(SEARCH_PATH, &json!({"keys": [sample_key(number ^ 2, records_per_day)]})).await?;
    let other_email = page["data"].get(0).context("a sample record was not found by its key")?;
    let created_second =
        other_email["created_at"].as_str().and_then(|time| time.split('.').next()).context("no created_at")?;
    let matching = [
        json!({}),
        json!({"reference": format!("order-{number}")}),
        json!({"address": format!("customer{number}@example.com")}),
        json!({"recipient": format!("user-{number}")}),
        json!({"group": format!("cart-{number}")}),
        json!({"keys": [sample_key(number, records_per_day)]}),
        json!({"state": "accepted"}),
        json!({"class": "receipt"}),
        json!({"except_classes": ["receipt"]}),
        json!({"channel": "webhook"}),
        json!({"template": "receipt"}),
        json!({"template": "receipt", "template_version": other_email["template"]["version"]}),
        json!({"asked_by": other_email["asked_by"]}),
        json!({"accepted_from": format!("{created_second}.000Z"), "accepted_until": format!("{created_second}.999Z")}),
    ];
    let not_matching = [
        json!({"trace_id": format!("{:032x}", number + 1)}),
        json!({"provider_ref": format!("message-{number}")}),
        json!({"event_id": format!("event-{number}")}),
        json!({"workflow": "welcome"}),
        json!({"state": "failed"}),
        // The worst case: each filter matches half of the records, but no record matches both.
        json!({"class": "receipt", "channel": "webhook"}),
    ];
    let matching = matching.into_iter().map(|filters| Search::new(filters, true));
    Ok(matching.chain(not_matching.into_iter().map(|filters| Search::new(filters, false))).collect())
}
