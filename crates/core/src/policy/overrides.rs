//! Operator overrides for providers. They apply on top of the configuration, on all nodes, until they are removed.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{Key, Pace, PacePlan, UnixMs};
use serde::{Deserialize, Serialize};

use super::Policy;
use crate::crypto::vault::{Document, Vault};
use crate::ports::StoreError;

/// All overrides, by provider name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderOverrides(pub BTreeMap<String, ProviderOverride>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderOverride {
    /// Maximum calls per second for all nodes together. It can only lower the configured limit.
    pub rate: Option<u32>,
    /// Whether the provider's messages are sent through another provider of their route, where there is one.
    pub diverted: bool,
    /// One of the provider's [`Policy::backups`], which joins its routes for the diversion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// See [`super::Route::diverts_unconfirmed`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub diverts_unconfirmed: bool,
    /// When a trial call on the provider's open circuit was last requested. A different value is a new request.
    #[serde(rename = "tried_at")]
    pub trial_requested_at: Option<UnixMs>,
}

impl Document for ProviderOverrides {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl ProviderOverride {
    pub const MAX_RATE: u32 = 100_000;

    fn rate_limit(&self) -> Option<Pace> {
        // A burst of at least two, so that one call is reserved for urgent messages.
        Pace::new(self.rate?, Duration::from_secs(1), Some((self.rate? / 10).max(2))).ok()
    }
}

impl ProviderOverrides {
    #[must_use]
    pub fn document_key() -> Key {
        derive_key(KeyKind::Document, &["admin", "orders", "", ""].map(str::as_bytes))
    }

    /// Loads the overrides. If they were encrypted with a key that is no longer configured, returns an empty set, so
    /// that the server can still start. The next override replaces the unreadable ones.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn load(vault: &Vault) -> Result<Self, StoreError> {
        match vault.get(Self::document_key()).await {
            Err(StoreError::Corrupt(_)) => Ok(Self::default()),
            result => Ok(result?.unwrap_or_default()),
        }
    }

    /// Applies the overrides to a configuration. Overrides for providers that it lacks are ignored.
    #[must_use]
    pub fn apply_to(&self, mut policy: Policy) -> Policy {
        // Backups join first, because they can have overrides too.
        for (name, overrides) in &self.0 {
            overrides.backup.iter().for_each(|backup| policy.add_backup(name, backup));
        }
        for (name, overrides) in &self.0 {
            if let (Some(provider), Some(limit)) = (policy.providers.get_mut(name), overrides.rate_limit()) {
                provider.pace =
                    Some(provider.pace.take().map_or(PacePlan::from(limit), |configured| configured.capped_at(limit)));
            }
            for route in policy.provider_lists_mut().flatten().filter(|route| route.provider == *name) {
                route.diverted = overrides.diverted;
                route.diverts_unconfirmed = overrides.diverted && overrides.diverts_unconfirmed;
            }
        }
        policy
    }
}
