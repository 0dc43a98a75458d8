//! Reads the columns in which a contact list says who wants messages. Every import and audience uses this reader.
//!
//! No list of words covers every export. A [`ConsentSurvey`] therefore counts each value of such a column, so that the
//! user sees what was understood, and the `consent` option says what the other values mean.

mod answers;
mod exports;
mod names;
mod survey;
#[cfg(test)]
mod tests;
mod vocabulary;

use belfry_core::text::column_name::comparison_key;
use belfry_domain::ChannelKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::written::words::parse_flag;
use serde::{Deserialize, Serialize};

pub(crate) use self::answers::Answer;
use self::answers::{ANY, ValueName};
use self::names::{ColumnKind, Format};
pub use self::survey::{ColumnFacts, ConsentSurvey, ConsentValue, Effect};
use self::vocabulary::{
    ACTIVE_STATUSES, AGREEMENTS, BUSINESS_STATUSES, DOUBTFUL_STATUSES, NEUTRAL_STATUSES, NOT_GONE, OPT_INS, OPT_OUTS,
    TICKS, WITHDRAWALS,
};
use crate::columns::Header;
use crate::item::Row;
use crate::options::Options;
use crate::values::{time, to_half_width, unwrap_cell, words};

/// Longer text is not one of the known words.
const MAX_WORD_BYTES: usize = 64;
/// Further words that mean the same in any column whose name suggests consent, as comparison keys.
const CONSENT_WORDS: &[(Consent, &[&str])] = &[
    (Consent::Subscribed, &["angemeldet"]),
    (Consent::Unsubscribed, &["blocklisted", "blacklisted"]),
    (Consent::Unsubscribed, &["neversubscribed", "notsubscribed", "nonsubscribed"]),
    (Consent::Bounced, &["bounced", "hardbounced", "cleaned"]),
    (Consent::Complained, &["complained"]),
];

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
    /// An empty cell in an opt-in column. It is listed, and so stored, as [`Self::Unknown`].
    #[serde(skip)]
    Unanswered,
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
            Self::Unknown | Self::Unanswered => "unknown",
        }
    }

    #[must_use]
    pub const fn is_opt_out(self) -> bool {
        matches!(self, Self::Unsubscribed | Self::Bounced | Self::Complained)
    }

    #[must_use]
    pub const fn is_undecided(self) -> bool {
        matches!(self, Self::Unknown | Self::Unanswered)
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

    /// As [`Self::UNRECOGNIZED`], for [`Consent::Unanswered`].
    pub const UNANSWERED: &'static str = "is empty and may mean no";

    /// Ends a warning that leaves a question. The CLI names its flag instead.
    pub const ANSWER_HINT: &'static str = "the consent option says what it means";

    /// Finds the columns that may hold consent, which is nearly all that hold no field and are not ignored.
    #[must_use]
    pub fn find_all(header: &Header, options: &Options) -> Vec<Self> {
        let columns = header.columns.iter().enumerate();
        columns
            .filter(|(_, column)| column.field.is_none() && !column.is_dropped(options))
            .filter(|(_, column)| !exports::is_other_column(header, &comparison_key(&column.name), options))
            .filter_map(|(index, column)| Self::new(index, &column.name, options))
            .collect()
    }

    fn new(index: usize, name: &str, options: &Options) -> Option<Self> {
        let key = comparison_key(name);
        let mut answers = Vec::from_iter(options.answers.iter().filter(|answer| answer.column_key == key).cloned());
        let mut kind =
            ColumnKind::from_name(name).or_else(|| (!answers.is_empty()).then(|| ColumnKind::status(name)))?;
        kind.needs_evidence &= answers.is_empty();
        kind.is_certain |= answers.iter().any(Answer::only_marks_column);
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

    /// Whether neither the column's name nor an answer says that it may be about consent.
    #[must_use]
    pub const fn needs_evidence(&self) -> bool {
        self.kind.needs_evidence
    }

    /// Whether the column may ask for agreement, so that a "no" need not be an objection.
    #[must_use]
    pub const fn is_opt_in(&self) -> bool {
        matches!(self.kind.format, Format::OptIn | Format::UnclearWish | Format::UnclearFlag)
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

    #[must_use]
    pub fn opts_out(&self, row: &Row) -> bool {
        self.read(row.cell(self.index)).is_opt_out()
    }

    fn answer_for(&self, cell: &str) -> Option<&Answer> {
        if self.answers.is_empty() {
            return None;
        }
        let find = |key: &str| self.answers.iter().find(|answer| answer.value_key == key);
        let key = ValueName::of(cell).key;
        let own_answer = find(&key).filter(|_| key != ANY);
        // A wildcard never opts out an empty cell, or one whose column may be about something else.
        let covers_cell = |wildcard: &&Answer| match self.read_known(cell) {
            // `*:*` would give yes and no the same meaning, in a column that its author may not have seen.
            _ if self.kind.format == Format::UnclearWish && self.is_unclear_flag(cell) => wildcard.names_column(),
            Consent::Unknown if !self.kind.needs_evidence => true,
            known => known.is_undecided() && wildcard.consent == Consent::Subscribed,
        };
        own_answer.or_else(|| find(ANY).filter(covers_cell))
    }

    fn read_known(&self, cell: &str) -> Consent {
        let cell = &*to_half_width(unwrap_cell(cell));
        let format = self.kind.format;
        if format == Format::Exclusion && is_unmarked(cell) {
            // An answer makes it an opt-out column, even if it marks no row.
            return if self.kind.needs_evidence { Consent::Neutral } else { Consent::Subscribed };
        }
        if is_blank(cell) {
            return match format {
                Format::OptOut => Consent::Subscribed,
                _ if self.is_opt_in() => Consent::Unanswered,
                _ => Consent::Neutral,
            };
        }
        // In other columns, a comma is more likely part of a sentence.
        let separators: &[char] = if format == Format::Tags { &[';', '|', ',', ':'] } else { &[';', '|'] };
        if cell.contains(separators) && cell.split(separators).any(|tag| OPT_OUTS.contains(&comparison_key(tag))) {
            return Consent::Unsubscribed;
        }
        if cell.starts_with("http") && cell.contains("://") {
            // A column named `unsubscribe` may hold each person's link.
            return Consent::Neutral;
        }
        if cell.len() > MAX_WORD_BYTES {
            return if self.kind.needs_evidence { Consent::Neutral } else { Consent::Unknown };
        }
        let key = comparison_key(cell);
        if OPT_OUTS.contains(&key) || OPT_INS.contains(&key) {
            return subscribed_if(OPT_INS.contains(&key));
        }
        if format == Format::Exclusion {
            return Consent::Unknown;
        }
        if self.kind.needs_evidence && !self.is_unclear_flag(cell) {
            return if DOUBTFUL_STATUSES.contains(&key) { Consent::Unknown } else { Consent::Neutral };
        }
        if let Some((consent, _)) = CONSENT_WORDS.iter().find(|(_, words)| words.contains(&key.as_str())) {
            return *consent;
        }
        let is_neutral =
            [ACTIVE_STATUSES, NEUTRAL_STATUSES, BUSINESS_STATUSES].iter().any(|words| words.contains(&key));
        match format {
            Format::OptIn | Format::Status | Format::UnclearWish | Format::UnclearFlag | Format::Tags if is_neutral => {
                Consent::Neutral
            }
            Format::Status | Format::UnclearWish | Format::UnclearFlag | Format::Exclusion | Format::Tags => {
                Consent::Unknown
            }
            Format::BounceReason if key.is_empty() || key == "none" => Consent::Neutral,
            Format::BounceReason => Consent::Bounced,
            Format::OptIn => read_agreement(cell).map_or(Consent::Unknown, subscribed_if),
            Format::OptOut => read_flag_or_time(cell).map_or(Consent::Unknown, |is_out| subscribed_if(!is_out)),
            Format::EventFlag(event) => {
                read_flag(cell).map_or(Consent::Unknown, |is_set| if is_set { event } else { Consent::Neutral })
            }
            Format::EventTime(event) => time::read(cell).map_or(Consent::Unknown, |_| event),
        }
    }

    /// Whether this cell shows that its column is about consent.
    fn is_evidence(&self, cell: &str) -> bool {
        match self.read_known(cell) {
            Consent::Unknown => self.kind.format == Format::UnclearWish && self.is_unclear_flag(cell),
            Consent::Unanswered => false,
            Consent::Neutral => {
                !self.kind.needs_evidence && ACTIVE_STATUSES.contains(&comparison_key(&to_half_width(cell)))
            }
            _ => true,
        }
    }

    /// Whether the cell is a yes or no about messages, whose meaning the column's name leaves open.
    fn is_unclear_flag(&self, cell: &str) -> bool {
        let cell = &*to_half_width(unwrap_cell(cell));
        match self.kind.format {
            Format::UnclearFlag => read_flag(cell).is_some(),
            Format::UnclearWish => read_agreement(cell).is_some(),
            _ => false,
        }
    }

    /// Whether the cell is an `x` that is taken for agreement. Beside ticks, it probably means the opposite.
    fn is_cross(&self, cell: &str) -> bool {
        self.is_opt_in() && cell.eq_ignore_ascii_case("x") && self.answer_for(cell).is_none()
    }

    /// Whether the rest of the file decides what becomes of a row with this cell, which reads as `consent`.
    #[must_use]
    pub fn depends_on_other_rows(&self, cell: &str, consent: Consent) -> bool {
        consent.is_undecided() || self.is_cross(cell)
    }
}

fn is_blank(cell: &str) -> bool {
    cell.is_empty() || words::is_missing(cell)
}

/// Whether a cell of a [`Format::Exclusion`] says no. A database writes a missing date as zeros, and people as a dash.
fn is_unmarked(cell: &str) -> bool {
    let key = comparison_key(&format!("{cell:.MAX_WORD_BYTES$}"));
    is_blank(cell)
        || cell.chars().all(|character| "0-–—/.: ".contains(character))
        || read_flag(cell) == Some(false)
        || [NOT_GONE, ACTIVE_STATUSES].iter().any(|words| words.contains(&key))
}

/// Reads a yes or no, or the mark in a checkbox.
fn read_flag(cell: &str) -> Option<bool> {
    parse_flag(cell).or_else(|| match comparison_key(cell).as_str() {
        "x" | "checked" | "yesplease" | "sí" | "si" | "sì" | "sim" => Some(true),
        "unchecked" | "nothanks" | "nothankyou" | "não" => Some(false),
        _ => cell.starts_with(TICKS).then_some(true),
    })
}

/// A time says when the column became true.
fn read_flag_or_time(cell: &str) -> Option<bool> {
    read_flag(cell).or_else(|| time::read(cell).map(|_| true))
}

fn read_agreement(cell: &str) -> Option<bool> {
    let key = comparison_key(cell);
    read_flag_or_time(cell)
        .or_else(|| AGREEMENTS.contains(&key).then_some(true))
        .or_else(|| WITHDRAWALS.contains(&key).then_some(false))
}

const fn subscribed_if(is_subscribed: bool) -> Consent {
    if is_subscribed { Consent::Subscribed } else { Consent::Unsubscribed }
}
