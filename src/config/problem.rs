//! Configuration errors. All problems are reported together, each with its key.

use std::fmt;
use std::path::PathBuf;

/// Where a value came from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// The embedded `config/default.toml`.
    Default,
    /// The settings that were stored through the API.
    Stored,
    File(PathBuf),
    /// An environment variable with this name.
    Env(String),
}

impl fmt::Display for Origin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => out.write_str("default"),
            Self::Stored => out.write_str("stored settings"),
            Self::File(path) => write!(out, "{}", path.display()),
            Self::Env(name) => out.write_str(name),
        }
    }
}

/// An invalid key and what is expected of it. Never contains the actual value, which may be a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigProblem {
    /// The dotted key; empty if the problem concerns a whole file.
    pub key: String,
    pub origin: Origin,
    pub message: String,
    /// Set if the problem is that the table at `key` lacks a required key.
    pub missing_key: Option<MissingKey>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingKey {
    pub name: String,
    /// Text that follows the key's name in a message, starting with its punctuation; may be empty.
    pub hint: String,
}

impl ConfigProblem {
    pub(super) fn for_missing_key(table: &str, origin: Origin, missing_key: MissingKey) -> Self {
        let message = format!("missing key \"{}\"{}", missing_key.name, missing_key.hint);
        Self { key: table.to_owned(), origin, message, missing_key: Some(missing_key) }
    }
}

impl fmt::Display for ConfigProblem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.key.is_empty() {
            return write!(out, "{}: {}", self.origin, self.message);
        }
        write!(out, "{}: {}", self.key, self.message)?;
        match &self.origin {
            Origin::Default => Ok(()),
            origin => write!(out, " ({origin})"),
        }
    }
}

/// The problems that made a configuration invalid; never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigErrors {
    pub problems: Vec<ConfigProblem>,
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.problems.as_slice() {
            [problem] => write!(out, "invalid configuration: {problem}"),
            problems => {
                write!(out, "invalid configuration, {} problems:", problems.len())?;
                problems.iter().try_for_each(|problem| write!(out, "\n  {problem}"))
            }
        }
    }
}

impl std::error::Error for ConfigErrors {}
