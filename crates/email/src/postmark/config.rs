//! `[providers.<name>]` with `kind = "postmark"`.

use belfry_provider_kit::kind::BuildContext;
use belfry_provider_kit::setting::{ConfigError, config_error};

use super::PostmarkApi;
use crate::http_api::request::{ApiKey, KeyScheme};
use crate::http_api::{EmailApiConfig, api_key_config, api_key_config_methods};

api_key_config! {
    /// The API key is the server's API token.
    pub struct PostmarkConfig {
        /// The id of the message stream. Defaults to `outbound`, the server's transactional stream.
        #[serde(default)]
        pub message_stream: Option<String>,
    }
}

impl EmailApiConfig for PostmarkConfig {
    type Api = PostmarkApi;

    api_key_config_methods!();

    fn api_errors(&self) -> Vec<ConfigError> {
        [self.parse_key().err(), self.uri("").err(), self.parse_stream().err()].into_iter().flatten().collect()
    }

    fn build_api(&self, _context: &BuildContext<'_>) -> Result<PostmarkApi, ConfigError> {
        let stream = self.parse_stream()?;
        Ok(PostmarkApi {
            key: self.parse_key()?,
            stream: stream.map(str::to_owned),
            send_uri: self.uri("/email")?,
            search_uri: self.uri("/messages/outbound")?,
            server_uri: self.uri("/server")?,
            stream_uri: stream.map(|stream| self.uri(&format!("/message-streams/{stream}"))).transpose()?,
        })
    }
}

impl PostmarkConfig {
    fn base_url(&self) -> &str {
        self.url.as_deref().unwrap_or("https://api.postmarkapp.com")
    }

    fn parse_key(&self) -> Result<ApiKey, ConfigError> {
        ApiKey::new(self.api_key.as_ref(), self.api_key_file.as_deref(), KeyScheme::Header("x-postmark-server-token"))
    }

    fn parse_stream(&self) -> Result<Option<&str>, ConfigError> {
        let is_valid =
            |id: &str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        match self.message_stream.as_deref() {
            Some(id) if !is_valid(id) => Err(config_error(
                "message_stream",
                "must be a stream id such as \"broadcast\": letters, digits, - and _",
            )),
            stream => Ok(stream),
        }
    }
}
