//! Passes the operands of unmetered operations through the metering filters: `a == b` becomes
//! `(a)|metered == (b)|metered`. The filters return their input, and line numbers stay as they are.

use minijinja::machinery::ast::{BinOpKind, Expr, Filter, Stmt};
use minijinja::machinery::{parse, tokenize};
use minijinja::syntax::SyntaxConfig;

use super::{ARGUMENT_LIMIT_FILTER, CONTAINER_FILTER, FULL_SIZE_FILTER, TEXT_FILTER};
use crate::grammar::{argument_value, child_statements};

/// Filters that compare or inspect the items of their input, and apply their arguments to each.
const PER_ITEM_FILTERS: &[&str] = &["dictsort", "join", "map", "max", "min", "sort", "sum", "unique"];
/// Filters that apply a test to each item. The tests charge for their own arguments.
const SELECTING_FILTERS: &[&str] = &["reject", "rejectattr", "select", "selectattr"];
/// Tests whose cost does not depend on the size of the value.
const TYPE_TESTS: &[&str] =
    &["boolean", "defined", "iterable", "mapping", "none", "number", "sequence", "string", "undefined"];
/// Maximum length of a string literal that can be compared without charging fuel.
const MAX_FREE_LITERAL_BYTES: usize = 256;
/// Maximum constant index at which a string can be indexed without charging fuel.
const MAX_FREE_INDEX: i64 = 256;

/// Returns the rewritten source, or `None` if nothing in it needs to change.
pub(super) fn rewrite(source: &str, syntax: &SyntaxConfig) -> Option<String> {
    let tree = parse(source, "", syntax.clone()).ok()?;
    let spans = tokenize(source, false, syntax.clone()).map_while(Result::ok).map(|(_, span)| span);
    let token_starts = spans.map(|span| span.start_offset as usize).collect();
    let mut rewriter = Rewriter { source, token_starts, insertions: Vec::new() };
    rewriter.visit_statement(&tree);
    let mut insertions = rewriter.insertions;
    if insertions.is_empty() {
        return None;
    }
    insertions.sort_by_key(|(offset, _)| *offset);
    let (mut output, mut position) = (String::with_capacity(source.len()), 0);
    for (offset, text) in insertions {
        output.push_str(&source[position..offset]);
        output.push_str(&text);
        position = offset;
    }
    Some(output + &source[position..])
}

struct Rewriter<'s> {
    source: &'s str,
    token_starts: Vec<usize>,
    /// (offset, text to insert) pairs. Insertions at the same offset apply in list order, so an inner expression must
    /// be visited before the one around it.
    insertions: Vec<(usize, String)>,
}

impl Rewriter<'_> {
    fn visit_statement(&mut self, statement: &Stmt<'_>) {
        let expressions: Vec<&Expr<'_>> = match statement {
            Stmt::EmitExpr(node) => vec![&node.expr],
            Stmt::IfCond(node) => vec![&node.expr],
            Stmt::ForLoop(node) => [&node.iter].into_iter().chain(&node.filter_expr).collect(),
            Stmt::WithBlock(node) => node.assignments.iter().map(|(_, value)| value).collect(),
            Stmt::Set(node) => vec![&node.expr],
            Stmt::SetBlock(node) => node.filter.iter().collect(),
            Stmt::FilterBlock(node) => vec![&node.filter],
            Stmt::AutoEscape(node) => vec![&node.enabled],
            Stmt::Import(node) => vec![&node.expr],
            Stmt::FromImport(node) => vec![&node.expr],
            Stmt::Extends(node) => vec![&node.name],
            Stmt::Include(node) => vec![&node.name],
            Stmt::Macro(node) => node.defaults.iter().collect(),
            Stmt::CallBlock(node) => {
                let arguments = node.call.args.iter().map(argument_value);
                arguments.chain([&node.call.expr]).chain(&node.macro_decl.defaults).collect()
            }
            Stmt::Do(node) => node.call.args.iter().map(argument_value).chain([&node.call.expr]).collect(),
            Stmt::Template(_) | Stmt::EmitRaw(_) | Stmt::Block(_) => Vec::new(),
        };
        expressions.into_iter().for_each(|expression| self.visit_expression(expression));
        child_statements(statement).into_iter().flatten().for_each(|child| self.visit_statement(child));
    }

    fn visit_expression(&mut self, expression: &Expr<'_>) {
        use BinOpKind::{Eq, Gt, Gte, In, Lt, Lte, Ne};
        let operands = operands(expression);
        operands.iter().for_each(|operand| self.visit_expression(operand));
        match expression {
            Expr::BinOp(node) if matches!(node.op, In) => {
                self.wrap_in_filter(&node.left, FULL_SIZE_FILTER);
                self.wrap_in_filter(&node.right, CONTAINER_FILTER);
            }
            // Comparing with a short literal is cheap, because a comparison stops at the end of the shorter operand.
            Expr::BinOp(_) if operands.iter().any(|operand| is_short_literal(operand)) => {}
            Expr::BinOp(node) if matches!(node.op, Eq | Ne | Lt | Lte | Gt | Gte) => {
                operands.iter().for_each(|operand| self.wrap_in_filter(operand, FULL_SIZE_FILTER));
            }
            Expr::Compare(_) => operands.iter().for_each(|operand| self.wrap_in_filter(operand, FULL_SIZE_FILTER)),
            Expr::Map(node) => node.keys.iter().for_each(|key| self.wrap_in_filter(key, FULL_SIZE_FILTER)),
            Expr::Test(node) if !TYPE_TESTS.contains(&node.name) => {
                self.wrap_in_filter(&node.expr, FULL_SIZE_FILTER);
                node.args.first().into_iter().for_each(|first| self.parenthesize_bare_argument(argument_value(first)));
            }
            Expr::Filter(node) => self.meter_filter(node),
            Expr::GetItem(node) if !is_cheap_subscript(&node.subscript_expr) => {
                self.meter_indexed_value(&node.expr);
                self.wrap_in_filter(&node.subscript_expr, FULL_SIZE_FILTER);
            }
            Expr::Slice(node) => self.meter_indexed_value(&node.expr),
            _ => {}
        }
    }

    fn meter_filter(&mut self, filter: &Filter<'_>) {
        if matches!(filter.name, "default" | "d") {
            return;
        }
        let is_per_item = PER_ITEM_FILTERS.contains(&filter.name);
        if is_per_item || SELECTING_FILTERS.contains(&filter.name) {
            filter.expr.iter().for_each(|input| self.wrap_in_filter(input, FULL_SIZE_FILTER));
        }
        for (index, argument) in filter.args.iter().enumerate() {
            let is_attribute_name = index == 0 && matches!(filter.name, "selectattr" | "rejectattr");
            self.wrap_in_filter(
                argument_value(argument),
                if is_per_item || is_attribute_name { ARGUMENT_LIMIT_FILTER } else { FULL_SIZE_FILTER },
            );
        }
    }

    /// Applies `filter` to the value of the expression, unless that value is known to be small.
    fn wrap_in_filter(&mut self, expression: &Expr<'_>, filter: &str) {
        if is_short_literal(expression) || matches!(expression, Expr::UnaryOp(_) | Expr::Compare(_) | Expr::Test(_)) {
            return;
        }
        let Some(start) = self.start_of(expression) else { return };
        self.insertions.push((start, "(".to_owned()));
        self.insertions.push((expression.span().end_offset as usize, format!(")|{filter} ")));
    }

    /// Turns `is eq b[i]` into `is eq (b[i])`, so that a bracket inserted before `b` is not mistaken for the start of
    /// the argument list.
    fn parenthesize_bare_argument(&mut self, argument: &Expr<'_>) {
        if let Some(start) = self.start_of(argument)
            && matches!(argument, Expr::GetAttr(_) | Expr::GetItem(_) | Expr::Slice(_) | Expr::Call(_))
            && !self.source[..start].trim_end().ends_with(['(', '*', '='])
        {
            self.insertions.push((start, "(".to_owned()));
            self.insertions.push((argument.span().end_offset as usize, ")".to_owned()));
        }
    }

    /// Meters the value before a subscript. The closing bracket goes directly before the subscript, after any brackets
    /// around the value.
    fn meter_indexed_value(&mut self, expression: &Expr<'_>) {
        let next_token = self.token_starts.partition_point(|start| *start < expression.span().end_offset as usize);
        let end = self.token_starts[next_token..].iter().find(|start| !self.source[**start..].starts_with(')'));
        if let (Some(start), Some(&end)) = (self.start_of(expression), end) {
            self.insertions.push((start, "(".to_owned()));
            self.insertions.push((end, format!("|{TEXT_FILTER})")));
        }
    }

    /// Returns the offset of an expression's first token other than an opening bracket. For most expressions, the
    /// parser's span does not start there. `None` for the filters of a filter block, which have no input.
    fn start_of(&self, expression: &Expr<'_>) -> Option<usize> {
        let span_start = expression.span().start_offset as usize;
        match expression {
            Expr::Var(_) | Expr::Const(_) | Expr::List(_) | Expr::Map(_) => Some(span_start),
            Expr::Filter(node) => self.start_of(node.expr.as_ref()?),
            // `a not in b` and `a is not b` are unary operations too, but do not start with their operator.
            Expr::UnaryOp(node) => {
                let starts_with_operator = ["not", "-"].iter().any(|word| self.source[span_start..].starts_with(word));
                let operand_start = self.start_of(&node.expr)?;
                Some(if starts_with_operator { span_start.min(operand_start) } else { operand_start })
            }
            _ => operands(expression).first().map_or(Some(span_start), |first| self.start_of(first)),
        }
    }
}

/// Returns the expressions directly inside an expression, starting with the one that is written first.
fn operands<'e, 'a>(expression: &'e Expr<'a>) -> Vec<&'e Expr<'a>> {
    match expression {
        Expr::Var(_) | Expr::Const(_) => Vec::new(),
        Expr::BinOp(node) => vec![&node.left, &node.right],
        Expr::Compare(node) => [&node.expr].into_iter().chain(node.ops.iter().map(|op| &op.expr)).collect(),
        Expr::UnaryOp(node) => vec![&node.expr],
        Expr::IfExpr(node) => [&node.true_expr, &node.test_expr].into_iter().chain(&node.false_expr).collect(),
        Expr::Filter(node) => node.expr.iter().chain(node.args.iter().map(argument_value)).collect(),
        Expr::Test(node) => [&node.expr].into_iter().chain(node.args.iter().map(argument_value)).collect(),
        Expr::Call(node) => [&node.expr].into_iter().chain(node.args.iter().map(argument_value)).collect(),
        Expr::GetAttr(node) => vec![&node.expr],
        Expr::GetItem(node) => vec![&node.expr, &node.subscript_expr],
        Expr::Slice(node) => [&node.expr].into_iter().chain(&node.start).chain(&node.stop).chain(&node.step).collect(),
        Expr::List(node) => node.items.iter().collect(),
        Expr::Tuple(node) => node.items.iter().collect(),
        Expr::Map(node) => node.keys.iter().chain(&node.values).collect(),
    }
}

fn is_short_literal(expression: &Expr<'_>) -> bool {
    matches!(expression, Expr::Const(node) if node.value.as_str().is_none_or(|text| text.len() <= MAX_FREE_LITERAL_BYTES))
}

fn is_cheap_subscript(subscript: &Expr<'_>) -> bool {
    let Expr::Const(node) = subscript else { return false };
    is_short_literal(subscript) && node.value.as_i64().is_none_or(|index| (0..=MAX_FREE_INDEX).contains(&index))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::syntax;

    #[test]
    fn only_operations_on_values_of_unknown_size_are_rewritten() {
        assert_eq!(rewrite("a == b {{ a == 'x' }} {{ items[0].name|upper }} {{ a is defined }}", &syntax()), None);
        for (source, expected) in [
            ("{{ a.b==c }}", "{{ (a.b)|metered ==(c)|metered  }}"),
            ("{{ (a or b) != [c] }}", "{{ ((a or b)|metered ) != ([c])|metered  }}"),
            ("{{ a not in b }}", "{{ (a)|metered  not in (b)|metered_container  }}"),
            ("{{ (a or b)[i].c }}", "{{ ((a or b)|metered_text)[(i)|metered ].c }}"),
            ("{{ a.b[1:] }}", "{{ (a.b|metered_text)[1:] }}"),
            ("{{ a|list|sort(attribute=b) }}", "{{ (a|list)|metered |sort(attribute=(b)|metered_per_item ) }}"),
        ] {
            assert_eq!(rewrite(source, &syntax()).as_deref(), Some(expected), "{source}");
        }
    }
}
