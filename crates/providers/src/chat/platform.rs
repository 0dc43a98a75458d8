//! Chat platforms: which platform an address belongs to and the body posted to each. No I/O.
//!
//! Message text may contain untrusted input, so it is always posted in a form that cannot mention a whole channel.

use belfry_core::slack;
use belfry_domain::{Reason, ReasonCode};
use http::Uri;
use linkify::{LinkFinder, LinkKind, Span};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChatPlatform {
    Slack,
    Discord,
    Teams,
    Telegram,
}

#[derive(Clone, Copy, Default)]
pub(super) struct ChatPost<'a> {
    pub text: &'a str,
    /// Only for Slack.
    pub blocks: Option<&'a str>,
    /// Only for Telegram.
    pub chat_id: &'a str,
    pub allows_previews: bool,
}

const DISCORD_SUPPRESS_EMBEDS: u8 = 1 << 2;
/// Host suffixes of Teams workflows (old and new) and Teams connectors.
const TEAMS_HOST_SUFFIXES: [&str; 3] = [".logic.azure.com", ".api.powerplatform.com", ".webhook.office.com"];

impl ChatPlatform {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Slack => "Slack",
            Self::Discord => "Discord",
            Self::Teams => "Microsoft Teams",
            Self::Telegram => "Telegram",
        }
    }

    /// Returns the platform that an incoming webhook URL belongs to.
    pub fn from_webhook_uri(uri: &Uri) -> Option<Self> {
        let authority = uri.authority().filter(|_| uri.scheme_str() == Some("https"))?.as_str().to_ascii_lowercase();
        match authority.strip_suffix(":443").unwrap_or(&authority) {
            "hooks.slack.com" | "hooks.slack-gov.com" => Some(Self::Slack),
            "discord.com" | "discordapp.com" | "ptb.discord.com" | "canary.discord.com" => {
                uri.path().contains("/webhooks/").then_some(Self::Discord)
            }
            host => (!host.contains('@') && TEAMS_HOST_SUFFIXES.iter().any(|suffix| host.ends_with(suffix)))
                .then_some(Self::Teams),
        }
    }

    /// Builds the JSON body to post.
    ///
    /// # Errors
    /// The text exceeds the platform's limit. It is never truncated or split, because a partly sent message cannot be
    /// retried safely.
    pub fn build_body(self, post: ChatPost<'_>) -> Result<String, Reason> {
        let ChatPost { text, blocks, chat_id, allows_previews } = post;
        let mut body = match self {
            Self::Slack => {
                let mut body = json!({"text": defuse_group_mentions(&slack::escape(text)), "mrkdwn": false});
                if let Some(blocks) = blocks.and_then(|blocks| serde_json::from_str(blocks).ok()) {
                    body["blocks"] = blocks;
                }
                body
            }
            Self::Discord => json!({"content": text, "allowed_mentions": {"parse": []}}),
            Self::Teams => {
                // A `TextRun`, unlike a `TextBlock`, is not interpreted as Markdown.
                let block = json!({"type": "RichTextBlock", "inlines": text_runs(text)});
                let card = json!({"type": "AdaptiveCard", "version": "1.2", "body": [block]});
                let attachment = json!({"contentType": "application/vnd.microsoft.card.adaptive", "content": card});
                json!({"type": "message", "attachments": [attachment]})
            }
            Self::Telegram => json!({"chat_id": chat_id, "text": text}),
        };
        match self {
            _ if allows_previews => {}
            Self::Slack => ["unfurl_links", "unfurl_media"].into_iter().for_each(|key| body[key] = false.into()),
            Self::Discord => body["flags"] = DISCORD_SUPPRESS_EMBEDS.into(),
            Self::Telegram => body["link_preview_options"] = json!({"is_disabled": true}),
            Self::Teams => {}
        }
        let body = body.to_string();
        let (size, limit, unit) = match self {
            Self::Slack => (text.chars().count(), slack::MAX_TEXT_CHARS, "characters"),
            Self::Discord => (text.chars().count(), 2_000, "characters"),
            Self::Teams => (body.len(), 28_000, "bytes"),
            Self::Telegram => (text.chars().count(), 4_096, "characters"),
        };
        if size > limit {
            return Err(Reason::with_detail(
                ReasonCode::TooLarge,
                format!("{size} {unit} exceeds the {} limit of {limit}", self.name()),
            ));
        }
        Ok(body)
    }
}

/// Puts a zero-width space into each mention of a whole channel. Mattermost and Rocket.Chat take Slack's format, but
/// resolve such mentions in plain text. An `@` inside a word or a path, as in an address, is left alone.
fn defuse_group_mentions(text: &str) -> String {
    let mut pieces = text.split('@');
    let mut defused = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let name = piece.split(|character: char| !character.is_alphanumeric()).next().unwrap_or_default();
        let is_mention = ["channel", "all", "here"].iter().any(|group| name.eq_ignore_ascii_case(group))
            && !defused.ends_with(|character: char| character.is_alphanumeric() || character == '/');
        defused.extend([if is_mention { "@\u{200b}" } else { "@" }, piece]);
    }
    defused
}

/// Splits a text into the runs of a Teams card, in which a URL is a link only if its own run has an action.
fn text_runs(text: &str) -> Vec<Value> {
    let mut finder = LinkFinder::new();
    let to_run = |span: Span<'_>| {
        let mut run = json!({"type": "TextRun", "text": span.as_str()});
        if span.kind().is_some() && ["https://", "http://"].iter().any(|scheme| span.as_str().starts_with(scheme)) {
            run["selectAction"] = json!({"type": "Action.OpenUrl", "url": span.as_str()});
        }
        run
    };
    finder.kinds(&[LinkKind::Url]).spans(text).map(to_run).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn post_of(text: &str) -> ChatPost<'_> {
        ChatPost { text, ..ChatPost::default() }
    }

    #[test]
    fn only_official_hosts_match_a_platform() {
        for (url, platform) in [
            ("https://Hooks.Slack.com/services/T/B/x", Some(ChatPlatform::Slack)),
            ("https://discord.com/api/v10/webhooks/1/x", Some(ChatPlatform::Discord)),
            ("https://prod-1.westus.logic.azure.com:443/workflows/x", Some(ChatPlatform::Teams)),
            ("http://hooks.slack.com/x", None),
            ("https://hooks.slack.com:8443/x", None),
            ("https://hooks.slack.com.example.com/x", None),
            ("https://hooks.slack.com@10.0.0.1/x", None),
            ("https://example.com/.logic.azure.com", None),
            ("https://discord.com/channels/1/2", None),
        ] {
            assert_eq!(ChatPlatform::from_webhook_uri(&url.parse().unwrap()), platform, "{url}");
        }
    }

    #[test]
    fn a_url_in_a_teams_card_is_a_link_without_the_punctuation_around_it() {
        let url = "https://shop.example/a_(b)?c=d";
        let expected = [
            json!({"type": "TextRun", "text": "See ("}),
            json!({"type": "TextRun", "text": url, "selectAction": {"type": "Action.OpenUrl", "url": url}}),
            json!({"type": "TextRun", "text": ")."}),
        ];
        assert_eq!(text_runs(&format!("See ({url}).")), expected);
        assert!(text_runs("file:///etc/passwd").iter().all(|run| run.get("selectAction").is_none()));
    }

    #[test]
    fn only_mentions_of_a_whole_channel_are_defused() {
        assert_eq!(
            defuse_group_mentions("@channel, (@HERE) _@all."),
            "@\u{200b}channel, (@\u{200b}HERE) _@\u{200b}all."
        );
        let unchanged = "@ann @allison ann@here.example https://social.example/@all @";
        assert_eq!(defuse_group_mentions(unchanged), unchanged);
    }

    #[test]
    fn oversized_text_is_refused_with_its_size() {
        for (platform, limit) in
            [(ChatPlatform::Slack, 40_000), (ChatPlatform::Discord, 2_000), (ChatPlatform::Telegram, 4_096)]
        {
            assert!(platform.build_body(post_of(&"ö".repeat(limit))).is_ok());
            assert_eq!(platform.build_body(post_of(&"ö".repeat(limit + 1))).unwrap_err().code, ReasonCode::TooLarge);
        }
        let reason = ChatPlatform::Teams.build_body(post_of(&"ö".repeat(14_000))).unwrap_err();
        assert!(reason.detail.unwrap().ends_with("bytes exceeds the Microsoft Teams limit of 28000"));
    }
}
