//! Response bodies of the preferences API.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::preferences::{SET_ON_PREFERENCES_PAGE, SET_WITH_RECIPIENT_TOKEN};
use belfry_directory::preferences::effective::EffectivePreference;
use belfry_directory::preferences::request::{QuietHours, Switches};
use belfry_directory::preferences::row_only::RowOnlyRequest;
use belfry_directory::preferences::snapshot::Snapshot;
use belfry_domain::ChannelKind;
use belfry_domain::frequency::Frequency;
use belfry_domain::preferences::{ConsentRecord, Preferences, Settings};
use belfry_request::instant::rfc3339;
use belfry_request::object::RequestObject as _;
use belfry_request::schema::{Components, Object, named_schema, without};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::access::PreferenceAccess;
use super::pages::translations::negotiated_title;
use crate::annotations::closed_sets;

/// A recipient's stored preferences and their effective result.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = StoredPreferences)]
pub struct PreferencesView {
    pub recipient: String,
    /// The workspace whose settings these are. Absent for the general ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    pub every: Switches,
    /// By category or class. It also shows the values in `row_only`.
    pub categories: BTreeMap<String, Switches>,
    /// The settings in `categories` that apply to their own row only.
    #[schema(value_type = BTreeMap<String, RowOnlyRequest>)]
    pub row_only: BTreeMap<String, RowOnlyView>,
    #[schema(value_type = BTreeMap<String, closed_sets::Frequency>)]
    pub frequency: BTreeMap<String, Frequency>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub quiet_hours: Option<QuietHours>,
    /// The workspace's quiet hours, or else the general ones, with the time zone that applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub effective_quiet_hours: Option<QuietHours>,
    /// The workspaces in which the recipient has settings. Not shown to a token with a brand.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub workspaces: Option<Vec<String>>,
    /// The latest 50, oldest first.
    pub consents: Vec<ConsentView>,
    /// When the preferences last changed. Absent if the recipient has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub changed_at: Option<String>,
    /// The public name of the API key that made the change, `page` if the recipient made it on the preferences page, or
    /// `recipient` if they made it with their token. `erasure` marks the opt-outs that an erasure kept.
    /// Not shown to the holder of a token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub changed_by: Option<String>,
    /// The result for every class and category.
    pub effective: Vec<EffectiveView>,
}

/// Has the schema of [`RowOnlyRequest`], so that a response can be sent back.
#[derive(Debug, Serialize)]
pub struct RowOnlyView {
    #[serde(flatten)]
    switches: Switches,
    unaffected: BTreeSet<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replaces: Option<Switches>,
}

fn row_only_views(settings: &Settings) -> BTreeMap<String, RowOnlyView> {
    let mut views = BTreeMap::new();
    for (name, row) in &settings.row_only {
        let hidden = settings.hidden_by_row_only(name);
        let view = RowOnlyView {
            switches: (&row.switches).into(),
            unaffected: row.unaffected.clone().unwrap_or_default(),
            replaces: (!hidden.is_empty()).then(|| Switches::new(None, &hidden)),
        };
        views.insert(name.clone(), view);
    }
    views
}

/// The combined result of a recipient's preferences and the defaults, for one class or category.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = EffectivePreference)]
pub struct EffectiveView {
    pub category: String,
    /// Equal to `category` for a class.
    pub class: String,
    /// The entry in `titles` for the request's `Accept-Language`, or else its name with spaces for `_` and `-`.
    pub title: String,
    /// Whether the class cannot be turned off.
    pub required: bool,
    /// Whether a settings page should list it: false for a class that the tenant does not send without a category.
    pub in_use: bool,
    /// False if the recipient has refused the whole class. Absent for a category, for a required class, and in a
    /// workspace that inherits the refusal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub class_enabled: Option<bool>,
    /// For each of the class's channels and of `channels_in_use`, whether the recipient's preferences allow its
    /// messages.
    #[schema(inline, value_type = ChannelSwitches)]
    pub channels: Switches,
    /// As `channels`, but false where the stored address is suppressed. This is what a switch should show.
    #[schema(inline, value_type = ChannelSwitches)]
    pub receives: Switches,
    pub suppressions: Vec<BlockingSuppression>,
    #[schema(value_type = closed_sets::Frequency)]
    pub frequency: Frequency,
    /// The frequencies to offer, if any.
    #[schema(value_type = Vec<closed_sets::Frequency>)]
    pub frequencies: Vec<Frequency>,
    /// The channels to offer on a settings page: those on which it was sent, and those with a provider that the class,
    /// its escalation or a workflow uses.
    #[schema(value_type = Vec<closed_sets::Channel>)]
    pub channels_in_use: Vec<ChannelKind>,
}

named_schema!(ChannelSwitches = channel_switches_schema);

/// Returns the schema of [`Switches`] that set only individual channels.
fn channel_switches_schema(components: &mut Components) -> Object {
    let description = "On/off settings for individual channels.";
    let mut switches = without(Switches::object_schema(components), &["all", "push"], description);
    switches.additional_properties = None;
    switches
}

/// A suppression of the recipient's stored address that blocks a category.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BlockingSuppression {
    #[schema(value_type = closed_sets::Channel)]
    pub channel: String,
    #[schema(value_type = closed_sets::SuppressionKind)]
    pub kind: String,
    #[schema(format = DateTime)]
    pub since: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub category: Option<String>,
    /// Whether this caller can undo it by resubscribing.
    pub can_lift: bool,
}

/// The record that an unsubscribe was undone.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Consent)]
pub struct ConsentView {
    #[schema(format = DateTime)]
    pub at: String,
    /// As `changed_by`. The holder of a token sees `sender` in place of a key's name.
    pub by: String,
    /// `*` stands for all categories.
    pub category: String,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: ChannelKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
}

impl ConsentView {
    fn new(consent: &ConsentRecord, shows_keys: bool) -> Self {
        let ConsentRecord { at, by, category, channel, brand } = consent.clone();
        let is_shown = shows_keys || [SET_ON_PREFERENCES_PAGE, SET_WITH_RECIPIENT_TOKEN].contains(&by.as_str());
        Self { at: rfc3339(at), by: if is_shown { by } else { "sender".into() }, category, channel, brand }
    }
}

/// Returns the whole record, for an export of personal data.
pub(crate) fn to_export(preferences: &Preferences) -> Value {
    let mut export = json!(preferences);
    if let Some(consents) = export.get_mut("consents") {
        *consents = preferences.consents.iter().map(|consent| json!(ConsentView::new(consent, true))).collect();
    }
    export
}

impl EffectiveView {
    fn new(effective: EffectivePreference, snapshot: &Snapshot<'_>, access: &PreferenceAccess) -> Self {
        let kind = snapshot.kind(&effective.category);
        let mut receives = effective.channels.clone();
        let mut suppressions = Vec::new();
        for entry in effective.channels.keys().flat_map(|channel| snapshot.blocking(kind, *channel)) {
            // After a STOP to one sender, the others still send.
            if entry.sender.is_none() {
                receives.insert(entry.channel, false);
            }
            suppressions.push(BlockingSuppression {
                channel: entry.channel.to_string(),
                kind: entry.kind.to_string(),
                since: rfc3339(entry.since),
                brand: entry.brand.clone(),
                category: entry.category.clone(),
                can_lift: access.can_lift(entry),
            });
        }
        Self {
            title: negotiated_title(snapshot.catalog.titles(kind.category), kind.category, &access.accept_language),
            class: kind.class.to_owned(),
            category: effective.category,
            required: effective.required,
            in_use: effective.is_in_use,
            class_enabled: effective.is_class_enabled,
            channels: Switches::new(None, &effective.channels),
            receives: Switches::new(None, &receives),
            suppressions,
            channels_in_use: effective.channels_in_use.into_iter().collect(),
            frequency: effective.frequency,
            frequencies: effective.frequencies,
        }
    }
}

impl PreferencesView {
    pub(super) fn new(effective: Vec<EffectivePreference>, snapshot: &Snapshot<'_>, access: &PreferenceAccess) -> Self {
        let Snapshot { scope, preferences, .. } = snapshot;
        let settings = preferences.level(scope.workspace.as_deref()).cloned().unwrap_or_default();
        let (changed_at, changed_by) = snapshot.last_change.clone().unzip();
        let effective_quiet_hours =
            settings.quiet_hours.as_ref().or(preferences.general.quiet_hours.as_ref()).map(|hours| {
                let zone = hours.time_zone.as_deref().or(snapshot.time_zone.as_deref()).unwrap_or("UTC");
                QuietHours { time_zone: Some(zone.to_owned()), ..hours.into() }
            });
        let consents =
            preferences.consents.iter().filter(|consent| scope.workspace.is_none() || consent.brand == scope.workspace);
        Self {
            recipient: scope.recipient.clone().unwrap_or_default(),
            brand: scope.workspace.clone(),
            every: (&settings.every).into(),
            categories: settings
                .merged_categories()
                .iter()
                .map(|(name, toggles)| (name.clone(), toggles.into()))
                .collect(),
            row_only: row_only_views(&settings),
            frequency: settings.frequency,
            quiet_hours: settings.quiet_hours.as_ref().map(Into::into),
            effective_quiet_hours,
            workspaces: (!access.is_confined).then(|| preferences.workspaces.keys().cloned().collect()),
            consents: consents.map(|consent| ConsentView::new(consent, access.key_id.is_some())).collect(),
            changed_at: changed_at.map(rfc3339),
            changed_by: changed_by.filter(|_| access.key_id.is_some()),
            effective: effective.into_iter().map(|entry| EffectiveView::new(entry, snapshot, access)).collect(),
        }
    }
}
