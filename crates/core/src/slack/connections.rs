//! Stores each brand's Slack token as an encrypted document, and the events that report its revocation.

use std::sync::Arc;

use belfry_domain::{Key, Notification, UnixMs};
use serde::{Deserialize, Serialize};

use crate::brand::DEFAULT_BRAND;
use crate::crypto::vault::{Document, Vault};
use crate::observe::TelemetryEvent;
use crate::ports::StoreError;
use crate::ports::deliveries::Owner;
use crate::ports::documents::{DocumentKey, DocumentPart};

type Result<T> = std::result::Result<T, StoreError>;

const EVENT_PAGE_SIZE: u16 = 100;

/// Identifies a connection.
#[derive(Clone, Serialize, Deserialize)]
pub struct ConnectionRef {
    pub owner: Owner,
    pub brand: String,
}

impl ConnectionRef {
    /// A brand never falls back to the default brand's connection, which is another company's workspace.
    #[must_use]
    pub fn from_notification(notification: &Notification) -> Self {
        let brand = notification.brand.as_deref().unwrap_or(DEFAULT_BRAND).to_owned();
        Self { owner: Owner::from_notification(notification), brand }
    }

    fn document_key(&self) -> DocumentKey {
        DocumentKey::from(self.owner.definition_key("slack connection", &[&self.brand])).logged()
    }
}

/// Not `Debug`, because it has the token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    pub token: String,
    pub team_id: String,
    pub team_name: String,
    pub scopes: Vec<String>,
    pub connected_at: UnixMs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked_at: Option<UnixMs>,
}

impl Connection {
    #[must_use]
    pub fn has_scope(&self, name: &str) -> bool {
        self.scopes.iter().any(|scope| scope == name)
    }
}

impl Document for Connection {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// An event that a sink has yet to receive.
#[derive(Clone, Serialize, Deserialize)]
pub struct Revocation {
    pub id: Key,
    pub brand: String,
    pub team_id: String,
    pub at: UnixMs,
}

impl Document for Revocation {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// The connections of all owners. Nothing is cached, so a deleted token is not used again on any node. Every fallible
/// method fails with a [`StoreError`] and is safe to retry.
pub struct Connections(pub Arc<Vault>);

impl Connections {
    pub async fn get(&self, id: &ConnectionRef) -> Result<Option<Connection>> {
        self.0.get(id.document_key().key).await
    }

    pub async fn put(&self, id: &ConnectionRef, connection: &Connection) -> Result<()> {
        self.0.replace(id.document_key(), |stored| *stored = Some(connection.clone())).await
    }

    pub async fn remove(&self, id: &ConnectionRef) -> Result<()> {
        if self.0.read_sealed(id.document_key().key, DocumentPart::Stamp).await?.is_empty() {
            return Ok(());
        }
        self.0.remove(id.document_key()).await
    }

    /// Replaces `old` unless it has changed, and returns whether it did.
    pub async fn swap(&self, id: &ConnectionRef, old: &Connection, new: &Connection) -> Result<bool> {
        let swap = |stored: &mut Option<Connection>| {
            stored.as_mut().filter(|stored| **stored == *old).map(|stored| stored.clone_from(new)).is_some()
        };
        self.0.update(id.document_key(), swap).await
    }

    /// Marks `refused` as revoked unless it has been replaced, and stores an event for each of its owner's `sinks`.
    pub async fn revoke(
        &self,
        id: &ConnectionRef,
        refused: &Connection,
        sinks: &[(String, Owner)],
        at: UnixMs,
    ) -> Result<()> {
        let event_id = id.owner.definition_key("slack revocation", &[&id.brand, &refused.connected_at.0.to_string()]);
        let _turn = self.0.update_lock(event_id).acquire_owned().await;
        if self.get(id).await?.as_ref() != Some(refused) {
            return Ok(());
        }
        let event = Revocation { id: event_id, brand: id.brand.clone(), team_id: refused.team_id.clone(), at };
        // The events come first: after the mark, no call would repeat what a crash had left out.
        for (sink, owner) in sinks {
            if *owner == id.owner.in_generation(0) {
                self.0.replace(event_key(owner, sink, event_id), |stored| *stored = Some(event.clone())).await?;
            }
        }
        if self.swap(id, refused, &Connection { revoked_at: Some(at), ..refused.clone() }).await? {
            self.0.report(&TelemetryEvent::ConnectionRevoked { tenant: id.owner.tenant.clone(), brand: event.brand });
        }
        Ok(())
    }

    /// Returns some of the events that `sink` has yet to receive.
    pub async fn unpublished(&self, owner: &Owner, sink: &str) -> Result<Vec<Revocation>> {
        Ok(self.0.list_readable_page(event_list_key(owner, sink), None, EVENT_PAGE_SIZE).await?.0)
    }

    pub async fn mark_published(&self, owner: &Owner, sink: &str, event_id: Key) -> Result<()> {
        self.0.remove(event_key(owner, sink, event_id)).await
    }
}

/// Returns the key of the list of events that `sink` has yet to receive.
#[must_use]
pub fn event_list_key(owner: &Owner, sink: &str) -> Key {
    owner.definition_key("connection events", &[sink])
}

fn event_key(owner: &Owner, sink: &str, event_id: Key) -> DocumentKey {
    let key = owner.definition_key("connection event", &[sink, &event_id.to_string()]);
    DocumentKey::in_list(event_list_key(owner, sink), key)
}
