//! The requests that set a recipient's preferences, and that create a link to their page.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::class_refusal::ClassUndo;
use belfry_domain::frequency::Frequency;
use belfry_domain::preferences::{ChannelToggles, Settings, remove_from};
use belfry_domain::quiet_hours::{OwnQuietHours, parse_time_of_day};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::closed_sets;
use belfry_request::fields::Problems;
use belfry_request::json::{Node, Value, child_pointer};
use belfry_request::object::{Field, RequestObject as _, members, request, require_object};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::{Components, Kind, SchemaOrRef, ToSchema, reference};
use serde::{Deserialize, Serialize};
use utoipa::openapi::{ObjectBuilder, OneOfBuilder, Type};

use super::refusals::ScreenChanges;
use super::row_only::{RowOnlyRequest, RowReplacement};
use crate::categories::Catalog;

/// Maximum lifetime of a link to a recipient's preferences page.
const MAX_LINK_TTL: Duration = Duration::from_secs(180 * 24 * 3600);
const MAX_UNSET_SWITCHES: usize = 1_000;

request! {
    /// A recipient's preferences: the general ones, or those in one workspace.
    pub struct PreferencesRequest as Preferences {
        #[flatten]
        pub settings: DefaultSettings,
        /// A daily period in which messages wait, except those of required classes and the inbox. `null` removes it.
        pub quiet_hours: Field<OwnQuietHours> =
            nested().then(QuietHours::validate).doc_kind(Kind::Custom(nullable::<QuietHours>)),
        /// Stored switches to remove, so that they fall back to more general ones. Applied before the other fields.
        pub unset: Vec<SwitchName> = list(MAX_UNSET_SWITCHES, nested::<SwitchName>()),
        /// Settings that apply to one row of a screen only, by category or class. A class's do not change its existing
        /// categories. In a `PATCH`, turning one back on restores what was there.
        pub row_only: Option<BTreeMap<String, RowOnlyRequest>> =
            custom(Kind::Custom(map_schema_of::<RowOnlyRequest>), read_rows),
        /// By class. False turns the class off with all its categories, channels and opt-ins, and true restores what was
        /// there. Allowed only in a `PATCH`.
        pub class_enabled: Option<BTreeMap<String, bool>> = custom(Kind::Custom(booleans_schema), read_booleans),
    }

    /// One of a recipient's switches.
    pub struct SwitchName {
        /// A category or class. Omit it for a switch in `every`.
        pub category: Option<String> = text(64),
        /// A channel, `push` or `all`.
        pub channel: Option<String> = text(16).ensure(is_switch, "must be a channel, push or all").required(),
    }

    /// A daily period, which may span midnight.
    #[derive(Debug, Serialize, Deserialize)]
    pub struct QuietHours {
        pub start: Option<String> = time_of_day().example("22:00"),
        pub end: Option<String> = time_of_day().example("07:00"),
        /// Defaults to the recipient's time zone, or else UTC.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub time_zone: Option<String> = time_zone(),
    }

    /// What a recipient agrees to receive again.
    pub struct NewConsent {
        /// A category or class.
        pub category: Option<String> = text(64).required().example("marketing"),
        pub channel: Option<ChannelKind> = text(16)
            .parse(one_of(ChannelKind::ALL, ChannelKind::name, "must be a channel, such as email or sms"))
            .required()
            .doc_as::<closed_sets::Channel>(),
    }

    /// What applies in a workspace to recipients without a setting of their own.
    #[derive(Serialize)]
    pub struct DefaultSettings as WorkspaceDefaults {
        /// Settings for all categories. A setting for a specific category and channel takes precedence. If a category's own
        /// `all` and the channel's setting here disagree, the channel is off.
        pub every: Option<Switches> = nested::<Switches>(),
        /// Settings by category or class. A class's cover its categories. Required classes cannot be turned off.
        pub categories: Option<BTreeMap<String, Switches>> =
            custom(Kind::Custom(map_schema_of::<Switches>), read_categories),
        /// How often to send, by category or class. `null` removes a choice.
        pub frequency: Option<BTreeMap<String, Option<Frequency>>> =
            custom(Kind::Custom(frequencies_schema), read_frequencies),
    }

    /// On/off settings by channel. A more specific setting takes precedence, and an omitted one falls back to a more
    /// general one.
    #[derive(Debug, Default, Serialize, Deserialize)]
    pub struct Switches {
        /// Applies to every channel that is not set individually.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub all: Option<bool> = boolean(),
        /// Sets `apns`, `fcm` and `web_push`. Responses show those three fields instead.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub push: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub email: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub apns: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub fcm: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub web_push: Option<bool> = boolean(),
        /// If unset, Expo follows `apns` and `fcm`: it is off if either of them is.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub expo: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub sms: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub webhook: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub chat: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub inbox: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub whatsapp: Option<bool> = boolean(),
    }

    /// Options for a new preferences link.
    pub struct NewPreferencesLink {
        /// The page's language, as a language tag. Defaults to the browser's preferred language.
        pub locale: Option<String> = language_tag().example("de-AT"),
        /// When the link expires: at most 180 days from now. Defaults to one day from now.
        pub until: Option<UnixMs> = timestamp(),
        /// The id of the brand that the page shows. Defaults to the brand named `default`, if there is one.
        /// For a workspace, the page changes the settings in it.
        pub brand: Option<String> = brand_id(),
    }
}

fn is_switch(name: &str) -> bool {
    matches!(name, "all" | "push") || ChannelKind::ALL.iter().any(|channel| channel.name() == name)
}

impl SwitchName {
    fn remove_from(&self, settings: &mut Settings) {
        let remove = |toggles: &mut ChannelToggles| match self.channel.as_deref().unwrap_or_default() {
            "all" => toggles.all = None,
            "push" => toggles.channels.retain(|channel, _| !ChannelKind::PUSH.contains(channel)),
            name => toggles.channels.retain(|channel, _| channel.name() != name),
        };
        let Some(category) = &self.category else { return remove(&mut settings.every) };
        remove_from(&mut settings.categories, category, remove);
        remove_from(&mut settings.row_only, category, remove);
    }
}

fn map_schema(value: SchemaOrRef) -> SchemaOrRef {
    let name = ObjectBuilder::new().schema_type(Type::String);
    ObjectBuilder::new().additional_properties(Some(value)).property_names(Some(name)).into()
}

fn nullable<T: ToSchema>(components: &mut Components) -> SchemaOrRef {
    OneOfBuilder::new().item(reference::<T>(components)).item(ObjectBuilder::new().schema_type(Type::Null)).into()
}

fn map_schema_of<T: ToSchema>(components: &mut Components) -> SchemaOrRef {
    map_schema(reference::<T>(components))
}

fn booleans_schema(_: &mut Components) -> SchemaOrRef {
    map_schema(ObjectBuilder::new().schema_type(Type::Boolean).into())
}

fn frequencies_schema(components: &mut Components) -> SchemaOrRef {
    map_schema(nullable::<closed_sets::Frequency>(components))
}

pub(crate) fn frequency_name<'a>() -> Rule<impl Reader<'a, Frequency>> {
    rules::string(rules::one_of(Frequency::ALL, Frequency::name, "must be instant, daily or weekly"))
        .doc_as::<closed_sets::Frequency>()
}

fn time_of_day<'a>() -> Rule<impl Reader<'a, String>> {
    rules::line()
        .ensure(|text| parse_time_of_day(text).is_some(), "must be a time as HH:MM, from 00:00 to 23:59")
        .required()
        .doc_pattern("^([01][0-9]|2[0-3]):[0-5][0-9]$")
}

fn read_map<'a, T>(
    node: &Node<'a>,
    problems: &mut Problems,
    read: impl Fn(&Node<'a>, &mut Problems) -> Option<T>,
) -> Option<BTreeMap<String, T>> {
    require_object(node, problems)?;
    let entries = members(node)
        .filter_map(|(name, node)| Some((name.to_owned(), problems.within(name, |problems| read(node, problems))?)));
    Some(entries.collect())
}

fn read_categories(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, Switches>> {
    read_map(node, problems, Switches::read_object)
}

fn read_rows(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, RowOnlyRequest>> {
    read_map(node, problems, RowOnlyRequest::read_object)
}

fn read_booleans(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, bool>> {
    read_map(node, problems, |node, problems| rules::boolean().read(node, problems))
}

fn read_frequencies(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, Option<Frequency>>> {
    require_object(node, problems)?;
    let Value::Object(members) = &node.value else { return None };
    let entries = members.iter().map(|(name, node)| {
        let read = |problems: &mut Problems| frequency_name().read(node, problems);
        (name.to_string(), if node.is_null() { None } else { problems.within(name, read) })
    });
    Some(entries.collect())
}

/// A validated request. `None` stands for an omitted field.
pub struct SettingsChange {
    every: ChannelToggles,
    categories: BTreeMap<String, ChannelToggles>,
    frequency: Option<BTreeMap<String, Option<Frequency>>>,
    quiet_hours: Option<Option<OwnQuietHours>>,
    unset: Vec<SwitchName>,
    /// Only in a `PUT`.
    row_only: Option<BTreeMap<String, RowReplacement>>,
}

/// A validated `PATCH`.
pub struct PreferencesPatch {
    pub settings: SettingsChange,
    /// Applied after `settings`.
    pub screen: ScreenChanges,
}

impl SettingsChange {
    /// Applies the request, and keeps all other settings.
    pub fn merge_into(&self, settings: &mut Settings) {
        self.unset.iter().for_each(|switch| switch.remove_from(settings));
        settings.every.merge(&self.every);
        for (name, toggles) in &self.categories {
            settings.categories.entry(name.clone()).or_default().merge(toggles);
            settings.remove_row_only(name, &Vec::from_iter(toggles.channels.keys().copied()));
            if toggles.disables_any() {
                settings.forget_refused_opt_ins(name);
            }
            if toggles.all.is_some() {
                settings.undo.entry(name.clone()).and_modify(ClassUndo::make_explicit);
            }
            // Expo would still follow a row-only setting of APNs or FCM.
            if let Some(row) = settings.row_only.get_mut(name) {
                row.switches.channels.extend(toggles.channels.get_key_value(&ChannelKind::Expo));
            }
        }
        for (name, choice) in self.frequency.iter().flatten() {
            settings.frequency.remove(name);
            settings.frequency.extend(choice.map(|frequency| (name.clone(), frequency)));
        }
        if let Some(quiet_hours) = &self.quiet_hours {
            settings.quiet_hours.clone_from(quiet_hours);
        }
    }

    /// Applies an import. Settings that exist are the person's own and newer, so it only adds its opt-outs to those.
    pub fn import_into(&self, settings: &mut Settings) {
        if settings.is_empty() {
            return self.merge_into(settings);
        }
        let mut every = self.every.clone();
        every.retain_opt_outs();
        let mut categories = self.categories.clone();
        categories.retain(|_, toggles| toggles.retain_opt_outs());
        Self { every, categories, frequency: None, quiet_hours: None, unset: Vec::new(), row_only: None }
            .merge_into(settings);
    }

    /// Replaces the opt-ins. The opt-outs that the request does not name stay, and so does an omitted `frequency` or
    /// `quiet_hours`.
    pub fn replace(&self, settings: &mut Settings) {
        let previous = settings.clone();
        self.unset.iter().for_each(|switch| switch.remove_from(settings));
        settings.every.retain_opt_outs();
        settings.categories.retain(|_, toggles| toggles.retain_opt_outs());
        settings.row_only.retain(|_, row| row.switches.retain_opt_outs());
        let opt_outs = settings.clone();
        if self.frequency.is_some() {
            settings.frequency.clear();
        }
        self.merge_into(settings);
        if let Some(rows) = &self.row_only {
            for (name, row) in rows {
                row.store(name, self.categories.get(name), &opt_outs, settings);
            }
            return;
        }
        // `categories` in a response also shows the row-only settings. Writing it back must not make them cover a class.
        let shown = previous.merged_categories();
        for (name, row) in previous.row_only {
            if self.categories.get(&name) == shown.get(&name) {
                settings.categories.remove(&name);
                settings
                    .categories
                    .extend(previous.categories.get(&name).map(|toggles| (name.clone(), toggles.clone())));
                settings.row_only.insert(name, row);
            }
        }
    }
}

impl PreferencesRequest {
    pub fn validate_patch(mut self, catalog: &Catalog, problems: &mut Problems) -> PreferencesPatch {
        let mut screen = ScreenChanges::default();
        screen.add_rows(self.row_only.take().unwrap_or_default(), catalog, problems);
        screen.add_classes(self.class_enabled.take().unwrap_or_default(), catalog, problems);
        PreferencesPatch { settings: self.validate(catalog, problems), screen }
    }

    pub fn validate_put(mut self, catalog: &Catalog, problems: &mut Problems) -> SettingsChange {
        let mut row_only = self.row_only.is_some().then(BTreeMap::new);
        for (name, request) in self.row_only.take().into_iter().flatten() {
            let row = RowReplacement::validate(&name, request, catalog, problems);
            row_only.get_or_insert_default().insert(name, row);
        }
        SettingsChange { row_only, ..self.validate(catalog, problems) }
    }

    /// Validates a request that has only plain settings, as in an import.
    pub fn validate(mut self, catalog: &Catalog, problems: &mut Problems) -> SettingsChange {
        if self.row_only.is_some() {
            problems.add("/row_only", "is allowed only in a PUT or PATCH of /v1/preferences/{id}");
        }
        if self.class_enabled.is_some() {
            problems.add("/class_enabled", "is allowed only in a PATCH of /v1/preferences/{id}");
        }
        let quiet_hours =
            if self.quiet_hours.is_null() { Some(None) } else { self.quiet_hours.take(problems).map(Some) };
        for (index, switch) in self.unset.iter().enumerate() {
            if let Some(name) = &switch.category {
                problems.check(&format!("/unset/{index}/category"), catalog.class_of(name));
            }
        }
        SettingsChange { quiet_hours, unset: self.unset, ..self.settings.validate(catalog, problems) }
    }
}

impl DefaultSettings {
    pub fn validate(self, catalog: &Catalog, problems: &mut Problems) -> SettingsChange {
        let categories: BTreeMap<_, _> =
            self.categories.into_iter().flatten().map(|(name, switches)| (name, switches.into_toggles())).collect();
        for (name, toggles) in &categories {
            check_can_turn_off(&child_pointer("/categories", name), name, toggles, catalog, problems);
        }
        for (name, choice) in self.frequency.iter().flatten() {
            if let Some(choice) = choice {
                problems.check(&child_pointer("/frequency", name), check_frequency(catalog, name, *choice));
            }
        }
        SettingsChange {
            every: self.every.unwrap_or_default().into_toggles(),
            categories,
            frequency: self.frequency,
            quiet_hours: None,
            unset: Vec::new(),
            row_only: None,
        }
    }
}

/// Reports an unknown name, or an opt-out from a required class.
pub(super) fn check_can_turn_off(
    pointer: &str,
    name: &str,
    toggles: &ChannelToggles,
    catalog: &Catalog,
    problems: &mut Problems,
) {
    if let Some(class) = problems.check(pointer, catalog.class_of(name))
        && catalog.is_required(class)
        && toggles.disables_any()
    {
        let verb = if class == name { "is" } else { "is in" };
        problems.add(pointer, format!("{verb} a required class and cannot be turned off; omit it or set it to true"));
    }
}

impl From<&Settings> for DefaultSettings {
    fn from(settings: &Settings) -> Self {
        Self {
            every: Some((&settings.every).into()),
            categories: Some(
                settings.categories.iter().map(|(name, toggles)| (name.clone(), toggles.into())).collect(),
            ),
            frequency: Some(settings.frequency.iter().map(|(name, choice)| (name.clone(), Some(*choice))).collect()),
        }
    }
}

pub(super) fn check_frequency(catalog: &Catalog, name: &str, choice: Frequency) -> Result<(), String> {
    if catalog.is_required(catalog.class_of(name)?) {
        return Err("cannot be chosen for a required class".into());
    }
    match catalog.categories.live.get(name) {
        Some(category) if !category.frequencies.contains(&choice) => {
            Err("is not among the category's `frequencies`".into())
        }
        _ => Ok(()),
    }
}

impl QuietHours {
    fn validate(self, problems: &mut Problems) -> Option<OwnQuietHours> {
        let hours = OwnQuietHours { start: self.start?, end: self.end?, time_zone: self.time_zone };
        problems.check("/end", (hours.start != hours.end).then_some(hours).ok_or("must differ from `start`"))
    }
}

impl From<&OwnQuietHours> for QuietHours {
    fn from(hours: &OwnQuietHours) -> Self {
        Self { start: Some(hours.start.clone()), end: Some(hours.end.clone()), time_zone: hours.time_zone.clone() }
    }
}

impl From<&ChannelToggles> for Switches {
    fn from(toggles: &ChannelToggles) -> Self {
        Self::new(toggles.all, &toggles.channels)
    }
}

impl Switches {
    #[must_use]
    pub fn new(all: Option<bool>, channels: &BTreeMap<ChannelKind, bool>) -> Self {
        let mut switches = Self { all, ..Self::default() };
        for (channel, is_enabled) in channels {
            *switches.channel_mut(*channel) = Some(*is_enabled);
        }
        switches
    }

    pub(crate) fn into_toggles(mut self) -> ChannelToggles {
        let mut toggles = ChannelToggles { all: self.all, ..ChannelToggles::default() };
        // `push` comes first, so that a setting for one device kind overrides it.
        if let Some(is_enabled) = self.push {
            toggles.set(ChannelKind::PUSH, is_enabled);
        }
        for &channel in ChannelKind::ALL {
            toggles.channels.extend(self.channel_mut(channel).map(|is_enabled| (channel, is_enabled)));
        }
        toggles
    }

    const fn channel_mut(&mut self, channel: ChannelKind) -> &mut Option<bool> {
        match channel {
            ChannelKind::Email => &mut self.email,
            ChannelKind::Apns => &mut self.apns,
            ChannelKind::Fcm => &mut self.fcm,
            ChannelKind::WebPush => &mut self.web_push,
            ChannelKind::Expo => &mut self.expo,
            ChannelKind::Sms => &mut self.sms,
            ChannelKind::Webhook => &mut self.webhook,
            ChannelKind::Chat => &mut self.chat,
            ChannelKind::Inbox => &mut self.inbox,
            ChannelKind::WhatsApp => &mut self.whatsapp,
        }
    }
}

impl NewPreferencesLink {
    pub fn validate(self, now: UnixMs, problems: &mut Problems) -> Option<Self> {
        if self.until.is_some_and(|until| until <= now || until > now.plus(MAX_LINK_TTL)) {
            problems.add("/until", "must be between now and 180 days from now");
        }
        Some(self)
    }
}
