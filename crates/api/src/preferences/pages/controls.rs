//! The texts and forms of the recipient pages that depend on the recipient's settings.

use std::collections::BTreeMap;

use belfry_core::crypto::links::LinkPayload;
use belfry_directory::preferences::pages::{BlockScope, CategoryChoice, Extent, PreferenceChoices, SubscriptionStatus};
use belfry_directory::preferences::snapshot::Snapshot;
use belfry_domain::ChannelKind;
use belfry_domain::channel::ChannelGroup;
use belfry_domain::quiet_hours::OwnQuietHours;
use belfry_domain::zone::Zone;

use super::html::{escape_html, paragraph, status_note};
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
    /// Returns a translated text with its placeholders filled in.
    pub fn text(&self, key: &str) -> String {
        let category = self.link.category.as_deref().map(|name| self.title(name)).unwrap_or_default();
        let mask = self.snapshot.address(ChannelKind::Email).map_or("", |address| &address.mask);
        self.translations
            .text(key)
            .replace("{category}", &category)
            .replace("{address}", mask)
            .replace("{sender}", self.sender)
    }

    fn title(&self, name: &str) -> String {
        localized_title(self.snapshot.catalog.titles(name), name, self.link.locale.as_deref(), self.translations)
    }

    /// Explains what is blocked and whom to contact.
    pub fn blocked_note(&self, scope: BlockScope) -> String {
        status_note(&self.text(match scope {
            BlockScope::Category => "blocked_category",
            BlockScope::Optional => "blocked_optional",
            BlockScope::Everything => "blocked",
        }))
    }

    /// Explains an SMS STOP, which the page cannot undo.
    pub fn stop_note(&self) -> String {
        let note = |mask| status_note(&self.translations.text("stopped").replace("{address}", mask));
        self.snapshot.stopped_number().map(note).unwrap_or_default()
    }

    pub fn workspace_note(&self) -> String {
        if self.link.is_workspace { paragraph(&self.text("workspace_only")) } else { String::new() }
    }

    /// Renders a button whose label is the text named like its action.
    fn button(&self, action: &str, is_primary: bool) -> String {
        let class = if is_primary { "" } else { " class=\"second\"" };
        format!("<button{class} name=\"action\" value=\"{action}\">{}</button>", escape_html(&self.text(action)))
    }

    /// Renders the status of the link's category. With `ask_to_confirm`, asks a subscribed recipient to unsubscribe.
    pub fn render_status(&self, ask_to_confirm: bool) -> String {
        let (message, button) = match self.snapshot.link_status(self.link) {
            SubscriptionStatus::On if ask_to_confirm => {
                (paragraph(&self.text("question")), self.button("unsubscribe", true))
            }
            SubscriptionStatus::On => (status_note(&self.text("on")), self.button("unsubscribe", false)),
            SubscriptionStatus::Off => (status_note(&self.text("off")), self.button("resubscribe", false)),
            SubscriptionStatus::Required => return status_note(&self.text("always")),
            SubscriptionStatus::Blocked(scope) => return self.blocked_note(scope),
        };
        let note = if self.is_unsubscribed(Extent::Everything) { String::new() } else { self.workspace_note() };
        format!("{message}{note}<form method=\"post\" action=\"{}\">{button}</form>", self.link_href)
            + &self.render_wide_unsubscribes()
    }

    fn is_unsubscribed(&self, extent: Extent) -> bool {
        self.snapshot.find_unsubscribe(self.link, extent).is_some_and(|entry| entry.except.is_empty())
    }

    /// Offers to unsubscribe from the workspace and from everything, or to undo that.
    pub fn render_wide_unsubscribes(&self) -> String {
        if self.snapshot.address(ChannelKind::Email).is_none() {
            return String::new();
        }
        let mut html = String::new();
        for (extent, suffix) in [(Extent::Workspace, "workspace"), (Extent::Everything, "all")] {
            if extent == Extent::Workspace && (!self.link.is_workspace || self.is_unsubscribed(Extent::Everything)) {
                continue;
            }
            html += &match self.is_unsubscribed(extent) {
                true => status_note(&self.text(&format!("off_{suffix}"))),
                false => self.button(&format!("unsubscribe_{suffix}"), false),
            };
            if !self.is_expired && self.snapshot.find_unsubscribe(self.link, extent).is_some() {
                html += &self.button(&format!("resubscribe_{suffix}"), false);
            }
        }
        format!("<form class=\"more\" method=\"post\" action=\"{}\">{html}</form>", self.link_href)
    }

    /// Renders a list of values and their labels. Its own label is the text named like the field.
    fn render_select(&self, name: &str, options: impl Iterator<Item = (String, String)>, current: &str) -> String {
        let render_option = |(value, label): (String, String)| {
            let selected = if value == current { " selected" } else { "" };
            format!("<option value=\"{}\"{selected}>{}</option>", escape_html(&value), escape_html(&label))
        };
        let options: String = options.map(render_option).collect();
        format!("<label>{}<select name=\"{name}\">{options}</select></label>", escape_html(&self.text(name)))
    }

    fn render_quiet_hours(&self, hours: Option<&OwnQuietHours>) -> String {
        if self.link.recipient.is_none() {
            return String::new();
        }
        let input = |name: &str, value: Option<&String>| {
            let value = escape_html(value.map_or("", String::as_str));
            format!(
                "<label>{}<input type=\"time\" name=\"{name}\" value=\"{value}\"></label>",
                escape_html(&self.text(name))
            )
        };
        let zone = hours.and_then(|hours| hours.time_zone.clone());
        let mut names = Zone::names();
        let unlisted_zone = zone.clone().filter(|zone| !names.contains(zone));
        names.extend(unlisted_zone);
        let default_zone = (String::new(), self.snapshot.time_zone.clone().unwrap_or_else(|| "UTC".into()));
        let zones = std::iter::once(default_zone).chain(names.into_iter().map(|name| (name.clone(), name)));
        let fields = input("quiet_start", hours.map(|hours| &hours.start))
            + &input("quiet_end", hours.map(|hours| &hours.end))
            + &self.render_select("time_zone", zones, zone.as_deref().unwrap_or_default());
        let mut hint = self.text("quiet_hint");
        if let (None, Some(general)) = (hours, &self.snapshot.preferences.general.quiet_hours) {
            hint += &format!(" {} {}–{}.", self.text("quiet_general"), general.start, general.end);
        }
        format!(
            "<fieldset><legend>{}</legend><p>{}</p><div class=\"switches\">{fields}</div></fieldset>",
            escape_html(&self.text("quiet_hours")),
            dimmed_span(&hint)
        )
    }

    pub fn render_form(&self, choices: &PreferenceChoices) -> String {
        let mut title_counts: BTreeMap<String, usize> = BTreeMap::new();
        for choice in &choices.categories {
            *title_counts.entry(self.title(&choice.category)).or_default() += 1;
        }
        let render_category = |choice: &CategoryChoice| {
            let title = self.title(&choice.category);
            // Add the class name if two rows would otherwise have the same title.
            let label = if title_counts.get(&title).is_some_and(|count| *count > 1) {
                format!("{title} ({})", choice.category)
            } else {
                title
            };
            self.render_row(&label, choice)
        };
        let rows: String = choices.categories.iter().map(render_category).collect();
        let is_unblocked = |status: &SubscriptionStatus| !matches!(status, SubscriptionStatus::Blocked(_));
        if !choices.categories.iter().any(|choice| !choice.required && choice.by_channel.values().any(is_unblocked)) {
            return rows;
        }
        let path = self.preferences_href;
        let save_label = escape_html(self.translations.text("save"));
        let quiet_hours = self.render_quiet_hours(choices.quiet_hours.as_ref());
        format!("<form method=\"post\" action=\"{path}\">{rows}{quiet_hours}<button>{save_label}</button></form>")
    }

    fn render_row(&self, title: &str, choice: &CategoryChoice) -> String {
        let legend = escape_html(title);
        let mut checkboxes_html = String::new();
        if choice.required && choice.by_channel.values().any(|status| !matches!(status, SubscriptionStatus::Blocked(_)))
        {
            checkboxes_html += &dimmed_span(self.translations.text("always"));
        }
        for (channel, status) in &choice.by_channel {
            checkboxes_html += &match status {
                SubscriptionStatus::Blocked(_) => self.render_blocked_option(*channel, choice.required),
                SubscriptionStatus::On | SubscriptionStatus::Off | SubscriptionStatus::Required if choice.required => {
                    String::new()
                }
                SubscriptionStatus::On | SubscriptionStatus::Off | SubscriptionStatus::Required => {
                    self.render_checkbox(&choice.category, *channel, *status == SubscriptionStatus::On)
                }
            };
        }
        if choice.frequencies.len() > 1 {
            let value = |frequency| format!("{}/{frequency}", choice.category);
            let options = choice.frequencies.iter().map(|frequency| (value(*frequency), self.text(frequency.name())));
            checkboxes_html += &self.render_select("frequency", options, &value(choice.frequency));
        }
        format!("<fieldset><legend>{legend}</legend><div class=\"switches\">{checkboxes_html}</div></fieldset>")
    }

    fn render_blocked_option(&self, channel: ChannelGroup, required: bool) -> String {
        let label = format!("{} ({})", self.translations.channel_name(channel), self.translations.text("held"));
        if required {
            return dimmed_span(&label);
        }
        format!("<label class=\"quiet\"><input type=\"checkbox\" disabled>{}</label>", escape_html(&label))
    }

    fn render_checkbox(&self, category: &str, channel: ChannelGroup, is_on: bool) -> String {
        let (value, channel_label) = (
            escape_html(&format!("{category}/{}", channel.name())),
            escape_html(self.translations.channel_name(channel)),
        );
        let checked_attribute = if is_on { " checked" } else { "" };
        format!(
            "<input type=\"hidden\" name=\"shown\" value=\"{value}\">\
             <label><input type=\"checkbox\" name=\"on\" value=\"{value}\"{checked_attribute}>{channel_label}</label>"
        )
    }
}

fn dimmed_span(text: &str) -> String {
    format!("<span class=\"quiet\">{}</span>", escape_html(text))
}
