//! An erasure proceeds in bounded, repeatable steps, one per call. The keyed hashes that locate the person's records
//! are stored before the profile they come from is deleted, so the same request can resume after any crash.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::{MaintenanceEvent, TelemetryEvent};
use belfry_core::ports::changes::CompletedErasure;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::Recipient;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::delivery::StopRequest;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryEvent, Key, State, UnixMs, hex};
use belfry_request::caller::Caller;
use serde::{Deserialize, Serialize};

use super::subject::recipient_ids;
use super::{AddressHashes, DataSubject, PrivacyService, Result};

/// How long an interrupted erasure can be resumed.
const ERASURE_RETENTION: Duration = Duration::from_secs(30 * 24 * 3_600);
/// After an interruption this long the erasure starts over, since new data may have appeared in the part already
/// scanned.
const STALE_AFTER: Duration = Duration::from_secs(600);
const PAGE_SIZE: u16 = 50;
const MAX_RETAINED_IDS: usize = 100;

/// What an erasure has done so far. An interrupted step is repeated, and what the interrupted run erased is not
/// counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureReport {
    #[serde(rename = "done")]
    pub is_done: bool,
    /// Deliveries that are in a provider call or about to join a digest. The erasure waits for them.
    #[serde(rename = "in_flight")]
    pub in_flight_count: u32,
    #[serde(rename = "notifications")]
    pub notification_count: u32,
    #[serde(rename = "cancelled")]
    pub cancelled_count: u32,
    #[serde(rename = "profiles")]
    pub profile_count: u32,
    #[serde(rename = "devices")]
    pub device_count: u32,
    #[serde(rename = "schedules")]
    pub schedule_count: u32,
    #[serde(rename = "dead_letters")]
    pub dead_letter_count: u32,
    #[serde(rename = "outbox_messages")]
    pub outbox_message_count: u32,
    /// Set only if there were any.
    #[serde(rename = "replies", default, skip_serializing_if = "Option::is_none")]
    pub reply_count: Option<u32>,
    #[serde(rename = "suppressions_kept")]
    pub kept_suppression_count: u32,
    /// Ids of items that may hold the person's data but are retained because they belong, or may belong, to someone
    /// else.
    #[serde(rename = "left")]
    pub retained_ids: BTreeSet<String>,
    /// Whether neither the request nor a profile gave an address, so that only data under the id could be found.
    #[serde(skip)]
    pub knew_no_address: bool,
}

impl ErasureReport {
    pub(super) fn add(&mut self, other: Self) {
        self.notification_count += other.notification_count;
        self.cancelled_count += other.cancelled_count;
        self.profile_count += other.profile_count;
        self.device_count += other.device_count;
        self.schedule_count += other.schedule_count;
        self.dead_letter_count += other.dead_letter_count;
        self.outbox_message_count += other.outbox_message_count;
        self.reply_count = self.reply_count.into_iter().chain(other.reply_count).reduce(u32::saturating_add);
        self.kept_suppression_count += other.kept_suppression_count;
        other.retained_ids.into_iter().for_each(|id| self.note_retained(id));
    }

    pub(super) fn note_retained(&mut self, id: String) {
        if self.retained_ids.len() < MAX_RETAINED_IDS {
            self.retained_ids.insert(id);
        }
    }
}

/// The stages of an erasure, in order. Data that could create more notifications is erased first, and data that an
/// in-flight provider call could still write to is erased last. A tuple variant holds the cursor of its next page.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ErasureStage {
    #[default]
    Recipient,
    Schedules(Option<String>),
    Records {
        #[serde(rename = "query")]
        query_index: usize,
        after: Option<u64>,
        /// Whether this pass found anything. If so, another pass follows, since a digest may have been created in the
        /// part already scanned.
        #[serde(rename = "again")]
        needs_another_pass: bool,
    },
    Profiles(Option<String>),
    DeadTokens(Option<String>),
    DeadLetters(Option<Key>),
    #[serde(rename = "Rest")]
    RemainingData,
    Done,
}

pub(super) const FIRST_RECORDS_STAGE: ErasureStage =
    ErasureStage::Records { query_index: 0, after: None, needs_another_pass: false };

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ErasureState {
    #[serde(rename = "leads")]
    address_hashes: AddressHashes,
    stage: ErasureStage,
    #[serde(rename = "erased")]
    report: ErasureReport,
    #[serde(rename = "at")]
    updated_at: UnixMs,
    /// The cursor of [`ErasureStage::RemainingData`], of the guests, of the address index, or of the audiences, which
    /// are erased before the first schedule.
    #[serde(rename = "actor_cursor", default, skip_serializing_if = "Option::is_none")]
    stage_cursor: Option<String>,
}

impl ErasureState {
    fn new(address_hashes: AddressHashes, now: UnixMs) -> Self {
        Self {
            address_hashes,
            stage: ErasureStage::Recipient,
            report: ErasureReport::default(),
            updated_at: now,
            stage_cursor: None,
        }
    }
}

impl Document for ErasureState {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.updated_at.plus(ERASURE_RETENTION))
    }
}

/// The context of one erasure step.
pub(super) struct ErasureStep<'a> {
    pub privacy: &'a PrivacyService,
    pub caller: &'a Caller,
    pub owner: Owner,
    pub subject: &'a DataSubject,
    pub address_hashes: AddressHashes,
    pub report: ErasureReport,
    pub next_stage_cursor: Option<String>,
    /// If the erasure is being repeated after a restore, when it first ended.
    pub erased_at: Option<UnixMs>,
    /// Whether profiles, subscriptions and schedules have been restored to a state after this erasure.
    pub keeps_permanent_data: bool,
}

impl PrivacyService {
    /// Runs the next step of an erasure. `purposes` lists the purposes whose login codes are deleted, since codes
    /// cannot be found from the recipient id alone.
    pub async fn erase(&self, caller: &Caller, subject: &DataSubject, purposes: &[String]) -> Result<ErasureReport> {
        self.ensure_all_records_are_visible().await?;
        let owner = caller.owner();
        let (stored_recipient, now) = (self.load_recipient(&owner, subject).await?, self.platform.clock.now());
        let hashes = self.collect_address_hashes(subject, stored_recipient.as_ref());
        let document_key = owner.document_key("erasure", &[&self.erasure_id(subject)]).into();
        let start_or_resume = |saved_state: &mut Option<ErasureState>| {
            let state = saved_state.get_or_insert_with(|| ErasureState::new(hashes.clone(), now));
            if stored_recipient.is_some() || now.since(state.updated_at) > STALE_AFTER {
                state.address_hashes.from_profile.extend(hashes.from_profile.iter().cloned());
                (state.stage, state.updated_at) = (ErasureStage::Recipient, now);
            }
            state.clone()
        };
        let previous_state = self.platform.vault.update(document_key, start_or_resume).await?;
        let mut step = ErasureStep {
            privacy: self,
            caller,
            owner,
            subject,
            address_hashes: previous_state.address_hashes.clone(),
            report: previous_state.report.clone(),
            next_stage_cursor: previous_state.stage_cursor.clone(),
            erased_at: None,
            keeps_permanent_data: false,
        };
        let stage = step.run(previous_state.stage.clone(), stored_recipient, purposes).await?;
        if stage == ErasureStage::Done {
            self.retention.delete_old_stores().await?;
            self.retention.log_erasure(step.to_completed(purposes)).await?;
        }
        if let Some(home) = (self.platform.policy)().regions.intent_home(&caller.tenant, subject.recipient.as_deref()) {
            step.report.note_retained(format!("region {}", home.region));
        }
        let report = ErasureReport { is_done: stage == ErasureStage::Done, ..step.report };
        let next_state = ErasureState {
            address_hashes: step.address_hashes,
            stage,
            report: report.clone(),
            updated_at: self.platform.clock.now(),
            stage_cursor: step.next_stage_cursor,
        };
        // If two callers erase the same person concurrently, the first to finish a step advances the state.
        let save_next_state = |saved_state: &mut Option<ErasureState>| {
            if saved_state.as_ref() == Some(&previous_state) {
                *saved_state = (!report.is_done).then(|| next_state.clone());
            }
        };
        self.platform.vault.update(document_key, save_next_state).await?;
        if report.is_done {
            self.platform.telemetry.record(&TelemetryEvent::Maintenance(MaintenanceEvent::Erased {
                actor: caller.key_id.clone(),
                notification_count: report.notification_count,
                cancelled_count: report.cancelled_count,
            }));
        }
        Ok(ErasureReport { knew_no_address: next_state.address_hashes.all().next().is_none(), ..report })
    }

    /// Identifies an erasure. The hash covers only the request's own addresses, not their other spellings, so that the
    /// erasure can be resumed across releases.
    fn erasure_id(&self, subject: &DataSubject) -> String {
        let address_hashes: BTreeSet<String> =
            subject.addresses.iter().map(|address| self.hash_address(address)).collect();
        let recipient = subject.recipient.as_deref().unwrap_or_default();
        let parts = [recipient].into_iter().chain(address_hashes.iter().map(String::as_str));
        hex(&self.platform.secret.hash(&Vec::from_iter(parts.map(str::as_bytes))))
    }
}

fn is_pending(delivery: &Delivery) -> bool {
    delivery.state.is_waiting() || matches!(delivery.state, State::Sending { .. })
}

impl ErasureStep<'_> {
    fn to_completed(&self, purposes: &[String]) -> CompletedErasure {
        CompletedErasure {
            owner: self.owner.clone(),
            key_id: self.caller.key_id.clone(),
            namespace: self.caller.namespace.clone(),
            recipient: self.subject.recipient.clone(),
            requested_hashes: self.address_hashes.from_request.clone(),
            profile_hashes: self.address_hashes.from_profile.clone(),
            purposes: purposes.to_vec(),
            at: self.privacy.platform.clock.now(),
        }
    }

    /// Keeps the erasure from what names those of `ids` that are [other people](PrivacyService::find_others), and lists
    /// them.
    pub async fn spare_others(&mut self, ids: Vec<String>) -> Result<()> {
        for id in self.privacy.find_others(&self.owner, self.subject, &mut self.address_hashes, ids).await? {
            self.report.note_retained(format!("recipient {id}"));
        }
        Ok(())
    }

    /// Does one step of the current stage, and returns the next stage.
    pub async fn run(
        &mut self,
        stage: ErasureStage,
        stored_recipient: Option<Recipient>,
        purposes: &[String],
    ) -> Result<ErasureStage> {
        let stage_cursor = self.next_stage_cursor.take();
        match stage {
            ErasureStage::Profiles(_) if self.keeps_permanent_data => Ok(ErasureStage::DeadTokens(None)),
            ErasureStage::Recipient
                if !self.erase_guests(stored_recipient.as_ref(), stage_cursor.as_deref()).await? =>
            {
                Ok(stage)
            }
            ErasureStage::Recipient => {
                let next_stage = self.erase_recipient(stored_recipient).await?;
                self.next_stage_cursor.take_if(|_| next_stage != stage);
                Ok(next_stage)
            }
            // Audiences share the stored stage of schedules.
            ErasureStage::Schedules(None) => {
                self.next_stage_cursor = self.erase_audiences(stage_cursor.as_deref()).await?;
                if self.next_stage_cursor.is_some() { Ok(stage) } else { self.erase_schedules(None).await }
            }
            ErasureStage::Schedules(after) => self.erase_schedules(after).await,
            ErasureStage::Records { query_index, after, needs_another_pass } => {
                self.erase_records(query_index, after, needs_another_pass).await
            }
            ErasureStage::Profiles(after) => self.erase_profile_addresses(after, stage_cursor.as_deref()).await,
            ErasureStage::DeadTokens(after) => self.erase_dead_tokens(after).await,
            ErasureStage::DeadLetters(after) => self.erase_dead_letters(after).await,
            ErasureStage::RemainingData | ErasureStage::Done => {
                self.erase_remaining(stage_cursor.as_deref(), purposes).await
            }
        }
    }

    /// Erases one page of notification records, first cancelling their pending deliveries. Returns the next stage.
    async fn erase_records(
        &mut self,
        query_index: usize,
        after: Option<u64>,
        needs_another_pass: bool,
    ) -> Result<ErasureStage> {
        if (query_index, after) == (0, None) {
            self.report.in_flight_count = 0;
        }
        let queries = self.privacy.record_queries(&self.owner, self.subject, &self.address_hashes);
        let Some(query) = queries.get(query_index).cloned() else {
            return Ok(if needs_another_pass { FIRST_RECORDS_STAGE } else { ErasureStage::Profiles(None) });
        };
        let query = SearchQuery { after, limit: PAGE_SIZE, ..query };
        let page = self.privacy.deliveries.search_including_expired(query).await?;
        let mut records = page.records;
        records.retain(|record| !self.address_hashes.subject_deliveries(self.subject, record).is_empty());
        self.spare_others(recipient_ids(&records)).await?;
        records.retain(|record| !self.address_hashes.subject_deliveries(self.subject, record).is_empty());
        records.retain(|record| self.erased_at.is_none_or(|erased_at| record.notification.created_at <= erased_at));
        self.cancel_pending_deliveries(&mut records).await?;
        let mut ended_records = Vec::new();
        let mut needs_another_pass = needs_another_pass;
        for record in &records {
            let in_flight_count =
                self.deliveries_to_cancel(record).into_iter().filter(|delivery| is_pending(delivery)).count() as u32;
            self.report.in_flight_count += in_flight_count;
            // A replay cannot wait, because it runs before any worker.
            needs_another_pass |= in_flight_count > 0 && self.erased_at.is_none();
            if !record.deliveries.iter().any(is_pending) {
                ended_records.push(record);
            } else if in_flight_count == 0 {
                // The person is in Cc or Bcc of someone else's unsent email. The record is retained, because building
                // that email needs the person's address.
                self.report.note_retained(record.notification.id.to_string());
            }
        }
        if !ended_records.is_empty() {
            self.tombstone_records(&ended_records).await?;
            needs_another_pass = true;
        }
        Ok(ErasureStage::Records {
            query_index: query_index + usize::from(page.next_cursor.is_none()),
            after: page.next_cursor,
            needs_another_pass,
        })
    }

    /// Returns all deliveries if the notification is addressed to the person, or only their own Cc or Bcc copy
    /// otherwise.
    fn deliveries_to_cancel<'r>(&self, record: &'r NotificationRecord) -> Vec<&'r Delivery> {
        let subject_deliveries = self.address_hashes.subject_deliveries(self.subject, record);
        if subject_deliveries.iter().all(|delivery| delivery.is_cc_or_bcc()) {
            subject_deliveries
        } else {
            record.deliveries.iter().collect()
        }
    }

    /// Cancels the pending deliveries and updates `records` to their resulting state.
    async fn cancel_pending_deliveries(&mut self, records: &mut [NotificationRecord]) -> Result<()> {
        let pending_deliveries = records
            .iter()
            .flat_map(|record| self.deliveries_to_cancel(record))
            .filter(|delivery| is_pending(delivery) && delivery.stop_request.is_none());
        let pending_deliveries: Vec<Delivery> = pending_deliveries.cloned().collect();
        let stop_event = DeliveryEvent::StopRequested(StopRequest::Cancel {
            cancelled_by: self.caller.key_id.clone(),
            reason: "its recipient was erased".into(),
        });
        for updated_delivery in
            self.privacy.delivery_service.apply_event_to_all(pending_deliveries, move |_| stop_event.clone()).await?
        {
            self.report.cancelled_count += u32::from(updated_delivery.stop_request.is_some());
            if let Some(stale_delivery) = records
                .iter_mut()
                .flat_map(|record| &mut record.deliveries)
                .find(|delivery| delivery.id == updated_delivery.id)
            {
                *stale_delivery = updated_delivery;
            }
        }
        Ok(())
    }

    /// Replaces the records with tombstones, after erasing the data that can be found only through them.
    async fn tombstone_records(&mut self, records: &[&NotificationRecord]) -> Result<()> {
        let subject_deliveries: Vec<&Delivery> =
            records.iter().flat_map(|record| self.address_hashes.subject_deliveries(self.subject, record)).collect();
        let hashes: BTreeSet<String> =
            subject_deliveries.iter().map(|delivery| delivery.address_hash.clone()).collect();
        self.redact_suppressions(hashes.into_iter().filter(|hash| !self.address_hashes.contains(hash)).collect())
            .await?;
        // Other people's copies are cleared from the outbox too, since each shows everyone in To and Cc.
        if records.iter().flat_map(|record| &record.deliveries).any(Delivery::may_have_arrived) {
            self.clear_outbox_for_records(records).await?;
        }
        let texts = subject_deliveries.iter().filter(|delivery| delivery.channel.uses_phone());
        let numbers: BTreeSet<String> = texts.map(|delivery| delivery.address_hash.clone()).collect();
        self.erase_replies(numbers.clone()).await?;
        let was_erased = self.privacy.delete_records(records).await?;
        // A reply that arrived in between has found its message still stored.
        self.erase_replies(numbers).await?;
        for (record, _) in records.iter().zip(was_erased).filter(|(_, was_erased)| *was_erased) {
            self.report.notification_count += 1;
            self.report.retained_ids.remove(&record.notification.id.to_string());
        }
        Ok(())
    }
}
