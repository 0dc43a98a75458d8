//! Decides where comparisons and nulls need a checking filter, and names the variables for its error messages.

use minijinja::machinery::ast::{BinOpKind, Expr, UnaryOpKind};

use crate::grammar::{NUMBER_FILTERS, TEXT_FILTERS};

/// Whether the engine could get this comparison wrong, because its operands may have different types.
pub fn may_mix_types(operator: BinOpKind, [left, right]: [&Expr<'_>; 2]) -> bool {
    let is_never_numeric = |operand: &Expr<'_>| matches!(operand, Expr::Const(literal) if crate::comparisons::to_number(&literal.value).is_none());
    match operator {
        BinOpKind::Eq | BinOpKind::Ne if is_never_numeric(left) || is_never_numeric(right) => false,
        BinOpKind::In => !matches!(right, Expr::List(list) if list.items.iter().all(is_never_numeric)),
        _ => !(is_always_number(left) && is_always_number(right)),
    }
}

fn is_always_number(expression: &Expr<'_>) -> bool {
    match expression {
        Expr::Const(literal) => literal.value.is_number(),
        Expr::Filter(filter) => NUMBER_FILTERS.contains(&filter.name),
        _ => false,
    }
}

pub fn is_boolean(expression: &Expr<'_>) -> bool {
    use BinOpKind::{Eq, Gt, Gte, In, Lt, Lte, Ne};
    match expression {
        Expr::BinOp(node) => matches!(node.op, Eq | Ne | Lt | Lte | Gt | Gte | In),
        Expr::UnaryOp(node) => matches!(node.op, UnaryOpKind::Not),
        _ => matches!(expression, Expr::Compare(_) | Expr::Test(_)),
    }
}

pub fn may_be_null(expression: &Expr<'_>) -> bool {
    !is_always_number(expression) && !matches!(expression, Expr::Filter(filter) if TEXT_FILTERS.contains(&filter.name))
}

/// Whether the filter would turn a null in its input or arguments into a word.
pub fn prints_null(filter: &str) -> bool {
    filter != "link" && TEXT_FILTERS.contains(&filter)
}

/// Returns the path of the variable that an expression reads, such as `order.total`, or of one that it may choose.
/// The result contains no quote, comma or bracket.
pub fn variable_name(expression: &Expr<'_>) -> String {
    let member_of = |parent: &Expr<'_>, member: &str| match variable_name(parent) {
        parent if parent.is_empty() || !member.chars().all(|c| c.is_alphanumeric() || "_-".contains(c)) => parent,
        parent => format!("{parent}.{member}"),
    };
    match expression {
        Expr::Var(variable) => variable.id.to_owned(),
        Expr::GetAttr(node) => member_of(&node.expr, node.name),
        Expr::GetItem(node) => match &node.subscript_expr {
            Expr::Const(literal) => member_of(&node.expr, &literal.value.to_string()),
            _ => variable_name(&node.expr),
        },
        Expr::Filter(filter) => filter.expr.as_ref().map(variable_name).unwrap_or_default(),
        Expr::BinOp(node) if matches!(node.op, BinOpKind::ScAnd | BinOpKind::ScOr) => {
            first_name([&node.right, &node.left])
        }
        Expr::IfExpr(node) => first_name([&node.true_expr].into_iter().chain(&node.false_expr)),
        _ => String::new(),
    }
}

fn first_name<'e>(choices: impl IntoIterator<Item = &'e Expr<'e>>) -> String {
    choices.into_iter().map(variable_name).find(|name| !name.is_empty()).unwrap_or_default()
}
