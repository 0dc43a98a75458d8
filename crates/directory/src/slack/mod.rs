//! Connects brands to Slack workspaces, with a bot token or by OAuth.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::brand::store::BrandStore;
use belfry_core::crypto::vault::Document;
use belfry_core::platform::Platform;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::slack::connections::{Connection, ConnectionRef, Connections};
use belfry_core::slack::{Channel, SlackApp, SlackError};
use belfry_core::store_deadline;
use belfry_domain::{ChannelKind, Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

type Result<T, E = SlackError> = std::result::Result<T, E>;

pub const CALLBACK_PATH: &str = "/v1/slack/callback";
const STATE_LIFETIME: Duration = Duration::from_secs(10 * 60);

/// The OAuth `state`, which travels encrypted.
#[derive(Serialize, Deserialize)]
pub struct OAuthState {
    pub connection: ConnectionRef,
    pub return_url: Option<String>,
    nonce: u64,
    expires_at: UnixMs,
}

/// Records that a state has been used.
#[derive(Serialize, Deserialize)]
struct UsedState {
    /// Tells concurrent callbacks apart.
    nonce: u64,
    expires_at: UnixMs,
}

impl Document for UsedState {
    fn retain_until(&self) -> Option<UnixMs> {
        // Outlasts the state even on a node whose clock is behind.
        Some(self.expires_at.plus(STATE_LIFETIME))
    }
}

fn state_key() -> Key {
    derive_key(KeyKind::Document, &[b"slack state"])
}

fn app(policy: &Policy) -> Result<&dyn SlackApp> {
    let mut routes = policy.channel_providers(ChannelKind::Chat);
    routes.find_map(|route| policy.providers.get(&route.provider)?.adapter.slack_app()).ok_or(SlackError::NoProvider)
}

fn redirect_uri(policy: &Policy) -> String {
    format!("{}{CALLBACK_PATH}", policy.links.base_url)
}

pub struct SlackService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) brands: Arc<BrandStore>,
    pub connections: Connections,
}

impl SlackService {
    pub async fn connect_with_token(&self, id: &ConnectionRef, token: &str) -> Result<Connection> {
        self.require_brand(id).await?;
        let policy = (self.platform.policy)();
        self.store(id, store_deadline::excluding(app(&policy)?.verify_token(token)).await?).await
    }

    /// Returns the URL at which a customer installs the app, and its expiry. Stores nothing.
    pub async fn authorize(&self, connection: ConnectionRef, return_url: Option<String>) -> Result<(String, UnixMs)> {
        self.require_brand(&connection).await?;
        let policy = (self.platform.policy)();
        let expires_at = self.platform.clock.now().plus(STATE_LIFETIME);
        let state = OAuthState { connection, return_url, nonce: self.platform.rng.next_u64(), expires_at };
        let url = app(&policy)?
            .authorize_url(&redirect_uri(&policy), &self.platform.vault.seal_token(state_key(), &state))?;
        Ok((url, expires_at))
    }

    /// Uses up a state. Returns `None` if it is invalid, expired or used.
    pub async fn redeem(&self, state: &str) -> Result<Option<OAuthState>, StoreError> {
        let state = self.platform.vault.open_token::<OAuthState>(state_key(), state);
        let Some(state) = state.filter(|state| self.platform.clock.now() < state.expires_at) else { return Ok(None) };
        let key = state.connection.owner.definition_key("used slack state", &[&state.nonce.to_string()]);
        let nonce = self.platform.rng.next_u64();
        let claim = |used: &mut Option<UsedState>| {
            used.get_or_insert(UsedState { nonce, expires_at: state.expires_at }).nonce == nonce
        };
        let is_first = self.platform.vault.update(key.into(), claim).await?;
        Ok(is_first.then_some(state))
    }

    pub async fn connect_with_code(&self, id: &ConnectionRef, code: &str) -> Result<Connection> {
        let policy = (self.platform.policy)();
        let redirect_uri = redirect_uri(&policy);
        self.store(id, store_deadline::excluding(app(&policy)?.exchange_code(&redirect_uri, code)).await?).await
    }

    /// Returns a page of the workspace's channels and the next page's cursor.
    pub async fn channels(&self, id: &ConnectionRef, cursor: Option<&str>) -> Result<(Vec<Channel>, Option<String>)> {
        let connection = self.connections.get(id).await?.ok_or(SlackError::NotConnected)?;
        let policy = (self.platform.policy)();
        store_deadline::excluding(app(&policy)?.channels(id, connection, cursor)).await
    }

    async fn store(&self, id: &ConnectionRef, connection: Connection) -> Result<Connection> {
        store_deadline::renew();
        self.connections.put(id, &connection).await?;
        // A brand that was deleted meanwhile must not leave its token to the next brand with the same id.
        let result = self.require_brand(id).await;
        if matches!(result, Err(SlackError::NoBrand)) {
            self.connections.remove(id).await?;
        }
        result.map(|()| connection)
    }

    async fn require_brand(&self, id: &ConnectionRef) -> Result<()> {
        let exists = id.brand == DEFAULT_BRAND || self.brands.read(&id.owner, &id.brand).await?.is_some();
        exists.then_some(()).ok_or(SlackError::NoBrand)
    }
}
