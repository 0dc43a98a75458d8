//! Topics: named sets of recipients.

use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Client, Error, Items, Request, Triggered};

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Topic {
    pub name: String,
    pub title: Option<String>,
    pub brand: Option<String>,
    pub subscribers: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Subscriber {
    pub recipient: String,
    pub muted: bool,
}

#[derive(Deserialize)]
struct SubscriberChangeCounts {
    added: u64,
    removed: u64,
}

impl Client {
    /// Subscribes up to 1,000 recipients, and returns how many were not subscribers before.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn subscribe(&self, topic: &str, recipients: &[&str]) -> Result<u64, Error> {
        Ok(self.change_subscribers(topic, &json!({ "add": recipients })).await?.added)
    }

    /// Unsubscribes up to 1,000 recipients, and returns how many were subscribers.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn unsubscribe(&self, topic: &str, recipients: &[&str]) -> Result<u64, Error> {
        Ok(self.change_subscribers(topic, &json!({ "remove": recipients })).await?.removed)
    }

    async fn change_subscribers(&self, topic: &str, changes: &Value) -> Result<SubscriberChangeCounts, Error> {
        let request = Request::new(Method::POST, &["topics", topic, "subscribers"]).repeatable();
        self.call(&request.json(changes)).await?.json()
    }

    /// Replaces a topic's title and brand.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn put_topic(&self, topic: &str, title: Option<&str>, brand: Option<&str>) -> Result<Topic, Error> {
        let body = json!({ "title": title, "brand": brand });
        self.call(&Request::new(Method::PUT, &["topics", topic]).json(&body)).await?.json()
    }

    /// Lists the topics that have subscribers, ordered by name.
    pub fn topics(&self) -> Items<Topic> {
        self.list(Request::new(Method::GET, &["topics"]))
    }

    /// Lists a topic's subscribers, ordered by id.
    pub fn subscribers(&self, topic: &str) -> Items<Subscriber> {
        self.list(Request::new(Method::GET, &["topics", topic, "subscribers"]))
    }

    /// Sends one notification to each subscriber. `notification` is the JSON body of `POST /v1/notifications` without
    /// `to`, and may have `actor` and `exclude`.
    ///
    /// # Errors
    /// After any error it is safe to send the same notification again under the same key.
    pub async fn notify_topic(&self, topic: &str, key: &str, notification: &Value) -> Result<Triggered, Error> {
        self.post_trigger(&["topics", topic, "notifications"], key, notification).await
    }
}
