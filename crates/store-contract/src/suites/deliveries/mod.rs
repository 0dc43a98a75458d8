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

/// The suites that also run with a history store. Two are left out: `claim_fairness` needs a single shard, and the
/// model in `sequences` assumes the purge counts and fences of a single store. The simulation covers random sequences
/// with history.
pub(super) const HISTORY_SUITES: &[&[super::Case]] = &[
    accept::HISTORY_CASES,
    attachments::HISTORY_CASES,
    claim::HISTORY_CASES,
    claim_at_accept::HISTORY_CASES,
    depths::HISTORY_CASES,
    lost_replies::HISTORY_CASES,
    purge::HISTORY_CASES,
    read::HISTORY_CASES,
    search::HISTORY_CASES,
    sweep::HISTORY_CASES,
    write::HISTORY_CASES,
];

pub(super) use claim_fairness::HISTORY_CASES as ONE_SHARD_HISTORY_CASES;
