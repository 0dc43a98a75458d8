//! Decides what belongs to the person of an erasure or an export: one whole person, and nobody else.

use std::collections::BTreeSet;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::Recipient;
use belfry_domain::Delivery;
use belfry_domain::notification::{NotificationRecord, is_guest};
use belfry_request::address;
use serde::{Deserialize, Serialize};

use super::{DataSubject, PrivacyService, Result};

/// Keyed hashes of the person's addresses.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AddressHashes {
    /// Addresses given in the request. What went there is the person's, unless it names one of `others`.
    #[serde(rename = "named")]
    pub from_request: BTreeSet<String>,
    /// Addresses from the person's profile and devices. What went there is theirs if it names nobody, or their guest.
    #[serde(rename = "stored")]
    pub from_profile: BTreeSet<String>,
    /// The guests that the person was.
    #[serde(skip)]
    pub guests: BTreeSet<String>,
    /// The stored recipients that [`PrivacyService::find_others`] has found so far.
    #[serde(skip)]
    others: BTreeSet<String>,
}

impl AddressHashes {
    pub fn new(from_request: BTreeSet<String>, from_profile: BTreeSet<String>) -> Self {
        Self { from_request, from_profile, ..Self::default() }
    }

    pub fn all(&self) -> impl Iterator<Item = &String> {
        self.from_request.union(&self.from_profile)
    }

    pub fn contains(&self, hash: &str) -> bool {
        self.from_request.contains(hash) || self.from_profile.contains(hash)
    }

    /// Whether a message to this address, under this recipient id, goes to the person.
    pub fn identifies_subject(&self, subject: &DataSubject, recipient_id: Option<&str>, hash: &str) -> bool {
        match recipient_id {
            None => self.contains(hash),
            Some(id) if subject.recipient.as_deref() == Some(id) || self.guests.contains(id) => true,
            Some(id) => self.from_request.contains(hash) && !self.others.contains(id),
        }
    }

    /// Returns the record's deliveries that go to the person. If all are Cc or Bcc copies, the notification belongs to
    /// someone else.
    pub fn subject_deliveries<'r>(&self, subject: &DataSubject, record: &'r NotificationRecord) -> Vec<&'r Delivery> {
        let goes_to_subject = |delivery: &&Delivery| {
            let recipient_id = delivery.recipient_id(&record.notification);
            delivery.searchable_addresses().any(|hash| self.identifies_subject(subject, recipient_id, hash))
        };
        record.deliveries.iter().filter(goes_to_subject).collect()
    }
}

/// Returns the ids that these records name.
pub(super) fn recipient_ids(records: &[NotificationRecord]) -> Vec<String> {
    records.iter().filter_map(|record| record.notification.recipient.clone()).collect()
}

impl PrivacyService {
    /// Call this with the ids in data that was found by an address, before asking whose it is. If the request has a
    /// `recipient`, those of them that are stored are other people. Returns them.
    pub(super) async fn find_others(
        &self,
        owner: &Owner,
        subject: &DataSubject,
        hashes: &mut AddressHashes,
        mut ids: Vec<String>,
    ) -> Result<Vec<String>> {
        let Some(own_id) = subject.recipient.as_ref().filter(|_| !hashes.from_request.is_empty()) else {
            return Ok(Vec::new());
        };
        ids.retain(|id| id != own_id && !hashes.guests.contains(id) && !hashes.others.contains(id));
        ids.sort_unstable();
        ids.dedup();
        let mut stored = self.directory.recipients.read_recipients(owner, &ids).await?.into_iter();
        ids.retain(|_| stored.next().flatten().is_some());
        hashes.others.extend(ids.iter().cloned());
        Ok(ids)
    }

    /// Returns the ids of the guests at the person's email addresses, whether they are stored or not. With `recipient`,
    /// a guest at an address that another recipient holds may have been that other.
    pub(super) async fn find_guests(
        &self,
        owner: &Owner,
        subject: &DataSubject,
        stored: Option<&Recipient>,
    ) -> Result<BTreeSet<String>> {
        let mut guests = BTreeSet::new();
        if subject.recipient.as_deref().is_some_and(is_guest) {
            return Ok(guests);
        }
        let recipients = &self.directory.recipients;
        let own_email = stored.and_then(|stored| stored.profile.email.as_ref()).map(|mailbox| &mailbox.email.0);
        for email in subject.addresses.iter().filter(|text| address::parse_email(text).is_ok()).chain(own_email) {
            let is_shared = match &subject.recipient {
                Some(own_id) => recipients.find_email_holders(owner, email).await?.iter().any(|id| id != own_id),
                None => false,
            };
            guests.extend((!is_shared).then(|| recipients.guest_id(&owner.tenant, email)));
        }
        Ok(guests)
    }
}
