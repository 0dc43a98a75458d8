//! Finds the operations that may silently treat an [`ExactNumber`](crate::value::ExactNumber) and a float differently
//! under [`RenderRules::V2`](crate::RenderRules::V2), with or without table cells. Arithmetic is not among them, because
//! it fails on an exact number.

use minijinja::machinery::ast::{BinOpKind, Expr};

use crate::grammar::NUMBER_FILTERS;

/// These filters convert, print, pass on or reject an exact number.
const NEUTRAL_FILTERS: &[&str] = &[
    "abs",
    "capitalize",
    "count",
    "currency",
    "d",
    "date",
    "datetime",
    "decimal",
    "default",
    "e",
    "escape",
    "first",
    "float",
    "format",
    "int",
    "last",
    "length",
    "lines",
    "link",
    "lower",
    "number",
    "percent",
    "plural",
    "replace",
    "round",
    "safe",
    "string",
    "time",
    "title",
    "tojson",
    "trim",
    "truncate",
    "upper",
    "urlencode",
];
const NEUTRAL_TESTS: &[&str] = &["defined", "none", "number", "string", "undefined"];

/// Whether the expression's own operation is known to treat both types alike. Its operands are checked separately.
pub fn is_neutral(expression: &Expr<'_>) -> bool {
    use BinOpKind::{Add, Concat, Div, Eq, FloorDiv, Gt, Gte, In, Lt, Lte, Mul, Ne, Pow, Rem, ScAnd, ScOr, Sub};
    let is_literal = |operand: &Expr<'_>| matches!(operand, Expr::Const(_));
    match expression {
        Expr::Var(_)
        | Expr::Const(_)
        | Expr::GetAttr(_)
        | Expr::UnaryOp(_)
        | Expr::IfExpr(_)
        | Expr::List(_)
        | Expr::Tuple(_) => true,
        Expr::Filter(node) => NEUTRAL_FILTERS.contains(&node.name),
        Expr::Test(node) => NEUTRAL_TESTS.contains(&node.name),
        // A method may compare its arguments, as `loop.changed` does.
        Expr::Call(node) => matches!(node.expr, Expr::Var(_)),
        Expr::GetItem(node) => is_literal(&node.subscript_expr),
        Expr::Slice(node) => [&node.start, &node.stop, &node.step].into_iter().flatten().all(is_literal),
        Expr::Map(node) => node.keys.iter().all(is_literal),
        Expr::Compare(_) => false,
        Expr::BinOp(node) => match node.op {
            Eq | Ne => is_text_or_number(&node.left) || is_text_or_number(&node.right),
            // An exact number and a float sort on different sides of a text.
            Lt | Lte | Gt | Gte => is_number(&node.left) || is_number(&node.right),
            In => matches!(&node.right, Expr::List(list) if list.items.iter().all(is_text_or_number)),
            Add | Concat | Div | FloorDiv | Mul | Pow | Rem | ScAnd | ScOr | Sub => true,
        },
    }
}

/// Whether a comparison with this operand is by value. With a boolean or a list it is not: only a float equals `true`.
fn is_text_or_number(operand: &Expr<'_>) -> bool {
    is_number(operand) || matches!(operand, Expr::Const(literal) if literal.value.as_str().is_some())
}

fn is_number(operand: &Expr<'_>) -> bool {
    match operand {
        Expr::Const(literal) => literal.value.is_number(),
        // These three may return a boolean or their default.
        Expr::Filter(filter) if matches!(filter.name, "bool" | "float" | "int") => false,
        Expr::Filter(filter) => NUMBER_FILTERS.contains(&filter.name),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use minijinja::{Environment, Value};

    use super::*;
    use crate::json::Json;
    use crate::regional::{RegionalSettings, with_region};
    use crate::rewrite::{Rewrites, may_depend_on_number_type, rewrite_environment};
    use crate::value::{NumberMode, from_json};
    use crate::{TemplateCatalog, language};

    /// Whether the source renders with an exact number, and gives another result with a float.
    fn results_differ(source: &str) -> bool {
        let mut environment = language::environment();
        environment.add_template_owned("t", source.to_owned()).unwrap();
        let checked = rewrite_environment(&environment, Rewrites { checks: true, ..Rewrites::default() }).unwrap();
        let (for_cells, cell) = crate::cells::with_one_cell(&environment);
        results_differ_in(&checked, &Value::from("1")) || results_differ_in(&for_cells, &cell)
    }

    fn results_differ_in(environment: &Environment<'static>, cell: &Value) -> bool {
        let environment =
            with_region(environment, RegionalSettings { language: "en".into(), ..RegionalSettings::default() });
        ["0.0", "1.0", "-2.50"].into_iter().any(|number| {
            let [exact, float] = [NumberMode::ExactPrintedAsFloat, NumberMode::Float].map(|mode| {
                let number = from_json(&Json::Number(number.into()), mode).0;
                let data = Value::from_pairs([("n", number), ("cell", cell.clone())]);
                language::render(&environment, "", "t", &data, 1000).ok()
            });
            exact.is_some() && exact != float
        })
    }

    #[test]
    fn neutral_operations_give_the_same_result_for_both_types() {
        let mut expressions =
            Vec::from(["not n", "-n", "n[0]", "n[:1]", "n.a", "n in [1, 'a']", "range(n)|length"].map(String::from));
        expressions.extend(NEUTRAL_TESTS.iter().map(|test| format!("n is {test}")));
        for filter in NEUTRAL_FILTERS {
            let uses =
                ["n|@", "[n]|@", "n|@('EUR')", "n|@('1', 'b')", "'%s'|@(n)", "'%d'|@(n)", "1.25|@(n)", "''|@('a', n)"];
            let uses = uses.into_iter().chain(["n|@(cell)", "cell|@(n)"]);
            expressions.extend(uses.map(|text| text.replace('@', filter)));
        }
        for operator in ["==", "!=", "<", ">=", "+", "-", "*", "/", "//", "%", "**", "~", "and", "or"] {
            let numbers = ["1", "n|abs", "true|round", "true|abs", "cell|number"];
            let texts = ["'1'", "'a'", "'true'"].into_iter().filter(|_| !matches!(operator, "<" | ">="));
            expressions.extend(numbers.into_iter().chain(texts).map(|operand| format!("n {operator} {operand}")));
        }
        for operator in ["+", "-", "*", "~", "and", "or"] {
            expressions.extend([format!("n {operator} cell"), format!("cell {operator} n")]);
        }
        let mut sources = Vec::from_iter(expressions.iter().map(|expression| format!("{{{{ {expression} }}}}")));
        sources.retain(|source| may_depend_on_number_type(source) || results_differ(source));
        assert_eq!(sources, [""; 0]);
    }

    #[test]
    fn operations_that_differ_are_found_wherever_they_are() {
        for source in [
            "{{ n == true }}",
            "{{ n < 'a' }}",
            "{% if [n] == [1] %}a{% endif %}",
            "{% macro m(x) %}{{ x is float }}{% endmacro %}{{ m(n) }}",
            "{% for x in [1, n]|unique %}a{% endfor %}",
            "{% for x in [1, n] %}{{ loop.changed(x) }}{% endfor %}",
        ] {
            assert!(results_differ(source) && may_depend_on_number_type(source), "{source}");
        }
    }

    #[test]
    fn the_built_in_receipt_needs_no_number_check() {
        assert!(!TemplateCatalog::built_in().unwrap().by_name["receipt"].may_depend_on_number_type());
    }
}
