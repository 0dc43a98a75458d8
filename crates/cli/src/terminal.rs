//! Output formatting: colour and width limits on a terminal, plain text otherwise.

use std::io::{IsTerminal, Write, stderr, stdin, stdout};

use comfy_table::{Table, presets};
use serde::Serialize;
use unicode_width::UnicodeWidthStr as _;

use super::exit::{CommandError, Exit};

/// How results are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Human-readable tables.
    Table,
    /// Machine-readable JSON.
    Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Colour {
    Green,
    Yellow,
    Red,
    Faint,
    Bold,
}

/// Formatting options for standard output.
#[derive(Clone, Copy, Debug)]
pub struct OutputStyle {
    pub format: Format,
    pub colour: bool,
    /// Width in columns, if standard output is a terminal.
    pub width: Option<usize>,
}

impl OutputStyle {
    #[must_use]
    pub fn new(format: Format) -> Self {
        let is_terminal = stdout().is_terminal();
        let width = if is_terminal { terminal_width() } else { None };
        Self { format, colour: is_terminal && !is_no_color_set(), width }
    }

    #[must_use]
    pub fn paint(&self, colour: Colour, text: &str) -> String {
        if !self.colour {
            return text.to_owned();
        }
        let code = match colour {
            Colour::Green => "32",
            Colour::Yellow => "33",
            Colour::Red => "31",
            Colour::Faint => "2",
            Colour::Bold => "1",
        };
        format!("\u{1b}[{code}m{text}\u{1b}[0m")
    }

    /// Colours a state name: green for success, yellow for uncertain, red for undelivered.
    #[must_use]
    pub fn paint_state(&self, state: &str) -> String {
        match state {
            "accepted" | "delivered" => self.paint(Colour::Green, state),
            "unknown" | "parked" | "deferred" => self.paint(Colour::Yellow, state),
            "failed" | "bounced" | "expired" => self.paint(Colour::Red, state),
            _ => state.to_owned(),
        }
    }
}

/// Whether log lines on standard error may be coloured.
#[must_use]
pub fn should_colour_stderr() -> bool {
    stderr().is_terminal() && !is_no_color_set()
}

/// Whether `NO_COLOR` is set and not empty; see <https://no-color.org>.
#[expect(clippy::disallowed_methods, reason = "a terminal convention, not service configuration")]
fn is_no_color_set() -> bool {
    std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
}

fn terminal_width() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(stdout()).ok()?;
    (size.ws_col > 0).then_some(size.ws_col.into())
}

/// Formats rows under a heading, with each column as wide as its widest cell. On a terminal the last column is
/// truncated so that lines do not wrap.
#[must_use]
pub fn format_table(style: &OutputStyle, headers: &[&str], rows: &[Vec<String>]) -> String {
    layout_table(style, headers, rows, |cell, max_width, _| truncate(cell, max_width))
}

/// Like [`format_table`], but wraps the last column onto further lines. Use it for text that must not be cut off.
#[must_use]
pub fn format_wrapping_table(style: &OutputStyle, headers: &[&str], rows: &[Vec<String>]) -> String {
    layout_table(style, headers, rows, wrap_text)
}

/// Lays out a table. `format_last_cell` receives each cell of the last column, the available width (if limited) and the
/// column's offset.
fn layout_table(
    style: &OutputStyle,
    headers: &[&str],
    rows: &[Vec<String>],
    format_last_cell: impl Fn(&str, Option<usize>, usize) -> String,
) -> String {
    let last_index = headers.len() - 1;
    let headers: Vec<String> = headers.iter().map(|name| style.paint(Colour::Faint, name)).collect();
    let rows = || std::iter::once(&headers).chain(rows);
    // comfy-table would count colour codes as width, so give it plain text. Also give it only one line per row: the
    // last column, which may wrap, is appended afterwards.
    let mut grid = Table::new();
    grid.load_style(presets::NOTHING);
    for row in rows() {
        grid.add_row(row.iter().take(last_index).map(|cell| strip_colours(cell).replace('\n', " ")));
    }
    for column in grid.column_iter_mut() {
        column.set_padding((0, 2));
    }
    let mut lines = grid.lines();
    let mut text = String::new();
    for row in rows() {
        let line = lines.next().unwrap_or_default();
        text.push_str(&restore_colours(&line, row.iter().take(last_index)));
        if let Some(cell) = row.get(last_index) {
            let offset = line.width();
            text.push_str(&format_last_cell(
                cell,
                style.width.map(|width| width.saturating_sub(offset).max(16)),
                offset,
            ));
        }
        text.truncate(text.trim_end().len());
        text.push('\n');
    }
    text
}

/// Replaces the plain text of each cell in an aligned line with the cell's coloured text.
fn restore_colours<'a>(line: &str, cells: impl Iterator<Item = &'a String>) -> String {
    let (mut coloured_line, mut remaining_line) = (String::new(), line);
    for cell in cells {
        let Some((padding, after_cell)) = remaining_line.split_once(strip_colours(cell).as_str()) else { break };
        coloured_line.extend([padding, cell.as_str()]);
        remaining_line = after_cell;
    }
    coloured_line + remaining_line
}

/// Extracts the named fields of a JSON response as a table row. Control characters are replaced, so values cannot
/// control the terminal.
#[must_use]
pub fn json_cells(object: &serde_json::Value, field_names: &[&str]) -> Vec<String> {
    let format_cell = |value: &serde_json::Value| {
        value.as_str().map_or_else(|| value.to_string(), str::to_owned).replace(char::is_control, " ")
    };
    field_names.iter().map(|name| object.get(name).map_or("-".into(), format_cell)).collect()
}

/// Removes the codes that [`OutputStyle::paint`] adds.
fn strip_colours(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let leading_text = parts.next();
    leading_text.into_iter().chain(parts.filter_map(|part| Some(part.split_once('m')?.1))).collect()
}

/// Returns the number of terminal columns that the text occupies.
fn visible_width(text: &str) -> usize {
    strip_colours(text).width()
}

fn truncate(cell: &str, max_width: Option<usize>) -> String {
    match max_width {
        Some(max_width) if cell.width() > max_width && !cell.contains('\u{1b}') => {
            let prefixes = cell.char_indices().map(|(end, _)| &cell[..end]);
            format!("{}…", prefixes.take_while(|prefix| prefix.width() < max_width).last().unwrap_or_default())
        }
        _ => cell.to_owned(),
    }
}

/// Wraps text between words so that no line is wider than `max_width`; a longer word gets its own line. Lines after the
/// first are indented by `indent`.
#[must_use]
pub fn wrap_text(text: &str, max_width: Option<usize>, indent: usize) -> String {
    let max_width = max_width.unwrap_or(usize::MAX);
    let mut lines: Vec<String> = Vec::new();
    for paragraph in text.split('\n') {
        let mut line = String::new();
        for word in paragraph.split(' ') {
            if !line.is_empty() && visible_width(&line) + 1 + visible_width(word) > max_width {
                lines.push(std::mem::take(&mut line));
            } else if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(word);
        }
        lines.push(line);
    }
    lines.join(&format!("\n{}", " ".repeat(indent)))
}

/// Prints to standard output, returning an error instead of panicking if the pipe is closed.
///
/// # Errors
/// Standard output is closed.
pub fn print(text: &str) -> Result<(), CommandError> {
    let mut out = stdout().lock();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(|error| CommandError::new(Exit::Failed, format!("standard output: {error}")))
}

/// Asks a question on standard error, and returns whether the answer on standard input is yes.
pub fn ask_yes_no(question: &str) -> std::io::Result<bool> {
    eprint!("{question} [y/N] ");
    let mut line = String::new();
    stdin().read_line(&mut line)?;
    Ok(["y", "yes"].contains(&line.trim().to_lowercase().as_str()))
}

/// Prints one JSON document and a newline: pretty-printed on a terminal, on one line otherwise.
///
/// # Errors
/// Standard output is closed, or the value cannot be serialized.
pub fn print_json(value: &impl Serialize) -> Result<(), CommandError> {
    let text = serde_json::to_string(value).map_err(|error| CommandError::new(Exit::Failed, error.to_string()))?;
    print_json_text(&text)
}

/// Like [`print_json`], but takes JSON text, so that large numbers do not lose precision.
///
/// # Errors
/// Standard output is closed.
pub fn print_json_text(text: &str) -> Result<(), CommandError> {
    print(&format!("{}\n", reformat_json(text, stdout().is_terminal())))
}

/// Rewrites the whitespace between JSON tokens, either pretty-printed or compact.
fn reformat_json(text: &str, pretty: bool) -> String {
    let mut out = String::with_capacity(text.len());
    let mut depth: usize = 0;
    let mut chars = text.chars().filter(|ch| !ch.is_control()).peekable();
    let push_newline = |out: &mut String, depth: usize| {
        if pretty {
            out.push('\n');
            out.extend(std::iter::repeat_n("  ", depth));
        }
    };
    while let Some(ch) = chars.next() {
        match ch {
            '"' => {
                out.push('"');
                while let Some(string_char) = chars.next() {
                    out.push(string_char);
                    match string_char {
                        '"' => break,
                        '\\' => out.extend(chars.next()),
                        _ => {}
                    }
                }
            }
            '{' | '[' => {
                out.push(ch);
                depth += 1;
                while chars.next_if_eq(&' ').is_some() {}
                if !matches!(chars.peek(), Some('}' | ']')) {
                    push_newline(&mut out, depth);
                }
            }
            '}' | ']' => {
                depth = depth.saturating_sub(1);
                if !out.ends_with(['{', '[']) {
                    push_newline(&mut out, depth);
                }
                out.push(ch);
            }
            ',' => {
                out.push(',');
                push_newline(&mut out, depth);
            }
            ':' if pretty => out.push_str(": "),
            ' ' => {}
            other => out.push(other),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: OutputStyle = OutputStyle { format: Format::Table, colour: false, width: None };

    #[test]
    fn columns_align_and_the_last_is_truncated_to_terminal_width() {
        let rows = vec![vec!["a".into(), "short".into()], vec!["long one".into(), "x".repeat(40)]];
        assert_eq!(
            format_table(&PLAIN, &["ID", "WHY"], &rows),
            format!("ID        WHY\na         short\nlong one  {}\n", "x".repeat(40))
        );
        let narrow_style = OutputStyle { width: Some(30), ..PLAIN };
        let text = format_table(&narrow_style, &["ID", "WHY"], &rows);
        assert!(text.lines().all(|line| line.chars().count() <= 30) && text.contains('…'), "{text}");
    }

    #[test]
    fn wrapped_lines_align_with_their_column() {
        let rows = vec![vec!["ok".into(), "one two three\nfour".into()]];
        let narrow_style = OutputStyle { width: Some(22), ..PLAIN };
        let text = format_wrapping_table(&narrow_style, &["VERDICT", "WHAT"], &rows);
        assert_eq!(text, "VERDICT  WHAT\nok       one two three\n         four\n");
        let narrower_table = format_wrapping_table(&OutputStyle { width: Some(18), ..PLAIN }, &["A", "WHAT"], &rows);
        assert_eq!(narrower_table, "A   WHAT\nok  one two three\n    four\n");
        let long_rows = vec![vec!["ok".into(), "a sentence of quite some length".into()]];
        let text = format_wrapping_table(&OutputStyle { width: Some(20), ..PLAIN }, &["A", "WHAT"], &long_rows);
        assert_eq!(text, "A   WHAT\nok  a sentence of\n    quite some\n    length\n");
        assert_eq!(
            format_wrapping_table(&PLAIN, &["A", "WHAT"], &long_rows).lines().count(),
            2,
            "lines must not wrap without a terminal width"
        );
    }

    #[test]
    fn cjk_text_and_emoji_take_two_columns() {
        let rows = ["日本語", "🔔", "abc"].map(|name| vec![name.to_owned(), "x".to_owned()]);
        assert_eq!(format_table(&PLAIN, &["NAME", "N"], &rows), "NAME    N\n日本語  x\n🔔      x\nabc     x\n");
        assert_eq!(truncate("日本語です", Some(6)), "日本…");
        assert_eq!(wrap_text("日本語 です", Some(8), 0), "日本語\nです");
    }

    #[test]
    fn single_columns_and_short_rows_are_not_padded() {
        assert_eq!(format_table(&PLAIN, &["ID"], &[vec!["a".into()]]), "ID\na\n");
        let rows = [vec!["a".into()], vec![String::new(), "b".into(), "c".into()]];
        assert_eq!(format_table(&PLAIN, &["X", "Y", "Z"], &rows), "X  Y  Z\na\n   b  c\n");
    }

    #[test]
    fn reformatting_json_preserves_numbers() {
        let text = "{\"a\": [1e400, {}, [ ], \"x, {\\\"y: z\"],\n \"b\":18446744073709551616}";
        assert_eq!(reformat_json(text, false), "{\"a\":[1e400,{},[],\"x, {\\\"y: z\"],\"b\":18446744073709551616}");
        assert_eq!(
            reformat_json(text, true),
            "{\n  \"a\": [\n    1e400,\n    {},\n    [],\n    \"x, {\\\"y: z\"\n  ],\n  \"b\": 18446744073709551616\n}"
        );
    }

    #[test]
    fn colour_does_not_widen_a_column() {
        let coloured_style = OutputStyle { colour: true, ..PLAIN };
        let rows = vec![vec![coloured_style.paint_state("accepted"), "x".into()], vec!["queued".into(), "y".into()]];
        let text = format_table(&coloured_style, &["STATE", "N"], &rows);
        assert!(text.contains("\u{1b}[32maccepted\u{1b}[0m  x") && text.contains("queued    y"), "{text}");
        assert_eq!(PLAIN.paint_state("failed"), "failed");
    }
}
