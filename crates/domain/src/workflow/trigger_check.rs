//! Validates a trigger's data against the workflow's steps, so that the caller gets an error instead of runs failing
//! later.

use std::fmt;

use super::advance::depends_on_mutable_data;
use super::evaluator::{EvaluationError, Evaluator, evaluate, render_key};
use super::run::RunState;
use super::steps::{SendStep, Step, StepKind, Workflow, mentions};
use crate::time::UnixMs;

/// A step cannot use the trigger's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataError {
    pub step: String,
    /// The field's path within the step, such as `batch/key`.
    pub field: &'static str,
    pub problem: String,
}

impl fmt::Display for DataError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "step `{}`: `{}`: {}", self.step, self.field.replace('/', "."), self.problem)
    }
}

impl std::error::Error for DataError {}

/// A `send` step that the trigger's data does not rule out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PossibleSend<'w> {
    pub step: u8,
    pub name: &'w str,
    pub send: &'w SendStep,
}

/// Evaluates every key, time and condition that does not depend on the recipient or on a batch's items, and returns the
/// sends whose templates must render with this data. Steps whose `if` is false for this data are not checked.
///
/// # Errors
/// The first expression that fails.
pub fn check_trigger<'w>(
    workflow: &'w Workflow,
    evaluator: &dyn Evaluator,
    now: UnixMs,
) -> Result<Vec<PossibleSend<'w>>, DataError> {
    let mut check = TriggerCheck { workflow, evaluator, run: RunState::new(now), follows_batch: false };
    let mut possible_sends = Vec::new();
    for (index, step) in (0_u8..).zip(&workflow.steps) {
        let step_runs = match &step.condition {
            Some(condition) => check.result_if_known(condition).map_err(to_data_error(step, "if"))?,
            None => Some(true),
        };
        if step_runs == Some(false) {
            continue;
        }
        if let Some((field, template)) = step.text_template().filter(|(_, template)| !check.uses_batch_items(template))
        {
            let result = match &step.kind {
                StepKind::Delay(delay) => delay.ends_at(&workflow.fallback_zone, evaluator, now).map(drop),
                _ => render_key(Some(template), evaluator).map(drop),
            };
            result.map_err(to_data_error(step, field))?;
        }
        match &step.kind {
            StepKind::Send(send) => possible_sends.push(PossibleSend { step: index, name: &step.name, send }),
            StepKind::StopIf(condition) => {
                let stops_run = check.result_if_known(condition).map_err(to_data_error(step, "stop_if"))?;
                if step_runs == Some(true) && stops_run == Some(true) {
                    break;
                }
            }
            StepKind::Batch(batch) => {
                if let Some(drop_if) = &batch.drop_if {
                    check.result_if_known(drop_if).map_err(to_data_error(step, "batch/drop_if"))?;
                }
                check.follows_batch = true;
            }
            StepKind::Delay(_) | StepKind::Throttle(_) => {}
        }
    }
    Ok(possible_sends)
}

struct TriggerCheck<'a> {
    workflow: &'a Workflow,
    evaluator: &'a dyn Evaluator,
    /// A run in which nothing has been sent.
    run: RunState,
    follows_batch: bool,
}

impl TriggerCheck<'_> {
    fn uses_batch_items(&self, expression: &str) -> bool {
        self.follows_batch && (mentions(expression, "items") || mentions(expression, "count"))
    }

    /// Returns the condition's result if the trigger's data alone determines it for every run.
    fn result_if_known(&self, condition: &str) -> Result<Option<bool>, EvaluationError> {
        if mentions(condition, "recipient") || self.uses_batch_items(condition) {
            return Ok(None);
        }
        let (is_true, _) = evaluate(condition, self.workflow, &self.run, self.evaluator)?;
        // After a batch step the result is unknown, because it may depend on the data of a later item.
        Ok((!depends_on_mutable_data(condition) && !self.follows_batch).then_some(is_true))
    }
}

fn to_data_error(step: &Step, field: &'static str) -> impl FnOnce(EvaluationError) -> DataError {
    move |error| DataError { step: step.name.clone(), field, problem: error.problem }
}
