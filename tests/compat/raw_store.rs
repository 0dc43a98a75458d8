//! Edits the records of a stopped installation directly, as another version would have written them.

use belfry_core::crypto::links::SealingKey;
use redis::Commands;
use rusqlite::Connection;
use rusqlite::types::Value;

use crate::installation::{Installation, Store, clock_offset_secs};

/// The key with which the server encrypts documents, workflow records and tokens.
pub fn sealing_key() -> SealingKey {
    SealingKey::new(format!("vault{}", include_str!("inputs/encryption-keys.txt").trim()).as_bytes())
}

/// Passes each record, decrypted, to `edit`, and stores any replacement. `time` decides which Redis keys have expired.
pub fn edit_records(installation: &mut Installation, time: &str, mut edit: impl FnMut(&[u8]) -> Option<Vec<u8>>) {
    let key = sealing_key();
    let edit_stored = |stored: &[u8]| match key.open_bytes(stored) {
        Some(plaintext) => edit(&plaintext).map(|edited| key.seal_bytes(edited)),
        None => edit(stored),
    };
    if installation.store == Store::Sqlite {
        edit_sqlite(&Connection::open(installation.store_file()).unwrap(), edit_stored).unwrap();
    } else {
        edit_redis(installation.start_redis(clock_offset_secs(time)), edit_stored).unwrap();
        installation.stop();
    }
}

fn edit_sqlite(database: &Connection, mut edit: impl FnMut(&[u8]) -> Option<Vec<u8>>) -> rusqlite::Result<()> {
    let mut tables =
        database.prepare("SELECT t.name FROM sqlite_schema t, pragma_table_info(t.name) c WHERE c.name = 'body'")?;
    for table in tables.query_map([], |row| row.get::<_, String>(0))? {
        let table = table?;
        let mut select = database.prepare(&format!("SELECT body FROM {table}"))?;
        for body in select.query_map([], |row| row.get(0))?.collect::<Result<Vec<Value>, _>>()? {
            match &body {
                Value::Text(text) => {
                    let Some(edited) = edit(text.as_bytes()) else { continue };
                    let update = format!("UPDATE {table} SET body = CAST(?1 AS TEXT) WHERE body = ?2");
                    database.execute(&update, (edited, &body))?;
                }
                Value::Blob(sealed) => {
                    let Some(edited) = edit(sealed) else { continue };
                    let update = format!("UPDATE {table} SET body = ?1, stamp = substr(?1, 1, 16) WHERE body = ?2");
                    database.execute(&update, (edited, &body))?;
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn edit_redis(port: u16, mut edit: impl FnMut(&[u8]) -> Option<Vec<u8>>) -> redis::RedisResult<()> {
    let mut redis = redis::Client::open(format!("redis://127.0.0.1:{port}"))?.get_connection()?;
    for key in redis.keys::<_, Vec<Vec<u8>>>("*")? {
        match redis::cmd("TYPE").arg(&key).query::<String>(&mut redis)?.as_str() {
            "string" => {
                let Some(edited) = edit(&redis::cmd("GET").arg(&key).query::<Vec<u8>>(&mut redis)?) else { continue };
                redis::cmd("SET").arg(&key).arg(edited).arg("KEEPTTL").exec(&mut redis)?;
            }
            "hash" => {
                for (field, value) in redis::cmd("HGETALL").arg(&key).query::<Vec<(Vec<u8>, Vec<u8>)>>(&mut redis)? {
                    let Some(edited) = edit(&value) else { continue };
                    redis::cmd("HSET").arg(&key).arg(field).arg(edited).exec(&mut redis)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}
