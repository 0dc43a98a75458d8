//! Response types for workflow definitions.

use belfry_domain::workflow::{Definition, Workflow};
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_workflows::definitions::{CurrentWorkflow, expression_problems};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::drafts::WorkflowDraftSummary;
use crate::annotations::closed_sets::json_name;

/// Where a version comes from: the API, the server's workflows folder, an earlier version, or a dry run.
#[derive(Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum WorkflowOrigin {
    Stored,
    Folder,
    History,
    DryRun,
}

/// One version of a workflow.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct WorkflowView {
    pub name: String,
    /// A hash of the definition.
    pub version: String,
    #[schema(value_type = WorkflowOrigin)]
    pub origin: String,
    /// The definition as it was stored.
    pub definition: Definition,
    /// Templates that are not published, and invalid expressions that an earlier release accepted, each with its step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub problems: Vec<String>,
    /// In the response to storing or publishing: steps that cannot work with this environment's settings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub warnings: Vec<String>,
    /// When a stored workflow last changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub updated_at: Option<String>,
    /// The API key or dashboard user that changed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub updated_by: Option<String>,
}

/// All workflows, ordered by name.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct WorkflowList {
    pub data: Vec<WorkflowView>,
    /// The drafts, including those of workflows that were never published.
    pub drafts: Vec<WorkflowDraftSummary>,
}

impl WorkflowView {
    pub(super) fn new(workflow: &Workflow, origin: WorkflowOrigin) -> Self {
        Self {
            name: workflow.name.clone(),
            version: workflow.version.to_string(),
            origin: json_name(origin),
            definition: workflow.definition.clone(),
            problems: expression_problems(workflow),
            warnings: Vec::new(),
            updated_at: None,
            updated_by: None,
        }
    }

    pub(super) fn with_warnings(self, warnings: Vec<FieldProblem>) -> Self {
        Self { warnings: warnings.into_iter().map(|warning| warning.detail).collect(), ..self }
    }

    pub(super) fn from_current(CurrentWorkflow { workflow, last_change }: CurrentWorkflow) -> Self {
        let origin = if last_change.is_some() { WorkflowOrigin::Stored } else { WorkflowOrigin::Folder };
        let (updated_at, updated_by) = last_change.map(|change| (rfc3339(change.at), change.by)).unzip();
        Self { updated_at, updated_by, ..Self::new(&workflow, origin) }
    }
}
