//! Triggers from event routes and schedules. Unlike triggers from API requests, they are checked for age: an event that
//! is replayed after its trigger has expired must not start its runs again.

use belfry_core::ports::StoreError;
use belfry_core::records::Result;
use belfry_domain::UnixMs;
use belfry_domain::notification::Fingerprint;
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::parse;
use belfry_request::warnings::Warnings;
use belfry_service::workflows::{DerivedOutcome, DerivedTrigger};

use super::accept::{NewTrigger, TriggerArrival, TriggerOutcome, Triggers};

pub(super) const TOO_OLD_MESSAGE: &str = "is older than the deduplication window and may be a duplicate";

fn refused(problem: FieldProblem) -> TriggerOutcome {
    TriggerOutcome::Refused(vec![problem])
}

pub(super) fn unknown_workflow() -> FieldProblem {
    FieldProblem::new("/workflow", "is not a defined workflow")
}

impl Triggers {
    pub(super) fn source_fingerprint(&self, json: &str) -> Result<Fingerprint> {
        match parse(json.as_bytes()) {
            Ok(node) => Ok(fingerprint(&self.secret, &node, None)),
            Err(_) => Err(StoreError::Corrupt("invalid JSON in the source of a trigger".into())),
        }
    }

    pub(crate) async fn accept_derived(&self, caller: &Caller, derived: DerivedTrigger<'_>) -> Result<DerivedOutcome> {
        let DerivedTrigger { id, target, intent_at, .. } = derived;
        let arrival = TriggerArrival { id, target, traceparent: derived.traceparent.map(str::to_owned) };
        let source_fingerprint = self.source_fingerprint(derived.fingerprint_json)?;
        let plan_result = match derived.body.map(|body| parse(body.as_bytes())) {
            Ok(Ok(body)) => self.plan_trigger(caller, &arrival, &body, &source_fingerprint, derived.written_at).await?,
            Ok(Err(_)) => Err(refused(FieldProblem::new("/data", "is nested too deeply"))),
            Err(problem) => Err(refused(problem.clone())),
        };
        let refusal = match plan_result {
            Ok(trigger) if intent_at.is_some_and(|at| at.plus(trigger.state.window) < self.clock.now()) => {
                Some(refused(FieldProblem::new("", TOO_OLD_MESSAGE)))
            }
            Ok(trigger) if !derived.accepts_expired && self.is_expired(&trigger, intent_at) => {
                Some(refused(FieldProblem::new("/time", "is older than the class's expiry, so the event has expired")))
            }
            Ok(trigger) => {
                let created_outcome = DerivedOutcome::Created {
                    is_expired: self.is_expired(&trigger, intent_at),
                    warnings: trigger.warnings.clone(),
                };
                let is_new = if derived.dry_run {
                    self.trigger_records.load_trigger(&caller.owner(), id).await?.is_none()
                } else {
                    self.store_trigger(id, trigger, &mut Warnings::default()).await?.is_some()
                };
                if is_new {
                    return Ok(created_outcome);
                }
                None
            }
            Err(refusal) => Some(refusal),
        };
        match self.compare_with_stored(caller, &arrival, &source_fingerprint).await?.or(refusal) {
            Some(TriggerOutcome::Created(_) | TriggerOutcome::Duplicate(_)) => Ok(DerivedOutcome::Duplicate),
            // Only the target differs: this is the same event, but its route now names another workflow.
            Some(TriggerOutcome::KeyReused { pointers, .. }) if pointers.is_empty() => Ok(DerivedOutcome::Duplicate),
            Some(TriggerOutcome::KeyReused { .. }) => Ok(DerivedOutcome::Mismatch),
            Some(TriggerOutcome::UnknownWorkflow) => Ok(DerivedOutcome::Refused(vec![unknown_workflow()])),
            Some(TriggerOutcome::Refused(problems)) => Ok(DerivedOutcome::Refused(problems)),
            None => Err(StoreError::Unavailable("a trigger with this id expired during the request".into())),
        }
    }

    fn is_expired(&self, trigger: &NewTrigger, intent_at: Option<UnixMs>) -> bool {
        let expiry = (self.policy)().classes.get(&trigger.class).map(|class| class.expiry);
        intent_at.zip(expiry).is_some_and(|(at, expiry)| at.plus(expiry) <= self.clock.now())
    }
}
