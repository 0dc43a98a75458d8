//! All log event names, metric names and label names, found as string literals in the sources.
//!
//! This check is weaker than the `telemetry` module's, but also covers names that only a failure or a broker emits.

use std::fs;

use crate::fixture::{Names, recorded_names};
use crate::program::{files_below, source_root};

pub const LOG_EVENTS: &str = "log-events.txt";
pub const METRICS: &str = "metric-literals.txt";

/// The text of each Rust file of the product, without tests and comments.
fn read_product_sources() -> Vec<String> {
    let files = ["src", "crates"].into_iter().flat_map(|directory| files_below(&source_root().join(directory)));
    let product_files = files.filter(|file| {
        let path = file.strip_prefix(source_root()).unwrap().to_string_lossy();
        path.ends_with(".rs") && !path.ends_with("tests.rs") && !path.contains("/tests/")
    });
    product_files.map(|file| strip_tests_and_comments(&fs::read_to_string(file).unwrap())).collect()
}

fn strip_tests_and_comments(text: &str) -> String {
    let lines = text.lines().take_while(|line| *line != "mod tests {");
    lines.filter(|line| !line.trim().starts_with("//")).collect()
}

/// The first string literal after each occurrence of `marker`, if it is an identifier.
fn literals_after(source: &str, marker: &str) -> Vec<String> {
    let literals = source.match_indices(marker).filter_map(|(offset, _)| source[offset..].split('"').nth(1));
    let is_name = |text: &&str| text.len() > 1 && text.chars().all(|ch| ch.is_ascii_lowercase() || ch == '_');
    literals.filter(is_name).map(str::to_owned).collect()
}

/// The literals after `markers` in the files that contain `file_marker`.
fn find_literals(file_marker: &str, markers: &[&str]) -> Names {
    let sources = read_product_sources();
    let matching_sources = sources.iter().filter(|source| source.contains(file_marker));
    matching_sources.flat_map(|source| markers.iter().flat_map(|marker| literals_after(source, marker))).collect()
}

pub fn log_events() -> Names {
    find_literals("target:", &["fact = \"", "step_line!("])
}

pub fn metric_names_and_labels() -> Names {
    let mut names = find_literals("prometheus_client", &["registry.register", "  plain ", "  timed "]);
    names.extend(find_literals("get_or_create(", &["[(\"", ", (\"", "= (\"", "((\""]));
    names
}

/// Fails unless each name in the `snapshot` file is a literal in a source file that contains one of `file_markers`.
fn assert_literals_remain(snapshot: &str, file_markers: &[&str]) {
    let mut sources = read_product_sources();
    sources.retain(|source| file_markers.iter().any(|marker| source.contains(marker)));
    let mut missing_names = recorded_names(snapshot);
    // The library added `_info` to this literal. The gauge that replaced it is registered with its whole name.
    if snapshot == METRICS && missing_names.remove("build") {
        missing_names.insert("build_info".into());
    }
    missing_names.retain(|name| !sources.iter().any(|source| source.contains(&format!("\"{name}\""))));
    assert!(missing_names.is_empty(), "entries of {snapshot} have disappeared: {missing_names:#?}");
}

#[test]
fn log_event_names_remain() {
    assert_literals_remain(LOG_EVENTS, &["fact = "]);
}

#[test]
fn metric_and_label_names_remain() {
    assert_literals_remain(METRICS, &["prometheus_client", "get_or_create("]);
}
