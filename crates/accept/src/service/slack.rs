//! Refuses requests that the Slack app could never send.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use belfry_core::ports::StoreError;
use belfry_core::slack::connections::{ConnectionRef, Connections};
use belfry_request::fields::FieldProblem;

use crate::Candidate;
use crate::IntakeService;
use crate::refusal::Refusal;

impl IntakeService {
    /// Refuses a Slack address in `to.chat` that its brand cannot reach. A stored destination only fails its own
    /// delivery, because a customer who disconnects Slack must still get their email.
    pub(super) async fn require_slack_connections(&self, candidates: &mut [Candidate]) -> Result<(), StoreError> {
        let mut connections = BTreeMap::new();
        for candidate in candidates {
            let Ok(Some(planned)) = &candidate.plan else { continue };
            let delivery =
                planned.deliveries.iter().find(|delivery| delivery.slot == "chat" && delivery.is_for_slack_app());
            let Some(delivery) = delivery else { continue };
            let policy = (self.platform.policy)();
            let detail = match policy.providers.get(&delivery.lane.provider) {
                None => "needs a provider of kind slack_app in channels.chat.providers".to_owned(),
                Some(outbox) if outbox.adapter.slack_app().is_none() => continue,
                Some(_) => {
                    let id = ConnectionRef::from_notification(&planned.notification);
                    let connection = match connections.entry(id.brand.clone()) {
                        Entry::Occupied(entry) => entry.into_mut(),
                        Entry::Vacant(entry) => {
                            let stored = Connections(self.platform.vault.clone()).get(&id).await;
                            entry.insert(stored.or_else(StoreError::absent_if_missing_key)?)
                        }
                    };
                    match connection {
                        None => {
                            format!("needs a Slack workspace; connect one at /v1/brands/{}/connections/slack", id.brand)
                        }
                        Some(connection)
                            if delivery.address_mask.contains('@') && !connection.has_scope("users:read.email") =>
                        {
                            format!(
                                "needs the scope users:read.email, which the Slack token of brand {} lacks",
                                id.brand
                            )
                        }
                        Some(_) => continue,
                    }
                }
            };
            let errors = vec![FieldProblem::new("/to/chat", detail)];
            candidate.plan = Err(Refusal { too_old: false, transient: true, errors });
        }
        Ok(())
    }
}
