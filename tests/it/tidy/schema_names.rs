//! OpenAPI schemas share one namespace. Of two types with the same schema name, one silently replaces the other.

use std::collections::BTreeMap;

use super::source::{SourceFile, Token};
use super::{Finding, Rule};

/// Returns the name of the schema that the `ToSchema` at `index` derives or implements, or `None` for an import.
fn schema_name(file: &SourceFile, index: usize) -> Option<&Token> {
    let tokens = &file.tokens;
    if file.matches_at(index + 1, &["for"]) {
        return tokens.get(index + 2);
    }
    let is_derived =
        tokens[..index].iter().rev().find(|token| ["derive", "use"].contains(&&*token.text))?.text != "use";
    let keyword_index =
        (index..tokens.len()).find(|position| ["struct", "enum"].contains(&&*tokens[*position].text))?;
    let alias_index = (index..keyword_index).find(|position| file.matches_at(*position, &["as", "="]));
    tokens.get(alias_index.map_or(keyword_index + 1, |position| position + 2)).filter(|_| is_derived)
}

/// Returns the name that a `closed_set!` at `index` defines. The name follows the doc comment's `#[doc = …]` tokens.
fn closed_set_name(file: &SourceFile, index: usize) -> Option<&Token> {
    let arguments = file.matches_at(index, &["closed_set", "!"]).then(|| &file.tokens[index..])?;
    arguments.iter().find(|token| token.text.starts_with(char::is_uppercase))
}

pub(super) fn find_duplicate_names(files: &[SourceFile]) -> Vec<Finding> {
    let (mut paths_by_name, mut findings) = (BTreeMap::new(), Vec::new());
    for file in files {
        let to_schema_indexes = (0..file.tokens.len()).filter(|index| file.matches_at(*index, &["ToSchema"]));
        let closed_sets = (0..file.tokens.len()).filter_map(|index| closed_set_name(file, index));
        for name in to_schema_indexes.filter_map(|index| schema_name(file, index)).chain(closed_sets) {
            if let Some(other_path) = paths_by_name.insert(&name.text, &file.path) {
                let detail = format!("{other_path} also has a schema named {}", name.text);
                findings.push(Finding::new(Rule::DuplicateSchemaName, file, name.line, detail));
            }
        }
    }
    findings
}

#[test]
fn repeated_names_are_found_in_types_aliases_and_closed_sets() {
    let files = [
        SourceFile::new("a.rs", "use utoipa::ToSchema; #[derive(Debug, ToSchema)] struct Template;"),
        SourceFile::new("sets.rs", "closed_set!(/** Others. */ Other = names());"),
        SourceFile::new(
            "b.rs",
            "#[derive(ToSchema)] struct Other; #[derive(ToSchema)] #[schema(as = Template)] enum V {}",
        ),
    ];
    let details: Vec<_> = find_duplicate_names(&files).into_iter().map(|finding| finding.detail).collect();
    assert_eq!(details, ["sets.rs also has a schema named Other", "a.rs also has a schema named Template"]);
}
