//! OpenAPI schemas share one namespace. Of two types with the same schema name, one silently replaces the other.

use std::collections::BTreeMap;

use super::source::{SourceFile, Token};
use super::{Finding, Rule};

/// Returns the name of the schema that the `ToSchema` at `index` derives, or `None` for an import or a bound.
fn schema_name(file: &SourceFile, index: usize) -> Option<&Token> {
    let tokens = &file.tokens;
    let is_derived = tokens[..index].iter().rev().find(|token| token.text == "derive")?.line == tokens[index].line;
    let keyword_index =
        (index..tokens.len()).find(|position| ["struct", "enum"].contains(&&*tokens[*position].text))?;
    let alias_index = (index..keyword_index).find(|position| file.matches_at(*position, &["as", "="]));
    tokens.get(alias_index.map_or(keyword_index + 1, |position| position + 2)).filter(|_| is_derived)
}

/// Returns the name that a macro at `index` defines. The name follows the doc comment's `#[doc = …]` tokens.
fn macro_schema_name(file: &SourceFile, index: usize) -> Option<&Token> {
    ["closed_set", "named_schema", "page"].into_iter().find(|name| file.matches_at(index, &[name, "!"]))?;
    let mut arguments = file.tokens[index..].iter().take_while(|token| token.text != "$");
    arguments.find(|token| token.text.starts_with(char::is_uppercase))
}

/// Returns the schema name of a `struct` at `index` that is inside `request!`.
fn request_name(file: &SourceFile, index: usize) -> Option<&Token> {
    let line = file.matches_at(index, &["struct"]).then(|| file.tokens[index].line)?;
    let enclosing_line = file.text.lines().take(line).filter(|text| text.starts_with(char::is_alphabetic)).last()?;
    let header = file.tokens[index..].iter().take_while(|token| token.text != "{");
    header.filter(|token| token.text.starts_with(char::is_uppercase)).last().filter(|_| enclosing_line == "request! {")
}

pub(super) fn find_duplicate_names(files: &[SourceFile]) -> Vec<Finding> {
    let (mut paths_by_name, mut findings) = (BTreeMap::new(), Vec::new());
    for file in files {
        let to_schema_indexes = (0..file.tokens.len()).filter(|index| file.matches_at(*index, &["ToSchema"]));
        let macro_names = (0..file.tokens.len())
            .filter_map(|index| macro_schema_name(file, index).or_else(|| request_name(file, index)));
        for name in to_schema_indexes.filter_map(|index| schema_name(file, index)).chain(macro_names) {
            if let Some(other_path) = paths_by_name.insert(&name.text, &file.path) {
                let detail = format!("{other_path} also has a schema named {}", name.text);
                findings.push(Finding::new(Rule::DuplicateSchemaName, file, name.line, detail));
            }
        }
    }
    findings
}

#[test]
fn repeated_names_are_found_in_types_aliases_and_macros() {
    let files = [
        SourceFile::new("a.rs", "use utoipa::ToSchema; #[derive(Debug, ToSchema)] struct Template;"),
        SourceFile::new("sets.rs", "closed_set!(/** Others. */ Other = names());"),
        SourceFile::new(
            "b.rs",
            "#[derive(ToSchema)] struct Other; #[derive(ToSchema)] #[schema(as = Template)] enum V {}",
        ),
        SourceFile::new("c.rs", "request! {\n    struct Body<'a> as Other {}\n}\nstruct Template {}"),
    ];
    let details: Vec<_> = find_duplicate_names(&files).into_iter().map(|finding| finding.detail).collect();
    assert_eq!(
        details,
        [
            "sets.rs also has a schema named Other",
            "a.rs also has a schema named Template",
            "b.rs also has a schema named Other"
        ]
    );
}
