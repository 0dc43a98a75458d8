//! The endpoint that resets a tenant's test environment; see [`belfry_core::generation`].

use axum::extract::State;
use axum::http::StatusCode;
use belfry_core::generation::{Generations, is_resettable};
use belfry_core::ports::StoreError;
use belfry_core::store_deadline;
use belfry_request::caller::Caller;

use crate::annotations::ResetProblems;
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanSend};
use crate::state::{Api, SharedApi};

/// Reset the test environment
///
/// Forgets the tenant's test messages, idempotency keys, triggers, schedules, limits and recipients, so that the same
/// requests send again. Templates, workflows, brands, categories, endpoints and API keys stay. Safe to repeat. Requires
/// a key of the environment `test` with `send`.
#[utoipa::path(
    post,
    path = "/v1/test/reset",
    tag = "outbox",
    operation_id = "reset_test_environment",
    responses((status = 204, description = "The environment is empty on every node."), ResetProblems),
    security(("key" = []))
)]
pub(crate) async fn reset(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    audit: KeyAudit,
) -> Result<StatusCode, Problem> {
    if !is_resettable(&auth.key.environment) {
        let detail = format!("Only the environment `test` can be reset; this key is for `{}`.", auth.key.environment);
        return Err(Problem::new(Code::Forbidden, detail));
    }
    store_deadline::renew();
    let generations = api.call_store("reset", Generations::load(&api.platform.vault, &auth.caller.owner())).await?;
    let next = attempt.select(&api, "generation", generations.current + 1).await?;
    let action = api.call_store("reset", start_generation(&api, &auth.caller, next));
    audit.run(&api, &auth.key, "", action, |()| StatusCode::NO_CONTENT).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Starts a generation, then deletes the earlier ones. The next reset repeats the last of those, to catch what was
/// still being accepted or sent.
async fn start_generation(api: &Api, caller: &Caller, next: u32) -> Result<(), StoreError> {
    let vault = &api.platform.vault;
    let key = Generations::key(&caller.owner());
    let advance = |stored: &mut Option<Generations>| {
        let generations = stored.get_or_insert_default();
        generations.current = generations.current.max(next);
        generations.oldest..generations.current
    };
    for generation in vault.replace(key, advance).await? {
        store_deadline::renew();
        let owner = caller.owner().in_generation(generation);
        api.deps.broadcasts.abort_all(&owner).await?;
        api.deps.workflows.retention.delete_generation(&owner).await?;
        api.deps.privacy.delete_generation(&Caller { environment: owner.environment, ..caller.clone() }).await?;
        store_deadline::renew();
        let record_progress = |stored: &mut Option<Generations>| {
            if let Some(generations) = stored {
                generations.oldest = generations.oldest.max(generation);
            }
        };
        vault.update(key, record_progress).await?;
    }
    Ok(())
}
