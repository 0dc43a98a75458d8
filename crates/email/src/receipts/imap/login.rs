//! Logs in to an IMAP server with a password, or with an OAuth access token.

use std::sync::Arc;

use async_imap::{Authenticator, Client, Session};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::MailboxError;
use belfry_provider_kit::kind::RetainedState;
use belfry_provider_kit::oauth2::{AccessToken, OAuth2Tokens};
use belfry_provider_kit::setting::{ConfigError, config_error};
use parking_lot::Mutex;
use secrecy::{ExposeSecret as _, SecretString};

use super::{ImapStream, run_step};
use crate::receipts::config::ImapConfig;

pub(super) enum ImapLogin {
    Password(SecretString),
    OAuth2 {
        tokens: Box<OAuth2Tokens>,
        /// The token of the last login, if that failed. The next poll replaces it.
        refused: Mutex<Option<Arc<AccessToken>>>,
    },
}

impl ImapLogin {
    pub fn new(config: &ImapConfig, clock: Arc<dyn Clock>, state: &RetainedState) -> Result<Self, ConfigError> {
        const PASSWORD_KEY: &str = "receipts.imap.password_file";
        match (&config.password, &config.oauth2) {
            (Some(password), None) => Ok(Self::Password(password.clone())),
            (None, Some(oauth2)) => {
                let tokens = oauth2.build(clock, state).map_err(|error| error.within("receipts.imap"))?;
                Ok(Self::OAuth2 { tokens: Box::new(tokens), refused: Mutex::default() })
            }
            (None, None) => Err(config_error(PASSWORD_KEY, "is missing")),
            (Some(_), Some(_)) => {
                Err(config_error(PASSWORD_KEY, "has no effect when receipts.imap.oauth2 is set; remove one of them"))
            }
        }
    }

    pub async fn log_in(
        &self,
        client: Client<Box<dyn ImapStream>>,
        user: &str,
    ) -> Result<Session<Box<dyn ImapStream>>, MailboxError> {
        match self {
            Self::Password(password) => {
                let problem =
                    "the credentials were rejected; Microsoft 365 takes no password, but receipts.imap.oauth2";
                run_step(problem, client.login(user, password.expose_secret())).await
            }
            Self::OAuth2 { tokens, refused } => {
                let refused_token = refused.lock().take();
                let token = tokens.get(refused_token.as_ref()).await;
                let token = token.map_err(|_| MailboxError("no token could be obtained with receipts.imap.oauth2"))?;
                let response = Xoauth2(format!("user={user}\x01auth=Bearer {}\x01\x01", token.secret.expose_secret()));
                let result = run_step("the OAuth token was rejected", client.authenticate("XOAUTH2", response)).await;
                *refused.lock() = result.is_err().then_some(token);
                result
            }
        }
    }
}

/// The response to the first challenge. A second challenge describes a rejection, and is answered with an empty line.
struct Xoauth2(String);

impl Authenticator for Xoauth2 {
    type Response = String;

    fn process(&mut self, _challenge: &[u8]) -> String {
        std::mem::take(&mut self.0)
    }
}
