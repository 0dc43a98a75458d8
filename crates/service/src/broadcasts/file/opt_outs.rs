//! Skips and counts the rows that a consent column marks as opted out, their duplicates, and the rows whose consent is
//! not understood.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher as _;

use belfry_accept::channel_names::parse_channel;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::channel::AddressKind;
use belfry_request::{address, json};
use belfry_tables::{ConsentColumn, ConsentSurvey, ConsentValue, Effect, Header, Options, Row, TableError};
use serde_json::Value;

use super::warnings::{AudienceWarning, Warnings};
use crate::broadcasts::row::AudienceRow;

/// Bounds the memory of one upload.
const MAX_SKIPPED_ROWS: usize = 1_000_000;
const DUPLICATE_WARNING: &str = "has the id, recipient or address of a row that has opted out, so it was skipped";
const SKIPPED_WARNING: &str = "says that the recipient has opted out, so the row was skipped";
const REQUIRED_WARNING: &str = "says that the recipient has opted out, but that does not stop a required class";
const UNDECIDED_SKIPPED: &str = " that may be an opt-out, so the row was skipped";
const UNDECIDED_SENT: &str = "; the column looks like consent, but is not understood, so the row is sent";

pub(super) enum Skip {
    OptedOut,
    /// A value that is not understood may be an opt-out.
    Undecided,
}

pub struct OptOutFilter {
    is_required: bool,
    channels: Vec<ChannelKind>,
    /// Whether a row is sent only on the first of `channels` for which it has an address.
    picks_first: bool,
    skipped_count: usize,
    /// Hashes of the ids, recipients and addresses of the skipped rows.
    skipped: HashSet<u64>,
    /// Separate from the file's other warnings, so that they are not dropped when those reach their limit.
    warnings: Warnings,
    survey: ConsentSurvey,
    /// The columns with a value that was let through until the whole column is known, by their names in the template data.
    doubtful_columns: HashMap<String, ConsentColumn>,
}

impl Default for OptOutFilter {
    fn default() -> Self {
        Self {
            is_required: false,
            channels: ChannelKind::ALL.to_vec(),
            picks_first: false,
            skipped_count: 0,
            skipped: HashSet::new(),
            warnings: Warnings::default(),
            survey: ConsentSurvey::default(),
            doubtful_columns: HashMap::new(),
        }
    }
}

impl OptOutFilter {
    /// Creates the filter for a broadcast in `class` that names these channels.
    #[must_use]
    pub fn new(policy: &Policy, class: &str, named_channels: &[String]) -> Self {
        let Some(class) = policy.classes.get(class) else { return Self::default() };
        let filter = Self { is_required: class.required, ..Self::default() };
        if !named_channels.is_empty() {
            let channels = named_channels.iter().flat_map(|name| parse_channel(name).unwrap_or_default());
            return Self { channels: channels.copied().collect(), ..filter };
        }
        match &policy.admission_rules(&class.name).escalation {
            Some(escalation) => Self { channels: escalation.channels().collect(), ..filter },
            None => Self { channels: class.channels.clone(), picks_first: true, ..filter },
        }
    }

    /// Returns why to skip the row, whose `to` object is given as JSON. Warns of each column that marks it.
    pub(super) fn check(
        &mut self,
        header: &Header,
        columns: &[ConsentColumn],
        row: &Row,
        id: &str,
        to: &str,
    ) -> Option<Skip> {
        // Parsed only if needed, because most rows have not opted out.
        let parsed_to = LazyCell::new(|| serde_json::from_str::<Value>(to).unwrap_or_default());
        let mut has_opted_out = false;
        let mut is_undecided = false;
        for column in columns {
            if !column.applies_to_every_channel() && self.channels_of(column, &parsed_to).is_empty() {
                continue;
            }
            let consent = self.survey.observe(column, row);
            let data_name = header.columns[column.index].data_name.as_deref().unwrap_or(&column.name);
            if consent.is_opt_out() {
                self.warnings.add(
                    data_name,
                    row.line,
                    if self.is_required { REQUIRED_WARNING } else { SKIPPED_WARNING },
                );
                if !self.is_required {
                    let channels = self.channels_of(column, &parsed_to);
                    self.skipped.extend(self.identity_hashes(id, &parsed_to, &channels));
                    has_opted_out = true;
                }
            } else if column.depends_on_other_rows(row.cell(column.index), consent) && !self.is_required {
                if self.survey.is_certain_to_be_skipped(column, consent) {
                    is_undecided = true;
                } else if !self.doubtful_columns.contains_key(data_name) {
                    self.doubtful_columns.insert(data_name.to_owned(), column.clone());
                }
            }
        }
        self.skipped_count += usize::from(has_opted_out);
        if has_opted_out { Some(Skip::OptedOut) } else { is_undecided.then_some(Skip::Undecided) }
    }

    fn channels_of(&self, column: &ConsentColumn, to: &Value) -> Vec<ChannelKind> {
        self.possible_channels(to).into_iter().filter(|channel| column.applies_to(*channel)).collect()
    }

    /// Lists the values of the consent columns.
    pub(super) fn consent_values(&self) -> Vec<ConsentValue> {
        let mut values = self.survey.values(|facts, consent| {
            let is_skipped = consent.is_opt_out() || facts.may_be_opt_out(consent);
            if is_skipped && !self.is_required { Effect::Skip } else { Effect::Send }
        });
        values.iter_mut().for_each(|value| value.undecided &= !self.is_required);
        values
    }

    /// Returns the warnings about skipped rows, and one for each column with values that nobody has decided.
    pub(super) fn warnings(&self, options: &Options) -> Vec<AudienceWarning> {
        let mut undecided: Vec<AudienceWarning> = Vec::new();
        for value in self.consent_values().into_iter().filter(|value| value.undecided) {
            let finding = match (value.is_empty_cell(), value.effect) {
                (true, Effect::Skip) => format!("{}, so the row was skipped", ConsentColumn::UNANSWERED),
                (true, _) => format!("{}, but the row is sent", ConsentColumn::UNANSWERED),
                (false, Effect::Skip) => format!("{}{UNDECIDED_SKIPPED}", ConsentColumn::UNRECOGNIZED),
                (false, _) => format!("{}{UNDECIDED_SENT}", ConsentColumn::UNRECOGNIZED),
            };
            let detail = format!("{finding}; {}", ConsentColumn::ANSWER_HINT);
            match undecided.iter_mut().find(|warning| warning.column == value.column && warning.detail == detail) {
                Some(warning) => warning.row_count += value.rows,
                None => {
                    undecided.push(AudienceWarning {
                        column: value.column,
                        line: value.line,
                        row_count: value.rows,
                        detail,
                    });
                }
            }
        }
        let unused_answers = self.survey.unused_answer_warnings(options).into_iter();
        let unused_answers =
            unused_answers.map(|detail| AudienceWarning { column: String::new(), line: 0, row_count: 0, detail });
        self.warnings.to_vec().into_iter().chain(undecided).chain(unused_answers).collect()
    }

    pub(super) fn check_limit(&self) -> Result<(), TableError> {
        if self.skipped_count > MAX_SKIPPED_ROWS {
            return Err(TableError::File(format!(
                "has more than {MAX_SKIPPED_ROWS} rows that have opted out; import them as suppressions and remove them"
            )));
        }
        Ok(())
    }

    /// Whether the end of the file has changed the verdict on rows that were let through.
    pub(crate) fn must_check_earlier_rows(&self) -> bool {
        self.skipped_count > 0 || (!self.doubtful_columns.is_empty() && self.survey.has_possible_opt_outs())
    }

    /// Whether a row that was let through has an unknown value in a column that later proved to be about consent.
    pub(crate) fn is_undecided(&self, row: &AudienceRow) -> bool {
        if self.doubtful_columns.is_empty() {
            return false;
        }
        let Ok(data) = json::parse(row.template_data.as_bytes()) else { return false };
        let json::Value::Object(members) = &data.value else { return false };
        let to = serde_json::from_str(&row.to).unwrap_or_default();
        self.doubtful_columns.iter().any(|(data_name, column)| {
            let cell = members.iter().find(|(name, _)| name == data_name);
            let consent = cell.and_then(|(_, cell)| self.survey.read(column, cell.text().unwrap_or(cell.raw).trim()));
            consent.is_some_and(|consent| self.survey.facts(column).may_be_opt_out(consent))
                && !self.channels_of(column, &to).is_empty()
        })
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.skipped.capacity() * size_of::<u64>()
    }

    /// Whether the row would reach someone whose other row was skipped.
    pub(crate) fn is_duplicate(&self, row: &AudienceRow) -> bool {
        if self.skipped.is_empty() {
            return false;
        }
        let to = serde_json::from_str(&row.to).unwrap_or_default();
        self.identity_hashes(&row.id, &to, &self.possible_channels(&to)).iter().any(|hash| self.skipped.contains(hash))
    }

    pub(crate) fn warn_of_duplicate(&mut self, row: &AudienceRow) {
        self.warnings.add("", row.line, DUPLICATE_WARNING);
    }

    /// Hashes the row's id, its recipient and its addresses on these channels.
    fn identity_hashes(&self, id: &str, to: &Value, channels: &[ChannelKind]) -> Vec<u64> {
        let hash = |kind: &str, text: &str| self.skipped.hasher().hash_one((kind, text));
        let addresses = channels.iter().filter_map(|&channel| Some(hash("address", &normalized_address(to, channel)?)));
        let recipient = to["recipient"].as_str().map(|recipient| hash("recipient", recipient));
        addresses.chain(recipient).chain([hash("id", id)]).collect()
    }

    /// Returns a hash that is equal for rows that are sent to the same addresses.
    pub(crate) fn destination_hash(&self, row: &AudienceRow) -> u64 {
        let to: Value = serde_json::from_str(&row.to).unwrap_or_default();
        let other_destination = || format!("{} {} {}", to["recipient"], to["devices"], to["app"]);
        let has_other_destination = to["recipient"].is_string() || to["devices"].is_array();
        let destinations = Vec::from_iter(self.possible_channels(&to).into_iter().filter_map(|channel| {
            normalized_address(&to, channel).or_else(|| has_other_destination.then(other_destination))
        }));
        // Rows that reach nobody do not share a destination.
        self.skipped.hasher().hash_one((destinations.is_empty().then_some(&row.id), &destinations))
    }

    /// Returns the channels on which a row may be sent. A stored recipient may have any address.
    fn possible_channels(&self, to: &Value) -> Vec<ChannelKind> {
        let mut channels = Vec::new();
        for &channel in &self.channels {
            let has_address = match channel.spec().address {
                AddressKind::Email => Some(to["email"].is_string()),
                AddressKind::Phone => Some(to["phone"].is_string()),
                _ => None,
            };
            if has_address != Some(false) || to["recipient"].is_string() {
                channels.push(channel);
            }
            if self.picks_first && has_address == Some(true) {
                break;
            }
        }
        channels
    }
}

fn normalized_address(to: &Value, channel: ChannelKind) -> Option<String> {
    let text = match channel.spec().address {
        AddressKind::Email => address::parse_mailbox(to["email"].as_str()?).ok()?.email.0,
        AddressKind::Phone => address::parse_phone(to["phone"].as_str()?).ok()?.0,
        _ => to[channel.name()].as_str()?.to_owned(),
    };
    Some(address::normalize(channel, &text).into_owned())
}
