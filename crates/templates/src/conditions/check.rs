//! Validates a workflow's expressions without evaluating them: syntax, size, filters, variables and step names.

use std::collections::BTreeSet;

use belfry_core::text::suggestions::closest_match;
use belfry_domain::workflow::{DefinitionError, SendFact, Step, StepKind, Workflow};
use minijinja::machinery::{Token, tokenize};

use super::{ENVIRONMENT, template_variables};
use crate::grammar::{self, BoundNames, TemplateProvenance};
use crate::language::syntax;

pub(super) const VARIABLES: [&str; 7] = ["data", "recipient", "actor", "brand", "steps", "items", "count"];
pub(super) const RECIPIENT_MEMBERS: [&str; 4] = ["id", "locale", "time_zone", "attributes"];
/// Limits on an expression's tokens and nesting. Expressions run on the caller's thread, so these limits keep the
/// parser's recursion shallow.
const MAX_TOKENS: usize = 200;
const MAX_NESTING: usize = 8;
/// The allowed filters: those whose result is never much larger than their input.
const ALLOWED_FILTERS: [&str; 16] = [
    "abs", "bool", "count", "default", "first", "float", "int", "last", "length", "lower", "max", "min", "round",
    "string", "trim", "upper",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum ExpressionKind {
    Condition,
    /// A string with `{{ … }}` expressions: a step's `key` or `until`.
    Text,
}

/// Returns the first error in each of the workflow's expressions.
#[must_use]
pub fn check_expressions(workflow: &Workflow) -> Vec<DefinitionError> {
    let mut errors = Vec::new();
    for (index, step) in workflow.steps.iter().enumerate() {
        let step_kind_condition = match &step.kind {
            StepKind::StopIf(condition) => Some(("stop_if", condition.as_str())),
            StepKind::Batch(batch) => batch.drop_if.as_deref().map(|condition| ("batch/drop_if", condition)),
            _ => None,
        };
        let conditions =
            step.condition.as_deref().map(|condition| ("if", condition)).into_iter().chain(step_kind_condition);
        let expressions = conditions
            .map(|expression| (ExpressionKind::Condition, expression))
            .chain(step.text_template().map(|expression| (ExpressionKind::Text, expression)));
        for (kind, (field, text)) in expressions {
            let check_path = |path: &String| check_variable(path, kind, step, &workflow.steps[..index]);
            if let Err(problem) =
                parse_variable_paths(text, kind).and_then(|paths| paths.iter().try_for_each(check_path))
            {
                errors.push(DefinitionError::in_step(index, &step.name, field, problem));
            }
        }
    }
    errors
}

/// Checks the syntax, and returns the variables as dotted paths.
fn parse_variable_paths(text: &str, kind: ExpressionKind) -> Result<BTreeSet<String>, String> {
    if kind == ExpressionKind::Condition && text.trim_start().starts_with("{{") {
        return Err("a condition is written without braces, such as \"data.total > 100\"".to_owned());
    }
    let template = if kind == ExpressionKind::Condition { format!("{{{{ {text} }}}}") } else { text.to_owned() };
    if kind == ExpressionKind::Condition {
        check_complete(text)?;
    }
    check_tokens(&template)?;
    let paths = match kind {
        ExpressionKind::Condition => {
            ENVIRONMENT.compile_expression_owned(text.to_owned()).map(|compiled| compiled.undeclared_variables(true))
        }
        ExpressionKind::Text => template_variables(text),
    };
    let paths = paths.map_err(|error| format!("syntax error: {}", error.detail().unwrap_or("cannot be parsed")))?;
    match grammar::validate(&template, &BoundNames::default(), TemplateProvenance::New).into_iter().next() {
        Some(error) => Err(error.message),
        None => Ok(paths.into_iter().collect()),
    }
}

/// Rejects a condition of which the parser would read only the beginning: it stops without an error at an unknown
/// character, or at `}}`.
pub(super) fn check_complete(condition: &str) -> Result<(), String> {
    let tokens = tokenize(condition, true, syntax()).map_while(Result::ok);
    let last_token = tokens.take_while(|(token, _)| !matches!(token, Token::VariableEnd)).last();
    let rest = condition.get(last_token.map_or(0, |(_, span)| span.end_offset as usize)..).unwrap_or_default();
    let Some(character) = rest.trim_start().chars().next() else { return Ok(()) };
    let hint = match character {
        '&' => "; write `and` instead of `&&`",
        '!' => "; write `not` instead of `!`",
        '?' => "; write `A if CONDITION else B`, or use `default` for a missing value",
        '"' | '\'' => "; the quote is not closed",
        _ => "",
    };
    Err(format!("syntax error: unexpected `{}`{hint}", character.escape_debug()))
}

/// Rejects statements, multiplication, unknown filters, `default` or `defined` on a recipient's field, and expressions
/// that exceed the token or nesting limit.
fn check_tokens(template: &str) -> Result<(), String> {
    let (mut depth, mut follows_pipe, mut follows_dot, mut follows_recipient) = (0_usize, false, false, false);
    // Text that cannot be tokenized also fails in the parser, which reports the reason.
    for (token_index, (token, _)) in tokenize(template, false, syntax()).map_while(Result::ok).enumerate() {
        match token {
            Token::BlockStart => return Err("cannot contain `{% … %}` statements".to_owned()),
            // Multiplying a string or a list repeats it, which could produce a huge value.
            Token::Mul | Token::Pow => return Err("cannot use `*` or `**`; put the result in the data".to_owned()),
            Token::Pipe if follows_pipe => return Err("syntax error: write `or` instead of `||`".to_owned()),
            Token::Ident(name) if follows_pipe && !ALLOWED_FILTERS.contains(&name) => {
                return Err(format!("unknown filter `{name}`; available filters: {}", ALLOWED_FILTERS.join(", ")));
            }
            Token::Ident("default" | "defined" | "undefined") if follows_recipient && !follows_dot => {
                return Err("what is not set on a recipient is `none`; use `is none` or `or`".to_owned());
            }
            Token::ParenOpen | Token::BracketOpen | Token::BraceOpen => depth += 1,
            Token::ParenClose | Token::BracketClose | Token::BraceClose => depth = depth.saturating_sub(1),
            _ => {}
        }
        if token_index >= MAX_TOKENS || depth > MAX_NESTING {
            return Err(format!(
                "is too complex: the limits are {MAX_TOKENS} tokens and {MAX_NESTING} levels of brackets"
            ));
        }
        follows_recipient = match token {
            Token::Ident(name) if !follows_dot && !matches!(name, "is" | "not") => name == "recipient",
            Token::Ident(_) | Token::Dot | Token::Pipe => follows_recipient,
            _ => false,
        };
        (follows_pipe, follows_dot) = (matches!(token, Token::Pipe), matches!(token, Token::Dot));
    }
    Ok(())
}

fn check_variable(path: &str, kind: ExpressionKind, step: &Step, earlier_steps: &[Step]) -> Result<(), String> {
    let follows_batch = earlier_steps.iter().any(is_batch);
    match path.split('.').collect::<Vec<_>>().as_slice() {
        [name @ ("steps" | "recipient"), ..] if kind == ExpressionKind::Text => {
            Err(format!("cannot use `{name}`, which can change; use `data`, `actor` or `brand`"))
        }
        ["steps", name, fact] => check_step_fact(name, fact, step, earlier_steps),
        ["steps", ..] => Err("expected `steps.NAME.sent`, `.delivered`, `.seen` or `.failed`".to_owned()),
        ["recipient", member, ..] if !RECIPIENT_MEMBERS.contains(member) => {
            Err(unknown_name_message("recipient field", member, &RECIPIENT_MEMBERS))
        }
        [name @ ("actor" | "brand"), _, ..] => Err(format!("`{name}` is an id and has no fields")),
        [name @ ("items" | "count"), ..] if !follows_batch => Err(format!("`{name}` exists only after a `batch` step")),
        [name, ..] if !VARIABLES.contains(name) => Err(unknown_name_message("variable", name, &VARIABLES)),
        _ => Ok(()),
    }
}

/// Checks `steps.<name>.<fact>`, where `fact` must be `sent`, `delivered`, `seen` or `failed`.
fn check_step_fact(name: &str, fact: &str, reading_step: &Step, earlier_steps: &[Step]) -> Result<(), String> {
    let is_send = |step: &Step| matches!(step.kind, StepKind::Send(_));
    let Some(position) = earlier_steps.iter().position(|step| step.name == name && is_send(step)) else {
        let names: Vec<&str> =
            earlier_steps.iter().filter(|step| is_send(step)).map(|step| step.name.as_str()).collect();
        return Err(format!("`{name}` is not an earlier `send` step{}", suggestion_suffix(name, &names)));
    };
    // An alternative batch step acts only on runs that skipped the earlier ones.
    let mut batches_between = earlier_steps[position..].iter().filter(|step| is_batch(step));
    if batches_between.any(|batch| !is_batch(reading_step) || reading_step.rebatches(batch)) {
        return Err(format!("`steps.{name}` differs for each item of the batch; use it in the batch's `drop_if`"));
    }
    let facts = SendFact::ALL.map(SendFact::name);
    if facts.contains(&fact) { Ok(()) } else { Err(unknown_name_message("step field", fact, &facts)) }
}

fn is_batch(step: &Step) -> bool {
    matches!(step.kind, StepKind::Batch(_))
}

fn unknown_name_message(category: &str, name: &str, known_names: &[&str]) -> String {
    format!("unknown {category} `{name}`{}", suggestion_suffix(name, known_names))
}

fn suggestion_suffix(name: &str, known_names: &[&str]) -> String {
    match closest_match(name, known_names.iter().copied()) {
        Some(closest) => format!("; did you mean `{closest}`?"),
        None if known_names.is_empty() => String::new(),
        None => format!("; expected one of {}", known_names.join(", ")),
    }
}
