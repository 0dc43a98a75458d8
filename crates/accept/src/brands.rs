//! Loads the brands that requests name. Loading happens before validation, which does no I/O. A duplicate request is
//! recognised even if the brand has changed since.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::brand::{self, Brand, DEFAULT_BRAND};
use belfry_core::ports::StoreError;
use belfry_request::caller::Caller;
use belfry_request::json::RawJson;
use futures::{StreamExt as _, stream};

use crate::loader::ReferenceLoader;

/// Number of brands read concurrently.
const MAX_CONCURRENT_READS: usize = 32;

/// The brands loaded for a set of requests, by id. Ids that are not stored are absent.
#[derive(Debug, Default)]
pub struct LoadedBrands(BTreeMap<String, Arc<Brand>>);

impl LoadedBrands {
    /// Returns the brand with this id or, without an id, the default brand.
    #[must_use]
    pub fn get(&self, id: Option<&str>) -> Option<&Brand> {
        self.0.get(id.unwrap_or(DEFAULT_BRAND)).map(Arc::as_ref)
    }
}

/// Collects brands that were loaded earlier, such as the one stored with a workflow trigger.
impl FromIterator<Brand> for LoadedBrands {
    fn from_iter<I: IntoIterator<Item = Brand>>(brands: I) -> Self {
        Self(brands.into_iter().map(|brand| (brand.id.clone(), Arc::new(brand))).collect())
    }
}

/// Returns the brand id in a request that has not been validated, unless it is malformed.
#[must_use]
pub fn find_brand_id(request: RawJson<'_>) -> Option<String> {
    brand::parse_id(&request.member("brand")?.text()?).ok()
}

impl ReferenceLoader {
    /// Loads the brands with these ids, and the default brand. They usually come from the node's cache.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_brands(&self, caller: &Caller, mut ids: BTreeSet<String>) -> Result<LoadedBrands, StoreError> {
        let owner = &caller.owner();
        let mut brands = BTreeMap::new();
        if !self.brands.is_used_by(owner).await? {
            return Ok(LoadedBrands(brands));
        }
        ids.insert(DEFAULT_BRAND.to_owned());
        let read_brand = |id: String| async move { self.brands.get(owner, &id).await };
        let mut reads = stream::iter(ids).map(read_brand).buffer_unordered(MAX_CONCURRENT_READS);
        while let Some(brand) = reads.next().await {
            brands.extend(brand?.map(|brand| (brand.id.clone(), brand)));
        }
        Ok(LoadedBrands(brands))
    }
}
