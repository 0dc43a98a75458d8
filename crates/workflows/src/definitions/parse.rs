//! Reads definitions from JSON and TOML, and validates everything that needs no store.

use belfry_accept::content_check::ContentCheck;
use belfry_core::text::suggestions::closest_match;
use belfry_domain::ChannelKind;
use belfry_domain::workflow::{Definition, DefinitionError, FlatStep, SendStep, Workflow};
use belfry_request::fields::FieldProblem;
use belfry_templates::conditions::check_expressions;
use belfry_templates::json::child_pointer;
use belfry_templates::toml_error;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_path_to_error::Segment;

/// Maximum size of a definition, as a file or a request body.
pub const MAX_DEFINITION_BYTES: usize = 64 * 1024;

/// Parses TOML into the equivalent JSON. Dates and times become text.
///
/// # Errors
/// The syntax error, with its line.
pub fn toml_to_json(text: &str) -> Result<Value, String> {
    text.parse::<toml::Table>().map(|table| toml_value_to_json(toml::Value::Table(table))).map_err(|error| {
        let preceding_text = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        format!("line {}: {}", preceding_text.matches('\n').count() + 1, toml_error::describe(&error, text))
    })
}

fn toml_value_to_json(value: toml::Value) -> Value {
    match value {
        toml::Value::String(text) => text.into(),
        toml::Value::Integer(number) => number.into(),
        toml::Value::Float(number) => number.into(),
        toml::Value::Boolean(flag) => flag.into(),
        toml::Value::Datetime(time) => time.to_string().into(),
        toml::Value::Array(items) => Value::Array(items.into_iter().map(toml_value_to_json).collect()),
        toml::Value::Table(table) => {
            Value::Object(table.into_iter().map(|(key, value)| (key, toml_value_to_json(value))).collect())
        }
    }
}

/// Deserializes a document. An error has the field's JSON pointer and does not quote its value.
pub(crate) fn deserialize<T: DeserializeOwned>(document: &Value) -> Result<T, FieldProblem> {
    serde_path_to_error::deserialize(document).map_err(|error| {
        let pointer = error.path().iter().fold(String::new(), |pointer, segment| match segment {
            Segment::Seq { index } => format!("{pointer}/{index}"),
            Segment::Map { key } | Segment::Enum { variant: key } => child_pointer(&pointer, key),
            Segment::Unknown => pointer,
        });
        let message = error.inner().to_string();
        let detail = match message.rsplit_once(", expected ").filter(|_| message.starts_with("invalid ")) {
            Some((_, "u32" | "usize")) => "expected a whole number that is not negative".to_owned(),
            Some((_, "a sequence")) => "expected a list".to_owned(),
            Some((_, expected)) if expected.starts_with("struct ") || expected == "a map" => {
                "expected an object".to_owned()
            }
            Some((_, expected)) => format!("expected {expected}"),
            None => message.chars().take(300).collect(),
        };
        FieldProblem::new(pointer, detail)
    })
}

/// Validates a definition's fields and expressions.
///
/// # Errors
/// The validation errors, with JSON pointers into the document. Each detail names the step and the field.
pub fn parse_workflow(name: &str, document: &Value) -> Result<Workflow, Vec<FieldProblem>> {
    let definition: Definition =
        deserialize(document).map_err(|problem| vec![prefix_step_and_field(problem, document)])?;
    let workflow = Workflow::new(name, definition).map_err(|errors| to_problems(&errors))?;
    let errors = check_expressions(&workflow);
    if errors.is_empty() { Ok(workflow) } else { Err(to_problems(&errors)) }
}

/// Describes the invalid expressions of a stored workflow, which an earlier release may have accepted.
#[must_use]
pub fn expression_problems(workflow: &Workflow) -> Vec<String> {
    check_expressions(workflow).iter().map(ToString::to_string).collect()
}

fn prefix_step_and_field(problem: FieldProblem, document: &Value) -> FieldProblem {
    let segments: Vec<&str> = problem.pointer.split('/').skip(1).collect();
    // The innermost step, which may be in an arm.
    let (parent, rest) = segments.split_at(segments.windows(2).rposition(|pair| pair[0] == "steps").unwrap_or(0));
    let parent: String = parent.iter().flat_map(|segment| ["/", segment]).collect();
    let (step, field) = match rest {
        ["steps", index, field @ ..] => {
            let name = document.pointer(&format!("{parent}/steps/{index}/name")).and_then(Value::as_str);
            (name.map_or_else(|| format!("`steps[{index}]`: "), |name| format!("step `{name:.64}`: ")), field)
        }
        field => (String::new(), field),
    };
    let field = if field.is_empty() { String::new() } else { format!("`{:.64}`: ", field.join(".")) };
    FieldProblem::new(problem.pointer.clone(), format!("{step}{field}{}", problem.detail))
}

pub(super) fn to_problems(errors: &[DefinitionError]) -> Vec<FieldProblem> {
    errors.iter().map(|error| FieldProblem::new(error.pointer(), error.to_string())).collect()
}

/// Returns a problem for each class that the workflow names and that is not one of `classes`.
#[must_use]
pub fn check_classes(workflow: &Workflow, classes: &[&str]) -> Vec<FieldProblem> {
    let class_problem = |class: &str| {
        (!classes.contains(&class)).then(|| match closest_match(class, classes.iter().copied()) {
            Some(closest) => format!("unknown class; did you mean `{closest}`?"),
            None => format!("unknown class; available classes: {}", classes.join(", ")),
        })
    };
    let definition = &workflow.definition;
    let step_errors = definition.flat_steps().into_iter().filter_map(|FlatStep { step, pointer, .. }| {
        Some(DefinitionError::in_step(
            &pointer,
            &step.name,
            "send/class",
            class_problem(step.send.as_ref()?.class.as_deref()?)?,
        ))
    });
    let default_class_error = class_problem(&definition.class)
        .filter(|_| !definition.class.is_empty())
        .map(|problem| DefinitionError::outside_steps("class", problem));
    to_problems(&default_class_error.into_iter().chain(step_errors).collect::<Vec<_>>())
}

/// Returns a problem for each `send` step for which `template_problem` returns a message.
pub fn check_templates(
    workflow: &Workflow,
    template_problem: impl Fn(&SendStep) -> Option<String>,
) -> Vec<FieldProblem> {
    let errors = workflow.sends().filter_map(|(index, send)| {
        let problem = template_problem(send)?;
        let step = workflow.step(index)?;
        Some(DefinitionError::in_step(&step.pointer, &step.name, "send/template", problem))
    });
    to_problems(&errors.collect::<Vec<_>>())
}

/// Returns a message if the step's template has no content for one of the step's channels. For `push`, content for any
/// push channel is enough. For a step that names no channels, content for any of `class_channels` is enough.
#[must_use]
pub fn missing_content_problem(
    send: &SendStep,
    class_channels: &[ChannelKind],
    templates: &dyn ContentCheck,
) -> Option<String> {
    let lacks_content_for_all = |channels: &[ChannelKind]| {
        !channels.is_empty()
            && channels.iter().all(|channel| templates.template_lacks_channel(&send.template, *channel))
    };
    if send.channels.is_empty() {
        return lacks_content_for_all(class_channels)
            .then(|| "has no content for any channel of the class; name its channel in `send.channels`".to_owned());
    }
    let is_missing = |name: &&String| match name.parse::<ChannelKind>() {
        Ok(channel) => lacks_content_for_all(&[channel]),
        Err(_) => lacks_content_for_all(&ChannelKind::PUSH),
    };
    send.channels.iter().find(is_missing).map(|name| format!("has no content for {name}"))
}
