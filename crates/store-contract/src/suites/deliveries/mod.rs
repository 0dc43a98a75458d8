//! Contract tests for [`belfry_core::ports::deliveries::DeliveryStore`].

mod accept;
mod attachments;
mod claim;
mod claim_at_accept;
mod claim_fairness;
mod depths;
mod lost_replies;
mod model;
mod purge;
mod read;
mod search;
mod sequences;
mod sweep;
mod write;

pub(super) async fn run_with_history(new_harness: &dyn Fn() -> crate::harness::Harness) {
    accept::run_with_history(new_harness).await;
    read::run_with_history(new_harness).await;
    write::run_with_history(new_harness).await;
    depths::run_with_history(new_harness).await;
    lost_replies::run_with_history(new_harness).await;
    sweep::run_with_history(new_harness).await;
    search::run_with_history(new_harness).await;
}
