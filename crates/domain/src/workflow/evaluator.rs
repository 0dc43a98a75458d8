//! How conditions and keys are evaluated. The expression language lives outside this crate.

use serde::{Deserialize, Serialize};

use super::run::{Cause, RunError, RunState, SendFact};
use super::steps::{Workflow, mentions};
use super::validation::MAX_KEY_LENGTH;

/// What a condition sees as `steps.<name>`: what has happened to that step's notification.
/// All of these facts are false for a step that was skipped or not reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepFacts<'a> {
    pub name: &'a str,
    /// Whether each fact is true, in the order of [`SendFact::ALL`].
    pub values: [bool; SendFact::ALL.len()],
}

/// Why an expression has no result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvaluationError {
    pub code: RunError,
    /// The cause, for the caller of a trigger. It may name variables, but never contains a value.
    pub problem: String,
    /// The variable that has no value, such as `data.total`.
    pub missing_variable: Option<String>,
}

impl EvaluationError {
    #[must_use]
    pub fn new(code: RunError, problem: impl Into<String>) -> Self {
        Self { code, problem: problem.into(), missing_variable: None }
    }
}

/// Evaluates expressions against one run's `data`, `recipient`, `actor` and `brand`.
pub trait Evaluator {
    /// Evaluates a condition.
    ///
    /// # Errors
    /// The expression uses a missing value or one of the wrong type, or takes too many operations.
    fn condition(&self, expression: &str, steps: &[StepFacts<'_>]) -> Result<bool, EvaluationError>;

    /// Renders a template such as `{{ data.document }}`.
    ///
    /// # Errors
    /// As for conditions. Null and empty values count as missing.
    fn text(&self, template: &str) -> Result<String, EvaluationError>;
}

/// Evaluates a condition for `run`. Also returns the fact about an earlier send that decided the result, if any. A fact
/// is decisive if the result would have been the opposite without it.
pub(super) fn evaluate(
    condition: &str,
    workflow: &Workflow,
    run: &RunState,
    evaluator: &dyn Evaluator,
) -> Result<(bool, Option<Cause>), EvaluationError> {
    let (step_indexes, mut facts): (Vec<u8>, Vec<StepFacts<'_>>) = workflow
        .sends()
        .filter_map(|(index, _)| {
            let name = workflow.step(index)?.name.as_str();
            let progress = run.progress(index).unwrap_or_default();
            let values = SendFact::ALL.map(|fact| progress.time_of(fact).is_some());
            mentions(condition, name).then_some((index, StepFacts { name, values }))
        })
        .unzip();
    let result = evaluator.condition(condition, &facts)?;
    let true_facts: Vec<(usize, SendFact)> = (0..facts.len())
        .flat_map(|position| SendFact::ALL.map(|fact| (position, fact)))
        .filter(|(position, fact)| facts[*position].values[*fact as usize] && mentions(condition, fact.name()))
        .collect();
    // First set each fact to false on its own. If that never changes the result, set them to false cumulatively and
    // report the fact at which the result changes.
    for should_restore_fact in [true, false] {
        for &(position, fact) in &true_facts {
            facts[position].values[fact as usize] = false;
            if evaluator.condition(condition, &facts) == Ok(!result) {
                return Ok((result, Some(Cause { step: step_indexes[position], fact })));
            }
            facts[position].values[fact as usize] = should_restore_fact;
        }
    }
    Ok((result, None))
}

/// Renders a step's `key`. A step without one has the empty key.
pub(super) fn render_key(key: Option<&str>, evaluator: &dyn Evaluator) -> Result<String, EvaluationError> {
    let Some(key) = key else { return Ok(String::new()) };
    let key = evaluator.text(key)?;
    if key.chars().count() > MAX_KEY_LENGTH {
        let problem = format!("the result is longer than {MAX_KEY_LENGTH} characters");
        return Err(EvaluationError::new(RunError::InvalidValue, problem));
    }
    Ok(key)
}

pub(super) fn render_version(template: &str, evaluator: &dyn Evaluator) -> Result<i64, EvaluationError> {
    let not_integer = |_| EvaluationError::new(RunError::InvalidValue, "the result is not an integer");
    evaluator.text(template)?.trim().parse().map_err(not_integer)
}
