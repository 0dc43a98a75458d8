//! Stores recipients' chat and webhook destinations. Every fallible operation returns a store error and is safe to retry.

pub mod brand_generations;
mod holders;
pub mod request;

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_core::brand::store::BrandStore;
use belfry_core::destination::{Destination, DestinationMap, MAX_BYTES, MAX_PER_BRAND};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::recipients::{Profile, ProfileSwap, RecipientStore};
use belfry_core::records::Result;
use belfry_domain::endpoint::ENDPOINT_PREFIX;
use belfry_request::fields::FieldProblem;

use self::brand_generations::BrandGenerations;
use crate::brands::UNKNOWN_BRAND;
use crate::endpoints::{EndpointRegistry, UNKNOWN_ENDPOINT};

pub enum PutDestinationResult {
    Created,
    Replaced,
    /// The id belongs to a destination that the caller may not replace.
    Forbidden,
    Invalid(FieldProblem),
}

/// Every write is logged, so that a restore cannot bring back a deleted URL.
fn document_key(owner: &Owner, recipient: &str) -> DocumentKey {
    DocumentKey::from(owner.destinations_key(recipient)).logged()
}

fn exceeds_limits(destinations: &DestinationMap, brand: Option<&str>) -> bool {
    destinations.values().filter(|destination| destination.brand.as_deref() == brand).count() > MAX_PER_BRAND
        || serde_json::to_vec(destinations).is_ok_and(|json| json.len() > MAX_BYTES)
}

pub struct DestinationService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) recipients: Arc<dyn RecipientStore>,
    pub(crate) brands: Arc<BrandStore>,
    pub(crate) endpoints: Arc<EndpointRegistry>,
}

impl DestinationService {
    pub async fn list(&self, owner: &Owner, recipient: &str) -> Result<DestinationMap> {
        let mut destinations = self.list_stored(owner, recipient).await?;
        let generations = BrandGenerations::load(&self.platform.vault, owner, destinations.values().collect()).await?;
        generations.remove_outdated(&mut destinations);
        Ok(destinations)
    }

    /// Like [`Self::list`], but includes those of deleted brands.
    pub async fn list_stored(&self, owner: &Owner, recipient: &str) -> Result<DestinationMap> {
        Ok(self.platform.vault.get(owner.destinations_key(recipient)).await?.unwrap_or_default())
    }

    /// Like [`Self::list_stored`], but an unreadable document counts as empty.
    pub async fn list_readable(&self, owner: &Owner, recipient: &str) -> Result<DestinationMap> {
        match self.list_stored(owner, recipient).await {
            Err(error @ StoreError::Unavailable(_)) => Err(error),
            readable => Ok(readable.unwrap_or_default()),
        }
    }

    /// Creates or replaces a destination.
    pub async fn put(
        &self,
        owner: &Owner,
        recipient: &str,
        id: &str,
        destination: &Destination,
        may_replace: impl Fn(&Destination) -> bool + Send + Sync,
    ) -> Result<PutDestinationResult> {
        let existing = self.list_stored(owner, recipient).await?;
        let all = existing.values().chain([destination]).collect();
        let generations = BrandGenerations::load(&self.platform.vault, owner, all).await?;
        if let Some(problem) = self.find_unknown_reference(owner, destination).await? {
            return Ok(PutDestinationResult::Invalid(problem));
        }
        // The recipient is created first, because audiences, resets and erasures by address list recipients.
        let create =
            ProfileSwap { recipient: recipient.to_owned(), expected: Profile::default(), new: Profile::default() };
        self.recipients.swap_profiles(owner, vec![create]).await?;
        let added_at = Some(self.platform.clock.now());
        let upsert = |stored: &mut Option<DestinationMap>| {
            let mut destinations = stored.clone().unwrap_or_default();
            generations.remove_outdated(&mut destinations);
            let mut new =
                Destination { brand_generation: generations.current(destination), added_at, ..destination.clone() };
            let result = match destinations.remove(id) {
                Some(previous) if !may_replace(&previous) => return PutDestinationResult::Forbidden,
                Some(previous) => {
                    new.inherit_from(previous);
                    PutDestinationResult::Replaced
                }
                None => PutDestinationResult::Created,
            };
            destinations.insert(id.to_owned(), new);
            if exceeds_limits(&destinations, destination.brand.as_deref()) {
                let detail = format!(
                    "exceeds a recipient's limit of {MAX_PER_BRAND} destinations per brand, or of {MAX_BYTES} bytes"
                );
                return PutDestinationResult::Invalid(FieldProblem::new("/path/destination", detail));
            }
            *stored = Some(destinations);
            result
        };
        self.update(owner, recipient, self.address_hashes([destination]), upsert).await
    }

    /// Modifies a recipient's destinations and the lists of holders. `added` has the hashes that `modify` may add.
    async fn update<R: Send>(
        &self,
        owner: &Owner,
        recipient: &str,
        added: BTreeSet<String>,
        modify: impl Fn(&mut Option<DestinationMap>) -> R + Send + Sync,
    ) -> Result<R> {
        self.set_holder(owner, recipient, &added, &added).await?;
        let hashes_of =
            |stored: &Option<DestinationMap>| self.address_hashes(stored.iter().flat_map(DestinationMap::values));
        let modify_and_compare = |stored: &mut Option<DestinationMap>| {
            let before = hashes_of(stored);
            (modify(stored), &before - &hashes_of(stored))
        };
        let (result, removed) = self.platform.vault.update(document_key(owner, recipient), modify_and_compare).await?;
        self.sync_holder(owner, recipient, &(&added | &removed)).await?;
        Ok(result)
    }

    async fn find_unknown_reference(&self, owner: &Owner, destination: &Destination) -> Result<Option<FieldProblem>> {
        if let Some(brand) = &destination.brand
            && self.brands.read(owner, brand).await?.is_none()
        {
            return Ok(Some(FieldProblem::new("/brand", UNKNOWN_BRAND)));
        }
        let Some(name) = destination.address.0.strip_prefix(ENDPOINT_PREFIX) else { return Ok(None) };
        Ok(self.endpoints.get(owner, name).await?.is_none().then(|| FieldProblem::new("/endpoint", UNKNOWN_ENDPOINT)))
    }

    /// Deletes the destinations that `matches` selects by their id and value.
    pub async fn remove(
        &self,
        owner: &Owner,
        recipient: &str,
        matches: impl Fn(&str, &Destination) -> bool + Send + Sync,
    ) -> Result<()> {
        let remove = |stored: &mut Option<DestinationMap>| {
            let mut destinations = stored.take().unwrap_or_default();
            destinations.retain(|id, destination| !matches(id, destination));
            *stored = (!destinations.is_empty()).then_some(destinations);
        };
        self.update(owner, recipient, BTreeSet::new(), remove).await
    }

    /// Deletes all of a recipient's destinations, even if their key is lost. Call it before deleting the profile.
    pub async fn clear(&self, owner: &Owner, recipient: &str) -> Result<()> {
        let hashes = self.address_hashes(self.list_readable(owner, recipient).await?.values());
        self.platform.vault.remove(document_key(owner, recipient)).await?;
        self.sync_holder(owner, recipient, &hashes).await?;
        Ok(())
    }
}
