//! The credentials with which a new SMTP connection logs in: a password, or an OAuth access token.

use std::path::PathBuf;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::ports::clock::Clock;
use belfry_provider_kit::kind::RetainedState;
use belfry_provider_kit::oauth2::{AccessToken, AccessTokenError, OAuth2Tokens};
use belfry_provider_kit::setting::{ConfigError, config_error, reread_secret};
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use parking_lot::{Mutex, MutexGuard};
use secrecy::{ExposeSecret as _, SecretString};

use super::config::{AuthMechanism, SmtpConfig};
use super::settings::read_setting_file;

/// The validated login settings.
pub(super) struct LoginSettings {
    user: String,
    mechanisms: &'static [Mechanism],
    /// `None` if `oauth2` is set.
    password: Option<SecretString>,
}

impl LoginSettings {
    /// Returns `None` if no login is configured. `user` is the user name from the URL.
    pub fn from_config(config: &SmtpConfig, user: Option<String>) -> Result<Option<Self>, ConfigError> {
        if config.oauth2.is_some() {
            return Self::for_oauth2(config, user).map(Some);
        }
        let password = match (&config.password, &config.password_file) {
            (Some(password), _) => Some(password.expose_secret().to_owned()),
            (None, Some(file)) => {
                Some(read_setting_file("password_file", file)?.trim_end_matches(['\r', '\n']).to_owned())
            }
            (None, None) => None,
        };
        let mechanisms: &[Mechanism] = match config.auth {
            AuthMechanism::Auto => &[Mechanism::Plain, Mechanism::Login],
            AuthMechanism::Plain => &[Mechanism::Plain],
            AuthMechanism::Login => &[Mechanism::Login],
            AuthMechanism::Xoauth2 => &[Mechanism::Xoauth2],
        };
        match (user, password) {
            (None, None) => Ok(None),
            (Some(_), None) => Err(config_error("password_file", "is required because the URL includes a user name")),
            (None, Some(_)) => {
                Err(config_error("url", "must include a user name when a password is set: smtp://user@host"))
            }
            (Some(_), Some(password)) if password.is_empty() || password.contains('\0') => {
                Err(config_error("password", "must not be empty or contain a NUL character"))
            }
            (Some(user), Some(password)) => Ok(Some(Self { user, mechanisms, password: Some(password.into()) })),
        }
    }

    fn for_oauth2(config: &SmtpConfig, user: Option<String>) -> Result<Self, ConfigError> {
        if config.auth != AuthMechanism::Xoauth2 {
            return Err(config_error("auth", "must be \"xoauth2\" when oauth2 is set"));
        }
        if config.password.is_some() || config.password_file.is_some() {
            return Err(config_error("password_file", "has no effect when oauth2 is set; remove one of them"));
        }
        let problem = "must include the mailbox as its user name when oauth2 is set: smtp://ann%40example.com@host";
        let user = user.ok_or_else(|| config_error("url", problem))?;
        Ok(Self { user, mechanisms: &[Mechanism::Xoauth2], password: None })
    }
}

/// The credentials for one login.
pub(super) struct SmtpLogin {
    /// In order of preference.
    pub mechanisms: &'static [Mechanism],
    pub credentials: Credentials,
    pub user: String,
    /// Every encoding of the password that is sent on the wire, for redaction: a server may quote it.
    pub secret_encodings: Vec<String>,
    access_token: Option<Arc<AccessToken>>,
}

impl SmtpLogin {
    fn new(user: &str, mechanisms: &'static [Mechanism], password: &str) -> Self {
        let plain_response = format!("\0{user}\0{password}");
        let xoauth2_response = format!("user={user}\x01auth=Bearer {password}\x01\x01");
        let mut secret_encodings: Vec<String> = [plain_response.as_str(), &xoauth2_response, password, user]
            .iter()
            .map(|text| STANDARD.encode(text))
            .collect();
        secret_encodings.push(password.to_owned());
        let credentials = Credentials::new(user.to_owned(), password.to_owned());
        Self { mechanisms, credentials, user: user.to_owned(), secret_encodings, access_token: None }
    }
}

/// Supplies the credentials, and replaces them when the server refuses them.
pub(super) struct LoginSource {
    secret: SecretSource,
    /// The most recently loaded credentials.
    latest: Mutex<Option<Arc<SmtpLogin>>>,
}

enum SecretSource {
    /// No login, or a password from the environment.
    Fixed,
    File(PathBuf),
    OAuth2 {
        user: String,
        tokens: OAuth2Tokens,
    },
}

impl LoginSource {
    pub fn new(
        config: &SmtpConfig,
        settings: Option<&LoginSettings>,
        clock: Arc<dyn Clock>,
        retained_state: &RetainedState,
    ) -> Result<Self, ConfigError> {
        let secret = match (config.oauth2.as_ref().zip(settings), &config.password_file) {
            (Some((oauth2, settings)), _) => {
                SecretSource::OAuth2 { user: settings.user.clone(), tokens: oauth2.build(clock, retained_state)? }
            }
            (None, Some(file)) => SecretSource::File(file.clone()),
            (None, None) => SecretSource::Fixed,
        };
        let login = settings.and_then(|LoginSettings { user, mechanisms, password }| {
            Some(Arc::new(SmtpLogin::new(user, mechanisms, password.as_ref()?.expose_secret())))
        });
        Ok(Self { secret, latest: Mutex::new(login) })
    }

    /// Returns the most recently loaded credentials, without fetching a token.
    pub fn latest(&self) -> Option<Arc<SmtpLogin>> {
        self.lock().clone()
    }

    /// Returns the credentials for a new connection, or `None` if no login is configured.
    pub async fn current(&self) -> Result<Option<Arc<SmtpLogin>>, AccessTokenError> {
        Ok(match &self.secret {
            SecretSource::OAuth2 { user, tokens } => Some(self.store_token_login(user, tokens.get(None).await?)),
            SecretSource::Fixed | SecretSource::File(_) => self.latest(),
        })
    }

    /// Re-reads the password file or fetches a new token. Returns `None` unless that yields credentials that differ
    /// from `refused`.
    pub async fn replace_refused(&self, refused: &SmtpLogin) -> Result<Option<Arc<SmtpLogin>>, AccessTokenError> {
        let replacement = match &self.secret {
            SecretSource::Fixed => None,
            SecretSource::File(file) => reread_secret(file).await.map(|password| {
                self.store_as_latest(SmtpLogin::new(&refused.user, refused.mechanisms, password.expose_secret()))
            }),
            SecretSource::OAuth2 { user, tokens } => {
                Some(self.store_token_login(user, tokens.get(refused.access_token.as_ref()).await?))
            }
        };
        Ok(replacement.filter(|login| login.secret_encodings != refused.secret_encodings))
    }

    /// Checks, for `doctor`, that a rotated refresh token was saved.
    pub fn check_refresh_token_saved(&self) -> Result<(), String> {
        match &self.secret {
            SecretSource::OAuth2 { tokens, .. } => tokens.source().check_refresh_token_saved(),
            SecretSource::Fixed | SecretSource::File(_) => Ok(()),
        }
    }

    fn store_token_login(&self, user: &str, token: Arc<AccessToken>) -> Arc<SmtpLogin> {
        let login = SmtpLogin::new(user, &[Mechanism::Xoauth2], token.secret.expose_secret());
        self.store_as_latest(SmtpLogin { access_token: Some(token), ..login })
    }

    fn store_as_latest(&self, login: SmtpLogin) -> Arc<SmtpLogin> {
        self.lock().insert(Arc::new(login)).clone()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Arc<SmtpLogin>>> {
        self.latest.lock()
    }
}
