//! Broadcasts: creating them, uploading an audience, and starting and stopping them. Each row goes through the accept
//! path as if it had been submitted alone. State transitions are defined in [`belfry_domain::broadcast`].

pub mod attributes;
mod bad_rows;
mod cancellation;
mod cells;
pub mod columns;
mod content_expiry;
pub mod duration;
pub mod fan_out;
pub mod file;
mod file_fingerprint;
pub mod preview;
mod preview_rows;
mod preview_warnings;
mod profile_data;
mod recipient_name;
mod redaction;
pub mod request;
pub mod results;
pub mod row;
mod row_numbers;
pub mod row_service;
mod rule_check;
mod send_times;
mod setup;
pub mod stored_audience;
pub mod unsent;
pub mod upload;
pub mod upload_notes;
pub(crate) mod workbook;

use std::sync::Arc;
use std::time::Duration;

use belfry_accept::Intake;
use belfry_accept::brands::LoadedBrands;
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::templates::LoadedTemplates;
use belfry_core::observe::{BroadcastEvent, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{BroadcastStore, CreateBroadcastResult, broadcast_owner};
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::store_deadline;
use belfry_directory::Directory;
use belfry_domain::broadcast::{Broadcast, BroadcastError, BroadcastState, HaltReason, NewBroadcast};
use belfry_domain::{BroadcastId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::canonical::to_canonical_json;
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_request::warnings::Warnings;

use self::row_service::RowService;
pub use self::workbook::ReadWorkbook;
use self::workbook::WorkbookSlots;

/// Maximum number of attempts to update a broadcast that is being modified concurrently.
const MAX_CAS_ATTEMPTS: usize = 16;

/// Handles requests about broadcasts.
pub struct BroadcastService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) rows: RowService,
    pub(crate) store: Arc<dyn BroadcastStore>,
    pub(crate) caps: Arc<dyn CapStore>,
    /// Limits how many uploaded workbooks (spreadsheet files) are in memory at once.
    pub(crate) workbook_slots: WorkbookSlots,
}

/// The outcome of a request to create a broadcast.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CreateBroadcastOutcome {
    New(Box<Broadcast>),
    /// A duplicate request, with the broadcast's current state.
    Replayed(Box<Broadcast>),
    /// A different broadcast was created with the same key.
    Mismatch(BroadcastId),
    /// The owner has the maximum number of broadcasts, and none has finished.
    TooMany,
}

/// An operator's command for an existing broadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BroadcastCommand {
    Start,
    Resume,
    Pause,
    Abort,
}

impl BroadcastCommand {
    fn apply_to(self, broadcast: &Broadcast, now: UnixMs) -> Result<Broadcast, BroadcastError> {
        match self {
            Self::Start => broadcast.start(now),
            Self::Resume => broadcast.resume(now),
            Self::Pause => broadcast.pause(now),
            Self::Abort => broadcast.abort(HaltReason::OperatorRequested, now),
        }
    }
}

/// A class that is not configured sends nothing, so it has no limit.
fn dedup_window(platform: &Platform, broadcast: &Broadcast) -> Duration {
    (platform.policy)().classes.get(&broadcast.class).map_or(Duration::MAX, |class| class.dedup_window)
}

async fn group_of(store: &dyn BroadcastStore, owner: &Owner, id: BroadcastId) -> Result<String, StoreError> {
    let content = store.get_broadcast_content(owner, id).await?.unwrap_or_default();
    let request = belfry_request::json::parse(content.as_bytes()).ok();
    let group = request.as_ref().and_then(|request| request.member(row::NOTIFICATION_MEMBER)?.member("group")?.text());
    Ok(group.map_or_else(|| id.to_string(), str::to_owned))
}

impl BroadcastService {
    pub(super) fn now(&self) -> UnixMs {
        self.platform.clock.now()
    }

    fn emit_state_event(&self, broadcast: &Broadcast) {
        self.platform
            .telemetry
            .record(&TelemetryEvent::Broadcast { id: broadcast.id, event: BroadcastEvent::from_broadcast(broadcast) });
    }

    /// Parses and validates a create request. Returns the new broadcast and the request as canonical JSON.
    ///
    /// # Errors
    /// Every invalid field.
    pub async fn parse_request(
        &self,
        (caller, brands, templates): (&Caller, &LoadedBrands, &LoadedTemplates),
        idempotency_key: &str,
        node: &Node<'_>,
        warnings: &mut Warnings,
    ) -> Result<(Broadcast, String), Vec<FieldProblem>> {
        let now = self.now();
        let request = request::parse_create_request(self, (caller, brands, templates), node, now, warnings).await?;
        let new_broadcast = NewBroadcast {
            id: BroadcastId::from_idempotency_key(
                &caller.tenant,
                &caller.environment,
                &caller.namespace,
                idempotency_key,
            ),
            tenant: caller.tenant.clone(),
            environment: caller.environment.clone(),
            name: request.name,
            class: request.class,
            created_by: caller.key_id.clone(),
            plan: request.plan,
        };
        Ok((Broadcast::new_broadcast(new_broadcast, now), to_canonical_json(node)))
    }

    /// Stores a parsed broadcast. If the owner is at the limit, finished broadcasts are deleted, oldest first.
    ///
    /// # Errors
    /// [`StoreError`]; this and every other method here is safe to retry.
    pub async fn create(
        &self,
        new_broadcast: Broadcast,
        request_json: &str,
    ) -> Result<CreateBroadcastOutcome, StoreError> {
        for _ in 0..MAX_CAS_ATTEMPTS {
            match self.store.create_broadcast(&new_broadcast, request_json).await? {
                CreateBroadcastResult::Created => {
                    self.emit_state_event(&new_broadcast);
                    return Ok(CreateBroadcastOutcome::New(Box::new(new_broadcast)));
                }
                CreateBroadcastResult::Exists(existing, existing_json)
                    if content_expiry::is_same_request(&existing_json, request_json) =>
                {
                    return Ok(CreateBroadcastOutcome::Replayed(existing));
                }
                CreateBroadcastResult::Exists(existing, _) => return Ok(CreateBroadcastOutcome::Mismatch(existing.id)),
                CreateBroadcastResult::TooMany => {}
            }
            let broadcasts = self.store.list_broadcasts(&broadcast_owner(&new_broadcast)).await?;
            let Some(oldest) =
                broadcasts.into_iter().rev().find(|broadcast| broadcast.is_finished() && !broadcast.needs_worker())
            else {
                return Ok(CreateBroadcastOutcome::TooMany);
            };
            self.remove_with_notes(&oldest).await?;
        }
        Ok(CreateBroadcastOutcome::TooMany)
    }

    /// # Errors
    /// As [`Self::create`].
    pub async fn find(&self, owner: &Owner, id: BroadcastId) -> Result<Option<Broadcast>, StoreError> {
        self.store.get_broadcast(owner, id).await
    }

    /// Returns the `group` of a broadcast's notifications.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn group(&self, owner: &Owner, id: BroadcastId) -> Result<String, StoreError> {
        group_of(&*self.store, owner, id).await
    }

    /// Returns the broadcast that an earlier request with this idempotency key and canonical JSON created.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn find_duplicate(
        &self,
        caller: &Caller,
        key: &str,
        request_json: &str,
    ) -> Result<Option<Broadcast>, StoreError> {
        let id = BroadcastId::from_idempotency_key(&caller.tenant, &caller.environment, &caller.namespace, key);
        let owner = caller.owner();
        let pin = self.platform.loss_gate.pin_servers();
        let content = self.store.get_broadcast_content(&owner, id).await?;
        if !content.is_some_and(|content| content_expiry::is_same_request(&content, request_json)) {
            return Ok(None);
        }
        pin.confirm(self.deliveries.wait_until_durable()).await?;
        self.store.get_broadcast(&owner, id).await
    }

    /// Lists an owner's broadcasts, newest first.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn list(&self, owner: &Owner) -> Result<Vec<Broadcast>, StoreError> {
        self.store.list_broadcasts(owner).await
    }

    /// Aborts all of an owner's broadcasts, and deletes those whose audience the worker has already deleted.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn abort_all(&self, owner: &Owner) -> Result<(), StoreError> {
        for broadcast in self.list(owner).await? {
            if broadcast.is_finished() && !broadcast.needs_worker() {
                self.remove_with_notes(&broadcast).await?;
            } else {
                self.execute_command(owner, broadcast.id, BroadcastCommand::Abort).await?;
            }
            store_deadline::renew();
        }
        Ok(())
    }

    /// Executes a command and returns the updated broadcast, or `None` if it does not exist.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn execute_command(
        &self,
        owner: &Owner,
        id: BroadcastId,
        command: BroadcastCommand,
    ) -> Result<Option<Result<Broadcast, BroadcastError>>, StoreError> {
        let apply = |broadcast: &Broadcast, now| {
            let mut updated = command.apply_to(broadcast, now)?;
            if updated.state == BroadcastState::Running && broadcast.state != BroadcastState::Running {
                if broadcast.may_repeat_rows(dedup_window(&self.platform, broadcast), now) {
                    return Err(BroadcastError::RowsForgotten);
                }
                if command == BroadcastCommand::Start || !broadcast.was_fanned_out() {
                    updated.first_start = Some(broadcast.first_start_as_of(now));
                }
            }
            Ok(updated)
        };
        let update_result = self.update_broadcast(owner, id, apply).await?;
        if let Some(Ok((broadcast, true))) = &update_result {
            self.emit_state_event(broadcast);
        }
        Ok(update_result.map(|update_result| update_result.map(|(broadcast, _)| broadcast)))
    }

    /// Applies `transition` to a broadcast with compare-and-set, retrying on conflicts. Returns the broadcast and
    /// whether it changed.
    pub(super) async fn update_broadcast(
        &self,
        owner: &Owner,
        id: BroadcastId,
        transition: impl Fn(&Broadcast, UnixMs) -> Result<Broadcast, BroadcastError> + Send,
    ) -> Result<Option<Result<(Broadcast, bool), BroadcastError>>, StoreError> {
        for _ in 0..MAX_CAS_ATTEMPTS {
            let pin = self.platform.loss_gate.pin_servers();
            let Some(current) = self.store.get_broadcast(owner, id).await? else { return Ok(None) };
            // A change would hide from the workers that it is from before a loss.
            let last_loss = self.platform.loss_gate.last_loss();
            if current.may_have_forgotten_run(|at| last_loss.is_some_and(|loss| loss.affects(at, self.now()))) {
                let paused = current.pause_for_restore();
                if self.store.write_broadcast(&paused).await? {
                    self.emit_state_event(&paused);
                }
                continue;
            }
            let updated = match transition(&current, self.now()) {
                Ok(updated) => updated,
                Err(refusal) => return Ok(Some(Err(refusal))),
            };
            if updated == current {
                // The state that was read may not be on disk yet; never report what a crash could still undo.
                pin.confirm(self.deliveries.wait_until_durable()).await?;
                return Ok(Some(Ok((current, false))));
            }
            if self.store.write_broadcast(&updated).await? {
                return Ok(Some(Ok((updated, true))));
            }
        }
        Err(StoreError::Unavailable("too many concurrent updates to this broadcast".into()))
    }
}
