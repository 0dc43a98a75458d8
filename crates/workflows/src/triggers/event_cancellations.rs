//! Cancellations from event routes. A receipt keeps the triggers that the first attempt selected, so an event that is
//! redelivered never cancels a trigger that came after it.

use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use belfry_request::fields::FieldProblem;
use belfry_request::json::parse;
use belfry_request::warnings::Warnings;
use belfry_service::workflows::{DerivedCancellation, DerivedOutcome};
use serde::{Deserialize, Serialize};

use super::TOPIC_NOTIFICATION_WORKFLOW;
use super::accept::Triggers;
use super::cancellation::CancelOutcome;
use super::derived::{TOO_OLD_MESSAGE, unknown_workflow};
use super::request::CancelRequest;
use crate::lists::{List, Page, list_keys};

/// Recognises a repeated event. It holds no personal data.
#[derive(Serialize, Deserialize)]
struct HandledEvent {
    request_hash: String,
    /// The triggers to cancel. `None` once they are cancelled.
    pending: Option<Page<Key>>,
    expires_at: UnixMs,
}

impl Document for HandledEvent {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

impl Triggers {
    /// Whether the owner has or had a workflow of this name. If not, a cancellation can have no effect.
    ///
    /// # Errors
    /// A store error.
    pub async fn has_ever_existed(&self, owner: &Owner, workflow: &str) -> Result<bool> {
        let triggers = List::triggers_of_workflow(owner, workflow);
        Ok(workflow == TOPIC_NOTIFICATION_WORKFLOW
            || !list_keys(&self.records, triggers, None, 1).await?.items.is_empty()
            || self.definitions.names_including_deleted(owner).await?.contains(workflow))
    }

    pub(crate) async fn cancel_for_event(
        &self,
        owner: &Owner,
        event: DerivedCancellation<'_>,
    ) -> Result<DerivedOutcome> {
        let key = derive_key(KeyKind::Document, &[b"event cancellation", event.id.0.as_bytes()]);
        let request_hash = self.source_fingerprint(event.fingerprint_json)?.request_hash;
        match self.vault.get::<HandledEvent>(key).await? {
            Some(receipt) if receipt.request_hash != request_hash => return Ok(DerivedOutcome::Mismatch),
            Some(HandledEvent { pending: None, .. }) => return Ok(DerivedOutcome::Duplicate),
            _ => {}
        }
        let request = match self.read_cancellation(owner, event).await? {
            Ok(request) => request,
            Err(problems) => return Ok(DerivedOutcome::Refused(problems)),
        };
        if event.dry_run {
            return Ok(DerivedOutcome::Created { is_expired: false, warnings: Warnings::default() });
        }
        self.cancellations.store_sequence(owner, event.workflow, &request).await?;
        let selection = self.cancellations.select(owner, event.workflow, &request.cancel_key).await?;
        let expires_at = self.clock.now().plus(self.cancellations.longest_window());
        let keep_first = |stored: &mut Option<HandledEvent>| {
            let new =
                || HandledEvent { request_hash: request_hash.clone(), pending: Some(selection.clone()), expires_at };
            stored.get_or_insert_with(new).pending.clone()
        };
        let Some(selection) = self.vault.update(key.into(), keep_first).await? else {
            return Ok(DerivedOutcome::Duplicate);
        };
        let outcome = self.cancellations.cancel_selected(owner, event.workflow, &request, selection).await?;
        if let CancelOutcome::Refused(problem) = outcome {
            return Ok(DerivedOutcome::Refused(vec![problem]));
        }
        let finish = |stored: &mut Option<HandledEvent>| stored.iter_mut().for_each(|receipt| receipt.pending = None);
        self.vault.update(key.into(), finish).await?;
        Ok(DerivedOutcome::Created { is_expired: false, warnings: Warnings::default() })
    }

    /// Parses and validates an event's cancellation. The inner error makes the event a dead letter.
    async fn read_cancellation(
        &self,
        owner: &Owner,
        event: DerivedCancellation<'_>,
    ) -> Result<std::result::Result<CancelRequest, Vec<FieldProblem>>> {
        let parsed = match event.body.map(|body| parse(body.as_bytes())) {
            Ok(Ok(body)) => CancelRequest::parse(&body),
            Ok(Err(_)) => return Err(StoreError::Corrupt("invalid JSON in an event's cancellation".into())),
            Err(problem) => Err(vec![problem.clone()]),
        };
        let Ok(mut request) = parsed else { return Ok(parsed) };
        if event.intent_at.is_some_and(|at| at.plus(self.cancellations.longest_window()) < self.clock.now()) {
            return Ok(Err(vec![FieldProblem::new("", TOO_OLD_MESSAGE)]));
        }
        if !self.has_ever_existed(owner, event.workflow).await? {
            return Ok(Err(vec![unknown_workflow()]));
        }
        if let Some(ids) = &mut request.recipients {
            *ids = self.directory.recipients.expand_guests(owner, ids).await?;
        }
        Ok(Ok(request))
    }
}
