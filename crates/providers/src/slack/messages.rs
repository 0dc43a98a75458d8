//! Posts and updates messages, and finds them again by their metadata.

use std::time::Duration;

use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::ports::provider::CallContext;
use belfry_core::slack::escape;
use belfry_domain::{Key, ReasonCode, UnixMs};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::classify::Failure;
use super::web_api::Arguments;
use super::workspace::{POST_MESSAGE, Workspace};

const EVENT_TYPE: &str = "belfry_delivery";
const UNREADABLE: [&str; 5] =
    ["missing_scope", "not_in_channel", "channel_not_found", "no_permission", "access_denied"];
const MAX_HISTORY_PAGES: usize = 5;
/// Allows for a difference between Slack's clock and this node's.
const CLOCK_MARGIN: Duration = Duration::from_secs(300);

/// Identifies a message in Slack.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Posted {
    channel: String,
    ts: String,
}

impl Posted {
    pub fn provider_ref(&self) -> String {
        format!("{}:{}", self.channel, self.ts)
    }
}

/// A successful post or update.
pub(super) struct Written {
    pub posted: Posted,
    pub code: ReasonCode,
}

pub(super) enum Search {
    Found(Posted),
    Missing,
    /// The token may not read the conversation, or the history is too long or lacks metadata.
    Impossible,
}

impl Workspace<'_> {
    pub async fn post(&self, channel: &str, outgoing: &OutgoingMessage, call: &CallContext) -> Result<Posted, Failure> {
        // To unfurl a link, Slack opens it, which can use up a single-use link.
        let options = [("channel", channel), ("mrkdwn", "false"), ("unfurl_links", "false"), ("unfurl_media", "false")];
        self.write(POST_MESSAGE, &options, outgoing, call).await
    }

    /// Returns `None` if the message was deleted or cannot take this edit.
    pub async fn update(
        &self,
        posted: &Posted,
        outgoing: &OutgoingMessage,
        call: &CallContext,
    ) -> Result<Option<Posted>, Failure> {
        let options = [("channel", posted.channel.as_str()), ("ts", posted.ts.as_str()), ("parse", "none")];
        let not_editable =
            ["message_not_found", "channel_not_found", "cant_update_message", "edit_window_closed", "msg_too_long"];
        match self.write("chat.update", &options, outgoing, call).await {
            Err(Failure::Refused(error)) if not_editable.contains(&error.as_str()) => Ok(None),
            result => result.map(Some),
        }
    }

    async fn write(
        &self,
        method: &str,
        options: &Arguments<'_>,
        outgoing: &OutgoingMessage,
        call: &CallContext,
    ) -> Result<Posted, Failure> {
        let RenderedContent::Chat { text, blocks } = &outgoing.message else {
            return Err(Failure::not_allowed("the message is not a chat message"));
        };
        let text = escape(text);
        let payload = json!({
            "delivery": outgoing.delivery.to_string(),
            "send": outgoing.send_key.to_string(),
            "collapse": outgoing.collapse_id().to_string(),
        });
        let metadata = json!({"event_type": EVENT_TYPE, "event_payload": payload}).to_string();
        let mut arguments = vec![("text", text.as_str()), ("metadata", metadata.as_str())];
        arguments.extend_from_slice(options);
        // An empty list removes the blocks of the message that is updated.
        let blocks = blocks.as_deref().or((method != POST_MESSAGE).then_some("[]"));
        arguments.extend(blocks.map(|blocks| ("blocks", blocks)));
        let reply = self.call(method, &arguments, &|| call.commit()).await?;
        serde_json::from_value(reply.body).map_err(|_| Failure::unrecognised())
    }

    /// Searches a channel, or the conversation with a user, for a message whose metadata has `key` in `field`.
    pub async fn search(&self, target: &str, field: &str, key: Key, since: UnixMs) -> Result<Search, Failure> {
        match self.read_history(target, field, &key.to_string(), since).await {
            Err(Failure::Refused(error)) if UNREADABLE.contains(&error.as_str()) => Ok(Search::Impossible),
            result => result,
        }
    }

    async fn read_history(&self, target: &str, field: &str, value: &str, since: UnixMs) -> Result<Search, Failure> {
        let Some(channel) = self.readable_conversation(target).await? else { return Ok(Search::Impossible) };
        let oldest = (since.minus(CLOCK_MARGIN).0 / 1_000).to_string();
        let mut cursor = None::<String>;
        let mut is_complete = true;
        for _ in 0..MAX_HISTORY_PAGES {
            let mut arguments = vec![
                ("channel", channel.as_str()),
                ("oldest", oldest.as_str()),
                ("include_all_metadata", "true"),
                ("limit", "500"),
            ];
            arguments.extend(cursor.as_deref().map(|cursor| ("cursor", cursor)));
            let reply = self.query("conversations.history", &arguments).await?;
            let Some(messages) = reply.body["messages"].as_array() else { break };
            for message in messages.iter().filter(|message| message["metadata"]["event_type"] == EVENT_TYPE) {
                match message["metadata"]["event_payload"][field].as_str().zip(message["ts"].as_str()) {
                    Some((found, ts)) if found == value => {
                        return Ok(Search::Found(Posted { channel, ts: ts.to_owned() }));
                    }
                    other => is_complete &= other.is_some(),
                }
            }
            cursor = reply.next_cursor();
            if cursor.is_none() {
                return Ok(if is_complete && reply.body["has_more"] != true {
                    Search::Missing
                } else {
                    Search::Impossible
                });
            }
        }
        Ok(Search::Impossible)
    }

    async fn readable_conversation(&self, target: &str) -> Result<Option<String>, Failure> {
        let scopes: &[&str] =
            if target.starts_with(['C', 'G']) { &["channels:history", "groups:history"] } else { &["im:history"] };
        if !scopes.iter().any(|scope| self.connection.has_scope(scope)) {
            return Ok(None);
        }
        if !target.starts_with(['U', 'W']) {
            return Ok(Some(target.to_owned()));
        }
        Ok(self.query("conversations.open", &[("users", target)]).await?.text("/channel/id"))
    }
}
