//! `[providers.<name>]` with `kind = "graph"`.

use std::path::PathBuf;

use belfry_provider_kit::https::HttpsTimeouts;
use belfry_provider_kit::kind::{BuildContext, SecretLoader, Starter};
use belfry_provider_kit::oauth2::OAuth2Config;
use belfry_provider_kit::setting::{ConfigError, config_error};
use http::Uri;
use serde::{Deserialize, Serialize};

use super::GraphApi;
use crate::http_api::request::endpoint;
use crate::http_api::{CommonSettings, EmailApiConfig};
use crate::mime::MailSender;
use crate::receipts::config::ReceiptsConfig;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct GraphConfig {
    /// `Name <address>`: the From of messages that specify none.
    pub from: String,
    /// The mailbox that sends: a user principal name, an object id, or `me`. Defaults to the address in `from`.
    #[serde(default)]
    pub mailbox: Option<String>,
    pub oauth2: OAuth2Config,
    /// The Graph endpoint, without the API version. National clouds have their own.
    #[serde(default = "default_url")]
    pub url: String,
    /// PEM file with additional trusted root certificates for `url`.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    /// Maximum number of concurrent requests.
    #[serde(default = "default_connections")]
    pub connections: u16,
    #[serde(default)]
    pub timeouts: HttpsTimeouts,
    #[serde(default)]
    pub receipts: Option<ReceiptsConfig>,
}

fn default_url() -> String {
    "https://graph.microsoft.com".to_owned()
}

/// Graph's limit on concurrent requests for one application and mailbox.
const fn default_connections() -> u16 {
    4
}

impl GraphConfig {
    /// Returns the URI of the sending user, followed by `suffix`. A message's From never selects the user: the
    /// application may have access to every mailbox, and only Exchange knows which addresses this mailbox may send as.
    fn user_uri(&self, suffix: &str) -> Result<Uri, ConfigError> {
        let mailbox = match &self.mailbox {
            Some(mailbox) => mailbox.clone(),
            None => {
                let sender = MailSender::parse(&self.from).map_err(|error| config_error("from", error.to_string()))?;
                sender.address.as_str().to_owned()
            }
        };
        if mailbox.is_empty() || mailbox.contains(|c: char| c.is_whitespace() || c.is_control() || "<>".contains(c)) {
            return Err(config_error("mailbox", "must be a user principal name, an object id or \"me\""));
        }
        let path = match mailbox.as_str() {
            "me" if self.oauth2.uses_refresh_token() => "me".to_owned(),
            "me" => {
                let error = config_error("mailbox", "can be \"me\" only with oauth2.refresh_token_file");
                return Err(error.when_stored("can be \"me\" only with oauth2.refresh_token"));
            }
            _ => {
                let encoded: String = form_urlencoded::byte_serialize(mailbox.as_bytes()).collect();
                format!("users/{}", encoded.replace("%40", "@"))
            }
        };
        endpoint(&self.url, &format!("/v1.0/{path}{suffix}"))
    }

    /// Returns `oauth2` with the default scope, which requests all the permissions that were granted to the
    /// application.
    fn effective_oauth2(&self) -> OAuth2Config {
        let default_scope = || format!("{}/.default", self.url.trim_end_matches('/'));
        // Without a scope, a refresh token keeps the scopes that the user consented to.
        let scope = self.oauth2.scope.clone().or_else(|| (!self.oauth2.uses_refresh_token()).then(default_scope));
        OAuth2Config { scope, ..self.oauth2.clone() }
    }
}

impl EmailApiConfig for GraphConfig {
    type Api = GraphApi;

    const STARTER: Starter = Starter::with_secret(
        "oauth2.client_secret_file",
        &[
            ("oauth2.token_url", "https://login.microsoftonline.com/TENANT_ID/oauth2/v2.0/token"),
            ("oauth2.client_id", "CLIENT_ID"),
        ],
    );

    fn common(&self) -> CommonSettings<'_> {
        CommonSettings {
            url: self.url.clone(),
            from: &self.from,
            ca: self.ca.as_deref(),
            ca_file: self.ca_file.as_deref(),
            connections: self.connections,
            timeouts: &self.timeouts,
            receipts: self.receipts.as_ref(),
        }
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
        self.oauth2.load_secrets("oauth2", loader);
        if let Some(receipts) = &mut self.receipts {
            receipts.load_secrets(loader);
        }
    }

    fn api_errors(&self) -> Vec<ConfigError> {
        let mut errors = self.oauth2.validate();
        // An invalid `from` is reported with the common settings.
        errors.extend(self.user_uri("").err().filter(|error| error.key != "from"));
        errors
    }

    fn build_api(&self, context: &BuildContext<'_>) -> Result<GraphApi, ConfigError> {
        Ok(GraphApi {
            send_uri: self.user_uri("/sendMail")?,
            user_uri: self.user_uri("")?,
            tokens: self.effective_oauth2().build(context.clock.clone(), context.retained_state)?,
        })
    }
}
