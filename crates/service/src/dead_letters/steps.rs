//! Runs redrive steps, on any node. A step interrupted by a crash is run again and recognises the work already done.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::holds::HoldStore;
use belfry_domain::action::ActionRequest;
use belfry_domain::delivery::StateName;
use belfry_domain::redrive::{RedriveCounts, RedriveState};
use belfry_domain::{Key, UnixMs};
use belfry_request::caller::Caller;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::redrives::{OwnerRedrives, REDRIVE_RETENTION, list_key};
use super::verdicts::{EvaluationContext, MAX_CONCURRENT_DEAD_LETTERS};
use super::{DeadLetter, DeadLetterCursor, DeadLetterId, DeadLetterService, Redrive, Result};
use crate::deliveries::{ActionOutcome, action_key};
use crate::events::EventOutcome;

/// Lease duration of one step.
const STEP_LEASE: Duration = Duration::from_secs(10);

/// One page of a preview. It is written only once, so a step that is run again reports the same counts.
#[derive(Clone, Serialize, Deserialize)]
struct PreviewChunk {
    /// The selected dead letters, each with the time it was dead-lettered. If that time has since changed, the dead
    /// letter has failed again after the preview.
    #[serde(rename = "frozen")]
    selected_dead_letters: Vec<(DeadLetterId, UnixMs)>,
    counts: RedriveCounts,
    #[serde(rename = "cursor")]
    next_cursor: Option<DeadLetterCursor>,
    #[serde(rename = "until")]
    expires_at: UnixMs,
}

impl Document for PreviewChunk {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

impl Redrive {
    fn chunk_key(&self, owner: &Owner) -> Key {
        owner.document_key("frozen", &[&self.id, &self.created_at.0.to_string(), &self.next_position.0.to_string()])
    }

    const fn is_active(&self) -> bool {
        matches!(self.progress.state, RedriveState::Previewing | RedriveState::Running)
    }
}

impl DeadLetterService {
    /// Runs one step of each redrive that is due. Returns whether any redrive has more work.
    pub async fn step_redrives(&self, caps: &dyn CapStore, holds: &dyn HoldStore) -> Result<bool> {
        let (mut cursor, mut has_more_work, mut result) = (None, false, Ok(()));
        loop {
            let (page, next_cursor) = self.platform.vault.list_readable_page(list_key(), cursor, 100).await?;
            for OwnerRedrives { tenant, environment, redrives } in page {
                let (owner, now) = (Owner { tenant, environment }, self.platform.clock.now());
                for redrive in redrives {
                    // Only previews run during a post-restore hold: restored dead letters may have been sent since the
                    // backup was taken.
                    let can_proceed = redrive.is_active()
                        && (redrive.progress.state == RedriveState::Previewing || holds.active_hold().await?.is_none());
                    has_more_work |= can_proceed;
                    if can_proceed && redrive.due_at <= now || now.since(redrive.created_at) >= REDRIVE_RETENTION {
                        result = result.and(self.step_redrive(caps, holds, &owner, &redrive.id).await);
                    }
                }
            }
            cursor = next_cursor;
            if cursor.is_none() {
                return result.map(|()| has_more_work);
            }
        }
    }

    /// Claims a redrive, runs its next preview or redrive step, and stores the progress.
    async fn step_redrive(&self, caps: &dyn CapStore, holds: &dyn HoldStore, owner: &Owner, id: &str) -> Result<()> {
        let started_at = self.platform.clock.now();
        let claim_step = |redrives: &mut Vec<Redrive>| {
            let redrive = redrives
                .iter_mut()
                .find(|redrive| redrive.id == id && redrive.is_active() && redrive.due_at <= started_at)?;
            (redrive.due_at, redrive.fence) = (started_at.plus(STEP_LEASE), redrive.fence + 1);
            Some(redrive.clone())
        };
        let Some(mut claimed_redrive) = self.update_redrives(owner, claim_step).await? else { return Ok(()) };
        let restored_at = match claimed_redrive.filter.selects_expired() {
            true => holds.active_hold().await?.max(holds.last_lifted_hold().await?),
            false => None,
        };
        let context = EvaluationContext { caps, restored_at };
        let counts = match claimed_redrive.progress.state {
            RedriveState::Previewing => self.preview_step(context, owner, &mut claimed_redrive).await?,
            _ => {
                self.redrive_next_batch(
                    context,
                    &Caller::background(owner, &claimed_redrive.created_by),
                    &mut claimed_redrive,
                )
                .await?
            }
        };
        let save_step_result = |redrives: &mut Vec<Redrive>| {
            let redrive =
                redrives.iter_mut().find(|redrive| redrive.id == id && redrive.fence == claimed_redrive.fence)?;
            (redrive.preview_cursor, redrive.next_position, redrive.fence) =
                (claimed_redrive.preview_cursor, claimed_redrive.next_position, redrive.fence + 1);
            redrive.due_at = started_at.plus(redrive.progress.options.duration_for(counts.completed()));
            if redrive.progress.state == RedriveState::Previewing {
                redrive.progress.state = claimed_redrive.progress.state;
            }
            redrive.progress.record_step(&counts);
            (!redrive.is_active()).then_some(redrive.progress.state.name())
        };
        if let Some(state) = self.update_redrives(owner, save_step_result).await? {
            self.platform.telemetry.record(&TelemetryEvent::Redrive { id: id.into(), state, actor: None });
        }
        Ok(())
    }

    /// Evaluates the next page of dead letters, stores the selected ones as a chunk, and advances `redrive`.
    async fn preview_step(
        &self,
        context: EvaluationContext<'_>,
        owner: &Owner,
        redrive: &mut Redrive,
    ) -> Result<RedriveCounts> {
        let (mut dead_letters, cursor) = self.list(owner, &redrive.filter, redrive.preview_cursor).await?;
        dead_letters.retain(|dead_letter| dead_letter.dead_lettered_at() <= redrive.created_at);
        let mut chunk = PreviewChunk {
            selected_dead_letters: Vec::new(),
            counts: RedriveCounts::default(),
            next_cursor: cursor,
            expires_at: redrive.created_at.plus(REDRIVE_RETENTION),
        };
        for (dead_letter, verdicts) in
            dead_letters.iter().zip(self.evaluate_dead_letters(context, owner, &dead_letters).await?)
        {
            let is_selected = redrive.progress.options.includes(&verdicts);
            chunk.selected_dead_letters.extend(is_selected.then(|| (dead_letter.id(), dead_letter.dead_lettered_at())));
            let verdicts = verdicts.into_iter().map(|verdict| (verdict, 1)).collect();
            chunk.counts.add(&RedriveCounts {
                found: 1,
                included: is_selected.into(),
                verdicts,
                ..RedriveCounts::default()
            });
        }
        let chunk = self
            .platform
            .vault
            .update(redrive.chunk_key(owner).into(), |stored: &mut Option<PreviewChunk>| {
                stored.get_or_insert_with(|| chunk.clone()).clone()
            })
            .await?;
        match chunk.next_cursor {
            Some(cursor) => (redrive.preview_cursor, redrive.next_position.0) = (cursor, redrive.next_position.0 + 1),
            None => (redrive.progress.state, redrive.next_position.0) = (RedriveState::Ready, 0),
        }
        Ok(chunk.counts)
    }

    async fn redrive_next_batch(
        &self,
        context: EvaluationContext<'_>,
        caller: &Caller,
        redrive: &mut Redrive,
    ) -> Result<RedriveCounts> {
        let (owner, mut counts) = (caller.owner(), RedriveCounts::default());
        let Some(PreviewChunk { selected_dead_letters, .. }) =
            self.platform.vault.get(redrive.chunk_key(&owner)).await?
        else {
            // The store has lost the chunk; the remaining dead letters stay in the queue.
            return Ok(RedriveCounts {
                skipped: redrive.progress.counts.included - redrive.progress.counts.completed(),
                ..counts
            });
        };
        let batch: Vec<_> = selected_dead_letters
            .iter()
            .skip(redrive.next_position.1 as usize)
            .take(redrive.progress.next_batch_size() as usize)
            .copied()
            .collect();
        for group in batch.chunks(MAX_CONCURRENT_DEAD_LETTERS) {
            for (entry_counts, (id, _)) in
                try_join_all(group.iter().map(|entry| self.redrive_dead_letter(context, caller, redrive, *entry)))
                    .await?
                    .into_iter()
                    .zip(group)
            {
                // A skipped dead letter that no longer exists was handled by another redrive while this one was
                // evaluating it.
                let is_gone =
                    entry_counts.skipped > 0 && self.get_of_kind(&owner, *id, &redrive.filter).await?.is_none();
                counts.add(&if is_gone {
                    RedriveCounts { already_handled: 1, ..RedriveCounts::default() }
                } else {
                    entry_counts
                });
            }
        }
        redrive.next_position.1 += counts.completed();
        if redrive.next_position.1 as usize >= selected_dead_letters.len() {
            redrive.next_position = (redrive.next_position.0 + 1, 0);
        }
        Ok(counts)
    }

    /// Redrives one dead letter from the preview. Returns counts in which exactly one outcome is 1.
    async fn redrive_dead_letter(
        &self,
        context: EvaluationContext<'_>,
        caller: &Caller,
        redrive: &Redrive,
        (id, dead_lettered_at): (DeadLetterId, UnixMs),
    ) -> Result<RedriveCounts> {
        let [one_redriven, one_already_handled, one_skipped] =
            [(1, 0, 0), (0, 1, 0), (0, 0, 1)].map(|(redriven, already_handled, skipped)| RedriveCounts {
                redriven,
                already_handled,
                skipped,
                ..RedriveCounts::default()
            });
        let owner = caller.owner();
        let Some(dead_letter) = self
            .get_of_kind(&owner, id, &redrive.filter)
            .await?
            .filter(|dead_letter| dead_letter.dead_lettered_at() == dead_lettered_at)
        else {
            let DeadLetterId::Delivery(id) = id else { return Ok(one_already_handled) };
            let was_redriven_by_this_redrive = self.delivery_service.load_delivery(id).await?.is_some_and(|delivery| {
                delivery.actions.iter().any(|action| action.key == action_key(caller, &redrive.id, id))
            });
            return Ok(if was_redriven_by_this_redrive { one_redriven } else { one_already_handled });
        };
        // Evaluate again: days may have passed since the preview.
        if !redrive
            .progress
            .options
            .includes(&self.evaluate_dead_letters(context, &owner, std::slice::from_ref(&dead_letter)).await?[0])
        {
            return Ok(one_skipped);
        }
        let dead_event = match dead_letter {
            DeadLetter::Event(dead_event) => dead_event,
            DeadLetter::Delivery(delivery, notification) if delivery.state.name() == StateName::Expired => {
                let deadline = notification.requested_expires_at;
                let is_requeued =
                    self.delivery_service.redrive_expired(caller, *delivery, &redrive.id, deadline).await?;
                return Ok(if is_requeued { one_redriven } else { one_skipped });
            }
            DeadLetter::Delivery(delivery, _) => {
                let request = ActionRequest::Redrive { after_send: delivery.send };
                let outcome = self.delivery_service.perform_action(caller, delivery.id, &redrive.id, request).await?;
                return Ok(match outcome {
                    ActionOutcome::Done { .. } => one_redriven,
                    ActionOutcome::ContentPurged | ActionOutcome::Cancelled => one_skipped,
                    _ => one_already_handled,
                });
            }
        };
        let Some((event, rules)) = self.dead_events.restore(&owner, &dead_event).await? else {
            return Ok(one_skipped);
        };
        let counts = match self.event_service.accept(&dead_event.source, &rules, &[event]).await.as_deref() {
            Ok([EventOutcome::Accepted]) => one_redriven,
            Ok([EventOutcome::Duplicate]) => one_already_handled,
            Ok(_) | Err(StoreError::Corrupt(_)) => return Ok(one_skipped),
            Err(error) => return Err(error.clone()),
        };
        // Delete only after the accept: a crash in between leaves a dead letter whose redrive is recognised as a
        // duplicate.
        self.dead_events.delete(&owner, dead_event.id).await.map(|()| counts)
    }
}
