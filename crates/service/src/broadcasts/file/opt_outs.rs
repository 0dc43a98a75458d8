//! Skips and counts the rows that a column of the file marks as opted out, and recognises their duplicates.

use std::collections::HashSet;
use std::hash::BuildHasher as _;

use belfry_accept::channels::parse_channel;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::channel::AddressKind;
use belfry_request::address;
use belfry_tables::{Header, OptOutColumn, Row, TableError};
use serde_json::Value;

use super::warnings::Warnings;
use crate::broadcasts::row::AudienceRow;

/// Bounds the memory of one upload.
const MAX_SKIPPED_ROWS: usize = 1_000_000;
const DUPLICATE_WARNING: &str = "has the id, recipient or address of a row that has opted out, so it was skipped";
const SKIPPED_WARNING: &str = "says that the recipient has opted out, so the row was skipped";
const REQUIRED_WARNING: &str = "says that the recipient has opted out, but that does not stop a required class";

pub struct OptOutFilter {
    is_required: bool,
    channels: Vec<ChannelKind>,
    /// Whether a row is sent only on the first of `channels` for which it has an address.
    picks_first: bool,
    skipped_count: usize,
    /// Hashes of the ids, recipients and addresses of the skipped rows.
    skipped: HashSet<u64>,
    /// Separate from the file's other warnings, so that they are not dropped when those reach their limit.
    pub(super) warnings: Warnings,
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
    pub(super) fn skips(&mut self, header: &Header, columns: &[OptOutColumn], row: &Row, id: &str, to: &str) -> bool {
        let detail = if self.is_required { REQUIRED_WARNING } else { SKIPPED_WARNING };
        let mut has_opted_out = false;
        for column in columns {
            let is_marked = column.has_opted_out(row) == Some(true);
            if !is_marked && (self.is_required || !column.is_unrecognized(row)) {
                continue;
            }
            let to = serde_json::from_str(to).unwrap_or_default();
            let mut channels = self.possible_channels(&to);
            channels.retain(|channel| column.applies_to(header, *channel));
            if channels.is_empty() {
                continue;
            }
            let column = &header.columns[column.index];
            let detail = if is_marked { detail } else { OptOutColumn::UNRECOGNIZED_WARNING };
            self.warnings.add(column.data_name.as_deref().unwrap_or(&column.name), row.line, detail);
            if is_marked && !self.is_required {
                self.skipped.extend(self.identity_hashes(id, &to, &channels));
                has_opted_out = true;
            }
        }
        self.skipped_count += usize::from(has_opted_out);
        has_opted_out
    }

    pub(super) fn check_limit(&self) -> Result<(), TableError> {
        if self.skipped_count > MAX_SKIPPED_ROWS {
            return Err(TableError::File(format!(
                "has more than {MAX_SKIPPED_ROWS} rows that have opted out; import them as suppressions and remove them"
            )));
        }
        Ok(())
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.skipped_count == 0
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.skipped.capacity() * size_of::<u64>()
    }

    /// Whether the row would reach someone whose other row was skipped.
    pub(crate) fn is_duplicate(&self, row: &AudienceRow) -> bool {
        let to = serde_json::from_str(&row.to).unwrap_or_default();
        self.identity_hashes(&row.id, &to, &self.possible_channels(&to)).iter().any(|hash| self.skipped.contains(hash))
    }

    pub(crate) fn warn_of_duplicate(&mut self, row: &AudienceRow) {
        self.warnings.add("", row.line, DUPLICATE_WARNING);
    }

    /// Hashes the row's id, its recipient and its addresses on these channels.
    fn identity_hashes(&self, id: &str, to: &Value, channels: &[ChannelKind]) -> Vec<u64> {
        let hash = |kind: &str, text: &str| self.skipped.hasher().hash_one((kind, text));
        let addresses = channels.iter().filter_map(|&channel| {
            let text = match channel.spec().address {
                AddressKind::Email => address::parse_mailbox(to["email"].as_str()?).ok()?.email.0,
                AddressKind::Phone => address::parse_phone(to["phone"].as_str()?).ok()?.0,
                _ => to[channel.name()].as_str()?.to_owned(),
            };
            Some(hash("address", &address::normalize(channel, &text)))
        });
        let recipient = to["recipient"].as_str().map(|recipient| hash("recipient", recipient));
        addresses.chain(recipient).chain([hash("id", id)]).collect()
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
