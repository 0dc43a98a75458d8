//! The results table, printed incrementally while the drill runs. JSON mode prints a single document at the end
//! instead.

use std::time::Duration;

use belfry_cli::terminal::{Colour, Format, OutputStyle, print, wrap_text};
use belfry_drill::{DrillScenario, Guard, Hop, ScenarioReport};

use super::guards_without_effect;

const FAULT_WIDTH: usize = 49;
const GUARANTEE_WIDTH: usize = 18;
const GUARD_WIDTH: usize = 29;
/// Width of the widest row, allowing 60 characters for the last column.
pub const FULL_WIDTH: usize = FAULT_WIDTH + GUARANTEE_WIDTH + GUARD_WIDTH + 60;
/// Width of the combined fault and class column in the two-line layout.
const COMBINED_WIDTH: usize = 65;

const GUARANTEES_LEGEND: &str = "P1: acknowledged notifications are not lost. P2: one intent has one effect. P3: at-most-once messages are \
     never duplicated, and at-least-once messages are never lost. P4: a message is resent only after a recorded \
     unknown outcome, and with the same keys. P5: every delivery ends with a reason, and a received one is never \
     recorded as unsent.";

pub struct DrillTable {
    pub output: OutputStyle,
    pub seed: u64,
}

impl DrillTable {
    pub fn write(&self, text: &str) -> anyhow::Result<()> {
        if self.output.format == Format::Table {
            print(text)?;
        }
        Ok(())
    }

    /// Whether the terminal is so narrow that each row needs two lines.
    fn is_narrow(&self) -> bool {
        self.output.width.is_some_and(|width| width < FULL_WIDTH)
    }

    pub fn format_heading(&self, store_name: &str) -> String {
        let column_names = if self.is_narrow() {
            format!(
                "{:<COMBINED_WIDTH$}{:>5}{:>9}\n    GUARD: what breaks without it\n",
                "FAULT, GUARANTEE", "WITH", "WITHOUT"
            )
        } else {
            format!(
                "{:<FAULT_WIDTH$}{:<GUARANTEE_WIDTH$}{:<GUARD_WIDTH$}{:>4}{:>9}  {}\n",
                "FAULT", "GUARANTEE", "GUARD", "WITH", "WITHOUT", "RESULT"
            )
        };
        let title = format!("Copies of one message that one recipient receives, on {store_name}. Seed {}.", self.seed);
        format!("{title}\n\n{}", self.output.paint(Colour::Faint, &column_names))
    }

    pub fn format_hop(&self, hop: Hop) -> String {
        format!("{}\n", self.output.paint(Colour::Bold, hop.name()))
    }

    /// Formats the start of a row; the results are appended after the scenario has run.
    pub fn format_scenario(&self, scenario: &DrillScenario) -> String {
        let (fault_label, class_label) = (scenario.fault.name(), scenario.class.name());
        if self.is_narrow() {
            return format!("{:<COMBINED_WIDTH$}", format!("  {fault_label}, {class_label}"));
        }
        format!(
            "{:<FAULT_WIDTH$}{class_label:<GUARANTEE_WIDTH$}{:<GUARD_WIDTH$}",
            format!("  {fault_label}"),
            scenario.guard.name()
        )
    }

    pub fn format_result(&self, report: &ScenarioReport) -> String {
        let is_narrow = self.is_narrow();
        let with_guard_colour = if report.with.is_correct() { Colour::Green } else { Colour::Red };
        let with_guard_cell = format!("{:>1$}", report.with.received, if is_narrow { 5 } else { 4 });
        let with_guard_cell = self.output.paint(with_guard_colour, &with_guard_cell);
        let without_guard_colour = if report.without.is_correct() { Colour::Yellow } else { Colour::Red };
        let without_guard_cell = self.output.paint(without_guard_colour, &format!("{:>9}", report.without.received));
        let result_text = match (report.with.broken.as_slice(), report.without.broken.first()) {
            ([], Some(violation)) => violation.clone(),
            ([], None) if report.without.received == 1 => "no damage shown".to_owned(),
            ([], None) => "unexpected number of copies".to_owned(),
            (violations, _) => format!("with the guard on: {}", violations.join("; ")),
        };
        if is_narrow {
            let available_width = self.output.width.map(|width| width.saturating_sub(4).max(16));
            let second_line = wrap_text(&format!("{}: {result_text}", report.guard.name()), available_width, 4);
            return format!("{with_guard_cell}{without_guard_cell}\n    {second_line}\n");
        }
        format!("{with_guard_cell}{without_guard_cell}  {result_text}\n")
    }

    pub fn format_summary(&self, reports: &[ScenarioReport], elapsed: Duration) -> String {
        let verdict = match (
            reports.iter().all(ScenarioReport::guarantees_held),
            reports.iter().all(|report| report.with.is_correct()),
        ) {
            (true, true) => self.output.paint(
                Colour::Green,
                "With all guards on, every recipient got one copy and no guarantee was violated.",
            ),
            (true, false) => self.output.paint(Colour::Yellow, "With all guards on, no guarantee was violated."),
            (false, _) => self.output.paint(Colour::Red, "With all guards on, a guarantee was violated."),
        };
        let ineffective_guards: Vec<&str> = guards_without_effect(reports).map(Guard::name).collect();
        let ineffective_guards = match ineffective_guards.as_slice() {
            [] => String::new(),
            guards => format!("Disabling these guards caused no damage: {}.\n", guards.join(", ")),
        };
        format!(
            "\n{}\n\n{verdict}\n{ineffective_guards}{} runs in {:.1} s.\n",
            wrap_text(GUARANTEES_LEGEND, self.output.width, 0),
            reports.len() * 2,
            elapsed.as_secs_f64()
        )
    }
}
