//! The rows that started broadcasts have yet to process. They are not deliveries yet, but a pause will also apply to
//! them once they are.

use belfry_core::policy::{OUTBOX_PROVIDER, Policy};
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{MAX_ACTIVE_PAGE_SIZE, broadcast_owner};
use belfry_domain::broadcast::{Broadcast, BroadcastState};
use belfry_domain::pause::Pause;
use belfry_domain::subject::CallSubject;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::json::{Node, Value, parse};
use futures::future::try_join_all;

use super::BroadcastService;
use super::row::NOTIFICATION_MEMBER;

/// Maximum number of pages of active broadcasts that are read.
const MAX_PAGES: usize = 4;

/// A running or paused broadcast, with the notification fields that a pause can match.
pub struct UnfinishedBroadcast {
    pub broadcast: Broadcast,
    template: Option<String>,
    group: String,
    /// Empty if the notification names no channels.
    channels: Vec<ChannelKind>,
}

impl UnfinishedBroadcast {
    /// Whether the pause would hold the remaining rows. A pause of a channel or a provider may hold only some of them.
    #[must_use]
    pub fn is_held_by(&self, pause: &Pause, policy: &Policy, now: UnixMs) -> bool {
        let Broadcast { tenant, environment, class, created_by, .. } = &self.broadcast;
        let is_exempt = policy.admission_rules(class).pause_exempt;
        let is_held = |channel: ChannelKind, provider: &str| {
            let subject = CallSubject {
                tenant,
                template: self.template.as_deref(),
                group: Some(&self.group),
                requested_by: Some(created_by),
                ..CallSubject::generic(class, channel, provider)
            };
            pause.applies_to(&subject, is_exempt, now)
        };
        let channels = if self.channels.is_empty() { ChannelKind::ALL } else { &self.channels };
        channels.iter().any(|channel| {
            let may_use_outbox = environment != "live" || !policy.routes.contains_key(channel);
            policy.channel_providers(*channel).any(|route| is_held(*channel, &route.provider))
                || (may_use_outbox && is_held(*channel, OUTBOX_PROVIDER))
        })
    }
}

impl BroadcastService {
    /// Returns all owners' started broadcasts that have rows left, and whether the list is complete.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn list_unfinished(&self) -> Result<(Vec<UnfinishedBroadcast>, bool), StoreError> {
        let (mut unfinished, mut cursor) = (Vec::new(), None::<String>);
        for _ in 0..MAX_PAGES {
            let mut page = self.store.list_active_broadcasts(cursor.as_deref(), MAX_ACTIVE_PAGE_SIZE).await?;
            page.broadcasts.retain(|broadcast| {
                matches!(broadcast.state, BroadcastState::Running | BroadcastState::Paused(_))
                    && broadcast.remaining_rows() > 0
            });
            let reads = page.broadcasts.into_iter().map(|broadcast| self.load_unfinished(broadcast));
            unfinished.extend(try_join_all(reads).await?);
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        Ok((unfinished, cursor.is_none()))
    }

    async fn load_unfinished(&self, broadcast: Broadcast) -> Result<UnfinishedBroadcast, StoreError> {
        let content = self.store.get_broadcast_content(&broadcast_owner(&broadcast), broadcast.id).await?;
        let content = content.unwrap_or_default();
        let request = parse(content.as_bytes()).ok();
        let notification_member = |name| request.as_ref()?.member(NOTIFICATION_MEMBER)?.member(name);
        let channels = match notification_member("channels").map(|node| &node.value) {
            Some(Value::List(names)) => names.iter().filter_map(|name| name.text()?.parse().ok()).collect(),
            _ => Vec::new(),
        };
        Ok(UnfinishedBroadcast {
            template: notification_member("template").and_then(Node::text).map(str::to_owned),
            group: notification_member("group")
                .and_then(Node::text)
                .map_or_else(|| broadcast.id.to_string(), str::to_owned),
            channels,
            broadcast,
        })
    }
}
