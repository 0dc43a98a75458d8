//! Finds the places where an HTML file turns escaping off.

use minijinja::machinery::ast::{Expr, Stmt};
use minijinja::machinery::parse;

use super::{is_html, wording};
use crate::FilesByPath;
use crate::grammar::{child_statements, file_references};
use crate::language::syntax;

const SAFE_MESSAGE: &str =
    "`safe` disables HTML escaping; escape the value, or make sure that it comes from a trusted source";

/// Returns the 1-based line and a description of each place. `files` are those that `html` can refer to.
pub(super) fn find_unescaped(html: &str, files: &FilesByPath) -> Vec<(usize, String)> {
    let mut findings: Vec<_> =
        wording::lines_with_filter(html, "safe").map(|line| (line, SAFE_MESSAGE.to_owned())).collect();
    if let Ok(tree) = parse(html, "", syntax()) {
        find_autoescape_blocks(&tree, &mut findings);
    }
    for reference in file_references(html).into_iter().filter(|reference| reference.keyword == "include") {
        let prints_values = |path: &&String| !is_html(path) && files.get(*path).is_some_and(|text| text.contains("{{"));
        findings.extend(reference.candidates.iter().find(prints_values).map(|path| {
            (reference.line, format!("the values in `{path}` are not escaped, because its name does not end in .html"))
        }));
    }
    findings
}

fn find_autoescape_blocks(statement: &Stmt<'_>, findings: &mut Vec<(usize, String)>) {
    if let Stmt::AutoEscape(block) = statement
        && !matches!(&block.enabled, Expr::Const(mode) if mode.value == true.into() || mode.value.as_str() == Some("html"))
    {
        findings.push((block.span().start_line.into(), "this `autoescape` block can disable HTML escaping".to_owned()));
    }
    child_statements(statement).into_iter().flatten().for_each(|child| find_autoescape_blocks(child, findings));
}
