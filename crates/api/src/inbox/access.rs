//! Inbox authorisation.

use std::marker::PhantomData;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::{Key, UnixMs};
use belfry_inbox::Filter;

use crate::problem::Problem;
use crate::request::auth::Permission;
use crate::request::path::Id;
use crate::request::recipient_auth::{KeyOrToken, OwnInbox, other_app_problem, other_brand_problem};
use crate::state::{Api, SharedApi};

/// Access to the inbox named in the path, granted by the recipient's own token or by an API key with permission `P`.
pub(crate) struct InboxAccess<P> {
    pub recipient_ref: RecipientRef,
    /// When access expires. An open event stream must be closed at this time.
    pub expires_at: UnixMs,
    /// The messages that the caller may reach.
    pub scope: Filter,
    permission: PhantomData<P>,
}

impl<P: Permission> FromRequestParts<SharedApi> for InboxAccess<P> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let Id(recipient) = Id::<String>::from_request_parts(parts, api).await?;
        let auth = KeyOrToken::<P, OwnInbox>::from_request_parts(parts, api).await?;
        let recipient_ref = RecipientRef { owner: auth.owner, recipient };
        let brands = auth.brand.map_or_else(Vec::new, |brand| vec![brand, DEFAULT_BRAND.to_owned()]);
        let scope = Filter { brands, app: auth.app, ..Filter::default() };
        Ok(Self { recipient_ref, scope, expires_at: auth.expires_at, permission: PhantomData })
    }
}

impl<P: Permission> InboxAccess<P> {
    /// Limits a requested filter to the scope. Naming the token's brand is the same as naming none.
    pub fn restrict(&self, mut filter: Filter) -> Result<Filter, Problem> {
        let allowed = &self.scope.brands;
        if !allowed.is_empty() && filter.brands != [DEFAULT_BRAND] {
            if !filter.brands.iter().all(|brand| allowed.contains(brand)) {
                return Err(other_brand_problem());
            }
            filter.brands.clone_from(allowed);
        }
        match &self.scope.app {
            Some(app) if filter.app.get_or_insert_with(|| app.clone()) != app => Err(other_app_problem()),
            _ => Ok(filter),
        }
    }

    /// Leaves out the ids of messages outside the scope, which then count as unknown.
    pub async fn reachable(&self, api: &Api, ids: Vec<Key>) -> Result<Vec<Key>, Problem> {
        if self.scope.selects_all() {
            return Ok(ids);
        }
        let messages = api.call_store("inbox", api.deps.inboxes.find(&self.recipient_ref, &ids)).await?;
        Ok(messages.iter().filter(|message| self.scope.matches(&message.group)).map(|message| message.id).collect())
    }

    /// Returns how many of the inbox's `total` unread messages are in the scope.
    pub async fn unread(&self, api: &Api, total: u32) -> Result<u32, Problem> {
        if self.scope.selects_all() {
            return Ok(total);
        }
        Ok(api.call_store("inbox", api.deps.inboxes.counts(&self.recipient_ref, &self.scope)).await?.unread())
    }
}
