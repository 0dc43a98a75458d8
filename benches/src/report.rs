//! The benchmark report: each measurement, its baseline, and whether it meets its target and long-term goal.

use std::fs;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use serde::Serialize;
use serde_json::json;

use crate::plan::BenchPlan;

/// Whether higher or lower values are better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BetterDirection {
    Higher,
    Lower,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct ReportRow {
    /// The row's label.
    pub what: String,
    pub unit: &'static str,
    pub better: Option<BetterDirection>,
    /// Name of the baseline, or `None` for an absolute measurement.
    pub baseline: Option<String>,
    /// The limit that the median ratio to the baseline must meet.
    pub target: Option<f64>,
    /// The stricter, long-term limit.
    pub goal: Option<f64>,
    /// Per round: Belfry's value and the baseline's (1 for an absolute measurement).
    pub rounds: Vec<(f64, f64)>,
    pub note: Option<String>,
}

/// A row with its medians and verdict, computed after all rounds. `ours` is Belfry's median and `other` the baseline's.
#[derive(Serialize)]
struct EvaluatedRow<'a> {
    #[serde(flatten)]
    row: &'a ReportRow,
    ours: Option<f64>,
    other: Option<f64>,
    ratio: Option<f64>,
    verdict: &'static str,
}

impl ReportRow {
    /// Creates a row that has no target.
    pub(crate) fn informational(label: &str, unit: &'static str) -> Self {
        Self {
            what: label.to_owned(),
            unit,
            better: None,
            baseline: None,
            target: None,
            goal: None,
            rounds: Vec::new(),
            note: None,
        }
    }

    pub(crate) fn higher_is_better(label: &str, unit: &'static str, target: f64, goal: f64) -> Self {
        Self::informational(label, unit).at_least(target, goal)
    }

    pub(crate) fn lower_is_better(label: &str, unit: &'static str, target: f64, goal: f64) -> Self {
        Self::informational(label, unit).at_most(target, goal)
    }

    pub(crate) fn at_least(self, target: f64, goal: f64) -> Self {
        Self { better: Some(BetterDirection::Higher), target: Some(target), goal: Some(goal), ..self }
    }

    pub(crate) fn at_most(self, target: f64, goal: f64) -> Self {
        Self { better: Some(BetterDirection::Lower), target: Some(target), goal: Some(goal), ..self }
    }

    pub(crate) fn with_baseline(self, baseline: &str) -> Self {
        Self { baseline: Some(baseline.to_owned()), ..self }
    }

    pub(crate) fn with_note(self, note: impl Into<String>) -> Self {
        Self { note: Some(note.into()), ..self }
    }

    pub(crate) fn with_values(mut self, values: impl IntoIterator<Item = f64>) -> Self {
        self.rounds.extend(values.into_iter().map(|value| (value, 1.0)));
        self
    }

    /// Median of the rounds' ratios.
    fn ratio(&self) -> f64 {
        median(self.rounds.iter().map(|(measured, baseline)| measured / baseline).collect())
    }

    fn evaluate(&self) -> EvaluatedRow<'_> {
        let if_finite = |value: f64| value.is_finite().then_some(value);
        let belfry_value = median(self.rounds.iter().map(|(belfry_value, _)| *belfry_value).collect());
        let baseline_value = median(self.rounds.iter().map(|(_, baseline_value)| *baseline_value).collect());
        EvaluatedRow {
            row: self,
            ours: if_finite(belfry_value),
            other: self.baseline.is_some().then_some(baseline_value).and_then(if_finite),
            ratio: if_finite(self.ratio()).filter(|_| self.baseline.is_some()),
            verdict: self.verdict(),
        }
    }

    fn verdict(&self) -> &'static str {
        let meets_limit = |limit: f64| match self.better {
            Some(BetterDirection::Higher) => self.ratio() >= limit,
            Some(BetterDirection::Lower) | None => self.ratio() <= limit,
        };
        match (self.target, self.goal) {
            (Some(target), Some(goal)) => match (meets_limit(target), meets_limit(goal)) {
                (_, true) => "goal met",
                (true, false) => "met",
                (false, false) => "MISSED",
            },
            _ => "informational",
        }
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        odd_len if odd_len % 2 == 1 => values[odd_len / 2],
        even_len => f64::midpoint(values[even_len / 2 - 1], values[even_len / 2]),
    }
}

/// A description of the benchmark machine, which is needed to interpret the results.
#[derive(Debug, Default, Serialize)]
pub(crate) struct MachineInfo {
    day: String,
    cpu: String,
    cores: usize,
    memory_mib: u64,
    kernel: String,
}

impl MachineInfo {
    fn detect() -> Self {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let find_field = |text: &str, name: &str| {
            let line = text.lines().find(|line| line.starts_with(name));
            line.and_then(|line| line.split_once(':')).map(|(_, value)| value.trim().to_owned()).unwrap_or_default()
        };
        let total_memory = find_field(&read("/proc/meminfo"), "MemTotal");
        let kib: u64 = total_memory.split(' ').next().and_then(|kib| kib.parse().ok()).unwrap_or_default();
        Self {
            day: utc_midnight(0),
            cpu: find_field(&read("/proc/cpuinfo"), "model name"),
            cores: std::thread::available_parallelism().map_or(0, usize::from),
            memory_mib: kib / 1024,
            kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Report {
    rows: Vec<ReportRow>,
}

impl Report {
    /// Adds the rows and prints them immediately, so that an interrupted run still shows results.
    pub(crate) fn add(&mut self, rows: impl IntoIterator<Item = ReportRow>) {
        for row in rows {
            eprintln!("{}", format_row(&row));
            self.rows.push(row);
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(crate) fn print(&self) {
        println!(
            "\n{:<72} {:>10} {:>10} {:>8} {:>8} {:>8}  verdict",
            "benchmark", "belfry", "baseline", "ratio", "target", "goal"
        );
        for row in &self.rows {
            println!("{}", format_row(row));
        }
    }

    /// Writes the report to `target/bench/results.json`.
    pub(crate) fn write(&self, plan: &BenchPlan) -> Result<()> {
        let folder = crate::child::target_dir().join("bench");
        fs::create_dir_all(&folder)?;
        let path: PathBuf = folder.join("results.json");
        let rows: Vec<EvaluatedRow<'_>> = self.rows.iter().map(ReportRow::evaluate).collect();
        let document = json!({
            "machine": MachineInfo::detect(),
            "program": plan.program.path,
            "baseline": plan.baseline.as_ref().map(|baseline| &baseline.path),
            "benchmarks": plan.benchmarks(),
            "quick": plan.is_quick,
            "rows": rows,
        });
        fs::write(&path, serde_json::to_vec_pretty(&document)?)?;
        println!("\n{}", path.display());
        Ok(())
    }
}

fn format_row(row: &ReportRow) -> String {
    let evaluated_row = row.evaluate();
    let format_value =
        |value: Option<f64>, digits: usize| value.map_or_else(|| "–".to_owned(), |number| format!("{number:.digits$}"));
    let relation = if row.better == Some(BetterDirection::Higher) { '≥' } else { '≤' };
    let format_target =
        |value: Option<f64>| value.map_or_else(|| "–".to_owned(), |number| format!("{relation} {number}"));
    let name = row.baseline.as_ref().map_or_else(|| row.what.clone(), |baseline| format!("{} ÷ {baseline}", row.what));
    format!(
        "{name:<72} {:>10} {:>10} {:>8} {:>8} {:>8}  {}{}{}",
        format_value(evaluated_row.ours, 2),
        format_value(evaluated_row.other, 2),
        format_value(evaluated_row.ratio, 3),
        format_target(row.target),
        format_target(row.goal),
        evaluated_row.verdict,
        if row.unit.is_empty() { String::new() } else { format!(" ({})", row.unit) },
        row.note.as_ref().map_or_else(String::new, |note| format!(": {note}")),
    )
}

/// Returns midnight UTC `days_ahead` days from now, in RFC 3339 format.
pub(crate) fn utc_midnight(days_ahead: u64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let days = i64::try_from(now.as_secs() / 86_400 + days_ahead).unwrap_or(0);
    let (year, month, day) = civil_from_days(days);
    format!("{year:04}-{month:02}-{day:02}T00:00:00Z")
}

/// Converts days since 1970-01-01 to a date (Howard Hinnant, "chrono-compatible low-level date algorithms").
const fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let shifted = days + 719_468;
    let era = shifted.div_euclid(146_097);
    let day_of_era = shifted.rem_euclid(146_097);
    let year_of_era = (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted_month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * shifted_month + 2) / 5 + 1;
    let month = if shifted_month < 10 { shifted_month + 3 } else { shifted_month - 9 };
    let year = year_of_era + era * 400 + if month <= 2 { 1 } else { 0 };
    (year, month, day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdict_is_based_on_the_median_ratio() {
        let verdict_for = |new_row: fn(&str, &'static str, f64, f64) -> ReportRow, ratios: &[f64]| {
            let rounds = ratios.iter().map(|ratio| (*ratio * 10.0, 10.0)).collect();
            ReportRow { rounds, ..new_row("it", "s", 2.0, 1.5) }.verdict()
        };
        assert_eq!(verdict_for(ReportRow::lower_is_better, &[9.0, 1.4, 1.2]), "goal met");
        assert_eq!(verdict_for(ReportRow::lower_is_better, &[1.9, 1.8, 0.1]), "met");
        assert_eq!(verdict_for(ReportRow::lower_is_better, &[2.1]), "MISSED");
        assert_eq!(verdict_for(ReportRow::higher_is_better, &[1.4]), "MISSED");
        let higher_is_better_row =
            ReportRow { rounds: vec![(3.0, 1.0)], ..ReportRow::higher_is_better("it", "s", 2.0, 4.0) };
        assert_eq!(higher_is_better_row.verdict(), "met");
        assert_eq!(ReportRow::informational("it", "s").with_values([1.0]).verdict(), "informational");
        assert_eq!(
            ReportRow::lower_is_better("it", "s", 2.0, 1.5).verdict(),
            "MISSED",
            "a row without rounds must not meet its target"
        );
    }

    #[test]
    fn only_a_row_with_a_baseline_has_a_ratio() {
        let absolute = ReportRow::informational("it", "s").with_values([6.0]);
        assert_eq!(absolute.evaluate().ratio, None);
        let compared = ReportRow { rounds: vec![(6.0, 4.0)], ..absolute.with_baseline("other") };
        assert_eq!(compared.evaluate().ratio, Some(1.5));
    }

    #[test]
    fn day_numbers_convert_to_dates() {
        assert_eq!(
            [civil_from_days(0), civil_from_days(11_016), civil_from_days(20_787)],
            [(1970, 1, 1), (2000, 2, 29), (2026, 11, 30)]
        );
    }
}
