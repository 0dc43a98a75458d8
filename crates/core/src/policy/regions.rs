//! Decides which region an intent belongs to. Regions share no store, so a duplicate is recognised only in the region
//! that got the first copy. The decision depends only on the configuration and the request, so it is the same in every
//! region.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The `[region]` configuration. Without a `name`, regions are disabled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Regions {
    /// This node's region.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The region for intents that no rule matches. If absent, the region that receives the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default: Option<String>,
    pub foreign_events: ForeignEvents,
    /// Each region's base URL.
    pub urls: BTreeMap<String, String>,
    /// The region of each tenant that is pinned to a single region.
    pub tenants: BTreeMap<String, String>,
    /// Recipient id prefixes, by region.
    pub recipients: BTreeMap<String, Vec<String>>,
}

/// What to do with a queued event that belongs to another region, since no caller waits for a response to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ForeignEvents {
    #[default]
    DeadLetter,
    /// Ignore the event; its own region reads the same stream.
    Skip,
}

/// The region that a tenant or intent belongs to, when that is not this node's region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HomeRegion {
    pub region: String,
    /// Without a trailing slash.
    pub url: String,
}

impl Regions {
    #[must_use]
    pub const fn is_enabled(&self) -> bool {
        self.name.is_some()
    }

    /// Returns the region that a tenant is pinned to, if that is not this one.
    #[must_use]
    pub fn tenant_home(&self, tenant: &str) -> Option<HomeRegion> {
        self.resolve_remote_region(self.tenants.get(tenant)?)
    }

    /// Returns the region that an intent belongs to, if that is not this one. The tenant decides first, then the
    /// longest prefix of the recipient's id, then the default.
    #[must_use]
    pub fn intent_home(&self, tenant: &str, recipient: Option<&str>) -> Option<HomeRegion> {
        let region_by_recipient = || {
            let recipient = recipient?;
            let prefix_region_pairs = self
                .recipients
                .iter()
                .flat_map(|(region, prefixes)| prefixes.iter().map(move |prefix| (prefix, region)));
            let matching_prefixes = prefix_region_pairs.filter(|(prefix, _)| recipient.starts_with(prefix.as_str()));
            matching_prefixes.max_by_key(|(prefix, _)| prefix.len()).map(|(_, region)| region)
        };
        self.resolve_remote_region(self.tenants.get(tenant).or_else(region_by_recipient).or(self.default.as_ref())?)
    }

    fn resolve_remote_region(&self, region: &str) -> Option<HomeRegion> {
        let url = self.urls.get(region).filter(|_| self.name.as_deref() != Some(region))?;
        Some(HomeRegion { region: region.to_owned(), url: url.trim_end_matches('/').to_owned() })
    }
}
