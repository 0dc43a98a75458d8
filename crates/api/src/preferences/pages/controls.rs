//! What the templates of the recipient pages are told about the recipient's settings.

use std::collections::BTreeMap;

use belfry_core::crypto::links::LinkPayload;
use belfry_directory::preferences::pages::{BlockScope, CategoryChoice, Extent, PreferenceChoices, SubscriptionStatus};
use belfry_directory::preferences::snapshot::Snapshot;
use belfry_domain::ChannelKind;
use belfry_domain::quiet_hours::OwnQuietHours;
use belfry_domain::zone::Zone;
use minijinja::{HtmlEscape, Value, context};

use super::layout::PageContent;
use super::translations::{Translations, localized_title};

pub struct Controls<'a> {
    pub link: &'a LinkPayload,
    pub snapshot: Snapshot<'a>,
    pub translations: Translations,
    /// An expired link cannot undo a wide unsubscribe.
    pub is_expired: bool,
    /// The name of the link's brand.
    pub sender: &'a str,
    pub link_href: &'a str,
    pub preferences_href: &'a str,
}

impl Controls<'_> {
    /// Shows the status of the link's category. With `ask_to_confirm`, asks a subscribed recipient to unsubscribe.
    pub fn status_page(&self, ask_to_confirm: bool) -> PageContent {
        let (status, action) = match self.snapshot.link_status(self.link) {
            SubscriptionStatus::On if ask_to_confirm => ("question", Some("unsubscribe")),
            SubscriptionStatus::On => ("on", Some("unsubscribe")),
            SubscriptionStatus::Off => ("off", Some("resubscribe")),
            SubscriptionStatus::Required => ("always", None),
            SubscriptionStatus::Blocked(scope) => (blocked_text_key(scope), None),
        };
        let context = context! {
            status,
            action,
            is_expired => self.is_expired,
            is_workspace_only => self.link.is_workspace && !self.is_unsubscribed(Extent::Everything),
            ..self.shared_context()
        };
        PageContent { title: self.translations.text("unsubscribe"), template: "unsubscribe.html", context }
    }

    /// Shows every choice. `outcome` is the key of the text that reports on a submitted form.
    pub fn preferences_page(&self, choices: &PreferenceChoices, topics: Value, outcome: Option<&str>) -> PageContent {
        let stop_note =
            self.snapshot.stopped_number().map(|mask| self.translations.text("stopped").replace("{address}", mask));
        let context = context! {
            outcome,
            topics,
            stop_note,
            has_address => self.link.address.is_some(),
            is_workspace_only => self.link.is_workspace,
            blocked => choices.block_scope.map(blocked_text_key),
            is_editable => choices.categories.iter().any(|choice| !choice.required && has_open_channel(choice)),
            classes => self.classes(choices),
            quiet_hours => choices.offers_timing.then(|| self.quiet_hours(choices.quiet_hours.as_ref())),
            ..self.shared_context()
        };
        PageContent { title: self.translations.text("choose"), template: "preferences.html", context }
    }

    fn shared_context(&self) -> Value {
        context! {
            text => self.texts(),
            extents => self.extents(),
            link_href => self.link_href,
            preferences_href => self.preferences_href,
        }
    }

    /// Returns the translated texts with their placeholders filled in.
    fn texts(&self) -> BTreeMap<&'static str, Value> {
        let category = self.link.category.as_deref().map(|name| self.title(name)).unwrap_or_default();
        let mask = self.snapshot.address(ChannelKind::Email).map_or("", |address| &address.mask);
        let values = [("{category}", category.as_str()), ("{sender}", self.sender)];
        // The element keeps the address on one line. Browsers would break it after its ellipsis.
        let address_html = format!("<bdi>{}</bdi>", HtmlEscape(mask));
        let fill = |text: &str| {
            let escape = |part| HtmlEscape(&fill_placeholders(part, &values)).to_string();
            Value::from_safe_string(Vec::from_iter(text.split("{address}").map(escape)).join(&address_html))
        };
        self.translations.texts.iter().map(|(key, text)| (key.as_str(), fill(text))).collect()
    }

    fn title(&self, name: &str) -> String {
        localized_title(self.snapshot.catalog.titles(name), name, self.link.locale.as_deref(), self.translations)
    }

    fn is_unsubscribed(&self, extent: Extent) -> bool {
        self.snapshot.find_unsubscribes(self.link, extent).iter().any(|entry| entry.except.is_empty())
    }

    /// Lists the offered ways to unsubscribe from more than one category.
    fn extents(&self) -> Vec<Value> {
        if self.snapshot.address(ChannelKind::Email).is_none() {
            return Vec::new();
        }
        let describe = |extent: Extent, name: &str| {
            let can_undo = !self.is_expired && !self.snapshot.find_unsubscribes(self.link, extent).is_empty();
            context! { name, can_undo, is_unsubscribed => self.is_unsubscribed(extent) }
        };
        let offers_workspace = self.link.is_workspace && !self.is_unsubscribed(Extent::Everything);
        let workspace = offers_workspace.then(|| describe(Extent::Workspace, "workspace"));
        workspace.into_iter().chain([describe(Extent::Everything, "all")]).collect()
    }

    fn quiet_hours(&self, hours: Option<&OwnQuietHours>) -> Value {
        let zone = hours.and_then(|hours| hours.time_zone.clone());
        let mut zones = Zone::names();
        let unlisted_zone = zone.clone().filter(|zone| !zones.contains(zone));
        zones.extend(unlisted_zone);
        let general = self.snapshot.preferences.general.quiet_hours.as_ref().filter(|_| hours.is_none());
        context! {
            zone,
            zones,
            default_zone => self.snapshot.time_zone.as_deref().unwrap_or("UTC"),
            start => hours.map_or("", |hours| &hours.start),
            end => hours.map_or("", |hours| &hours.end),
            general => general.map(|hours| context! { start => &hours.start, end => &hours.end }),
        }
    }

    fn classes(&self, choices: &PreferenceChoices) -> Value {
        let mut title_counts: BTreeMap<String, usize> = BTreeMap::new();
        for choice in &choices.categories {
            *title_counts.entry(self.title(&choice.category)).or_default() += 1;
        }
        let describe = |choice: &CategoryChoice| {
            let title = self.title(&choice.category);
            let channels = choice.by_channel.iter().map(|(channel, status)| {
                let is_on = *status == SubscriptionStatus::On;
                context! { name => channel.name(), is_on, is_blocked => is_blocked(status) }
            });
            context! {
                name => &choice.category,
                is_title_shared => title_counts.get(&title).is_some_and(|count| *count > 1),
                title,
                is_required => choice.required,
                has_open_channel => has_open_channel(choice),
                channels => Value::from_iter(channels),
                frequency => choice.frequency.name(),
                frequencies => Value::from_iter(choice.frequencies.iter().map(|frequency| frequency.name())),
            }
        };
        let describe_class = |rows: &[CategoryChoice]| {
            let class = &rows[0].class;
            let has_switch_on =
                rows.iter().flat_map(|row| row.by_channel.values()).any(|status| *status == SubscriptionStatus::On);
            let can_change = |is_enabled: &&bool| rows.iter().any(has_open_channel) && (has_switch_on || !**is_enabled);
            context! {
                name => class,
                title => self.title(class),
                has_categories => rows[0].category != *class,
                is_enabled => choices.enabled_classes.get(class).filter(can_change),
                rows => Value::from_iter(rows.iter().map(describe)),
            }
        };
        choices.categories.chunk_by(|left, right| left.class == right.class).map(describe_class).collect()
    }
}

/// Replaces placeholders in one pass, so that one inside a value stays as it is.
fn fill_placeholders(text: &str, values: &[(&str, &str)]) -> String {
    let fill = |part| values.iter().find_map(|(name, value)| Some([str::strip_suffix(part, name)?, value]));
    text.split_inclusive('}').flat_map(|part| fill(part).unwrap_or([part, ""])).collect()
}

/// Names the text that explains what is blocked and whom to contact.
const fn blocked_text_key(scope: BlockScope) -> &'static str {
    match scope {
        BlockScope::Category => "blocked_category",
        BlockScope::Optional => "blocked_optional",
        BlockScope::Everything => "blocked",
    }
}

const fn is_blocked(status: &SubscriptionStatus) -> bool {
    matches!(status, SubscriptionStatus::Blocked(_))
}

fn has_open_channel(choice: &CategoryChoice) -> bool {
    !choice.by_channel.values().all(is_blocked)
}
