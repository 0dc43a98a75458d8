//! Disables a deleted brand's destinations without visiting every recipient, so that the next customer with that brand id
//! does not post to them. Deleting a brand stores a new generation, and a destination counts only in its own.

use std::collections::BTreeMap;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::destination::{Destination, DestinationMap};
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::DestinationService;

#[derive(Serialize, Deserialize)]
struct Generation(u64);

impl Document for Generation {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

fn key(owner: &Owner, brand: &str) -> Key {
    owner.definition_key("brand generation", &[brand])
}

/// The generations of those brands that have ever been deleted.
pub struct BrandGenerations(BTreeMap<String, u64>);

impl BrandGenerations {
    /// Reads the generations of these destinations' brands.
    pub async fn load(vault: &Vault, owner: &Owner, destinations: Vec<&Destination>) -> Result<Self> {
        let mut brands = Vec::from_iter(destinations.into_iter().filter_map(|destination| destination.brand.clone()));
        brands.sort();
        brands.dedup();
        let mut generations = BTreeMap::new();
        for brands in brands.chunks(MAX_BATCH_ITEMS) {
            let keys = brands.iter().map(|brand| key(owner, brand)).collect();
            let stored = vault.get_all::<Generation>(keys).await?;
            generations
                .extend(brands.iter().zip(stored).filter_map(|(brand, stored)| Some((brand.clone(), stored?.0))));
        }
        Ok(Self(generations))
    }

    pub fn current(&self, destination: &Destination) -> Option<u64> {
        self.0.get(destination.brand.as_ref()?).copied()
    }

    pub fn remove_outdated(&self, destinations: &mut DestinationMap) {
        destinations
            .retain(|_, stored| self.current(stored).is_none_or(|current| stored.brand_generation == Some(current)));
    }
}

impl DestinationService {
    /// Call this before deleting a brand.
    pub async fn disable_for_brand(&self, owner: &Owner, brand: &str) -> Result<()> {
        if matches!(self.brands.read(owner, brand).await, Ok(None)) {
            return Ok(());
        }
        let renew = |stored: &mut Option<Generation>| *stored = Some(Generation(self.platform.rng.next_u64()));
        self.platform.vault.replace(DocumentKey::from(key(owner, brand)).logged(), renew).await
    }
}
