//! Evaluates the conditions and keys of workflows, and the conditions of event routes and audiences. [`check_expressions`] validates
//! them when a workflow is saved.

pub(crate) mod attributes;
mod audience;
mod check;
pub(crate) mod meanings;
pub(crate) mod sandboxed;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, LazyLock, OnceLock};

use belfry_domain::workflow::{EvaluationError, Evaluator, RunError, SendFact, StepFacts};
use minijinja::value::{Enumerator, Object};
use minijinja::{Environment, ErrorKind, Expression, UndefinedBehavior, Value};

use crate::cells::operators::CONDITION_FILTER;
use crate::expression::ExpressionContext;
use crate::json::{Json, MAX_DEPTH, validate};
use crate::language::{data_free_message, syntax};
use crate::large_data::{LargeData, MIN_LARGE_DATA_BYTES};
use crate::rewrite::{OPTIONAL_MEMBER_METHOD, Rewrites, rewrite};
use crate::value::{NumberMode, from_json};
use crate::{comparisons, nulls};

pub use attributes::{AttributeTest, AttributeUse, attribute_uses};
pub use audience::SelectRecipients;
pub use check::{check_audience_condition, check_event_condition, check_expressions};
pub use meanings::{is_ordered_by_letter, is_same_text};
pub use sandboxed::evaluate_in_sandbox;

/// Maximum number of operations in one evaluation. Comparing and copying large values counts too.
const MAX_FUEL: u64 = 100_000;

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut env = Environment::new();
    // A missing value is false, but comparing it is an error, so that a mistyped name does not silently pick a branch.
    env.set_undefined_behavior(UndefinedBehavior::SemiStrict);
    env.set_fuel(Some(MAX_FUEL));
    // Recipients differ in what is stored about them, and an attribute that one of them lacks must not fail their run.
    // Nor must the data of a step, which is empty after a timeout or a failed request.
    comparisons::register_with(&mut env, &["recipient.", "steps."], meanings::TEXT_RULES);
    env.set_unknown_method_callback(|_, value, method, arguments| match (method, arguments) {
        (OPTIONAL_MEMBER_METHOD, [name]) => Ok(member_or_none(value, name)),
        _ => Err(ErrorKind::UnknownMethod.into()),
    });
    nulls::register(&mut env);
    env.add_filter(CONDITION_FILTER, as_condition);
    env.add_filter(attributes::FLAG_FILTER, |value: Value| {
        meanings::to_flag(&value).unwrap_or_else(|| value.is_true())
    });
    env.add_filter(attributes::FLAG_WORD_FILTER, |value: Value| meanings::to_flag(&value).map_or(value, Value::from));
    env
});

/// Makes the text `false` false, wherever it comes from. Other words, such as `no`, are false only in an attribute.
fn as_condition(value: Value) -> Value {
    comparisons::to_boolean(&value).map_or(value, Value::from)
}

/// The variables available to one workflow run's expressions. Not `Debug`, because it holds personal data.
#[derive(Clone, Copy)]
pub struct RunVariables<'a> {
    /// The trigger's data, as a JSON object.
    pub data: &'a str,
    /// A JSON object with `id`, `locale`, `time_zone` and `attributes`. Missing members are `none`.
    pub recipient: Option<&'a str>,
    /// The actor's recipient id.
    pub actor: Option<&'a str>,
    /// The brand's id.
    pub brand: Option<&'a str>,
    /// After a `batch` step, the batch's items as a JSON list. If absent, the run itself is the only item.
    pub items: Option<&'a str>,
    /// The results of `wait_for` and `fetch` steps, as a JSON object by step name.
    pub results: Option<&'a str>,
}

/// Evaluates expressions for one run. A variable is parsed only when an expression reads it.
pub struct RunEvaluator<'a> {
    variables: RunVariables<'a>,
    data: OnceLock<Value>,
}

impl<'a> RunEvaluator<'a> {
    #[must_use]
    pub const fn new(variables: &RunVariables<'a>) -> Self {
        Self { variables: *variables, data: OnceLock::new() }
    }

    fn variable(&self, name: &str, steps: &[StepFacts<'_>]) -> Value {
        let RunVariables { data, recipient, actor, brand, .. } = self.variables;
        let text_or_none = |text: Option<&str>| text.map_or_else(|| Value::from(()), Value::from);
        match name {
            "data" => self.data.get_or_init(|| parse_json_value(data)).clone(),
            "recipient" => recipient_value(recipient),
            "actor" => text_or_none(actor),
            "brand" => text_or_none(brand),
            "steps" => {
                let results = self.variables.results.and_then(|json| validate(json, MAX_DEPTH).ok());
                let results = results
                    .into_iter()
                    .flat_map(|json| json.members())
                    .map(|(name, result)| (name.into_owned(), parse_json_value(result.as_str())));
                Value::from(steps.iter().map(step_facts_entry).chain(results).collect::<BTreeMap<String, Value>>())
            }
            "items" => parse_json_value(&self.items_json()),
            "count" => Value::from(self.item_count()),
            _ => Value::UNDEFINED,
        }
    }

    fn items_json(&self) -> String {
        let RunVariables { data, actor, items, .. } = self.variables;
        items.map_or_else(|| format!(r#"[{{"data":{data},"actor":{}}}]"#, serde_json::json!(actor)), str::to_owned)
    }

    fn item_count(&self) -> usize {
        self.variables.items.map_or(1, |items| parse_json_value(items).len().unwrap_or(0))
    }

    /// Returns the variables available to a step's `key`, `until` or `url`.
    fn text_context(&self, template: &str) -> ExpressionContext {
        let RunVariables { data, actor, brand, .. } = self.variables;
        let (actor, brand) = (serde_json::json!(actor), serde_json::json!(brand));
        let mut members = if template.contains("items") || template.contains("count") {
            format!(r#","items":{},"count":{}"#, self.items_json(), self.item_count())
        } else {
            String::new()
        };
        for (name, json) in [("steps", self.variables.results), ("recipient", self.variables.recipient)] {
            members.extend(json.filter(|_| template.contains(name)).map(|json| format!(r#","{name}":{json}"#)));
        }
        ExpressionContext::from_json(&format!(r#"{{"data":{data},"actor":{actor},"brand":{brand}{members}}}"#))
    }
}

impl Evaluator for RunEvaluator<'_> {
    fn condition(&self, expression: &str, steps: &[StepFacts<'_>]) -> Result<bool, EvaluationError> {
        let names = check::VARIABLES.into_iter().filter(|name| expression.contains(name));
        let context: BTreeMap<String, Value> =
            names.map(|name| (name.to_owned(), self.variable(name, steps))).collect();
        evaluate_condition(expression, &Value::from(context))
    }

    fn text(&self, template: &str) -> Result<String, EvaluationError> {
        let context = self.text_context(template);
        context.render(template).map_err(invalid_value_error)?.ok_or_else(|| {
            let paths = template_variables(template);
            let is_unusable = |path: &String| context.render(&format!("{{{{ {path} }}}}")) == Ok(None);
            let path = paths.unwrap_or_default().into_iter().filter(is_unusable).min();
            missing_value_error(path, "missing, empty, or neither text nor a number")
        })
    }
}

/// Evaluates the condition of an event route. Its variables are the members of the event, a JSON object.
///
/// # Errors
/// As [`Evaluator::condition`].
pub fn evaluate_event_condition(expression: &str, event_json: &str) -> Result<bool, EvaluationError> {
    evaluate_condition(expression, &parse_json_value(event_json))
}

fn evaluate_condition(expression: &str, context: &Value) -> Result<bool, EvaluationError> {
    evaluate_compiled(&compile_condition(expression)?, context)
}

fn compile_condition(expression: &str) -> Result<Expression<'static, 'static>, EvaluationError> {
    // An earlier release may have stored a condition that it read only in part.
    check::check_complete(expression).map_err(|problem| EvaluationError::new(RunError::InvalidValue, problem))?;
    ENVIRONMENT.compile_expression_owned(with_checks(expression)).map_err(|error| invalid_value_error(error.kind()))
}

fn evaluate_compiled(compiled: &Expression<'_, '_>, context: &Value) -> Result<bool, EvaluationError> {
    let is_missing = |path: &String| {
        let value = path.split('.').try_fold(context.clone(), |value, name| value.get_attr(name).ok());
        value.is_none_or(|value| value.is_undefined())
    };
    compiled.eval(context.clone()).map(|value| as_condition(value).is_true()).map_err(|error| match error.kind() {
        ErrorKind::UndefinedError => {
            missing_value_error(compiled.undeclared_variables(true).into_iter().filter(is_missing).min(), "missing")
        }
        ErrorKind::OutOfFuel => EvaluationError::new(RunError::TooExpensive, "takes too many operations"),
        kind => match data_free_message(&error) {
            Some(message) => EvaluationError::new(RunError::InvalidValue, message.to_string()),
            None => invalid_value_error(kind),
        },
    })
}

fn with_checks(condition: &str) -> String {
    let condition = &attributes::with_flag_filters(condition);
    let rewrites = Rewrites { checks: true, is_condition: true, ..Rewrites::default() };
    let tag = rewrite(&format!("{{{{ {condition} }}}}"), &syntax(), rewrites);
    tag.as_deref().and_then(|tag| tag.strip_prefix("{{")?.strip_suffix("}}")).unwrap_or(condition.as_str()).to_owned()
}

/// Returns the variables that a template reads, as dotted paths.
fn template_variables(template: &str) -> Result<HashSet<String>, minijinja::Error> {
    Environment::new().template_from_str(template).map(|compiled| compiled.undeclared_variables(true))
}

fn missing_value_error(path: Option<String>, state: &str) -> EvaluationError {
    let subject = path.as_ref().map_or_else(|| "a value".to_owned(), |path| format!("`{path}`"));
    EvaluationError { code: RunError::MissingValue, problem: format!("{subject} is {state}"), missing_variable: path }
}

/// Builds an error that names only the kind of the template engine's error, because the detail can quote a value.
fn invalid_value_error(kind: impl std::fmt::Display) -> EvaluationError {
    EvaluationError::new(RunError::InvalidValue, format!("cannot be evaluated with these values: {kind}"))
}

fn step_facts_entry(step: &StepFacts<'_>) -> (String, Value) {
    let facts =
        SendFact::ALL.into_iter().zip(step.values).map(|(fact, value)| (fact.name().to_owned(), Value::from(value)));
    (step.name.to_owned(), Value::from(facts.collect::<BTreeMap<String, Value>>()))
}

/// Parses JSON into a template value. Fractions become floats, so that they compare with the numbers in a condition.
fn parse_json_value(json: &str) -> Value {
    let Ok(json) = validate(json, MAX_DEPTH) else { return Value::UNDEFINED };
    let convert = |json: Json| from_json(&json, NumberMode::Float).0;
    if json.as_str().len() <= MIN_LARGE_DATA_BYTES {
        return convert(json.into());
    }
    LargeData::new(json, |_| true).to_value(convert)
}

/// Parses the recipient. The fields and attributes that it lacks are `none`.
fn recipient_value(json: Option<&str>) -> Value {
    let recipient = Arc::new(OptionalMembers(parse_json_value(json.unwrap_or("{}"))));
    Value::from_pairs(check::RECIPIENT_MEMBERS.map(|name| {
        let member = recipient.get_value(&name.into()).unwrap_or_default();
        (name, if name == "attributes" { Value::from_object(OptionalMembers(member)) } else { member })
    }))
}

fn member_or_none(value: &Value, name: &Value) -> Value {
    value.get_item(name).ok().filter(|member| !member.is_undefined()).unwrap_or_else(|| Value::from(()))
}

/// An object whose missing members are `none`.
#[derive(Debug)]
struct OptionalMembers(Value);

impl Object for OptionalMembers {
    fn get_value(self: &Arc<Self>, name: &Value) -> Option<Value> {
        Some(member_or_none(&self.0, name))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.0.try_iter().into_iter().flatten().collect())
    }
}
