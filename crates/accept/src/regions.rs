//! A request that belongs to another region is rejected before any other validation, since its template and stored
//! recipient may exist only there.

use belfry_core::policy::regions::{HomeRegion, Regions};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;

use super::refusal::Refusal;

/// Returns a refusal if the request belongs to another region.
pub(super) fn other_region_refusal(regions: &Regions, caller: &Caller, request: &Node<'_>) -> Option<Refusal> {
    if !regions.is_enabled() || caller.is_internal() {
        return None;
    }
    let recipient = request.member("to").and_then(|to| to.member("recipient")).and_then(Node::text);
    let home = regions.intent_home(&caller.tenant, recipient)?;
    let problem = FieldProblem::new("/to", format!("belongs to region {}", home.region));
    // The refusal is transient, so that a request accepted before its home region changed is still answered as a
    // duplicate here. Otherwise the new region would send it again.
    Some(Refusal {
        too_old: false,
        transient: true,
        errors: vec![FieldProblem { home_region: Some(Box::new(home)), ..problem }],
    })
}

/// Returns the region that must handle a request, if that is why it was rejected.
#[must_use]
pub fn find_home_region(errors: &[FieldProblem]) -> Option<&HomeRegion> {
    errors.iter().find_map(|problem| problem.home_region.as_deref())
}
