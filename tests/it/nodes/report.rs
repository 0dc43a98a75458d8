//! Turns each scenario's actions and results into a row of `docs/guarantees.md`. Rows hold nothing that varies between
//! runs: the numbers of duplicates and unknown outcomes are only printed.

use std::collections::BTreeMap;

use belfry_test_support::guarantees;
use belfry_test_support::size::is_full_size;

use super::scenarios::TITLES;

const PAGE_HEADER: &str = include_str!("guarantees_head.md");
const PAGE_FOOTER: &str = include_str!("guarantees_tail.md");

/// The actions and results of one scenario.
pub struct ReportRow {
    pub actions: String,
    /// Intents that were retried until acknowledged.
    pub intent_count: usize,
    /// Intents that were submitted once, without retries.
    pub submitted_once_count: usize,
    /// The table cell that says how many acknowledged intents were lost.
    pub lost_summary: String,
    pub at_most_once_duplicate_count: usize,
    pub unexplained_duplicate_count: usize,
    pub unfinished_count: usize,
}

impl ReportRow {
    fn to_markdown(&self, title: &str) -> String {
        let Self {
            actions,
            intent_count: intents,
            submitted_once_count: submitted_once,
            lost_summary: lost,
            at_most_once_duplicate_count: at_most_once_duplicates,
            unexplained_duplicate_count: unexplained,
            unfinished_count: unfinished,
        } = self;
        let intents =
            if *submitted_once == 0 { intents.to_string() } else { format!("{intents}, {submitted_once} once") };
        format!(
            "| {title} | {actions} | {intents} | {lost} | {at_most_once_duplicates} | {unexplained} | {unfinished} |"
        )
    }
}

/// Returns a page's table rows, keyed by title.
fn parse_rows(page: &str) -> BTreeMap<&str, &str> {
    let title_len =
        |line: &str| line.strip_prefix("| ").and_then(|line| line.split_once(" |")).map_or(0, |cells| cells.0.len());
    page.lines()
        .skip_while(|line| !line.starts_with("|---"))
        .skip(1)
        .map_while(|line| (line.starts_with('|')).then(|| (&line[2..2 + title_len(line)], line)))
        .collect()
}

/// Renders the half of the document that the real-process tests produce. Scenarios without a row are omitted.
fn render_page(rows: &BTreeMap<&str, &str>) -> String {
    let lines = TITLES.iter().filter_map(|title| rows.get(title)).map(|line| format!("{line}\n"));
    [guarantees::SECOND_HALF_HEADING.to_owned(), PAGE_HEADER.to_owned(), lines.collect(), PAGE_FOOTER.to_owned()]
        .concat()
}

/// Compares a scenario's result with the document. The result is `None` if the scenario ran with another seed.
pub fn compare_with_docs(title: &str, result: Option<ReportRow>) {
    let Some(row) = result else { return println!("{title}: not compared with the document") };
    let line = row.to_markdown(title);
    println!("{line}");
    let documented_page = guarantees::second_half(|second_half| {
        let mut rows = parse_rows(second_half);
        rows.insert(title, &line);
        render_page(&rows)
    });
    let documented_line = parse_rows(&documented_page).get(title).copied().unwrap_or("no row").to_owned();
    if is_full_size() {
        assert_eq!(
            documented_line, line,
            "docs/guarantees.md does not match this run (set INSTA_UPDATE=always to update it)"
        );
    }
    assert!(matches_apart_from_size(&line, &documented_line), "docs/guarantees.md says: {documented_line}");
}

/// Whether a row has the documented results, and every kind of fault that the documented row has.
fn matches_apart_from_size(line: &str, documented_line: &str) -> bool {
    let cells: Vec<&str> = line.split(" | ").collect();
    let documented_cells: Vec<&str> = documented_line.split(" | ").collect();
    let has_fault = |fault: &str| cells[1].contains(fault.split_once(" × ").map_or(fault, |(_, kind)| kind));
    cells.get(3..) == documented_cells.get(3..) && documented_cells[1].split("; ").all(has_fault)
}

#[test]
fn smoke_a_smaller_run_must_have_the_same_faults_and_results() {
    let documented_line = "| title | 9 × kill; 2 × flush | 900 | 0 | 0 |";
    assert!(matches_apart_from_size("| title | 2 × kill; flush | 90 | 0 | 0 |", documented_line));
    assert!(!matches_apart_from_size("| title | 2 × kill | 90 | 0 | 0 |", documented_line));
    assert!(!matches_apart_from_size("| title | 2 × kill; flush | 90 | 1 | 0 |", documented_line));
}

#[test]
fn smoke_the_document_has_exactly_one_row_per_scenario() {
    let documented_page = guarantees::second_half(|half| render_page(&parse_rows(half)));
    let documented_rows = parse_rows(&documented_page);
    assert_eq!(documented_page, render_page(&documented_rows), "rows are out of order, or a row has no scenario");
    // While the document is being updated, some rows may not have been written yet.
    let missing_titles: Vec<_> = TITLES.iter().filter(|title| !documented_rows.contains_key(*title)).collect();
    assert!(guarantees::is_updating() || missing_titles.is_empty(), "missing rows: {missing_titles:?}");
}

#[test]
fn smoke_titles_are_unique() {
    let unique_titles: std::collections::BTreeSet<_> = TITLES.iter().collect();
    assert_eq!(unique_titles.len(), TITLES.len());
}
