//! Finds the rows that repeat an earlier row's id or address, however far apart they are.
//!
//! While the file streams, a Bloom filter of fixed size picks the ids and addresses that may occur twice. A second pass
//! over the stored rows compares only those, so memory grows with the repeats and not with the file.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, Hash};

use belfry_core::text::column_name::{canonical_key, comparison_key};
use belfry_request::json::parse;
use belfry_request::object::members;
use belfry_tables::{Options, RowChoice, RowQuestion};

use super::warnings::{AudienceWarning, Warnings};
use crate::broadcasts::recipient_name::name_in_columns;
use crate::broadcasts::row::AudienceRow;

/// With a million rows, about one in a thousand is a false candidate.
const FILTER_BYTES: usize = 4 * 1024 * 1024;
const MAX_FIRST_HASHES: usize = 50_000;
const FILTER_PROBES: u64 = 4;
/// The limit on candidates, and on the rows that are compared. They then take about 13 MB.
const MAX_TRACKED: usize = 200_000;
/// The number of warnings of each kind that name the earlier row's line.
const MAX_DETAILED_WARNINGS: usize = 10;
/// An exact copy within this many lines of its row is left for the fan-out to count. A slow broadcast could reach a later one
/// after the deduplication window, and send it.
const MAX_COPY_DISTANCE: u64 = 128;
const COPY_WARNING: &str = "is a copy of an earlier row, so it was skipped";
const LIMIT_WARNING: &str = "may repeat an earlier row, but the file has too many rows to compare; split it";

/// The parts of a row that its message shows. Inline content shows none.
#[derive(Default)]
pub(crate) struct MessageInputs {
    /// The template's variables, each as [`variable_key`] returns it.
    variables: BTreeSet<String>,
    reads_recipient: bool,
    /// A digest's template reads the rows through its items, so any column may show.
    is_digest: bool,
}

impl MessageInputs {
    pub fn new(variables: &BTreeSet<String>, reads_recipient: bool, is_digest: bool) -> Self {
        Self { variables: variables.iter().map(|name| variable_key(name)).collect(), reads_recipient, is_digest }
    }

    fn of(&self, row: &AudienceRow) -> impl Hash + use<> {
        let is_read = |name: &str| self.is_digest || self.variables.contains(&variable_key(name));
        let data = parse(row.template_data.as_bytes());
        let cells = data.iter().flat_map(members).filter(|(name, _)| is_read(name));
        let cells = BTreeMap::from_iter(cells.map(|(name, cell)| (name.to_owned(), cell.raw.to_owned())));
        let profile = (self.reads_recipient || is_read("name")).then(|| row.recipient_field("recipient"));
        (cells, profile, self.reads_recipient.then(|| name_in_columns(row)))
    }
}

fn variable_key(name: &str) -> String {
    canonical_key(&comparison_key(name)).to_owned()
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum RowVerdict {
    Keep,
    Remove,
    /// The row is sent under this id.
    Rename(String),
}

/// The rows that have one id.
struct IdUse {
    first_line: u64,
    /// A hash of all the first row's values, including those that its message does not show.
    first_values: u32,
    message_count: u32,
}

pub(crate) struct RepeatFinder {
    options: Options,
    inputs: MessageInputs,
    /// The first hashes, so that a small file needs no filter.
    first_hashes: HashSet<u64>,
    filter: Vec<u8>,
    /// Hashes of the ids and destinations that may occur more than once.
    candidates: HashSet<u64>,
    ids: HashMap<u64, IdUse>,
    /// The first line of each message to each destination, by their hash.
    messages: HashMap<u64, u64>,
    /// Hashes of the id and message of the rows that have been compared.
    compared_rows: HashSet<u64>,
    warning_counts: BTreeMap<RowQuestion, usize>,
    warnings: Warnings,
}

impl RepeatFinder {
    pub fn new(options: Options, inputs: MessageInputs) -> Self {
        Self {
            options,
            inputs,
            first_hashes: HashSet::new(),
            filter: Vec::new(),
            candidates: HashSet::new(),
            ids: HashMap::new(),
            messages: HashMap::new(),
            compared_rows: HashSet::new(),
            warning_counts: BTreeMap::new(),
            warnings: Warnings::default(),
        }
    }

    fn hash(&self, value: impl Hash) -> u64 {
        self.candidates.hasher().hash_one(value)
    }

    /// Notes a row in the first pass.
    pub fn observe(&mut self, row: &AudienceRow, destination: u64) {
        for hash in [self.hash(&row.id), destination] {
            if !self.add_to_filter(hash) || self.candidates.contains(&hash) {
                continue;
            }
            if self.candidates.len() == MAX_TRACKED {
                return self.warnings.add("", row.line, LIMIT_WARNING);
            }
            self.candidates.insert(hash);
        }
    }

    /// Returns whether the hash may have been added before.
    fn add_to_filter(&mut self, hash: u64) -> bool {
        if self.first_hashes.len() < MAX_FIRST_HASHES {
            return !self.first_hashes.insert(hash);
        }
        self.filter.resize(FILTER_BYTES, 0);
        let mut was_present = true;
        for probe in 0..FILTER_PROBES {
            let bit = hash.wrapping_add(probe * (hash >> 32)) as usize % (FILTER_BYTES * 8);
            let mask = 1 << (bit % 8);
            was_present &= self.filter[bit / 8] & mask != 0;
            self.filter[bit / 8] |= mask;
        }
        was_present || self.first_hashes.contains(&hash)
    }

    pub fn needs_second_pass(&self) -> bool {
        !self.candidates.is_empty()
    }

    pub fn may_rename_rows(&self) -> bool {
        self.options.row_choice(RowQuestion::Conflicting) == Some(RowChoice::Include)
    }

    pub fn may_repeat_destination(&self, destination: u64) -> bool {
        self.candidates.contains(&destination)
    }

    /// Decides about a row in the second pass. Call it once for each row, in order. A blocked recipient's row sends
    /// nothing, so no later row repeats it.
    pub fn check(&mut self, row: &AudienceRow, destination: u64, is_blocked: bool) -> RowVerdict {
        let id = self.hash(&row.id);
        if !self.candidates.contains(&id) && !self.candidates.contains(&destination) {
            return RowVerdict::Keep;
        }
        if self.compared_rows.len() == MAX_TRACKED {
            self.warnings.add("", row.line, LIMIT_WARNING);
            return RowVerdict::Keep;
        }
        let message = self.hash((destination, self.inputs.of(row)));
        let is_new = self.compared_rows.insert(self.hash((id, message)));
        let id_use = self.ids.get(&id);
        let values = self.hash((&row.to, &row.template_data)) as u32;
        if let Some(id_use) = id_use.filter(|_| !is_new) {
            // The fan-out compares all values, and would report any other copy as a row that was not sent.
            let copies_first = values == id_use.first_values;
            if copies_first && !self.may_rename_rows() && row.line - id_use.first_line <= MAX_COPY_DISTANCE {
                return RowVerdict::Keep;
            }
            self.warnings.add("", row.line, COPY_WARNING);
            return RowVerdict::Remove;
        }
        if let Some(first_line) = id_use.map(|id_use| id_use.first_line) {
            match self.report(RowQuestion::Conflicting, row.line, first_line) {
                // The fan-out reports the row as not sent.
                None => return RowVerdict::Keep,
                Some(RowChoice::Skip) => return RowVerdict::Remove,
                Some(RowChoice::Include) => {}
            }
        }
        if let Some(first_line) = self.messages.get(&message).copied()
            && self.report(RowQuestion::Duplicate, row.line, first_line) == Some(RowChoice::Skip)
        {
            return RowVerdict::Remove;
        }
        if !is_blocked {
            self.messages.entry(message).or_insert(row.line);
        }
        let id_use =
            self.ids.entry(id).or_insert(IdUse { first_line: row.line, first_values: values, message_count: 0 });
        id_use.message_count += 1;
        RowVerdict::Keep
    }

    /// Whether any id has several messages to send. Call it after the second pass.
    pub fn has_included_conflicts(&self) -> bool {
        self.ids.values().any(|id_use| id_use.message_count > 1)
    }

    /// Returns the number of messages to send for the row's id. Call it after the second pass.
    pub fn message_count(&self, row: &AudienceRow) -> usize {
        self.ids.get(&self.hash(&row.id)).map_or(1, |id_use| id_use.message_count as usize)
    }

    /// Warns of the row, and returns what the user has chosen for its kind.
    fn report(&mut self, question: RowQuestion, line: u64, earlier_line: u64) -> Option<RowChoice> {
        let choice = self.options.row_choice(question);
        let count = self.warning_counts.entry(question).or_default();
        *count += 1;
        if let Some(warning) = question.warning((*count <= MAX_DETAILED_WARNINGS).then_some(earlier_line), choice) {
            self.warnings.add("", line, &warning);
        }
        choice
    }

    pub fn warnings(&self) -> Vec<AudienceWarning> {
        self.warnings.to_vec()
    }

    /// Returns the memory that grows with the number of repeats.
    pub fn memory_bytes(&self) -> usize {
        (self.candidates.capacity() + self.compared_rows.capacity()) * size_of::<u64>()
            + self.ids.capacity() * size_of::<(u64, IdUse)>()
            + self.messages.capacity() * size_of::<(u64, u64)>()
    }
}
