//! The title and brand of a topic: one encrypted document, which exists whether or not the topic has subscribers.

use std::sync::Arc;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::topics::{MAX_TOPIC_PAGE_SIZE, RecipientTopic, TopicPage, TopicStore};
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicDetails {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
}

impl Document for TopicDetails {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl TopicDetails {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether a token or page reaches the topic, given the brand that it is limited to.
    #[must_use]
    pub fn is_visible_to(&self, brand: Option<&str>) -> bool {
        brand.is_none() || self.brand.as_deref() == brand
    }
}

pub struct TopicDetailsStore(pub(crate) Arc<Vault>);

pub fn list_key(owner: &Owner) -> Key {
    owner.document_key("topics", &[])
}

fn document_key(owner: &Owner, topic: &str) -> DocumentKey {
    DocumentKey::in_list(list_key(owner), owner.document_key("topic", &[topic]))
}

impl TopicDetailsStore {
    /// Replaces the details. Empty ones take no space.
    pub async fn put(&self, owner: &Owner, topic: &str, details: &TopicDetails) -> Result<()> {
        if details.is_empty() {
            return self.0.remove(document_key(owner, topic)).await;
        }
        self.0.replace(document_key(owner, topic), |stored| *stored = Some(details.clone())).await
    }

    /// Replaces the details if `is_expected` accepts the stored ones, and then returns those.
    pub async fn put_if(
        &self,
        owner: &Owner,
        topic: &str,
        details: &TopicDetails,
        is_expected: impl Fn(&TopicDetails) -> bool + Sync,
    ) -> Result<Option<TopicDetails>> {
        let put = |stored: &mut Option<TopicDetails>| {
            let previous = Some(stored.clone().unwrap_or_default()).filter(&is_expected)?;
            *stored = Some(details.clone()).filter(|details| !details.is_empty());
            Some(previous)
        };
        self.0.replace(document_key(owner, topic), put).await
    }

    pub async fn get(&self, owner: &Owner, topic: &str) -> Result<TopicDetails> {
        Ok(self.get_all(owner, &[topic]).await?.pop().unwrap_or_default())
    }

    /// Returns one value per topic. Details whose encryption key is lost are empty, so that people can still mute.
    pub async fn get_all(&self, owner: &Owner, topics: &[&str]) -> Result<Vec<TopicDetails>> {
        let keys = topics.iter().map(|topic| document_key(owner, topic).key).collect();
        let reads = self.0.get_each(keys).await.into_iter();
        reads.map(|read| Ok(read.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default())).collect()
    }

    /// Returns a page of those of a recipient's topics that are visible to `brand`. The cursor names no other topic.
    pub async fn list_for_recipient(
        &self,
        topics: &dyn TopicStore,
        RecipientRef { owner, recipient }: &RecipientRef,
        brand: Option<&str>,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<(RecipientTopic, TopicDetails)>> {
        let read_size = if brand.is_some() { MAX_TOPIC_PAGE_SIZE } else { limit };
        let mut next_cursor = after.map(str::to_owned);
        let mut items = Vec::new();
        loop {
            let page = topics.list_recipient_topics(owner, recipient, next_cursor.as_deref(), read_size).await?;
            let names: Vec<&str> = page.items.iter().map(|item| item.topic.as_str()).collect();
            let details = self.get_all(owner, &names).await?;
            items.extend(page.items.into_iter().zip(details).filter(|(_, details)| details.is_visible_to(brand)));
            next_cursor = page.next_cursor;
            if items.len() > limit.into() {
                items.truncate(limit.into());
                return Ok(TopicPage { next_cursor: items.last().map(|(item, _)| item.topic.clone()), items });
            }
            if brand.is_none() || next_cursor.is_none() {
                return Ok(TopicPage { items, next_cursor });
            }
        }
    }
}
