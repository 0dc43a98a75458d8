//! Writes Ann's inbox as the document of a release before 0.3.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::clock::Clock as _;
use belfry_domain::inbox::MessageState;
use belfry_domain::{Key, UnixMs};
use belfry_inbox::Message;
use serde_json::{Value, json};

use crate::harness::{Harness, ann};

#[derive(Clone, serde::Serialize, serde::Deserialize)]
struct Json(Value);

impl Document for Json {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

pub struct InboxDocument {
    pub version: u64,
    /// Each with the version at which it was added.
    messages: Vec<(u64, Message)>,
    harness: Arc<Harness>,
}

impl InboxDocument {
    pub fn new(harness: &Arc<Harness>) -> Self {
        Self { version: 0, messages: Vec::new(), harness: harness.clone() }
    }

    fn next_version(&mut self) -> u64 {
        self.harness.clock.advance(Duration::from_millis(1));
        self.version = self.harness.clock.now().0.unsigned_abs();
        self.version
    }

    pub fn add(&mut self, message: Message) {
        if self.messages.iter().all(|(_, other)| other.id != message.id) {
            let version = self.next_version();
            self.messages.push((version, Message { version, ..message }));
        }
    }

    pub fn with_messages(mut self, numbers: Range<u64>) -> Self {
        for number in numbers {
            self.harness.clock.advance(Duration::from_millis(1));
            self.add(self.harness.message(number).message);
        }
        self
    }

    pub fn set_state(&mut self, id: Key, state: MessageState) {
        let version = self.next_version();
        for (_, message) in self.messages.iter_mut().filter(|(_, message)| message.id == id) {
            message.state = state;
            message.version = version;
        }
    }

    pub async fn store(&self, keys: &str) {
        let vault = self.harness.vault(keys);
        let put = async |key: Key, json: Value| {
            vault.replace(key.into(), |stored| *stored = Some(Json(json.clone()))).await.unwrap();
        };
        let mut entries = Vec::new();
        for (added, message) in &self.messages {
            let content = json!({"notification": message.notification, "class": message.group.class,
                "payload": message.payload, "at": message.created_at, "until": message.expires_at});
            put(message.id, content).await;
            entries.push(json!({"id": message.id, "delivery": message.delivery, "until": message.expires_at,
                "state": message.state, "added": added, "changed": message.version}));
        }
        put(ann().inbox_key(), json!({"version": self.version, "entries": entries})).await;
    }
}
