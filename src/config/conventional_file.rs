//! The configuration file that is loaded when none is named.

use std::path::Path;

use figment::value::Value;

use super::layers::find;
use super::{Config, ConfigErrors, ConfigProblem, Origin, StoreKind};

/// In the working directory, where `init` writes it.
pub const CONVENTIONAL_CONFIG_FILE: &str = "belfry.toml";

const KIND_KEY: &str = "store.kind";
const PATH_KEY: &str = "store.sqlite.path";

impl Config {
    /// Checks a file that nobody has named.
    ///
    /// # Errors
    /// The file selects another store than the existing one that would be used without it.
    pub fn check_unnamed_file(self) -> Result<Self, ConfigErrors> {
        let is_from_file = |key| matches!(self.origin(key), Origin::File(_));
        let path = &self.store.sqlite.path;
        let default_path = find(self.layers.defaults(), PATH_KEY).and_then(Value::as_str).map(Path::new);
        let existing = default_path.filter(|_| is_from_file(PATH_KEY)).unwrap_or(path);
        let key = match self.store.kind {
            _ if !existing.exists() => return Ok(self),
            StoreKind::Redis if is_from_file(KIND_KEY) => KIND_KEY,
            StoreKind::Sqlite if existing.canonicalize().ok() != path.canonicalize().ok() => PATH_KEY,
            _ => return Ok(self),
        };
        let message = format!(
            "selects another store than {}, which exists. To use the file, pass --config {CONVENTIONAL_CONFIG_FILE}. To \
             keep that store, remove the key",
            existing.display()
        );
        let problem = ConfigProblem { key: key.into(), origin: self.origin(key), message, missing_key: None };
        Err(ConfigErrors { problems: vec![problem] })
    }
}
