//! Storage for topics: named sets of recipient ids. A topic exists while it has subscribers, and a subscriber need not
//! be a stored recipient. Callers validate names and ids with [`crate::text::recipient_id::is_valid_id`].
//!
//! A subscription is written to the topic's list and to the recipient's list atomically.
//! [`RecipientStore::remove_recipient`](super::recipients::RecipientStore::remove_recipient) also removes the
//! recipient's subscriptions. Mutes are stored separately, so unsubscribing, subscribing again and deleting the topic
//! or the recipient all leave a mute in place.

use async_trait::async_trait;

use super::StoreError;
use super::deliveries::Owner;

/// Maximum number of ids, added and removed together, in one [`TopicStore::update_subscribers`] call.
pub const MAX_SUBSCRIBER_CHANGES: usize = 1_000;
/// Maximum number of items in a [`TopicPage`].
pub const MAX_TOPIC_PAGE_SIZE: u16 = 1_000;

/// Recipient ids to subscribe and to unsubscribe. No id is in both lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SubscriberChanges {
    pub add: Vec<String>,
    pub remove: Vec<String>,
}

/// The number of subscriptions that a call created and deleted. A retry does not count those of the earlier attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubscriberChangeCounts {
    pub added: u32,
    pub removed: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicSummary {
    pub name: String,
    /// Includes subscribers who have muted the topic.
    pub subscriber_count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subscriber {
    pub recipient: String,
    pub is_muted: bool,
}

/// A topic that a recipient subscribes to, has muted, or both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipientTopic {
    pub topic: String,
    pub is_subscribed: bool,
    pub is_muted: bool,
}

/// A page of a list in ascending byte order of topic name or recipient id. An item that exists throughout an iteration
/// appears exactly once, whatever else changes. A page may be short, or even empty, and still have a next cursor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicPage<T> {
    pub items: Vec<T>,
    /// The name or id to pass as `after` for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

impl<T> Default for TopicPage<T> {
    fn default() -> Self {
        Self { items: Vec::new(), next_cursor: None }
    }
}

/// Every write is durable on return and idempotent. After an error it may be partly applied, and a retry completes it.
/// Every read sees all writes acknowledged before the call, and fails if a shard that it needs is unavailable, so no
/// list silently omits an item. `after` is any name or id, existing or not; `limit` is at most [`MAX_TOPIC_PAGE_SIZE`].
#[async_trait]
pub trait TopicStore: Send + Sync + 'static {
    /// Subscribes and unsubscribes at most [`MAX_SUBSCRIBER_CHANGES`] recipients.
    async fn update_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        changes: &SubscriberChanges,
    ) -> Result<SubscriberChangeCounts, StoreError>;

    /// Removes all subscribers and returns their number. Takes effect at once and in bounded time, whatever the topic's
    /// size; later purges free the storage.
    async fn delete_topic(&self, owner: &Owner, topic: &str) -> Result<u64, StoreError>;

    /// Returns the number of subscribers, muted ones included; zero if the topic does not exist.
    async fn count_subscribers(&self, owner: &Owner, topic: &str) -> Result<u64, StoreError>;

    async fn list_topics(
        &self,
        owner: &Owner,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<TopicSummary>, StoreError>;

    async fn list_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<Subscriber>, StoreError>;

    async fn list_recipient_topics(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<RecipientTopic>, StoreError>;

    /// Mutes or unmutes a topic for a recipient, whether or not they subscribe to it.
    async fn set_topic_muted(
        &self,
        owner: &Owner,
        recipient: &str,
        topic: &str,
        is_muted: bool,
    ) -> Result<(), StoreError>;

    /// Deletes all of a recipient's subscriptions and mutes, in bounded steps.
    async fn erase_recipient_topics(&self, owner: &Owner, recipient: &str) -> Result<(), StoreError>;
}
