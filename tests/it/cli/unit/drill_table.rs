//! The table that `belfry drill` prints.

use std::time::Duration;

use belfry::cli::drill::table::{DrillTable, FULL_WIDTH};
use belfry_cli::terminal::{Format, OutputStyle};
use belfry_drill::{DrillScenario, RunOutcome, SCENARIOS, ScenarioReport};

fn test_table(width: Option<usize>) -> DrillTable {
    DrillTable { output: OutputStyle { format: Format::Table, colour: false, width }, seed: 7 }
}

fn run_outcome(received_count: usize, violations: &[&str]) -> RunOutcome {
    let violations = violations.iter().map(|violation| (*violation).to_owned()).collect();
    RunOutcome {
        received: received_count,
        calls: received_count,
        recognised: 0,
        states: Vec::new(),
        broken: violations,
    }
}

fn render(table: &DrillTable) -> String {
    let mut text = table.format_heading("redis");
    for scenario in &SCENARIOS {
        text.push_str(&table.format_hop(scenario.hop));
        text.push_str(&table.format_scenario(scenario));
        let without_guard = run_outcome(2, &["P4: resent without a recorded unknown outcome"]);
        let DrillScenario { hop, fault, class, guard, .. } = *scenario;
        text.push_str(&table.format_result(&ScenarioReport {
            hop,
            fault,
            class,
            guard,
            with: run_outcome(1, &[]),
            without: without_guard,
        }));
    }
    text + &table.format_summary(&[], Duration::from_secs(1))
}

#[test]
fn on_a_narrow_terminal_no_line_is_too_wide() {
    let text = render(&test_table(Some(80)));
    for line in text.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
    assert!(text.contains("    fencing token: P4: resent without"), "{text}");
    assert!(text.contains("P1: acknowledged notifications"), "{text}");
    let wide_text = render(&test_table(None));
    assert!(wide_text.lines().any(|line| line.contains("fencing token") && line.contains("P4: resent")), "{wide_text}");
    assert!(render(&test_table(Some(FULL_WIDTH))).lines().all(|line| line.chars().count() <= FULL_WIDTH));
}
