//! A trigger's guests. One whom it also reaches by id is recognised, so that they get one run. An address alone never
//! selects a recipient, because a profile's address may be unverified.

use std::collections::BTreeSet;

use belfry_core::crypto::secret::Secret;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::MAX_TOPIC_PAGE_SIZE;
use belfry_core::records::Result;
use belfry_directory::recipients::guests::is_guest;
use belfry_directory::recipients::patch::ProfilePatch;
use belfry_domain::workflow::Workflow;
use belfry_domain::{ChannelKind, Key, KeyKind, derive_key};
use belfry_request::address;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::people::TriggerPeople;
use super::request::TriggerRequest;
use crate::lists::List;
use crate::runs::record::ActiveRun;

/// What a trigger says of a guest. Its run uses this, because other people may be stored under the same email address.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Guest {
    pub patch: ProfilePatch,
    /// The key of [`List::triggers_with_copy`] for their phone number, by which an erasure finds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phone_list: Option<Key>,
}

impl Guest {
    pub(super) fn new(secret: &Secret, owner: &Owner, patch: &ProfilePatch) -> Self {
        let phone = patch.phone().and_then(|text| address::parse_phone(text).ok());
        let hash = phone.map(|number| address::hash(secret, ChannelKind::Sms, &number.0));
        Self { patch: patch.clone(), phone_list: hash.map(|hash| List::triggers_with_copy(owner, &hash).key) }
    }
}

impl ActiveRun {
    /// The items of a batch have guests with the same name and phone number.
    pub fn guest(&self) -> Option<&ProfilePatch> {
        self.trigger.content.guests.get(self.recipient()).map(|guest| &guest.patch)
    }

    /// Identifies what runs must have in common to share a batch.
    pub fn batch_identity(&self) -> Option<String> {
        let of_trigger = self.trigger.content.batch_identity();
        let name = self.guest().and_then(ProfilePatch::name);
        let details = [name.as_deref(), self.guest().and_then(ProfilePatch::phone)];
        if details == [None, None] {
            return of_trigger;
        }
        let parts = details.map(|text| text.unwrap_or_default().as_bytes());
        Some(json!([of_trigger, derive_key(KeyKind::Trigger, &parts)]).to_string())
    }
}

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
