//! Restrictions on templates beyond Jinja's syntax. Checked once, when the files are loaded.
//!
//! The template engine's work limit does not cover every operation in a render. A list that contains another list
//! twice, nested forty times, is a terabyte to print, compare or add, and a list wrapped ten thousand times overflows
//! the stack when dropped. Both require a list or object built from variables to be *stored* and built upon, so the
//! language forbids storing one; [`expr_kinds`] enforces this. Parts of the engine's parser also recurse without a
//! limit, so [`check_token_limits`] counts tokens before parsing.

mod comments;
mod expr_kinds;
mod literals;
pub(crate) mod origins;
mod references;
mod syntax_hints;

use std::collections::BTreeSet;

use minijinja::machinery::ast::{CallArg, Expr, Stmt};
use minijinja::machinery::{Span, Token, parse, tokenize};

use crate::error::position_at;
use crate::language::syntax;
use expr_kinds::GrammarChecker;

pub use comments::find_css_parsed_as_comment;
pub use expr_kinds::{NUMBER_FILTERS, TEXT_FILTERS};
pub use origins::VariableOrigins;
pub use references::file_references;

/// Maximum tokens in one `{{ … }}` or `{% … %}`: each can add a level of parser recursion.
const MAX_TOKENS_PER_TAG: usize = 2_000;
/// Maximum tokens in one file.
const MAX_TOKENS_PER_FILE: usize = 50_000;
/// Maximum `elif` branches in one file: each nests one level deeper than the previous one.
const MAX_ELIFS: usize = 500;

/// The allowed functions.
const ALLOWED_FUNCTIONS: [&str; 1] = ["range"];
/// Names bound by the language itself.
const BUILT_IN_NAMES: [&str; 4] = ["caller", "loop", "self", "super"];
/// The allowed filters. The omitted Jinja filters either print everything (`pprint`) or build nested lists: `batch`,
/// `chain`, `groupby`, `slice`, `zip`.
pub(super) const FILTERS: &[&str] = &[
    "abs",
    "attr",
    "bool",
    "capitalize",
    "count",
    "currency",
    "d",
    "date",
    "datetime",
    "decimal",
    "default",
    "dictsort",
    "e",
    "escape",
    "first",
    "float",
    "format",
    "indent",
    "int",
    "items",
    "join",
    "last",
    "length",
    "lines",
    "link",
    "list",
    "lower",
    "map",
    "max",
    "min",
    "number",
    "percent",
    "plural",
    "reject",
    "rejectattr",
    "replace",
    "reverse",
    "round",
    "safe",
    "select",
    "selectattr",
    "sort",
    "split",
    "string",
    "sum",
    "time",
    "title",
    "tojson",
    "trim",
    "truncate",
    "unique",
    "upper",
    "urlencode",
];
pub(super) const TESTS: &[&str] = &[
    "!=",
    "<",
    "<=",
    "==",
    ">",
    ">=",
    "boolean",
    "defined",
    "divisibleby",
    "endingwith",
    "eq",
    "equalto",
    "escaped",
    "even",
    "false",
    "float",
    "ge",
    "greaterthan",
    "gt",
    "in",
    "int",
    "integer",
    "iterable",
    "le",
    "lessthan",
    "lower",
    "lt",
    "mapping",
    "ne",
    "none",
    "number",
    "odd",
    "safe",
    "sameas",
    "sequence",
    "startingwith",
    "string",
    "true",
    "undefined",
    "upper",
];

/// A construct that templates may not use.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GrammarError {
    /// 1-based.
    pub line: usize,
    pub message: String,
    /// 1-based; 0 if unknown.
    pub column: usize,
}

impl GrammarError {
    fn at(span: Span, message: impl Into<String>) -> Self {
        Self { line: usize::from(span.start_line), message: message.into(), column: usize::from(span.start_col) + 1 }
    }

    /// Describes the engine's error for a `text` that does not parse.
    #[must_use]
    pub fn from_syntax_error(text: &str, error: &minijinja::Error) -> Self {
        match error.detail().unwrap_or("cannot be compiled") {
            "unexpected end of comment" => comments::unclosed_comment_error(text),
            message => {
                let column = error.range().map_or(0, |range| position_at(text, range.start).1);
                let message = match error.range().and_then(|range| syntax_hints::for_error_at(text, range.start)) {
                    Some(hint) => format!("{message}; {hint}"),
                    None if message == "unexpected character" => {
                        format!("{message} in a tag; retype any pasted curly quotes or no-break spaces")
                    }
                    None => message.to_owned(),
                };
                Self { line: error.line().unwrap_or(0), message, column }
            }
        }
    }
}

/// Names bound in a template's files. Every call must target one of them or a built-in function.
#[derive(Debug, Default)]
pub struct BoundNames(BTreeSet<String>);

/// Checks the token limits that make the text safe to pass to the parser.
///
/// # Errors
/// If parsing the text could recurse too deeply.
pub fn check_token_limits(text: &str) -> Result<(), GrammarError> {
    let (mut tag_token_count, mut file_token_count, mut elif_count) = (0, 0, 0);
    // Text that cannot be tokenized also fails in the parser, which reports the reason.
    for (token, span) in tokenize(text, false, syntax()).map_while(Result::ok) {
        match token {
            Token::VariableStart | Token::BlockStart => tag_token_count = 0,
            Token::Ident("elif") if tag_token_count == 1 => elif_count += 1,
            _ => {}
        }
        tag_token_count += 1;
        file_token_count += 1;
        let fail = |message: String| Err(GrammarError::at(span, message));
        if tag_token_count > MAX_TOKENS_PER_TAG {
            return fail(format!("a tag has more than {MAX_TOKENS_PER_TAG} tokens"));
        }
        if file_token_count > MAX_TOKENS_PER_FILE {
            return fail(format!("the file has more than {MAX_TOKENS_PER_FILE} tokens"));
        }
        if elif_count > MAX_ELIFS {
            return fail(format!("the file has more than {MAX_ELIFS} `elif` branches"));
        }
    }
    Ok(())
}

/// Adds the names that `text` binds. Text that does not parse binds none; compilation reports the error.
pub fn collect_names(text: &str, bound_names: &mut BoundNames) {
    if let Ok(tree) = parse(text, "", syntax()) {
        collect_bindings(&tree, &mut bound_names.0);
    }
}

/// Maps each variable that `text` binds to its origin in the data.
#[must_use]
pub fn variable_origins(text: &str) -> VariableOrigins {
    let mut origins = VariableOrigins::new();
    if let Ok(tree) = parse(text, "", syntax()) {
        origins::collect_origins(&tree, &mut origins);
    }
    origins
}

/// Whether a template was just loaded from source, and so can still be fixed by its author, or is a stored version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemplateProvenance {
    New,
    /// A stored version. It is validated less strictly, because queued messages depend on it and most of them never
    /// reach its faulty parts.
    Stored,
}

/// Returns every forbidden construct in `text`, or nothing if it does not parse.
#[must_use]
pub fn validate(text: &str, names: &BoundNames, provenance: TemplateProvenance) -> Vec<GrammarError> {
    let Ok(tree) = parse(text, "", syntax()) else { return Vec::new() };
    let mut checker = GrammarChecker { names, errors: Vec::new(), provenance };
    checker.check_statement(&tree);
    checker.errors.sort();
    checker.errors.dedup_by(|later, earlier| later.line == earlier.line && later.message == earlier.message);
    checker.errors
}

impl BoundNames {
    fn contains(&self, name: &str) -> bool {
        self.0.contains(name) || ALLOWED_FUNCTIONS.contains(&name) || BUILT_IN_NAMES.contains(&name)
    }
}

fn is_filter(name: &str) -> bool {
    FILTERS.contains(&name)
}

fn is_test(name: &str) -> bool {
    TESTS.contains(&name)
}

/// Returns the statement lists nested directly in a statement.
pub(crate) fn child_statements<'t, 'a>(statement: &'t Stmt<'a>) -> Vec<&'t [Stmt<'a>]> {
    match statement {
        Stmt::Template(node) => vec![&node.children],
        Stmt::ForLoop(node) => vec![&node.body, &node.else_body],
        Stmt::IfCond(node) => vec![&node.true_body, &node.false_body],
        Stmt::WithBlock(node) => vec![&node.body],
        Stmt::SetBlock(node) => vec![&node.body],
        Stmt::AutoEscape(node) => vec![&node.body],
        Stmt::FilterBlock(node) => vec![&node.body],
        Stmt::Block(node) => vec![&node.body],
        Stmt::Macro(node) => vec![&node.body],
        Stmt::CallBlock(node) => vec![&node.macro_decl.body],
        Stmt::EmitExpr(_)
        | Stmt::EmitRaw(_)
        | Stmt::Set(_)
        | Stmt::Import(_)
        | Stmt::FromImport(_)
        | Stmt::Extends(_)
        | Stmt::Include(_)
        | Stmt::Do(_) => Vec::new(),
    }
}

pub(crate) fn argument_value<'e, 'a>(argument: &'e CallArg<'a>) -> &'e Expr<'a> {
    match argument {
        CallArg::Pos(value) | CallArg::Kwarg(_, value) | CallArg::PosSplat(value) | CallArg::KwargSplat(value) => value,
    }
}

fn collect_bindings(statement: &Stmt<'_>, names: &mut BTreeSet<String>) {
    match statement {
        Stmt::ForLoop(node) => collect_target_names(&node.target, names),
        Stmt::WithBlock(node) => node.assignments.iter().for_each(|(target, _)| collect_target_names(target, names)),
        Stmt::Set(node) => collect_target_names(&node.target, names),
        Stmt::SetBlock(node) => collect_target_names(&node.target, names),
        Stmt::Import(node) => collect_target_names(&node.name, names),
        Stmt::FromImport(node) => {
            node.names.iter().for_each(|(name, alias)| collect_target_names(alias.as_ref().unwrap_or(name), names));
        }
        Stmt::Macro(node) => {
            names.insert(node.name.to_owned());
            node.args.iter().for_each(|child| collect_target_names(child, names));
        }
        Stmt::CallBlock(node) => node.macro_decl.args.iter().for_each(|child| collect_target_names(child, names)),
        Stmt::Template(_)
        | Stmt::EmitExpr(_)
        | Stmt::EmitRaw(_)
        | Stmt::IfCond(_)
        | Stmt::AutoEscape(_)
        | Stmt::FilterBlock(_)
        | Stmt::Block(_)
        | Stmt::Extends(_)
        | Stmt::Include(_)
        | Stmt::Do(_) => {}
    }
    child_statements(statement).into_iter().flatten().for_each(|child| collect_bindings(child, names));
}

/// Adds the variable names in an assignment target, such as `a` and `b` in `{% set a, b = … %}`.
fn collect_target_names(expression: &Expr<'_>, names: &mut BTreeSet<String>) {
    match expression {
        Expr::Var(node) => {
            names.insert(node.id.to_owned());
        }
        Expr::List(node) => node.items.iter().for_each(|item| collect_target_names(item, names)),
        Expr::Tuple(node) => node.items.iter().for_each(|item| collect_target_names(item, names)),
        _ => {}
    }
}
