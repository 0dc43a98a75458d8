//! Classifies Redis errors and decides how to recover. A pure mapping from the error text, bare or wrapped in a script
//! error, to an enum. Only the error code and the name of a refused command are passed on, because the text may contain
//! hashes, keys and sometimes values.

use std::borrow::Cow;
use std::fmt;

use belfry_core::ports::StoreError;

use super::commands::RefusedOperation;

/// Why a Redis call failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RedisErrorKind {
    /// The script cache was flushed, or this server never had the script.
    NoScript,
    OutOfMemory,
    ReadOnly,
    Loading,
    Busy,
    Misconfigured,
    ClusterDown,
    /// The slot has permanently moved to another server. Nothing was executed.
    Moved {
        slot: u16,
        /// `host:port`. An empty host means the server that was queried.
        to: String,
    },
    /// The slot is migrating to another server, and this key has gone with it (`ASK`).
    Ask,
    /// Some of the keys have migrated and others have not yet.
    TryAgain,
    CrossSlot,
    NoReplicas,
    PrimaryDown,
    NotAuthenticated,
    WrongPassword,
    /// The user's ACL forbids something.
    NotPermitted(RefusedOperation),
    /// The command is renamed, disabled, or not allowed in scripts.
    UnknownCommand(RefusedOperation),
    /// A wait was interrupted: the primary was demoted, or someone ran `CLIENT UNBLOCK`.
    Unblocked,
    /// The server accepts no more connections.
    TooManyClients,
    /// Raised by one of Belfry's scripts: a `BELFRY…` code and the script's message.
    Script(String),
    /// The connection was refused or closed.
    Disconnected,
    /// The TLS handshake failed, with the reason.
    Tls(String),
    /// No reply arrived before the timeout.
    Timeout,
    /// The server is not a primary.
    NotPrimary,
    /// No known server serves this key.
    NoServer,
    /// The call ran, but does not have the configured durability yet.
    NotDurable,
    /// The call did not run, because it could not have had the configured durability.
    LacksReplicas,
    /// The server cannot provide the configured durability or setup, with the reason.
    Unsupported(&'static str),
    /// Any other error code, or a placeholder if the text has no valid code.
    Other(String),
}

/// How to recover from an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryAction {
    /// Load the script and retry this call.
    LoadScript,
    /// Drop the connection and rediscover the primary.
    FindPrimary,
    /// Reload the Cluster's slot assignment.
    RefreshSlots,
    /// One shard's keys are temporarily unreachable.
    ShardUnavailable,
    /// The whole server is temporarily unreachable.
    ServerUnavailable,
    /// The error persists until an operator changes something.
    NeedsOperator,
}

/// Error codes that may start the text or follow a script error's prefix.
const ERROR_CODES: [(&str, RedisErrorKind); 15] = [
    ("NOSCRIPT", RedisErrorKind::NoScript),
    ("OOM", RedisErrorKind::OutOfMemory),
    ("READONLY", RedisErrorKind::ReadOnly),
    ("LOADING", RedisErrorKind::Loading),
    ("BUSY", RedisErrorKind::Busy),
    ("MISCONF", RedisErrorKind::Misconfigured),
    ("CLUSTERDOWN", RedisErrorKind::ClusterDown),
    ("ASK", RedisErrorKind::Ask),
    ("TRYAGAIN", RedisErrorKind::TryAgain),
    ("CROSSSLOT", RedisErrorKind::CrossSlot),
    ("NOREPLICAS", RedisErrorKind::NoReplicas),
    ("MASTERDOWN", RedisErrorKind::PrimaryDown),
    ("NOAUTH", RedisErrorKind::NotAuthenticated),
    ("WRONGPASS", RedisErrorKind::WrongPassword),
    ("UNBLOCKED", RedisErrorKind::Unblocked),
];

/// Errors that are identified by a phrase rather than a code.
const ERROR_PHRASES: [(&str, RedisErrorKind); 13] = [
    // A script accessed a key that migrated while it ran.
    ("non local key in a cluster node", RedisErrorKind::TryAgain),
    ("while the cluster is down", RedisErrorKind::ClusterDown),
    ("keys that don't hash to the same slot", RedisErrorKind::CrossSlot),
    ("access keys of different slots", RedisErrorKind::CrossSlot),
    ("max number of clients reached", RedisErrorKind::TooManyClients),
    ("number of clients + cluster connections reached", RedisErrorKind::TooManyClients),
    ("Write commands are not allowed from read only scripts", RedisErrorKind::ReadOnly),
    ("can not run it when used memory", RedisErrorKind::OutOfMemory),
    ("DB index is out of range", RedisErrorKind::Unsupported("the database number in store.redis.url is out of range")),
    (
        "SELECT is not allowed in cluster mode",
        RedisErrorKind::Unsupported("Redis Cluster supports only database 0: check store.redis.url"),
    ),
    (
        "This instance has cluster support disabled",
        RedisErrorKind::Unsupported(
            "the server is not in cluster mode: use redis:// or redis+sentinel:// in store.redis.url",
        ),
    ),
    (
        "unknown command 'EVALSHA'",
        RedisErrorKind::Unsupported(
            "the server does not support scripts; if it is a sentinel, use redis+sentinel:// in store.redis.url",
        ),
    ),
    ("AUTH <password> called without any password", RedisErrorKind::WrongPassword),
];

/// Phrases in a script error that indicate an ACL denial.
const NOT_PERMITTED_PHRASES: [&str; 3] = ["The user executing the script can't", "ACL failure in script", "-NOPERM"];
/// Phrases that indicate that a command is unavailable to every user.
const UNKNOWN_COMMAND_PHRASES: [&str; 4] =
    ["unknown command", "unknown subcommand", "command called from script", "not allowed from script"];

const SCRIPT_ERROR_PREFIX: &str = "BELFRY";

/// Classifies an error text as the server sent it, with or without the leading `-`.
#[must_use]
pub fn classify(text: &str) -> RedisErrorKind {
    let text = text.strip_prefix('-').unwrap_or(text);
    let (code, detail) = text.split_once(' ').unwrap_or((text, ""));
    if code.starts_with(SCRIPT_ERROR_PREFIX) {
        return script_error(text);
    }
    if code == "MOVED" {
        return parse_moved(detail);
    }
    if code == "NOPERM" {
        return RedisErrorKind::NotPermitted(RefusedOperation::from_error_text(detail));
    }
    if let Some(kind) = classify_code(code) {
        return kind;
    }
    if code != "ERR" {
        return RedisErrorKind::Other(if is_error_code(code) { code.to_owned() } else { "ERR".to_owned() });
    }
    classify_wrapped(detail)
}

/// Classifies the text inside `ERR …`. Redis 6 puts a command's own error after the script location (`… @user_script:
/// 1: -READONLY …`), and an error raised by a script follows `user_script:1:`.
fn classify_wrapped(detail: &str) -> RedisErrorKind {
    if let Some((_, kind)) = ERROR_PHRASES.iter().find(|(phrase, _)| detail.contains(phrase)) {
        return kind.clone();
    }
    if NOT_PERMITTED_PHRASES.iter().any(|phrase| detail.contains(phrase)) {
        return RedisErrorKind::NotPermitted(RefusedOperation::from_error_text(detail));
    }
    if UNKNOWN_COMMAND_PHRASES.iter().any(|phrase| detail.contains(phrase)) {
        return RedisErrorKind::UnknownCommand(RefusedOperation::from_error_text(detail));
    }
    let words = || detail.split(' ').map(|word| word.trim_start_matches('-'));
    if let Some(kind) =
        detail.split(' ').filter(|word| word.starts_with('-')).find_map(|word| classify_code(&word[1..]))
    {
        return kind;
    }
    match words().find(|word| word.starts_with(SCRIPT_ERROR_PREFIX)) {
        Some(word) => detail.find(word).map_or_else(|| script_error(word), |offset| script_error(&detail[offset..])),
        None => RedisErrorKind::Other("ERR".to_owned()),
    }
}

fn classify_code(code: &str) -> Option<RedisErrorKind> {
    ERROR_CODES.iter().find(|(name, _)| *name == code).map(|(_, kind)| kind.clone())
}

/// Builds a script error, stripping the location that the server appends.
fn script_error(text: &str) -> RedisErrorKind {
    let end = text.find(" script: ").unwrap_or(text.len());
    RedisErrorKind::Script(text[..end].to_owned())
}

/// Parses the rest of a `MOVED` error, such as `3999 127.0.0.1:6381`.
fn parse_moved(detail: &str) -> RedisErrorKind {
    let mut words = detail.split(' ');
    match (words.next().and_then(|slot| slot.parse().ok()), words.next()) {
        (Some(slot), Some(to)) => RedisErrorKind::Moved { slot, to: to.to_owned() },
        _ => RedisErrorKind::Other("MOVED".to_owned()),
    }
}

fn is_error_code(word: &str) -> bool {
    word.len() <= 24 && !word.is_empty() && word.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')
}

impl RedisErrorKind {
    /// If the server reported only the script line of a refused command, looks up the command's name in `script`.
    pub(super) fn resolve_script_line(self, script: &str) -> Self {
        match self {
            Self::NotPermitted(refused) => Self::NotPermitted(refused.resolve_script_line(script)),
            Self::UnknownCommand(refused) => Self::UnknownCommand(refused.resolve_script_line(script)),
            other => other,
        }
    }

    /// Whether the server responded but refuses to run the command. Includes unrecognized errors, because managed
    /// services use their own error texts for a refusal.
    pub(super) const fn is_refusal(&self) -> bool {
        matches!(self, Self::NotPermitted(_) | Self::UnknownCommand(_) | Self::Other(_))
    }

    /// Returns a code for logs and metrics, which is the server's own if it has one. Of Belfry's own codes, `CUT` means
    /// disconnected, `LATE` timed out, and `UNFIT` an unsupported server setup.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Moved { .. } => "MOVED",
            Self::NotPermitted(_) => "NOPERM",
            Self::UnknownCommand(_) => "NOCOMMAND",
            Self::Tls(_) => "TLS",
            Self::TooManyClients => "MAXCLIENTS",
            Self::Script(text) => text.split(' ').next().unwrap_or(SCRIPT_ERROR_PREFIX),
            Self::Disconnected => "CUT",
            Self::Timeout => "LATE",
            Self::NotPrimary => "NOTPRIMARY",
            Self::NoServer => "NOSERVER",
            Self::NotDurable | Self::LacksReplicas => "NOTDURABLE",
            Self::Unsupported(_) => "UNFIT",
            Self::Other(code) => code,
            known => ERROR_CODES.iter().find(|(_, kind)| kind == known).map_or("ERR", |(name, _)| name),
        }
    }

    #[must_use]
    pub const fn recovery_action(&self) -> RecoveryAction {
        match self {
            Self::NoScript => RecoveryAction::LoadScript,
            Self::ReadOnly
            | Self::PrimaryDown
            | Self::Unblocked
            | Self::NotPrimary
            | Self::Disconnected
            | Self::Tls(_)
            | Self::Timeout => RecoveryAction::FindPrimary,
            Self::Moved { .. } | Self::ClusterDown | Self::NoServer => RecoveryAction::RefreshSlots,
            Self::Ask | Self::TryAgain | Self::Script(_) => RecoveryAction::ShardUnavailable,
            Self::Loading
            | Self::Busy
            | Self::NoReplicas
            | Self::NotDurable
            | Self::LacksReplicas
            | Self::TooManyClients => RecoveryAction::ServerUnavailable,
            Self::OutOfMemory
            | Self::Misconfigured
            | Self::CrossSlot
            | Self::NotAuthenticated
            | Self::WrongPassword
            | Self::NotPermitted(_)
            | Self::UnknownCommand(_)
            | Self::Unsupported(_)
            | Self::Other(_) => RecoveryAction::NeedsOperator,
        }
    }

    /// Returns a description for operators.
    #[must_use]
    pub fn description(&self) -> Cow<'_, str> {
        Cow::Borrowed(match self {
            Self::NoScript => "the server lost a script that was just loaded",
            Self::OutOfMemory => {
                "Redis is out of memory (maxmemory reached): raise the limit, or wait for finished records to expire"
            }
            Self::ReadOnly => "the server is a read-only replica; looking for the primary",
            Self::Loading => "Redis is loading its data from disk",
            Self::Busy => "Redis is busy with a long-running script; see SCRIPT KILL",
            Self::Misconfigured => {
                "Redis is rejecting writes because it cannot write to its disk (MISCONF): check its log and its disk"
            }
            Self::ClusterDown => "the Redis Cluster is down: some slots have no server",
            Self::Moved { .. } => "the slot has moved to another server, which has not been located yet",
            Self::Ask | Self::TryAgain => {
                "the shard's slot is migrating to another server; the shard is unavailable until the migration \
                 completes"
            }
            Self::CrossSlot => "a call's keys are in different slots; this is a bug in Belfry",
            Self::NoReplicas => "Redis has fewer replicas than min-replicas-to-write requires",
            Self::PrimaryDown => "the server is a replica that has lost its primary",
            Self::NotAuthenticated => "Redis requires a password: set store.redis.password_file",
            Self::WrongPassword => "Redis rejected the user or password in store.redis",
            Self::NotPermitted(refused) => {
                return format!("the Redis user's ACL does not allow {refused}; see docs/redis.md").into();
            }
            Self::UnknownCommand(refused) => {
                return format!("the server has disabled or renamed {refused}; see docs/redis.md").into();
            }
            Self::Unblocked => "the server was demoted while a write waited for its replicas",
            Self::TooManyClients => "Redis is not accepting more connections (maxclients reached)",
            Self::Script(text) | Self::Tls(text) => text,
            Self::Disconnected => "the connection was refused or closed",
            Self::Timeout => "timed out; the call may still have been executed",
            Self::NotPrimary => "the server is not a primary; looking for the primary",
            Self::NoServer => "no known server serves this key",
            Self::LacksReplicas => {
                "too few of its replicas confirm writes, and no majority of the sentinels or primaries has given up the \
                 others; see docs/redis.md#partitions"
            }
            Self::NotDurable => "the record was written, but is not yet as durable as store.redis.durability requires",
            Self::Unsupported(reason) => reason,
            Self::Other(_) => "Redis rejected the call with an unrecognized error",
        })
    }
}

impl fmt::Display for RedisErrorKind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Script(text) => out.write_str(text),
            other => write!(out, "{} ({})", other.description(), other.code()),
        }
    }
}

impl From<RedisErrorKind> for StoreError {
    fn from(kind: RedisErrorKind) -> Self {
        Self::Unavailable(kind.to_string().into())
    }
}

impl From<&redis::ServerError> for RedisErrorKind {
    fn from(error: &redis::ServerError) -> Self {
        classify(&format!("{} {}", error.code(), error.details().unwrap_or_default()))
    }
}

/// Classifies an error from the client library. Its message may contain addresses and is dropped.
impl From<redis::RedisError> for RedisErrorKind {
    fn from(error: redis::RedisError) -> Self {
        if error.kind() == redis::ErrorKind::AuthenticationFailed {
            return match error.detail() {
                Some(text) if text.contains("NOAUTH") => Self::NotAuthenticated,
                Some(_) | None => Self::WrongPassword,
            };
        }
        match error.code() {
            Some(code) => classify(&format!("{code} {}", error.detail().unwrap_or_default())),
            None if error.is_timeout() => Self::Timeout,
            None if error.is_io_error() => Self::Disconnected,
            None => Self::Other("CLIENT".to_owned()),
        }
    }
}
