//! Why a request is rejected.

use belfry_request::fields::FieldProblem;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The request is valid but so old that it can no longer be distinguished from a duplicate.
    pub too_old: bool,
    /// The rejection depends only on the current time or configuration. The request may have been accepted earlier, and
    /// is then an ordinary duplicate.
    pub transient: bool,
    pub errors: Vec<FieldProblem>,
}

impl Refusal {
    /// Whether validation timed out. The request is not invalid, and may be accepted later.
    #[must_use]
    pub fn is_timeout(&self) -> bool {
        self.errors.iter().any(|problem| problem.timed_out) && crate::unreadable::subject(&self.errors).is_none()
    }
}
