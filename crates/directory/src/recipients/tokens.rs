//! Short-lived tokens that give a browser or app access to one recipient's own data. Tokens are encrypted and not
//! stored, so they are valid on any node and cannot be revoked before they expire.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

/// Prefix of a token that lists its scopes.
const RECIPIENT_TOKEN_PREFIX: &str = "rcp_";
/// Prefix of the inbox tokens of releases up to 0.8, which have the scope [`TokenScope::Inbox`] and no other. They stay
/// valid through an upgrade.
const INBOX_TOKEN_PREFIX: &str = "inb_";

pub const DEFAULT_TOKEN_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// A part of a recipient's data that a token can read and change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TokenScope {
    Inbox,
    Preferences,
    Topics,
    Slack,
    Devices,
}

impl TokenScope {
    pub const ALL: [Self; 5] = [Self::Inbox, Self::Preferences, Self::Topics, Self::Slack, Self::Devices];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Inbox => "inbox",
            Self::Preferences => "preferences",
            Self::Topics => "topics",
            Self::Slack => "slack",
            Self::Devices => "devices",
        }
    }
}

/// What a valid token allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenGrant {
    pub owner: Owner,
    pub scopes: BTreeSet<TokenScope>,
    /// Limits the token to one brand's data.
    pub brand: Option<String>,
    /// Limits the token to one app's devices and inbox messages.
    pub app: Option<String>,
    pub expires_at: UnixMs,
}

/// Whether a bearer token is meant as a recipient's token rather than an API key.
#[must_use]
pub fn is_recipient_token(token: &str) -> bool {
    token.starts_with(RECIPIENT_TOKEN_PREFIX) || token.starts_with(INBOX_TOKEN_PREFIX)
}

/// Issues and verifies recipients' tokens.
pub struct RecipientTokens {
    pub(crate) vault: Arc<Vault>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl RecipientTokens {
    #[must_use]
    pub fn issue(&self, recipient: &str, TokenGrant { owner, scopes, brand, app, expires_at }: &TokenGrant) -> String {
        let claims = (&owner.tenant, &owner.environment, expires_at, scopes);
        let ciphertext = match brand {
            _ if app.is_some() => self.vault.seal_token(app_token_key(recipient), &(claims, brand, app)),
            Some(brand) => self.vault.seal_token(brand_token_key(recipient), &(claims, brand)),
            None => self.vault.seal_token(recipient_token_key(recipient), &claims),
        };
        format!("{RECIPIENT_TOKEN_PREFIX}{ciphertext}")
    }

    /// Returns what `token` allows, if it was issued for this recipient and has not expired.
    #[must_use]
    pub fn verify(&self, token: &str, recipient: &str) -> Option<TokenGrant> {
        let claims = if let Some(ciphertext) = token.strip_prefix(INBOX_TOKEN_PREFIX) {
            let claims = self.vault.open_token(inbox_token_key(recipient), ciphertext);
            claims.map(|(tenant, environment, expires_at)| {
                ((tenant, environment, expires_at, BTreeSet::from([TokenScope::Inbox])), None, None)
            })
        } else if let Some(ciphertext) = token.strip_prefix(RECIPIENT_TOKEN_PREFIX) {
            if let Some(claims) = self.vault.open_token(recipient_token_key(recipient), ciphertext) {
                Some((claims, None, None))
            } else if let Some((claims, brand)) = self.vault.open_token(brand_token_key(recipient), ciphertext) {
                Some((claims, brand, None))
            } else {
                self.vault.open_token(app_token_key(recipient), ciphertext)
            }
        } else {
            None
        };
        let ((tenant, environment, expires_at, scopes), brand, app) = claims?;
        let grant = TokenGrant { owner: Owner { tenant, environment }, scopes, brand, app, expires_at };
        (self.clock.now() < grant.expires_at).then_some(grant)
    }
}

fn recipient_token_key(recipient: &str) -> Key {
    derive_key(KeyKind::Document, &[b"recipient token", recipient.as_bytes()])
}

fn brand_token_key(recipient: &str) -> Key {
    derive_key(KeyKind::Document, &[b"brand token", recipient.as_bytes()])
}

fn app_token_key(recipient: &str) -> Key {
    derive_key(KeyKind::Document, &[b"app token", recipient.as_bytes()])
}

fn inbox_token_key(recipient: &str) -> Key {
    derive_key(KeyKind::Document, &[b"inbox token", recipient.as_bytes()])
}

/// The OpenAPI schema, which has the name of the enum.
pub mod schema {
    use belfry_request::closed_set;
    use belfry_request::closed_sets::variant_names;

    closed_set!(
        /// A part of a recipient's data that a token can read and change.
        TokenScope = variant_names(&super::TokenScope::ALL, super::TokenScope::name)
    );
}
