//! Lists a store's owners, and counts their recipients.

use belfry_core::generation::Generations;
use belfry_core::ports::api_keys::MAX_KEY_PAGE_SIZE;
use belfry_core::ports::deliveries::Owner;
use belfry_store_redis::copy::RedisCopy;

use super::components::open_vault;
use super::stores::StoreBackend;
use super::{Stores, keys};
use crate::config::Config;

impl Stores {
    /// Returns the owners of all API keys, including revoked ones and the bootstrap key, in every generation.
    pub(super) async fn owners(&self, config: &Config) -> anyhow::Result<Vec<Owner>> {
        let vault = open_vault(config, self).await?;
        let mut owners = Vec::new();
        loop {
            let page = self.api_keys.list_owner_page(owners.last(), MAX_KEY_PAGE_SIZE).await?;
            if page.is_empty() {
                owners.push(Owner { tenant: keys::TENANT.into(), environment: keys::ENVIRONMENT.into() });
                for owner in owners.clone() {
                    let generations = 1..=Generations::load(&vault, &owner).await?.current;
                    owners.extend(generations.map(|generation| owner.in_generation(generation)));
                }
                return Ok(owners);
            }
            owners.extend(page);
        }
    }

    pub(crate) async fn count_recipients_in_redis(&self, config: &Config) -> anyhow::Result<u64> {
        let StoreBackend::Redis(store) = &self.backend else { return Ok(0) };
        Ok(RedisCopy::new(store.clone(), &self.owners(config).await?).count_recipients().await?)
    }
}
