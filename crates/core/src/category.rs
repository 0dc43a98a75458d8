//! Categories: what recipients opt out of, such as "Mentions". A tenant defines them at run time, each within a class.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_domain::UnixMs;
use belfry_domain::frequency::Frequency;
use belfry_domain::preferences::ChannelToggles;
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::document_cache::DocumentCache;
use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::deliveries::Owner;

/// Maximum number of categories that a node keeps in memory.
const MAX_CACHED_CATEGORIES: usize = 16_384;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Category {
    pub name: String,
    /// The class, which decides guarantee, priority and caps.
    pub class: String,
    /// By language tag.
    pub titles: BTreeMap<String, String>,
    pub defaults: ChannelToggles,
    /// The frequencies that recipients can choose from. The first is the default.
    pub frequencies: Vec<Frequency>,
}

impl Document for Category {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// The categories of all owners.
pub struct CategoryStore(DocumentCache<Category>);

impl CategoryStore {
    #[must_use]
    pub fn new(vault: Arc<Vault>, clock: Arc<dyn Clock>) -> Self {
        Self(DocumentCache::new("categories", MAX_CACHED_CATEGORIES, vault, clock))
    }

    /// Returns a category from the cache, which can lag another node's change by up to two seconds.
    pub async fn get(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Category>>, StoreError> {
        self.0.get(owner, name).await
    }
}
