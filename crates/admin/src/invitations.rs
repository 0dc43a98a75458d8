//! Single-use links with which colleagues choose their own password. An invitation is a user without a password, so
//! one write to the users' document both spends it and creates the account.
//!
//! The admin chooses the user name, because test messages are sent to it. Removing the user revokes the link, and an
//! expired invitation counts towards `MAX_USERS` until then.

use std::time::Duration;

use belfry_domain::{UnixMs, hex};
use serde::{Deserialize, Serialize};

use crate::login::{HashQueue, PasswordProof};
use crate::users::{MAX_USERS, Role, TOO_MANY_USERS_MESSAGE, User, Users, hash_token};
use crate::{Admin, Result};

pub const INVITATION_TTL: Duration = Duration::from_secs(7 * 86_400);

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Invitation {
    token_hash: String,
    pub(super) expires_at: UnixMs,
    /// The admin who made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    invited_by: Option<String>,
}

/// The account that an invitation creates.
#[derive(Serialize)]
pub struct Invitee {
    pub name: String,
    pub role: Role,
}

impl User {
    fn is_invited_with(&self, token: &str, now: UnixMs) -> bool {
        self.invitation.as_ref().is_some_and(|invitation| {
            now < invitation.expires_at && invitation.token_hash == hash_token("invitation", token)
        })
    }
}

impl Users {
    /// Ends the invitations of anyone who is no longer an admin, because they may have kept the link.
    pub(super) fn end_orphaned_invitations(&mut self) {
        let admins: Vec<String> =
            self.0.iter().filter(|(_, user)| user.is_active_admin()).map(|(name, _)| name.clone()).collect();
        self.0.retain(|_, user| {
            let inviter = user.invitation.as_ref().and_then(|invitation| invitation.invited_by.as_ref());
            inviter.is_none_or(|inviter| admins.contains(inviter))
        });
    }

    fn invite(&mut self, invitee: &Invitee, invitation: Invitation) -> std::result::Result<(), &'static str> {
        if self.0.get(&invitee.name).is_some_and(|user| user.invitation.is_none()) {
            return Err("A user with this name already exists. Edit or remove that user instead.");
        }
        self.0.remove(&invitee.name);
        if self.0.len() >= MAX_USERS {
            return Err(TOO_MANY_USERS_MESSAGE);
        }
        let mut user = User::new(invitee.role, String::new());
        user.invitation = Some(invitation);
        self.0.insert(invitee.name.clone(), user);
        Ok(())
    }
}

impl Admin {
    /// Returns the token of a new invitation, which replaces an earlier one for that name, or the reason for refusing.
    pub async fn invite(&self, invitee: &Invitee, inviter: &str) -> Result<std::result::Result<String, &'static str>> {
        let token = hex(&self.random_bytes());
        let invitation = Invitation {
            token_hash: hash_token("invitation", &token),
            expires_at: self.deps.clock.now().plus(INVITATION_TTL),
            invited_by: Some(inviter.to_owned()),
        };
        Ok(self.change_users(|users| users.invite(invitee, invitation.clone())).await?.map(|()| token))
    }

    /// Returns `None` if the invitation was used, revoked or replaced, or has expired.
    pub async fn find_invitee(&self, token: &str) -> Result<Option<Invitee>> {
        let users = self.read_users().await?;
        let now = self.deps.clock.now();
        let invited_user = users.0.iter().find(|(_, user)| user.is_invited_with(token, now));
        Ok(invited_user.map(|(name, user)| Invitee { name: name.clone(), role: user.role }))
    }

    /// Sets the invitee's password. Returns `None` if the invitation is no longer valid.
    pub async fn accept_invitation(&self, token: &str, password: String) -> Result<Option<PasswordProof>> {
        let hash = self.hash_password(HashQueue::Known, password).await?;
        let now = self.deps.clock.now();
        let accept = |users: &mut Users| {
            let (name, user) = users.0.iter_mut().find(|(_, user)| user.is_invited_with(token, now))?;
            *user = User::new(user.role, hash.clone());
            Some(PasswordProof { name: name.clone(), hash: hash.clone() })
        };
        self.change_users(accept).await
    }
}
