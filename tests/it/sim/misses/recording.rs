//! Records in the [ledger](super::ledger) what a node reads and writes, and which replies reach it.

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::WriteResult;
use belfry_core::ports::records::{CommitResult, Transaction, WorkQueue};
use belfry_domain::{Delivery, DeliveryId};

use super::ledger::{FinalWrite, RecordVersion, Write};
use crate::sim::faulty_store::FaultyStore;
use crate::sim::faulty_workflow_store::puts_in_queue;

/// Returns, for each write of a batch, the delivery's id if the write ends it.
pub fn ended_ids<'a>(batch: impl IntoIterator<Item = &'a Delivery>) -> Vec<Option<DeliveryId>> {
    batch.into_iter().map(|delivery| delivery.has_ended().then_some(delivery.id)).collect()
}

fn stored_ids(ids: &[Option<DeliveryId>], results: &[WriteResult]) -> impl Iterator<Item = DeliveryId> {
    ids.iter().zip(results).filter_map(|(id, result)| id.filter(|_| *result == WriteResult::Done))
}

impl FaultyStore {
    pub fn record_reads(&self, ids: impl Iterator<Item = DeliveryId>) {
        let now = self.world.sim.now();
        self.world.observations().ledger.last_read_at.extend(ids.map(|id| ((self.node, id), now)));
    }

    /// Runs a write of deliveries with faults. `ended_ids` comes from [`ended_ids`].
    pub async fn write_deliveries(
        &self,
        ended_ids: Vec<Option<DeliveryId>>,
        call: impl Future<Output = Result<Vec<WriteResult>, StoreError>>,
    ) -> Result<Vec<WriteResult>, StoreError> {
        let recorded_call = async {
            let results = call.await?;
            let write = Write::new(self.node, self.world.sim.now());
            let ledger = &mut self.world.observations().ledger;
            for id in stored_ids(&ended_ids, &results) {
                let read_at = ledger.last_read_at.get(&(self.node, id)).copied();
                ledger.final_writes.entry(id).or_insert(FinalWrite { write, read_at });
            }
            Ok(results)
        };
        let results = self.with_faults(recorded_call).await?;
        let ledger = &mut self.world.observations().ledger;
        for id in stored_ids(&ended_ids, &results) {
            ledger.final_writes.get_mut(&id).unwrap().write.confirm(self.node, self.world.sim.now());
        }
        Ok(results)
    }

    /// Commits with faults. A write is recorded when it is sent, because it may arrive after its node was killed.
    pub async fn write_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>, StoreError> {
        let versions = Vec::from_iter(transactions.iter().map(|transaction| {
            Vec::from_iter(transaction.writes.iter().map(|write| RecordVersion::new(write.key, &write.body)))
        }));
        let write = Write::new(self.node, self.world.sim.now());
        let writes = versions.iter().flatten().map(|version| (version.clone(), write));
        self.world.observations().ledger.record_writes.extend(writes);
        for write in transactions.iter().flat_map(|transaction| &transaction.writes) {
            if puts_in_queue(write, [WorkQueue::Runs, WorkQueue::BulkRuns]) {
                self.world.observations().ledger.queued_runs.insert(RecordVersion::new(write.key, &write.body));
            }
        }
        let results = self.commit_with_faults(transactions).await?;
        let ledger = &mut self.world.observations().ledger;
        let answered = versions.iter().zip(&results).filter(|(_, result)| **result != CommitResult::Unavailable);
        for version in answered.flat_map(|(versions, _)| versions) {
            ledger.record_writes.get_mut(version).unwrap().confirm(self.node, self.world.sim.now());
        }
        Ok(results)
    }
}
