//! Finds messages again by their metadata. Slack lets apps outside its Marketplace read only 15 messages a minute, so
//! a node's searches of one conversation share a [`Scan`].

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::{Key, UnixMs};
use parking_lot::Mutex;

use super::classify::Failure;
use super::scan::{IDLE_TIMEOUT, Query, Scan, Search};
use super::workspace::Workspace;

const UNREADABLE: [&str; 5] =
    ["missing_scope", "not_in_channel", "channel_not_found", "no_permission", "access_denied"];
const MAX_PAGES_PER_SEARCH: usize = 5;

#[derive(Default)]
struct Conversation {
    channel: Option<String>,
    scan: Scan,
}

type SharedConversation = Arc<tokio::sync::Mutex<Conversation>>;

/// The conversations that are being searched, each with the time of its last search.
#[derive(Default)]
pub(super) struct Conversations(Mutex<HashMap<Key, (SharedConversation, UnixMs)>>);

impl Conversations {
    fn get(&self, key: Key, now: UnixMs) -> SharedConversation {
        let mut conversations = self.0.lock();
        conversations.retain(|_, (_, used_at)| now.since(*used_at) < IDLE_TIMEOUT);
        let conversation = conversations.remove(&key).map(|(conversation, _)| conversation).unwrap_or_default();
        conversations.insert(key, (conversation.clone(), now));
        conversation
    }
}

impl Workspace<'_> {
    /// Searches a channel, or the conversation with a user. After [`Failure::Wait`], a repeat continues the search.
    pub async fn search(&self, target: &str, query: Query) -> Result<Search, Failure> {
        let scopes: &[&str] =
            if target.starts_with(['C', 'G']) { &["channels:history", "groups:history"] } else { &["im:history"] };
        if !scopes.iter().any(|scope| self.connection.has_scope(scope)) {
            return Ok(Search::Impossible);
        }
        let key = self.key("history", &format!("{} {target}", self.id.brand));
        let conversation = self.provider.conversations.get(key, self.provider.clock.now());
        // Searches take turns, because the page that one is reading may answer the next.
        let mut conversation = conversation.lock().await;
        match self.read_history(&mut conversation, target, query).await {
            Err(Failure::Refused(error)) => {
                // The cursor may have expired.
                *conversation = Conversation::default();
                if UNREADABLE.contains(&error.as_str()) { Ok(Search::Impossible) } else { Err(Failure::Refused(error)) }
            }
            result => result,
        }
    }

    async fn read_history(
        &self,
        conversation: &mut Conversation,
        target: &str,
        query: Query,
    ) -> Result<Search, Failure> {
        let Conversation { channel, scan } = conversation;
        if channel.is_none() && target.starts_with(['U', 'W']) {
            *channel = self.query("conversations.open", &[("users", target)]).await?.text("/channel/id");
        }
        let channel = channel.as_deref().unwrap_or(target);
        let clock = &self.provider.clock;
        for _ in 0..MAX_PAGES_PER_SEARCH {
            if let Some(answer) = scan.ask(query, clock.now()) {
                return Ok(answer);
            }
            let page = scan.next_page(clock.now());
            let oldest = (page.oldest.0 / 1_000).to_string();
            let mut arguments = vec![
                ("channel", channel),
                ("oldest", oldest.as_str()),
                ("include_all_metadata", "true"),
                ("limit", "500"),
            ];
            arguments.extend(page.cursor.as_deref().map(|cursor| ("cursor", cursor)));
            let reply = self.query("conversations.history", &arguments).await?;
            scan.add_page(page, channel, &reply);
        }
        scan.ask(query, clock.now()).ok_or(Failure::Wait(Duration::ZERO))
    }
}
