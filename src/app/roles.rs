//! Node roles. Several nodes on one Redis can divide the work between them.

use std::fmt;
use std::str::FromStr;

use super::StartOptions;
use crate::config::{Config, StoreKind};

/// One part of the work that a node can take on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Serves the API and the web pages.
    Api,
    /// Claims due deliveries and calls the providers.
    Worker,
    /// Runs periodic jobs: reclaiming expired leases, closing receipt windows, reading bounce mailboxes, moving,
    /// purging and archiving records, measuring queue depths, and reconciling with providers' logs.
    Scheduler,
}

impl Role {
    pub const ALL: [Self; 3] = [Self::Api, Self::Worker, Self::Scheduler];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Worker => "worker",
            Self::Scheduler => "scheduler",
        }
    }
}

/// The non-empty set of a node's roles, as one flag per [`Role`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Roles([bool; 3]);

impl Roles {
    pub const ALL: Self = Self([true; 3]);

    #[must_use]
    pub const fn has(self, role: Role) -> bool {
        self.0[role as usize]
    }

    /// Whether all roles are set, as a single-node store requires.
    #[must_use]
    pub fn has_all(self) -> bool {
        self == Self::ALL
    }

    #[must_use]
    pub fn names(self) -> Vec<&'static str> {
        Role::ALL.into_iter().filter(|role| self.has(*role)).map(Role::name).collect()
    }
}

impl Default for Roles {
    fn default() -> Self {
        Self::ALL
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.names().join(","))
    }
}

impl fmt::Debug for Roles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Roles({self})")
    }
}

/// A role name is empty or unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid role; valid roles are api, worker and scheduler, as in --roles api,worker")]
pub struct ParseRoleError(String);

impl FromStr for Roles {
    type Err = ParseRoleError;

    fn from_str(text: &str) -> Result<Self, ParseRoleError> {
        let mut roles = Self([false; 3]);
        for role_name in text.split(',').map(str::trim) {
            let role = Role::ALL.into_iter().find(|role| role.name() == role_name);
            roles.0[role.ok_or_else(|| ParseRoleError(role_name.to_owned()))? as usize] = true;
        }
        Ok(roles)
    }
}

/// A single-node store requires a node with all roles.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "--roles: with SQLite or --ephemeral, a single node has exclusive use of the store and must have all roles: \
     omit --roles, or split the work across nodes with Redis (store.kind = \"redis\")"
)]
pub struct AllRolesRequiredError;

/// Checks the requested roles against the kind of store.
///
/// # Errors
/// Returns [`AllRolesRequiredError`] if the store allows only one node and a role is missing.
pub(super) fn validate_roles(config: &Config, options: StartOptions) -> Result<Roles, AllRolesRequiredError> {
    let is_single_node = options.ephemeral || config.store.kind == StoreKind::Sqlite;
    if options.roles.has_all() || !is_single_node { Ok(options.roles) } else { Err(AllRolesRequiredError) }
}
