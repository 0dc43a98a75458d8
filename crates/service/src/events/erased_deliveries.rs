//! A sink may have yet to publish the events of a record that is deleted on request. A marker tells it that they were
//! not lost.

use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::platform::Platform;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{DeliveryId, Key, KeyKind, UnixMs, derive_key};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::Result;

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
pub(super) async fn count_lost_deliveries(vault: &Vault, ids: Vec<DeliveryId>) -> u64 {
    if ids.is_empty() {
        return 0;
    }
    let markers = vault.get_each::<ErasedDelivery>(ids.into_iter().map(marker_key).collect()).await;
    markers.iter().filter(|marker| !matches!(marker, Ok(Some(_)))).count() as u64
}

/// Call this before deleting the records.
pub(crate) async fn mark_as_erased(platform: &Platform, records: &[&NotificationRecord]) -> Result<()> {
    if (platform.policy)().has_sinks {
        let until = platform.clock.now().plus(RETENTION);
        let mark = move |marker: &mut Option<ErasedDelivery>| *marker = Some(ErasedDelivery(until));
        let keys = Vec::from_iter(records.iter().flat_map(|record| &record.deliveries).map(|own| marker_key(own.id)));
        try_join_all(keys.into_iter().map(|key| platform.vault.replace(key.into(), mark))).await?;
    }
    Ok(())
}
