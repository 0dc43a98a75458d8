//! The configuration error type of providers, and validation helpers that several providers share.

use std::io;
use std::path::Path;

use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::file;
use secrecy::{ExposeSecret as _, SecretString};
use thiserror::Error;

/// An invalid setting and how to fix it. Never contains a secret or an address.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{key}: {problem}")]
pub struct ConfigError {
    /// The key within `[providers.<name>]`.
    pub key: &'static str,
    pub problem: String,
    /// Replaces `problem` for a stored provider, which has no keys that name files.
    stored_problem: Option<String>,
}

impl ConfigError {
    /// Sets the wording for a stored provider. Needed if `problem` recommends a key that ends in `_file`.
    #[must_use]
    pub fn when_stored(self, problem: impl Into<String>) -> Self {
        Self { stored_problem: Some(problem.into()), ..self }
    }

    /// Reports the error under `table`, for a section that is nested there and so has other keys than usual.
    #[must_use]
    pub fn within(self, table: &'static str) -> Self {
        let stored_problem = format!("{} {}", self.key.trim_end_matches("_file"), self.clone().into_message(true));
        Self { key: table, problem: format!("{} {}", self.key, self.problem), stored_problem: Some(stored_problem) }
    }

    #[must_use]
    pub fn into_message(self, is_stored: bool) -> String {
        self.stored_problem.filter(|_| is_stored).unwrap_or(self.problem)
    }
}

pub fn config_error(key: &'static str, problem: impl Into<String>) -> ConfigError {
    ConfigError { key, problem: problem.into(), stored_problem: None }
}

/// Returns an error for each count or duration that is zero.
pub fn zero_value_errors(
    counts: &[(&'static str, u16)],
    durations: &[(&'static str, ConfigDuration)],
) -> Vec<ConfigError> {
    let zero_counts =
        counts.iter().filter(|(_, count)| *count == 0).map(|(key, _)| config_error(key, "must be at least 1"));
    let zero_durations = durations.iter().filter(|(_, duration)| duration.0.is_zero());
    zero_counts
        .chain(zero_durations.map(|(key, _)| config_error(key, "must be greater than zero, such as \"10s\"")))
        .collect()
}

/// A text value and the configuration key that supplied it, so that errors about the value can name that key.
#[derive(Clone, Debug)]
pub struct SettingValue {
    pub key: &'static str,
    pub text: SecretString,
}

impl SettingValue {
    pub fn text(&self) -> &str {
        self.text.expose_secret()
    }

    pub fn to_error(&self, problem: impl Into<String>) -> ConfigError {
        config_error(self.key, problem)
    }
}

/// The two configuration keys that can supply a value: inline or as a file.
pub struct SettingKeys {
    /// The key that holds the value inline, usually set by an environment variable.
    pub inline_key: &'static str,
    pub file_key: &'static str,
}

pub const CA_SETTING: SettingKeys = SettingKeys { inline_key: "ca", file_key: "ca_file" };

impl SettingKeys {
    /// Returns `text` if it is set, otherwise the contents of `file`. If both are set, the configuration loader has
    /// already read the file into `text`.
    pub fn resolve(&self, text: Option<&str>, file: Option<&Path>) -> Result<Option<SettingValue>, ConfigError> {
        let key = if file.is_some() { self.file_key } else { self.inline_key };
        let text = match (text, file) {
            (Some(text), _) => text.to_owned(),
            (None, Some(file)) => file::read(file, file::MAX_SMALL_FILE_BYTES)
                .map_err(|error| config_error(key, describe_read_error(file, &error)))?,
            (None, None) => return Ok(None),
        };
        Ok(Some(SettingValue { key, text: text.into() }))
    }
}

/// Reads a password or token file again, without its final line break. Returns `None` unless the file holds exactly one
/// line; it may be incomplete while it is being replaced.
pub async fn reread_secret(path: &Path) -> Option<SecretString> {
    let path = path.to_owned();
    let text = tokio::task::spawn_blocking(move || file::read(&path, file::MAX_SMALL_FILE_BYTES)).await.ok()?.ok()?;
    let line = text.trim_end_matches(['\r', '\n']);
    (!line.trim().is_empty() && !line.contains(['\0', '\r', '\n'])).then(|| line.into())
}

/// Explains why a configured file could not be read. One that is not text is most often a key or certificate that has
/// not been converted to PEM.
#[must_use]
pub fn describe_read_error(file: &Path, error: &io::Error) -> String {
    let path = file.display();
    if error.kind() == io::ErrorKind::InvalidData {
        return format!(
            "{path} cannot be read: it is not UTF-8 text; keys and certificates must be PEM; convert a .p12 file \
             with openssl pkcs12 -nodes -in OLD -out NEW"
        );
    }
    format!("{path} cannot be read: {error}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolve_records_which_key_supplied_the_value() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ca.pem");
        std::fs::write(&path, "from the file").unwrap();
        for (text, file, expected) in [
            (None, None, None),
            (Some("itself"), None, Some(("ca", "itself"))),
            (None, Some(path.as_path()), Some(("ca_file", "from the file"))),
            (Some("from the file"), Some(path.as_path()), Some(("ca_file", "from the file"))),
        ] {
            let value = CA_SETTING.resolve(text, file).unwrap();
            assert_eq!(value.as_ref().map(|value| (value.key, value.text())), expected);
        }
        let missing_file_error = CA_SETTING.resolve(None, Some(&folder.path().join("missing"))).unwrap_err();
        assert_eq!(missing_file_error.key, "ca_file");
        assert!(missing_file_error.problem.contains("missing cannot be read: "), "{missing_file_error}");
        std::fs::write(&path, b"\x30\x82\xff\xfe").unwrap();
        let binary_file_error = CA_SETTING.resolve(None, Some(&path)).unwrap_err();
        assert!(
            binary_file_error.problem.contains("it is not UTF-8 text; keys and certificates must be PEM"),
            "{binary_file_error}"
        );
    }

    #[test]
    fn zero_values_are_reported_by_key() {
        let (zero, nonzero) = (ConfigDuration::from_secs(0), ConfigDuration::from_secs(1));
        let errors = zero_value_errors(&[("a", 0), ("b", 1)], &[("c", nonzero), ("d", zero)]);
        assert_eq!(errors.iter().map(|error| error.key).collect::<Vec<_>>(), ["a", "d"]);
    }
}
