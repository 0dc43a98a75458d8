//! Categories: what recipients opt out of, such as "Mentions". A tenant defines them at run time, each within a class.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_domain::UnixMs;
use belfry_domain::engagement::Track;
use belfry_domain::frequency::Frequency;
use belfry_domain::preferences::ChannelToggles;
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::document_cache::DocumentCache;
use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::deliveries::Owner;

/// Maximum number of categories per tenant and environment.
pub const MAX_CATEGORIES: usize = 100;
/// The same, including deleted ones.
pub const MAX_NAMES: usize = 1_000;
/// Maximum number of owners whose categories a node keeps in memory.
const MAX_CACHED_OWNERS: usize = 1_024;
/// An owner's categories are one document, because a settings page needs them all.
const DOCUMENT_NAME: &str = "all";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Category {
    pub name: String,
    /// The class, which decides guarantee, priority and caps.
    pub class: String,
    /// By lowercase language tag.
    pub titles: BTreeMap<String, String>,
    pub defaults: ChannelToggles,
    /// The frequencies that recipients can choose from. The first is the default.
    pub frequencies: Vec<Frequency>,
    /// Replaces the class's setting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub track: Option<Track>,
}

/// One owner's categories, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Categories {
    pub live: BTreeMap<String, Category>,
    /// Kept without their titles, so that a name stays in its class and accepted messages keep their defaults.
    pub deleted: BTreeMap<String, Category>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PutCategoryResult {
    Created,
    Replaced,
    /// The name belongs, or belonged, to a category of this class.
    OtherClass(String),
    TooMany,
}

impl Categories {
    /// Returns a category, even a deleted one.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<&Category> {
        self.live.get(name).or_else(|| self.deleted.get(name))
    }

    pub fn put(&mut self, category: &Category) -> PutCategoryResult {
        let is_new = !self.live.contains_key(&category.name);
        match self.find(&category.name) {
            Some(known) if known.class != category.class => return PutCategoryResult::OtherClass(known.class.clone()),
            None if self.live.len() + self.deleted.len() >= MAX_NAMES => return PutCategoryResult::TooMany,
            _ if is_new && self.live.len() >= MAX_CATEGORIES => return PutCategoryResult::TooMany,
            _ => {}
        }
        self.deleted.remove(&category.name);
        self.live.insert(category.name.clone(), category.clone());
        if is_new { PutCategoryResult::Created } else { PutCategoryResult::Replaced }
    }

    fn remove(&mut self, name: &str) {
        if let Some((name, category)) = self.live.remove_entry(name) {
            self.deleted.insert(name, Category { titles: BTreeMap::new(), ..category });
        }
    }
}

impl Document for Categories {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// The categories of all owners.
pub struct CategoryStore(DocumentCache<Categories>);

impl CategoryStore {
    #[must_use]
    pub fn new(vault: Arc<Vault>, clock: Arc<dyn Clock>) -> Self {
        Self(DocumentCache::new("categories", MAX_CACHED_OWNERS, vault, clock))
    }

    /// Returns the owner's categories from the cache, which can lag another node's change by up to two seconds.
    pub async fn all(&self, owner: &Owner) -> Result<Arc<Categories>, StoreError> {
        Ok(self.0.get(owner, DOCUMENT_NAME).await?.unwrap_or_default())
    }

    /// Returns a category from the cache, unless it is deleted.
    pub async fn get(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Category>>, StoreError> {
        Ok(self.all(owner).await?.live.get(name).cloned().map(Arc::new))
    }

    /// Reads the owner's categories from the store, bypassing the cache.
    pub async fn read(&self, owner: &Owner) -> Result<Categories, StoreError> {
        Ok(self.0.read(owner, DOCUMENT_NAME).await?.unwrap_or_default())
    }

    /// See [`DocumentCache::invalidate`].
    pub async fn invalidate(&self, owner: &Owner) -> Result<(), StoreError> {
        self.0.invalidate(owner).await
    }

    /// Creates or replaces a category. Fails if the others' encryption key is missing, rather than lose them.
    pub async fn put(&self, owner: &Owner, category: &Category) -> Result<PutCategoryResult, StoreError> {
        self.0.update(owner, DOCUMENT_NAME, |stored| stored.get_or_insert_default().put(category)).await
    }

    /// Like [`Self::put`], but returns `None` if `is_expected` rejects the stored category.
    pub async fn put_if(
        &self,
        owner: &Owner,
        category: &Category,
        is_expected: impl Fn(Option<&Category>) -> bool + Sync,
    ) -> Result<Option<PutCategoryResult>, StoreError> {
        let put = |stored: &mut Option<Categories>| {
            let categories = stored.get_or_insert_default();
            is_expected(categories.live.get(&category.name)).then(|| categories.put(category))
        };
        self.0.update(owner, DOCUMENT_NAME, put).await
    }

    pub async fn remove(&self, owner: &Owner, name: &str) -> Result<(), StoreError> {
        self.0.update(owner, DOCUMENT_NAME, |stored| stored.iter_mut().for_each(|all| all.remove(name))).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn live_and_deleted_categories_are_bounded() {
        let category = |index: usize| Category { name: index.to_string(), ..Category::default() };
        let mut categories = Categories::default();
        for index in 0..MAX_NAMES {
            if let Some(oldest) = index.checked_sub(MAX_CATEGORIES) {
                assert_eq!(categories.put(&category(index)), PutCategoryResult::TooMany);
                assert_eq!(categories.put(&category(oldest)), PutCategoryResult::Replaced);
                categories.remove(&oldest.to_string());
            }
            assert_eq!(categories.put(&category(index)), PutCategoryResult::Created);
        }
        categories.remove(&(MAX_NAMES - 1).to_string());
        assert_eq!(categories.put(&category(MAX_NAMES)), PutCategoryResult::TooMany);
        assert_eq!(categories.put(&category(0)), PutCategoryResult::Created);
    }
}
