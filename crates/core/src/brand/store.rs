//! Stores brands as encrypted documents, and caches them on each node.

use std::sync::Arc;

use belfry_domain::{Key, UnixMs};

use super::{Brand, DEFAULT_BRAND};
use crate::crypto::vault::{Document, Vault};
use crate::document_cache::DocumentCache;
use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::deliveries::Owner;

type Result<T> = std::result::Result<T, StoreError>;

/// Maximum number of brands per tenant and environment. Concurrent creations can exceed it slightly.
pub const MAX_BRANDS: u16 = 10_000;
/// Maximum number of brands that a node keeps in memory.
const MAX_CACHED_BRANDS: usize = 16_384;

impl Document for Brand {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutBrandResult {
    Created,
    Replaced,
    /// The owner already has [`MAX_BRANDS`].
    TooMany,
    /// The stored brand is not as expected.
    Conflict,
}

/// The brands of all owners. Every fallible method fails with a [`StoreError`] and is safe to retry.
pub struct BrandStore(DocumentCache<Brand>);

impl BrandStore {
    #[must_use]
    pub fn new(vault: Arc<Vault>, clock: Arc<dyn Clock>) -> Self {
        Self(DocumentCache::new("brands", MAX_CACHED_BRANDS, vault, clock))
    }

    /// Returns whether the owner has ever stored a brand.
    pub async fn is_used_by(&self, owner: &Owner) -> Result<bool> {
        self.0.is_used_by(owner).await
    }

    /// Returns a brand from the cache, which can lag another node's change by up to two seconds.
    pub async fn get(&self, owner: &Owner, id: &str) -> Result<Option<Arc<Brand>>> {
        self.0.get(owner, id).await
    }

    /// Returns a brand from the cache if it is a workspace.
    pub async fn workspace(&self, owner: &Owner, id: Option<&str>) -> Result<Option<Arc<Brand>>> {
        let Some(id) = id.filter(|id| *id != DEFAULT_BRAND) else { return Ok(None) };
        Ok(self.get(owner, id).await?.filter(|brand| brand.workspace))
    }

    /// Reads a brand from the store, bypassing the cache.
    pub async fn read(&self, owner: &Owner, id: &str) -> Result<Option<Brand>> {
        self.0.read(owner, id).await
    }

    /// Returns one page of brands, in a stable order, and the next page's cursor.
    pub async fn list(&self, owner: &Owner, after: Option<Key>, limit: u16) -> Result<(Vec<Brand>, Option<Key>)> {
        self.0.list_page(owner, after, limit).await
    }

    /// Counts the owner's brands, up to [`MAX_BRANDS`].
    pub async fn count(&self, owner: &Owner) -> Result<usize> {
        self.0.count(owner, MAX_BRANDS).await
    }

    /// See [`DocumentCache::invalidate`].
    pub async fn invalidate(&self, owner: &Owner) -> Result<()> {
        self.0.invalidate(owner).await
    }

    /// Creates or replaces a brand.
    pub async fn put(&self, owner: &Owner, brand: &Brand) -> Result<PutBrandResult> {
        self.put_with(owner, &brand.id, |_| brand.clone(), |_| true).await.map(|(result, _)| result)
    }

    /// Atomically stores the brand that `build` derives from the stored one, and returns it. Stores nothing if
    /// `is_expected` rejects the stored one.
    pub async fn put_with(
        &self,
        owner: &Owner,
        id: &str,
        build: impl Fn(Option<&Brand>) -> Brand + Sync,
        is_expected: impl Fn(Option<&Brand>) -> bool + Sync,
    ) -> Result<(PutBrandResult, Brand)> {
        let is_new = !self.0.exists(owner, id).await?;
        if is_new && self.count(owner).await? >= usize::from(MAX_BRANDS) {
            return Ok((PutBrandResult::TooMany, build(None)));
        }
        let replace = |stored: &mut Option<Brand>| {
            let brand = build(stored.as_ref());
            if !is_expected(stored.as_ref()) {
                return (PutBrandResult::Conflict, brand);
            }
            let previous = stored.replace(brand.clone());
            (if previous.is_some() { PutBrandResult::Replaced } else { PutBrandResult::Created }, brand)
        };
        self.0.replace(owner, id, replace).await
    }

    /// Deletes a brand, if it exists.
    pub async fn remove(&self, owner: &Owner, id: &str) -> Result<()> {
        self.0.remove(owner, id).await.map(drop)
    }
}
