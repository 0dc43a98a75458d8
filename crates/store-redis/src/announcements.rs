//! Announces inbox changes on the wake-up channel, so that they need no other connection or ACL rule.

use async_trait::async_trait;
use belfry_core::ports::announcements::{Announcement, AnnouncementListener, Announcer};
use belfry_domain::Key;

use crate::client::{ScriptCall, WaitFor, wakes};
use crate::codec::Result;
use crate::store::RedisStore;

#[async_trait]
impl Announcer for RedisStore {
    async fn announce(&self, inboxes: &[Key]) -> Result<()> {
        let Some(first) = inboxes.first() else { return Ok(()) };
        let call = ScriptCall {
            script: &self.scripts.announce,
            keys: vec![self.key_names.sequence(self.key_names.shard_of(first))],
            args: vec![self.key_names.wake_channel().into(), wakes::encode_inboxes(inboxes, self.instance_id)],
            wait_for: WaitFor::Executed,
            generation: None,
        };
        self.client.run(call).await.map(drop)
    }

    fn listen(&self, listener: AnnouncementListener) {
        self.announcement_listener.get_or_init(|| listener);
    }
}

impl RedisStore {
    pub(super) fn receive_announcement(&self, announcement: Announcement) {
        if let Some(listener) = self.announcement_listener.get() {
            listener(announcement);
        }
    }
}
