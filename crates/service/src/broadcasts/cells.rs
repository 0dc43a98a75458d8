//! Interprets the cells of a stored row as booleans, numbers or times, using the formats detected in the audience file.

use belfry_domain::broadcast::CellFormats;
use belfry_request::json::{Value, parse};
use belfry_tables::values::number::{self, DecimalMark};
use belfry_tables::values::time::{self, DateOrder};
use belfry_tables::values::words;
use belfry_templates::cells::{CellValue, Cells};

use super::row::{AudienceRow, BroadcastContent};

pub(super) fn interpret_cells(row: &AudienceRow, formats: &CellFormats, content: &BroadcastContent) -> Cells {
    let data = parse(row.template_data.as_bytes());
    let members: &[_] = match data.as_ref().map(|node| &node.value) {
        Ok(Value::Object(members)) => members,
        _ => &[],
    };
    let cell_values = row.cell_values.as_ref().and_then(|values| parse(values.as_bytes()).ok());
    let values = members.iter().enumerate().filter_map(|(column_index, (name, shown))| {
        let cell = cell_values.as_ref().and_then(|values| values.member(name)).unwrap_or(shown);
        Some((name.to_string(), interpret_cell(cell.text()?, column_index, formats)?))
    });
    let shared_names =
        content.shared_names().filter(|shared_name| members.iter().all(|(name, _)| name != *shared_name));
    let shared = shared_names.map(str::to_owned).collect();
    Cells { values: values.collect(), shared, items: Vec::new(), rejects_gaps: content.rejects_gaps }
        .with_absent_blanks()
}

fn interpret_cell(text: &str, column_index: usize, formats: &CellFormats) -> Option<CellValue> {
    if words::is_missing(text) || words::is_formula_error(text) {
        return Some(CellValue::Missing);
    }
    let yes_or_no = || words::parse_yes_or_no(text).filter(|_| formats.yes_no.contains(&column_index));
    if let Some(boolean) = words::parse_boolean(text).or_else(yes_or_no) {
        return Some(CellValue::Boolean(boolean));
    }
    if let Some(parsed_number) = number::read(text) {
        let decimal_mark =
            if formats.decimal_comma.contains(&column_index) { DecimalMark::Comma } else { DecimalMark::Point };
        return parsed_number.resolve(Some(decimal_mark)).map(CellValue::Number);
    }
    let columns_by_order = [(&formats.day_first, DateOrder::DayFirst), (&formats.month_first, DateOrder::MonthFirst)];
    let date_order = columns_by_order
        .into_iter()
        .find(|(columns, _)| columns.contains(&column_index))
        .map(|(_, date_order)| date_order);
    let datetime = time::read(text)?.resolve(date_order);
    Some(datetime.map_or(CellValue::AmbiguousDate, |datetime| CellValue::Time(datetime.to_string())))
}
