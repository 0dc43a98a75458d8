//! Decides which setting applies to a message. The first of these that says something decides: a required class; the
//! recipient's setting in the workspace; their general setting; the workspace's default; the category's; the class's.
//! Within a level, a row-only setting comes first, then the category's setting, its class's, and the one for all categories.

use crate::channel::ChannelKind;
use crate::frequency::Frequency;
use crate::outcome::{Reason, ReasonCode};
use crate::preferences::{ChannelToggles, Preferences, Settings};
use crate::quiet_hours::OwnQuietHours;

/// What preferences and unsubscribes distinguish messages by, apart from the channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageKind<'a> {
    pub class: &'a str,
    /// The class's name, if the message has no category.
    pub category: &'a str,
    pub brand: Option<&'a str>,
}

/// The defaults that a tenant has stored for a kind of message.
#[derive(Clone, Copy, Debug, Default)]
pub struct TenantDefaults<'a> {
    /// Set if the message's brand is a workspace.
    pub workspace: Option<&'a Settings>,
    pub category: Option<&'a ChannelToggles>,
    /// The frequencies that the category offers, its default first. If empty, any applies.
    pub frequencies: &'a [Frequency],
}

/// The sources of a decision, strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    Required,
    Workspace,
    General,
    WorkspaceDefault,
    CategoryDefault,
    ClassDefault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision<'a> {
    pub is_on: bool,
    pub level: Level,
    /// The category or class whose setting decided. `None` for the setting for all categories.
    pub name: Option<&'a str>,
}

/// Every setting that can apply to one recipient's messages of one kind.
#[derive(Clone, Copy)]
pub struct Precedence<'a> {
    pub kind: MessageKind<'a>,
    pub is_required: bool,
    pub preferences: &'a Preferences,
    pub tenant_defaults: TenantDefaults<'a>,
    pub class_defaults: &'a ChannelToggles,
}

impl<'a> Precedence<'a> {
    /// Decides whether the recipient wants the messages on `channel`.
    #[must_use]
    pub fn decide(self, channel: ChannelKind) -> Decision<'a> {
        let MessageKind { class, category, .. } = self.kind;
        if self.is_required {
            return Decision { is_on: true, level: Level::Required, name: Some(class) };
        }
        for (level, settings) in self.levels() {
            let by_name = |name| Some(Decision { is_on: settings.switch(name, channel)?, level, name: Some(name) });
            let for_all = || Some(Decision { is_on: settings.every.get(channel)?, level, name: None });
            let row_only = settings.row_only.get(category).and_then(|row| row.switches.get(channel));
            let row_only = row_only.map(|is_on| Decision { is_on, level, name: Some(category) });
            let inherited = || {
                let opt_out = Decision { is_on: false, level, name: Some(class) };
                settings.inherits_opt_out(class, category, channel).then_some(opt_out).or_else(|| by_name(class))
            };
            if let Some(decision) = row_only.or_else(|| by_name(category)).or_else(inherited).or_else(for_all)
                && (self.is_current(level) || !decision.is_on)
            {
                return decision;
            }
        }
        if let Some(is_on) = self.tenant_defaults.category.and_then(|defaults| defaults.get(channel)) {
            return Decision { is_on, level: Level::CategoryDefault, name: Some(category) };
        }
        Decision {
            is_on: self.class_defaults.get(channel).unwrap_or(true),
            level: Level::ClassDefault,
            name: Some(class),
        }
    }

    /// Returns why the messages are not sent on `channel`, if they are turned off.
    #[must_use]
    pub fn block_reason(self, channel: ChannelKind) -> Option<Reason> {
        let Decision { is_on: false, level, name } = self.decide(channel) else { return None };
        let name = name.unwrap_or("all categories");
        let workspace = self.kind.brand.unwrap_or_default();
        let (code, rule) = match level {
            Level::Required => return None,
            Level::Workspace => (ReasonCode::TurnedOff, format!("their setting for {name} in workspace {workspace}")),
            Level::General => (ReasonCode::TurnedOff, format!("their general setting for {name}")),
            Level::WorkspaceDefault => {
                (ReasonCode::NotAskedFor, format!("the default for {name} in workspace {workspace}"))
            }
            Level::CategoryDefault => (ReasonCode::NotAskedFor, format!("the default of category {name}")),
            Level::ClassDefault => (ReasonCode::NotAskedFor, format!("the default of class {name}")),
        };
        // Without a workspace or a category, the code alone identifies the level.
        let is_ambiguous = self.levels().count() > 1 || self.kind.category != self.kind.class;
        Some(Reason { code, detail: is_ambiguous.then_some(rule) })
    }

    /// Returns how often the recipient wants the messages. A choice that is no longer offered is skipped.
    #[must_use]
    pub fn frequency(self) -> Frequency {
        let offered = self.tenant_defaults.frequencies;
        self.choosable_settings()
            .flat_map(|settings| [self.kind.category, self.kind.class].map(|name| settings.frequency.get(name)))
            .flatten()
            .find(|choice| offered.is_empty() || offered.contains(choice))
            .or(offered.first())
            .map_or(Frequency::Instant, |frequency| *frequency)
    }

    #[must_use]
    pub fn quiet_hours(self) -> Option<&'a OwnQuietHours> {
        self.choosable_settings().find_map(|settings| settings.quiet_hours.as_ref())
    }

    fn levels(self) -> impl Iterator<Item = (Level, &'a Settings)> {
        let levels = [
            (Level::Workspace, self.kind.brand.and_then(|id| self.preferences.workspaces.get(id))),
            (Level::General, Some(&self.preferences.general)),
            (Level::WorkspaceDefault, self.tenant_defaults.workspace),
        ];
        levels.into_iter().filter_map(|(level, settings)| Some((level, settings?)))
    }

    /// False for the settings in a brand that is no longer a workspace. Only their opt-outs still count, because the
    /// recipient can no longer see the rest.
    fn is_current(self, level: Level) -> bool {
        level != Level::Workspace || self.tenant_defaults.workspace.is_some()
    }

    fn choosable_settings(self) -> impl Iterator<Item = &'a Settings> {
        self.levels()
            .filter(move |(level, _)| !self.is_required && self.is_current(*level))
            .map(|(_, settings)| settings)
    }
}
