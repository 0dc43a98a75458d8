//! Draws a schedule's next runs on a timeline.

use jiff::{Timestamp, civil::DateTime};

use super::format_time_until;
use crate::terminal::{Colour, OutputStyle};

const MIN_WIDTH: usize = 32;
const MAX_WIDTH: usize = 72;
/// Label at the start of the timeline.
const NOW_LABEL: &str = "now ";

/// Draws a line from now to the last of `runs` (which must not be empty) with a mark for each run, then lists each
/// run's local time and the time until it is due. Each run is a (due time, local time as text) pair.
pub(super) fn format_timeline(output: &OutputStyle, runs: &[(Timestamp, String)], now: Timestamp) -> String {
    let line_width = output.width.unwrap_or(MAX_WIDTH).clamp(MIN_WIDTH, MAX_WIDTH) - NOW_LABEL.len();
    let mut axis: Vec<char> = vec!['─'; line_width];
    let mut number_row: Vec<char> = vec![' '; line_width];
    for (run_number, position) in ('1'..='9').zip(mark_positions(runs, now, line_width)) {
        axis[position] = '●';
        number_row[position] = run_number;
    }
    let axis: String = axis.into_iter().collect();
    let number_row: String = number_row.into_iter().collect();
    let indent = " ".repeat(NOW_LABEL.len());
    let mut text = format!("{}{axis}\n{indent}{}\n", output.paint(Colour::Faint, NOW_LABEL), number_row.trim_end());
    for (run_number, (run_at, local_time)) in (1..).zip(runs) {
        text.push_str(&format!(
            "{run_number}  {}  {}\n",
            format_with_weekday(local_time),
            format_time_until(now, *run_at)
        ));
    }
    text
}

/// Returns each run's position on the line: proportional to its distance from now, and always after the previous run's.
fn mark_positions(runs: &[(Timestamp, String)], now: Timestamp, line_width: usize) -> Vec<usize> {
    let millis_until = |at: Timestamp| u128::try_from(at.duration_since(now).as_millis()).unwrap_or(0);
    let span_ms = runs.last().map_or(1, |(at, _)| millis_until(*at)).max(1);
    let mut positions: Vec<usize> = Vec::with_capacity(runs.len());
    for (index, (at, _)) in runs.iter().enumerate() {
        let proportional_position =
            usize::try_from(millis_until(*at) * (line_width as u128 - 1) / span_ms).unwrap_or(line_width - 1);
        let min_position = positions.last().map_or(0, |previous_position| previous_position + 1);
        let max_position = line_width - (runs.len() - index);
        positions.push(proportional_position.clamp(min_position, max_position));
    }
    positions
}

/// Formats a local time with its weekday: `Sat 2026-03-07 02:30:00`.
fn format_with_weekday(local_time: &str) -> String {
    match local_time.parse::<DateTime>() {
        Ok(time) => time.strftime("%a %Y-%m-%d %H:%M:%S").to_string(),
        Err(_) => local_time.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use jiff::ToSpan as _;

    use super::*;
    use crate::terminal::Format;

    fn runs_after_hours(now: Timestamp, hours: &[i64]) -> Vec<(Timestamp, String)> {
        hours.iter().map(|hours| (now + hours.hours(), String::new())).collect()
    }

    #[test]
    fn marks_are_proportional_to_time_and_never_overlap() {
        let now: Timestamp = "2026-03-06T00:00:00Z".parse().unwrap();
        assert_eq!(mark_positions(&runs_after_hours(now, &[1, 5, 10]), now, 11), [1, 5, 10]);
        assert_eq!(mark_positions(&runs_after_hours(now, &[1, 2, 1_000]), now, 11), [0, 1, 10]);
        assert_eq!(mark_positions(&runs_after_hours(now, &[998, 999, 1_000]), now, 11), [8, 9, 10]);
        // All runs are already due.
        assert_eq!(mark_positions(&runs_after_hours(now, &[-2, -1, 0]), now, 11), [0, 1, 2]);
        assert_eq!(mark_positions(&runs_after_hours(now, &[7]), now, 11), [10]);
    }

    #[test]
    fn timeline_fits_the_terminal_width() {
        let now: Timestamp = "2026-03-06T00:00:00Z".parse().unwrap();
        for (width, expected) in [(Some(5), MIN_WIDTH), (Some(50), 50), (Some(500), MAX_WIDTH), (None, MAX_WIDTH)] {
            let output = OutputStyle { format: Format::Table, colour: false, width };
            let text = format_timeline(&output, &runs_after_hours(now, &[1, 2]), now);
            let line = text.lines().next().unwrap();
            assert_eq!(line.chars().count(), expected, "{text}");
            assert!(line.starts_with("now ─") && line.ends_with('●'), "{text}");
        }
    }
}
