//! Wake-ups: pub/sub messages that signal that a delivery may have become due, or that inboxes have changed. Scripts
//! publish them, and a dedicated connection receives them. A lost wake-up only costs one poll interval.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::deliveries::DueUrgency;
use belfry_domain::Key;
use futures::StreamExt as _;
use tokio::time::{Instant, sleep_until, timeout};

use super::errors::RedisErrorKind;
use super::node::RedisNode;
use super::topology::ServerMap;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Delay between attempts to subscribe.
const RESUBSCRIBE_DELAY: Duration = Duration::from_millis(500);
/// How often to check that a quiet server is still reachable and still a primary.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wake {
    Shard {
        shard: u16,
        /// Random id of the node that caused the wake-up.
        origin: u64,
        urgency: DueUrgency,
    },
    /// An inbox has changed.
    Inbox { inbox: Key, origin: u64 },
    /// Wake-ups may have been missed, so all shards must be polled.
    Missed,
}

pub(super) async fn listen(servers: Arc<ServerMap>, on_wake: Arc<dyn Fn(Wake) + Send + Sync>) {
    let mut last_reported_error = None;
    loop {
        let started_at = Instant::now();
        if let Err(error) = subscribe(&servers, &on_wake).await {
            // Other failures also affect the store's calls, which report them.
            if error.is_refusal() && last_reported_error.replace(error.clone()).as_ref() != Some(&error) {
                tracing::warn!(code = error.code(), "the wake-up subscription failed: {error}");
            } else {
                tracing::debug!(code = error.code(), "the wake-up subscription failed: {error}");
            }
        }
        sleep_until(started_at + RESUBSCRIBE_DELAY).await;
    }
}

/// Receives wake-ups until the connection ends or the primary changes.
async fn subscribe(servers: &ServerMap, on_wake: &Arc<dyn Fn(Wake) + Send + Sync>) -> Result<(), RedisErrorKind> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    let primaries = servers.primaries(deadline).await?;
    let node = primaries.nodes.first().ok_or(RedisErrorKind::NoServer)?;
    let connection = servers.dialer().connect_pubsub(&node.server.address, deadline).await?;
    let (mut sink, mut messages) = connection.split();
    let channel = format!("{}:wake", servers.settings.prefix);
    timeout(CONNECT_TIMEOUT, sink.subscribe(channel)).await.map_err(|_| RedisErrorKind::Timeout)??;
    on_wake(Wake::Missed);
    let mut next_check = Instant::now() + LIVENESS_INTERVAL;
    loop {
        tokio::select! {
            biased;
            () = sleep_until(next_check) => {
                if !is_still_primary(servers, node) {
                    return Ok(());
                }
                timeout(CONNECT_TIMEOUT, sink.ping::<redis::Value>()).await.map_err(|_| RedisErrorKind::Timeout)??;
                next_check = Instant::now() + LIVENESS_INTERVAL;
            }
            message = messages.next() => {
                let message = message.ok_or(RedisErrorKind::Disconnected)?;
                let text = std::str::from_utf8(message.get_payload_bytes()).unwrap_or_default();
                match parse_inboxes(text) {
                    Some(wakes) => wakes.into_iter().for_each(|wake| on_wake(wake)),
                    None => on_wake(parse_wake(text).unwrap_or(Wake::Missed)),
                }
            }
        }
    }
}

/// Encodes the message that scripts publish. They append `!` if the wake-up is urgent.
#[must_use]
pub fn encode_wake(shard: u16, origin: u64) -> Vec<u8> {
    format!("{shard} {origin}").into_bytes()
}

/// Encodes the announcement of changed inboxes.
#[must_use]
pub fn encode_inboxes(inboxes: &[Key], origin: u64) -> Vec<u8> {
    let keys: Vec<String> = inboxes.iter().map(Key::to_string).collect();
    format!("inbox {origin} {}", keys.join(" ")).into_bytes()
}

fn parse_inboxes(text: &str) -> Option<Vec<Wake>> {
    let mut words = text.strip_prefix("inbox ")?.split(' ');
    let origin = words.next()?.parse().ok()?;
    words.map(|key| Some(Wake::Inbox { inbox: key.parse().ok()?, origin })).collect()
}

fn parse_wake(text: &str) -> Option<Wake> {
    let (text, urgency) =
        text.strip_suffix('!').map_or((text, DueUrgency::Ordinary), |text| (text, DueUrgency::Urgent));
    let (shard, origin) = text.split_once(' ')?;
    Some(Wake::Shard { shard: shard.parse().ok()?, origin: origin.parse().ok()?, urgency })
}

fn is_still_primary(servers: &ServerMap, node: &Arc<RedisNode>) -> bool {
    servers.snapshot().nodes.iter().any(|primary| primary.server.address == node.server.address)
}
