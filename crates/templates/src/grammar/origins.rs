//! Traces template variables back to the request's data, so that an error can name a JSON pointer such as `/sections`
//! instead of a loop variable that the caller has never seen.

use std::collections::BTreeMap;

use minijinja::machinery::ast::{Expr, Stmt};

use super::{child_statements, collect_target_names};

/// Maps each variable that a file binds to its JSON pointer in the data, or to `None` if there is no single origin.
pub type VariableOrigins = BTreeMap<String, Option<String>>;

/// Maximum length of a JSON pointer. A longer one would be too long to be useful in an error message.
const MAX_POINTER_LEN: usize = 200;

pub(super) fn collect_origins(statement: &Stmt<'_>, origins: &mut VariableOrigins) {
    match statement {
        Stmt::ForLoop(node) => {
            let origin = resolve_pointer(&node.iter, origins);
            match &node.target {
                Expr::Var(name) => record_origin(origins, name.id, origin),
                pattern => {
                    target_names(pattern).into_iter().for_each(|name| record_origin(origins, &name, origin.clone()))
                }
            }
        }
        Stmt::Set(node) => {
            let origin = resolve_pointer(&node.expr, origins);
            target_names(&node.target).into_iter().for_each(|name| record_origin(origins, &name, origin.clone()));
        }
        Stmt::WithBlock(node) => {
            for (target, value) in &node.assignments {
                let origin = resolve_pointer(value, origins);
                target_names(target).into_iter().for_each(|name| record_origin(origins, &name, origin.clone()));
            }
        }
        Stmt::Macro(node) => {
            node.args.iter().flat_map(target_names).for_each(|name| record_origin(origins, &name, None))
        }
        Stmt::CallBlock(node) => {
            node.macro_decl.args.iter().flat_map(target_names).for_each(|name| record_origin(origins, &name, None))
        }
        Stmt::SetBlock(node) => {
            target_names(&node.target).into_iter().for_each(|name| record_origin(origins, &name, None))
        }
        _ => {}
    }
    child_statements(statement).into_iter().flatten().for_each(|child| collect_origins(child, origins));
}

fn target_names(expression: &Expr<'_>) -> Vec<String> {
    let mut names = std::collections::BTreeSet::new();
    collect_target_names(expression, &mut names);
    names.into_iter().collect()
}

/// Records the JSON pointer that variable `name` comes from, or `None` if it is bound to two different pointers.
fn record_origin(origins: &mut VariableOrigins, name: &str, origin: Option<String>) {
    origins
        .entry(name.to_owned())
        .and_modify(|recorded_origin| {
            *recorded_origin = recorded_origin.take().filter(|existing| Some(existing) == origin.as_ref())
        })
        .or_insert(origin);
}

fn resolve_pointer(expression: &Expr<'_>, origins: &VariableOrigins) -> Option<String> {
    match expression {
        Expr::Var(node) => origins.get(node.id).cloned().unwrap_or_else(|| Some(format!("/{}", node.id))),
        Expr::GetAttr(node) => {
            let parent = resolve_pointer(&node.expr, origins)?;
            (parent.len() < MAX_POINTER_LEN).then(|| format!("{parent}/{}", node.name))
        }
        Expr::Filter(node) => resolve_pointer(node.expr.as_ref()?, origins),
        Expr::Slice(node) => resolve_pointer(&node.expr, origins),
        _ => None,
    }
}
