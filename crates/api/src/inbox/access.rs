//! Inbox authorisation.

use std::marker::PhantomData;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::UnixMs;

use crate::notifications::Id;
use crate::problem::Problem;
use crate::request::auth::Permission;
use crate::request::recipient_auth::{KeyOrToken, OwnInbox};
use crate::state::SharedApi;

/// Access to the inbox named in the path, granted by the recipient's own token or by an API key with permission `P`.
pub(super) struct InboxAccess<P> {
    pub recipient_ref: RecipientRef,
    /// When access expires. An open event stream must be closed at this time.
    pub expires_at: UnixMs,
    permission: PhantomData<P>,
}

impl<P: Permission> FromRequestParts<SharedApi> for InboxAccess<P> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let Id(recipient) = Id::<String>::from_request_parts(parts, api).await?;
        let auth = KeyOrToken::<P, OwnInbox>::from_request_parts(parts, api).await?;
        let recipient_ref = RecipientRef { owner: auth.owner, recipient };
        Ok(Self { recipient_ref, expires_at: auth.expires_at, permission: PhantomData })
    }
}
