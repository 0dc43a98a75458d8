//! The workflow runs of a bulk cancellation, which either ends them or says how many go on.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_core::store_deadline;
use belfry_request::fields::Problems;
use belfry_workflows::runs::{RemainingRuns, RunFilter, RunPosition, RunSelection};

use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::state::Api;

/// Prefix of a cursor that points into the runs, which are cancelled before the notifications.
const CURSOR_PREFIX: &str = "triggers.";
/// The filters that can select runs. The others describe a message that a run may not have sent yet.
const RUN_FILTERS: [&str; 6] = ["workflow", "recipient", "reference", "group", "accepted_from", "accepted_until"];

/// What one page of a bulk cancellation does about runs.
pub(super) enum RunAction {
    Cancel(RunPosition),
    /// Counts the runs that go on, on the first page.
    Count {
        /// A filter without a workflow or a recipient would read the triggers of every workflow, which is worth it only
        /// if one of them has sent a matching message.
        needs_workflow_message: bool,
    },
    Nothing,
}

impl RunAction {
    /// `filters` are the names of the request's filters.
    pub fn new(runs: Option<bool>, filters: &[&str], cursor: Option<&str>, problems: &mut Problems) -> Self {
        let other_filters = Vec::from_iter(filters.iter().filter(|name| !RUN_FILTERS.contains(name)));
        if runs.unwrap_or(filters == ["workflow"]) {
            for name in other_filters {
                let detail = format!("cannot be combined with `runs`, which selects by {}", RUN_FILTERS.join(", "));
                problems.add(format!("/filter/{name}"), detail);
            }
            let Some(cursor) = cursor else { return Self::Cancel(RunPosition::default()) };
            let position = cursor.strip_prefix(CURSOR_PREFIX).and_then(|position| position.parse().ok());
            return position.map_or(Self::Nothing, Self::Cancel);
        }
        let is_narrow = filters.iter().any(|name| matches!(*name, "workflow" | "recipient"));
        if cursor.is_none() && (is_narrow || other_filters.is_empty()) {
            Self::Count { needs_workflow_message: !is_narrow }
        } else {
            Self::Nothing
        }
    }
}

pub(super) fn to_run_filter(query: &SearchQuery) -> RunFilter {
    RunFilter {
        workflow: query.workflow.clone(),
        recipient: query.recipient.as_ref().map(|recipient| recipient.name.clone()),
        reference: query.reference.clone(),
        group: query.group.clone(),
        from: query.accepted_from,
        until: query.accepted_until,
    }
}

pub(super) fn to_cursor(position: &RunPosition) -> String {
    format!("{CURSOR_PREFIX}{position}")
}

/// Cancels one page of the runs that `query` matches.
pub(super) async fn cancel_runs(
    api: &Api,
    attempt: &RequestAttempt,
    query: &SearchQuery,
    position: RunPosition,
    dry_run: bool,
) -> Result<RunSelection, Problem> {
    let workflows = &api.deps.workflows;
    let filter = to_run_filter(query);
    let selection = api.call_store("workflows", workflows.select_runs(&query.owner, &filter, position)).await?;
    let selection = attempt.select(api, "runs", selection).await?;
    if !dry_run && let Some(problem) = api.call_store("workflows", workflows.cancel_runs(&filter, &selection)).await? {
        return Err(Problem::invalid(vec![problem]));
    }
    store_deadline::renew();
    Ok(selection)
}

/// The cancellation has succeeded by now, so a store error only makes the count partial.
pub(super) async fn count_runs(api: &Api, owner: &Owner, filter: &RunFilter) -> RemainingRuns {
    store_deadline::renew();
    let count = api.call_store("workflows", api.deps.workflows.count_runs(owner, filter)).await;
    store_deadline::renew();
    count.unwrap_or(RemainingRuns { count: 0, is_partial: true })
}
