//! Finds where a condition reads a recipient's attributes. They can only be text, so one that is used as true or false
//! has to be converted.

use minijinja::machinery::ast::{BinOpKind, CallArg, Expr, UnaryOpKind};
use minijinja::machinery::parse_expr;

/// Replaces the engine's filter of this name, for which all text is true.
pub(super) const FLAG_FILTER: &str = "bool";
/// Converts only a word for true or false. It precedes the tests `is true` and `is false`.
pub(super) const FLAG_WORD_FILTER: &str = "checked_flag_word";

/// One place where a condition reads an attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttributeUse {
    pub name: String,
    /// `None` unless the attribute is compared directly with a literal.
    pub test: Option<AttributeTest>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttributeTest {
    /// `==`, `!=`, or an item of the list after `in`.
    EqualsText(String),
    OrderedWithText(String),
    OrderedWithNumber,
}

/// Lists the attributes that a valid condition names.
#[must_use]
pub fn attribute_uses(condition: &str) -> Vec<AttributeUse> {
    let mut uses = Vec::new();
    if let Ok(expression) = parse_expr(condition) {
        collect_uses(&expression, &mut uses);
    }
    uses
}

fn collect_uses(expression: &Expr<'_>, uses: &mut Vec<AttributeUse>) {
    if let Some(name) = attribute_name(expression) {
        return uses.push(AttributeUse { name, test: None });
    }
    if let Expr::BinOp(node) = expression {
        let found = compared_attributes(node.op, &node.left, &node.right);
        if !found.is_empty() {
            return uses.extend(found);
        }
    }
    children(expression).into_iter().for_each(|child| collect_uses(child, uses));
}

/// Returns the uses in a comparison of an attribute with literals, and nothing for any other operation.
fn compared_attributes(operator: BinOpKind, left: &Expr<'_>, right: &Expr<'_>) -> Vec<AttributeUse> {
    use BinOpKind::{Eq, Gt, Gte, In, Lt, Lte, Ne};
    if matches!(operator, In) && is_attributes(right) {
        return Vec::from_iter(text_literal(left).map(|name| AttributeUse { name, test: None }));
    }
    let name_and_other =
        attribute_name(left).map(|name| (name, right)).or_else(|| Some((attribute_name(right)?, left)));
    let Some((name, other)) = name_and_other else { return Vec::new() };
    let tests = match (operator, other) {
        (Eq | Ne, _) => Vec::from_iter(text_literal(other).map(AttributeTest::EqualsText)),
        (In, Expr::List(list)) => list.items.iter().filter_map(text_literal).map(AttributeTest::EqualsText).collect(),
        (Lt | Lte | Gt | Gte, Expr::Const(_)) => {
            vec![text_literal(other).map_or(AttributeTest::OrderedWithNumber, AttributeTest::OrderedWithText)]
        }
        _ => Vec::new(),
    };
    tests.into_iter().map(|test| AttributeUse { name: name.clone(), test: Some(test) }).collect()
}

/// Puts [`FLAG_FILTER`] after each attribute that decides the condition by being true or false. In
/// `(country or "SE") == "NO"`, none does.
pub(super) fn with_flag_filters(condition: &str) -> String {
    let mut text = condition.to_owned();
    let mut offsets = Vec::new();
    if condition.contains("attributes")
        && let Ok(expression) = parse_expr(condition)
    {
        let flags = find_flags(&expression, true).into_iter().map(|flag| (flag, FLAG_FILTER));
        let tested = find_tested_flags(&expression).into_iter().map(|flag| (flag, FLAG_WORD_FILTER));
        let attributes = flags.chain(tested).filter(|(flag, _)| is_attribute_text(flag));
        offsets.extend(attributes.map(|(flag, filter)| (flag.span().end_offset as usize, filter)));
    }
    offsets.sort_unstable();
    for (offset, filter) in offsets.into_iter().rev().filter(|(offset, _)| condition.is_char_boundary(*offset)) {
        text.insert_str(offset, &format!("|{filter} "));
    }
    text
}

/// Returns the operands of `is true` and `is false`.
fn find_tested_flags<'e, 's>(expression: &'e Expr<'s>) -> Vec<&'e Expr<'s>> {
    let own = match expression {
        Expr::Test(test) if matches!(test.name, "true" | "false") => Some(&test.expr),
        _ => None,
    };
    children(expression).into_iter().flat_map(find_tested_flags).chain(own).collect()
}

/// Returns the operands of which only the truth matters, and not the value. `is_flag` says that of `expression`.
pub fn find_flags<'e, 's>(expression: &'e Expr<'s>, is_flag: bool) -> Vec<&'e Expr<'s>> {
    match expression {
        Expr::UnaryOp(node) if matches!(node.op, UnaryOpKind::Not) => find_flags(&node.expr, true),
        Expr::BinOp(node) if matches!(node.op, BinOpKind::ScAnd | BinOpKind::ScOr) => {
            let left = find_flags(&node.left, is_flag || matches!(node.op, BinOpKind::ScAnd));
            [left, find_flags(&node.right, is_flag)].concat()
        }
        Expr::IfExpr(node) => {
            let branches = [&node.true_expr].into_iter().chain(&node.false_expr);
            let in_branches = branches.flat_map(|branch| find_flags(branch, is_flag));
            find_flags(&node.test_expr, true).into_iter().chain(in_branches).collect()
        }
        _ => {
            let is_conversion = matches!(expression, Expr::Filter(filter) if filter.name == FLAG_FILTER);
            let in_children = children(expression).into_iter().flat_map(|child| find_flags(child, is_conversion));
            in_children.chain(is_flag.then_some(expression)).collect()
        }
    }
}

/// Returns the input of a filter that changes at most case or spacing.
pub fn respelled_input<'e, 's>(expression: &'e Expr<'s>) -> Option<&'e Expr<'s>> {
    match expression {
        Expr::Filter(filter) if matches!(filter.name, "lower" | "upper" | "trim" | "string") => filter.expr.as_ref(),
        _ => None,
    }
}

/// Whether the expression is an attribute, with at most a change of case or spacing.
fn is_attribute_text(expression: &Expr<'_>) -> bool {
    respelled_input(expression).map_or_else(|| attribute_name(expression).is_some(), is_attribute_text)
}

/// Returns `NAME` for `recipient.attributes.NAME`.
fn attribute_name(expression: &Expr<'_>) -> Option<String> {
    as_member(expression).filter(|member| is_attributes(member.parent)).map(|member| member.name)
}

fn is_attributes(expression: &Expr<'_>) -> bool {
    as_member(expression).is_some_and(|member| {
        member.name == "attributes" && matches!(member.parent, Expr::Var(variable) if variable.id == "recipient")
    })
}

/// `parent.name` or `parent["name"]`.
struct Member<'e, 's> {
    parent: &'e Expr<'s>,
    name: String,
}

fn as_member<'e, 's>(expression: &'e Expr<'s>) -> Option<Member<'e, 's>> {
    match expression {
        Expr::GetAttr(node) => Some(Member { parent: &node.expr, name: node.name.to_owned() }),
        Expr::GetItem(node) => Some(Member { parent: &node.expr, name: text_literal(&node.subscript_expr)? }),
        _ => None,
    }
}

fn text_literal(expression: &Expr<'_>) -> Option<String> {
    let Expr::Const(literal) = expression else { return None };
    literal.value.as_str().map(str::to_owned)
}

fn children<'e, 's>(expression: &'e Expr<'s>) -> Vec<&'e Expr<'s>> {
    let argument = |argument: &'e CallArg<'s>| match argument {
        CallArg::Pos(value) | CallArg::Kwarg(_, value) | CallArg::PosSplat(value) | CallArg::KwargSplat(value) => value,
    };
    match expression {
        Expr::Var(_) | Expr::Const(_) => Vec::new(),
        Expr::Slice(node) => vec![&node.expr],
        Expr::UnaryOp(node) => vec![&node.expr],
        Expr::BinOp(node) => vec![&node.left, &node.right],
        Expr::Compare(node) => [&node.expr].into_iter().chain(node.ops.iter().map(|operand| &operand.expr)).collect(),
        Expr::IfExpr(node) => [&node.test_expr, &node.true_expr].into_iter().chain(&node.false_expr).collect(),
        Expr::Filter(node) => node.expr.iter().chain(node.args.iter().map(argument)).collect(),
        Expr::Test(node) => [&node.expr].into_iter().chain(node.args.iter().map(argument)).collect(),
        Expr::GetAttr(node) => vec![&node.expr],
        Expr::GetItem(node) => vec![&node.expr, &node.subscript_expr],
        Expr::Call(node) => [&node.expr].into_iter().chain(node.args.iter().map(argument)).collect(),
        Expr::List(node) => node.items.iter().collect(),
        Expr::Tuple(node) => node.items.iter().collect(),
        Expr::Map(node) => node.values.iter().collect(),
    }
}
