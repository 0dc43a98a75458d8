//! What readers ask of an inbox, and what they get.

use belfry_domain::Key;
use serde::{Deserialize, Serialize};

use crate::{Counts, Folder, Group, Message};

/// Selects the groups that match one name of every list that is not empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filter {
    pub brands: Vec<String>,
    pub classes: Vec<String>,
    pub categories: Vec<String>,
    /// Leaves out the messages for other apps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
}

fn selects(names: &[String], name: Option<&str>) -> bool {
    names.is_empty() || names.iter().any(|selected| Some(selected.as_str()) == name)
}

impl Filter {
    #[must_use]
    pub fn selects_all(&self) -> bool {
        *self == Self::default()
    }

    #[must_use]
    pub fn matches(&self, group: &Group) -> bool {
        self.matches_scope(group.brand.as_deref(), group.app.as_deref())
            && selects(&self.classes, Some(&group.class))
            && selects(&self.categories, Some(group.category()))
    }

    pub(crate) fn matches_scope(&self, brand: Option<&str>, app: Option<&str>) -> bool {
        selects(&self.brands, brand) && self.app.as_deref().zip(app).is_none_or(|(selected, app)| selected == app)
    }

    pub(crate) fn select(&self, counts: &Counts) -> Counts {
        Counts(counts.0.iter().filter(|(group, _)| self.matches(group)).cloned().collect())
    }
}

#[derive(Clone, Debug)]
pub struct PageQuery {
    /// Only [`Inboxes`](crate::Inboxes) can filter.
    pub filter: Filter,
    pub folders: Vec<Folder>,
    pub cursor: Option<u64>,
    /// From 1 to [`MAX_PAGE_SIZE`](crate::MAX_PAGE_SIZE).
    pub limit: u16,
}

#[derive(Clone, Debug, Default)]
pub struct Page {
    /// Newest first.
    pub messages: Vec<Message>,
    pub next_cursor: Option<u64>,
    /// The unread messages that match the filter.
    pub unread: u32,
    /// The page reflects at least this version.
    pub version: u64,
}

/// Why a message is no longer shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Removal {
    Deleted,
    Withdrawn,
    Evicted,
    Expired,
    Snoozed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    Message(Box<Message>),
    Removed { id: Key, reason: Removal },
}

/// How much of an inbox's history a stream has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamPosition {
    pub version: u64,
    /// The head's epoch and sequence number, which only an open stream knows.
    pub(crate) head: Option<(u64, u32)>,
}

impl From<u64> for StreamPosition {
    fn from(version: u64) -> Self {
        Self { version, head: None }
    }
}

#[derive(Clone, Debug)]
pub struct Changes {
    /// Whether the events may be incomplete, so that the client must list the inbox again.
    pub is_reset: bool,
    /// Each changed message once, oldest change first, with the version from which to resume after it.
    pub events: Vec<(u64, Event)>,
    pub unread: u32,
    pub position: StreamPosition,
}
