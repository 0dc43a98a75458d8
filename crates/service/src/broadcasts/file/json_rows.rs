//! Rows of a JSON file. A record is an object with `id`, `to` and `data`, a flat object whose members are treated like
//! columns, or an address. Its data keeps its JSON types.

use std::borrow::Cow;

use belfry_core::text::column_name;
use belfry_domain::broadcast::{AudienceLayout, RowProblem};
use belfry_request::fields::Problems;
use belfry_request::json::{Node, ParseJsonError, Value, parse};
use belfry_request::object::{RequestObject as _, check_fields};
use belfry_request::recipient::{RecipientRequest, read_to};
use belfry_tables::{ConsentColumn, Header, MAX_COLUMNS, Options, Row};
use belfry_templates::json::JsonEscaped;

use super::destination::{FieldCell, RowBuilder, RowCells};
use super::table_rows::{data_columns, field_columns, row_cells};
use super::{FilteredRow, SCHEMA};
use crate::broadcasts::row::AudienceRow;

const ROW_MEMBERS: &[&str] = &["id", "to", "data"];

type Members<'n, 'a> = &'n [(Cow<'a, str>, Node<'a>)];

#[derive(Default)]
pub(super) struct JsonRows {
    /// The members of the latest flat record, as columns.
    header: Option<Header>,
    consent_columns: Vec<ConsentColumn>,
}

impl JsonRows {
    pub fn parse(&mut self, (line, text): (u64, &str), options: &Options, builder: &mut RowBuilder) -> FilteredRow {
        let node = parse(text.as_bytes()).map_err(|error| match error {
            ParseJsonError::TooDeep { .. } => row_problem(line, "", "is nested too deeply"),
            ParseJsonError::Duplicates { .. } => row_problem(line, "", "has a duplicate key in an object"),
            ParseJsonError::Syntax { .. } => row_problem(line, "", "is not a valid JSON object"),
        })?;
        match &node.value {
            Value::Text(address) => {
                let (header, row) = (Header::bare_list(line, "email"), Row::new(line, [&**address]));
                let (id, to) = builder.build(&row_cells(&header, &row))?;
                Ok(Some(AudienceRow { line, id, to, template_data: "{}".into(), cell_values: None }))
            }
            Value::Object(members) if is_flat(members) => self.parse_flat(line, members, options, builder),
            _ => parse_structured(line, &node, builder),
        }
    }

    fn parse_flat(
        &mut self,
        line: u64,
        members: Members<'_, '_>,
        options: &Options,
        builder: &mut RowBuilder,
    ) -> FilteredRow {
        if members.len() > MAX_COLUMNS {
            return Err(row_problem(line, "", &format!("has more than {MAX_COLUMNS} members")));
        }
        let names = || members.iter().map(|(name, _)| &**name);
        self.header.take_if(|header| !header.columns.iter().map(|column| column.name.as_str()).eq(names()));
        let header = self.header.get_or_insert_with(|| {
            let header = Header::new(line, names(), &SCHEMA, options);
            self.consent_columns = ConsentColumn::find_all(&header, options);
            header
        });
        let row = Row::new(line, members.iter().map(|(_, value)| scalar_text(value).unwrap_or_default()));
        // `row` has empty cells for JSON booleans, so opt-outs are read from a second row that has them as text.
        let raw_row = Row::new(line, members.iter().map(|(_, value)| scalar_text(value).unwrap_or(value.raw)));
        let cells = row_cells(header, &row);
        let Some((id, to)) = builder.build_unless_opted_out(&cells, header, &self.consent_columns, &raw_row)? else {
            return Ok(None);
        };
        let named_values = header.columns.iter().zip(members);
        let named_values: Vec<(&str, &str)> =
            named_values.filter_map(|(column, (_, value))| Some((column.data_name.as_deref()?, value.raw))).collect();
        // A member such as `First Name` also fills `first_name`.
        let aliases = named_values.iter().map(|(name, raw)| (column_name::to_snake_case(name), *raw));
        let mut data_members: Vec<(String, &str)> = Vec::new();
        for (name, raw) in named_values.iter().map(|(name, raw)| ((*name).to_owned(), *raw)).chain(aliases) {
            if !name.is_empty() && data_members.iter().all(|(existing_name, _)| *existing_name != name) {
                data_members.push((name, raw));
            }
        }
        let data_members: Vec<String> =
            data_members.iter().map(|(name, raw)| format!("\"{}\":{raw}", JsonEscaped(name))).collect();
        Ok(Some(AudienceRow {
            line,
            id,
            to,
            template_data: format!("{{{}}}", data_members.join(",")),
            cell_values: None,
        }))
    }

    /// Returns the layout and the data columns of the latest flat record.
    pub fn layout(&self) -> (AudienceLayout, Vec<String>) {
        let describe =
            |header: &Header| (AudienceLayout { fields: field_columns(header), cells: None }, data_columns(header));
        self.header.as_ref().map(describe).unwrap_or_default()
    }
}

/// Whether a record's members are columns, as opposed to the structured form with `id`, `to` and `data`.
fn is_flat(members: Members<'_, '_>) -> bool {
    members.iter().all(|(name, _)| name != "to") && members.iter().any(|(name, _)| !ROW_MEMBERS.contains(&&**name))
}

fn row_problem(line: u64, field: &str, message: &str) -> RowProblem {
    RowProblem { line, field: field.to_owned(), problem: message.to_owned() }
}

fn scalar_text<'n>(node: &'n Node<'_>) -> Option<&'n str> {
    match &node.value {
        Value::Text(text) => Some(text),
        Value::Number(digits) => Some(*digits),
        _ => None,
    }
}

/// Parses a record of the form `{"id": …, "to": …, "data": …}`.
fn parse_structured(line: u64, node: &Node<'_>, builder: &mut RowBuilder) -> FilteredRow {
    let mut problems = Problems::default();
    check_fields(node, ROW_MEMBERS, &mut problems);
    if let Some(first_problem) = problems.into_sorted().first() {
        return Err(row_problem(line, &first_problem.pointer, &first_problem.detail));
    }
    let template_data = node.member("data").map_or("{}", |data| data.raw);
    if !template_data.starts_with('{') {
        return Err(row_problem(line, "/data", "must be an object"));
    }
    let id = node.member("id").map(|id| ("id", scalar_text(id).unwrap_or_default()));
    let mut cells = RowCells { line, id, ..RowCells::default() };
    match node.member("to").map(|to| &to.value) {
        Some(Value::Object(members)) => collect_destination_cells(members, &mut cells)?,
        Some(_) => return Err(row_problem(line, "/to", "must be an object")),
        None => {}
    }
    let (id, to) = builder.build(&cells)?;
    Ok(Some(AudienceRow { line, id, to, template_data: template_data.to_owned(), cell_values: None }))
}

/// Adds the members of a record's `to` object to `cells`.
fn collect_destination_cells<'n>(members: Members<'n, '_>, cells: &mut RowCells<'n>) -> Result<(), RowProblem> {
    for (name, value) in members.iter().filter(|(_, value)| !value.is_null()) {
        let name: &str = name;
        if let Some(text) =
            scalar_text(value).filter(|_| name != "devices" && RecipientRequest::field_names().contains(&name))
        {
            cells.fields.push(FieldCell { field: name, column: name, text });
            continue;
        }
        // Any other JSON value is valid only if it is a list of devices.
        let single_member_json = format!("{{\"{}\":{}}}", JsonEscaped(name), value.raw);
        let mut problems = Problems::default();
        let parsed_recipient = read_to(parse(single_member_json.as_bytes()).ok().as_ref(), &mut problems);
        if let Some(first_problem) = problems.into_sorted().first() {
            return Err(row_problem(
                cells.line,
                first_problem.pointer.trim_start_matches("/to/"),
                &first_problem.detail,
            ));
        }
        (cells.devices, cells.has_devices) = (Some(value.raw), !parsed_recipient.to.devices.is_empty());
    }
    Ok(())
}
