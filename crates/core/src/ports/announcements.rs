//! Tells the other nodes which inboxes have changed. An announcement is only a hint, and may be lost.

use async_trait::async_trait;
use belfry_domain::Key;

use super::StoreError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Announcement {
    /// Another node has changed this inbox.
    Changed(Key),
    /// Announcements may have been lost.
    Missed,
}

pub type AnnouncementListener = Box<dyn Fn(Announcement) + Send + Sync>;

#[async_trait]
pub trait Announcer: Send + Sync + 'static {
    async fn announce(&self, inboxes: &[Key]) -> Result<(), StoreError>;

    /// Sets the listener, which must not block. Only the first call has an effect.
    fn listen(&self, listener: AnnouncementListener);
}
