//! One pass of re-encryption over the whole store, and what it says about each key.

use belfry_admin::reencryption::{Options, Reencryptor};
use belfry_api::store::{EncryptionKey, Reencrypted};
use belfry_cli::client::Client;
use belfry_cli::exit::{CommandError, Exit};
use belfry_core::crypto::vault::Vault;
use belfry_domain::plural;
use serde::Serialize;
use serde_json::json;

use crate::cli::store_access::map_store_error;
use crate::config::Config;

pub enum Scanner {
    Store(Reencryptor),
    Api(Client),
}

impl Scanner {
    /// Calls `on_progress` after each page, with the number of records so far.
    pub async fn run_pass(
        &self,
        options: Options,
        mut on_progress: impl FnMut(usize),
    ) -> Result<KeyUsage, CommandError> {
        let mut usage = KeyUsage::default();
        let mut cursor = None;
        loop {
            let mut page = self.run_page(options, cursor).await?;
            cursor = page.next.next_cursor.take();
            usage.add_page(page);
            on_progress(usage.record_count());
            if cursor.is_none() {
                return Ok(usage);
            }
        }
    }

    /// Fails if the server has not been restarted since this configuration's keys changed.
    pub async fn ensure_same_keys(&self, config: &Config) -> Result<(), CommandError> {
        let page = self.run_page(Options { dry_run: true, ..Options::default() }, None).await?;
        let ids = configured_key_ids(config);
        if ids.is_empty() || page.keys.iter().filter(|key| key.position.is_some()).map(|key| &key.id).eq(&ids) {
            return Ok(());
        }
        Err(CommandError::new(Exit::Failed, "the server's keys differ from encryption.keys_file; restart it first"))
    }

    async fn run_page(&self, options: Options, cursor: Option<String>) -> Result<Reencrypted, CommandError> {
        match self {
            Self::Store(reencryptor) => {
                let cursor = cursor.and_then(|cursor| cursor.parse().ok()).unwrap_or_default();
                let page = reencryptor.run_page(options, cursor).await.map_err(map_store_error)?;
                let page = page.map_err(|problem| CommandError::new(Exit::Failed, problem))?;
                Ok(Reencrypted::new(page, &reencryptor.vault))
            }
            Self::Api(client) => {
                let body = json!({
                    "dry_run": options.dry_run,
                    "delete_unreadable": options.delete_unreadable.map(|key| key.to_string()),
                    "cursor": cursor,
                });
                client
                    .post("/v1/store/reencrypt", None, body.to_string())
                    .await?
                    .error_for_status()?
                    .parse("a count of records")
            }
        }
    }
}

/// The sum of a pass's pages.
#[derive(Default, Serialize)]
pub struct KeyUsage {
    /// The first one encrypts.
    pub keys: Vec<EncryptionKey>,
    pub unencrypted_snapshots: u64,
    pub rewritten: u64,
    pub deleted: u64,
}

impl KeyUsage {
    fn add_page(&mut self, page: Reencrypted) {
        for key in page.keys {
            match self.keys.iter_mut().find(|known| known.id == key.id) {
                Some(known) => known.records += key.records,
                None => self.keys.push(key),
            }
        }
        self.unencrypted_snapshots += page.unencrypted_snapshots;
        self.rewritten += page.rewritten;
        self.deleted += page.deleted;
    }

    /// Marks the needed keys that a running server has, but would lack after a restart with the keys `ids`.
    pub fn apply_keys_file(&mut self, ids: &[String]) {
        for key in
            self.keys.iter_mut().filter(|key| key.position.is_some() && key.records > 0 && !ids.contains(&key.id))
        {
            key.position = None;
            key.missing = true;
        }
    }

    pub fn record_count(&self) -> usize {
        (self.keys.iter().map(|key| key.records).sum::<u64>() + self.unencrypted_snapshots) as usize
    }

    pub fn needs_other_keys(&self) -> bool {
        self.keys.iter().skip(1).any(|key| key.records > 0)
    }

    /// Returns one line for each key, and one for any unencrypted snapshots.
    pub fn describe(&self) -> String {
        let mut lines: Vec<String> =
            self.keys.iter().enumerate().filter_map(|(index, key)| describe_key(key, index == 0)).collect();
        if self.unencrypted_snapshots > 0 {
            lines.push(format!(
                "{} unencrypted, as versions before 0.3 stored them; run `belfry store reencrypt`",
                plural(self.unencrypted_snapshots, "template snapshot is", "template snapshots are")
            ));
        }
        lines.join("\n")
    }
}

pub fn configured_key_ids(config: &Config) -> Vec<String> {
    config.encryption.keys().lines().map(|secret| Vault::derive_key(secret.as_bytes()).id().to_string()).collect()
}

fn describe_key(key: &EncryptionKey, is_first: bool) -> Option<String> {
    let records = plural(key.records, "record", "records");
    let name = match key.position {
        Some(position) => format!("key {} (number {position} in encryption.keys_file)", key.id),
        None if key.missing => {
            return Some(format!(
                "key {} is not in encryption.keys_file, but is needed by {records}; add it again, or see \
                 docs/runbooks.md#encryption_key_missing",
                key.id
            ));
        }
        None if is_first || key.records > 0 => format!("key {} (the store's own)", key.id),
        None => return None,
    };
    Some(match key.records {
        _ if is_first => format!("{name} is the current key, and encrypts {records}"),
        0 => format!(
            "{name} is needed by no record; tokens and login codes need it for an hour after it was last the current key"
        ),
        _ => format!("{name} is still needed by {records}; run `belfry store reencrypt`"),
    })
}
