//! Recipient preferences: validation, storage, and the effective setting for every configured category.

pub mod pages;
pub mod request;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, PreferenceStore, RecipientRef};
use belfry_domain::admission::AdmissionRules;
use belfry_domain::preferences::Preferences;
use belfry_domain::{ChannelKind, Class};

use self::request::PreferencesRequest;
use crate::accept::PolicySource;
use crate::recipients::Upserted;
use crate::request::fields::FieldProblem;
use crate::request::json::Node;
use crate::request::object::RequestObject as _;
use crate::workflows::WorkflowChannels;

/// Maximum compare-and-swap attempts when others write concurrently.
const MAX_WRITE_ATTEMPTS: usize = 16;

/// Default lifetime of a link to a recipient's preferences page.
pub const DEFAULT_LINK_TTL: Duration = Duration::from_secs(24 * 3600);

/// The effective preferences for one category.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EffectivePreference {
    pub category: String,
    /// Whether the category cannot be turned off.
    pub required: bool,
    /// Whether each channel is enabled. Covers the class's own channels and `channels_in_use`.
    pub channels: BTreeMap<ChannelKind, bool>,
    /// The channels that the category's requests, escalation and workflows use by default, and that can deliver.
    pub channels_in_use: BTreeSet<ChannelKind>,
}

/// Service for storing and reading recipients' preferences.
pub struct PreferenceService {
    store: Arc<dyn PreferenceStore>,
    clock: Arc<dyn Clock>,
    policy: PolicySource,
    workflows: Option<Arc<dyn WorkflowChannels>>,
}

impl PreferenceService {
    #[must_use]
    pub fn new(store: Arc<dyn PreferenceStore>, clock: Arc<dyn Clock>, policy: PolicySource) -> Self {
        Self { store, clock, policy, workflows: None }
    }

    /// Makes the effective preferences include the channels that workflows send on.
    #[must_use]
    pub fn with_workflows(self, workflows: Arc<dyn WorkflowChannels>) -> Self {
        Self { workflows: Some(workflows), ..self }
    }

    /// Parses a recipient's new preferences.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(&self, node: &Node<'_>) -> Result<Preferences, Vec<FieldProblem>> {
        PreferencesRequest::parse_with(node, |request, problems| Some(request.validate(&(self.policy)(), problems)))
    }

    /// Returns a recipient's stored preferences, or `None` if none were ever set.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn get(&self, owner: &Owner, recipient: &str) -> Result<Option<PreferenceRecord>, StoreError> {
        self.load(&recipient_ref(owner, recipient)).await
    }

    async fn load(&self, recipient: &RecipientRef) -> Result<Option<PreferenceRecord>, StoreError> {
        self.store.get_preferences(vec![recipient.clone()]).await.pop().unwrap_or(Ok(None))
    }

    /// Applies `change` to the stored preferences; an identical result changes nothing. `actor` identifies who made the
    /// change.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn change(
        &self,
        (owner, recipient): (&Owner, &str),
        actor: &str,
        change: impl Fn(Preferences) -> Preferences + Send + Sync,
    ) -> Result<Upserted<PreferenceRecord>, StoreError> {
        let target = recipient_ref(owner, recipient);
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let previous_record = self.load(&target).await?;
            let current = previous_record.as_ref().map(|stored| stored.preferences.clone()).unwrap_or_default();
            let preferences = change(current);
            let is_new = previous_record.is_none();
            let new_record = match &previous_record {
                Some(stored) if stored.preferences == preferences => stored.clone(),
                _ => PreferenceRecord { preferences, changed_at: self.clock.now(), set_by: actor.to_owned() },
            };
            if self.store.swap_preferences(&target, previous_record.as_ref(), Some(&new_record)).await? {
                return Ok(Upserted { value: new_record, is_new });
            }
        }
        Err(contention_error())
    }

    /// Deletes a recipient's preferences.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn delete(&self, owner: &Owner, recipient: &str) -> Result<(), StoreError> {
        self.store.remove_preferences(&recipient_ref(owner, recipient)).await
    }

    /// Returns the effective preferences for each configured category. `known_channel` is one on which the recipient
    /// has received a message, so it is listed even if it has no provider.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn effective_preferences(
        &self,
        owner: &Owner,
        preferences: &Preferences,
        known_channel: Option<ChannelKind>,
    ) -> Result<Vec<EffectivePreference>, StoreError> {
        let (policy, mut effective_by_category) = ((self.policy)(), Vec::new());
        for class in policy.classes.values() {
            let workflow_channels = match &self.workflows {
                Some(workflows) => workflows.workflow_channels(owner, class).await?,
                None => BTreeSet::new(),
            };
            let AdmissionRules { defaults, .. } = policy.admission_rules(&class.name);
            let channels_in_use = channels_in_use(&policy, class, workflow_channels, known_channel);
            let is_enabled = |channel| class.required || preferences.wants(&class.name, channel, defaults);
            let listed_channels = class.channels.iter().chain(&channels_in_use);
            let channels = listed_channels.map(|channel| (*channel, is_enabled(*channel))).collect();
            let (category, required) = (class.name.clone(), class.required);
            effective_by_category.push(EffectivePreference { category, required, channels, channels_in_use });
        }
        Ok(effective_by_category)
    }
}

fn contention_error() -> StoreError {
    StoreError::Unavailable("too many concurrent updates to these preferences".into())
}

fn recipient_ref(owner: &Owner, recipient: &str) -> RecipientRef {
    RecipientRef { owner: owner.clone(), recipient: recipient.to_owned() }
}

/// Returns `workflow_channels` plus the class's channels (its escalation's, if it has one), without those that cannot
/// deliver.
fn channels_in_use(
    policy: &Policy,
    class: &Class,
    workflow_channels: BTreeSet<ChannelKind>,
    known_channel: Option<ChannelKind>,
) -> BTreeSet<ChannelKind> {
    let mut channels = workflow_channels;
    match &policy.admission_rules(&class.name).escalation {
        Some(escalation) => channels.extend(escalation.channels()),
        None => channels.extend(class.channels.iter().copied()),
    }
    let known_channel = known_channel.filter(|channel| channels.contains(channel) || class.channels.contains(channel));
    // Until an external provider is configured, every channel delivers to the outbox.
    if policy.routes.keys().any(|channel| *channel != ChannelKind::Inbox) {
        channels.retain(|channel| policy.routes.contains_key(channel));
    }
    channels.extend(known_channel);
    channels
}
