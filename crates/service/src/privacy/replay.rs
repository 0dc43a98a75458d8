//! Repeats an erasure that a restore has undone. Notifications that were created after the erasure stay.

use belfry_core::ports::changes::CompletedErasure;
use belfry_core::ports::deliveries::Owner;
use belfry_request::caller::Caller;

use super::erasure::{ErasureStage, ErasureStep, FIRST_RECORDS_STAGE};
use super::{AddressHashes, DataSubject, ErasureReport, PrivacyService, Result};

impl PrivacyService {
    /// Returns whether the erasure is complete. If not, the backup has deliveries in flight, which have now been told to
    /// stop; call [`Self::replay_record_erasure`] until their leases have expired.
    pub async fn replay_erasure(&self, erasure: &CompletedErasure, keeps_permanent_data: bool) -> Result<bool> {
        self.replay_stages(erasure, keeps_permanent_data, ErasureStage::Recipient, ErasureStage::Done).await
    }

    /// Like [`Self::replay_erasure`], for notifications alone.
    pub async fn replay_record_erasure(&self, erasure: &CompletedErasure) -> Result<bool> {
        self.replay_stages(erasure, true, FIRST_RECORDS_STAGE, ErasureStage::Profiles(None)).await
    }

    async fn replay_stages(
        &self,
        erasure: &CompletedErasure,
        keeps_permanent_data: bool,
        mut stage: ErasureStage,
        end: ErasureStage,
    ) -> Result<bool> {
        let CompletedErasure { owner, key_id, namespace, recipient, requested_hashes, profile_hashes, purposes, at } =
            erasure.clone();
        let Owner { tenant, environment } = owner.clone();
        let mut step = ErasureStep {
            privacy: self,
            caller: &Caller { tenant, environment, namespace, key_id, only: None },
            owner,
            subject: &DataSubject { recipient, addresses: Vec::new() },
            address_hashes: AddressHashes::new(requested_hashes, profile_hashes),
            report: ErasureReport::default(),
            next_stage_cursor: None,
            erased_at: Some(at),
            keeps_permanent_data,
        };
        while stage != end {
            stage = step.run(stage, None, &purposes).await?;
        }
        Ok(step.report.in_flight_count == 0)
    }
}
