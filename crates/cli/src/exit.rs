//! Command outcomes: an exit code for scripts and a message for people.

use std::fmt;
use std::process::ExitCode;

use serde_json::Value;

/// Exit codes, following sysexits where it defines one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Ok = 0,
    Failed = 1,
    Usage = 2,
    /// The command ran and found something that needs attention.
    Findings = 3,
    /// The server is unavailable or asked for a retry; the same command may be run again.
    RetryLater = 75,
    Configuration = 78,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

impl Exit {
    /// Returns the machine-readable name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Usage => "usage",
            Self::Findings => "findings",
            Self::RetryLater => "retry_later",
            Self::Configuration => "configuration",
        }
    }
}

/// A command error with its exit code and the message to print on standard error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandError {
    pub exit: Exit,
    pub message: String,
    /// The server's problem object (RFC 9457), if it returned one.
    pub problem: Option<Value>,
}

impl CommandError {
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into(), problem: None }
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for CommandError {}
