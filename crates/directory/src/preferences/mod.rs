//! Recipient preferences: validation, storage, and the effective setting for every category.

mod block;
pub mod effective;
mod exceptions;
mod former_holders;
mod holders;
mod ownership;
pub mod pages;
pub mod refusals;
pub mod request;
mod retained;
mod reused_ids;
pub mod row_only;
pub mod snapshot;
mod subscriptions;
mod switches;
pub mod usage;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::links::{LinkPayload, LinkedAddress};
use belfry_core::platform::Platform;
use belfry_core::policy::defaults::DefaultsSource;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, PreferenceStore, RecipientRef};
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_domain::frequency::Frequency;
use belfry_domain::precedence::{MessageKind, Precedence};
use belfry_domain::preferences::{Preferences, Settings};
use belfry_domain::{ChannelKind, Class, DeliveryId};

use self::usage::UsageStore;
use crate::reset_index::ResetIndex;

type Result<T> = std::result::Result<T, StoreError>;

/// Maximum compare-and-swap attempts when others write concurrently.
const MAX_WRITE_ATTEMPTS: usize = 16;
/// Maximum size of a recipient's settings in all workspaces, as JSON. Every send to the recipient reads them.
pub const MAX_WORKSPACE_BYTES: usize = 64 * 1024;
/// Default lifetime of a link to a recipient's preferences page.
pub const DEFAULT_LINK_TTL: Duration = Duration::from_secs(24 * 3600);

/// Called with the delivery whose link was used to unsubscribe.
pub type UnsubscribeListener = Arc<dyn Fn(DeliveryId) + Send + Sync>;

#[async_trait]
pub trait WorkflowChannels: Send + Sync + 'static {
    /// Returns the channels on which the owner's current workflows send messages of `category`, which is in `class`.
    async fn category_channels(&self, owner: &Owner, class: &Class, category: &str) -> Result<BTreeSet<ChannelKind>>;
}

/// Whose preferences, and which level of them.
pub struct PreferenceScope {
    pub owner: Owner,
    /// `None` for a link that knows only an address.
    pub recipient: Option<String>,
    /// See [`LinkPayload::reused_id`].
    pub reused_id: Option<String>,
    /// `None` for the general settings.
    pub workspace: Option<String>,
    /// The brand of a link to the general settings. Opt-outs from when it was a workspace still block its messages.
    pub plain_brand: Option<String>,
    /// Takes the place of the recipient's stored address on its channel.
    pub address: Option<LinkedAddress>,
}

impl PreferenceScope {
    #[must_use]
    pub fn of_link(link: &LinkPayload) -> Self {
        Self {
            owner: link.owner(),
            recipient: link.recipient.clone(),
            reused_id: link.reused_id.clone(),
            workspace: link.brand.clone().filter(|_| link.is_workspace),
            plain_brand: link.brand.clone().filter(|_| !link.is_workspace),
            address: link.address.clone(),
        }
    }

    fn of_recipient(RecipientRef { owner, recipient }: &RecipientRef) -> Self {
        Self {
            owner: owner.clone(),
            recipient: Some(recipient.clone()),
            workspace: None,
            reused_id: None,
            plain_brand: None,
            address: None,
        }
    }

    /// Returns the brand whose opt-outs apply.
    fn brand(&self) -> Option<&str> {
        self.workspace.as_deref().or(self.plain_brand.as_deref())
    }

    #[must_use]
    pub fn recipient_ref(&self) -> Option<RecipientRef> {
        Some(RecipientRef { owner: self.owner.clone(), recipient: self.recipient.clone()? })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOutcome {
    Created,
    Updated,
    /// The scope has no recipient, or the change would exceed [`MAX_WORKSPACE_BYTES`].
    NotStored,
}

/// Stores and reads recipients' preferences. Every fallible method fails with a [`StoreError`] and is safe to retry.
#[derive(Clone)]
pub struct PreferenceService {
    pub store: Arc<dyn PreferenceStore>,
    pub usage: Arc<UsageStore>,
    pub(crate) on_unsubscribe: UnsubscribeListener,
    pub(crate) platform: Arc<Platform>,
    pub(crate) recipients: Arc<dyn RecipientStore>,
    pub(crate) suppressions: Arc<dyn SuppressionStore>,
    pub(crate) defaults: DefaultsSource,
    pub(crate) reset_index: ResetIndex,
    pub(crate) workflows: Option<Arc<dyn WorkflowChannels>>,
}

impl PreferenceService {
    /// Makes the effective preferences include the channels that workflows send on.
    #[must_use]
    pub fn with_workflows(self, workflows: Arc<dyn WorkflowChannels>) -> Self {
        Self { workflows: Some(workflows), ..self }
    }

    /// Applies `change` to the stored preferences; an identical result changes nothing. `actor` identifies who made the
    /// change.
    pub async fn change(
        &self,
        scope: &PreferenceScope,
        actor: &str,
        change: impl Fn(&mut Preferences) + Send + Sync,
    ) -> Result<ChangeOutcome> {
        self.swap(scope, actor, |mut preferences| {
            change(&mut preferences);
            Some(preferences)
        })
        .await
    }

    /// Deletes one level of settings. Deleting the general ones also removes a record that cannot be read.
    pub async fn delete(&self, scope: &PreferenceScope, actor: &str) -> Result<()> {
        let clear = |mut preferences: Preferences| {
            preferences.edit(scope.workspace.as_deref(), |settings| *settings = Settings::default());
            (preferences != Preferences::default()).then_some(preferences)
        };
        match (self.swap(scope, actor, clear).await, scope.recipient_ref()) {
            (Err(StoreError::Corrupt(_)), Some(recipient)) if scope.workspace.is_none() => {
                self.store.remove_preferences(&recipient).await?;
                self.settle_former_addresses(&recipient).await.map(drop)
            }
            (result, _) => result.map(drop),
        }
    }

    async fn swap(
        &self,
        scope: &PreferenceScope,
        actor: &str,
        change: impl Fn(Preferences) -> Option<Preferences> + Send + Sync,
    ) -> Result<ChangeOutcome> {
        let Some(recipient) = scope.recipient_ref() else { return Ok(ChangeOutcome::NotStored) };
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let read = self.platform.loss_gate.begin_read();
            let previous = self.read(&recipient).await?;
            let current = match &previous {
                Some(stored) => stored.preferences.clone(),
                None => self.retained(&recipient).await?.preferences,
            };
            // A write that kept outdated settings would win over the replay of a lost opt-out.
            read.verify()?;
            let is_new = previous.is_none() || current.level(scope.workspace.as_deref()).is_none();
            let updated = change(current);
            if updated.as_ref().is_some_and(is_too_large) {
                return Ok(ChangeOutcome::NotStored);
            }
            let record = updated.map(|preferences| match &previous {
                Some(stored) if stored.preferences == preferences => stored.clone(),
                _ => PreferenceRecord {
                    preferences,
                    changed_at: self.platform.clock.now(),
                    set_by: actor.to_owned(),
                    block: None,
                },
            });
            if record.is_some() {
                self.reset_index.add(&scope.owner, &recipient.recipient).await?;
            } else {
                self.clear_retained_preferences(&recipient).await?;
            }
            if self.store.swap_preferences(&recipient, previous.as_ref(), record.as_ref()).await? {
                if record.is_none() && previous.is_some() {
                    // A deletion of the recipient may have retained them meanwhile.
                    self.clear_retained_preferences(&recipient).await?;
                }
                if self.settle_former_addresses(&recipient).await? {
                    self.end_exceptions(&recipient, &|preferences| change(preferences).unwrap_or_default()).await?;
                }
                return Ok(if is_new { ChangeOutcome::Created } else { ChangeOutcome::Updated });
            }
        }
        Err(contention_error())
    }
}

fn contention_error() -> StoreError {
    StoreError::Unavailable("too many concurrent updates to these preferences".into())
}

fn absent_if_unreadable<T: Default>(error: StoreError) -> Result<T> {
    if matches!(error, StoreError::Corrupt(_)) { Ok(T::default()) } else { Err(error) }
}

fn is_too_large(preferences: &Preferences) -> bool {
    serde_json::to_vec(&preferences.workspaces).is_ok_and(|json| json.len() > MAX_WORKSPACE_BYTES)
}

impl PreferenceService {
    /// Returns how often each recipient wants messages of this kind, from one read. An unavailable shard fails only its
    /// own recipients.
    pub async fn frequencies(
        &self,
        owner: &Owner,
        kind: MessageKind<'_>,
        recipients: &[String],
    ) -> Result<Vec<Result<Frequency>>> {
        let defaults = self.defaults.load_for_sending(owner, kind.brand, kind.category != kind.class).await?;
        let to_ref = |recipient: &String| RecipientRef { owner: owner.clone(), recipient: recipient.clone() };
        let lookups = self.store.get_preferences(recipients.iter().map(to_ref).collect()).await;
        let policy = (self.platform.policy)();
        let to_frequency = |record: Option<PreferenceRecord>| {
            Precedence {
                kind,
                is_required: policy.classes.get(kind.class).is_some_and(|class| class.required),
                preferences: &record.map(|record| record.preferences).unwrap_or_default(),
                tenant_defaults: defaults.for_kind(kind),
                class_defaults: &policy.admission_rules(kind.class).defaults,
            }
            .frequency()
        };
        Ok(lookups.into_iter().map(|lookup| lookup.map(to_frequency)).collect())
    }
}
