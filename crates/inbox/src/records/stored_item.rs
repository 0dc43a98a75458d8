//! The stored format of an [`Item`]. There is one per message, so names are short and defaults are omitted.

use std::collections::BTreeSet;

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::person::Person;
use belfry_domain::inbox::{MessageSources, MessageState};
use belfry_domain::{DeliveryId, Key, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

use super::layout::{Edit, Item};
use crate::{Group, Message};

/// A time or version, in milliseconds after `created_at`.
type Offset = i64;

#[derive(Serialize, Deserialize)]
pub(super) struct StoredItem {
    #[serde(rename = "h")]
    inbox: Key,
    #[serde(rename = "i")]
    id: Key,
    #[serde(rename = "n")]
    notification: Key,
    #[serde(rename = "d")]
    delivery: Key,
    /// Omitted for the default brand, and empty for an unknown one.
    #[serde(rename = "b", skip_serializing_if = "Option::is_none")]
    brand: Option<String>,
    #[serde(rename = "c")]
    class: String,
    #[serde(rename = "g", skip_serializing_if = "Option::is_none")]
    category: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    app: Option<String>,
    #[serde(rename = "m")]
    payload: String,
    #[serde(rename = "w", skip_serializing_if = "Option::is_none")]
    actor: Option<Person>,
    #[serde(rename = "t")]
    created_at: UnixMs,
    #[serde(rename = "u")]
    expires_at: Offset,
    #[serde(rename = "r")]
    retry_until: Offset,
    #[serde(rename = "k")]
    source_keys: Vec<Key>,
    #[serde(rename = "q", default, skip_serializing_if = "is_default")]
    requested_at: Offset,
    #[serde(rename = "y", skip_serializing_if = "Option::is_none")]
    sequence: Option<i64>,
    #[serde(rename = "p")]
    position: u32,
    #[serde(rename = "a", default, skip_serializing_if = "is_default")]
    added: Offset,
    #[serde(rename = "v", default, skip_serializing_if = "is_default")]
    version: Offset,
    #[serde(rename = "s", skip_serializing_if = "Option::is_none")]
    state: Option<MessageState>,
    #[serde(rename = "z", skip_serializing_if = "Option::is_none")]
    snoozed_until: Option<Offset>,
    #[serde(rename = "x", default, skip_serializing_if = "is_default")]
    completed_actions: BTreeSet<String>,
    #[serde(rename = "e", skip_serializing_if = "Option::is_none")]
    edit: Option<Edit>,
    #[serde(rename = "o", skip_serializing_if = "Option::is_none")]
    seen_at: Option<Offset>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl From<Item> for StoredItem {
    fn from(item: Item) -> Self {
        let Item { inbox, message, sources, retry_until, position, added, edit, seen_at } = item;
        let offset = |at: UnixMs| at.0.wrapping_sub(message.created_at.0);
        Self {
            inbox,
            id: message.id,
            notification: message.notification.0,
            delivery: message.delivery.0,
            brand: Some(message.group.brand.unwrap_or_default()).filter(|brand| brand != DEFAULT_BRAND),
            class: message.group.class,
            category: message.group.category,
            app: message.group.app,
            payload: message.payload,
            actor: message.actor,
            created_at: message.created_at,
            expires_at: offset(message.expires_at),
            retry_until: offset(retry_until),
            source_keys: sources.keys,
            requested_at: offset(sources.at),
            sequence: sources.sequence,
            position,
            added: offset(UnixMs(added.cast_signed())),
            version: offset(UnixMs(message.version.cast_signed())),
            state: Some(message.state).filter(|state| *state != MessageState::Unread),
            snoozed_until: message.snoozed_until.map(offset),
            completed_actions: message.completed_actions,
            edit,
            seen_at: seen_at.map(offset),
        }
    }
}

impl From<StoredItem> for Item {
    fn from(stored: StoredItem) -> Self {
        let time = |offset: Offset| UnixMs(stored.created_at.0.wrapping_add(offset));
        let brand = Some(stored.brand.unwrap_or_else(|| DEFAULT_BRAND.into())).filter(|brand| !brand.is_empty());
        let message = Message {
            id: stored.id,
            notification: NotificationId(stored.notification),
            delivery: DeliveryId(stored.delivery),
            group: Group { brand, class: stored.class, category: stored.category, app: stored.app },
            payload: stored.payload,
            actor: stored.actor,
            created_at: stored.created_at,
            expires_at: time(stored.expires_at),
            state: stored.state.unwrap_or(MessageState::Unread),
            snoozed_until: stored.snoozed_until.map(time),
            completed_actions: stored.completed_actions,
            version: time(stored.version).0.cast_unsigned(),
        };
        Self {
            inbox: stored.inbox,
            message,
            sources: MessageSources {
                keys: stored.source_keys,
                at: time(stored.requested_at),
                sequence: stored.sequence,
            },
            retry_until: time(stored.retry_until),
            position: stored.position,
            added: time(stored.added).0.cast_unsigned(),
            edit: stored.edit,
            seen_at: stored.seen_at.map(time),
        }
    }
}
