//! Fills the variable `name` from a row's stored recipient. Attributes fill no variable: an internal one could otherwise
//! appear in a template that has an optional variable of the same name. In the other direction, a row supplies
//! `belfry.recipient.name` if no profile does.

use belfry_accept::stored_recipients::StoredRecipients;
use belfry_core::person::Person;
use belfry_core::text::column_name::comparison_key;
use belfry_domain::broadcast::{AudienceLayout, CellFormats};
use belfry_templates::cells::Cells;
use belfry_templates::json::JsonEscaped;
use belfry_templates::people::People;

use super::cells::interpret_cells;
use super::recipient_name::find_name;
use super::row::{AudienceRow, BroadcastContent};

pub(super) const NAME_VARIABLE: &str = "name";

/// What a row is rendered with.
pub(super) struct RowData {
    /// `None` if the profile adds nothing to the request's data.
    pub json: Option<String>,
    pub cells: Option<Cells>,
}

pub(super) struct ProfileData<'a> {
    pub content: &'a BroadcastContent,
    pub recipients: &'a StoredRecipients,
    /// Whether profiles fill the variable `name`.
    pub fills_name: bool,
    /// Whether rows fill `belfry.recipient.name`.
    pub fills_recipient_name: bool,
}

impl ProfileData<'_> {
    /// `formats` is present if the row comes from a table.
    pub fn fill(&self, row: &AudienceRow, formats: Option<&CellFormats>) -> RowData {
        let cells_of = |row| formats.map(|formats| interpret_cells(row, formats, self.content));
        let Some(name) = self.missing_name(row) else { return RowData { json: None, cells: cells_of(row) } };
        let own_members = row.template_data.trim().strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
        let mut members = Vec::from_iter(own_members.filter(|own| !own.trim().is_empty()).map(str::to_owned));
        members.push(format!("\"{NAME_VARIABLE}\":\"{}\"", JsonEscaped(name)));
        let filled = AudienceRow { template_data: format!("{{{}}}", members.join(",")), ..row.clone() };
        let mut json = String::new();
        self.content.write_merged_data(&filled.template_data, &mut json);
        RowData { json: Some(json), cells: cells_of(&filled) }
    }

    /// Returns the recipient with the row's name, or `None` if their profile has a name or the row has none.
    pub fn named_recipient(&self, row: &AudienceRow, layout: Option<&AudienceLayout>) -> Option<People> {
        if !self.fills_recipient_name {
            return None;
        }
        let id = row.recipient_field("recipient").unwrap_or_default();
        let person = self.recipients.person(&id).unwrap_or_else(|| Person { id, ..Person::default() });
        if person.name.is_some() {
            return None;
        }
        let name = find_name(row, layout)?;
        Some(People::default().with_recipient(Person { name: Some(name), ..person }))
    }

    /// Returns the profile's name, unless the shared data or a column of any spelling has one.
    fn missing_name(&self, row: &AudienceRow) -> Option<&str> {
        if !self.fills_name || self.content.shared_names().any(|shared| shared == NAME_VARIABLE) {
            return None;
        }
        let name = self.recipients.recipient_name(&row.recipient_field("recipient")?)?;
        row.data_names().iter().all(|column| comparison_key(column) != NAME_VARIABLE).then_some(name)
    }
}
