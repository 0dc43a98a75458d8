//! Decides which expressions may be stored in a variable. There is no data-flow analysis: an expression's kind is
//! inferred from the expression alone, or assumed to be anything.

use minijinja::machinery::Span;
use minijinja::machinery::ast::{BinOpKind, Call, CallArg, CompareOpKind, Expr, Filter, Stmt, Test, UnaryOpKind};
use minijinja::value::{Value, ValueKind};

use super::literals::{self, FilterCall};
use super::{BoundNames, GrammarError, TemplateProvenance, child_statements, is_filter, is_test};

/// The inferred type of an expression. Later variants are riskier to store in a variable, because repeated assignments
/// could build a huge or deeply nested value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ExprKind {
    Text,
    /// A string, number, boolean or null.
    Scalar,
    /// Any existing value from the data or from a variable. Storing it creates nothing larger.
    Any,
    /// A lazy view of a list from the data or from a variable (a slice, for example), which adds a layer of
    /// indirection.
    View,
    /// A list or object literal that contains variables.
    CollectionLiteral,
    /// The result of `+` or `*`: a number, or a list as long as its operands combined.
    Sum,
}

/// Filters that always return a string.
pub const TEXT_FILTERS: [&str; 13] = [
    "capitalize",
    "e",
    "escape",
    "format",
    "indent",
    "link",
    "lower",
    "replace",
    "safe",
    "string",
    "title",
    "trim",
    "upper",
];
/// Filters that return a number (or boolean), or fail.
pub const NUMBER_FILTERS: [&str; 8] = ["abs", "bool", "count", "float", "int", "length", "number", "round"];
/// Filters that return one item of their input.
const ITEM_FILTERS: [&str; 5] = ["attr", "first", "last", "max", "min"];

pub(super) struct GrammarChecker<'n> {
    /// The names that the template binds, and may therefore call.
    pub names: &'n BoundNames,
    pub errors: Vec<GrammarError>,
    pub provenance: TemplateProvenance,
}

impl GrammarChecker<'_> {
    fn report_error(&mut self, span: Span, message: impl Into<String>) {
        self.errors.push(GrammarError::at(span, message));
    }

    pub fn check_statement(&mut self, statement: &Stmt<'_>) {
        match statement {
            Stmt::EmitExpr(node) => self.check_expr(&node.expr),
            Stmt::ForLoop(node) => {
                self.check_expr(&node.iter);
                node.filter_expr.iter().for_each(|child| self.check_expr(child));
            }
            Stmt::IfCond(node) => self.check_expr(&node.expr),
            Stmt::WithBlock(node) => {
                node.assignments.iter().for_each(|(target, value)| self.check_assignment(target, value))
            }
            Stmt::Set(node) => self.check_assignment(&node.target, &node.expr),
            Stmt::SetBlock(node) => node.filter.iter().for_each(|child| self.check_expr(child)),
            Stmt::AutoEscape(node) => self.check_expr(&node.enabled),
            Stmt::FilterBlock(node) => self.check_expr(&node.filter),
            Stmt::Import(node) => self.check_expr(&node.expr),
            Stmt::FromImport(node) => self.check_expr(&node.expr),
            Stmt::Extends(node) => self.check_expr(&node.name),
            Stmt::Include(node) => self.check_expr(&node.name),
            Stmt::Macro(node) => node.defaults.iter().for_each(|child| self.check_storable(child, ExprKind::Any)),
            Stmt::CallBlock(node) => {
                self.check_call(&node.call, node.call_expr_span);
                node.macro_decl.defaults.iter().for_each(|child| self.check_storable(child, ExprKind::Any));
            }
            Stmt::Do(node) => {
                self.check_call(&node.call, node.call.span());
            }
            Stmt::Template(_) | Stmt::EmitRaw(_) | Stmt::Block(_) => {}
        }
        child_statements(statement).into_iter().flatten().for_each(|child| self.check_statement(child));
    }

    fn check_expr(&mut self, expression: &Expr<'_>) {
        self.infer_kind(expression);
    }

    /// Checks an assignment. `{% set a, b = x, y %}` stores the items, not the list.
    fn check_assignment(&mut self, target: &Expr<'_>, value: &Expr<'_>) {
        match (target, value) {
            (Expr::List(_) | Expr::Tuple(_), Expr::List(_) | Expr::Tuple(_)) => self.check_expr(value),
            _ => self.check_storable(value, ExprKind::Any),
        }
    }

    /// Checks a value that is stored in a variable or inside another value.
    fn check_storable(&mut self, expression: &Expr<'_>, max_kind: ExprKind) {
        let kind = self.infer_kind(expression);
        if kind > max_kind {
            self.report_error(expression.span(), not_storable_message(kind));
        }
    }

    fn infer_kind(&mut self, expression: &Expr<'_>) -> ExprKind {
        match expression {
            Expr::Var(_) => ExprKind::Any,
            Expr::Const(node) => match node.value.kind() {
                ValueKind::String => ExprKind::Text,
                ValueKind::Number | ValueKind::Bool | ValueKind::None => ExprKind::Scalar,
                _ => ExprKind::Any,
            },
            Expr::Slice(node) => {
                [&node.start, &node.stop, &node.step].into_iter().flatten().for_each(|child| self.check_expr(child));
                self.check_sliced_expr(&node.expr)
            }
            Expr::UnaryOp(node) => {
                self.check_expr(&node.expr);
                match node.op {
                    UnaryOpKind::Not | UnaryOpKind::Neg => ExprKind::Scalar,
                }
            }
            Expr::BinOp(node) => self.check_binary_op(node.op, &node.left, &node.right),
            Expr::Compare(node) => {
                let mut left = self.check_operand(&node.expr);
                for comparison in &node.ops {
                    let is_membership = matches!(comparison.op, CompareOpKind::In | CompareOpKind::NotIn);
                    let right = self.check_operand(&comparison.expr);
                    self.check_comparison(left, right, is_membership);
                    left = right;
                }
                ExprKind::Scalar
            }
            Expr::IfExpr(node) => {
                self.check_expr(&node.test_expr);
                let else_kind = node.false_expr.as_ref().map_or(ExprKind::Text, |child| self.infer_kind(child));
                self.infer_kind(&node.true_expr).max(else_kind)
            }
            Expr::Filter(node) => self.check_filter(node, node.span()),
            Expr::Test(node) => self.check_test(node, node.span()),
            Expr::GetAttr(node) => {
                self.check_expr(&node.expr);
                let scalar_attrs =
                    ["index", "index0", "revindex", "revindex0", "length", "depth", "depth0", "first", "last"];
                let is_loop_var = matches!(&node.expr, Expr::Var(var) if var.id == "loop");
                if is_loop_var && scalar_attrs.contains(&node.name) { ExprKind::Scalar } else { ExprKind::Any }
            }
            Expr::GetItem(node) => {
                self.check_expr(&node.expr);
                self.check_expr(&node.subscript_expr);
                ExprKind::Any
            }
            Expr::Call(node) => self.check_call(node, node.span()),
            Expr::List(node) => self.check_collection_literal(node.items.iter()),
            Expr::Tuple(node) => self.check_collection_literal(node.items.iter()),
            Expr::Map(node) => self.check_collection_literal(node.keys.iter().chain(&node.values)),
        }
    }

    fn check_collection_literal<'t, 'a: 't>(&mut self, items: impl Iterator<Item = &'t Expr<'a>>) -> ExprKind {
        let mut all_constant = true;
        for item in items {
            all_constant &= is_constant(item);
            self.check_storable(item, ExprKind::Any);
        }
        if all_constant { ExprKind::Any } else { ExprKind::CollectionLiteral }
    }

    fn check_sliced_expr(&mut self, expression: &Expr<'_>) -> ExprKind {
        match self.infer_kind(expression) {
            ExprKind::Sum => {
                self.report_error(expression.span(), not_storable_message(ExprKind::Sum));
                ExprKind::View
            }
            kind @ (ExprKind::Text | ExprKind::CollectionLiteral) => kind,
            ExprKind::Scalar | ExprKind::Any | ExprKind::View => ExprKind::View,
        }
    }

    fn check_binary_op(&mut self, op: BinOpKind, left: &Expr<'_>, right: &Expr<'_>) -> ExprKind {
        match op {
            BinOpKind::ScAnd | BinOpKind::ScOr => self.infer_kind(left).max(self.infer_kind(right)),
            BinOpKind::Eq | BinOpKind::Ne | BinOpKind::Lt | BinOpKind::Lte | BinOpKind::Gt | BinOpKind::Gte => {
                let operands = (self.check_operand(left), self.check_operand(right));
                self.check_comparison(operands.0, operands.1, false);
                ExprKind::Scalar
            }
            BinOpKind::In => {
                let operands = (self.check_operand(left), self.check_operand(right));
                self.check_comparison(operands.0, operands.1, true);
                ExprKind::Scalar
            }
            BinOpKind::Concat => {
                self.check_storable(left, ExprKind::View);
                self.check_storable(right, ExprKind::View);
                ExprKind::Text
            }
            // The result is a number or an error.
            BinOpKind::Sub | BinOpKind::Div | BinOpKind::FloorDiv | BinOpKind::Rem | BinOpKind::Pow => {
                self.check_expr(left);
                self.check_expr(right);
                ExprKind::Scalar
            }
            // A list can only be added to another list.
            BinOpKind::Add => {
                let kinds = (self.infer_kind(left), self.infer_kind(right));
                if kinds.0.min(kinds.1) <= ExprKind::Scalar { ExprKind::Scalar } else { ExprKind::Sum }
            }
            // A list times a number is a list. A string operand can only be repeated, which never gives a list.
            BinOpKind::Mul => {
                let kinds = (self.infer_kind(left), self.infer_kind(right));
                let is_scalar = kinds.0.max(kinds.1) <= ExprKind::Scalar || kinds.0.min(kinds.1) == ExprKind::Text;
                if is_scalar { ExprKind::Scalar } else { ExprKind::Sum }
            }
        }
    }

    /// Checks a comparison operand and returns its kind and span. Callers reuse the result, because inferring it again
    /// would visit a nested comparison chain twice per nesting level.
    fn check_operand(&mut self, expression: &Expr<'_>) -> (ExprKind, Span) {
        (self.infer_kind(expression), expression.span())
    }

    fn check_comparison(&mut self, left: (ExprKind, Span), right: (ExprKind, Span), is_membership: bool) {
        for ((kind, span), (other_kind, _)) in [(left, right), (right, left)] {
            if kind == ExprKind::Sum && (is_membership || other_kind > ExprKind::Scalar) {
                self.report_error(span, not_storable_message(ExprKind::Sum));
            }
        }
    }

    fn check_filter(&mut self, filter: &Filter<'_>, span: Span) -> ExprKind {
        let name = filter.name;
        let input_kind = filter.expr.as_ref().map_or(ExprKind::Text, |node| self.infer_kind(node));
        let max_arg_kind = self.check_arguments(&filter.args, ExprKind::Any);
        if !is_filter(name) {
            self.report_error(span, format!("unknown filter `{name}`"));
            return ExprKind::Any;
        }
        let literal_input = filter.expr.as_ref().and_then(as_constant);
        self.check_literal_args(FilterCall { filter: name, input: literal_input, span }, &filter.args);
        if matches!(name, "map" | "select" | "reject" | "selectattr" | "rejectattr") {
            self.check_indirect_call(name, &filter.args, span);
        }
        if matches!(name, "map" | "sum") && !filter.args.iter().all(|node| is_constant_scalar(argument_expr(node))) {
            self.report_error(span, format!("`{name}` accepts only string and number literals, not variables"));
        }
        if NUMBER_FILTERS.contains(&name) {
            return ExprKind::Scalar;
        }
        if input_kind == ExprKind::Sum && name != "default" && name != "d" {
            self.report_error(span, not_storable_message(ExprKind::Sum));
            return ExprKind::Any;
        }
        match name {
            "currency" | "join" | "plural" | "tojson" | "truncate" | "urlencode" => ExprKind::Text,
            "sum" => ExprKind::Scalar,
            "default" | "d" => input_kind.max(max_arg_kind),
            "list" if input_kind == ExprKind::View => ExprKind::Any,
            "reverse" if input_kind == ExprKind::Text => ExprKind::Text,
            "reverse" | "items" => input_kind.max(ExprKind::View),
            _ if ITEM_FILTERS.contains(&name) => ExprKind::Any,
            _ if TEXT_FILTERS.contains(&name) => {
                if input_kind == ExprKind::CollectionLiteral {
                    self.report_error(span, not_storable_message(ExprKind::CollectionLiteral));
                }
                ExprKind::Text
            }
            _ => input_kind.max(ExprKind::Any),
        }
    }

    /// Checks a filter or test that is named by a string argument, as in `map("upper")`.
    fn check_indirect_call(&mut self, filter: &str, args: &[CallArg<'_>], span: Span) {
        let position = usize::from(filter.ends_with("attr"));
        let positional = args.iter().filter_map(|arg| if let CallArg::Pos(expr) = arg { Some(expr) } else { None });
        let Some(Expr::Const(name_arg)) = positional.into_iter().nth(position) else { return };
        let Some(name) = name_arg.value.as_str() else { return };
        if filter == "map" && is_filter(name) {
            let remaining_args = args
                .iter()
                .position(|arg| matches!(arg, CallArg::Pos(_)))
                .map_or(&[][..], |position| &args[position + 1..]);
            self.check_literal_args(FilterCall { filter: name, input: None, span }, remaining_args);
        } else if filter == "map" {
            self.report_error(span, format!("unknown filter `{name}`"));
        } else if filter != "map" && !is_test(name) {
            self.report_error(span, format!("unknown test `{name}`"));
        }
    }

    fn check_literal_args(&mut self, call: FilterCall<'_>, args: &[CallArg<'_>]) {
        if self.provenance == TemplateProvenance::New {
            self.errors.extend(literals::validate_filter_call(call, args));
        }
    }

    fn check_test(&mut self, test: &Test<'_>, span: Span) -> ExprKind {
        self.check_storable(&test.expr, ExprKind::CollectionLiteral);
        self.check_arguments(&test.args, ExprKind::CollectionLiteral);
        if !is_test(test.name) {
            self.report_error(span, format!("unknown test `{}`", test.name));
        }
        ExprKind::Scalar
    }

    fn check_call(&mut self, call: &Call<'_>, span: Span) -> ExprKind {
        self.check_arguments(&call.args, ExprKind::View);
        match &call.expr {
            Expr::Var(callee) if !self.names.contains(callee.id) => {
                self.report_error(span, format!("unknown function or macro `{}`", callee.id));
                ExprKind::Any
            }
            Expr::Var(callee) if callee.id == "range" => ExprKind::Any,
            // A macro returns a string.
            Expr::Var(_) => ExprKind::Text,
            callee => {
                self.check_expr(callee);
                ExprKind::Any
            }
        }
    }

    /// Checks the arguments and returns the highest kind among them.
    fn check_arguments(&mut self, args: &[CallArg<'_>], max_kind: ExprKind) -> ExprKind {
        let mut highest_kind = ExprKind::Text;
        for arg in args {
            let expression = argument_expr(arg);
            let kind = self.infer_kind(expression);
            if kind > max_kind {
                self.report_error(expression.span(), not_storable_message(kind));
            }
            highest_kind = highest_kind.max(kind);
        }
        highest_kind
    }
}

const fn argument_expr<'t, 'a>(arg: &'t CallArg<'a>) -> &'t Expr<'a> {
    match arg {
        CallArg::Pos(expr) | CallArg::Kwarg(_, expr) | CallArg::PosSplat(expr) | CallArg::KwargSplat(expr) => expr,
    }
}

pub(super) fn as_constant<'e>(expression: &'e Expr<'_>) -> Option<&'e Value> {
    if let Expr::Const(node) = expression { Some(&node.value) } else { None }
}

fn is_constant(expression: &Expr<'_>) -> bool {
    match expression {
        Expr::Const(_) => true,
        Expr::UnaryOp(node) => is_constant(&node.expr),
        Expr::List(node) => node.items.iter().all(is_constant),
        Expr::Tuple(node) => node.items.iter().all(is_constant),
        Expr::Map(node) => node.keys.iter().chain(&node.values).all(is_constant),
        _ => false,
    }
}

fn is_constant_scalar(expression: &Expr<'_>) -> bool {
    match expression {
        Expr::Const(node) => !matches!(node.value.kind(), ValueKind::Seq | ValueKind::Map | ValueKind::Iterable),
        Expr::UnaryOp(node) => is_constant_scalar(&node.expr),
        _ => false,
    }
}

const fn not_storable_message(kind: ExprKind) -> &'static str {
    match kind {
        ExprKind::Sum => {
            "this expression may produce a list, which cannot be stored or used further; use `(…)|number` for a \
             number, or `~` to concatenate strings"
        }
        ExprKind::CollectionLiteral => {
            "a list or object that contains variables can be looped over, joined or tested with `in`, but cannot \
             be stored or passed on"
        }
        ExprKind::Text | ExprKind::Scalar | ExprKind::Any | ExprKind::View => {
            "a sliced or reversed list cannot be stored; append `|list`, or `|string` for a string"
        }
    }
}
