//! The response bodies of the topic endpoints.

use belfry_core::ports::topics::{RecipientTopic, Subscriber, TopicPage, TopicSummary};
use belfry_directory::topic_details::TopicDetails;
use serde::Serialize;
use utoipa::ToSchema;

use super::request::encode_name_cursor;
use crate::paging::{Page, page};

/// What this request changed. A repeated request changes nothing and reports zero.
#[derive(Debug, Serialize, ToSchema)]
pub struct SubscribersChanged {
    /// The number of recipients in `add` that were not subscribed before.
    pub added: u32,
    /// The number of recipients in `remove` that were subscribed before.
    pub removed: u32,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Topic)]
pub struct TopicView {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    /// The number of subscribers, including those who have muted the topic.
    pub subscribers: u64,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Subscriber)]
pub struct SubscriberView {
    /// The recipient's ID.
    pub recipient: String,
    /// Whether the recipient has muted this topic.
    pub muted: bool,
}

/// A topic that a recipient subscribes to, has muted, or both.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = RecipientTopic)]
pub struct RecipientTopicView {
    pub topic: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    pub subscribed: bool,
    pub muted: bool,
}

impl From<(TopicSummary, TopicDetails)> for TopicView {
    fn from((topic, TopicDetails { title, brand }): (TopicSummary, TopicDetails)) -> Self {
        Self { name: topic.name, title, brand, subscribers: topic.subscriber_count }
    }
}

impl From<Subscriber> for SubscriberView {
    fn from(subscriber: Subscriber) -> Self {
        Self { recipient: subscriber.recipient, muted: subscriber.is_muted }
    }
}

impl From<(RecipientTopic, TopicDetails)> for RecipientTopicView {
    fn from((topic, TopicDetails { title, brand }): (RecipientTopic, TopicDetails)) -> Self {
        Self { topic: topic.topic, title, brand, subscribed: topic.is_subscribed, muted: topic.is_muted }
    }
}

page!(
    /// Topics, ordered by name.
    TopicList = Page<TopicView>
);

page!(
    /// A topic's subscribers, ordered by ID.
    SubscriberList = Page<SubscriberView>
);

page!(
    /// A recipient's topics, ordered by name.
    RecipientTopicList = Page<RecipientTopicView>
);

impl<T, View: From<T>> From<TopicPage<T>> for Page<View> {
    fn from(page: TopicPage<T>) -> Self {
        Self::new(page.items.into_iter().map(View::from), page.next_cursor.as_deref().map(encode_name_cursor))
    }
}
