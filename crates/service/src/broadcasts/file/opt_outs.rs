//! Skips and counts the rows that a column of the file marks as opted out.

use belfry_accept::channels::parse_channel;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::channel::AddressKind;
use belfry_tables::{Header, OptOutColumn, Row};
use serde_json::Value;

use super::warnings::Warnings;

const SKIPPED_WARNING: &str = "says that the recipient has opted out, so the row was skipped";
const REQUIRED_WARNING: &str = "says that the recipient has opted out, but that does not stop a required class";

pub struct OptOutFilter {
    is_required: bool,
    channels: Vec<ChannelKind>,
    /// Whether a row is sent only on the first of `channels` for which it has an address.
    picks_first: bool,
    /// Separate from the file's other warnings, so that they are not dropped when those reach their limit.
    pub(super) warnings: Warnings,
}

impl Default for OptOutFilter {
    fn default() -> Self {
        Self {
            is_required: false,
            channels: ChannelKind::ALL.to_vec(),
            picks_first: false,
            warnings: Warnings::default(),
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

    /// Returns whether to skip the row, whose `to` object is given as JSON. Warns of each column that marks it.
    pub(super) fn skips(&mut self, header: &Header, columns: &[OptOutColumn], row: &Row, to: &str) -> bool {
        let detail = if self.is_required { REQUIRED_WARNING } else { SKIPPED_WARNING };
        let mut has_opted_out = false;
        for column in columns.iter().filter(|column| column.has_opted_out(row) == Some(true)) {
            if self.possible_channels(to).into_iter().any(|channel| column.applies_to(header, channel)) {
                let column = &header.columns[column.index];
                self.warnings.add(column.data_name.as_deref().unwrap_or(&column.name), row.line, detail);
                has_opted_out = true;
            }
        }
        has_opted_out && !self.is_required
    }

    /// Returns the channels on which a row may be sent. A stored recipient may have any address.
    fn possible_channels(&self, to: &str) -> Vec<ChannelKind> {
        let to: Value = serde_json::from_str(to).unwrap_or_default();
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
