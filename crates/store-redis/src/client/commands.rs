//! The Redis commands that Belfry uses, and which of them a server refuses.

use std::fmt;

use tokio::time::Instant;

use super::errors::RedisErrorKind;
use super::node::RedisNode;

/// The commands that every installation needs, each with a number of arguments that Redis accepts for it.
pub const REQUIRED_COMMANDS: &[(&str, usize)] = &[
    ("APPEND", 2),
    ("DEL", 1),
    ("EXISTS", 1),
    ("GET", 1),
    ("GETRANGE", 3),
    ("HDEL", 2),
    ("HEXISTS", 2),
    ("HGET", 2),
    ("HGETALL", 1),
    ("HINCRBY", 3),
    ("HKEYS", 1),
    ("HLEN", 1),
    ("HMGET", 2),
    ("HSCAN", 2),
    ("HSET", 3),
    ("HSETNX", 3),
    ("HVALS", 1),
    ("INCR", 1),
    ("LLEN", 1),
    ("LPOP", 1),
    ("LPUSH", 2),
    ("LRANGE", 3),
    ("LTRIM", 3),
    ("MGET", 1),
    ("MSET", 2),
    ("PEXPIRE", 2),
    ("PING", 0),
    ("PUBLISH", 2),
    ("RPUSH", 2),
    ("SADD", 2),
    ("SET", 2),
    ("SETRANGE", 3),
    ("SMEMBERS", 1),
    ("SREM", 2),
    ("SUBSCRIBE", 1),
    ("TIME", 0),
    ("UNLINK", 1),
    ("ZADD", 3),
    ("ZCARD", 1),
    ("ZCOUNT", 3),
    ("ZRANGE", 3),
    ("ZRANGEBYLEX", 3),
    ("ZRANGEBYSCORE", 3),
    ("ZRANK", 2),
    ("ZREM", 2),
    ("ZREMRANGEBYLEX", 3),
    ("ZREMRANGEBYRANK", 3),
    ("ZREMRANGEBYSCORE", 3),
    ("ZREVRANGE", 3),
    ("ZREVRANGEBYLEX", 3),
    ("ZREVRANGEBYSCORE", 3),
    ("ZSCORE", 2),
];

/// Commands that are not checked in advance: optional commands, commands that depend on the configuration, and the
/// script commands that the check itself needs.
const OTHER_COMMANDS: &[&str] = &[
    "AUTH",
    "CLUSTER",
    "CLUSTER|NODES",
    "CLUSTER|SLOTS",
    "COMMAND",
    "COMMAND|INFO",
    "CONFIG",
    "CONFIG|GET",
    "EVAL",
    "EVALSHA",
    "INFO",
    "PTTL",
    "ROLE",
    "SCAN",
    "SELECT",
    "SENTINEL",
    "SENTINEL|MASTER",
    "SENTINEL|MYID",
    "SENTINEL|REPLICAS",
    "SENTINEL|SENTINELS",
    "TYPE",
    "WAIT",
    "WAITAOF",
    "ZSCAN",
];

/// What a server refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefusedOperation {
    /// One of these commands. There are several if a script's line has several calls.
    Commands(Vec<&'static str>),
    /// The command on this line of the script. Redis 7.0 does not name it.
    ScriptLine(usize),
    Key,
    Channel,
    Unspecified,
}

impl RefusedOperation {
    /// Extracts what was refused from an error text. Only the names of commands that Belfry uses are returned.
    pub(super) fn from_error_text(text: &str) -> Self {
        // An unknown command's arguments are quoted after its name.
        let text = text.split(", with args").next().unwrap_or(text);
        if let Some(command) = quoted_commands(text).next() {
            return Self::Commands(vec![command]);
        }
        let mentions = |phrases: [&str; 2]| phrases.iter().any(|phrase| text.contains(phrase));
        if mentions(["of the keys", "access a key"]) {
            return Self::Key;
        }
        if mentions(["the channel", "access a channel"]) {
            return Self::Channel;
        }
        let location = text.split_once("user_script:").map_or("", |(_, location)| location);
        let digits = location.split(|ch: char| !ch.is_ascii_digit()).next().unwrap_or_default();
        digits.parse().map_or(Self::Unspecified, Self::ScriptLine)
    }

    /// Replaces a line number with the commands on that line of `script`.
    pub(super) fn resolve_script_line(self, script: &str) -> Self {
        let Self::ScriptLine(line_number) = self else { return self };
        let line = script.lines().nth(line_number.saturating_sub(1)).unwrap_or_default();
        let mut commands: Vec<&str> = quoted_commands(line).collect();
        if commands.is_empty() {
            // A line that names no command is inside `call_chunked`, so use the commands that its callers pass.
            commands.extend(script.lines().filter(|line| line.contains("call_chunked(")).flat_map(quoted_commands));
        }
        commands.sort_unstable();
        commands.dedup();
        if commands.is_empty() { self } else { Self::Commands(commands) }
    }
}

impl fmt::Display for RefusedOperation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Commands(commands) => write!(out, "the command {}", commands.join(" or ").replace('|', " ")),
            Self::ScriptLine(_) | Self::Unspecified => out.write_str("a command that Belfry needs"),
            Self::Key => out.write_str("the keys that start with store.redis.prefix"),
            Self::Channel => out.write_str("the channels that start with store.redis.prefix"),
        }
    }
}

/// Returns the known commands that are quoted in `text`, in order.
fn quoted_commands(text: &str) -> impl Iterator<Item = &'static str> {
    text.split(['\'', '`']).filter_map(|word| {
        let mut known_commands = REQUIRED_COMMANDS.iter().map(|(name, _)| *name).chain(OTHER_COMMANDS.iter().copied());
        known_commands.find(|name| name.eq_ignore_ascii_case(word))
    })
}

/// Checks that the server allows every required command, without running any, so that a rarely used command is reported
/// before it is needed. Returns a description of each kind of refusal. `key` must be served by `node`.
///
/// # Errors
/// The check itself could not be run.
pub(super) async fn find_refused_commands(
    node: &RedisNode,
    key: &[u8],
    deadline: Instant,
) -> Result<Vec<String>, RedisErrorKind> {
    let mut command = redis::cmd("EVAL");
    command.arg(include_str!("../lua/check_commands.lua")).arg(1).arg(key).arg(format!("{}:wake", node.server.prefix));
    for (name, argument_count) in REQUIRED_COMMANDS {
        command.arg(*name).arg(*argument_count);
    }
    let (denied, unknown): (Vec<String>, Vec<String>) = redis::from_redis_value(node.query(command, deadline).await?)
        .map_err(|_| RedisErrorKind::Other("ERR".into()))?;
    let describe = |problem: &str, commands: Vec<String>| {
        (!commands.is_empty()).then(|| format!("{problem} {}; see docs/redis.md", commands.join(", ")))
    };
    let denied = describe("the user's ACL does not allow these commands on Belfry's keys and channels:", denied);
    let unknown = describe("these commands are disabled or renamed:", unknown);
    Ok(denied.into_iter().chain(unknown).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripts::Scripts;

    #[test]
    fn every_command_in_a_script_is_listed_as_required() {
        let mut call_count = 0;
        for script in Scripts::new().all() {
            let calls = ["call('", "call_chunked('"].into_iter().flat_map(|start| script.text().split(start).skip(1));
            for call in calls {
                let command = call.split('\'').next().unwrap();
                let is_required = REQUIRED_COMMANDS.iter().any(|(name, _)| *name == command);
                assert!(
                    is_required || ["INFO", "PTTL", "SCAN", "TYPE", "ZSCAN"].contains(&command),
                    "{} calls {command}",
                    script.name
                );
                call_count += 1;
            }
        }
        assert!(call_count > 0, "found no calls in the scripts");
    }

    #[test]
    fn refusal_messages_name_only_what_was_refused() {
        let script = "local call = redis.call\nif call('HGET', key, 'p') then call('ZREM', key, 'x') end\ncall(name)\n\
                      call_chunked('ZADD', key, list)";
        for (text, subject) in [
            ("this user has no permissions to run the 'cluster|slots' command", "the command CLUSTER SLOTS"),
            ("ACL failure in script: User u has no permissions to run the 'hset' command", "the command HSET"),
            ("unknown command 'wait', with args beginning with: 'get' ", "the command WAIT"),
            ("unknown command 'ann@example.com', with args beginning with: 'get' ", "a command that Belfry needs"),
            ("Unknown command called from script script: on @user_script:2.", "the command HGET or ZREM"),
            (
                "user_script:2: ERR Unknown command called from script script: on @user_script:3.",
                "the command HGET or ZREM",
            ),
            ("Unknown command called from script script: on @user_script:3.", "the command ZADD"),
            ("No permissions to access a key", "the keys that start with store.redis.prefix"),
            (
                "can't publish to the channel mentioned in the command",
                "the channels that start with store.redis.prefix",
            ),
        ] {
            assert_eq!(
                RefusedOperation::from_error_text(text).resolve_script_line(script).to_string(),
                subject,
                "{text}"
            );
        }
    }
}
