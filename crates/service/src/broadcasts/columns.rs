//! Describes which field or template variable each column of an audience file fills.

use belfry_core::text::column_name;
use belfry_domain::broadcast::AudienceLayout;

use super::row::BroadcastContent;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnUse {
    pub name: String,
    /// `id`, or the member of `to` that the column fills.
    pub field: Option<String>,
    /// The template variable that the column fills, in snake case if that alias is available.
    pub variable: Option<String>,
}

/// Describes the columns that fill fields, followed by the remaining `data_columns`.
pub(super) fn describe_columns(
    layout: &AudienceLayout,
    data_columns: &[String],
    content: &BroadcastContent,
) -> Vec<ColumnUse> {
    let variable_for = |name: &String| {
        let snake_case_name = column_name::to_snake_case(name);
        // A column or shared value that already has the snake-case name takes precedence over the alias.
        let is_taken =
            data_columns.contains(&snake_case_name) || content.shared_names().any(|shared| shared == snake_case_name);
        let has_alias = layout.cells.is_some() && !snake_case_name.is_empty() && !is_taken;
        (content.uses_template() && data_columns.contains(name))
            .then(|| if has_alias { snake_case_name } else { name.clone() })
    };
    let field_columns = layout.fields.iter().map(|field| ColumnUse {
        name: field.column.clone(),
        field: Some(field.field.clone()),
        variable: variable_for(&field.column),
    });
    let other_columns = data_columns.iter().filter(|name| layout.fields.iter().all(|field| field.column != **name));
    field_columns
        .chain(other_columns.map(|name| ColumnUse { name: name.clone(), field: None, variable: variable_for(name) }))
        .collect()
}
