//! Workflow definitions, runs and their stored form.

mod definitions;
mod runs;
mod timing;

use std::collections::BTreeMap;

use belfry_domain::UnixMs;
use belfry_domain::workflow::{
    EvaluationError, Evaluator, NextAction, RunError, RunFacts, RunId, RunState, SendFact, StepData, StepFacts,
    TriggerId, Workflow, next_action,
};
use serde_json::{Value, json};

const START: UnixMs = UnixMs(1_767_603_600_000);

/// Supports the conditions `true`, `false`, `steps.NAME.seen` and `not …`. A template `{{TEXT}}` renders as TEXT.
/// Everything else is a missing value.
struct FakeEvaluator;

fn missing_value_error() -> EvaluationError {
    EvaluationError::new(RunError::MissingValue, "missing")
}

impl Evaluator for FakeEvaluator {
    fn condition(&self, expression: &str, steps: &[StepFacts<'_>]) -> Result<bool, EvaluationError> {
        let (is_negated, expression) = expression.strip_prefix("not ").map_or((false, expression), |rest| (true, rest));
        let step = steps.iter().find(|step| expression == format!("steps.{}.seen", step.name));
        let value = step.map(|step| step.values[SendFact::Seen as usize]).or(expression.parse().ok());
        value.map(|value| value != is_negated).ok_or_else(missing_value_error)
    }

    fn text(&self, template: &str) -> Result<String, EvaluationError> {
        let text = template.trim_matches(['{', '}']);
        if text.is_empty() { Err(missing_value_error()) } else { Ok(text.to_owned()) }
    }
}

fn send(name: &str) -> Value {
    json!({"name": name, "send": {"template": "t"}})
}

fn try_workflow(steps: &[Value]) -> Result<Workflow, Vec<String>> {
    let definition = serde_json::from_value(json!({"class": "c", "steps": steps})).expect("the fields are known");
    Workflow::new("w", definition).map_err(|errors| errors.iter().map(ToString::to_string).collect())
}

fn workflow(steps: &[Value]) -> Workflow {
    try_workflow(steps).expect("the workflow is valid")
}

fn facts() -> RunFacts<'static> {
    RunFacts {
        tenant: "default",
        environment: "live",
        run_id: RunId::new(TriggerId::from_idempotency_key("default", "live", "main", "comment-9"), "ann"),
        recipient: "ann",
        brand: None,
        zone: None,
        frequencies: const { &BTreeMap::new() },
        batch_identity: None,
        has_several_items: false,
        step_data: const { &StepData { events: BTreeMap::new(), responses: BTreeMap::new() } },
        read_at: START,
        triggered_at: UnixMs(i64::MAX),
        downtime_ended_at: None,
        evaluator: &FakeEvaluator,
    }
}

fn first_action<'w>(workflow: &'w Workflow, facts: &RunFacts<'_>, now: UnixMs) -> NextAction<'w> {
    next_action(workflow, &mut RunState::new(now), facts, now)
}
