//! Applies the operator's pauses to `fetch` requests.

use belfry_core::records::Result;
use belfry_domain::pause::paused_until;
use belfry_domain::subject::CallSubject;
use belfry_domain::{ChannelKind, UnixMs};

use super::Fetches;
use super::request::Sender;
use crate::triggers::record::Trigger;

impl Fetches {
    /// Returns when to ask again, if a webhook of the trigger would be paused in every class that the workflow sends.
    /// A request thus never delays a message of an exempt class.
    pub(super) async fn fetch_paused_until(&self, trigger: &Trigger) -> Result<Option<UnixMs>> {
        if self.pauses.snapshot().is_none() {
            self.pauses.refresh().await?;
        }
        let pauses = self.pauses.snapshot().unwrap_or_default();
        let policy = (self.policy)();
        let sender = Sender::of(trigger);
        let provider = sender.provider_name(&policy).unwrap_or_default();
        let caller = trigger.caller();
        let in_class = |class: &str| {
            let subject = CallSubject {
                tenant: &caller.tenant,
                workflow: Some(&trigger.state.workflow),
                requested_by: Some(&caller.key_id),
                ..CallSubject::generic(class, ChannelKind::Webhook, provider)
            };
            paused_until(pauses.rules(), &subject, policy.admission_rules(class).pause_exempt, self.clock.now())
        };
        Ok(trigger.workflow.sends().map(|(_, send)| in_class(&send.class)).min().unwrap_or_else(|| in_class("")))
    }
}
