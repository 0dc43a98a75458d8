//! Erases the guests that a person was. Each is an erasure of its own, which ends before the person's profile is
//! removed.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::recipients::Recipient;
use belfry_core::store_deadline;
use serde_json::json;

use super::erasure::ErasureStep;
use super::{DataSubject, Result};

impl ErasureStep<'_> {
    /// Does one step of a guest's erasure. Returns `true` instead if none is left.
    pub async fn erase_guests(&mut self, stored: Option<&Recipient>, cursor: Option<&str>) -> Result<bool> {
        // A guest's erasure has its own entry in the change log.
        if self.erased_at.is_some() {
            return Ok(true);
        }
        let mut is_done: BTreeMap<String, bool> =
            cursor.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        for guest in self.privacy.find_guests(&self.owner, self.subject, stored).await? {
            if !is_done.contains_key(&guest)
                && self.privacy.directory.recipients.is_or_was_stored(&self.owner, &guest).await?
            {
                is_done.insert(guest, false);
            }
        }
        let Some((guest, is_guest_done)) = is_done.iter_mut().find(|(_, is_done)| !**is_done) else {
            self.next_stage_cursor = cursor.map(str::to_owned);
            return Ok(true);
        };
        let subject = DataSubject { recipient: Some(guest.clone()), addresses: Vec::new() };
        let report = Box::pin(self.privacy.erase(self.caller, &subject, &[])).await?;
        *is_guest_done = report.is_done;
        self.report.in_flight_count = report.in_flight_count;
        if report.is_done {
            self.report.add(report);
        }
        self.next_stage_cursor = Some(json!(is_done).to_string());
        Ok(false)
    }

    /// With `recipient`, a guest who is someone else keeps a phone number that they share with the person.
    pub async fn erase_addresses_from_triggers(&mut self) -> Result<()> {
        let Some(runs) = &self.privacy.runs else { return Ok(()) };
        if self.erased_at.is_some() && runs.has_separate_store() {
            return Ok(());
        }
        for hash in self.address_hashes.all() {
            let mut others = BTreeSet::new();
            if let Some(own_id) = &self.subject.recipient {
                others = runs.find_guests_by_phone(&self.owner, hash).await?;
                others.remove(own_id);
            }
            if others.is_empty() {
                runs.erase_copies(&self.owner, std::slice::from_ref(hash)).await?;
            } else if self.address_hashes.from_request.contains(hash) {
                others.into_iter().for_each(|id| self.report.note_retained(format!("recipient {id}")));
            }
            store_deadline::renew();
        }
        Ok(())
    }
}
