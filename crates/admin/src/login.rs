//! Password checks and login throttling. Wrong passwords count against the client that sent them, never against the
//! user, so nobody can lock another user out. A client is identified by its browser token, if it has one from an
//! earlier sign-in as the same user, and otherwise by its network address.

use std::time::Duration;

use argon2::{Argon2, PasswordHash, PasswordVerifier as _};
use belfry_core::crypto::vault::Document;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::clients::ClientAddress;
use crate::logs::DeniedActor;
use crate::{Admin, Result, document_key, lock};

/// How long a browser token stays valid after signing in.
pub const BROWSER_TOKEN_TTL: Duration = Duration::from_secs(365 * 86_400);
/// The limit per client and user name, across all nodes.
const CLIENT_LIMIT: AttemptLimit = AttemptLimit { count: 5, window: Duration::from_secs(60) };
/// The limit on failed attempts for one user name, summed over all unknown browsers. Exceeding it suggests guessing
/// from many addresses, so [`STRICT_CLIENT_LIMIT`] then applies to each address.
const USER_NAME_LIMIT: AttemptLimit = AttemptLimit { count: 30, window: Duration::from_secs(3_600) };
const STRICT_CLIENT_LIMIT: AttemptLimit = AttemptLimit { count: 1, window: Duration::from_secs(15 * 60) };

/// A maximum number of failed attempts in a time window that begins with the first of them.
#[derive(Clone, Copy)]
struct AttemptLimit {
    count: u32,
    window: Duration,
}

#[derive(Serialize, Deserialize)]
struct FailedAttempts {
    count: u32,
    #[serde(rename = "until")]
    window_ends_at: UnixMs,
}

impl Document for FailedAttempts {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.window_ends_at)
    }
}

impl AttemptLimit {
    /// Returns the time left in the window, if the limit is reached.
    fn retry_after(self, attempts: Option<&FailedAttempts>, now: UnixMs) -> Option<Duration> {
        let blocking_attempts =
            attempts.filter(|attempts| attempts.count >= self.count && now < attempts.window_ends_at);
        blocking_attempts.map(|attempts| attempts.window_ends_at.since(now))
    }

    fn add_failure(self, attempts: &mut Option<FailedAttempts>, now: UnixMs) {
        attempts.take_if(|attempts| attempts.window_ends_at <= now);
        attempts.get_or_insert(FailedAttempts { count: 0, window_ends_at: now.plus(self.window) }).count += 1;
    }
}

#[derive(Clone, Copy)]
pub enum LoginRequester<'a> {
    /// An unauthenticated visitor, with the browser token that they presented, if any.
    Visitor(ClientAddress, Option<&'a str>),
    /// A requester who has a session, the first-admin link or an operator key.
    Trusted,
}

/// The password-hashing queue that a request waits in. The queues do not block each other.
#[derive(Clone, Copy)]
pub(super) enum HashQueue {
    /// Signed-in users and known browsers.
    Known,
    /// Unknown browsers at addresses that have not recently sent a wrong password.
    Unknown,
    /// Unknown browsers at addresses that have recently sent a wrong password.
    RecentlyFailed,
}

/// One password check.
struct LoginAttempt<'a> {
    name: &'a str,
    password: String,
    /// `None` if no user with a password has the name.
    stored_hash: Option<String>,
    /// Identifies the client whose failures are counted.
    client: String,
    limit: AttemptLimit,
    queue: HashQueue,
    actor: DeniedActor<'a>,
}

/// Proof that a user's password was verified, with the password hash at that time.
pub struct PasswordProof {
    pub(super) name: String,
    pub(super) hash: String,
}

pub enum LoginResult {
    Success(PasswordProof),
    WrongPassword,
    Throttled(Duration),
}

/// Returns the key that binds a browser token to one user name and password hash, so that someone who knew the old
/// password gets no extra attempts at the new one.
fn browser_token_key(name: &str, hash: &str) -> Key {
    document_key("browser", &format!("{name} {hash}"))
}

impl Admin {
    /// Issues a browser token after a successful password check.
    #[must_use]
    pub fn issue_browser_token(&self, PasswordProof { name, hash }: &PasswordProof) -> String {
        self.deps.vault.seal_token(
            browser_token_key(name, hash),
            &(self.deps.rng.next_u64(), self.deps.clock.now().plus(BROWSER_TOKEN_TTL)),
        )
    }

    pub async fn check_password(
        &self,
        requester: LoginRequester<'_>,
        name: &str,
        password: String,
    ) -> Result<LoginResult> {
        let stored_hash = self.password_hash(name).await?;
        let token_key = browser_token_key(name, stored_hash.as_deref().unwrap_or_default());
        let (limit, queue, actor) = (CLIENT_LIMIT, HashQueue::Known, DeniedActor::User(name));
        let attempt = LoginAttempt { name, password, stored_hash, client: "trusted".into(), limit, queue, actor };
        let LoginRequester::Visitor(address, token) = requester else { return self.check_attempt(attempt).await };
        match token.and_then(|token| self.deps.vault.open_token::<(u64, UnixMs)>(token_key, token)) {
            Some((browser_id, expires_at)) if self.deps.clock.now() < expires_at => {
                self.check_attempt(LoginAttempt { client: browser_id.to_string(), ..attempt }).await
            }
            _ => self.check_unknown_browser(address, attempt).await,
        }
    }

    async fn check_unknown_browser(&self, address: ClientAddress, attempt: LoginAttempt<'_>) -> Result<LoginResult> {
        let (vault, clock) = (&self.deps.vault, &self.deps.clock);
        let semaphore = lock(&self.clients).semaphore(address, clock.monotonic());
        let _permit = semaphore.acquire_owned().await;
        let name_key = document_key("name tries", attempt.name);
        let name_failures = vault.get::<FailedAttempts>(name_key).await?;
        let is_being_guessed = USER_NAME_LIMIT.retry_after(name_failures.as_ref(), clock.now()).is_some();
        let has_failed_recently = lock(&self.clients).has_failed_recently(address, clock.monotonic());
        let attempt = LoginAttempt {
            client: address.0.to_string(),
            limit: if is_being_guessed { STRICT_CLIENT_LIMIT } else { CLIENT_LIMIT },
            queue: if has_failed_recently { HashQueue::RecentlyFailed } else { HashQueue::Unknown },
            actor: DeniedActor::Client(address),
            ..attempt
        };
        let result = self.check_attempt(attempt).await?;
        if matches!(result, LoginResult::WrongPassword) {
            lock(&self.clients).record_failure(address, clock.monotonic());
            let now = clock.now();
            let add_failure = |attempts: &mut Option<FailedAttempts>| USER_NAME_LIMIT.add_failure(attempts, now);
            vault.update(name_key.into(), add_failure).await?;
        }
        Ok(result)
    }

    async fn check_attempt(&self, attempt: LoginAttempt<'_>) -> Result<LoginResult> {
        let LoginAttempt { name, password, stored_hash, client, limit, queue, actor } = attempt;
        let (vault, attempts_key) = (&self.deps.vault, document_key("tries", &format!("{client} {name}")));
        let earlier_failures = vault.get::<FailedAttempts>(attempts_key).await?;
        if let Some(retry_after) = limit.retry_after(earlier_failures.as_ref(), self.deps.clock.now()) {
            return Ok(LoginResult::Throttled(retry_after));
        }
        // Hash the password before recording the attempt: the slow hash limits how many store writes unauthenticated
        // clients can cause. It takes just as long for an unknown user name.
        let is_correct = match stored_hash.clone() {
            Some(stored_hash) => self.run_hashing(queue, move || verify_password(&password, &stored_hash)).await?,
            None => self.hash_password(queue, password).await.map(|_| false)?,
        };
        let now = self.deps.clock.now();
        // Check the limit again: many concurrent guesses may have passed the first check.
        let record_attempt = |attempts: &mut Option<FailedAttempts>| {
            let retry_after = limit.retry_after(attempts.as_ref(), now);
            if !is_correct {
                limit.add_failure(attempts, now);
            }
            (retry_after, limit.retry_after(attempts.as_ref(), now).is_some())
        };
        let (retry_after, limit_reached) = vault.update(attempts_key.into(), record_attempt).await?;
        match (retry_after, stored_hash) {
            (Some(retry_after), _) => Ok(LoginResult::Throttled(retry_after)),
            (None, Some(hash)) if is_correct => Ok(LoginResult::Success(PasswordProof { name: name.into(), hash })),
            (None, stored_hash) => {
                // Do not log an unknown name: it may be a password typed into the wrong field.
                let logged_name = if stored_hash.is_some() { name } else { "an unknown user" };
                let reason = if limit_reached { "wrong password: throttled" } else { "wrong password" };
                self.audit_denial(actor, &format!("sign in as {logged_name}"), reason).await;
                Ok(LoginResult::WrongPassword)
            }
        }
    }
}

fn verify_password(password: &str, stored_hash: &str) -> Option<bool> {
    Some(Argon2::default().verify_password(password.as_bytes(), &PasswordHash::new(stored_hash).ok()?).is_ok())
}
