//! The erasure steps other than notification records. Each processes one page of one kind of data and returns the next
//! stage.

use std::collections::BTreeSet;

use belfry_core::ports::StoreError;
use belfry_core::ports::outbox::SeqRange;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::recipients::{MAX_DEAD_TOKEN_PAGE_SIZE, Recipient};
use belfry_core::ports::schedules::{MAX_SCHEDULE_PAGE_SIZE, WriteScheduleResult};
use belfry_core::ports::suppressions::{REDACTED_ADDRESS, SuppressionEntry};
use belfry_core::store_deadline;
use belfry_directory::suppressions::update_entry;
use belfry_domain::Key;
use belfry_domain::notification::NotificationRecord;
use belfry_request::{address, instant, phone};
use serde_json::Value;

use super::erasure::{ErasureStage, ErasureStep, FIRST_RECORDS_STAGE};
use super::{Result, profile_addresses};
use crate::dead_letters::DeadLetterId;
use crate::events::dead_payload::has_word;
use crate::otp::CodeScope;
use crate::receipts::soft_bounces::erase_streak;
use crate::replies::Reply;

/// Page size when scanning the outbox for a notification's messages.
pub(super) const OUTBOX_PAGE_SIZE: u16 = 1_000;

impl ErasureStep<'_> {
    pub async fn erase_recipient(&mut self, stored_recipient: Option<Recipient>) -> Result<ErasureStage> {
        // Subscriptions and workflow runs are erased first, because they could create more notifications.
        if let Some(recipient_id) = &self.subject.recipient
            && !self.keeps_permanent_data
        {
            self.privacy.topics.erase_recipient_topics(&self.owner, recipient_id).await?;
            self.privacy.erase_reset_remains(&self.owner, recipient_id).await?;
        }
        if let (Some(runs), Some(recipient_id)) = (&self.privacy.runs, &self.subject.recipient)
            && (self.erased_at.is_none() || !runs.has_separate_store())
            && !runs.erase_runs(&self.owner, recipient_id, &*self.privacy.retention).await?
        {
            return Ok(ErasureStage::Recipient);
        }
        self.erase_addresses_from_triggers().await?;
        let known_addresses =
            stored_recipient.iter().flat_map(|recipient| profile_addresses(&recipient.profile)).map(str::to_owned);
        let tokens =
            stored_recipient.iter().flat_map(|recipient| &recipient.devices).map(|device| device.token.token.0.clone());
        self.clear_outbox(known_addresses.chain(tokens).collect()).await?;
        if let Some(recipient_id) = &self.subject.recipient {
            self.erase_name(recipient_id, stored_recipient.as_ref()).await?;
            self.erase_destinations(recipient_id).await?;
            if let Some(stored) = &stored_recipient {
                let recipients = &self.privacy.directory.recipients;
                // A replay would leave the note behind, because it does not erase the removals.
                if self.erased_at.is_none() && stored.profile.owned_since().is_some() {
                    recipients.note_deletion(&self.owner, recipient_id).await?;
                    store_deadline::renew();
                }
                // An opt-out can still arrive until the erasure's last step.
                if self.erased_at.is_none() {
                    let recipient = RecipientRef { owner: self.owner.clone(), recipient: recipient_id.clone() };
                    self.privacy.directory.preferences.remember_addresses(&recipient, &stored.profile).await?;
                }
                recipients.note_deleted_sequence(&self.owner, recipient_id, &stored.profile).await?;
                self.keep_opt_outs_at_addresses(recipient_id, &stored.profile).await?;
            }
            // Remove even if no recipient was found, to complete an interrupted removal.
            if !self.keeps_permanent_data {
                self.privacy.directory.recipients.store.remove_recipient(&self.owner, recipient_id).await?;
            }
        }
        self.report.profile_count += u32::from(stored_recipient.is_some());
        self.report.device_count += stored_recipient.as_ref().map_or(0, |recipient| recipient.devices.len() as u32);
        // Until the profile was removed, a new trigger could copy the name from it.
        if let (Some(runs), Some(recipient_id)) = (&self.privacy.runs, &self.subject.recipient)
            && stored_recipient.is_some()
            && self.erased_at.is_none()
        {
            store_deadline::renew();
            if !runs.erase_runs(&self.owner, recipient_id, &*self.privacy.retention).await? {
                return Ok(ErasureStage::Recipient);
            }
            self.erase_name(recipient_id, stored_recipient.as_ref()).await?;
        }
        Ok(ErasureStage::Schedules(None))
    }

    pub async fn erase_schedules(&mut self, after: Option<String>) -> Result<ErasureStage> {
        if self.keeps_permanent_data {
            return Ok(FIRST_RECORDS_STAGE);
        }
        let store = &self.privacy.schedules;
        let page = store.list_schedules(&self.owner, after.as_deref(), MAX_SCHEDULE_PAGE_SIZE).await?;
        for schedule in page.schedules {
            if let Some(person) = &self.subject.recipient
                && self.privacy.remove_from_schedule(&schedule, person).await?
            {
                self.report.schedule_count += 1;
                continue;
            }
            let request: Value = serde_json::from_str(&schedule.notification).unwrap_or_default();
            self.spare_others(Vec::from_iter(self.id_if_addressed_to_subject(&request["to"]))).await?;
            if !self.is_addressed_to_subject(&request["to"]) {
                if any_string_matches(&request, &|text| self.address_hashes.contains(&self.hash_mailbox(text))) {
                    self.report.note_retained(format!("schedule {}", schedule.name));
                }
                continue;
            }
            let Some(stored) = store.get_schedule(&self.owner, &schedule.name).await? else { continue };
            if store.write_schedule(&self.owner, &schedule.name, Some(&stored.raw), None).await?
                != WriteScheduleResult::Done
            {
                return Err(StoreError::Unavailable("a schedule was modified concurrently".into()));
            }
            self.report.schedule_count += 1;
        }
        Ok(if page.next_cursor.is_some() { ErasureStage::Schedules(page.next_cursor) } else { FIRST_RECORDS_STAGE })
    }

    pub async fn erase_dead_tokens(&mut self, after: Option<String>) -> Result<ErasureStage> {
        let store = &self.privacy.directory.recipients.store;
        let page = store
            .list_dead_tokens(&self.owner, belfry_domain::UnixMs(0), after.as_deref(), MAX_DEAD_TOKEN_PAGE_SIZE)
            .await?;
        for dead_token in &page.tokens {
            if self.address_hashes.identifies_subject(self.subject, dead_token.recipient.as_deref(), &dead_token.hash) {
                // Restoring a token deletes its entry from the dead token list.
                store.restore_token(&self.owner, dead_token).await?;
            }
        }
        Ok(if page.next_cursor.is_some() {
            ErasureStage::DeadTokens(page.next_cursor)
        } else {
            ErasureStage::DeadLetters(None)
        })
    }

    /// Deletes events that contain one of the person's addresses. Events that contain only the recipient id are
    /// retained, since an id such as "42" could match unrelated data.
    pub async fn erase_dead_letters(&mut self, after: Option<Key>) -> Result<ErasureStage> {
        let store = &self.privacy.dead_events;
        let (dead_events, next_cursor) = store.list(&self.owner, after).await?;
        for dead_event in dead_events {
            let Some(payload) = store.get_payload(&self.owner, dead_event.id).await? else {
                continue;
            };
            let may_be_address = |word: &str| {
                word.len() <= 2_048
                    && (word.contains(['@', ':']) || word.starts_with('+'))
                    && instant::parse(word).is_none()
            };
            if has_word(&payload, |word| {
                may_be_address(word) && self.address_hashes.contains(&self.privacy.hash_address(word))
            }) {
                store.delete(&self.owner, dead_event.id).await?;
                self.report.dead_letter_count += 1;
            } else if has_word(&payload, |word| Some(word) == self.subject.recipient.as_deref()) {
                self.report.note_retained(DeadLetterId::Event(dead_event.id).to_string());
            }
        }
        Ok(if next_cursor.is_some() { ErasureStage::DeadLetters(next_cursor) } else { ErasureStage::RemainingData })
    }

    /// Erases the person as an actor, page by page. Then erases the inbox, preferences, topic subscriptions, login codes,
    /// outbox messages and counts of soft bounces, and redacts suppressions.
    pub async fn erase_remaining(&mut self, after: Option<&str>, purposes: &[String]) -> Result<ErasureStage> {
        if let (Some(runs), Some(actor)) = (&self.privacy.runs, &self.subject.recipient) {
            let page = runs.erase_actor(&self.owner, actor, after, &*self.privacy.retention).await?;
            page.retained_ids.into_iter().for_each(|id| self.report.note_retained(id));
            self.next_stage_cursor = page.next_cursor;
            if self.next_stage_cursor.is_some() {
                return Ok(ErasureStage::RemainingData);
            }
        }
        if let Some(recipient_id) = &self.subject.recipient {
            let recipient = RecipientRef { owner: self.owner.clone(), recipient: recipient_id.clone() };
            if let Some(inboxes) = self.privacy.inboxes.as_deref() {
                match self.erased_at {
                    Some(erased_at) => inboxes.repeat_clear(&recipient, erased_at).await?,
                    None => inboxes.clear(&recipient).await?,
                }
            }
            let preferences = &self.privacy.directory.preferences;
            // These writes have their own entries in the change log, which yield to newer preferences.
            if self.erased_at.is_none() {
                preferences.erase(&recipient).await?;
                preferences.erase_block_reason(&recipient).await?;
                preferences.erase_recent_addresses(&recipient).await?;
                self.privacy.directory.recipients.erase_removals(&self.owner, recipient_id).await?;
            }
            self.redact_suppressions(preferences.retained(&recipient).await?.address_hashes).await?;
            if !self.keeps_permanent_data {
                self.privacy.topics.erase_recipient_topics(&self.owner, recipient_id).await?;
            }
            for purpose in purposes {
                let scope = CodeScope { recipient: recipient_id.clone(), purpose: purpose.clone() };
                self.privacy.platform.vault.remove(scope.document_key(self.caller).into()).await?;
            }
        }
        self.clear_outbox(self.subject.addresses.iter().chain(&self.subject.recipient).cloned().collect()).await?;
        self.redact_suppressions(self.address_hashes.all().cloned().collect()).await?;
        self.erase_replies(self.address_hashes.all().cloned().collect()).await?;
        for hash in self.address_hashes.all() {
            erase_streak(&self.privacy.platform.vault, &self.owner, hash).await?;
        }
        Ok(ErasureStage::Done)
    }

    /// Deletes the person's unpublished replies from these addresses.
    pub async fn erase_replies(&mut self, hashes: BTreeSet<String>) -> Result<()> {
        for hash in &hashes {
            if self.subject.recipient.is_some() && self.address_hashes.from_request.contains(hash) {
                let replies = self.privacy.replies.list(&self.owner, hash).await?;
                self.spare_others(replies.into_iter().filter_map(|reply| reply.recipient).collect()).await?;
            }
            let is_erased = |reply: &Reply| {
                self.address_hashes.identifies_subject(self.subject, reply.recipient.as_deref(), hash)
                    && self.erased_at.is_none_or(|erased_at| reply.received_at <= erased_at)
            };
            let erased_count = self.privacy.replies.erase(&self.owner, hash, &is_erased).await?;
            if erased_count > 0 {
                *self.report.reply_count.get_or_insert(0) += erased_count;
            }
        }
        Ok(())
    }

    pub async fn clear_outbox(&mut self, addresses: BTreeSet<String>) -> Result<()> {
        for to in addresses.into_iter().flat_map(|address| phone::spellings(&address)).collect::<BTreeSet<_>>() {
            self.report.outbox_message_count += self.privacy.outbox.clear(&self.owner, Some(&to)).await? as u32;
        }
        Ok(())
    }

    /// Clears the outbox of every address that has a message of one of the records.
    pub async fn clear_outbox_for_records(&mut self, records: &[&NotificationRecord]) -> Result<()> {
        let (mut addresses, mut range) = (BTreeSet::new(), SeqRange::default());
        loop {
            let page = self.privacy.outbox.list_range(&self.owner, None, range, OUTBOX_PAGE_SIZE).await?;
            let is_last_page = page.len() < usize::from(OUTBOX_PAGE_SIZE);
            range.before = page.last().map(|oldest| oldest.seq);
            for message in page {
                if records.iter().any(|record| record.notification.id == message.notification) {
                    addresses.insert(message.to);
                }
            }
            if is_last_page {
                return self.clear_outbox(addresses).await;
            }
        }
    }

    /// Removes the masked address and note from suppressions. They are retained under the keyed hash alone, so that
    /// someone who opted out is not contacted again.
    pub async fn redact_suppressions(&mut self, hashes: Vec<String>) -> Result<()> {
        for entry in self.privacy.find_suppressions(&self.owner, hashes).await? {
            if entry.address_mask != REDACTED_ADDRESS || entry.note.is_some() {
                let store = &*self.privacy.directory.suppressions.store;
                update_entry(store, &self.owner, entry, SuppressionEntry::redact).await?;
                self.report.kept_suppression_count += 1;
            }
        }
        Ok(())
    }

    /// Whether a request's `to` object names the person.
    pub fn is_addressed_to_subject(&self, to: &Value) -> bool {
        let recipient_id = to["recipient"].as_str();
        any_string_matches(to, &|text| {
            self.address_hashes.identifies_subject(self.subject, recipient_id, &self.hash_mailbox(text))
        })
    }

    /// Returns the id to pass to [`Self::spare_others`] for a request's `to` object.
    pub fn id_if_addressed_to_subject(&self, to: &Value) -> Option<String> {
        to["recipient"].as_str().filter(|_| self.is_addressed_to_subject(to)).map(str::to_owned)
    }

    /// Hashes an address as a request may write it, possibly with a display name.
    fn hash_mailbox(&self, text: &str) -> String {
        address::parse_stored_mailbox(text)
            .map_or_else(|_| self.privacy.hash_address(text), |mailbox| self.privacy.hash_address(&mailbox.email.0))
    }
}

fn any_string_matches(value: &Value, predicate: &dyn Fn(&str) -> bool) -> bool {
    match value {
        Value::String(text) => predicate(text),
        Value::Array(children) => children.iter().any(|child| any_string_matches(child, predicate)),
        Value::Object(children) => children.values().any(|child| any_string_matches(child, predicate)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}
