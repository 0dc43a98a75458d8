//! Actions on a recipient's own pages: unsubscribe from a category, resubscribe, and choose which messages to receive.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::crypto::links::{LinkPayload, LinkedAddress};
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::preferences::SET_ON_PREFERENCES_PAGE;
use belfry_core::ports::suppressions::{Addressee, PutSuppressionResult, SuppressionEntry, SuppressionStore};
use belfry_domain::ChannelKind;
use belfry_domain::preferences::Preferences;
use belfry_domain::subject::CallSubject;
use belfry_domain::suppression::{Suppression, SuppressionKind};

use super::PreferenceService;
use crate::accept::PolicySource;

/// A channel as recipients see it: all push channels count as one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChannelGroup {
    Email,
    Push,
    Sms,
    Chat,
    Webhook,
    Inbox,
}

impl ChannelGroup {
    pub const ALL: [Self; 6] = [Self::Email, Self::Push, Self::Sms, Self::Chat, Self::Webhook, Self::Inbox];

    #[must_use]
    pub const fn from_channel(channel: ChannelKind) -> Self {
        match channel {
            ChannelKind::Email => Self::Email,
            ChannelKind::Apns | ChannelKind::Fcm | ChannelKind::WebPush | ChannelKind::Expo => Self::Push,
            ChannelKind::Sms => Self::Sms,
            ChannelKind::Chat => Self::Chat,
            ChannelKind::Webhook => Self::Webhook,
            ChannelKind::Inbox => Self::Inbox,
        }
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Email => "email",
            Self::Push => "push",
            Self::Sms => "sms",
            Self::Chat => "chat",
            Self::Webhook => "webhook",
            Self::Inbox => "inbox",
        }
    }

    fn channels(self) -> impl Iterator<Item = ChannelKind> {
        ChannelKind::ALL.iter().copied().filter(move |channel| Self::from_channel(*channel) == self)
    }
}

/// Whether a recipient receives a category.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubscriptionStatus {
    On,
    /// The recipient turned the category off, and can turn it on again.
    Off,
    /// The category cannot be turned off, even from the link in an email sent before it became required.
    Required,
    /// Blocked regardless of preferences: the address bounced, the recipient complained, or an operator blocked it.
    Blocked(BlockScope),
}

/// Which messages are blocked for an address, regardless of preferences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BlockScope {
    /// Only this category.
    Category,
    /// All categories except the required ones.
    Optional,
    Everything,
}

impl BlockScope {
    /// Returns the scope of a suppression other than the recipient's own unsubscribe.
    fn from_suppression(entry: &Suppression) -> Self {
        match (&entry.category, entry.kind.blocks_required()) {
            (Some(_), _) => Self::Category,
            (None, false) => Self::Optional,
            (None, true) => Self::Everything,
        }
    }
}

/// The settings shown on a recipient's preferences page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreferenceChoices {
    /// Set if the address in the page's signed link has a block that is not limited to one category.
    pub block_scope: Option<BlockScope>,
    pub categories: Vec<CategoryChoice>,
}

impl PreferenceChoices {
    /// Whether the current settings match every submitted choice that can be changed.
    #[must_use]
    pub fn matches_submitted(&self, submitted: &[(String, ChannelGroup, bool)]) -> bool {
        submitted.iter().all(|(category, group, is_enabled)| {
            let category_choice =
                self.categories.iter().find(|choice| choice.category == *category && !choice.required);
            let status = category_choice.and_then(|choice| choice.by_channel.get(group));
            status.is_none_or(|status| (*status == SubscriptionStatus::On) == *is_enabled)
        })
    }
}

/// A category and its status on each channel group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CategoryChoice {
    pub category: String,
    /// Whether the category cannot be turned off.
    pub required: bool,
    pub by_channel: BTreeMap<ChannelGroup, SubscriptionStatus>,
}

/// Service behind the unsubscribe and preferences pages.
pub struct PreferencePageService {
    suppressions: Arc<dyn SuppressionStore>,
    preferences: Arc<PreferenceService>,
    clock: Arc<dyn Clock>,
    telemetry: Arc<dyn TelemetrySink>,
    policy: PolicySource,
}

impl PreferencePageService {
    #[must_use]
    pub fn new(
        (suppressions, preferences): (Arc<dyn SuppressionStore>, Arc<PreferenceService>),
        clock: Arc<dyn Clock>,
        telemetry: Arc<dyn TelemetrySink>,
        policy: PolicySource,
    ) -> Self {
        Self { suppressions, preferences, clock, telemetry, policy }
    }

    /// Returns every category, sorted by name, with the required ones last.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn choices(&self, link: &LinkPayload) -> Result<PreferenceChoices, StoreError> {
        let preferences = self.load_preferences(link).await?;
        let suppressions = self.active_suppressions(link).await?;
        let mut categories: Vec<CategoryChoice> = Vec::new();
        let (owner, link_channel) = (link.owner(), link.address.as_ref().map(|address| address.channel));
        for effective_preference in self.preferences.effective_preferences(&owner, &preferences, link_channel).await? {
            let mut by_channel = BTreeMap::new();
            for (channel, is_enabled) in &effective_preference.channels {
                if !effective_preference.channels_in_use.contains(channel) {
                    continue;
                }
                let linked_address = link.address.as_ref().filter(|address| address.channel == *channel);
                // A link without a recipient can only configure the channel of its own address.
                if linked_address.is_none() && link.recipient.is_none() {
                    continue;
                }
                let suppressions: &[Suppression] = if linked_address.is_some() { &suppressions } else { &[] };
                let status = self.compute_status(
                    (&effective_preference.category, effective_preference.required),
                    *channel,
                    suppressions,
                    *is_enabled,
                );
                // All push channels form one group, which is on if any of its channels is.
                let group_status = by_channel.entry(ChannelGroup::from_channel(*channel)).or_insert(status);
                if status == SubscriptionStatus::On {
                    *group_status = status;
                }
            }
            if !by_channel.is_empty() {
                categories.push(CategoryChoice {
                    category: effective_preference.category,
                    required: effective_preference.required,
                    by_channel,
                });
            }
        }
        categories.sort_by_key(|choice| choice.required);
        let address_blocks = suppressions.iter().filter(|suppression| {
            suppression.category.is_none()
                && suppression.sender.is_none()
                && suppression.kind != SuppressionKind::Unsubscribe
        });
        Ok(PreferenceChoices { block_scope: address_blocks.map(BlockScope::from_suppression).max(), categories })
    }

    /// Returns the status of the link's category on the link's channel.
    ///
    /// # Errors
    /// As [`Self::choices`].
    pub async fn link_status(&self, link: &LinkPayload) -> Result<SubscriptionStatus, StoreError> {
        let (Some(address), Some(category)) = (&link.address, &link.category) else {
            return Ok(SubscriptionStatus::On);
        };
        let required = self.is_required(category);
        let (preferences, suppressions) = (self.load_preferences(link).await?, self.active_suppressions(link).await?);
        let is_enabled = required || self.is_enabled(&preferences, category, address.channel);
        let status = self.compute_status((category, required), address.channel, &suppressions, is_enabled);
        Ok(if required && status == SubscriptionStatus::On { SubscriptionStatus::Required } else { status })
    }

    /// Computes a status by the same rules that are checked before a provider call.
    fn compute_status(
        &self,
        (class, required): (&str, bool),
        channel: ChannelKind,
        suppressions: &[Suppression],
        is_enabled: bool,
    ) -> SubscriptionStatus {
        let (subject, now) =
            (CallSubject { is_required: required, ..CallSubject::generic(class, channel, "") }, self.clock.now());
        let blocking_suppressions = suppressions.iter().filter(|suppression| suppression.blocks(&subject, now));
        let non_unsubscribe_suppressions =
            blocking_suppressions.clone().filter(|suppression| suppression.kind != SuppressionKind::Unsubscribe);
        match non_unsubscribe_suppressions.map(BlockScope::from_suppression).max() {
            Some(scope) => SubscriptionStatus::Blocked(scope),
            None if is_enabled && blocking_suppressions.count() == 0 => SubscriptionStatus::On,
            None => SubscriptionStatus::Off,
        }
    }

    /// Stops sending the link's category to the link's address.
    ///
    /// # Errors
    /// As [`Self::choices`].
    pub async fn unsubscribe(&self, link: &LinkPayload) -> Result<(), StoreError> {
        let (Some(address), Some(category)) = (&link.address, &link.category) else { return Ok(()) };
        if self.is_required(category) {
            // A suppression would have no effect on a required category.
            return Ok(());
        }
        self.suppress_category(link, address, category).await?;
        self.telemetry.record(&TelemetryEvent::Unsubscribed { class: category.clone(), resubscribed: false });
        Ok(())
    }

    /// Resumes sending the link's category to the link's address.
    ///
    /// # Errors
    /// As [`Self::choices`].
    pub async fn resubscribe(&self, link: &LinkPayload) -> Result<(), StoreError> {
        let (Some(address), Some(category)) = (&link.address, &link.category) else { return Ok(()) };
        let group = ChannelGroup::from_channel(address.channel);
        let mut changes = vec![(category.clone(), group, true)];
        if self.active_suppressions(link).await?.iter().any(is_global_unsubscribe) {
            // A global unsubscribe can only be lifted as a whole, so turn the other categories off individually.
            let other_categories =
                self.choices(link).await?.categories.into_iter().filter(|choice| choice.category != *category);
            changes.extend(other_categories.map(|choice| (choice.category, group, false)));
        }
        self.save_choices(link, &changes).await?;
        self.telemetry.record(&TelemetryEvent::Unsubscribed { class: category.clone(), resubscribed: true });
        Ok(())
    }

    /// Saves the submitted choices, each a category, a channel group and whether it is on.
    ///
    /// # Errors
    /// As [`Self::choices`].
    pub async fn save_choices(
        &self,
        link: &LinkPayload,
        submitted_choices: &[(String, ChannelGroup, bool)],
    ) -> Result<(), StoreError> {
        let policy = (self.policy)();
        let is_optional = |(category, ..): &&(String, ChannelGroup, bool)| {
            policy.classes.get(category).is_some_and(|class| !class.required)
        };
        // If a choice is submitted twice, the later one wins.
        let latest_choices: BTreeMap<(&str, ChannelGroup), bool> = submitted_choices
            .iter()
            .filter(is_optional)
            .map(|(category, group, is_enabled)| ((category.as_str(), *group), *is_enabled))
            .collect();
        let mut submitted_choices: Vec<(String, ChannelGroup, bool)> = latest_choices
            .into_iter()
            .map(|((category, group), is_enabled)| (category.to_owned(), group, is_enabled))
            .collect();
        let unsubscribed_from_all = self.active_suppressions(link).await?.iter().any(is_global_unsubscribe);
        let address_group = link.address.as_ref().map(|address| ChannelGroup::from_channel(address.channel));
        let current_choices = self.choices(link).await?;
        // Drop unchanged choices, so that they do not overwrite stored settings that the page does not show.
        submitted_choices.retain(|(category, group, is_enabled)| {
            let shown_choice = current_choices.categories.iter().find(|choice| choice.category == *category);
            let status = shown_choice.and_then(|choice| choice.by_channel.get(group));
            // If a category is off only because the address unsubscribed from everything, its choice must still be
            // stored explicitly.
            let can_drop_if_unchanged = !(unsubscribed_from_all && address_group == Some(*group));
            !(can_drop_if_unchanged
                && status == Some(&if *is_enabled { SubscriptionStatus::On } else { SubscriptionStatus::Off }))
        });
        self.update_preferences(link, &submitted_choices).await?;
        let Some(address) = &link.address else { return Ok(()) };
        let address_choices = submitted_choices.iter().filter(|(_, group, _)| address_group == Some(*group));
        let (enabled_choices, disabled_choices): (Vec<_>, Vec<_>) =
            address_choices.partition(|(.., is_enabled)| *is_enabled);
        for (category, ..) in &enabled_choices {
            self.lift_unsubscribe(link, address, Some(category)).await?;
        }
        let mut stored_all_individually = true;
        // Preferences are not stored for an address without a recipient id, so its opt-outs are stored as suppressions.
        for (category, ..) in disabled_choices.iter().filter(|_| link.recipient.is_none()) {
            stored_all_individually &= self.suppress_category(link, address, category).await?;
        }
        if !enabled_choices.is_empty() && stored_all_individually {
            // Lift the global unsubscribe: the categories that stay off were just stored individually.
            self.lift_unsubscribe(link, address, None).await?;
        }
        Ok(())
    }

    fn is_required(&self, category: &str) -> bool {
        (self.policy)().classes.get(category).is_some_and(|class| class.required)
    }

    fn is_enabled(&self, preferences: &Preferences, category: &str, channel: ChannelKind) -> bool {
        let policy = (self.policy)();
        preferences.wants(category, channel, &policy.admission_rules(category).defaults)
    }

    async fn load_preferences(&self, link: &LinkPayload) -> Result<Preferences, StoreError> {
        let Some(recipient) = &link.recipient else { return Ok(Preferences::default()) };
        let stored = self.preferences.get(&link.owner(), recipient).await?;
        Ok(stored.map(|stored| stored.preferences).unwrap_or_default())
    }

    /// Returns the suppressions in effect for the link's address.
    async fn active_suppressions(&self, link: &LinkPayload) -> Result<Vec<Suppression>, StoreError> {
        let Some(address) = &link.address else { return Ok(Vec::new()) };
        let entries = self
            .suppressions
            .find_suppressions(vec![addressee(link, address)])
            .await
            .pop()
            .unwrap_or_else(|| Ok(Vec::new()));
        let now = self.clock.now();
        Ok(entries?.iter().filter(|entry| !entry.is_expired(now)).map(SuppressionEntry::to_rule).collect())
    }

    async fn update_preferences(
        &self,
        link: &LinkPayload,
        choices: &[(String, ChannelGroup, bool)],
    ) -> Result<(), StoreError> {
        let Some(recipient) = link.recipient.as_ref().filter(|_| !choices.is_empty()) else { return Ok(()) };
        let change = |mut preferences: Preferences| {
            for (category, group, is_enabled) in choices {
                let toggles = preferences.categories.entry(category.clone()).or_default();
                toggles.set(group.channels(), *is_enabled);
            }
            preferences
        };
        self.preferences.change((&link.owner(), recipient), SET_ON_PREFERENCES_PAGE, change).await.map(drop)
    }

    /// Suppresses a category for the address. Returns `false` if everything had to be suppressed instead.
    async fn suppress_category(
        &self,
        link: &LinkPayload,
        address: &LinkedAddress,
        category: &str,
    ) -> Result<bool, StoreError> {
        let entry = self.unsubscribe_entry(address, Some(category));
        match self.suppressions.put_suppression(&link.owner(), &entry).await? {
            PutSuppressionResult::Stored(_) => Ok(true),
            // At the address's suppression limit, fall back to a global unsubscribe so that the opt-out is honoured.
            PutSuppressionResult::TooMany => {
                match self.suppressions.put_suppression(&link.owner(), &self.unsubscribe_entry(address, None)).await? {
                    PutSuppressionResult::Stored(_) => Ok(false),
                    PutSuppressionResult::TooMany => {
                        Err(StoreError::Unavailable("the address has reached its limit of suppressions".into()))
                    }
                }
            }
        }
    }

    async fn lift_unsubscribe(
        &self,
        link: &LinkPayload,
        address: &LinkedAddress,
        category: Option<&str>,
    ) -> Result<(), StoreError> {
        let owner = link.owner();
        self.suppressions.remove_suppression(&owner, self.unsubscribe_entry(address, category).id(&owner)).await
    }

    fn unsubscribe_entry(&self, address: &LinkedAddress, category: Option<&str>) -> SuppressionEntry {
        SuppressionEntry {
            channel: address.channel,
            address_hash: address.hash.clone(),
            address_mask: address.mask.clone(),
            kind: SuppressionKind::Unsubscribe,
            category: category.map(str::to_owned),
            sender: None,
            since: self.clock.now(),
            until: None,
            origin: SET_ON_PREFERENCES_PAGE.to_owned(),
            note: None,
        }
    }
}

fn addressee(link: &LinkPayload, address: &LinkedAddress) -> Addressee {
    Addressee { owner: link.owner(), channel: address.channel, address_hash: address.hash.clone() }
}

/// Whether the suppression is an unsubscribe from all categories.
fn is_global_unsubscribe(suppression: &Suppression) -> bool {
    suppression.kind == SuppressionKind::Unsubscribe && suppression.category.is_none() && suppression.sender.is_none()
}
