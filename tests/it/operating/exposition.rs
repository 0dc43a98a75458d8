//! Checks `/metrics` with `promtool check metrics`, which reads the classic text format.

use std::io::{Seek, Write};
use std::process::Command;
use std::sync::Arc;

use belfry_core::observe::TelemetrySink;
use belfry_core::system::SystemClock;
use belfry_telemetry::{LabelNames, Recorder};
use tokio::runtime::Runtime;

use super::dashboards::sample_events;
use super::email_request;
use crate::server::LiveServer;

/// The name is released, so it keeps its unit.
const RELEASED_UNIT: &str =
    "belfry_store_clock_skew_milliseconds use base unit \"seconds\" instead of \"milliseconds\"";

fn promtool_findings(exposition: &str) -> Vec<String> {
    let mut input = tempfile::tempfile().unwrap();
    input.write_all(exposition.as_bytes()).unwrap();
    input.rewind().unwrap();
    let output = Command::new("promtool").args(["check", "metrics"]).stdin(input).output();
    let output = output.expect("scripts/prepare installs promtool");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap().lines().map(str::to_owned).collect()
}

fn assert_passes_promtool(exposition: &str) {
    // OpenMetrics names a counter's family without `_total`, and those names are released. promtool looks for the help
    // under the sample's name, so it misses it.
    let counters: Vec<&str> =
        exposition.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
    let mut findings = promtool_findings(exposition);
    findings.retain(|finding| !finding.strip_suffix("_total no help text").is_some_and(|it| counters.contains(&it)));
    assert_eq!(findings, [RELEASED_UNIT]);

    // With the classic format's family names, promtool lints the counters too, including their help.
    let classic = counters.iter().fold(exposition.to_owned(), |text, name| {
        text.replace(&format!("# HELP {name} "), &format!("# HELP {name}_total "))
            .replace(&format!("# TYPE {name} "), &format!("# TYPE {name}_total "))
    });
    assert_eq!(promtool_findings(&classic), [RELEASED_UNIT]);
}

#[test]
fn promtool_accepts_the_metrics_of_a_server() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    server.wait_until_terminal(&server.send("1", &email_request("receipt", "ada@example.com")));
    let exposition = server.metrics();
    assert!(exposition.contains(&format!("\nbelfry_build_info{{version=\"{}\"}} 1\n", env!("CARGO_PKG_VERSION"))));
    assert_passes_promtool(&exposition);
}

#[test]
fn promtool_accepts_the_metrics_of_rare_events() {
    let recorder = Recorder::new(LabelNames::new(["main"], ["main"]), Arc::new(SystemClock));
    sample_events().iter().for_each(|event| recorder.record(event));
    assert_passes_promtool(&recorder.render_metrics());
}
