//! Finds the files that a text extends, includes or imports.

use std::collections::BTreeSet;

use belfry_core::text::suggestions::closest_match;
use minijinja::machinery::ast::{Expr, Stmt};
use minijinja::machinery::parse;

use super::child_statements;
use crate::files::SHARED;
use crate::language::syntax;

/// A reference to a file by a literal name. A name that is computed from the data cannot be checked when the files are
/// loaded.
#[derive(Debug)]
pub struct FileReference {
    /// The first of these paths that exists is used.
    pub candidates: Vec<String>,
    /// Whether the tag has `ignore missing`.
    pub is_optional: bool,
    pub line: usize,
    /// The tag that contains the reference: `extends`, `include`, `import` or `from`.
    pub keyword: &'static str,
}

impl FileReference {
    /// Returns the error message for a reference whose candidates are all missing. `known_paths` are the files that
    /// exist, used to suggest one.
    #[must_use]
    pub fn not_found_message(&self, known_paths: &BTreeSet<&str>) -> String {
        let first_candidate = self.candidates.first().map_or("", String::as_str);
        let shared_path = format!("{SHARED}/{first_candidate}");
        let suggestion = known_paths
            .get(shared_path.as_str())
            .copied()
            .or_else(|| closest_match(first_candidate, known_paths.iter().copied()));
        let hint = suggestion.map(|path| format!("; did you mean `{path}`?")).unwrap_or_default();
        format!("`{}` refers to `{}`, which does not exist{hint}", self.keyword, self.candidates.join("` or `"))
    }
}

/// Returns the references in a `text` that has compiled.
#[must_use]
pub fn file_references(text: &str) -> Vec<FileReference> {
    let mut references = Vec::new();
    if let Ok(tree) = parse(text, "", syntax()) {
        collect_from_statement(&tree, &mut references);
    }
    references
}

fn collect_from_statement(statement: &Stmt<'_>, references: &mut Vec<FileReference>) {
    let target = match statement {
        Stmt::Extends(node) => Some(("extends", &node.name, false)),
        Stmt::Include(node) => Some(("include", &node.name, node.ignore_missing)),
        Stmt::Import(node) => Some(("import", &node.expr, false)),
        Stmt::FromImport(node) => Some(("from", &node.expr, false)),
        _ => None,
    };
    if let Some((keyword, name, is_optional)) = target {
        let line = usize::from(name.span().start_line);
        let to_reference = |candidates| FileReference { candidates, is_optional, line, keyword };
        references.extend(literal_candidate_paths(name).into_iter().map(to_reference));
    }
    child_statements(statement).into_iter().flatten().for_each(|child| collect_from_statement(child, references));
}

/// Returns the candidate paths of each branch of the expression that consists of literals.
fn literal_candidate_paths(name: &Expr<'_>) -> Vec<Vec<String>> {
    let candidates: Option<Vec<String>> = match name {
        Expr::IfExpr(node) => {
            return std::iter::once(&node.true_expr)
                .chain(&node.false_expr)
                .flat_map(literal_candidate_paths)
                .collect();
        }
        Expr::List(node) => node.items.iter().map(literal_text).collect(),
        _ => literal_text(name).map(|path| vec![path]),
    };
    candidates.filter(|paths| !paths.is_empty()).into_iter().collect()
}

fn literal_text(expression: &Expr<'_>) -> Option<String> {
    let Expr::Const(node) = expression else { return None };
    node.value.as_str().map(str::to_owned)
}
