//! Applies a restricted key's limits to triggers.

use belfry_core::records::Result;
use belfry_domain::workflow::{TriggerId, Workflow};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::key_limits::forbidden;

use super::accept::Triggers;
use super::record::with_classes;
use super::request::TriggerRequest;
use crate::definitions::resolve_categories;
use crate::lists::{List, list_keys};

type Verdict = std::result::Result<(), FieldProblem>;

impl Triggers {
    pub(super) fn check_request_limits(
        &self,
        caller: &Caller,
        workflow: &Workflow,
        request: &TriggerRequest,
    ) -> Verdict {
        if caller.only.is_none() {
            return Ok(());
        }
        if let Some((pointer, _)) = request.people.iter().find(|(_, person)| !person.patch.is_empty()) {
            return Err(forbidden(pointer, "must be an id, because a restricted key writes no profile"));
        }
        if let Some((pointer, _)) =
            [("/cc", &request.cc), ("/bcc", &request.bcc)].iter().find(|(_, copies)| !copies.is_empty())
        {
            return Err(forbidden(pointer, "cannot be set by a restricted key"));
        }
        caller.check_workflow(&(self.policy)(), workflow)
    }

    /// Checks the published version of a workflow or, once that is deleted, the version of its newest trigger.
    ///
    /// # Errors
    /// A store error.
    pub async fn check_workflow_limits(&self, caller: &Caller, name: &str) -> Result<Verdict> {
        let owner = caller.owner();
        if let Some(workflow) = self.definitions.for_trigger(&owner, name).await?
            && let Ok(classes) = resolve_categories(&self.directory.categories, &self.policy, &owner, &workflow).await?
        {
            return Ok(caller.check_workflow(&(self.policy)(), &with_classes(workflow, &classes)));
        }
        match list_keys(&self.records, List::triggers_of_workflow(&owner, name), None, 1).await?.items.pop() {
            Some(key) => self.check_trigger_limits(caller, TriggerId(key)).await,
            None => Ok(Err(forbidden("", "no workflow that it may use has this name"))),
        }
    }

    /// Checks the version with which a trigger was accepted. An unknown trigger passes.
    ///
    /// # Errors
    /// A store error.
    pub async fn check_trigger_limits(&self, caller: &Caller, id: TriggerId) -> Result<Verdict> {
        let trigger = self.trigger_records.load_trigger(&caller.owner(), id).await?;
        Ok(trigger.map_or(Ok(()), |trigger| caller.check_workflow(&(self.policy)(), &trigger.workflow)))
    }
}
