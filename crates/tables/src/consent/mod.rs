//! Reads the columns in which a contact list says who wants messages. Every import and audience uses this reader.
//!
//! No list of words covers every export. A [`ConsentSurvey`] therefore counts each value of such a column, so that the
//! user sees what was understood, and the `consent` option says what the other values mean.

mod answers;
mod names;
mod survey;
#[cfg(test)]
mod tests;

use belfry_core::text::column_name::comparison_key;
use belfry_domain::ChannelKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::written::words::parse_flag;
use serde::{Deserialize, Serialize};

pub(crate) use self::answers::Answer;
use self::answers::{ANY, ValueName};
use self::names::{ColumnKind, Format};
pub use self::survey::{ColumnFacts, ConsentSurvey, ConsentValue, Effect};
use crate::columns::Header;
use crate::options::Options;
use crate::values::{time, to_half_width, unwrap_cell, words};

/// Longer text is not one of the known words.
const MAX_WORD_BYTES: usize = 64;
/// Words that mean the same in any consent column, as comparison keys.
const CONSENT_WORDS: &[(Consent, &[&str])] = &[
    (Consent::Subscribed, &["subscribed", "optedin", "optin", "angemeldet"]),
    (Consent::Unsubscribed, &["unsubscribed", "optedout", "optout", "abgemeldet", "blocklisted", "blacklisted"]),
    (Consent::Unsubscribed, &["neversubscribed", "notsubscribed", "nonsubscribed"]),
    (Consent::Bounced, &["bounced", "hardbounced", "cleaned"]),
    (Consent::Complained, &["complained"]),
];
/// Statuses whose opposite may be an opt-out. In a suppression list, they may describe the suppression instead.
const ACTIVE_WORDS: &[&str] = &["active", "aktiv", "enabled"];
/// Statuses that say nothing against sending, and that columns about orders and plans have too.
const OTHER_NEUTRAL_WORDS: &[&str] =
    &["confirmed", "verified", "valid", "regular", "member", "free", "paid", "premium", "trial", "trialing"];

/// What a cell of a consent column means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consent {
    Subscribed,
    /// There is no sign of an opt-out, as in `active` or an empty cell.
    Neutral,
    Unsubscribed,
    Bounced,
    Complained,
    Unknown,
}

impl Consent {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Subscribed => "subscribed",
            Self::Neutral => "neutral",
            Self::Unsubscribed => "unsubscribed",
            Self::Bounced => "bounced",
            Self::Complained => "complained",
            Self::Unknown => "unknown",
        }
    }

    #[must_use]
    pub const fn is_opt_out(self) -> bool {
        matches!(self, Self::Unsubscribed | Self::Bounced | Self::Complained)
    }

    /// Returns the kind with which an import suppresses the contact's address on `channel`, if it does.
    #[must_use]
    pub fn suppression_kind(self, channel: ChannelKind) -> Option<SuppressionKind> {
        match (self, channel) {
            (Self::Bounced, ChannelKind::Email) => Some(SuppressionKind::HardBounce),
            (Self::Complained, ChannelKind::Email) => Some(SuppressionKind::Complaint),
            _ => self.is_opt_out().then_some(SuppressionKind::Unsubscribe),
        }
    }
}

/// A column such as HubSpot's `Unsubscribed from all email` or Mailchimp's `Status`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsentColumn {
    pub index: usize,
    pub name: String,
    kind: ColumnKind,
    /// The answers that name this column, and then those for every column.
    answers: Vec<Answer>,
}

impl ConsentColumn {
    /// Starts the warning about a value that is [`Consent::Unknown`], after the column's name.
    pub const UNRECOGNIZED: &'static str = "has an unrecognised value";

    /// Finds the columns that look like consent or that an answer names, unless they hold a field or are ignored.
    #[must_use]
    pub fn find_all(header: &Header, options: &Options) -> Vec<Self> {
        let columns = header.columns.iter().enumerate();
        columns
            .filter(|(_, column)| column.field.is_none() && !column.is_dropped(options))
            .filter_map(|(index, column)| Self::new(index, &column.name, options))
            .collect()
    }

    fn new(index: usize, name: &str, options: &Options) -> Option<Self> {
        let key = comparison_key(name);
        let mut answers = Vec::from_iter(options.answers.iter().filter(|answer| answer.column_key == key).cloned());
        let kind = ColumnKind::from_name(name).or_else(|| (!answers.is_empty()).then(|| ColumnKind::status(&key)))?;
        answers.extend(options.answers.iter().filter(|answer| answer.column_key == ANY).cloned());
        Some(Self { index, name: name.to_owned(), kind, answers })
    }

    /// Whether the column is about this channel: `SMS Opt Out` says nothing about email.
    #[must_use]
    pub fn applies_to(&self, channel: ChannelKind) -> bool {
        self.kind.channel.is_none_or(|own| own == channel)
    }

    #[must_use]
    pub const fn applies_to_every_channel(&self) -> bool {
        self.kind.channel.is_none()
    }

    /// Whether an opt-out covers only marketing. `Accepts Marketing` must not stop order confirmations.
    #[must_use]
    pub const fn is_marketing_only(&self) -> bool {
        self.kind.is_marketing_only
    }

    /// Returns what a cell of this column means. An answer takes precedence over the known words.
    #[must_use]
    pub fn read(&self, cell: &str) -> Consent {
        self.answer_for(cell).map_or_else(|| self.read_known(cell), |answer| answer.consent)
    }

    fn answer_for(&self, cell: &str) -> Option<&Answer> {
        if self.answers.is_empty() {
            return None;
        }
        let find = |key: &str| self.answers.iter().find(|answer| answer.value_key == key);
        let key = ValueName::of(cell).key;
        let own_answer = find(&key).filter(|_| key != ANY);
        own_answer.or_else(|| find(ANY).filter(|_| self.read_known(cell) == Consent::Unknown))
    }

    fn read_known(&self, cell: &str) -> Consent {
        let cell = &*to_half_width(unwrap_cell(cell));
        let format = self.kind.format;
        if cell.is_empty() || words::is_missing(cell) {
            return if format == Format::OptOut { Consent::Subscribed } else { Consent::Neutral };
        }
        if cell.starts_with("http") && cell.contains("://") {
            // A column named `unsubscribe` may hold each person's link.
            return Consent::Neutral;
        }
        if cell.len() > MAX_WORD_BYTES {
            return Consent::Unknown;
        }
        let key = comparison_key(cell);
        if let Some((consent, _)) = CONSENT_WORDS.iter().find(|(_, words)| words.contains(&key.as_str())) {
            return *consent;
        }
        let is_neutral = ACTIVE_WORDS.contains(&key.as_str()) || OTHER_NEUTRAL_WORDS.contains(&key.as_str());
        // A time says when the column became true.
        let flag = || parse_flag(cell).or_else(|| time::read(cell).map(|_| true));
        match format {
            Format::Status | Format::OptIn if is_neutral => Consent::Neutral,
            Format::Status => Consent::Unknown,
            Format::BounceReason if key.is_empty() || key == "none" => Consent::Neutral,
            Format::BounceReason => Consent::Bounced,
            Format::OptIn => flag().map_or(Consent::Unknown, subscribed_if),
            Format::OptOut => flag().map_or(Consent::Unknown, |has_opted_out| subscribed_if(!has_opted_out)),
            Format::EventTime(event) => time::read(cell).map_or(Consent::Unknown, |_| event),
        }
    }

    /// Whether this cell shows that its column is about consent.
    fn is_evidence(&self, cell: &str) -> bool {
        match self.read_known(cell) {
            Consent::Unknown => false,
            Consent::Neutral => ACTIVE_WORDS.contains(&comparison_key(&to_half_width(cell)).as_str()),
            _ => true,
        }
    }
}

const fn subscribed_if(is_subscribed: bool) -> Consent {
    if is_subscribed { Consent::Subscribed } else { Consent::Unsubscribed }
}
