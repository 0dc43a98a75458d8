//! Recognises a guest whom a trigger also reaches by id, so that they get one run. An address alone never selects a
//! recipient, because a profile's address may be unverified.

use std::collections::BTreeSet;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::MAX_TOPIC_PAGE_SIZE;
use belfry_core::records::Result;
use belfry_directory::recipients::guests::is_guest;
use belfry_domain::workflow::Workflow;

use super::people::TriggerPeople;
use super::request::TriggerRequest;

impl TriggerPeople {
    /// Replaces each guest with the named, excluded or subscribed recipient who has their address.
    pub(super) async fn identify_guests(
        &self,
        owner: &Owner,
        request: &mut TriggerRequest,
        workflow: &Workflow,
    ) -> Result<()> {
        let audience = &mut request.audience;
        audience.excluded = self.recipients.expand_guests(owner, &audience.excluded).await?;
        if !audience.recipients.iter().any(|id| is_guest(id)) {
            return Ok(());
        }
        let inline = Vec::from_iter(request.people.iter().map(|(_, person)| person));
        let ignores_mutes = self.trigger_records.ignores_mutes(workflow);
        let mut reached = Vec::new();
        for person in &inline {
            let Some(email) = person.guest_address().filter(|_| !audience.topics.is_empty()) else { continue };
            for id in self.recipients.find_email_holders(owner, email).await? {
                if self.follows_any(owner, &id, &audience.topics, ignores_mutes).await? {
                    reached.push(id);
                }
            }
        }
        reached.extend(audience.excluded.iter().chain(&audience.recipients).filter(|id| !is_guest(id)).cloned());
        let known = self.recipients.index_by_guest_id(owner, reached, &inline).await?;
        let ids = BTreeSet::from_iter(audience.recipients.iter().map(|id| known.get(id).unwrap_or(id).clone()));
        audience.recipients = ids.into_iter().collect();
        request.people.retain(|(_, person)| !known.contains_key(&person.id));
        Ok(())
    }

    async fn follows_any(
        &self,
        owner: &Owner,
        recipient: &str,
        topics: &[String],
        ignores_mutes: bool,
    ) -> Result<bool> {
        let mut after = None;
        loop {
            let page =
                self.topics.list_recipient_topics(owner, recipient, after.as_deref(), MAX_TOPIC_PAGE_SIZE).await?;
            let follows = page
                .items
                .iter()
                .any(|item| item.is_subscribed && (ignores_mutes || !item.is_muted) && topics.contains(&item.topic));
            if follows || page.next_cursor.is_none() {
                return Ok(follows);
            }
            after = page.next_cursor;
        }
    }
}
