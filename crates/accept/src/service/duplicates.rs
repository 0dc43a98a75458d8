//! Compares a request with what is stored under its id, and answers it as new, as a duplicate or as a conflict.

use std::time::Duration;

use belfry_core::generation::is_test_environment;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_domain::notification::{Fingerprint, NotificationRecord, Tombstone};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::caller::Caller;

use crate::Candidate;
use crate::IntakeService;
use crate::response::{AcceptOutcome, AcceptedNotification, Remembered};

/// What the store holds for a notification id.
#[expect(clippy::large_enum_variant, reason = "`Created` is the usual case, so a box would cost every send")]
pub(super) enum StoredIntent {
    /// The current call has just stored the intent.
    Created(IntentSummary),
    /// An earlier request stored the intent, and its full record still exists.
    Record(Box<NotificationRecord>),
    /// A tombstone, with the current deduplication window of its class.
    Tombstone(Tombstone, Duration),
}

/// The details of a new intent that are still needed after it has been moved into the store call.
pub(super) struct IntentSummary {
    pub(super) id: NotificationId,
    pub(super) receipt: AcceptedNotification,
    fingerprint: Fingerprint,
    pub(super) created_at: UnixMs,
    pub(super) dedup_until: UnixMs,
    is_test: bool,
    /// Additional telemetry to emit once the intent is stored.
    pub(super) events: Vec<TelemetryEvent>,
}

impl IntentSummary {
    pub(super) fn new(new_notification: &PlannedNotification, mut events: Vec<TelemetryEvent>) -> Self {
        let notification = &new_notification.notification;
        if let Some(template) = &notification.template {
            let terminal_states = new_notification
                .deliveries
                .iter()
                .filter(|delivery| delivery.has_ended())
                .map(|delivery| Some(delivery.state.name()));
            events.extend(
                terminal_states
                    .chain([None])
                    .map(|state| TelemetryEvent::TemplateUsed { template: template.name.clone(), state }),
            );
        }
        Self {
            id: notification.id,
            receipt: AcceptedNotification::new(notification, &new_notification.deliveries),
            fingerprint: notification.fingerprint.clone(),
            created_at: notification.created_at,
            dedup_until: notification.dedup_until,
            is_test: is_test_environment(&notification.environment),
            events,
        }
    }

    pub(super) fn accepted_event(&self) -> TelemetryEvent {
        TelemetryEvent::IntentAccepted {
            notification: self.id,
            class: self.receipt.class.clone(),
            delivery_count: self.receipt.deliveries.len(),
            is_test: self.is_test,
        }
    }
}

impl StoredIntent {
    pub(super) fn matches_fingerprint(&self, request_fingerprint: &Fingerprint) -> bool {
        match self {
            Self::Created(summary) => summary.fingerprint.request_hash == request_fingerprint.request_hash,
            Self::Record(record) => record.notification.fingerprint.request_hash == request_fingerprint.request_hash,
            // Older databases stored the full fingerprint.
            Self::Tombstone(tombstone, _) => tombstone.fingerprint.starts_with(request_fingerprint.short_hash()),
        }
    }

    fn differing_fields(&self, request_fingerprint: &Fingerprint) -> Vec<String> {
        match self {
            Self::Created(summary) => summary.fingerprint.differing_fields(request_fingerprint),
            Self::Record(record) => record.notification.fingerprint.differing_fields(request_fingerprint),
            Self::Tombstone(..) => Vec::new(),
        }
    }

    /// Returns the time since the first request and the length of the deduplication window.
    fn age_and_window(&self, now: UnixMs) -> (Duration, Duration) {
        let (created_at, dedup_until) = match self {
            Self::Created(summary) => (summary.created_at, summary.dedup_until),
            Self::Record(record) => (record.notification.created_at, record.notification.dedup_until),
            Self::Tombstone(tombstone, window) => (tombstone.dedup_until.minus(*window), tombstone.dedup_until),
        };
        (now.since(created_at), dedup_until.since(created_at))
    }
}

impl IntakeService {
    pub(super) async fn respond_if_duplicate(
        &self,
        caller: &Caller,
        id: NotificationId,
        request_fingerprint: &Fingerprint,
    ) -> Result<Option<AcceptOutcome>, StoreError> {
        Ok(self
            .find_stored_intent(caller, id)
            .await?
            .map(|existing| self.build_accept_outcome(id, EntryPoint::Http, request_fingerprint, &existing, false)))
    }

    pub(super) async fn matches_stored_intent(
        &self,
        caller: &Caller,
        candidate: &Candidate,
    ) -> Result<Option<bool>, StoreError> {
        let stored = self.find_stored_intent(caller, candidate.id).await?;
        Ok(stored.map(|existing| existing.matches_fingerprint(&candidate.fingerprint)))
    }

    /// Returns the record stored under `id`, once it is durable, or else its tombstone.
    pub(super) async fn find_stored_intent(
        &self,
        caller: &Caller,
        id: NotificationId,
    ) -> Result<Option<StoredIntent>, StoreError> {
        let pin = self.platform.loss_gate.pin_servers();
        let stored_record = self.deliveries.read(&caller.owner(), id).await;
        let read_error = stored_record.as_ref().err().cloned();
        if let Ok(Some(record)) = stored_record {
            pin.confirm(self.deliveries.wait_until_durable_for(&[id.0])).await?;
            return Ok(Some(StoredIntent::Record(Box::new(record))));
        }
        // The class, and its window, may no longer exist; the longest configured window is the best estimate.
        let window =
            (self.platform.policy)().classes.values().map(|class| class.dedup_window).max().unwrap_or_default();
        match (self.deliveries.get_tombstone(id).await?, read_error) {
            // While the history store is down, the tombstone of a record that has moved there is enough to detect a
            // duplicate.
            (Some(tombstone), _) => Ok(Some(StoredIntent::Tombstone(tombstone, window))),
            (None, Some(error)) => Err(error),
            (None, None) => Ok(None),
        }
    }

    /// Compares a request with the stored intent, and records a duplicate or mismatch in telemetry. `is_first_in_batch`
    /// is false if an earlier request in the batch has the same id.
    pub(super) fn build_accept_outcome(
        &self,
        id: NotificationId,
        entry_point: EntryPoint,
        request_fingerprint: &Fingerprint,
        existing: &StoredIntent,
        is_first_in_batch: bool,
    ) -> AcceptOutcome {
        if let (true, StoredIntent::Created(summary)) = (is_first_in_batch, existing) {
            return AcceptOutcome::Created(summary.receipt.clone());
        }
        if !existing.matches_fingerprint(request_fingerprint) {
            self.platform.telemetry.record(&TelemetryEvent::FingerprintMismatch { notification: id, hop: entry_point });
            return AcceptOutcome::Mismatch {
                id,
                hop: entry_point,
                pointers: existing.differing_fields(request_fingerprint),
            };
        }
        let (age, window) = existing.age_and_window(self.platform.clock.now());
        self.platform.telemetry.record(&TelemetryEvent::DuplicateDetected {
            notification: id,
            hop: entry_point,
            age,
            window,
        });
        match existing {
            StoredIntent::Created(summary) => AcceptOutcome::Replayed(summary.receipt.clone()),
            StoredIntent::Record(record) => AcceptOutcome::Replayed(AcceptedNotification::from_record(record)),
            StoredIntent::Tombstone(tombstone, _) => AcceptOutcome::Remembered(Remembered::from(tombstone)),
        }
    }
}
