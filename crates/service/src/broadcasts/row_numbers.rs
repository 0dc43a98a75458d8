//! Numbers the different rows that share an id, so that each is sent once. A row that an earlier upload has sent gets
//! the number that it had then, wherever it is in the file now.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::StoreError;
use belfry_domain::broadcast::Broadcast;
use futures::future::try_join_all;

use super::BroadcastService;
use super::file::{RepeatFinder, RowIdDeriver, RowVerdict};
use super::preview_rows::RowInputs;
use super::row::{AudienceRow, BroadcastContent};
use super::row_service::broadcast_caller;

/// A row that has moved is looked for under this many numbers, each of which costs a render and a store read.
const MAX_SEARCHED_NUMBERS: usize = 16;
/// An estimate that includes the row's share of its group.
const MEMORY_BYTES_PER_ROW: usize = 256;

/// The index of a chunk, and of a row in it.
type RowPosition = (u32, usize);

struct GroupRow {
    position: RowPosition,
    is_valid: bool,
    /// The number under which this row has been accepted.
    sent_as: Option<usize>,
}

/// The rows that have one id.
#[derive(Default)]
struct Group {
    rows: Vec<GroupRow>,
    /// The numbers under which any row has been accepted.
    used_numbers: BTreeSet<usize>,
}

impl Group {
    fn assign_numbers(mut self) -> Vec<(RowPosition, usize)> {
        let recognised = BTreeSet::from_iter(self.rows.iter().filter_map(|row| row.sent_as));
        // If a row has changed since it was sent, any unrecognised row may be that one. They all get its number, so the
        // fan-out reports them as not sent.
        let changed_number = self.used_numbers.difference(&recognised).next().copied();
        let mut free_numbers = (1..=usize::MAX).filter(|number| !self.used_numbers.contains(number));
        // Invalid rows come last. Otherwise, deleting one would leave its unused number to a row that has been sent.
        self.rows.sort_by_key(|row| !row.is_valid);
        let number_row =
            |row: &GroupRow| Some((row.position, row.sent_as.or(changed_number).or_else(|| free_numbers.next())?));
        self.rows.iter().filter_map(number_row).collect()
    }
}

/// A row that is tried under one number.
struct Probe<'a> {
    row: &'a AudienceRow,
    index_in_group: usize,
    number: usize,
}

pub(super) struct RowNumbering {
    /// Has the layout of the file that is being uploaded.
    broadcast: Broadcast,
    content: BroadcastContent,
    row_ids: RowIdDeriver,
    groups: BTreeMap<String, Group>,
    row_count: usize,
    numbers: BTreeMap<RowPosition, usize>,
}

impl RowNumbering {
    pub fn new(broadcast: Broadcast, content: BroadcastContent, row_ids: RowIdDeriver) -> Self {
        Self { broadcast, content, row_ids, groups: BTreeMap::new(), row_count: 0, numbers: BTreeMap::new() }
    }

    pub fn memory_bytes(&self) -> usize {
        self.row_count * MEMORY_BYTES_PER_ROW
    }

    /// Compares a chunk's conflicting rows with what the broadcast has sent. Call it once for each chunk, in order.
    pub async fn add_chunk(
        &mut self,
        service: &BroadcastService,
        repeats: &RepeatFinder,
        chunk_index: u32,
        rows: &[AudienceRow],
    ) -> Result<(), StoreError> {
        let mut probes = Vec::new();
        for (index, row) in rows.iter().enumerate().filter(|(_, row)| repeats.message_count(row) > 1) {
            let group = self.groups.entry(row.id.clone()).or_default();
            // A further row is past the limit of the rows that are compared, so it may be a copy.
            if group.rows.len() < repeats.message_count(row) {
                probes.push(Probe { row, index_in_group: group.rows.len(), number: group.rows.len() + 1 });
                group.rows.push(GroupRow { position: (chunk_index, index), is_valid: false, sent_as: None });
            }
        }
        if probes.is_empty() {
            return Ok(());
        }
        self.row_count += probes.len();
        let broadcast = self.broadcast.clone();
        let inputs = service.load_row_inputs(&broadcast, &self.content, rows).await?;
        probes = self.try_numbers(service, &inputs, probes).await?;
        for number in 1..=MAX_SEARCHED_NUMBERS {
            probes.retain(|probe| broadcast.was_fanned_out() && number <= repeats.message_count(probe.row));
            if probes.is_empty() {
                break;
            }
            for probe in &mut probes {
                probe.number = number;
            }
            probes = self.try_numbers(service, &inputs, probes).await?;
        }
        Ok(())
    }

    /// Records what is stored under each probe's number. Returns the probes whose row was not found there.
    async fn try_numbers<'a>(
        &mut self,
        service: &BroadcastService,
        inputs: &RowInputs<'_>,
        probes: Vec<Probe<'a>>,
    ) -> Result<Vec<Probe<'a>>, StoreError> {
        let rows = Vec::from_iter(
            probes.iter().map(|probe| AudienceRow { id: self.id_of(probe.row, probe.number), ..probe.row.clone() }),
        );
        let prepared_rows = inputs.prepare(&self.content, &rows).await;
        let caller = broadcast_caller(&self.broadcast);
        let intake = &service.rows.intake;
        let reads =
            Vec::from_iter(prepared_rows.iter().map(|row| intake.matches_stored_intent(&caller, &row.candidate)));
        let matches = if self.broadcast.was_fanned_out() { try_join_all(reads).await? } else { vec![None; rows.len()] };
        let mut unrecognised = Vec::new();
        for ((probe, prepared), is_match) in probes.into_iter().zip(&prepared_rows).zip(matches) {
            let Some(group) = self.groups.get_mut(&probe.row.id) else { continue };
            if is_match.is_some() {
                group.used_numbers.insert(probe.number);
            }
            let row = &mut group.rows[probe.index_in_group];
            row.is_valid = prepared.candidate.problems().is_empty();
            if is_match == Some(true) {
                row.sent_as = Some(probe.number);
            } else {
                unrecognised.push(probe);
            }
        }
        Ok(unrecognised)
    }

    /// Call it after the last chunk has been added.
    pub fn assign_numbers(&mut self) {
        self.numbers = std::mem::take(&mut self.groups).into_values().flat_map(Group::assign_numbers).collect();
    }

    pub fn verdict(&self, position: RowPosition, row: &AudienceRow) -> RowVerdict {
        match self.numbers.get(&position) {
            None | Some(1) => RowVerdict::Keep,
            Some(number) => RowVerdict::Rename(self.id_of(row, *number)),
        }
    }

    /// An id from the row's content would send a corrected row again when the file is uploaded again.
    fn id_of(&self, row: &AudienceRow, number: usize) -> String {
        if number == 1 { row.id.clone() } else { self.row_ids.derive(&format!("message {number}"), &row.id) }
    }
}
