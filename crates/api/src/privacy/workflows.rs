//! The part of an export that lists a person's workflow runs and the triggers that refer to the person.

use std::collections::BTreeMap;

use belfry_request::instant::rfc3339;
use belfry_workflows::{ExportPosition, ExportedRun, ExportedStepData, ExportedTrigger};
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::workflows::trigger_view::TriggerData;

/// A workflow run for the person. One that waits in an open batch has the state `batched`.
#[derive(Serialize, ToSchema)]
pub struct ExportedWorkflowRun {
    pub id: String,
    pub trigger: String,
    pub workflow: String,
    pub state: &'static str,
    #[schema(format = DateTime)]
    pub started_at: String,
    /// One sentence per step.
    pub steps: Vec<String>,
    /// The trigger's data. Empty if it is withheld.
    #[schema(value_type = Object)]
    pub data: Box<RawValue>,
    /// True if the workflow sends a login code, or in a class that keeps no content.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub data_withheld: bool,
}

impl From<ExportedRun> for ExportedWorkflowRun {
    fn from(ExportedRun { run, data }: ExportedRun) -> Self {
        let TriggerData { data, data_withheld } = TriggerData::new(data);
        Self {
            id: run.id.to_string(),
            trigger: run.trigger.to_string(),
            workflow: run.workflow.name.clone(),
            state: run.state_name,
            started_at: rfc3339(run.state.started_at),
            steps: run.explain(&rfc3339).into_iter().map(|step| step.sentence).collect(),
            data,
            data_withheld,
        }
    }
}

/// A trigger whose actor or only recipient is the person.
#[derive(Serialize, ToSchema)]
pub struct ExportedWorkflowTrigger {
    pub id: String,
    pub workflow: String,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// Whether the person is the trigger's actor.
    pub is_actor: bool,
    /// The trigger's `reference`, `group`, `scope` and `metadata`, if it has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>, nullable = false)]
    pub labels: Option<Box<RawValue>>,
    /// The trigger's data. Empty if it is withheld.
    #[schema(value_type = Object)]
    pub data: Box<RawValue>,
    /// True if the workflow sends a login code, or in a class that keeps no content.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub data_withheld: bool,
}

impl From<ExportedTrigger> for ExportedWorkflowTrigger {
    fn from(ExportedTrigger { id, workflow, created_at, is_actor, labels, data }: ExportedTrigger) -> Self {
        let labels = labels.and_then(|json| RawValue::from_string(json).ok());
        let TriggerData { data, data_withheld } = TriggerData::new(data);
        Self { id: id.to_string(), workflow, created_at: rfc3339(created_at), is_actor, labels, data, data_withheld }
    }
}

/// What events and `fetch` steps have supplied for the person's run of one trigger.
#[derive(Serialize, ToSchema)]
pub struct ExportedWorkflowStepData {
    pub trigger: String,
    /// Each event's data, by the event's name.
    #[schema(value_type = Object)]
    pub events: BTreeMap<String, Option<Box<RawValue>>>,
    /// By the name of the `fetch` step.
    #[schema(value_type = Object)]
    pub responses: BTreeMap<String, Option<Box<RawValue>>>,
}

impl From<ExportedStepData> for ExportedWorkflowStepData {
    fn from(ExportedStepData { trigger, data }: ExportedStepData) -> Self {
        Self {
            trigger: trigger.to_string(),
            events: data
                .events
                .into_iter()
                .map(|(name, event)| (name, RawValue::from_string(event.data).ok()))
                .collect(),
            responses: data
                .responses
                .into_iter()
                .map(|(name, json)| (name, RawValue::from_string(json).ok()))
                .collect(),
        }
    }
}

/// Encodes the position for an export cursor: a letter for the list, then the cursor within it.
pub(super) fn encode_position(position: ExportPosition) -> String {
    match position {
        ExportPosition::Runs(after) => format!("r{}", after.map(|cursor| cursor.to_string()).unwrap_or_default()),
        ExportPosition::Triggers(after) => format!("t{after}"),
        ExportPosition::StepData(after) => format!("d{after}"),
    }
}

pub(super) fn decode_position(text: &str) -> Option<ExportPosition> {
    match text.split_at_checked(1)? {
        ("r", after) => Some(ExportPosition::Runs(Some(after.parse().ok()?))),
        ("t", after) => Some(ExportPosition::Triggers(after.parse().ok()?)),
        ("d", after) => Some(ExportPosition::StepData(after.parse().ok()?)),
        _ => None,
    }
}
