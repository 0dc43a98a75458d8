//! Loads what the [classification of endings](belfry_domain::ending) needs besides a notification's own record.

use std::collections::BTreeSet;

use belfry_domain::ending::EndingContext;
use belfry_domain::notification::NotificationRecord;
use futures::{StreamExt as _, TryStreamExt as _, stream};

use crate::policy::Policy;
use crate::ports::deliveries::{DeliveryStore, Owner};
use crate::records::Result;

const MAX_CONCURRENT_READS: usize = 8;

/// Reads nothing unless one of `records` was merged into a digest.
///
/// # Errors
/// A store error.
pub async fn load_ending_context(
    store: &dyn DeliveryStore,
    policy: &Policy,
    owner: &Owner,
    records: &[NotificationRecord],
) -> Result<EndingContext> {
    let digest_ids = BTreeSet::from_iter(records.iter().flat_map(NotificationRecord::digest_ids));
    let reads = Vec::from_iter(digest_ids.into_iter().map(|id| store.read(owner, id)));
    let digests: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_READS).try_collect().await?;
    Ok(EndingContext {
        fallback_channels: policy.fallback_channels(&owner.environment),
        digests: digests.into_iter().flatten().map(|digest| (digest.notification.id, digest)).collect(),
    })
}
