//! Problems that stand for a failed read during validation. The request may be valid, so it must be retried.

use belfry_core::crypto::links::KeyId;
use belfry_core::ports::StoreError;
use belfry_request::fields::{FieldProblem, Unreadable};

const RECIPIENT: &str = "/to/recipient";
const RETRY: &str = "cannot be read from the store; retry the request";
const MISSING_KEY: &str = "has destinations whose encryption key is missing; see the runbook encryption_key_missing";

pub fn category() -> FieldProblem {
    FieldProblem { unreadable: Some(Unreadable::Categories), ..FieldProblem::new("/category", RETRY) }
}

pub(super) fn settings() -> FieldProblem {
    let detail = "depends on a stored setting that cannot be applied; see `belfry settings list`";
    FieldProblem { unreadable: Some(Unreadable::Settings), ..FieldProblem::new("", detail) }
}

pub(super) fn profile() -> FieldProblem {
    let detail = "may have outdated addresses while Redis is checked for lost writes; retry the request";
    FieldProblem { unreadable: Some(Unreadable::Profile), ..FieldProblem::new(RECIPIENT, detail) }
}

pub(super) fn destinations() -> FieldProblem {
    FieldProblem { unreadable: Some(Unreadable::Destinations), ..FieldProblem::new(RECIPIENT, RETRY) }
}

/// The problem of a recipient whose destinations are encrypted with a missing key. The rest of the batch is still
/// accepted.
pub(super) fn destinations_key(key: KeyId) -> FieldProblem {
    FieldProblem { unreadable: Some(Unreadable::DestinationsKey(key)), ..FieldProblem::new(RECIPIENT, MISSING_KEY) }
}

pub fn missing_key(problems: &[FieldProblem]) -> Option<KeyId> {
    problems.iter().find_map(|problem| match problem.unreadable? {
        Unreadable::DestinationsKey(key) => Some(key),
        Unreadable::Categories | Unreadable::Destinations | Unreadable::Profile | Unreadable::Settings => None,
    })
}

/// Names what could not be read, if anything.
#[must_use]
pub fn subject(problems: &[FieldProblem]) -> Option<&'static str> {
    Some(match problems.iter().find_map(|problem| problem.unreadable)? {
        Unreadable::Categories => "categories",
        Unreadable::Profile => "recipient's profile",
        Unreadable::Settings => "stored settings",
        Unreadable::Destinations | Unreadable::DestinationsKey(_) => "recipient's destinations",
    })
}

pub(super) fn store_error(problems: &[FieldProblem]) -> Option<StoreError> {
    subject(problems)
        .filter(|_| missing_key(problems).is_none())
        .map(|subject| StoreError::Unavailable(format!("the {subject} cannot be read").into()))
}
