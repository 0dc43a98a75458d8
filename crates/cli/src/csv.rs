//! Writes CSV (RFC 4180).

/// Formats one row. A cell that a spreadsheet would treat as a formula is escaped as text.
pub fn format_row(cells: &[String]) -> String {
    let escape = |text: &String| {
        let text = if text.starts_with(['=', '+', '-', '@', '\t']) { format!("'{text}") } else { text.clone() };
        if text.contains([',', '"', '\n', '\r']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    };
    cells.iter().map(escape).collect::<Vec<_>>().join(",") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_is_quoted_and_formulas_are_escaped() {
        let row = ["a", "b,c", "say \"x\"", "+46…67", "", "=1+1"].map(str::to_owned);
        assert_eq!(format_row(&row), "a,\"b,c\",\"say \"\"x\"\"\",'+46…67,,'=1+1\n");
    }
}
