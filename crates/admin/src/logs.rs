//! The dashboard's human-readable logs, newest first. Keys decrease with time, so neither paging nor deleting expired
//! entries needs a search.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::clock::{MonotonicTime, Rng};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::clients::ClientAddress;
use crate::{Admin, Result, STORE_TIMEOUT, document_key, lock};

/// Maximum number of denials that one node logs per actor in each [`DENIAL_WINDOW`]. This stops a client that is denied
/// in a loop from filling the store.
const MAX_LOGGED_DENIALS: u32 = 30;
const DENIAL_WINDOW: Duration = Duration::from_secs(3_600);
/// Maximum number of users whose denials are counted separately. Further users share one count.
const MAX_TRACKED_USERS: usize = 256;
/// Maximum number of API keys, and of client addresses, whose denials are counted separately. It is low because an
/// attacker can obtain any number of either.
const MAX_TRACKED_KEYS_OR_CLIENTS: usize = 8;

/// The party whose request was denied.
#[derive(Clone, Copy)]
pub enum DeniedActor<'a> {
    User(&'a str),
    /// The API key with this public id.
    ApiKey(&'a str),
    /// An unauthenticated client at this address.
    Client(ClientAddress),
    /// A person whom the identity provider has authenticated as this subject, but who has no user name.
    Subject(&'a str),
}

/// For each actor of one kind, the number of denials and when the window began.
#[derive(Default)]
struct ActorCounts(BTreeMap<String, (u32, MonotonicTime)>);

impl ActorCounts {
    /// Counts a denial and returns the actor's count. Actors beyond `max_actors` share the entry `""`.
    fn increment(&mut self, actor: &str, max_actors: usize, now: MonotonicTime) -> u32 {
        self.0.retain(|_, (_, since)| now.saturating_sub(*since) < DENIAL_WINDOW);
        let actor = if self.0.len() < max_actors || self.0.contains_key(actor) { actor } else { "" };
        let (count, _) = self.0.entry(actor.into()).or_insert((0, now));
        *count = count.saturating_add(1);
        *count
    }
}

/// Each kind of actor is counted separately, so that a flood from one kind cannot hide another kind's denials.
#[derive(Default)]
pub(super) struct DenialCounts {
    users: ActorCounts,
    api_keys: ActorCounts,
    clients: ActorCounts,
}

impl DenialCounts {
    fn increment(&mut self, actor: DeniedActor<'_>, now: MonotonicTime) -> u32 {
        match actor {
            DeniedActor::User(name) | DeniedActor::Subject(name) => self.users.increment(name, MAX_TRACKED_USERS, now),
            DeniedActor::ApiKey(id) => self.api_keys.increment(id, MAX_TRACKED_KEYS_OR_CLIENTS, now),
            DeniedActor::Client(address) => {
                self.clients.increment(&address.0.to_string(), MAX_TRACKED_KEYS_OR_CLIENTS, now)
            }
        }
    }
}

/// The actor name for unauthenticated clients. It is not a valid user name. The value is stored in the audit log, where
/// programs match on it, so it must not change.
const UNAUTHENTICATED_ACTOR: &str = "a stranger";

#[derive(Clone, Copy, Debug)]
pub enum LogKind {
    Audit,
    /// Operational events: node starts, reloads, pauses, circuit changes, failovers and notes.
    Annotations,
    /// Send requests that received a 4xx response from a release before 0.8.
    Refused,
}

impl LogKind {
    pub(super) fn list_key(self) -> Key {
        document_key(
            "log",
            match self {
                Self::Audit => "audit",
                Self::Annotations => "marks",
                Self::Refused => "refused",
            },
        )
    }

    const fn retention(self) -> Duration {
        Duration::from_secs(
            86_400
                * match self {
                    Self::Audit => 400,
                    Self::Annotations => 90,
                    Self::Refused => 3,
                },
        )
    }

    fn entry_key(self, at: UnixMs, nonce: u32) -> DocumentKey {
        let mut bytes = [0; 12];
        bytes[..8].copy_from_slice(&(!at.0).to_be_bytes());
        bytes[8..].copy_from_slice(&nonce.to_be_bytes());
        DocumentKey::in_list(self.list_key(), Key::from_bytes(bytes))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub struct LogLine {
    pub at: UnixMs,
    #[serde(rename = "who")]
    pub actor: String,
    #[serde(rename = "what")]
    pub action: String,
    #[serde(rename = "why")]
    pub reason: String,
    /// The HTTP status of the response, if there was one.
    pub status: Option<u16>,
    nonce: u32,
}

impl LogLine {
    #[must_use]
    pub fn new(at: UnixMs, rng: &dyn Rng, actor: &str, action: &str, reason: &str) -> Self {
        let [actor, action, reason] = [actor, action, reason].map(|text| text.chars().take(1_000).collect());
        Self { at, actor, action, reason, status: None, nonce: rng.next_u64() as u32 }
    }

    /// Stores the line as it is. Writing the same line again overwrites the first copy.
    pub async fn store(&self, vault: &Vault, kind: LogKind) -> Result<()> {
        vault.update(kind.entry_key(self.at, self.nonce), |stored| *stored = Some(self.clone())).await
    }
}

impl Document for LogLine {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Admin {
    #[must_use]
    pub fn new_log_line(&self, actor: &str, action: &str, reason: &str) -> LogLine {
        LogLine::new(self.deps.clock.now(), &*self.deps.rng, actor, action, reason)
    }

    /// Stores a log line without recipients' ids.
    pub async fn write_log(&self, kind: LogKind, line: &LogLine) -> Result<()> {
        LogLine { action: self.conceal_recipients(&line.action), ..line.clone() }.store(&self.deps.vault, kind).await
    }

    /// Records a denial in the audit log, on a best-effort basis: the request is denied even if this fails. Returns
    /// whether the actor is still within the limit on logged denials.
    pub async fn audit_denial(&self, actor: DeniedActor<'_>, action: &str, reason: &str) -> bool {
        let count = lock(&self.denials).increment(actor, self.deps.clock.monotonic());
        let (actor, origin) = match actor {
            DeniedActor::User(name) | DeniedActor::ApiKey(name) => (name, String::new()),
            DeniedActor::Client(address) => (UNAUTHENTICATED_ACTOR, format!(" (from {})", address.0)),
            DeniedActor::Subject(subject) => (UNAUTHENTICATED_ACTOR, format!(" (subject {subject})")),
        };
        let limit_note =
            if count == MAX_LOGGED_DENIALS { " (further denials for this actor are not logged this hour)" } else { "" };
        if count <= MAX_LOGGED_DENIALS {
            let line = LogLine {
                status: Some(403),
                ..self.new_log_line(actor, action, &format!("Denied{limit_note}: {reason}{origin}"))
            };
            with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.write_log(LogKind::Audit, &line)).await.ok();
        }
        count <= MAX_LOGGED_DENIALS
    }

    pub async fn read_log(&self, kind: LogKind, after: Option<Key>) -> Result<(Vec<LogLine>, Option<Key>)> {
        self.deps.vault.list_page(kind.list_key(), after, 100).await
    }

    /// Deletes up to 100 expired lines from each log.
    pub(super) async fn sweep_logs(&self) -> Result<()> {
        for kind in [LogKind::Audit, LogKind::Annotations, LogKind::Refused] {
            let (vault, cutoff_key) =
                (&self.deps.vault, kind.entry_key(self.deps.clock.now().minus(kind.retention()), 0).key);
            let expired_keys = vault.documents.list_document_keys(kind.list_key(), Some(cutoff_key), 100).await?;
            futures::future::try_join_all(
                expired_keys.into_iter().map(|key| vault.remove(DocumentKey::in_list(kind.list_key(), key))),
            )
            .await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn denial_logging_is_bounded_separately_per_actor_kind() {
        let (mut counts, now) = (DenialCounts::default(), MonotonicTime::ZERO);
        let client =
            |number: u32| DeniedActor::Client(ClientAddress(std::net::Ipv4Addr::from_bits(number % 100).into()));
        let logged_count =
            (0..10_000).filter(|number| counts.increment(client(*number), now) <= MAX_LOGGED_DENIALS).count();
        assert_eq!(logged_count, 270);
        assert_eq!(counts.increment(DeniedActor::User("ada"), now), 1);
        assert_eq!(counts.increment(DeniedActor::ApiKey("key_1"), now), 1);
        assert_eq!(counts.increment(client(99), now + DENIAL_WINDOW), 1);
    }
}
