//! Recipient preferences: validation, storage, and the effective setting for every configured category.

pub mod pages;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::locale::{INVALID_TAG_MESSAGE, is_language_tag};
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, PreferenceStore, RecipientRef};
use belfry_domain::admission::AdmissionRules;
use belfry_domain::preferences::{ChannelToggles, Preferences};
use belfry_domain::{ChannelKind, Class, UnixMs};

use crate::accept::PolicySource;
use crate::recipients::Upserted;
use crate::request::fields::{FieldProblem, ObjectReader, Problems, single_line};
use crate::request::json::{Node, Value};
use crate::workflows::WorkflowChannels;

pub const PREFERENCE_MEMBERS: &[&str] = &["every", "categories"];
/// Valid toggle names. `push` covers all device kinds.
pub const TOGGLE_NAMES: &[&str] =
    &["all", "push", "email", "apns", "fcm", "web_push", "expo", "sms", "webhook", "chat", "inbox"];
/// Maximum compare-and-swap attempts when others write concurrently.
const MAX_WRITE_ATTEMPTS: usize = 16;

pub const LINK_MEMBERS: &[&str] = &["locale", "until", "brand"];
/// Default lifetime of a link to a recipient's preferences page.
pub const DEFAULT_LINK_TTL: Duration = Duration::from_secs(24 * 3600);
/// Maximum lifetime of a link to a recipient's preferences page.
const MAX_LINK_TTL: Duration = Duration::from_secs(180 * 24 * 3600);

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
        parse_preferences(node, &(self.policy)())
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
        let target = recipient_ref(owner, recipient);
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let previous_record = self.load(&target).await?;
            if self.store.swap_preferences(&target, previous_record.as_ref(), None).await? {
                return Ok(());
            }
        }
        Err(contention_error())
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

/// Parses a request for a link to a recipient's preferences page: its locale and expiry.
///
/// # Errors
/// Every invalid field.
pub fn parse_link_request(node: &Node<'_>, now: UnixMs) -> Result<LinkOptions, Vec<FieldProblem>> {
    let mut problems = Problems::default();
    let Some(object) = ObjectReader::open(node, "", LINK_MEMBERS, &mut problems) else {
        return Err(problems.into_sorted());
    };
    let locale = object.text("locale", single_line(35), &mut problems);
    if locale.as_deref().is_some_and(|tag| !is_language_tag(tag)) {
        problems.add("/locale", INVALID_TAG_MESSAGE);
    }
    let until = object.instant("until", &mut problems);
    if until.is_some_and(|until| until <= now || until > now.plus(MAX_LINK_TTL)) {
        problems.add("/until", "must be between now and 180 days from now");
    }
    let brand = object.parse_text("brand", &mut problems, belfry_core::brand::parse_id);
    if problems.is_empty() { Ok(LinkOptions { locale, until, brand }) } else { Err(problems.into_sorted()) }
}

/// The options of a request for a preferences link.
#[derive(Default)]
pub struct LinkOptions {
    pub locale: Option<String>,
    pub until: Option<UnixMs>,
    pub brand: Option<String>,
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

fn parse_preferences(node: &Node<'_>, policy: &Policy) -> Result<Preferences, Vec<FieldProblem>> {
    let mut problems = Problems::default();
    let Some(object) = ObjectReader::open(node, "", PREFERENCE_MEMBERS, &mut problems) else {
        return Err(problems.into_sorted());
    };
    let global_toggles =
        object.get("every").and_then(|node| read_toggles(node, "/every", &mut problems)).unwrap_or_default();
    let mut categories = BTreeMap::new();
    let category_object =
        object.get("categories").and_then(|node| ObjectReader::open_any(node, "/categories", &mut problems));
    for (name, node) in category_object.iter().flat_map(ObjectReader::members) {
        let pointer = crate::request::json::child_pointer("/categories", name);
        if !policy.classes.contains_key(name) {
            let class_names: Vec<_> = policy.classes.keys().map(String::as_str).collect();
            problems.add(&pointer, format!("is not a configured class; must be one of {}", class_names.join(", ")));
            continue;
        }
        if let Some(category_toggles) = read_toggles(node, &pointer, &mut problems) {
            categories.insert(name.to_owned(), category_toggles);
        }
    }
    let preferences = Preferences { every: global_toggles, categories };
    for name in preferences.disabled_required_categories(policy.classes.values()) {
        let problem = "is a required class and cannot be turned off; omit it or set it to true";
        problems.add(crate::request::json::child_pointer("/categories", name), problem);
    }
    if problems.is_empty() { Ok(preferences) } else { Err(problems.into_sorted()) }
}

fn read_toggles(node: &Node<'_>, pointer: &str, problems: &mut Problems) -> Option<ChannelToggles> {
    let object = ObjectReader::open(node, pointer, TOGGLE_NAMES, problems)?;
    let mut toggles = ChannelToggles::default();
    // `push` comes first, so that a setting for one device kind overrides it.
    let ordered_members = TOGGLE_NAMES.iter().filter_map(|name| Some((*name, object.get(name)?)));
    for (name, node) in ordered_members {
        let Value::Bool(is_enabled) = node.value else {
            problems.add(object.pointer_to(name), "must be true or false");
            continue;
        };
        match (name, name.parse()) {
            ("all", _) => toggles.all = Some(is_enabled),
            ("push", _) => toggles.set(ChannelKind::PUSH, is_enabled),
            (_, Ok(channel)) => drop(toggles.channels.insert(channel, is_enabled)),
            // Unreachable: the remaining toggle names are all channel names.
            (_, Err(_)) => {}
        }
    }
    Some(toggles)
}
