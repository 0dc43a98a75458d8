//! Counts the events that a topic's retention deleted before the group had read them. Only a partition's owner counts
//! them, so that each is counted once, however many nodes there are.
//!
//! A gap between two messages proves nothing, since compaction and transactions leave gaps too. The proof is that the
//! broker refuses an offset as out of range. librdkafka then moves to the earliest offset, and says so only in its log.
//!
//! Comparing the committed and earliest offsets instead would count a loss on every node, and would miss it if a reader
//! committed first.

use std::collections::BTreeMap;

use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::error::KafkaResult;
use rdkafka::{Offset, TopicPartitionList};

use super::{BLOCKING_CALL_TIMEOUT, KafkaContext, fetch_offsets, offsets_by_partition};

/// What librdkafka's callbacks have reported since the reader last checked.
#[derive(Default, PartialEq, Eq)]
pub(super) struct OffsetChanges {
    pub has_new_assignment: bool,
    /// The first offset that the broker refused, by partition.
    refused_offsets: BTreeMap<i32, i64>,
}

/// Returns the partition and offset in a line such as `orders [3]: offset reset (at offset 17 (leader epoch 0), …`.
fn parse_reset(message: &str) -> Option<(i32, i64)> {
    let (start, end) = message.split_once("]: offset reset (at offset ")?;
    Some((start.rsplit('[').next()?.parse().ok()?, end.split(' ').next()?.parse().ok()?))
}

impl OffsetChanges {
    pub fn observe_log(&mut self, facility: &str, message: &str) {
        if facility == "OFFSET"
            && let Some((partition, offset)) = parse_reset(message)
        {
            self.refused_offsets.entry(partition).or_insert(offset);
        }
    }

    /// Returns the number of deleted offsets, and commits past them so that no later reader counts them again. Blocking.
    pub fn count_deleted(&self, consumer: &StreamConsumer<KafkaContext>) -> KafkaResult<u64> {
        if self.has_new_assignment {
            // A partition without a leader must not stop the others. The next assignment tries again.
            commit_starting_offsets(consumer).ok();
        }
        let partitions = filter(&consumer.assignment()?, |partition| self.refused_offsets.contains_key(&partition));
        if partitions.count() == 0 {
            return Ok(0);
        }
        let earliest_offsets = fetch_offsets(consumer, partitions.clone(), Offset::Beginning)?;
        commit(consumer, &partitions, &earliest_offsets)?;
        // An offset beyond the end is refused too, as after the topic was recreated.
        let gaps = self
            .refused_offsets
            .iter()
            .filter_map(|(partition, refused)| u64::try_from(earliest_offsets.get(partition)? - refused).ok());
        Ok(gaps.sum())
    }
}

/// Gives an offset to each partition that has none. Otherwise, a partition that stays empty until the reader stops could
/// lose its events unnoticed, because the next reader would start at the earliest offset, like a new group.
fn commit_starting_offsets(consumer: &StreamConsumer<KafkaContext>) -> KafkaResult<()> {
    let assignment = consumer.assignment()?;
    if assignment.count() == 0 {
        return Ok(());
    }
    let committed = offsets_by_partition(&consumer.committed_offsets(assignment.clone(), BLOCKING_CALL_TIMEOUT)?);
    let partitions = filter(&assignment, |partition| !committed.contains_key(&partition));
    if partitions.count() == 0 {
        return Ok(());
    }
    commit(consumer, &partitions, &fetch_offsets(consumer, partitions.clone(), Offset::Beginning)?)
}

fn filter(partitions: &TopicPartitionList, keep: impl Fn(i32) -> bool) -> TopicPartitionList {
    let mut kept = TopicPartitionList::new();
    for element in partitions.elements().iter().filter(|element| keep(element.partition())) {
        kept.add_partition(element.topic(), element.partition());
    }
    kept
}

fn commit(
    consumer: &StreamConsumer<KafkaContext>,
    partitions: &TopicPartitionList,
    offsets: &BTreeMap<i32, i64>,
) -> KafkaResult<()> {
    let mut committed = TopicPartitionList::new();
    for element in partitions.elements() {
        if let Some(offset) = offsets.get(&element.partition()) {
            committed.add_partition_offset(element.topic(), element.partition(), Offset::Offset(*offset))?;
        }
    }
    consumer.commit(&committed, CommitMode::Async)
}
