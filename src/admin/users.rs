//! Users and their sessions: one document, so that there is one first user and always a last admin.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::{PasswordHash, PasswordHasher, PasswordVerifier, SaltString};
use belfry_domain::{UnixMs, hex};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::logs::Log;
use super::{Admin, Result, in_time, key, locked};
use crate::ports::StoreError;
use crate::ports::clock::Boot;
use crate::ports::vault::Document;

pub const SESSION: Duration = Duration::from_secs(12 * 3_600);
const MOST_USERS: usize = 200;
const MOST_SESSIONS: usize = 8;
/// What another node has changed of a user holds here after this.
const BELIEVED: Duration = Duration::from_secs(3);
const FIRST_LINK: Duration = Duration::from_secs(3_600);
/// Under one name, on all nodes together.
const TRIES: (u32, Duration) = (5, Duration::from_secs(60));

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    Viewer,
    Support,
    Editor,
    Operator,
    Admin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Right {
    /// At figures, and at records with masked addresses.
    Look,
    /// One person: search by address, cancel, send again, unlock.
    Help,
    /// Send samples of templates.
    Edit,
    /// What touches many; and see messages, which is audited.
    Operate,
    Administer,
}

impl Role {
    #[must_use]
    pub const fn rights(self) -> &'static [Right] {
        use Right::{Administer, Edit, Help, Look, Operate};
        match self {
            Self::Viewer => &[Look],
            Self::Support => &[Look, Help],
            Self::Editor => &[Look, Edit],
            Self::Operator => &[Look, Help, Operate],
            Self::Admin => &[Look, Help, Edit, Operate, Administer],
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct User {
    role: Role,
    /// Argon2id, as a PHC string.
    password: String,
    /// The hash of each token, and its end; newest first.
    sessions: Vec<(String, UnixMs)>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Users(BTreeMap<String, User>);

impl Document for Users {
    fn kept_until(&self) -> Option<UnixMs> {
        None
    }
}

#[derive(Serialize, Deserialize)]
struct Tries {
    count: u32,
    until: UnixMs,
}

impl Document for Tries {
    fn kept_until(&self) -> Option<UnixMs> {
        Some(self.until)
    }
}

/// As this node read them last.
#[derive(Default)]
pub(super) struct Seen {
    users: Arc<Users>,
    until: Boot,
}

#[derive(Clone, Serialize)]
pub struct Session {
    pub name: String,
    pub role: Role,
    pub rights: &'static [Right],
    /// What a page of another origin cannot know.
    pub csrf: String,
}

/// Strangers must use up neither the tries nor the turns of somebody with a session or an operator's key.
#[derive(Clone, Copy)]
pub enum Asker {
    Stranger,
    Known,
}

pub enum Login {
    Token(String),
    Wrong,
    TooOften(Duration),
}

pub struct UserChange {
    pub name: String,
    /// Absent: the user goes.
    pub role: Option<Role>,
    /// A new one ends all sessions.
    pub password: Option<String>,
    pub only_as_first: bool,
}

fn digest(purpose: &str, token: &str) -> String {
    hex(&Sha256::digest(format!("{purpose} {token}")))
}

impl Users {
    fn session(&self, token: &str, now: UnixMs) -> Option<Session> {
        let hash = digest("session", token);
        let (name, user) =
            self.0.iter().find(|(_, user)| user.sessions.iter().any(|(of, until)| *of == hash && now < *until))?;
        Some(Session { name: name.clone(), role: user.role, rights: user.role.rights(), csrf: digest("csrf", token) })
    }

    /// `asked.password` is hashed.
    fn changed(mut self, asked: &UserChange) -> std::result::Result<Self, &'static str> {
        if asked.only_as_first && !self.0.is_empty() {
            return Err("This link has been used: sign in with a name and a password.");
        }
        let user = match (self.0.remove(&asked.name), asked.role, asked.password.clone()) {
            (_, None, _) => None,
            (_, Some(role), Some(password)) => Some(User { role, password, sessions: Vec::new() }),
            (Some(user), Some(role), None) => Some(User { role, ..user }),
            (None, Some(_), None) => return Err("A new user needs a password."),
        };
        self.0.extend(user.map(|user| (asked.name.clone(), user)));
        if self.0.len() > MOST_USERS {
            return Err("There are as many users as there may be: remove one.");
        }
        if self.0.values().any(|user| user.role == Role::Admin) {
            Ok(self)
        } else {
            Err("That is the last admin: make another first.")
        }
    }
}

impl Admin {
    async fn read_users(&self) -> Result<Arc<Users>> {
        let users = Arc::new(in_time(self.ports.vault.get(key("users", ""))).await?.unwrap_or_default());
        *locked(&self.users) = Seen { users: Arc::clone(&users), until: self.ports.clock.boot() + BELIEVED };
        Ok(users)
    }

    async fn change_users<R: Send>(&self, decide: impl Fn(&mut Users) -> R + Send + Sync) -> Result<R> {
        let said = self
            .ports
            .vault
            .change(key("users", "").into(), |users: &mut Option<Users>| decide(users.get_or_insert_default()))
            .await?;
        self.read_users().await.map(|_| said)
    }

    pub async fn users(&self) -> Result<BTreeMap<String, Role>> {
        Ok(self.read_users().await?.0.iter().map(|(name, user)| (name.clone(), user.role)).collect())
    }

    /// With the store away, who was signed in stays so: that is when the dashboard is needed.
    pub async fn session(&self, token: &str) -> Result<Option<Session>> {
        let now = self.ports.clock.now();
        let (known, until) = {
            let seen = locked(&self.users);
            (seen.users.session(token, now), seen.until)
        };
        if known.is_some() && self.ports.clock.boot() < until {
            return Ok(known);
        }
        self.read_users().await.map(|users| users.session(token, now)).or_else(|away| known.map(Some).ok_or(away))
    }

    /// What makes the first admin, while there is none.
    pub async fn first_token(&self) -> Result<Option<String>> {
        Ok(self
            .users()
            .await?
            .is_empty()
            .then(|| self.ports.vault.token(key("first", ""), &self.ports.clock.now().plus(FIRST_LINK))))
    }

    #[must_use]
    pub fn is_first_token(&self, token: &str) -> bool {
        self.ports.vault.open_token(key("first", ""), token) > Some(self.ports.clock.now())
    }

    /// Why not, where it is not done.
    pub async fn change_user(&self, mut asked: UserChange) -> Result<Option<&'static str>> {
        if let Some(password) = asked.password.take() {
            asked.password = Some(self.hashed(Asker::Known, password).await?);
        }
        self.change_users(|users| users.clone().changed(&asked).map(|next| *users = next).err()).await
    }

    /// Ends all its sessions, and leaves its role as it is by then.
    pub async fn set_password(&self, name: &str, password: String) -> Result<()> {
        let password = self.hashed(Asker::Known, password).await?;
        self.change_users(|users| {
            if let Some(user) = users.0.get_mut(name) {
                (user.password, user.sessions) = (password.clone(), Vec::new());
            }
        })
        .await
    }

    pub async fn log_in(&self, asker: Asker, name: &str, password: String) -> Result<Login> {
        let (now, of_tries) = (self.ports.clock.now(), key("tries", &format!("{} {name}", asker as u8)).into());
        let kept = self.read_users().await?.0.get(name).map(|user| user.password.clone());
        // The slow part first: it bounds what strangers can have written. It takes as long for a name that there is not.
        let is_right = match kept.clone() {
            Some(kept) => {
                self.slowly(asker, move || {
                    Some(
                        Argon2::default().verify_password(password.as_bytes(), &PasswordHash::new(&kept).ok()?).is_ok(),
                    )
                })
                .await?
            }
            None => self.hashed(asker, password).await.map(|_| false)?,
        };
        let count = |tries: &mut Option<Tries>| {
            tries.take_if(|it| it.until <= now);
            let it = tries.get_or_insert(Tries { count: 0, until: now.plus(TRIES.1) });
            let wait = (it.count >= TRIES.0).then(|| it.until.since(now));
            it.count += u32::from(!is_right);
            (wait, it.count)
        };
        let (wait, wrong) = self.ports.vault.change(of_tries, count).await?;
        if wait.is_none() && wrong == TRIES.0 && kept.is_some() {
            self.write(Log::Audit, &self.line(name, "held up for a minute", "wrong passwords")).await?;
        }
        match wait {
            Some(wait) => return Ok(Login::TooOften(wait)),
            None if !is_right => return Ok(Login::Wrong),
            None => {}
        }
        let token = hex(&self.random());
        let open = |users: &mut Users| {
            let user = users.0.get_mut(name).filter(|user| Some(&user.password) == kept.as_ref())?;
            user.sessions.insert(0, (digest("session", &token), now.plus(SESSION)));
            user.sessions.truncate(MOST_SESSIONS);
            Some(Login::Token(token.clone()))
        };
        Ok(self.change_users(open).await?.unwrap_or(Login::Wrong))
    }

    pub async fn log_out(&self, token: &str) -> Result<()> {
        let hash = digest("session", token);
        self.change_users(|users| users.0.values_mut().for_each(|user| user.sessions.retain(|(of, _)| *of != hash)))
            .await
    }

    fn random(&self) -> Vec<u8> {
        [(); 4].map(|()| self.ports.dice.roll().to_be_bytes()).concat()
    }

    async fn hashed(&self, asker: Asker, password: String) -> Result<String> {
        let salt = self.random();
        self.slowly(asker, move || {
            Some(
                Argon2::default()
                    .hash_password(password.as_bytes(), &SaltString::encode_b64(&salt).ok()?)
                    .ok()?
                    .to_string(),
            )
        })
        .await
    }

    async fn slowly<T: Send + 'static>(
        &self,
        asker: Asker,
        work: impl FnOnce() -> Option<T> + Send + 'static,
    ) -> Result<T> {
        // It goes with the work, which goes on when its request is dropped.
        let turn = Arc::clone(&self.hashing[asker as usize]).acquire_owned().await;
        let done = tokio::task::spawn_blocking(move || (work(), turn).0).await;
        done.ok().flatten().ok_or_else(|| StoreError::Corrupt("the hash of a password".into()))
    }
}
