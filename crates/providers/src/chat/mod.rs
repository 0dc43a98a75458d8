//! Chat provider for the incoming webhooks of Slack, Discord and Microsoft Teams, and for a Telegram bot. One provider
//! serves all of them, because an address identifies its platform. Addresses are untrusted input, so only the
//! platforms' own hosts and the configured hosts are called.

mod classify;
pub mod config;
mod kind;
mod platform;

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::{CallContext, Provider, UpstreamService};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::{AddressPolicy, HttpsClient, HttpsSettings, common};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error};
use belfry_provider_kit::url::{parse_origin, parse_secure_url};
use http::Uri;
use secrecy::ExposeSecret as _;

use self::classify::{classify, supergroup_id};
use self::config::{ChatConfig, ChatOrigins};
use self::platform::{ChatPlatform, ChatPost};

/// Prefix of a Telegram address, followed by a chat id or a channel's `@name`.
const TELEGRAM_PREFIX: &str = "telegram:";
/// Maximum number of hosts with pooled connections. In Teams, each organisation has its own host.
const MAX_HOSTS: usize = 64;
/// Maximum response body size. Discord and Telegram echo the whole message, escaped.
const MAX_RESPONSE_BYTES: usize = 128 * 1024;

/// A `[providers.<name>]` of kind `chat`.
pub struct ChatProvider {
    /// Client for the platforms' hosts. Limited to public addresses, because customers control some of those host
    /// names.
    public_client: HttpsClient,
    /// Client for the hosts listed in the configuration.
    configured_client: HttpsClient,
    /// The configured origins, each with a trailing slash.
    origins: Vec<(String, ChatPlatform)>,
    /// The `sendMessage` URL. It contains the bot token, which Telegram accepts nowhere else.
    telegram_uri: Option<Uri>,
    clock: Arc<dyn Clock>,
}

/// The platform, URL and HTTP client that an address resolves to.
struct ChatTarget<'a> {
    platform: ChatPlatform,
    uri: Uri,
    client: &'a HttpsClient,
}

impl ChatProvider {
    /// Validates the configuration without connecting.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn new(config: &ChatConfig, clock: Arc<dyn Clock>) -> Result<Self, ConfigError> {
        let (public_client, configured_client) =
            (build_client(config, AddressPolicy::PublicOnly)?, build_client(config, AddressPolicy::Any)?);
        Ok(Self {
            public_client,
            configured_client,
            origins: parse_origins(&config.origins)?,
            telegram_uri: build_telegram_uri(config)?,
            clock,
        })
    }

    /// Returns the configuration errors that would make [`Self::new`] fail.
    #[must_use]
    pub fn config_errors(config: &ChatConfig) -> Vec<ConfigError> {
        [
            build_client(config, AddressPolicy::Any).err(),
            parse_origins(&config.origins).err(),
            build_telegram_uri(config).err(),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    fn resolve_target(&self, Address(address): &Address) -> Result<ChatTarget<'_>, &'static str> {
        if address.starts_with(TELEGRAM_PREFIX) {
            let uri = self.telegram_uri.clone().ok_or("`telegram_token_file` is not configured")?;
            return Ok(ChatTarget { platform: ChatPlatform::Telegram, uri, client: &self.configured_client });
        }
        let unknown_platform =
            "the address has no prefix slack: or telegram:, and matches no platform and no entry in `origins`";
        let mut uri: Uri = address.parse().map_err(|_| unknown_platform)?;
        let (platform, client) = match self.origins.iter().find(|(origin, _)| address.starts_with(origin)) {
            Some((_, platform)) => (*platform, &self.configured_client),
            None => (ChatPlatform::from_webhook_uri(&uri).ok_or(unknown_platform)?, &self.public_client),
        };
        if platform == ChatPlatform::Discord {
            uri = to_discord_uri(&uri).ok_or(unknown_platform)?;
        }
        Ok(ChatTarget { platform, uri, client })
    }

    async fn post(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Result<Outcome, Reason> {
        let RenderedContent::Chat { text, blocks } = &outgoing.message else {
            return Err(Reason::with_detail(ReasonCode::RenderFailed, "the message is not a chat message"));
        };
        let ChatTarget { platform, uri, client } = self
            .resolve_target(&outgoing.address)
            .map_err(|reason| Reason::with_detail(ReasonCode::NotAllowed, reason))?;
        let chat_id = outgoing.address.0.strip_prefix(TELEGRAM_PREFIX).unwrap_or_default();
        let post = ChatPost { text, blocks: blocks.as_deref(), chat_id, allows_previews: !outgoing.is_required };
        let send = async |post| {
            let request = common::post_request(uri.clone(), common::JSON_CONTENT_TYPE, platform.build_body(post)?);
            Ok::<_, Reason>(client.send(request, &|| call.commit()).await)
        };
        let mut result = send(post).await?;
        let new_id = result.as_ref().ok().and_then(|response| supergroup_id(platform, response));
        if let Some(chat_id) = &new_id {
            result = send(ChatPost { chat_id, ..post }).await?;
        }
        let mut outcome = match result {
            Ok(response) => classify(platform, &response, self.clock.now()),
            Err(error) => error.to_outcome(),
        };
        if let (Some(id), Outcome::Accepted { reason, .. }) = (&new_id, &mut outcome) {
            reason.detail = Some(format!("the group is now a supergroup; change its address to {TELEGRAM_PREFIX}{id}"));
        }
        Ok(outcome)
    }
}

#[async_trait]
impl Provider for ChatProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    fn sends_receipts(&self) -> bool {
        false
    }

    /// Each host has its own circuit breaker, so a platform that is down or rejects the bot does not delay the others.
    fn service(&self, address: &Address) -> Option<UpstreamService> {
        let ChatTarget { platform, uri, .. } = self.resolve_target(address).ok()?;
        let key = uri.authority()?.as_str().to_ascii_lowercase();
        Some(UpstreamService { key, name: platform.name(), is_well_known: platform != ChatPlatform::Teams })
    }

    fn addresses_fail_separately(&self) -> bool {
        true
    }

    fn block_reason(&self, address: &Address) -> Option<&'static str> {
        self.resolve_target(address).err()
    }

    /// Only the HTTP status is known, and a 400, 401 or 403 may concern either one webhook or every request from this
    /// node, so these count as unrecognised.
    fn is_unrecognised_refusal(&self, reason: &Reason) -> bool {
        matches!(reason.code, ReasonCode::Unrecognised | ReasonCode::PolicyRefused | ReasonCode::ContentRefused)
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        self.post(outgoing, call).await.unwrap_or_else(|reason| Outcome::Refused { reason })
    }
}

/// Adds `wait=true` to a Discord URL. Without it, Discord reports success before it has stored the message. On
/// Discord's own hosts it also sets the API version, because the default one counts `retry_after` in milliseconds.
fn to_discord_uri(uri: &Uri) -> Option<Uri> {
    let other_params =
        uri.query().into_iter().flat_map(|query| query.split('&')).filter(|pair| !pair.starts_with("wait="));
    let query = other_params.chain(["wait=true"]).collect::<Vec<_>>().join("&");
    let path = match uri.path().split_once("/webhooks/") {
        Some((_, webhook)) if ChatPlatform::from_webhook_uri(uri).is_some() => format!("/api/v10/webhooks/{webhook}"),
        _ => uri.path().to_owned(),
    };
    format!("{}://{}{path}?{query}", uri.scheme()?, uri.authority()?).parse().ok()
}

fn build_client(config: &ChatConfig, address_policy: AddressPolicy) -> Result<HttpsClient, ConfigError> {
    let customize = |defaults| HttpsSettings {
        address_policy,
        max_origins: MAX_HOSTS,
        max_body_bytes: MAX_RESPONSE_BYTES,
        ..defaults
    };
    let ca = CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref())?;
    common::build_client((config.connections, &config.timeouts), ca, customize)
}

fn parse_origins(configured_origins: &ChatOrigins) -> Result<Vec<(String, ChatPlatform)>, ConfigError> {
    let mut origins = Vec::new();
    for (key, urls, platform) in [
        ("origins.slack", &configured_origins.slack, ChatPlatform::Slack),
        ("origins.discord", &configured_origins.discord, ChatPlatform::Discord),
        ("origins.teams", &configured_origins.teams, ChatPlatform::Teams),
    ] {
        for url in urls {
            origins.push((
                parse_origin(url).map_err(|requirement| config_error(key, format!("each must {requirement}")))? + "/",
                platform,
            ));
        }
    }
    Ok(origins)
}

fn build_telegram_uri(config: &ChatConfig) -> Result<Option<Uri>, ConfigError> {
    let url_error = |requirement| config_error("telegram_url", format!("must {requirement}"));
    let origin = parse_origin(&config.telegram_url).map_err(url_error)?;
    let Some(token) = config.telegram_token.as_ref().map(|token| token.expose_secret().trim()) else { return Ok(None) };
    if !token.contains(':') || !token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":-_".contains(&byte)) {
        return Err(config_error(
            "telegram_token_file",
            "must contain a bot token from BotFather: digits, a colon, then letters",
        ));
    }
    parse_secure_url(&format!("{origin}/bot{token}/sendMessage")).map(Some).map_err(url_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_discords_own_hosts_get_an_api_version() {
        for (url, expected) in [
            ("https://discord.com/api/webhooks/1/x", "https://discord.com/api/v10/webhooks/1/x?wait=true"),
            ("https://discordapp.com/api/v6/webhooks/1/x", "https://discordapp.com/api/v10/webhooks/1/x?wait=true"),
            ("https://chat.example/api/webhooks/1/x", "https://chat.example/api/webhooks/1/x?wait=true"),
        ] {
            assert_eq!(to_discord_uri(&url.parse().unwrap()).unwrap(), expected);
        }
    }
}
