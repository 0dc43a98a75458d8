//! Parses a service account key file and signs assertions with it (OAuth 2.0 JWT bearer grant, RFC 7523; Google, "Using
//! OAuth 2.0 for Server to Server Applications").

use belfry_domain::UnixMs;
use belfry_provider_kit::jwt::{self, JwtSigningError, SigningKey};
use belfry_provider_kit::pem::parse_pkcs8_key;
use ring::signature::RsaKeyPair;
use secrecy::{ExposeSecret as _, SecretString};
use serde::Deserialize;
use serde_json::json;

/// Describes the expected file contents in error messages.
pub(super) const EXPECTED_KEY_FILE: &str = "the JSON key of a service account \
    (Firebase console, Project settings, Service accounts, Generate new private key)";
/// The OAuth scope that allows sending messages and nothing else.
pub const MESSAGING_SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";
/// Lifetime of an assertion in seconds; the maximum that Google allows.
const ASSERTION_LIFETIME_SECS: i64 = 3600;

/// The fields of the key file that Belfry uses. Unknown fields are ignored.
#[derive(Deserialize)]
struct KeyFile {
    r#type: Option<String>,
    project_id: Option<String>,
    private_key_id: Option<String>,
    private_key: Option<SecretString>,
    client_email: Option<String>,
    token_uri: Option<String>,
}

pub(super) struct ServiceAccount {
    /// The project that the account belongs to.
    pub project_id: Option<String>,
    /// The endpoint that exchanges an assertion for an access token.
    pub token_uri: String,
    key_id: Option<String>,
    client_email: String,
    key: Box<RsaKeyPair>,
}

impl ServiceAccount {
    /// Parses a service account key file.
    ///
    /// # Errors
    /// A message that describes the problem and what is expected. It never quotes the file.
    pub(super) fn from_json(text: &str) -> Result<Self, String> {
        let file: KeyFile = match serde_json::from_str(text) {
            Ok(file) => file,
            // Do not use serde's error message, which may quote the key.
            Err(error) => {
                return Err(format!("{}; expected {EXPECTED_KEY_FILE}", describe_non_json(text, error.line())));
            }
        };
        if file.r#type.as_deref() != Some("service_account") {
            return Err(format!("{}; expected {EXPECTED_KEY_FILE}", describe_other_json(text)));
        }
        let missing_field =
            |name: &str| format!("is missing {name}; expected the complete file as downloaded from Google");
        let pem = file.private_key.ok_or_else(|| missing_field("private_key"))?;
        let der =
            parse_pkcs8_key(pem.expose_secret()).map_err(|problem| format!("has a private_key that {problem}"))?;
        let key = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).map_err(|_| {
            "has a private_key that is not an RSA key of 2048 to 8192 bits; generate a new key for the account"
                .to_owned()
        })?;
        Ok(Self {
            project_id: file.project_id,
            token_uri: file.token_uri.ok_or_else(|| missing_field("token_uri"))?,
            key_id: file.private_key_id,
            client_email: file.client_email.ok_or_else(|| missing_field("client_email"))?,
            key: Box::new(key),
        })
    }

    /// Signs a JWT that identifies this account for one hour from `now`. Calls within the same second return the same
    /// JWT.
    ///
    /// # Errors
    /// Signing failed.
    pub(super) fn sign_assertion(&self, now: UnixMs) -> Result<String, JwtSigningError> {
        let issued_at_secs = now.0.max(0) / 1000;
        let mut header = json!({"alg": "RS256", "typ": "JWT"});
        if let Some(key_id) = &self.key_id {
            header["kid"] = json!(key_id);
        }
        let claims = json!({
            "iss": self.client_email,
            "scope": MESSAGING_SCOPE,
            "aud": self.token_uri,
            "iat": issued_at_secs,
            "exp": issued_at_secs + ASSERTION_LIFETIME_SECS,
        });
        jwt::sign(SigningKey::Rs256(&self.key), &header.to_string(), &claims.to_string())
    }
}

/// Describes what a file that is not valid JSON appears to be.
fn describe_non_json(text: &str, line: usize) -> String {
    let text = text.trim();
    let is_single_word = !text.is_empty() && !text.contains(char::is_whitespace);
    if text.is_empty() {
        "is empty".to_owned()
    } else if is_single_word && (text.starts_with("AAAA") && text.contains(':') || text.starts_with("AIza")) {
        "is a key for the legacy FCM API, which Google has shut down".to_owned()
    } else if text.contains("<plist") {
        "is a GoogleService-Info.plist, which is for the client app".to_owned()
    } else if text.contains("BEGIN PRIVATE KEY") && !text.starts_with('{') {
        "is only a private key".to_owned()
    } else if is_single_word && text.starts_with('/') {
        "is a path, not the file's contents (in a configuration file, use service_account_file)".to_owned()
    } else {
        format!("is not JSON in the expected format (line {line})")
    }
}

/// Describes which other kind of Google JSON file this is.
fn describe_other_json(text: &str) -> &'static str {
    let json: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    let has_field = |name: &str| json.get(name).is_some();
    match json["type"].as_str() {
        Some("authorized_user") => "is a user credential (gcloud auth), which servers should not use",
        Some("external_account" | "impersonated_service_account") => {
            "is an external or impersonated account credential, which is not supported"
        }
        Some(_) => "is not a service account key",
        None if has_field("project_info") && has_field("client") => {
            "is a google-services.json, which is for the client app"
        }
        None if has_field("apiKey") && has_field("authDomain") => {
            "is a web app's configuration, which is for the browser"
        }
        None if has_field("installed") || has_field("web") => "is an OAuth client's secret",
        None => "does not have the type \"service_account\"",
    }
}
