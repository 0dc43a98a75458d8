//! The configuration of the email APIs that take an API key. This is a macro because serde cannot reject unknown keys in
//! a struct that flattens another.

/// Declares the struct, with the API's own fields among the shared ones. The struct needs a method `base_url`.
macro_rules! api_key_config {
    ($(#[$attribute:meta])* pub struct $name:ident { $($own_fields:tt)* }) => {
        $(#[$attribute])*
        #[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            #[serde(default)]
            pub api_key_file: Option<std::path::PathBuf>,
            /// Loaded from `api_key_file` or set by an environment variable. Never printed.
            #[serde(default, skip_serializing)]
            pub api_key: Option<secrecy::SecretString>,
            /// `Name <address>`: the From of messages that specify none.
            pub from: String,
            $($own_fields)*
            /// Base URL, instead of the provider's own.
            #[serde(default)]
            pub url: Option<String>,
            /// PEM file with additional trusted root certificates.
            #[serde(default)]
            pub ca_file: Option<std::path::PathBuf>,
            /// Loaded from `ca_file` or set inline.
            #[serde(default, skip_serializing)]
            pub ca: Option<String>,
            /// Maximum number of concurrent requests.
            #[serde(default = "belfry_provider_kit::https::common::default_connections")]
            pub connections: u16,
            #[serde(default)]
            pub timeouts: belfry_provider_kit::https::HttpsTimeouts,
            #[serde(default)]
            pub receipts: Option<crate::receipts::config::ReceiptsConfig>,
        }

        impl $name {
            fn uri(&self, path: &str) -> Result<http::Uri, ConfigError> {
                crate::http_api::request::endpoint(self.base_url(), path)
            }
        }
    };
}

/// Implements the methods of [`super::EmailApiConfig`] that concern only the shared fields.
macro_rules! api_key_config_methods {
    () => {
        fn common(&self) -> crate::http_api::CommonSettings<'_> {
            crate::http_api::CommonSettings {
                url: self.base_url().to_owned(),
                from: &self.from,
                ca: self.ca.as_deref(),
                ca_file: self.ca_file.as_deref(),
                connections: self.connections,
                timeouts: &self.timeouts,
                receipts: self.receipts.as_ref(),
            }
        }

        fn load_secrets(&mut self, loader: &mut dyn belfry_provider_kit::kind::SecretLoader) {
            loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
            loader.load_secret("api_key", &mut self.api_key, self.api_key_file.as_deref());
            if let Some(receipts) = &mut self.receipts {
                receipts.load_secrets(loader);
            }
        }
    };
}

pub(crate) use {api_key_config, api_key_config_methods};
