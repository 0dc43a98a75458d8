//! Deletes a temporary installation key by key, leaving other installations untouched.

use crate::client::{RedisClient, ScriptCall, WaitFor};
use crate::codec::Result;
use crate::keys::KeyNames;
use crate::replies;
use crate::script::Script;

/// Deletes every key that begins with `prefix`, for installations of up to `shard_count` shards.
///
/// # Errors
/// [`belfry_core::ports::StoreError`]; some keys may remain.
pub async fn wipe(client: &RedisClient, prefix: &str, shard_count: u16) -> Result<()> {
    let script = Script::new("wipe", &[include_str!("lua/wipe.lua")]);
    let key_names = KeyNames::new(prefix.to_owned(), shard_count);
    let shard_slots = (0..shard_count).map(|shard| (key_names.sequence(shard), format!("{{{shard}}}")));
    let other_slots =
        [(key_names.installation("nodes"), "{i}".to_owned()), (key_names.schedules(b"due"), "{s}".to_owned())];
    for (key, hash_tag) in shard_slots.chain(other_slots) {
        let pattern = format!("{}*:{hash_tag}:*", escape_glob(prefix));
        let mut cursor = b"0".to_vec();
        loop {
            let args = vec![cursor, pattern.clone().into_bytes()];
            let call = ScriptCall {
                script: &script,
                keys: vec![key.clone()],
                args,
                wait_for: WaitFor::Executed,
                generation: None,
            };
            cursor = replies::into_bytes(client.run(call).await?)?;
            if cursor == b"0" {
                break;
            }
        }
    }
    Ok(())
}

/// Escapes the characters that are special in a Redis glob pattern.
pub(crate) fn escape_glob(text: &str) -> String {
    let mut pattern = String::with_capacity(text.len());
    for ch in text.chars() {
        if matches!(ch, '*' | '?' | '[' | ']' | '\\' | '^') {
            pattern.push('\\');
        }
        pattern.push(ch);
    }
    pattern
}
