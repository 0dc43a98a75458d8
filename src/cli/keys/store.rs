//! Runs the `keys` command directly on the store.

use std::path::Path;

use belfry_admin::logs::{LogKind, LogLine};
use belfry_api::api_keys::roll::REVOKED_MESSAGE;
use belfry_api::api_keys::{ApiKeyList, CreatedKey, KeyView};
use belfry_api::key_format::{INVALID_SAME_AS_MESSAGE, KEY_EXISTS_MESSAGE, NewKey, RANDOM_BYTES, extract_random_bytes};
use belfry_cli::exit::{CommandError, Exit};
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKey;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::system::{SystemClock, SystemRng};
use serde_json::json;

use super::view::{print_created_key, print_key_list, print_revoked_key, print_rolled_key};
use super::{KeysCommand, RollKeyArgs, flag_for_pointer, import_error, read_imported_key, validate_key_id};
use crate::app::probe::with_stored_settings;
use crate::app::{Stores, open_vault};
use crate::cli::ServerContext;
use crate::cli::store_access::map_store_error;
use crate::config::Config;

type Result<T> = std::result::Result<T, CommandError>;

struct StoredKeys<'a> {
    config: &'a Config,
    stores: &'a Stores,
}

pub(super) async fn run(
    context: &ServerContext,
    command: &KeysCommand,
    config: &Config,
    stores: &Stores,
) -> anyhow::Result<Exit> {
    let keys = StoredKeys { config, stores };
    if !matches!(command, KeysCommand::List { .. }) {
        stores.refuse_older_format().await?;
    }
    match command {
        KeysCommand::Create(args) => {
            let settings = with_stored_settings(config, stores).await.map_err(map_store_error)?;
            let new_key = args.to_new_key(&settings)?;
            check(&new_key, |class| settings.classes.contains_key(class))?;
            let created = keys.create(new_key, None, args.same_as.as_deref()).await?;
            print_created_key(context, &created, Some(config))
        }
        KeysCommand::Roll(args) => print_rolled_key(context, &keys.roll(args).await?, args, Some(config)),
        KeysCommand::List { .. } => {
            let vault = open_vault(config, stores).await.map_err(map_store_error)?;
            let records = stores.api_keys.list().await.map_err(map_store_error)?;
            let views = KeyView::load_all(&vault, &records).await.map_err(map_store_error)?;
            print_key_list(context, &ApiKeyList::new(views, None))
        }
        KeysCommand::Revoke { id, .. } => {
            let key = keys.find(id).await?;
            let revocation = stores.api_keys.revoke(id, SystemClock.now());
            keys.audited(&format!("DELETE /v1/keys/{id}"), &key, "", revocation).await?;
            print_revoked_key(context, &KeyView::new(&keys.find(id).await?), key.revoked_at.is_some())
        }
    }
}

fn check(new_key: &NewKey, is_class: impl Fn(&str) -> bool) -> Result<()> {
    let Some(problem) = new_key.problems(is_class, SystemClock.now()).pop() else { return Ok(()) };
    let flag = flag_for_pointer(&problem.pointer).unwrap_or_default();
    Err(CommandError::new(Exit::Usage, format!("{flag}: {}", problem.detail)))
}

impl StoredKeys<'_> {
    async fn find(&self, id: &str) -> Result<ApiKey> {
        let key = self.stores.api_keys.find_key_by_id(validate_key_id(id)?).await.map_err(map_store_error)?;
        key.ok_or_else(|| CommandError::new(Exit::Failed, "API key not found"))
    }

    async fn create(&self, new_key: NewKey, rolled: Option<&ApiKey>, import_path: Option<&Path>) -> Result<CreatedKey> {
        let key_bytes = match read_imported_key(import_path)? {
            Some(imported_key) => extract_random_bytes(&imported_key, &new_key.environment)
                .ok_or_else(|| import_error(INVALID_SAME_AS_MESSAGE))?,
            None => random_key_bytes(),
        };
        let (secret, key) = new_key.generate(key_bytes, SystemClock.now());
        let key = ApiKey { is_operator: rolled.is_some_and(|old_key| old_key.is_operator), ..key };
        if self.stores.api_keys.find_key_by_hash(&key.hash).await.map_err(map_store_error)?.is_some() {
            return Err(import_error(KEY_EXISTS_MESSAGE));
        }
        let route = rolled.map_or("POST /v1/keys".to_owned(), |old_key| format!("POST /v1/keys/{}/roll", old_key.id));
        let fields = format!(
            " created={} name={} can={} only={}",
            json!(key.id),
            json!(key.name),
            json!(key.permissions),
            json!(key.only)
        );
        self.audited(&route, &key, &fields, self.stores.api_keys.create(key.clone())).await?;
        Ok(CreatedKey { key: secret, about: KeyView::new(&key) })
    }

    /// Writes the audit entry that the API's `route` would, and then makes the change.
    async fn audited<T>(
        &self,
        route: &str,
        key: &ApiKey,
        fields: &str,
        change: impl Future<Output = std::result::Result<T, StoreError>>,
    ) -> Result<()> {
        let vault = open_vault(self.config, self.stores).await.map_err(map_store_error)?;
        let action = format!("{route} in {}/{}{fields}", key.tenant, key.environment);
        let mut entry =
            LogLine::new(SystemClock.now(), &SystemRng, "the command line", &action, "Direct access to the store.");
        entry.store(&vault, LogKind::Audit).await.map_err(map_store_error)?;
        change.await.map_err(map_store_error)?;
        entry.status = Some(200);
        // A new key must be shown even if this write fails.
        entry.store(&vault, LogKind::Audit).await.ok();
        Ok(())
    }

    async fn roll(&self, args: &RollKeyArgs) -> Result<CreatedKey> {
        let old_key = self.find(&args.id).await?;
        if old_key.revoked_at.is_some() {
            return Err(CommandError::new(Exit::Failed, REVOKED_MESSAGE));
        }
        let new_key = NewKey::successor_of(&old_key, args.expires, SystemClock.now());
        check(&new_key, |_| true)?;
        let created = self.create(new_key, Some(&old_key), args.same_as.as_deref()).await?;
        self.stores.api_keys.retire(&args.id, SystemClock.now().plus(args.overlap)).await.map_err(map_store_error)?;
        Ok(created)
    }
}

fn random_key_bytes() -> [u8; RANDOM_BYTES] {
    let mut bytes = [0; RANDOM_BYTES];
    for chunk in bytes.chunks_mut(8) {
        let random_bytes = SystemRng.next_u64().to_be_bytes();
        chunk.copy_from_slice(&random_bytes[..chunk.len()]);
    }
    bytes
}
