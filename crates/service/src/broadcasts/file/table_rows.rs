//! Rows of a table with a header, or of a bare list.

use std::fmt::Write as _;

use belfry_core::text::suggestions::closest_match;
use belfry_domain::broadcast::{AudienceLayout, CellFormats, FieldColumn};
use belfry_tables::values::{phone, unwrap_code};
use belfry_tables::{Column, ConsentColumn, Header, Options, Row, TableError};
use belfry_templates::json::JsonEscaped;

use super::FilteredRow;
use super::column_profile::ColumnProfile;
use super::destination::{FieldCell, RowBuilder, RowCells};
use super::warnings::AudienceWarning;
use crate::broadcasts::row::AudienceRow;

const ADDRESS_FIELDS: [&str; 5] = ["email", "phone", "recipient", "webhook", "chat"];

pub(super) struct TableRows {
    header: Header,
    data_columns: Vec<DataColumn>,
    consent_columns: Vec<ConsentColumn>,
}

struct DataColumn {
    index: usize,
    /// The JSON text that precedes the cell's value: `"name":"`.
    json_prefix: String,
    profile: ColumnProfile,
}

impl TableRows {
    pub fn new(header: Header, options: &Options) -> Result<Self, TableError> {
        if ADDRESS_FIELDS.iter().all(|field| header.column_index(field).is_none()) {
            return Err(no_address_column_error(&header));
        }
        let to_data_column = |(index, column): (usize, &Column)| {
            let name = column.data_name.as_deref()?;
            Some(DataColumn {
                index,
                json_prefix: format!("\"{}\":\"", JsonEscaped(name)),
                profile: ColumnProfile::new(name),
            })
        };
        let data_columns = header.columns.iter().enumerate().filter_map(to_data_column).collect();
        let consent_columns = ConsentColumn::find_all(&header, options);
        Ok(Self { header, data_columns, consent_columns })
    }

    pub fn parse(&mut self, row: &Row, builder: &mut RowBuilder) -> FilteredRow {
        let cells = row_cells(&self.header, row);
        let built = builder.build_unless_opted_out(&cells, &self.header, &self.consent_columns, row);
        let Ok(Some((id, to))) = built else {
            for column in &mut self.data_columns {
                column.profile.observe_skipped(row.line, unwrap_code(row.cell(column.index)));
            }
            return built.map(|_| None);
        };
        let mut template_data = String::from("{");
        let mut cell_values = Vec::new();
        for (position, column) in self.data_columns.iter_mut().enumerate() {
            let (comma, cell) = (if position == 0 { "" } else { "," }, unwrap_code(row.cell(column.index)));
            column.profile.observe(row.line, cell);
            let shown_text = row.shown_text(column.index);
            cell_values.extend(shown_text.map(|_| format!("{}{}\"", column.json_prefix, JsonEscaped(cell))));
            let text = JsonEscaped(shown_text.unwrap_or(cell));
            write!(template_data, "{comma}{}{text}\"", column.json_prefix).unwrap_or_default();
        }
        template_data.push('}');
        let cell_values = (!cell_values.is_empty()).then(|| format!("{{{}}}", cell_values.join(",")));
        Ok(Some(AudienceRow { line: row.line, id, to, template_data, cell_values }))
    }

    pub fn has_opt_out(&self, row: &Row) -> bool {
        self.consent_columns.iter().any(|column| column.opts_out(row))
    }

    pub fn data_columns(&self) -> Vec<String> {
        data_columns(&self.header)
    }

    /// Infers each column's number, date and boolean formats from all the rows, and warns about those that remain
    /// ambiguous.
    pub fn layout(&self, options: &Options) -> (AudienceLayout, Vec<AudienceWarning>) {
        let (mut formats, mut warnings) = (CellFormats::default(), Vec::new());
        for (position, column) in self.data_columns.iter().enumerate() {
            warnings.extend(column.profile.infer_formats(position, (options, self.header.separator), &mut formats));
        }
        (AudienceLayout { fields: field_columns(&self.header), cells: Some(formats) }, warnings)
    }
}

/// Picks the cells that hold a row's id and destination.
pub(super) fn row_cells<'a>(header: &'a Header, row: &'a Row) -> RowCells<'a> {
    let mut cells = RowCells { line: row.line, ..RowCells::default() };
    for (index, column) in header.columns.iter().enumerate() {
        let (Some(field), text) = (column.field, row.cell(index)) else { continue };
        let is_phone = header.is_bare_list && (phone::is_international(text) || phone::is_national(text));
        let field = if is_phone { "phone" } else { field };
        let name = if column.has_exact_field_name() || header.is_bare_list { field } else { column.name.as_str() };
        match field {
            // Contact exports leave their own id column empty for some contacts. Derive an id for those rows.
            "id" if text.is_empty() && !column.has_exact_field_name() => {}
            "id" => cells.id = Some((name, text)),
            _ => cells.fields.push(FieldCell { field, column: name, text }),
        }
    }
    cells
}

pub(super) fn field_columns(header: &Header) -> Vec<FieldColumn> {
    let to_field = |column: &Column| Some(FieldColumn { field: column.field?.to_owned(), column: column.name.clone() });
    header.columns.iter().filter(|_| !header.is_bare_list).filter_map(to_field).collect()
}

pub(super) fn data_columns(header: &Header) -> Vec<String> {
    header.columns.iter().filter_map(|column| column.data_name.clone()).collect()
}

fn no_address_column_error(header: &Header) -> TableError {
    let suggest = |column: &Column| {
        closest_match(&column.name, ADDRESS_FIELDS).map(|field| format!("; is `{}` meant to be {field}?", column.name))
    };
    let suggestion = header.columns.iter().find_map(suggest).unwrap_or_default();
    TableError::Header(format!(
        "on line {} has none of the columns {}; rename one, or assign it with the map option \
         (COLUMN=FIELD){suggestion}",
        header.line,
        ADDRESS_FIELDS.join(", ")
    ))
}
