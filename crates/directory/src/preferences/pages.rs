//! Actions on a recipient's own pages: unsubscribe from a category, resubscribe, and choose which messages to receive.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::crypto::links::LinkPayload;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::preferences::SET_ON_PREFERENCES_PAGE;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_domain::ChannelKind;
use belfry_domain::channel::ChannelGroup;
use belfry_domain::frequency::Frequency;
use belfry_domain::precedence::MessageKind;
use belfry_domain::preferences::{Preferences, Settings};
use belfry_domain::quiet_hours::OwnQuietHours;
use belfry_domain::suppression::SuppressionKind;

use super::refusals::ScreenChanges;
use super::request::check_frequency;
use super::snapshot::Snapshot;
use super::{ChangeOutcome, PreferenceScope, PreferenceService, Result};

/// The only channel whose messages have links.
const LINK_CHANNEL: ChannelKind = ChannelKind::Email;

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
    fn from_suppression(entry: &SuppressionEntry) -> Self {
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
    /// The classes that can be turned off (true) or on (false) as a whole.
    pub enabled_classes: BTreeMap<String, bool>,
    /// Whether frequencies and quiet hours can be stored.
    pub offers_timing: bool,
    /// Those of the page's own level.
    pub quiet_hours: Option<OwnQuietHours>,
}

/// The values of the preferences page's form.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SubmittedChoices {
    pub classes: BTreeMap<String, bool>,
    pub switches: BTreeMap<(String, ChannelGroup), bool>,
    pub frequencies: BTreeMap<String, Frequency>,
    /// `None` if the form did not show them.
    pub quiet_hours: Option<Option<OwnQuietHours>>,
}

impl PreferenceChoices {
    /// Whether the current settings match every submitted choice that can be changed.
    #[must_use]
    pub fn matches_submitted(&self, submitted: &SubmittedChoices) -> bool {
        self.changes(submitted) == SubmittedChoices::default()
    }

    /// Returns the choices that differ from the current ones. Storing the others would pin defaults, and overwrite
    /// settings that the page does not show.
    fn changes(&self, submitted: &SubmittedChoices) -> SubmittedChoices {
        let find = |name: &str| self.categories.iter().find(|choice| choice.category == name && !choice.required);
        let mut switches = submitted.switches.clone();
        switches.retain(|(name, group), is_on| {
            let wanted = if *is_on { SubscriptionStatus::On } else { SubscriptionStatus::Off };
            find(name).is_some_and(|choice| {
                let is_refused = *is_on && submitted.classes.get(&choice.class) == Some(&false);
                !is_refused && choice.by_channel.get(group).is_some_and(|status| *status != wanted)
            })
        });
        let mut frequencies = submitted.frequencies.clone();
        frequencies.retain(|name, frequency| find(name).is_some_and(|choice| choice.frequency != *frequency));
        let mut classes = submitted.classes.clone();
        classes.retain(|class, is_on| self.enabled_classes.get(class) == Some(&!*is_on));
        SubmittedChoices {
            classes,
            switches,
            frequencies,
            quiet_hours: submitted.quiet_hours.clone().filter(|hours| *hours != self.quiet_hours),
        }
    }

    /// Returns the switches that are on once the form is saved, of the classes in which it has a switch.
    fn ticked(&self, submitted: &SubmittedChoices) -> Vec<(&CategoryChoice, ChannelGroup)> {
        let is_submitted =
            |choice: &&CategoryChoice| submitted.switches.keys().any(|(name, _)| *name == choice.category);
        let mut classes = BTreeSet::from_iter(self.categories.iter().filter(is_submitted).map(|choice| &choice.class));
        classes.retain(|class| submitted.classes.get(*class) != Some(&false));
        let mut ticked = Vec::new();
        for choice in self.categories.iter().filter(|choice| classes.contains(&choice.class)) {
            for (group, status) in &choice.by_channel {
                let value = submitted.switches.get(&(choice.category.clone(), *group)).copied();
                if value.unwrap_or(choice.is_in_use && *status == SubscriptionStatus::On) {
                    ticked.push((choice, *group));
                }
            }
        }
        ticked
    }
}

/// A category and its status on each channel group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CategoryChoice {
    pub category: String,
    pub class: String,
    pub is_in_use: bool,
    /// Whether the category cannot be turned off.
    pub required: bool,
    pub by_channel: BTreeMap<ChannelGroup, SubscriptionStatus>,
    pub frequency: Frequency,
    /// What the page offers.
    pub frequencies: Vec<Frequency>,
}

/// How much an unsubscribe on a page covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// The link's category, in the link's workspace if it has one.
    Category,
    Workspace,
    Everything,
}

impl Extent {
    fn brand(self, link: &LinkPayload) -> Option<&str> {
        link.brand.as_deref().filter(|_| link.is_workspace && self != Self::Everything)
    }

    fn category(self, link: &LinkPayload) -> Option<&str> {
        link.category.as_deref().filter(|_| self == Self::Category)
    }
}

/// Returns the kind of the message that contained the link, unless it offered no way to unsubscribe.
fn linked_kind(link: &LinkPayload) -> Option<MessageKind<'_>> {
    let category = link.category.as_deref()?;
    Some(MessageKind { class: link.class.as_deref().unwrap_or(category), category, brand: link.brand.as_deref() })
}

impl Snapshot<'_> {
    /// Returns the status of the link's category.
    #[must_use]
    pub fn link_status(&self, link: &LinkPayload) -> SubscriptionStatus {
        let Some(kind) = linked_kind(link) else { return SubscriptionStatus::On };
        match self.status(kind, LINK_CHANNEL) {
            SubscriptionStatus::On if self.catalog.is_required(kind.class) => SubscriptionStatus::Required,
            status => status,
        }
    }

    /// Returns the unsubscribes of exactly this extent, one per address.
    #[must_use]
    pub fn find_unsubscribes(&self, link: &LinkPayload, extent: Extent) -> Vec<&SuppressionEntry> {
        let has_extent = |entry: &&SuppressionEntry| {
            entry.kind == SuppressionKind::Unsubscribe
                && entry.channel == LINK_CHANNEL
                && entry.brand.as_deref() == extent.brand(link)
                && entry.category.as_deref() == extent.category(link)
        };
        self.suppressions.iter().filter(has_extent).collect()
    }

    /// Returns the masked phone number, if it has replied STOP to any sender.
    #[must_use]
    pub fn stopped_number(&self) -> Option<&str> {
        let has_stop = self.suppressions.iter().any(|entry| entry.kind == SuppressionKind::Stop);
        self.address(ChannelKind::Sms).filter(|_| has_stop).map(|address| address.mask.as_str())
    }

    fn status(&self, kind: MessageKind<'_>, channel: ChannelKind) -> SubscriptionStatus {
        // After a STOP to one sender, the others still send, so the person must be able to opt out.
        let blocking = || self.blocking(kind, channel).filter(|entry| entry.sender.is_none());
        let blocks = blocking().filter(|entry| entry.kind != SuppressionKind::Unsubscribe);
        let is_on = self.precedence(kind).decide(channel).is_on
            && blocking().next().is_none()
            && !self.is_stopped_by_holders(kind, channel);
        match blocks.map(BlockScope::from_suppression).max() {
            Some(scope) => SubscriptionStatus::Blocked(scope),
            None if is_on => SubscriptionStatus::On,
            None => SubscriptionStatus::Off,
        }
    }
}

impl PreferenceService {
    /// Returns each class after its categories. Classes with categories come first, and required ones last.
    pub async fn choices(&self, snapshot: &Snapshot<'_>) -> Result<PreferenceChoices> {
        let scope = snapshot.scope;
        let offers_timing = scope.recipient.is_some();
        let mut categories = Vec::new();
        let mut enabled_classes = BTreeMap::new();
        for effective in self.effective(snapshot).await? {
            enabled_classes.extend(effective.is_class_enabled.map(|is_on| (effective.category.clone(), is_on)));
            let mut by_channel = BTreeMap::new();
            // A link without a recipient can only configure the channel of its own address.
            let is_offered = |channel: &ChannelKind| scope.recipient.is_some() || *channel == LINK_CHANNEL;
            for channel in effective.channels_in_use.into_iter().filter(is_offered) {
                let status = snapshot.status(snapshot.kind(&effective.category), channel);
                // All push channels form one group, which is on if any of its channels is.
                let group_status = by_channel.entry(channel.spec().group).or_insert(status);
                if status == SubscriptionStatus::On {
                    *group_status = status;
                }
            }
            if !by_channel.is_empty() {
                categories.push(CategoryChoice {
                    class: snapshot.kind(&effective.category).class.to_owned(),
                    is_in_use: effective.is_in_use,
                    category: effective.category,
                    required: effective.required,
                    by_channel,
                    frequency: effective.frequency,
                    frequencies: if offers_timing { effective.frequencies } else { Vec::new() },
                });
            }
        }
        categories.sort_by_cached_key(|CategoryChoice { required, class, category, .. }| {
            (*required, !snapshot.has_categories(class), class.clone(), category == class)
        });
        let address_blocks = snapshot.suppressions.iter().filter(|entry| {
            entry.channel == LINK_CHANNEL
                && entry.category.is_none()
                && entry.kind != SuppressionKind::Unsubscribe
                && (entry.brand.is_none() || entry.brand.as_deref() == scope.brand())
        });
        let settings = snapshot.preferences.level(scope.workspace.as_deref());
        Ok(PreferenceChoices {
            block_scope: address_blocks.map(BlockScope::from_suppression).max(),
            categories,
            enabled_classes,
            offers_timing,
            quiet_hours: settings.and_then(|settings| settings.quiet_hours.clone()),
        })
    }

    /// Unsubscribes the link's address, which needs no read, or else the recipient's stored one.
    pub async fn unsubscribe(&self, link: &LinkPayload, extent: Extent) -> Result<()> {
        let policy = (self.platform.policy)();
        // A suppression would have no effect on a required class.
        let is_required = |kind: MessageKind<'_>| policy.classes.get(kind.class).is_some_and(|class| class.required);
        if extent == Extent::Category && linked_kind(link).is_none_or(is_required) {
            return Ok(());
        }
        let scope = PreferenceScope::of_link(link);
        let address = match &link.address {
            None => self.snapshot(&scope).await?.address(LINK_CHANNEL).cloned(),
            linked => linked.clone(),
        };
        if let Some(address) = address {
            self.suppress(&scope, &address, extent.brand(link), extent.category(link)).await?;
            self.count(link, false);
            self.attribute_opt_out(link);
        }
        Ok(())
    }

    /// Undoes [`Self::unsubscribe`]. The link's category is also taken out of wider opt-outs.
    pub async fn undo_unsubscribe(&self, link: &LinkPayload, extent: Extent) -> Result<()> {
        let kind = linked_kind(link).filter(|_| extent == Extent::Category);
        if extent == Extent::Category && kind.is_none() {
            return Ok(());
        }
        let scope = PreferenceScope::of_link(link);
        for entry in self.snapshot(&scope).await?.find_unsubscribes(link, extent) {
            self.lift(&scope, entry).await?;
        }
        if let Some(kind) = kind {
            self.resubscribe_holders(link, &self.link_snapshot(link, &scope).await?, kind).await?;
            self.resubscribe(&self.snapshot(&scope).await?, kind, LINK_CHANNEL, SET_ON_PREFERENCES_PAGE).await?;
        }
        self.count(link, true);
        Ok(())
    }

    /// Notes the opt-out on the email that contained the link.
    fn attribute_opt_out(&self, link: &LinkPayload) {
        if let Some(delivery) = link.delivery {
            (self.on_unsubscribe)(delivery);
        }
    }

    /// Counts by class, because categories would make the metric's labels unbounded.
    fn count(&self, link: &LinkPayload, resubscribed: bool) {
        if let Some(kind) = linked_kind(link) {
            self.platform
                .telemetry
                .record(&TelemetryEvent::Unsubscribed { class: kind.class.to_owned(), resubscribed });
        }
    }

    /// Saves the form of the preferences page. Opt-outs are stored before any unsubscribe is lifted.
    pub async fn save_choices(&self, link: &LinkPayload, submitted: &SubmittedChoices) -> Result<()> {
        let scope = &PreferenceScope::of_link(link);
        let mut snapshot = self.link_snapshot(link, scope).await?;
        let choices = self.choices(&snapshot).await?;
        let mut changes = choices.changes(submitted);
        changes.frequencies.retain(|name, choice| check_frequency(&snapshot.catalog, name, *choice).is_ok());
        if changes == SubmittedChoices::default() {
            // The form may be a repeat of one that failed after its opt-outs were stored.
            let Some(recipient) = scope.recipient_ref() else { return Ok(()) };
            return self.settle_former_addresses(&recipient).await.map(drop);
        }
        let mut ticked = choices.ticked(submitted);
        let stops_email = changes.classes.values().any(|is_on| !is_on)
            || changes.switches.iter().any(|((_, group), is_on)| *group == ChannelGroup::Email && !is_on);
        if stops_email {
            self.remember_address_of_page(scope).await?;
        }
        let outcome = self.save_switches(&snapshot, &changes).await?;
        if outcome == ChangeOutcome::NotStored {
            self.suppress_unticked(&snapshot, &changes, &ticked).await?;
        } else {
            ticked.retain(|(choice, group)| submitted.switches.contains_key(&(choice.category.clone(), *group)));
        }
        if stops_email {
            self.attribute_opt_out(link);
        }
        self.save_timing(scope, &changes).await?;
        for ((name, group), is_on) in &changes.switches {
            if *is_on && *group == ChannelGroup::Email {
                self.resubscribe_holders(link, &snapshot, snapshot.kind(name)).await?;
            }
        }
        snapshot = self.snapshot(scope).await?;
        for (choice, group) in ticked {
            let Some(channel) = group.channels().next() else { continue };
            let kind = snapshot.kind(&choice.category);
            if snapshot.unsubscribes(kind, channel).count() > 0 {
                self.resubscribe(&snapshot, kind, channel, SET_ON_PREFERENCES_PAGE).await?;
                snapshot = self.snapshot(scope).await?;
            }
        }
        Ok(())
    }

    async fn save_switches(&self, snapshot: &Snapshot<'_>, changes: &SubmittedChoices) -> Result<ChangeOutcome> {
        let rows = self.effective(snapshot).await?;
        let changes = ScreenChanges { classes: changes.classes.clone(), switches: changes.switches.clone() };
        let apply = |preferences: &mut Preferences| snapshot.apply(preferences, &rows, &changes);
        self.change(snapshot.scope, SET_ON_PREFERENCES_PAGE, apply).await
    }

    /// Stores opt-outs for the address, because they cannot be stored as preferences. A class's covers its categories.
    async fn suppress_unticked(
        &self,
        snapshot: &Snapshot<'_>,
        changes: &SubmittedChoices,
        ticked: &[(&CategoryChoice, ChannelGroup)],
    ) -> Result<()> {
        let scope = snapshot.scope;
        let mut opt_outs = BTreeSet::new();
        for (class, _) in changes.classes.iter().filter(|(_, is_on)| !**is_on) {
            opt_outs.extend(ChannelGroup::ALL.iter().map(|group| (class.as_str(), *group)));
        }
        for ((name, group), _) in changes.switches.iter().filter(|(_, is_on)| !**is_on) {
            let class = snapshot.kind(name).class;
            let was_last = ticked.iter().all(|(choice, _)| choice.class != class);
            opt_outs.insert((if was_last { class } else { name }, *group));
        }
        for (name, group) in opt_outs {
            if let Some(address) = group.channels().find_map(|channel| snapshot.address(channel)) {
                self.suppress(scope, address, scope.workspace.as_deref(), Some(name)).await?;
            }
        }
        Ok(())
    }

    async fn save_timing(&self, scope: &PreferenceScope, changes: &SubmittedChoices) -> Result<()> {
        let is_changed = !changes.frequencies.is_empty() || changes.quiet_hours.is_some();
        if is_changed && scope.recipient.is_some() {
            let apply = |settings: &mut Settings| {
                settings.frequency.extend(changes.frequencies.clone());
                if let Some(hours) = &changes.quiet_hours {
                    settings.quiet_hours.clone_from(hours);
                }
            };
            self.change(scope, SET_ON_PREFERENCES_PAGE, |stored| stored.edit(scope.workspace.as_deref(), apply))
                .await?;
        }
        Ok(())
    }
}
