//! Deletes records on request. A sink may have yet to publish their events, which then have no record. A marker tells
//! it that they were not lost.

use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::retention::RecordVersion;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{DeliveryId, Key, KeyKind, UnixMs, derive_key};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::{PrivacyService, Result};

/// A sink that is further behind reports the events as lost.
const RETENTION: Duration = Duration::from_secs(7 * 24 * 3_600);

#[derive(Serialize, Deserialize)]
struct ErasedDelivery(UnixMs);

impl Document for ErasedDelivery {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.0)
    }
}

fn marker_key(id: DeliveryId) -> Key {
    derive_key(KeyKind::Document, &[b"erased delivery".as_slice(), id.0.as_bytes()])
}

/// Returns how many of the deliveries, whose records are missing, were not deleted on request.
pub(crate) async fn count_lost_deliveries(vault: &Vault, ids: Vec<DeliveryId>) -> u64 {
    if ids.is_empty() {
        return 0;
    }
    let markers = vault.get_each::<ErasedDelivery>(ids.into_iter().map(marker_key).collect()).await;
    markers.iter().filter(|marker| !matches!(marker, Ok(Some(_)))).count() as u64
}

impl PrivacyService {
    /// Replaces each record with a tombstone, unless it has changed. Returns whether it did.
    pub(super) async fn delete_records(&self, records: &[&NotificationRecord]) -> Result<Vec<bool>> {
        if (self.platform.policy)().has_sinks {
            let until = self.platform.clock.now().plus(RETENTION);
            let mark = move |marker: &mut Option<ErasedDelivery>| *marker = Some(ErasedDelivery(until));
            let keys =
                Vec::from_iter(records.iter().flat_map(|record| &record.deliveries).map(|own| marker_key(own.id)));
            try_join_all(keys.into_iter().map(|key| self.platform.vault.replace(key.into(), mark))).await?;
        }
        self.retention
            .tombstone_records(records.iter().map(|record| RecordVersion::from_record(record)).collect())
            .await
    }
}
