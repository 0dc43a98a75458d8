//! The routes that a restricted key may reach. It is refused on every route that the route table does not mark.

use axum::extract::{FromRequestParts as _, RawPathParams};
use axum::http::request::Parts;
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_domain::workflow::check_workflow_name;
use belfry_request::caller::Caller;

use crate::problem::{Code, Problem};
use crate::state::Api;

/// What a key's limits are checked against, before the handler runs and before a repeat is answered.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Checked {
    /// The handler checks each message that it sends or returns.
    EachMessage,
    Codes,
    /// The workflow, trigger or template in the path.
    Workflow,
    Trigger,
    Template,
    /// The route shows nothing about a person, and changes nothing.
    Nothing,
}

/// Lets the restricted keys that have a permission call a route.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RestrictedGrant {
    pub permission: KeyPermission,
    pub checked: Checked,
}

impl Api {
    pub(super) async fn authorize_restricted(
        &self,
        key: &ApiKey,
        caller: &Caller,
        parts: &mut Parts,
    ) -> Result<(), Problem> {
        let refusal = || Problem::new(Code::Forbidden, "The API key is restricted, and cannot use this endpoint.");
        let grant = parts.extensions.get::<RestrictedGrant>().copied();
        let grant = grant.filter(|grant| key.permissions.contains(&grant.permission)).ok_or_else(refusal)?;
        let parameters = RawPathParams::from_request_parts(parts, &()).await.map_err(|_| Problem::not_found())?;
        let name = parameters.iter().next().map_or("", |(_, value)| value);
        let triggers = &self.deps.workflows.triggers;
        Ok(match grant.checked {
            Checked::EachMessage | Checked::Nothing => Ok(()),
            Checked::Codes => caller.check_codes(),
            Checked::Template => caller.check_template_change(name),
            Checked::Workflow => {
                // The triggers under `@topic` and `NAME@test` share no definition.
                check_workflow_name(name).map_err(|_| refusal())?;
                self.call_store("get_workflow", triggers.check_workflow_limits(caller, name)).await?
            }
            Checked::Trigger => {
                let id = name.parse().map_err(|_| Problem::not_found())?;
                self.call_store("get_trigger", triggers.check_trigger_limits(caller, id)).await?
            }
        }?)
    }
}
