//! Parses and validates the FCM configuration once, so that errors are reported at startup with their keys.

use std::time::Duration;

use belfry_provider_kit::https::{HttpsClient, HttpsSettings};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, SettingKeys, config_error};
use belfry_provider_kit::url::{parse_origin, parse_secure_url};
use http::Uri;
use secrecy::ExposeSecret as _;

use super::account::ServiceAccount;
use super::config::FcmConfig;

const ACCOUNT_SETTING: SettingKeys = SettingKeys { inline_key: "service_account", file_key: "service_account_file" };

pub(super) struct FcmSettings {
    pub account: ServiceAccount,
    pub project: String,
    /// Host and optional port, for display.
    pub host: String,
    /// The URL that messages are posted to.
    pub send_uri: Uri,
    pub client: HttpsClient,
}

/// Maximum response body size. FCM's responses are under 1 KiB.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;
/// Number of origins with pooled connections: FCM and the token endpoint.
const MAX_ORIGINS: usize = 2;
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);

impl FcmSettings {
    /// Returns every error that would make [`Self::from_config`] fail, in order.
    pub fn config_errors(config: &FcmConfig) -> Vec<ConfigError> {
        let mut errors = config.https_limits().zero_value_errors();
        match load_account(config) {
            Ok(account) => errors.extend(resolve_project(config, &account).err()),
            Err(error) => errors.push(error),
        }
        errors.extend(parse_origin(&config.url).err().map(|requirement| url_error(&requirement)));
        errors.extend(build_client(config).err());
        errors
    }

    pub fn from_config(config: &FcmConfig) -> Result<Self, ConfigError> {
        if let Some(error) = config.https_limits().zero_value_errors().into_iter().next() {
            return Err(error);
        }
        let account = load_account(config)?;
        let project = resolve_project(config, &account)?;
        let origin = parse_origin(&config.url).map_err(|requirement| url_error(&requirement))?;
        let send_uri = format!("{origin}/v1/projects/{project}/messages:send");
        let send_uri = send_uri.parse::<Uri>().map_err(|_| url_error("be a valid URL"))?;
        let host = send_uri.authority().map_or_else(String::new, ToString::to_string);
        Ok(Self { account, project, host, send_uri, client: build_client(config)? })
    }
}

fn load_account(config: &FcmConfig) -> Result<ServiceAccount, ConfigError> {
    let text = config.service_account.as_ref().map(|text| text.expose_secret());
    let Some(setting) = ACCOUNT_SETTING.resolve(text, config.service_account_file.as_deref())? else {
        return Err(config_error(
            ACCOUNT_SETTING.file_key,
            format!("is missing; expected {}", super::account::EXPECTED_KEY_FILE),
        ));
    };
    let account = ServiceAccount::from_json(setting.text()).map_err(|problem| setting.to_error(problem))?;
    match parse_secure_url(&account.token_uri) {
        Ok(_) => Ok(account),
        Err(requirement) => Err(setting.to_error(format!(
            "has an invalid token_uri: it must {requirement}; an unmodified key from Google has the correct one"
        ))),
    }
}

/// Returns the project id. It becomes part of a URL, so few characters are allowed: `my-project-1`, or the legacy form
/// `example.com:my-project`.
fn resolve_project(config: &FcmConfig, account: &ServiceAccount) -> Result<String, ConfigError> {
    const FORMAT_HINT: &str = "the project ID as shown in the Firebase console, such as \"shop-1234\"";
    let Some(project) = config.project.as_ref().or(account.project_id.as_ref()) else {
        return Err(config_error(
            "project",
            format!("is missing, and the service account key does not specify one; expected {FORMAT_HINT}"),
        ));
    };
    let is_valid = (1..=100).contains(&project.len())
        && project.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.:_".contains(&byte));
    if is_valid { Ok(project.clone()) } else { Err(config_error("project", format!("must be {FORMAT_HINT}"))) }
}

fn url_error(requirement: &str) -> ConfigError {
    config_error("url", format!("must {requirement}; omit it to use Google's endpoint, \"https://fcm.googleapis.com\""))
}

fn build_client(config: &FcmConfig) -> Result<HttpsClient, ConfigError> {
    HttpsClient::new(HttpsSettings {
        max_origins: MAX_ORIGINS,
        max_body_bytes: MAX_RESPONSE_BYTES,
        keepalive_interval: KEEPALIVE_INTERVAL,
        ..HttpsSettings::new(
            config.https_limits(),
            CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref())?,
        )
    })
}

#[cfg(test)]
mod tests;
