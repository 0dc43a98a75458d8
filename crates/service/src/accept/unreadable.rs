//! Problems that stand for a failed read during validation. The request may be valid, so it must be retried.

use belfry_core::ports::StoreError;

use crate::request::fields::FieldProblem;

const CATEGORY: &str = "/category";
const RECIPIENT: &str = "/to/recipient";
const MISSING_KEY: &str = "has destinations whose encryption key is missing; see the runbook encryption_key_missing";

fn problem_at(pointer: &str) -> FieldProblem {
    FieldProblem { timed_out: true, ..FieldProblem::new(pointer, "cannot be read from the store; retry the request") }
}

pub(crate) fn category() -> FieldProblem {
    problem_at(CATEGORY)
}

pub(super) fn destinations() -> FieldProblem {
    problem_at(RECIPIENT)
}

/// Unlike the other problems, this one concerns one recipient, so the rest of a batch is accepted.
pub(super) fn destinations_key() -> FieldProblem {
    FieldProblem { timed_out: true, ..FieldProblem::new(RECIPIENT, MISSING_KEY) }
}

pub(crate) fn is_missing_key(problem: &FieldProblem) -> bool {
    problem.detail == MISSING_KEY
}

/// Names what could not be read, if anything.
#[must_use]
pub fn subject(problems: &[FieldProblem]) -> Option<&'static str> {
    let is_unreadable =
        |pointer: &str| problems.iter().any(|problem| problem.timed_out && problem.pointer.ends_with(pointer));
    [(CATEGORY, "categories"), (RECIPIENT, "recipient's destinations")]
        .into_iter()
        .find_map(|(pointer, subject)| is_unreadable(pointer).then_some(subject))
}

pub(super) fn store_error(problems: &[FieldProblem]) -> Option<StoreError> {
    subject(problems)
        .filter(|_| !problems.iter().any(is_missing_key))
        .map(|subject| StoreError::Unavailable(format!("the {subject} cannot be read")))
}
