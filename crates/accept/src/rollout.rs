//! Work that one node has accepted is validated again by the node that sends it. While a configuration is rolled out,
//! that node may lack a class, template, workflow, sender or provider, so its refusal is not final.

use belfry_core::ports::StoreError;
use belfry_core::ports::rollout::RolloutHandle;
use belfry_request::fields::FieldProblem;

use super::channels::is_missing_address;

/// Whether accepted work that this node refuses for `problems` should be tried again later.
pub async fn should_await_rollout(rollout: &RolloutHandle, problems: &[FieldProblem]) -> bool {
    if problems.iter().all(is_missing_address) {
        return false;
    }
    match rollout.status().await {
        Ok(status) => status.is_in_progress,
        Err(error) => matches!(error, StoreError::Unavailable(_)),
    }
}
