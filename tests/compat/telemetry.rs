//! The metrics and log events that the scenario produces, with their label and field names.

use crate::api::Api;
use crate::fixture::{Names, recorded_names};
use crate::installation::Installation;
use crate::wait::wait_for;

pub const METRICS: &str = "metrics.txt";
pub const LOG_FIELDS: &str = "log-fields.txt";

/// Returns names such as `belfry_attempts counter`, `belfry_attempts_total` and `belfry_attempts_total{provider}`.
pub fn collect_metric_names(api: &Api) -> Names {
    let exposition = api.metrics();
    let mut names: Names = exposition.lines().filter_map(|line| line.strip_prefix("# TYPE ")).map(Into::into).collect();
    for line in exposition.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = line.split_once(['{', ' ']).unwrap();
        let labels = rest.split("\",").filter_map(|pair| Some(pair.split_once("=\"")?.0));
        names.extend(labels.map(|label| format!("{name}{{{label}}}")).chain([name.to_owned()]));
    }
    names
}

/// Returns each logged event name paired with each of its field names, such as `attempted outcome`.
pub fn log_fields(installation: &Installation) -> Names {
    let mut names = Names::new();
    for line in installation.log() {
        let Some(event) = line["fact"].as_str() else { continue };
        names.extend(line.as_object().unwrap().keys().map(|field| format!("{event} {field}")));
    }
    names
}

pub fn wait_for_recorded_metrics(api: &Api) {
    let mut recorded_metrics = recorded_names(METRICS);
    // The type became a gauge, because readers of the classic text format reject `info`. The series is the same.
    assert!(recorded_metrics.remove("belfry_build info"));
    recorded_metrics.insert("belfry_build_info gauge".into());
    // Some gauges appear only after a periodic refresh.
    wait_for("the entries of metrics.txt", || {
        let current_metrics = collect_metric_names(api);
        let missing_metrics: Vec<&String> = recorded_metrics.difference(&current_metrics).collect();
        if missing_metrics.is_empty() { Ok(()) } else { Err(format!("these have disappeared: {missing_metrics:#?}")) }
    });
}
