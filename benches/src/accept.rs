//! Measures durable accepts over HTTP. The notifications are due much later, so nothing is sent.

use anyhow::Result;

use crate::api_client::accept_in_batches;
use crate::http_load::{CONNECTIONS, HttpLoad, build_post_request};
use crate::installation::Installation;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::requests::{email_request, scheduled};

const SINGLE_REQUEST_COUNT: usize = 20_000;
const BATCHED_NOTIFICATION_COUNT: usize = 40_000;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let node = Installation::start(&plan.program, plan.store, "", &[]).await?;
    let new_row = |label: &str, unit| ReportRow::informational(&format!("{label}, {}", plan.store.name()), unit);
    let mut single_row = new_row("accept, one per request", "accepts/s");
    let mut p99_row = new_row("accept, one per request: p99", "ms");
    let mut batched_row = new_row("accept, 100 per request", "accepts/s");
    let build_email = |number: usize| scheduled(email_request(number));
    for round in 0..plan.rounds {
        let build_request = |number: usize| {
            build_post_request(
                "/v1/notifications",
                &format!("single{round}/{number}"),
                &build_email(number).to_string(),
            )
        };
        let load = HttpLoad {
            addresses: vec![node.address().to_owned()],
            connections: CONNECTIONS,
            requests: (0..plan.scaled(SINGLE_REQUEST_COUNT)).map(build_request).collect(),
            expected_status: "202",
        };
        let result = load.run().await?;
        single_row.rounds.push((result.rate, 1.0));
        p99_row.rounds.push((result.p99_ms, 1.0));
        let key_prefix = format!("batch{round}");
        let rate = accept_in_batches(node.address(), &key_prefix, plan.scaled(BATCHED_NOTIFICATION_COUNT), build_email)
            .await?;
        batched_row.rounds.push((rate, 1.0));
    }
    report.add([single_row, p99_row, batched_row]);
    node.stop().await
}
