//! Progress of a long-running command on standard error: a bar on a terminal, otherwise an occasional line.

use std::io::{IsTerminal, Write as _, stderr};

/// Without a terminal, one line is printed per this many items.
const ITEMS_PER_LINE: usize = 1_000;
const BAR_WIDTH: usize = 30;

pub struct Progress {
    /// Plural name of the items being counted.
    unit: &'static str,
    /// Total number of items, if known.
    total: Option<usize>,
    /// The percentage last drawn on the terminal, or the item count if the total is unknown.
    last_drawn_position: Option<usize>,
    lines_printed: usize,
    is_terminal: bool,
}

impl Progress {
    #[must_use]
    pub fn new(unit: &'static str, total: Option<usize>) -> Self {
        Self { unit, total, last_drawn_position: None, lines_printed: 0, is_terminal: stderr().is_terminal() }
    }

    /// Reports that `done_count` items are complete. `resume_hint` says how to continue if the command is killed here;
    /// it is appended to the printed line, so that it stays in the output.
    pub fn update(&mut self, done_count: usize, resume_hint: Option<&str>) {
        if !self.is_terminal {
            if done_count / ITEMS_PER_LINE > self.lines_printed && self.total.is_none_or(|total| done_count < total) {
                self.lines_printed = done_count / ITEMS_PER_LINE;
                eprintln!("{}{}", format_count(done_count, self.total, self.unit), resume_hint.unwrap_or_default());
            }
            return;
        }
        let position = self.total.map_or(done_count, |total| done_count * 100 / total.max(1));
        if self.last_drawn_position != Some(position) {
            self.last_drawn_position = Some(position);
            redraw_line(&self.total.map_or_else(
                || format_count(done_count, None, self.unit),
                |total| format_bar(done_count, total, self.unit),
            ));
        }
    }

    /// Erases the progress bar.
    pub fn finish(&mut self) {
        if self.last_drawn_position.take().is_some() {
            redraw_line("");
        }
    }
}

fn redraw_line(text: &str) {
    // Ignore errors: a user who closed standard error wants no output.
    drop(write!(stderr(), "\r\u{1b}[2K{text}"));
}

fn format_count(done_count: usize, total: Option<usize>, unit: &str) -> String {
    let total_suffix = total.map(|total| format!(" of {total}")).unwrap_or_default();
    format!("{done_count}{total_suffix} {unit}")
}

fn format_bar(done_count: usize, total: usize, unit: &str) -> String {
    let filled_width = (BAR_WIDTH * done_count).checked_div(total).unwrap_or(BAR_WIDTH).min(BAR_WIDTH);
    format!(
        "[{}{}] {}",
        "#".repeat(filled_width),
        "·".repeat(BAR_WIDTH - filled_width),
        format_count(done_count, Some(total), unit)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bar_has_a_constant_width() {
        assert_eq!(format_bar(0, 3, "rows"), format!("[{}] 0 of 3 rows", "·".repeat(30)));
        assert_eq!(format_bar(1, 3, "rows"), format!("[{}{}] 1 of 3 rows", "#".repeat(10), "·".repeat(20)));
        assert_eq!(format_bar(3, 3, "rows"), format!("[{}] 3 of 3 rows", "#".repeat(30)));
        // More items arrived after the total was counted.
        assert_eq!(format_bar(4, 3, "rows"), format!("[{}] 4 of 3 rows", "#".repeat(30)));
        assert_eq!(format_count(7, None, "rows"), "7 rows");
    }
}
