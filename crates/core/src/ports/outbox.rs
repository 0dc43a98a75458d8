//! Storage for the messages that the outbox provider would have sent. The outbox mocks a real provider, so a duplicate
//! is stored as a second message, where a developer can see it.

use async_trait::async_trait;
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::deliveries::Owner;
use crate::message::RenderedContent;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboxMessage {
    /// Increases with every message.
    pub seq: u64,
    pub at: UnixMs,
    pub tenant: String,
    pub environment: String,
    pub channel: ChannelKind,
    pub notification: NotificationId,
    pub delivery: DeliveryId,
    /// The send key in hex; the same on every copy of one send.
    pub send_key: String,
    pub to: String,
    pub message: RenderedContent,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collapse: Option<String>,
}

/// Exclusive bounds on [`OutboxMessage::seq`].
#[derive(Clone, Copy, Debug, Default)]
pub struct SeqRange {
    pub after: Option<u64>,
    pub before: Option<u64>,
}

/// Normalises an address for case-insensitive comparison.
#[must_use]
pub fn fold_case(address: &str) -> String {
    address.to_lowercase()
}

#[async_trait]
pub trait OutboxStore: Send + Sync + 'static {
    /// Stores the message under the next `seq` and returns that `seq`. Keeps only the newest `max_messages`.
    async fn add(&self, message: OutboxMessage, max_messages: u32) -> Result<u64, StoreError>;
    /// Lists the newest messages whose `seq` is in `range`, newest first. `to` is compared case-insensitively.
    async fn list_range(
        &self,
        owner: &Owner,
        to: Option<&str>,
        range: SeqRange,
        limit: u16,
    ) -> Result<Vec<OutboxMessage>, StoreError>;
    /// Lists the newest messages; if `after` is given, only later ones.
    async fn list(
        &self,
        owner: &Owner,
        to: Option<&str>,
        after: Option<u64>,
        limit: u16,
    ) -> Result<Vec<OutboxMessage>, StoreError> {
        self.list_range(owner, to, SeqRange { after, before: None }, limit).await
    }
    /// Deletes matching messages and returns how many.
    async fn clear(&self, owner: &Owner, to: Option<&str>) -> Result<u64, StoreError>;
}
