//! Binds new webhook deliveries to the registered endpoint that they name, before they are stored.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::StoreError;
use belfry_directory::endpoints::UNKNOWN_ENDPOINT;
use belfry_domain::Delivery;
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;

use crate::Candidate;
use crate::IntakeService;
use crate::refusal::Refusal;

/// Generations are random, so this one does not match an endpoint that is registered later under the same name.
const REMOVED_GENERATION: u64 = 0;

impl IntakeService {
    /// Records in each new delivery the generation of its endpoint, which identifies the URL. Rejects requests for an
    /// unregistered endpoint.
    pub(super) async fn bind_endpoints(&self, caller: &Caller, candidates: &mut [Candidate]) -> Result<(), StoreError> {
        let planned_deliveries = candidates
            .iter()
            .flat_map(|candidate| candidate.plan.iter().flatten())
            .flat_map(|planned| &planned.deliveries);
        let names: BTreeSet<&str> = planned_deliveries.filter_map(Delivery::endpoint_name).collect();
        if names.is_empty() {
            return Ok(());
        }
        let endpoints = self.directory.endpoints.get_cached(&caller.owner(), &Vec::from_iter(names)).await?;
        let generations: BTreeMap<&str, u64> =
            endpoints.iter().map(|endpoint| (endpoint.name.as_str(), endpoint.generation)).collect();
        for candidate in candidates {
            let mut names_unknown_endpoint = false;
            for delivery in candidate.plan.iter_mut().flatten().flat_map(|planned| &mut planned.deliveries) {
                let Some(name) = delivery.endpoint_name() else { continue };
                // A stored destination whose endpoint was removed ends only its own delivery.
                let fallback = delivery.destination_id().map(|_| REMOVED_GENERATION);
                delivery.endpoint_generation = generations.get(name).copied().or(fallback);
                names_unknown_endpoint |= delivery.endpoint_generation.is_none();
            }
            if names_unknown_endpoint {
                let errors = vec![FieldProblem::new("/to/webhook", UNKNOWN_ENDPOINT)];
                candidate.plan = Err(Refusal { too_old: false, transient: true, errors });
            }
        }
        Ok(())
    }
}
