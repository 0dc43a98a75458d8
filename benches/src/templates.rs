//! Benchmarks stored templates on the real server: their CPU cost against a folder template, and latency with many
//! stored templates compared with few.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::api_client::{ApiClient, accept_in_batches};
use crate::email_api_sink::{EmailApiSink, RESEND};
use crate::installation::Installation;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::requests::{due_in_a_month, receipt_request};
use crate::sampling::{per_item, percentile_ms, run_concurrently};

/// The name under which both servers have a copy of the built-in receipt.
pub(crate) const RECEIPT_COPY_NAME: &str = "shop_receipt";
const RECEIPT_FILES: [(&str, &str); 7] = [
    ("meta.toml", include_str!("../../templates/receipt/meta.toml")),
    ("subject.txt", include_str!("../../templates/receipt/subject.txt")),
    ("text.txt", include_str!("../../templates/receipt/text.txt")),
    ("html.html", include_str!("../../templates/receipt/html.html")),
    ("sms.txt", include_str!("../../templates/receipt/sms.txt")),
    ("push.json", include_str!("../../templates/receipt/push.json")),
    ("sample.json", include_str!("../../templates/receipt/sample.json")),
];
const EMAILS_PER_SAMPLE: usize = 4_000;
const FEW_TEMPLATES: usize = 10;
/// The maximum number of templates in one environment.
const MANY_TEMPLATES: usize = 10_000;
const REQUESTS_PER_SAMPLE: usize = 300;
const CONCURRENT_PUBLISHERS: usize = 4;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    report.add(measure_cpu(plan).await?);
    measure_latency(plan, report).await
}

pub(crate) async fn publish_receipt_copy(client: &mut ApiClient) -> Result<()> {
    publish(client, RECEIPT_COPY_NAME, json!(BTreeMap::from(RECEIPT_FILES))).await
}

async fn measure_cpu(plan: &BenchPlan) -> Result<[ReportRow; 2]> {
    eprintln!("templates: CPU time per email");
    let sink = EmailApiSink::start(RESEND, Duration::ZERO).await?;
    let files = RECEIPT_FILES.map(|(name, content)| (format!("templates/{RECEIPT_COPY_NAME}/{name}"), content));
    let folder_node = Installation::start(&plan.program, plan.store, &sink.config(), &files).await?;
    let stored_node = Installation::start(&plan.program, plan.store, &sink.config(), &[]).await?;
    let mut client = stored_node.connect().await?;
    publish_receipt_copy(&mut client).await?;
    let brand = json!({"name": "Acme", "color": "#0f766e", "logo_url": "https://acme.example/logo.png",
        "reply_to": "support@acme.example", "footer": "Acme Ltd, 1 Main Street, Springfield"});
    client.put("/v1/brands/acme", &brand).await?;

    // Returns the microseconds of CPU time that accepting and sending an email takes.
    let cpu_per_email = async |node: &Installation, brand: Option<&str>, key_prefix: &str, count| {
        let build_email = |number| {
            let mut request = receipt_request(RECEIPT_COPY_NAME, number);
            if let Some(brand) = brand {
                request["brand"] = brand.into();
            }
            request
        };
        let (cpu_before, expected_count) = (node.cpu_time()?, sink.answered_count() + count);
        accept_in_batches(node.address(), key_prefix, count, build_email).await?;
        sink.wait_for_count(expected_count).await?;
        anyhow::Ok(per_item((node.cpu_time()? - cpu_before).as_secs_f64() * 1e6, count))
    };
    let [mut row, mut branded_row] = ["stored template", "stored template and brand"].map(|subject| {
        let label = format!("CPU per email, {subject}, {}", plan.store.name());
        ReportRow::lower_is_better(&label, "µs", 1.25, 1.05).with_baseline("folder template")
    });
    let email_count = plan.scaled_steeply(EMAILS_PER_SAMPLE);
    cpu_per_email(&folder_node, None, "warm-up", email_count / 10).await?;
    cpu_per_email(&stored_node, Some("acme"), "warm-up", email_count / 10).await?;
    for round in 0..plan.rounds {
        let key_prefix = format!("round{round}");
        let folder_cpu = cpu_per_email(&folder_node, None, &key_prefix, email_count).await?;
        row.rounds.push((cpu_per_email(&stored_node, None, &key_prefix, email_count).await?, folder_cpu));
        let branded_cpu = cpu_per_email(&stored_node, Some("acme"), &format!("branded{round}"), email_count).await?;
        branded_row.rounds.push((branded_cpu, folder_cpu));
    }
    folder_node.stop().await?;
    stored_node.stop().await?;
    Ok([row, branded_row])
}

#[derive(Clone, Copy)]
enum Operation {
    Accept,
    Preview,
}

impl Operation {
    const fn name(self) -> &'static str {
        match self {
            Self::Accept => "accept",
            Self::Preview => "preview",
        }
    }

    /// Sends request `number` for a template, and returns its latency.
    async fn measure_request(self, client: &mut ApiClient, template_number: usize, number: usize) -> Result<Duration> {
        let (name, data) = (template_name(template_number), json!({"name": "Ada", "order": number}));
        let started = Instant::now();
        match self {
            Self::Accept => {
                let request = json!({"class": "receipt", "to": {"email": format!("customer{number}@example.com")},
                    "template": name, "data": data, "send_at": due_in_a_month()});
                client.post_with_key("/v1/notifications", &format!("order-{number}"), &request).await?
            }
            Self::Preview => client.post(&format!("/v1/templates/{name}/preview"), &json!({"data": data})).await?,
        };
        Ok(started.elapsed())
    }
}

async fn measure_latency(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let template_count = plan.scaled_steeply(MANY_TEMPLATES);
    let small_node = start_with_templates(plan, FEW_TEMPLATES).await?;
    let large_node = start_with_templates(plan, template_count).await?;
    let (mut small_node_client, mut large_node_client) = (small_node.connect().await?, large_node.connect().await?);
    let mut request_numbers = 0..;
    for operation in [Operation::Accept, Operation::Preview] {
        let label = format!("{} with {template_count} stored templates, {}", operation.name(), plan.store.name());
        let baseline = format!("{FEW_TEMPLATES} templates");
        let mut repeated_row =
            ReportRow::lower_is_better(&format!("{label}: p50"), "ms", 1.5, 1.2).with_baseline(&baseline);
        let mut first_use_row =
            ReportRow::informational(&format!("{label}, another each time: p50"), "ms").with_baseline(&baseline);
        for _ in 0..plan.rounds {
            let (mut baseline_latencies, mut repeated_latencies, mut first_use_latencies) =
                (Vec::new(), Vec::new(), Vec::new());
            for number in request_numbers.by_ref().take(plan.scaled(REQUESTS_PER_SAMPLE)) {
                baseline_latencies
                    .push(operation.measure_request(&mut small_node_client, number % FEW_TEMPLATES, 2 * number).await?);
                repeated_latencies
                    .push(operation.measure_request(&mut large_node_client, number % FEW_TEMPLATES, 2 * number).await?);
                first_use_latencies.push(
                    operation.measure_request(&mut large_node_client, number % template_count, 2 * number + 1).await?,
                );
            }
            let baseline_p50 = percentile_ms(&mut baseline_latencies, 50);
            repeated_row.rounds.push((percentile_ms(&mut repeated_latencies, 50), baseline_p50));
            first_use_row.rounds.push((percentile_ms(&mut first_use_latencies, 50), baseline_p50));
        }
        report.add([repeated_row, first_use_row]);
    }
    small_node.stop().await?;
    large_node.stop().await
}

/// Starts a server and publishes `count` small email templates, all different.
async fn start_with_templates(plan: &BenchPlan, count: usize) -> Result<Installation> {
    let node = Installation::start(&plan.program, plan.store, "", &[]).await?;
    let (address, started) = (node.address().to_owned(), Instant::now());
    let publish_template = move |number: usize| {
        let address = address.clone();
        async move {
            let files = json!({
                "meta.toml": "description = 'Shipping notice'\nchannels = ['email']\nlocale = 'en'\n",
                "subject.txt": "Order {{ order }} has shipped",
                "text.txt": format!("Hello {{{{ name }}}},\n\nOrder {{{{ order }}}} has left warehouse {number}.\n"),
                "sample.json": r#"{"name": "Ada", "order": 42}"#,
            });
            publish(&mut ApiClient::connect(&address).await?, &template_name(number), files).await?;
            if (number + 1).is_multiple_of(1_000) {
                eprintln!("templates: {} of {count} published after {:.0?}", number + 1, started.elapsed());
            }
            Ok(())
        }
    };
    run_concurrently((0..count).collect(), CONCURRENT_PUBLISHERS, publish_template).await?;
    Ok(node)
}

fn template_name(number: usize) -> String {
    format!("shipped_{number}")
}

pub(crate) async fn publish(client: &mut ApiClient, name: &str, files: Value) -> Result<()> {
    let path = format!("/v1/templates/{name}");
    let draft = client.put(&path, &json!({"files": files})).await?;
    let version = draft["version"].as_str().context("the response has no version")?;
    client.post(&format!("{path}/publish"), &json!({"version": version})).await?;
    Ok(())
}
