//! Inserts filters where the template engine has no hook. For table cells, `points > 100` becomes
//! `(points, ">", 100)|cell_compare`, and `if vip` becomes `if vip|cell_condition`. For checked values, comparisons are
//! rewritten likewise, and `name|upper` becomes `name|checked_text("name")|upper`. Everything else, including line
//! numbers, stays as it is.

mod checks;
mod number_types;

use minijinja::Environment;
use minijinja::machinery::ast::{BinOpKind, CallArg, Expr, Filter, Stmt, UnaryOpKind};
use minijinja::machinery::{Span, parse, tokenize};
use minijinja::syntax::SyntaxConfig;

use crate::cells::operators::{
    COMPARE_FILTER, CONDITION_FILTER, MAYBE_NUMBER_FILTER, NUMBER_FILTER, TERM_FILTER, TIME_FILTER, input_conversion,
};
use crate::comparisons;
use crate::conditions::attributes::{find_flags, respelled_input};
use crate::grammar::{argument_value, child_statements};
use crate::nulls::{NOT_NULL_FILTER, NULLABLE_PREFIX, OR_EMPTY_FILTER, WITHOUT_NULLS_FILTER, nullable_filters};
use crate::people::attributes::{self, EQUALITY_FILTER, FALLBACK_FILTER, FLAG_FILTER};
use crate::rules;

/// Reads a member of any value, or returns `none`. Unlike a filter, a method binds as tightly as the lookup it replaces.
pub const OPTIONAL_MEMBER_METHOD: &str = "optional__member";
/// Maximum number of a sum's variables that are checked for text.
const MAX_CHECKED_TERMS: usize = 8;
/// Filters whose result may be a number or a cell, rather than always text.
const NON_TEXT_FILTERS: &[&str] = &[
    "abs", "count", "d", "default", "first", "float", "int", "last", "length", "max", "min", "number", "round", "sum",
];

/// Which filters to insert.
#[derive(Clone, Copy, Default)]
pub struct Rewrites {
    /// Use the parsed values of table cells.
    pub cells: bool,
    /// Check comparisons and nulls, as [`RenderRules::V2`](crate::RenderRules::V2) requires.
    pub checks: bool,
    /// Give a person's attributes their meanings, as [`RenderRules::V5`](crate::RenderRules::V5) requires.
    pub attributes: bool,
    /// The source is a workflow's condition, in which every comparison is checked and nothing is printed.
    pub is_condition: bool,
}

/// Returns a copy of the environment with every file rewritten, or `None` if one then exceeds the nesting limit.
pub fn rewrite_environment(original: &Environment<'static>, rewrites: Rewrites) -> Option<Environment<'static>> {
    let mut environment = original.clone();
    if rewrites.checks {
        rules::register(&mut environment);
    }
    if rewrites.attributes {
        attributes::register(&mut environment);
    }
    for (path, file) in original.templates() {
        if let Some(source) = rewrite(file.source(), original.syntax(), rewrites) {
            environment.add_template_owned(path.to_owned(), source).ok()?;
        }
    }
    Some(environment)
}

/// Returns the rewritten source, or `None` if nothing in it needs to change.
pub fn rewrite(source: &str, syntax: &SyntaxConfig, rewrites: Rewrites) -> Option<String> {
    visit_source(source, syntax, rewrites)?.apply_edits()
}

/// Whether the source may render differently if an exact number is replaced by a float.
pub fn may_depend_on_number_type(source: &str) -> bool {
    visit_source(source, &crate::language::syntax(), Rewrites::default())
        .is_none_or(|rewriter| !rewriter.is_number_neutral)
}

fn visit_source<'s>(source: &'s str, syntax: &SyntaxConfig, rewrites: Rewrites) -> Option<Rewriter<'s>> {
    let tree = parse(source, "", syntax.clone()).ok()?;
    let spans = tokenize(source, false, syntax.clone()).map_while(Result::ok).map(|(_, span)| span);
    let tokens = spans.map(|span| (span.start_offset as usize, span.end_offset as usize)).collect();
    let mut rewriter = Rewriter {
        source,
        rewrites,
        is_in_test: rewrites.is_condition,
        is_in_expression: false,
        is_number_neutral: true,
        tokens,
        edits: Vec::new(),
    };
    rewriter.visit_statement(&tree);
    Some(rewriter)
}

/// Removes the inserted conversions from a piece of rewritten source.
pub fn remove_conversions(text: &str) -> String {
    let filters = [COMPARE_FILTER, CONDITION_FILTER, MAYBE_NUMBER_FILTER, NUMBER_FILTER, TERM_FILTER, TIME_FILTER];
    filters.iter().fold(text.to_owned(), |text, filter| text.replace(&format!("|{filter}"), ""))
}

/// Removes the inserted checks from a piece of rewritten source.
pub fn remove_checks(text: &str) -> String {
    let text = text.replace(NULLABLE_PREFIX, "");
    let restore = |text: String, operator: &str| text.replace(&format!(r#", "{operator}", "#), operator);
    let text =
        comparisons::COMPARISON_TESTS.iter().map(|(operator, _)| *operator).chain(["not in"]).fold(text, restore);
    let mut pieces = text.split("|checked_");
    let first_piece = pieces.next();
    first_piece.into_iter().chain(pieces.map(|piece| piece.split_once(')').map_or("", |(_, rest)| rest))).collect()
}

/// Replaces the bytes from `start` to `end`, which are equal for an insertion.
struct Edit {
    start: usize,
    end: usize,
    text: String,
}

struct Rewriter<'s> {
    source: &'s str,
    rewrites: Rewrites,
    /// Whether the current expression only decides a branch. Its nulls are never printed, so they are no error.
    is_in_test: bool,
    is_in_expression: bool,
    /// Whether every expression so far is [neutral](number_types::is_neutral).
    is_number_neutral: bool,
    /// The start and end of every token.
    tokens: Vec<(usize, usize)>,
    /// Edits at one offset apply in this order, so an inner expression must be visited before the one around it.
    edits: Vec<Edit>,
}

impl Rewriter<'_> {
    fn apply_edits(mut self) -> Option<String> {
        if self.edits.is_empty() {
            return None;
        }
        self.edits.sort_by_key(|edit| edit.start);
        let (mut output, mut position) = (String::with_capacity(self.source.len()), 0);
        for edit in &self.edits {
            output.push_str(self.source.get(position..edit.start)?);
            output.push_str(&edit.text);
            position = edit.end;
            // The source may have a keyword directly after a bracket, as in `a[0]or b`. After an inserted filter name,
            // that keyword needs a space.
            let is_before_word = self.source.get(position..)?.starts_with(char::is_alphabetic);
            if is_before_word && edit.text.ends_with(char::is_alphabetic) {
                output.push(' ');
            }
        }
        output.push_str(self.source.get(position..)?);
        Some(output)
    }

    fn insert(&mut self, offset: u32, text: String) {
        self.edits.push(Edit { start: offset as usize, end: offset as usize, text });
    }

    fn visit_statement(&mut self, statement: &Stmt<'_>) {
        match statement {
            Stmt::EmitExpr(node) => self.visit(&node.expr),
            Stmt::IfCond(node) => self.visit_test(&node.expr),
            Stmt::ForLoop(node) => {
                self.visit(&node.iter);
                node.filter_expr.iter().for_each(|condition| self.visit_test(condition));
            }
            Stmt::WithBlock(node) => node.assignments.iter().for_each(|(_, value)| self.visit(value)),
            Stmt::Set(node) => self.visit(&node.expr),
            Stmt::SetBlock(node) => node.filter.iter().for_each(|filter| self.visit(filter)),
            Stmt::FilterBlock(node) => self.visit(&node.filter),
            Stmt::AutoEscape(node) => self.visit(&node.enabled),
            Stmt::Import(node) => self.visit(&node.expr),
            Stmt::FromImport(node) => self.visit(&node.expr),
            Stmt::Extends(node) => self.visit(&node.name),
            Stmt::Include(node) => self.visit(&node.name),
            Stmt::Macro(node) => node.defaults.iter().for_each(|default| self.visit(default)),
            Stmt::CallBlock(node) => {
                self.is_number_neutral &= matches!(node.call.expr, Expr::Var(_));
                self.visit_arguments(&node.call.args);
                node.macro_decl.defaults.iter().for_each(|default| self.visit(default));
            }
            Stmt::Do(node) => self.visit_arguments(&node.call.args),
            Stmt::Template(_) | Stmt::EmitRaw(_) | Stmt::Block(_) => {}
        }
        child_statements(statement).into_iter().flatten().for_each(|child| self.visit_statement(child));
    }

    fn visit_arguments(&mut self, arguments: &[CallArg<'_>]) {
        arguments.iter().for_each(|argument| self.visit(argument_value(argument)));
    }

    fn visit_and_convert(&mut self, expression: &Expr<'_>, filter: &str) {
        self.visit(expression);
        self.insert_conversion(expression, filter);
    }

    fn visit_test(&mut self, expression: &Expr<'_>) {
        let was_in_test = std::mem::replace(&mut self.is_in_test, true);
        self.visit_and_convert(expression, CONDITION_FILTER);
        self.is_in_test = was_in_test;
    }

    fn visit(&mut self, expression: &Expr<'_>) {
        let was_in_expression = std::mem::replace(&mut self.is_in_expression, true);
        if self.rewrites.attributes && !was_in_expression {
            find_flags(expression, self.is_in_test).into_iter().for_each(|flag| self.insert_flag_filter(flag));
        }
        let was_in_test = self.is_in_test;
        self.is_in_test |= checks::is_boolean(expression);
        self.is_number_neutral &= number_types::is_neutral(expression);
        self.visit_parts(expression);
        self.is_in_test = was_in_test;
        self.is_in_expression = was_in_expression;
    }

    /// The filter goes before any that would copy an attribute's text, after which it could not be recognised.
    fn insert_flag_filter(&mut self, flag: &Expr<'_>) {
        if let Some(input) = respelled_input(flag) {
            return self.insert_flag_filter(input);
        }
        if matches!(flag, Expr::Var(_) | Expr::GetAttr(_) | Expr::GetItem(_) | Expr::Filter(_) | Expr::Call(_)) {
            self.insert(flag.span().end_offset, format!("|{FLAG_FILTER}()"));
        }
    }

    /// Makes an attribute that is `false` yield to the fallback after `or` or in `default(…, true)`.
    fn insert_fallback_filter(&mut self, expression: &Expr<'_>) {
        if self.rewrites.attributes {
            self.insert_check(expression, &|_| format!("{FALLBACK_FILTER}()"));
        }
    }

    fn visit_parts(&mut self, expression: &Expr<'_>) {
        match expression {
            Expr::Var(_) | Expr::Const(_) => {}
            Expr::BinOp(node) => self.visit_binary(expression, node.op, [&node.left, &node.right]),
            Expr::Compare(node) => {
                let operands: Vec<_> = [&node.expr].into_iter().chain(node.ops.iter().map(|op| &op.expr)).collect();
                operands.iter().for_each(|operand| self.visit(operand));
                self.rewrite_comparison(node.span(), &operands);
            }
            Expr::UnaryOp(node) if matches!(node.op, UnaryOpKind::Not) => {
                self.visit_and_convert(&node.expr, CONDITION_FILTER);
            }
            Expr::UnaryOp(node) if matches!(node.expr, Expr::Const(_)) => {}
            Expr::UnaryOp(node) if !self.rewrites.cells => self.visit(&node.expr),
            // Parenthesise the operand, because a minus sign binds tighter than a filter.
            Expr::UnaryOp(node) => {
                self.insert(node.span().start_offset + 1, "(".into());
                self.visit_and_convert(&node.expr, NUMBER_FILTER);
                self.insert(node.span().end_offset, ")".into());
            }
            Expr::IfExpr(node) => {
                self.visit_test(&node.test_expr);
                [&node.true_expr].into_iter().chain(&node.false_expr).for_each(|branch| self.visit(branch));
            }
            Expr::Filter(node) => self.visit_filter(node, node.span()),
            Expr::Test(node) => {
                self.visit(&node.expr);
                if matches!(node.name, "odd" | "even" | "divisibleby") {
                    self.insert_conversion(&node.expr, NUMBER_FILTER);
                }
                self.visit_arguments(&node.args);
            }
            Expr::Call(node) if matches!(&node.expr, Expr::Var(function) if function.id == "range") => {
                node.args.iter().for_each(|argument| self.visit_and_convert(argument_value(argument), NUMBER_FILTER));
            }
            Expr::Call(node) => {
                self.visit(&node.expr);
                self.visit_arguments(&node.args);
            }
            Expr::GetAttr(node) => self.visit_lookup(expression, &node.expr, None),
            Expr::GetItem(node) => self.visit_lookup(expression, &node.expr, Some(&node.subscript_expr)),
            Expr::Slice(node) => {
                self.visit(&node.expr);
                [&node.start, &node.stop, &node.step]
                    .into_iter()
                    .flatten()
                    .for_each(|end| self.visit_and_convert(end, NUMBER_FILTER));
            }
            Expr::List(node) => node.items.iter().for_each(|item| self.visit(item)),
            Expr::Tuple(node) => node.items.iter().for_each(|item| self.visit(item)),
            Expr::Map(node) => node.keys.iter().chain(&node.values).for_each(|item| self.visit(item)),
        }
    }

    /// In a condition, makes every lookup below `steps.NAME.data` optional.
    fn visit_lookup(&mut self, lookup: &Expr<'_>, parent: &Expr<'_>, subscript: Option<&Expr<'_>>) {
        [parent].into_iter().chain(subscript).for_each(|part| self.visit(part));
        if !self.rewrites.is_condition || depth_below_steps(parent).is_none_or(|depth| depth < 2) {
            return;
        }
        let Some((start, opener_end)) = self.tokens_after(parent).next() else { return };
        let end = lookup.span().end_offset as usize;
        if let Expr::GetAttr(node) = lookup {
            self.edits.push(Edit { start, end, text: format!(r#".{OPTIONAL_MEMBER_METHOD}("{}")"#, node.name) });
        } else {
            // An index is written as `[0]` or `.0`.
            let closer_start = end - usize::from(&self.source[start..opener_end] == "[");
            self.edits.push(Edit { start, end: opener_end, text: format!(".{OPTIONAL_MEMBER_METHOD}(") });
            self.edits.push(Edit { start: closer_start, end, text: ")".into() });
        }
    }

    fn visit_filter(&mut self, node: &Filter<'_>, span: Span) {
        node.expr.iter().for_each(|input| self.visit(input));
        let has_base = node.args.iter().any(|argument| matches!(argument, CallArg::Kwarg("base", _)));
        let conversion = input_conversion(node.name, node.args.len(), has_base);
        if let (Some(input), Some(conversion)) = (&node.expr, conversion) {
            self.insert_conversion(input, conversion);
            if conversion == CONDITION_FILTER {
                self.insert_fallback_filter(input);
            }
        }
        self.visit_arguments(&node.args);
        let Some(input) = node.expr.as_ref().filter(|_| self.rewrites.checks) else { return };
        match (node.name, node.args.first()) {
            (filter, _) if self.is_in_test && nullable_filters().any(|name| name == filter) => {
                self.insert(span.start_offset, NULLABLE_PREFIX.into());
            }
            ("map", Some(CallArg::Pos(Expr::Const(filter))))
                if filter.value.as_str().is_some_and(checks::prints_null) =>
            {
                self.insert_null_removal(input)
            }
            ("selectattr" | "rejectattr", Some(CallArg::Pos(Expr::Const(path))))
                if self.rewrites.attributes
                    && node.args.len() == 1
                    && path.value.as_str().is_some_and(|path| path.contains("attributes.")) =>
            {
                self.insert(path.span().end_offset, format!(r#", "{FLAG_FILTER}""#));
            }
            ("count" | "length", _) if self.is_in_test => self.insert_null_check(input),
            ("format" | "replace", _) => {
                self.insert_null_check(input);
                node.args.iter().for_each(|argument| self.insert_null_check(argument_value(argument)));
            }
            (filter, _) if checks::prints_null(filter) => self.insert_null_check(input),
            _ => {}
        }
    }

    fn insert_null_removal(&mut self, list: &Expr<'_>) {
        let filter = format!("{WITHOUT_NULLS_FILTER}()");
        match list {
            Expr::List(_) | Expr::Slice(_) => self.insert(list.span().end_offset, format!("|{filter}")),
            _ => self.insert_check(list, &|_| filter.clone()),
        }
    }

    fn insert_null_check(&mut self, expression: &Expr<'_>) {
        if self.is_in_test {
            return self.insert_check(expression, &|_| format!("{OR_EMPTY_FILTER}()"));
        }
        self.insert_check(expression, &|part| format!(r#"{NOT_NULL_FILTER}("{}")"#, checks::variable_name(part)));
    }

    /// Applies a filter to each part of the expression that may be null and may become the result.
    fn insert_check(&mut self, expression: &Expr<'_>, filter_for: &dyn Fn(&Expr<'_>) -> String) {
        match expression {
            _ if !self.rewrites.checks || !(self.is_in_test || checks::may_be_null(expression)) => {}
            Expr::Var(_) | Expr::GetAttr(_) | Expr::GetItem(_) | Expr::Filter(_) => {
                self.insert(expression.span().end_offset, format!("|{}", filter_for(expression)));
            }
            Expr::IfExpr(node) => [&node.true_expr]
                .into_iter()
                .chain(&node.false_expr)
                .for_each(|branch| self.insert_check(branch, filter_for)),
            Expr::BinOp(node) if matches!(node.op, BinOpKind::ScAnd | BinOpKind::ScOr) => {
                if matches!(node.op, BinOpKind::ScAnd) {
                    self.insert_check(&node.left, filter_for);
                }
                self.insert_check(&node.right, filter_for);
            }
            _ => {}
        }
    }

    fn visit_binary(&mut self, binary_expression: &Expr<'_>, operator: BinOpKind, [left, right]: [&Expr<'_>; 2]) {
        use BinOpKind::{Add, Concat, Div, Eq, FloorDiv, Gt, Gte, In, Lt, Lte, Mul, Ne, Pow, Rem, ScAnd, ScOr, Sub};
        match operator {
            Eq | Ne | Lt | Lte | Gt | Gte | In => {
                for operand in [left, right] {
                    self.visit(operand);
                    // `note|trim != ""` must be false for null.
                    if matches!(operator, Eq | Ne)
                        && matches!(operand, Expr::Filter(filter) if checks::prints_null(filter.name))
                    {
                        self.insert_null_check(operand);
                    }
                }
                if self.rewrites.cells || self.rewrites.is_condition || checks::may_mix_types(operator, [left, right]) {
                    self.rewrite_comparison(binary_expression.span(), &[left, right]);
                } else if self.rewrites.attributes && matches!(operator, Eq | Ne | In) {
                    self.rewrite_as_filter(binary_expression.span(), &[left, right], &format!("{EQUALITY_FILTER}()"));
                }
            }
            ScAnd | ScOr => {
                self.visit_and_convert(left, CONDITION_FILTER);
                if matches!(operator, ScOr) {
                    self.insert_fallback_filter(left);
                }
                self.visit(right);
            }
            Sub | Mul | Div | FloorDiv | Rem | Pow => {
                self.visit_and_convert(left, NUMBER_FILTER);
                self.visit_and_convert(right, NUMBER_FILTER);
            }
            Add => self.visit_sum(binary_expression),
            Concat => {
                for operand in [left, right] {
                    self.visit(operand);
                    self.insert_null_check(operand);
                }
            }
        }
    }

    /// `+` adds numbers and joins text, so the terms are converted only if none of them is text.
    fn visit_sum(&mut self, sum: &Expr<'_>) {
        let mut terms = Vec::new();
        collect_terms(sum, &mut terms);
        terms.iter().for_each(|term| self.visit(term));
        if terms.iter().any(|term| is_always_text(term)) {
            return;
        }
        let variables = terms.iter().filter_map(|term| if let Expr::Var(node) = term { Some(node.id) } else { None });
        let filter = format!("{TERM_FILTER}({})", variables.take(MAX_CHECKED_TERMS).collect::<Vec<_>>().join(", "));
        terms.iter().for_each(|term| self.insert_conversion(term, &filter));
    }

    fn rewrite_comparison(&mut self, span: Span, operands: &[&Expr<'_>]) {
        let filter = if self.rewrites.cells {
            COMPARE_FILTER.to_owned()
        } else {
            let names: Vec<String> = operands.iter().map(|operand| checks::variable_name(operand)).collect();
            format!(r#"{}("{}")"#, comparisons::COMPARE_FILTER, names.join(","))
        };
        self.rewrite_as_filter(span, operands, &filter);
    }

    /// Rewrites a comparison as a call of `filter`. The parser's `span` begins at the token before the comparison, so
    /// the comparison starts at the next token.
    fn rewrite_as_filter(&mut self, span: Span, operands: &[&Expr<'_>], filter: &str) {
        let first_token_index = self.tokens.partition_point(|(start, _)| *start <= span.start_offset as usize);
        let operators: Option<Vec<Edit>> =
            operands[..operands.len() - 1].iter().map(|operand| self.operator_edit_after(operand)).collect();
        let (Some(&(start, _)), Some(operators)) = (self.tokens.get(first_token_index), operators) else { return };
        self.edits.push(Edit { start, end: start, text: "(".into() });
        self.edits.extend(operators);
        self.insert(span.end_offset, format!(")|{filter} "));
    }

    /// Returns the tokens after an expression, without closing parentheses.
    fn tokens_after(&self, expression: &Expr<'_>) -> impl Iterator<Item = (usize, usize)> {
        let next_token_index = self.tokens.partition_point(|(start, _)| *start < expression.span().end_offset as usize);
        self.tokens[next_token_index..].iter().copied().filter(|(start, end)| &self.source[*start..*end] != ")")
    }

    /// Returns the edit that turns the operator after `operand` into a string item of the compare filter's input.
    fn operator_edit_after(&self, operand: &Expr<'_>) -> Option<Edit> {
        let mut tokens = self.tokens_after(operand);
        let (start, end) = tokens.next()?;
        let (operator, end) = match &self.source[start..end] {
            "not" => ("not in", tokens.next()?.1),
            operator => (operator, end),
        };
        let line_breaks = "\n".repeat(self.source[start..end].matches('\n').count());
        Some(Edit { start, end, text: format!(", \"{operator}\", {line_breaks}") })
    }

    /// Applies `filter` to each part of the expression whose value may be a cell and may become the result.
    fn insert_conversion(&mut self, expression: &Expr<'_>, filter: &str) {
        match expression {
            _ if !(self.rewrites.cells || self.rewrites.is_condition && filter == CONDITION_FILTER) => {}
            Expr::Var(_) | Expr::GetAttr(_) | Expr::GetItem(_) | Expr::Filter(_) | Expr::Call(_) => {
                self.insert(expression.span().end_offset, format!("|{filter}"));
            }
            Expr::IfExpr(node) => {
                [&node.true_expr]
                    .into_iter()
                    .chain(&node.false_expr)
                    .for_each(|branch| self.insert_conversion(branch, filter));
            }
            Expr::BinOp(node) if matches!(node.op, BinOpKind::ScAnd | BinOpKind::ScOr) => {
                // The left side has already been converted to a condition.
                if filter != CONDITION_FILTER {
                    self.insert_conversion(&node.left, filter);
                }
                self.insert_conversion(&node.right, filter);
            }
            _ => {}
        }
    }
}

/// Returns the number of lookups in a path that starts at the variable `steps`.
fn depth_below_steps(path: &Expr<'_>) -> Option<usize> {
    match path {
        Expr::Var(node) if node.id == "steps" => Some(0),
        Expr::GetAttr(node) => Some(depth_below_steps(&node.expr)? + 1),
        Expr::GetItem(node) => Some(depth_below_steps(&node.expr)? + 1),
        _ => None,
    }
}

fn collect_terms<'e, 'a>(expression: &'e Expr<'a>, terms: &mut Vec<&'e Expr<'a>>) {
    match expression {
        Expr::BinOp(node) if matches!(node.op, BinOpKind::Add) => {
            collect_terms(&node.left, terms);
            collect_terms(&node.right, terms);
        }
        _ => terms.push(expression),
    }
}

/// Whether an expression always evaluates to text, regardless of the data.
fn is_always_text(expression: &Expr<'_>) -> bool {
    match expression {
        Expr::Const(node) => node.value.as_str().is_some(),
        Expr::BinOp(node) => matches!(node.op, BinOpKind::Concat),
        Expr::Filter(node) => !NON_TEXT_FILTERS.contains(&node.name),
        Expr::IfExpr(node) => is_always_text(&node.true_expr) || node.false_expr.as_ref().is_some_and(is_always_text),
        Expr::Slice(_) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::syntax;

    #[test]
    fn only_uses_that_depend_on_a_type_are_rewritten() {
        let cells = Rewrites { cells: true, ..Rewrites::default() };
        assert_eq!(rewrite("a > b {{ name|upper ~ zip + '!' }} {# a > b #}", &syntax(), cells), None);
        for (source, expected) in [
            ("{% if vip %}{% endif %}", "{% if vip|cell_condition %}{% endif %}"),
            ("{{ a.b>1 }}", r#"{{ (a.b, ">", 1)|cell_compare  }}"#),
            ("{{ not (a) not in (b) }}", r#"{{ not ((a) , "not in",  (b))|cell_compare  }}"#),
            ("{{ 1<a<=2 }}", r#"{{ (1, "<", a, "<=", 2)|cell_compare  }}"#),
            ("{{ -a*(b or 1) }}", "{{ -(a|cell_number)*(b|cell_condition|cell_number or 1) }}"),
            ("{{ a[0]or b }}", "{{ a[0]|cell_condition or b }}"),
            ("{{ a+1 }}", "{{ a|cell_term(a)+1 }}"),
            ("{{ due|default(x)|date }}", "{{ due|default(x)|cell_time|date }}"),
        ] {
            assert_eq!(rewrite(source, &syntax(), cells).as_deref(), Some(expected), "{source}");
        }
    }
}
