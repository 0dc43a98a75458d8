//! The identity behind a request. It comes from the API key alone; nothing else in a request can change it.

use belfry_core::ports::api_keys::{ApiKey, KeyLimits};
use belfry_core::ports::deliveries::Owner;

/// Starts the [`Caller::key_id`] of a dashboard user.
pub const DASHBOARD_USER_PREFIX: &str = "user:";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    pub tenant: String,
    pub environment: String,
    /// Scope of the caller's idempotency keys.
    pub namespace: String,
    /// The API key's public id, shown in timelines.
    pub key_id: String,
    /// Present for a restricted key. Work that it has started, such as a workflow's run, has no limits.
    pub only: Option<KeyLimits>,
}

impl Caller {
    #[must_use]
    pub fn from_api_key(key: &ApiKey) -> Self {
        Self {
            tenant: key.tenant.clone(),
            environment: key.environment.clone(),
            namespace: key.namespace.clone(),
            key_id: key.id.clone(),
            only: key.only.clone(),
        }
    }

    /// Builds a caller that acts for an owner without an API request. `name` appears in timelines.
    #[must_use]
    pub fn background(owner: &Owner, name: &str) -> Self {
        let Owner { tenant, environment } = owner.clone();
        Self { tenant, environment, namespace: String::new(), key_id: name.to_owned(), only: None }
    }

    /// Whether the caller is Belfry itself. Internal namespaces contain a space, which an API key's namespace never
    /// does.
    #[must_use]
    pub fn is_internal(&self) -> bool {
        self.namespace.contains(' ')
    }

    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner { tenant: self.tenant.clone(), environment: self.environment.clone() }
    }
}
