//! Counts the values of a file's consent columns, in memory that does not grow with the file.

use std::collections::{HashMap, HashSet};

use belfry_core::text::column_name::comparison_key;
use serde::{Deserialize, Serialize};

use super::answers::{ANY, Answer, EMPTY, ValueName};
use super::names::{Format, STATUS_NAMES};
use super::vocabulary::{ACTIVE_STATUSES, BUSINESS_STATUSES, DELIVERY_FAILURES, TICKS};
use super::{Consent, ConsentColumn, is_blank, read_agreement, read_flag};
use crate::columns::MAX_COLUMNS;
use crate::item::Row;
use crate::options::Options;

const MAX_LISTED_COLUMNS: usize = 24;
/// Limits on the values of one column that are counted one by one.
const MAX_VALUES: usize = 20;
const MAX_UNKNOWN_VALUES: usize = 12;

/// What an import or an audience does with the rows that have a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    Send,
    Import,
    Suppress,
    Skip,
}

impl Effect {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Import => "import",
            Self::Suppress => "suppress",
            Self::Skip => "skip",
        }
    }
}

/// One value of a consent column, and the rows that have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsentValue {
    pub column: String,
    /// The cell's text, or `(empty)`, `(date)` or `(other)`.
    pub value: String,
    /// The `COLUMN:VALUE` by which the `consent` option refers to it.
    pub key: String,
    /// The first line that has it.
    pub line: u64,
    pub rows: u64,
    pub meaning: Consent,
    pub effect: Effect,
    /// Whether the effect is a guess, so that the user should be asked.
    pub undecided: bool,
}

impl ConsentValue {
    #[must_use]
    pub fn is_empty_cell(&self) -> bool {
        self.value == EMPTY
    }
}

/// What a column's name and its cells so far say about it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ColumnFacts {
    /// Whether the name shows that the column is about consent, alone or as `Newsletter` does above a yes.
    pub is_certain: bool,
    /// Whether the name or some value shows it. An unknown value may then well be an opt-out.
    pub is_about_consent: bool,
    /// Whether some value marks the subscribers, as `active` does, or an empty cell under `Unsubscribed`.
    pub has_subscribers: bool,
    /// Whether some cell says no.
    pub has_refusals: bool,
    /// Whether the column says nothing about single rows: it is empty, or a plain `Status` with one value throughout, as
    /// in a provider's list of suppressions.
    pub is_uniform: bool,
    /// Whether only its values made the column count.
    pub is_found_by_values: bool,
    /// Whether it marks people to leave out, as `Deceased` does. It says nothing about the others.
    pub has_exclusions: bool,
}

impl ColumnFacts {
    /// Whether an undecided value is likely enough to be an opt-out that nothing is sent to its rows.
    #[must_use]
    pub const fn may_be_opt_out(self, consent: Consent) -> bool {
        match consent {
            Consent::Unknown => self.is_about_consent || self.has_exclusions,
            // Only in a column of checkboxes is an empty cell the way to say no.
            Consent::Unanswered => self.is_about_consent && self.has_subscribers && !self.has_refusals,
            _ => false,
        }
    }
}

#[derive(Clone)]
struct ValueCount {
    name: ValueName,
    meaning: Consent,
    /// Whether the value is understood without an answer.
    is_known: bool,
    is_cross: bool,
    line: u64,
    rows: u64,
}

#[derive(Default)]
struct ColumnCounts {
    name: String,
    is_plain_status: bool,
    facts: ColumnFacts,
    values: Vec<ValueCount>,
    has_too_many_values: bool,
    has_evidence: bool,
    has_business_status: bool,
    has_ticks: bool,
    has_delivery_failure: bool,
    /// Whether every cell with a value is a yes or no about messages. `None` before the first one.
    has_only_flags: Option<bool>,
    /// The first different values that say nothing, in a column that needs evidence. They are never listed.
    other_values: HashSet<String>,
}

#[derive(Default)]
pub struct ConsentSurvey {
    columns: Vec<ColumnCounts>,
    positions: HashMap<String, usize>,
    /// The subjects of the answers that have decided some cell.
    used_answers: HashSet<String>,
}

impl ConsentSurvey {
    /// Counts the row's cell in `column`, and returns what it means.
    pub fn observe(&mut self, column: &ConsentColumn, row: &Row) -> Consent {
        let cell = row.cell(column.index);
        let meaning = column.read(cell);
        self.used_answers.extend(column.answer_for(cell).map(Answer::subject));
        if let Some(counts) = self.counts_of(column) {
            counts.observe(column, row, meaning);
        }
        meaning
    }

    /// Returns `None` beyond the limit on columns, which only JSON records with ever new members can reach.
    fn counts_of(&mut self, column: &ConsentColumn) -> Option<&mut ColumnCounts> {
        if !self.positions.contains_key(&column.name) && self.columns.len() < MAX_COLUMNS {
            let facts = ColumnFacts { is_found_by_values: column.needs_evidence(), ..ColumnFacts::default() };
            self.positions.insert(column.name.clone(), self.columns.len());
            let name = column.name.clone();
            let is_plain_status = STATUS_NAMES.contains(&comparison_key(&name));
            self.columns.push(ColumnCounts { name, is_plain_status, facts, ..ColumnCounts::default() });
        }
        self.columns.get_mut(*self.positions.get(&column.name)?)
    }

    /// A column that has not been counted is taken to be about consent.
    #[must_use]
    pub fn facts(&self, column: &ConsentColumn) -> ColumnFacts {
        let uncounted = ColumnFacts { is_certain: true, is_about_consent: true, ..ColumnFacts::default() };
        self.positions.get(&column.name).map_or(uncounted, |position| self.columns[*position].facts)
    }

    /// Returns what a cell means in view of the rows so far, or `None` if its column is about something else.
    #[must_use]
    pub fn read(&self, column: &ConsentColumn, cell: &str) -> Option<Consent> {
        let consent = column.read(cell);
        let Some(counts) = self.positions.get(&column.name).map(|position| &self.columns[*position]) else {
            return (consent.is_opt_out() || !column.needs_evidence()).then_some(consent);
        };
        (counts.is_relevant() || consent.is_opt_out()).then(|| counts.resolve(consent, column.is_cross(cell)))
    }

    /// Whether an undecided value may be an opt-out, whatever the remaining rows have. A column of only yes and no may
    /// yet turn out to be one of numbers or countries.
    #[must_use]
    pub fn is_certain_to_be_skipped(&self, column: &ConsentColumn, consent: Consent) -> bool {
        let is_settled = column.kind.is_certain || column.kind.format != Format::UnclearFlag;
        consent == Consent::Unknown && is_settled && !column.needs_evidence() && self.facts(column).is_about_consent
    }

    /// Whether any value so far is undecided and may be an opt-out.
    #[must_use]
    pub fn has_possible_opt_outs(&self) -> bool {
        self.columns.iter().any(|column| {
            column.values.iter().any(|value| column.facts.may_be_opt_out(column.resolve(value.meaning, value.is_cross)))
        })
    }

    /// Whether the file's [`Consent::Neutral`] rows are subscribers. They are if a column sets them apart from other
    /// rows, or if two columns have them. One column in which every row is `active` may describe suppressions instead.
    #[must_use]
    pub fn are_neutral_rows_subscribed(&self) -> bool {
        let is_neutral = |value: &ValueCount| value.meaning == Consent::Neutral;
        let columns = self.columns.iter();
        let with_neutral_rows = Vec::from_iter(
            columns.filter(|column| column.facts.is_about_consent && column.values.iter().any(is_neutral)),
        );
        with_neutral_rows.len() > 1 || with_neutral_rows.iter().any(|column| !column.values.iter().all(is_neutral))
    }

    /// Whether some column names subscribers, so that the file is no list of suppressions.
    #[must_use]
    pub fn is_contact_list(&self) -> bool {
        self.columns.iter().any(|ColumnCounts { facts, values, .. }| {
            values.iter().any(|value| value.meaning == Consent::Subscribed)
                || (facts.is_about_consent && facts.has_subscribers && !facts.is_uniform)
        })
    }

    /// Returns a warning for each answer whose value no row has. It may be mistyped, so that an opt-out is missed.
    #[must_use]
    pub fn unused_answer_warnings(&self, options: &Options) -> Vec<String> {
        let is_unused = |answer: &&Answer| {
            answer.value_key != ANY && !answer.only_marks_column() && !self.used_answers.contains(&answer.subject())
        };
        let describe = |answer: &Answer| {
            let value = ValueName::of(&answer.value_key).label;
            format!("the consent option names the value `{value}` of `{:.64}`, which decides no row", answer.column)
        };
        options.answers.iter().filter(is_unused).take(MAX_VALUES).map(describe).collect()
    }

    /// Lists the values by column. If there are too many columns, those with unknown values are preferred.
    pub fn values(&self, effect_of: impl Fn(ColumnFacts, Consent) -> Effect) -> Vec<ConsentValue> {
        let mut columns = Vec::from_iter(self.columns.iter().filter(|column| column.is_relevant()));
        if columns.len() > MAX_LISTED_COLUMNS {
            columns.sort_by_key(|column| column.values.iter().all(|value| !value.meaning.is_undecided()));
            columns.truncate(MAX_LISTED_COLUMNS);
        }
        let mut values = Vec::new();
        for column in columns {
            let column_key = comparison_key(&column.name);
            values.extend(column.listed_values().into_iter().map(|value| ConsentValue {
                column: column.name.clone(),
                key: format!("{column_key}:{}", value.name.key),
                value: value.name.label,
                line: value.line,
                rows: value.rows,
                meaning: if value.meaning.is_undecided() { Consent::Unknown } else { value.meaning },
                effect: effect_of(column.facts, value.meaning),
                // Among many different values, even `unsubscribed` may be about something else.
                undecided: value.meaning.is_undecided()
                    || (value.meaning.is_opt_out() && column.other_values.len() > MAX_VALUES),
            }));
        }
        values
    }
}

impl ColumnCounts {
    fn observe(&mut self, column: &ConsentColumn, row: &Row, meaning: Consent) {
        let cell = row.cell(column.index);
        let format = column.kind.format;
        let is_flag = column.is_unclear_flag(cell);
        let says_nothing = column.needs_evidence() && meaning == Consent::Neutral && !is_flag;
        let is_listed = is_blank(cell) || (format == Format::Exclusion && read_flag(cell).is_some());
        let name = if says_nothing && !is_listed { ValueName::other() } else { ValueName::of(cell) };
        if !name.is_empty() {
            *self.has_only_flags.get_or_insert(true) &= is_flag;
        }
        if says_nothing {
            if self.other_values.len() <= MAX_VALUES && format != Format::Tags {
                let key = comparison_key(&format!("{cell:.64}"));
                self.facts.has_subscribers |= ACTIVE_STATUSES.contains(&key);
                self.other_values.insert(key);
            }
        } else {
            self.has_evidence = self.has_evidence || column.is_evidence(cell);
            self.facts.has_exclusions |= format == Format::Exclusion && column.read_known(cell) == Consent::Unknown;
            self.has_business_status |= BUSINESS_STATUSES.contains(&name.key);
            self.has_delivery_failure |= DELIVERY_FAILURES.contains(&name.key);
            // Until the user answers, an empty cell beside nothing but yes may be the no of a checkbox.
            let open_flag = if is_flag && meaning == Consent::Unknown { read_agreement(cell) } else { None };
            self.facts.has_refusals |= meaning.is_opt_out() || open_flag == Some(false);
            self.has_ticks |= cell.starts_with(TICKS);
            // Beside `given` and `withdrawn`, an empty cell is only a missing answer.
            let is_missing = name.is_empty() && !matches!(format, Format::EventTime(_) | Format::BounceReason);
            self.facts.has_subscribers |= meaning == Consent::Subscribed
                || (meaning == Consent::Neutral && !is_missing)
                || open_flag == Some(true);
        }
        self.has_evidence |= self.has_delivery_failure && self.facts.has_subscribers;
        self.facts.is_certain = column.kind.is_certain
            || self.has_only_flags == Some(true)
            || (self.has_evidence && matches!(format, Format::OptIn | Format::UnclearWish));
        self.facts.is_about_consent = self.facts.is_certain || self.has_evidence;
        let is_known = says_nothing || column.read_known(cell) != Consent::Unknown;
        self.add(ValueCount { name, meaning, is_known, is_cross: column.is_cross(cell), line: row.line, rows: 1 });
        self.facts.is_uniform = matches!(&self.values[..], [only] if self.is_plain_status || only.name.is_empty());
    }

    fn is_relevant(&self) -> bool {
        !self.facts.is_found_by_values
            || self.has_evidence
            || self.facts.has_exclusions
            || self.has_only_flags == Some(true)
    }

    /// Corrects the meaning of one cell by what the other cells show.
    const fn resolve(&self, consent: Consent, is_cross: bool) -> Consent {
        match consent {
            _ if is_cross && self.has_ticks => Consent::Unknown,
            Consent::Unanswered if !self.facts.is_certain => Consent::Neutral,
            _ if self.facts.is_about_consent => consent,
            // Beside `shipped`, `cancelled` describes an order.
            Consent::Unknown if self.has_business_status => Consent::Neutral,
            _ => consent,
        }
    }

    fn add(&mut self, mut value: ValueCount) {
        let unknown_count = self.values.iter().filter(|other| !other.is_known).count();
        let is_full = self.values.len() >= MAX_VALUES || (!value.is_known && unknown_count >= MAX_UNKNOWN_VALUES);
        if is_full && self.values.iter().all(|other| other.name.key != value.name.key) {
            self.has_too_many_values = true;
            value.name = ValueName::other();
        }
        merge(&mut self.values, value);
    }

    /// A column with many different values holds free text, which may be personal. Its rare values are not shown.
    fn listed_values(&self) -> Vec<ValueCount> {
        let mut listed = Vec::new();
        for mut value in self.values.iter().cloned() {
            value.meaning = self.resolve(value.meaning, value.is_cross);
            if self.has_too_many_values && !value.is_known && value.rows == 1 {
                value.name = ValueName::other();
            }
            merge(&mut listed, value);
        }
        listed
    }
}

fn merge(values: &mut Vec<ValueCount>, value: ValueCount) {
    match values.iter_mut().find(|other| other.name.key == value.name.key && other.meaning == value.meaning) {
        Some(other) => other.rows += value.rows,
        None => values.push(value),
    }
}
