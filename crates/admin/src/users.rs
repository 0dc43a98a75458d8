//! Dashboard users and their sessions. All are stored in one document, so that the first admin can be created only
//! once and the last admin cannot be removed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use argon2::{Argon2, PasswordHasher as _};
use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::{UnixMs, hex, sha256};
use serde::{Deserialize, Serialize};

use crate::invitations::Invitation;
use crate::login::{HashQueue, PasswordProof};
use crate::sso::Identity;
use crate::support_access::SupportAccess;
use crate::{Admin, Result, STORE_TIMEOUT, document_key, lock};

pub const SESSION_TTL: Duration = Duration::from_secs(12 * 3_600);
pub(super) const MAX_USERS: usize = 200;
const MAX_SESSIONS_PER_USER: usize = 8;
/// How long users are cached. A change made on another node takes effect here within this time.
const USER_CACHE_TTL: Duration = Duration::from_secs(3);
const FIRST_ADMIN_LINK_TTL: Duration = Duration::from_secs(3_600);
pub(super) const TOO_MANY_USERS_MESSAGE: &str = "The maximum number of users is reached. Remove one first.";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    Viewer,
    Support,
    Editor,
    /// A product manager.
    Manager,
    Operator,
    Admin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DashboardPermission {
    /// View statistics, and records with masked addresses.
    #[serde(rename = "look")]
    View,
    /// Help a single recipient: search by address, cancel, send again, unlock.
    #[serde(rename = "help")]
    Support,
    /// Edit and publish templates, and send samples of them.
    Edit,
    /// Create, preview, start, pause and abort broadcasts.
    Broadcast,
    /// View the content of the tests that one has sent to oneself.
    OpenOwnTests,
    /// View one message or one recipient's addresses, with a reason. Never a login code.
    Reveal,
    /// Add and correct profiles.
    EditProfiles,
    /// Perform actions that affect many recipients, and see addresses and subjects in lists (which is audited).
    Operate,
    Administer,
}

impl Role {
    #[must_use]
    pub const fn permissions(self) -> &'static [DashboardPermission] {
        use DashboardPermission::{
            Administer, Broadcast, Edit, EditProfiles, OpenOwnTests, Operate, Reveal, Support, View,
        };
        match self {
            Self::Viewer => &[View],
            Self::Support => &[View, Support],
            Self::Editor => &[View, Edit],
            Self::Manager => &[View, Edit, Broadcast, OpenOwnTests],
            Self::Operator => &[View, Support, Broadcast, Reveal, EditProfiles, Operate],
            Self::Admin => &[View, Support, Edit, Broadcast, OpenOwnTests, Reveal, EditProfiles, Operate, Administer],
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct User {
    pub(super) role: Role,
    /// The Argon2id hash as a PHC string; empty if the user has a `subject` or an `invitation`.
    #[serde(rename = "password")]
    password_hash: String,
    /// The identity provider's issuer and subject, for a single sign-on user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    /// Each session's token hash and expiry, newest first.
    sessions: Vec<(String, UnixMs)>,
    /// Set until an invited user has chosen a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) invitation: Option<Invitation>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Users(pub(super) BTreeMap<String, User>);

impl Document for Users {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// The users as this node last read them.
#[derive(Default)]
pub(super) struct UserCache {
    users: Arc<Users>,
    support_access: SupportAccess,
    expires_at: MonotonicTime,
}

impl UserCache {
    fn find_session(&self, token: &str, now: UnixMs) -> Option<Session> {
        let mut session = self.users.find_session(token, now)?;
        if session.role == Role::Support {
            session.permissions.extend(self.support_access.permissions());
        }
        Some(session)
    }
}

#[derive(Clone, Serialize)]
pub struct Session {
    pub name: String,
    pub role: Role,
    #[serde(rename = "rights")]
    pub permissions: Vec<DashboardPermission>,
    /// The CSRF token, which a page from another origin cannot know.
    #[serde(rename = "csrf")]
    pub csrf_token: String,
    pub has_password: bool,
}

#[derive(Serialize)]
pub struct UserSummary {
    role: Role,
    has_password: bool,
    /// When the link of a user who has not accepted their invitation expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    invited_until: Option<UnixMs>,
}

pub struct UserChange {
    pub name: String,
    /// `None` deletes the user.
    pub role: Option<Role>,
    /// Setting a new password ends all of the user's sessions.
    pub password: Option<String>,
    pub only_if_no_admin: bool,
}

pub(super) fn hash_token(purpose: &str, token: &str) -> String {
    hex(&sha256(format!("{purpose} {token}")))
}

/// Whether `name` is a valid user name. The caller must have lowercased it.
#[must_use]
pub fn is_valid_user_name(name: &str) -> bool {
    (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-+@'".contains(&byte))
}

impl User {
    pub(super) const fn new(role: Role, password_hash: String) -> Self {
        Self { role, password_hash, subject: None, sessions: Vec::new(), invitation: None }
    }

    const fn has_password(&self) -> bool {
        self.subject.is_none() && self.invitation.is_none()
    }

    pub(super) fn is_active_admin(&self) -> bool {
        self.role == Role::Admin && self.invitation.is_none()
    }

    fn add_session(&mut self, token: &str, now: UnixMs) {
        self.sessions.insert(0, (hash_token("session", token), now.plus(SESSION_TTL)));
        self.sessions.truncate(MAX_SESSIONS_PER_USER);
    }
}

impl Users {
    fn has_admin(&self) -> bool {
        self.0.values().any(User::is_active_admin)
    }

    /// Creates or updates a single sign-on user. Never takes over the name of a password user or of another subject.
    fn upsert_sso_user(
        &mut self,
        identity: &Identity,
        role: Role,
        now: UnixMs,
    ) -> std::result::Result<&mut User, &'static str> {
        // Drop non-admin single sign-on users with no active session, and this subject's entries under any other user
        // name.
        self.0.retain(|name, user| match &user.subject {
            Some(subject) if *subject == identity.subject => *name == identity.name,
            Some(_) => user.role == Role::Admin || user.sessions.iter().any(|(_, expires_at)| now < *expires_at),
            None => true,
        });
        if self.0.len() >= MAX_USERS && !self.0.contains_key(&identity.name) {
            return Err(TOO_MANY_USERS_MESSAGE);
        }
        let new_user = User { subject: Some(identity.subject.clone()), ..User::new(role, String::new()) };
        let user = self.0.entry(identity.name.clone()).or_insert(new_user);
        if user.subject.as_ref() != Some(&identity.subject) {
            return Err("Another user has this name. An admin must remove that user first.");
        }
        user.role = role;
        Ok(user)
    }

    fn find_session(&self, token: &str, now: UnixMs) -> Option<Session> {
        let hash = hash_token("session", token);
        let (name, user) = self.0.iter().find(|(_, user)| {
            user.sessions.iter().any(|(session_hash, expires_at)| *session_hash == hash && now < *expires_at)
        })?;
        let (role, csrf_token, has_password) = (user.role, hash_token("csrf", token), user.subject.is_none());
        Some(Session { name: name.clone(), role, permissions: role.permissions().to_vec(), csrf_token, has_password })
    }

    /// Applies the change, whose `password` must already be hashed.
    fn with_change(mut self, change: &UserChange) -> std::result::Result<Self, &'static str> {
        if change.only_if_no_admin && self.has_admin() {
            return Err("This link has already been used. Sign in with a name and password.");
        }
        let user = match (self.0.remove(&change.name), change.role, change.password.clone()) {
            (_, None, _) => None,
            (_, Some(role), Some(password)) => Some(User::new(role, password)),
            (Some(User { subject: Some(_), .. }), Some(_), None) => {
                return Err("This user's role comes from the identity provider: change it there.");
            }
            (Some(user), Some(role), None) => Some(User { role, ..user }),
            (None, Some(_), None) => return Err("A new user needs a password."),
        };
        self.0.extend(user.map(|user| (change.name.clone(), user)));
        if self.0.len() > MAX_USERS {
            return Err(TOO_MANY_USERS_MESSAGE);
        }
        if self.has_admin() {
            Ok(self)
        } else {
            Err("The last admin cannot be removed or demoted. Create another admin first.")
        }
    }
}

impl Admin {
    pub(super) async fn read_users(&self) -> Result<Arc<Users>> {
        let vault = &self.deps.vault;
        let reads = futures::future::try_join(vault.get(document_key("users", "")), SupportAccess::load(vault));
        let (users, support_access) = with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, reads).await?;
        let users: Arc<Users> = Arc::new(users.unwrap_or_default());
        let expires_at = self.deps.clock.monotonic() + USER_CACHE_TTL;
        *lock(&self.user_cache) = UserCache { users: Arc::clone(&users), support_access, expires_at };
        Ok(users)
    }

    pub(super) async fn change_users<R: Send>(&self, update: impl Fn(&mut Users) -> R + Send + Sync) -> Result<R> {
        let result = self
            .deps
            .vault
            .update(DocumentKey::from(document_key("users", "")).logged(), |users: &mut Option<Users>| {
                let users = users.get_or_insert_default();
                let result = update(users);
                users.end_orphaned_invitations();
                result
            })
            .await?;
        self.read_users().await.map(|_| result)
    }

    pub async fn list_users(&self) -> Result<BTreeMap<String, UserSummary>> {
        let summarize = |user: &User| UserSummary {
            role: user.role,
            has_password: user.has_password(),
            invited_until: user.invitation.as_ref().map(|invitation| invitation.expires_at),
        };
        Ok(self.read_users().await?.0.iter().map(|(name, user)| (name.clone(), summarize(user))).collect())
    }

    /// Returns the password hash of a password user.
    pub(super) async fn password_hash(&self, name: &str) -> Result<Option<String>> {
        Ok(self
            .read_users()
            .await?
            .0
            .get(name)
            .filter(|user| user.has_password())
            .map(|user| user.password_hash.clone()))
    }

    /// Looks up a session. While the store is unavailable, cached sessions stay valid, because operators need the
    /// dashboard during an outage.
    pub async fn find_session(&self, token: &str) -> Result<Option<Session>> {
        let now = self.deps.clock.now();
        let (cached_session, cache_expires_at) = {
            let cache = lock(&self.user_cache);
            (cache.find_session(token, now), cache.expires_at)
        };
        if cached_session.is_some() && self.deps.clock.monotonic() < cache_expires_at {
            return Ok(cached_session);
        }
        self.read_users()
            .await
            .map(|_| lock(&self.user_cache).find_session(token, now))
            .or_else(|error| cached_session.map(Some).ok_or(error))
    }

    /// Returns a token for creating the first admin, as long as there is no admin.
    pub async fn first_admin_token(&self) -> Result<Option<String>> {
        let issue_token =
            || self.deps.vault.seal_token(document_key("first", ""), &self.deps.clock.now().plus(FIRST_ADMIN_LINK_TTL));
        Ok((!self.read_users().await?.has_admin()).then(issue_token))
    }

    #[must_use]
    pub fn is_first_admin_token(&self, token: &str) -> bool {
        self.deps.vault.open_token(document_key("first", ""), token) > Some(self.deps.clock.now())
    }

    /// Creates, updates or deletes a user. Returns the reason if the change is rejected.
    pub async fn change_user(&self, mut change: UserChange) -> Result<Option<&'static str>> {
        if let Some(password) = change.password.take() {
            change.password = Some(self.hash_password(HashQueue::Known, password).await?);
        }
        self.change_users(|users| users.clone().with_change(&change).map(|updated_users| *users = updated_users).err())
            .await
    }

    /// Sets a new password and ends all of the user's sessions, leaving the current role unchanged. Returns `None` if
    /// the password has changed since the old one was verified.
    pub async fn set_password(&self, old_proof: PasswordProof, password: String) -> Result<Option<PasswordProof>> {
        let hash = self.hash_password(HashQueue::Known, password).await?;
        let replace_password = |users: &mut Users| {
            let user = users.0.get_mut(&old_proof.name).filter(|user| user.password_hash == old_proof.hash)?;
            (user.password_hash, user.sessions) = (hash.clone(), Vec::new());
            Some(PasswordProof { name: old_proof.name.clone(), hash: hash.clone() })
        };
        self.change_users(replace_password).await
    }

    /// Opens a session and returns its token. Returns `None` if the password has changed since it was verified.
    pub async fn open_session(&self, proof: &PasswordProof) -> Result<Option<String>> {
        let (token, now) = (hex(&self.random_bytes()), self.deps.clock.now());
        let start_session = |users: &mut Users| {
            users
                .0
                .get_mut(&proof.name)
                .filter(|user| user.password_hash == proof.hash)
                .map(|user| user.add_session(&token, now))
        };
        Ok(self.change_users(start_session).await?.map(|()| token))
    }

    /// Opens a session for a single sign-on user and returns its token, or the reason for refusing. The role also
    /// applies to the user's other sessions. A manager is an editor while the store cannot hold that role.
    pub async fn open_sso_session(
        &self,
        identity: &Identity,
        role: Role,
    ) -> Result<std::result::Result<String, &'static str>> {
        let (token, now) = (hex(&self.random_bytes()), self.deps.clock.now());
        let start_session =
            |users: &mut Users| users.upsert_sso_user(identity, role, now).map(|user| user.add_session(&token, now));
        Ok(self.change_users(start_session).await?.map(|()| token))
    }

    /// Removes a single sign-on user whom the provider no longer grants a role, ending their sessions.
    pub async fn remove_sso_user(&self, identity: &Identity) -> Result<()> {
        self.change_users(|users| users.0.retain(|_, user| user.subject.as_ref() != Some(&identity.subject))).await
    }

    pub async fn log_out(&self, token: &str) -> Result<()> {
        let hash = hash_token("session", token);
        self.change_users(|users| {
            users.0.values_mut().for_each(|user| user.sessions.retain(|(session_hash, _)| *session_hash != hash))
        })
        .await
    }

    pub(super) fn random_bytes(&self) -> Vec<u8> {
        [(); 4].map(|()| self.deps.rng.next_u64().to_be_bytes()).concat()
    }

    pub(super) async fn hash_password(&self, queue: HashQueue, password: String) -> Result<String> {
        let salt = self.random_bytes();
        self.run_hashing(queue, move || {
            Some(Argon2::default().hash_password_with_salt(password.as_bytes(), &salt).ok()?.to_string())
        })
        .await
    }

    /// Runs `work` on a blocking thread once `queue`'s permit is free. A result of `None` becomes an error.
    pub(super) async fn run_hashing<T: Send + 'static>(
        &self,
        queue: HashQueue,
        work: impl FnOnce() -> Option<T> + Send + 'static,
    ) -> Result<T> {
        // The permit moves into the blocking task, which keeps running even if the request is dropped.
        let permit = Arc::clone(&self.hash_permits[queue as usize]).acquire_owned().await;
        let result = tokio::task::spawn_blocking(move || (work(), permit).0).await;
        result.ok().flatten().ok_or_else(|| StoreError::Corrupt("password hashing failed".into()))
    }
}
