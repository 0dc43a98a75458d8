//! Classifies the refusal of a request that has no caller to read it.

use belfry_accept::channels::is_missing_address;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::recipients::RecipientService;
use belfry_domain::ending::Rejection;
use belfry_request::fields::FieldProblem;

/// Tells a refusal that concerns only one person's address from one that would recur for everyone.
pub(crate) fn rejection_for(problems: &[FieldProblem]) -> Rejection {
    let concerns_address = |problem: &FieldProblem| {
        let field = problem.pointer.strip_prefix("/to/").and_then(|path| path.rsplit('/').next());
        is_missing_address(problem) || matches!(field, Some("email" | "phone"))
    };
    if problems.is_empty() || !problems.iter().all(concerns_address) {
        Rejection::InvalidRequest
    } else if problems.iter().all(is_missing_address) {
        Rejection::NoAddress
    } else {
        Rejection::InvalidAddress
    }
}

/// Like [`rejection_for`], except that a blocked recipient wants no message, with or without an address.
pub(crate) async fn rejection_for_recipient(
    recipients: &RecipientService,
    owner: &Owner,
    id: Option<&str>,
    problems: &[FieldProblem],
) -> Result<Rejection, StoreError> {
    Ok(match (rejection_for(problems), id) {
        (Rejection::NoAddress, Some(id)) if recipients.is_blocked(owner, id).await? => Rejection::PersonRemoved,
        (rejection, _) => rejection,
    })
}
