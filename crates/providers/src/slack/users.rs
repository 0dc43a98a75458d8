//! Resolves an address to the id that Slack posts to.

use std::collections::HashMap;
use std::time::Duration;

use belfry_core::message::Address;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::slack::SlackAddress;
use belfry_domain::Key;
use parking_lot::{Mutex, MutexGuard};

use super::classify::Failure;
use super::workspace::Workspace;

const CACHE_LIFETIME: Duration = Duration::from_secs(3_600);
const MAX_CACHED_USERS: usize = 50_000;

/// User ids by a hash of the workspace and email address. Slack allows far fewer lookups than messages.
#[derive(Default)]
pub(super) struct UserCache {
    ids: HashMap<Key, String>,
    cleared_at: MonotonicTime,
}

fn lock(cache: &Mutex<UserCache>, now: MonotonicTime) -> MutexGuard<'_, UserCache> {
    let mut cache = cache.lock();
    if now >= cache.cleared_at + CACHE_LIFETIME || cache.ids.len() > MAX_CACHED_USERS {
        *cache = UserCache { ids: HashMap::new(), cleared_at: now };
    }
    cache
}

impl Workspace<'_> {
    /// Returns a channel's or a user's id. Ordinary lookups are paced, to leave some of Slack's limit for high priority.
    pub async fn resolve(&self, address: &Address, is_high_priority: bool) -> Result<String, Failure> {
        let email = match SlackAddress::parse(&address.0) {
            Some(SlackAddress::Channel(id) | SlackAddress::User(id)) => return Ok(id.to_owned()),
            Some(SlackAddress::Email(email)) => email,
            None => return Err(Failure::not_allowed("the address is not a Slack channel, user or email address")),
        };
        let key = self.key("user", email);
        let now = self.provider.clock.monotonic();
        if let Some(id) = lock(&self.provider.users, now).ids.get(&key) {
            return Ok(id.clone());
        }
        if !is_high_priority {
            let rate = (self.key("lookup rate", ""), self.provider.config.lookups_per_minute);
            self.provider.limits.acquire(&[rate], now).map_err(Failure::Wait)?;
        }
        let reply = self.query("users.lookupByEmail", &[("email", email)]).await?;
        let id = reply.text("/user/id").ok_or_else(|| Failure::unrecognised().without_effect())?;
        lock(&self.provider.users, now).ids.insert(key, id.clone());
        Ok(id)
    }
}
