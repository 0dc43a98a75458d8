//! Messages, and how they are grouped and counted. The serde names are the stored format.

use std::collections::BTreeSet;

use belfry_core::person::Person;
use belfry_domain::inbox::{MessageSources, MessageState};
use belfry_domain::{DeliveryId, Key, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

/// What filters select messages by.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// `default` for a message without a brand. `None` if the brand is unknown, as for a converted message.
    pub brand: Option<String>,
    pub class: String,
    /// `None` if it is the class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// `None` if it is for all apps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
}

impl Group {
    #[must_use]
    pub fn category(&self) -> &str {
        self.category.as_deref().unwrap_or(&self.class)
    }
}

/// Every message is in exactly one folder. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Folder {
    Unread = 0,
    Read = 1,
    Archived = 2,
    Snoozed = 3,
}

impl Folder {
    pub const ALL: [Self; 4] = [Self::Unread, Self::Read, Self::Archived, Self::Snoozed];
}

impl From<MessageState> for Folder {
    fn from(state: MessageState) -> Self {
        match state {
            MessageState::Unread => Self::Unread,
            MessageState::Read => Self::Read,
            MessageState::Archived => Self::Archived,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The key of the send that added the message.
    pub id: Key,
    pub notification: NotificationId,
    pub delivery: DeliveryId,
    pub group: Group,
    /// JSON text.
    pub payload: String,
    pub actor: Option<Person>,
    pub created_at: UnixMs,
    pub expires_at: UnixMs,
    pub state: MessageState,
    pub snoozed_until: Option<UnixMs>,
    pub completed_actions: BTreeSet<String>,
    /// The inbox's version at the message's last change, which is about the time of that change in milliseconds.
    pub version: u64,
}

impl Message {
    #[must_use]
    pub fn folder(&self) -> Folder {
        if self.snoozed_until.is_some() { Folder::Snoozed } else { self.state.into() }
    }

    pub(crate) fn changed_at(&self) -> UnixMs {
        UnixMs(self.version.cast_signed())
    }

    pub(crate) fn set_state(&mut self, state: MessageState) {
        self.state = state;
        if state == MessageState::Archived {
            self.snoozed_until = None;
        }
    }
}

/// A message to deliver.
#[derive(Clone, Debug)]
pub struct NewMessage {
    pub message: Message,
    pub sources: MessageSources,
    /// Until when the delivery may be repeated.
    pub retry_until: UnixMs,
    pub collapse: Option<Collapse>,
}

/// Of the messages with the same brand, app and key, an inbox shows only the newest.
#[derive(Clone, Copy, Debug)]
pub struct Collapse {
    pub key: Key,
    pub version: Option<i64>,
    /// Orders the messages that their versions do not.
    pub due_at: UnixMs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddResult {
    /// By this call or an earlier one.
    Added,
    /// Before it was ever shown.
    Withdrawn,
    /// A higher version arrived first.
    Superseded { by_version: i64 },
    /// The caller did not allow the commit.
    NotAllowed,
}

/// The number of messages in each folder of each group that has any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts(pub Vec<(Group, [u32; 4])>);

impl Counts {
    #[must_use]
    pub fn in_folder(&self, folder: Folder) -> u32 {
        self.0.iter().map(|(_, counts)| counts[folder as usize]).sum()
    }

    #[must_use]
    pub fn unread(&self) -> u32 {
        self.in_folder(Folder::Unread)
    }

    pub(crate) fn total(&self) -> u32 {
        self.0.iter().flat_map(|(_, counts)| counts).sum()
    }

    pub(crate) fn adjust(&mut self, message: &Message, delta: i32) {
        let index = self.0.iter().position(|(group, _)| *group == message.group).unwrap_or_else(|| {
            self.0.push((message.group.clone(), [0; 4]));
            self.0.len() - 1
        });
        let count = &mut self.0[index].1[message.folder() as usize];
        *count = count.saturating_add_signed(delta);
        self.0.retain(|(_, counts)| *counts != [0; 4]);
    }
}
