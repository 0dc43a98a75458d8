//! The `keys` command: manages API keys through the API while a server has the store open, otherwise directly in the
//! store.

use belfry_api::api_keys::{ApiKeyList, CreatedKey, KeyView};
use belfry_api::key_format::{
    INVALID_SAME_AS_MESSAGE, KEY_EXISTS_MESSAGE, LIVE_ENVIRONMENT, MAX_NAME_CHARS, NewKey, RANDOM_BYTES,
    TEST_ENVIRONMENT, environment_error, extract_random_bytes, name_error,
};
use belfry_cli::client::{Client, ServerArgs};
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Colour, Format, format_table, print, print_json};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::system::{SystemClock, SystemRng};
use belfry_core::text::file;
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};

use super::ServerContext;
use super::store_access::{StoreAccess, map_store_error};
use crate::app::Stores;
use crate::app::probe::with_stored_settings;
use crate::config::{Config, closest_match};

/// Default tenant for a key created directly in the store, where there is no calling key to inherit from.
const DEFAULT_TENANT: &str = "default";
const DEFAULT_NAMESPACE: &str = "main";

#[derive(Subcommand)]
pub enum KeysCommand {
    /// Create a key; it is shown only once
    Create(CreateKeyArgs),
    /// List all keys, without their secrets
    List {
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Revoke a key immediately
    Revoke {
        /// The key's public name: key_…
        id: String,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Args)]
pub struct CreateKeyArgs {
    /// Display name for lists
    #[arg(long)]
    name: Option<String>,
    /// The key's tenant; defaults to "default" or, through the API, to the calling key's tenant
    #[arg(long)]
    tenant: Option<String>,
    /// "live", "test" (always goes to the outbox) or a configured environment; defaults to "live" or, through the API,
    /// to the calling key's environment
    #[arg(long = "env", value_name = "ENVIRONMENT")]
    environment: Option<String>,
    /// The key's permissions
    #[arg(long = "permissions", visible_alias = "can", value_name = "PERMISSIONS")]
    #[arg(value_enum, value_delimiter = ',', default_value = "send,read")]
    can: Vec<PermissionArg>,
    /// Callers in the same namespace share their Idempotency-Keys; defaults to "main" or, through the API, to the
    /// calling key's namespace
    #[arg(long)]
    namespace: Option<String>,
    /// File containing a key created in another region, to make the same key valid here
    #[arg(long = "import", visible_alias = "same-as", value_name = "FILE")]
    same_as: Option<std::path::PathBuf>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum PermissionArg {
    /// Send and cancel; clear the outbox
    Send,
    /// Read, list and search; view the outbox
    Read,
    /// Redrive, send again and resolve; create and revoke keys
    Admin,
    /// Save, publish and delete stored templates
    Templates,
}

impl From<PermissionArg> for KeyPermission {
    fn from(permission: PermissionArg) -> Self {
        match permission {
            PermissionArg::Send => Self::Send,
            PermissionArg::Read => Self::Read,
            PermissionArg::Admin => Self::Admin,
            PermissionArg::Templates => Self::Templates,
        }
    }
}

impl KeysCommand {
    const fn server(&self) -> &ServerArgs {
        match self {
            Self::Create(args) => &args.server,
            Self::List { server } | Self::Revoke { server, .. } => server,
        }
    }
}

pub async fn run(context: &ServerContext, command: KeysCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    if let KeysCommand::Create(args) = &command {
        args.validate()?;
    }
    match StoreAccess::open(&config, command.server(), "keys must be managed").await? {
        StoreAccess::Api(client) => run_via_api(context, &command, &client).await,
        StoreAccess::Store(stores) => {
            let result = run_via_store(context, &command, &config, &stores).await;
            stores.flush_change_log().await;
            stores.close().await;
            result
        }
    }
}

async fn run_via_api(context: &ServerContext, command: &KeysCommand, client: &Client) -> anyhow::Result<Exit> {
    match command {
        KeysCommand::Create(args) => {
            let response = client.post("/v1/keys", None, args.to_body()?.to_string()).await?;
            let new_key: CreatedKey = response.error_for_status_with_flags(&flag_for_pointer)?.parse("an API key")?;
            print_created_key(context, &new_key, None)
        }
        KeysCommand::List { .. } => {
            let key_list: ApiKeyList = client.get("/v1/keys").await?.error_for_status()?.parse("a list of API keys")?;
            print_key_list(context, &key_list)
        }
        KeysCommand::Revoke { id, .. } => {
            let id = validate_key_id(id)?;
            let response = client.delete(&format!("/v1/keys/{id}")).await?.error_for_status()?;
            let already_revoked = response.replayed;
            print_revoked_key(context, &response.parse("an API key")?, already_revoked)
        }
    }
}

async fn run_via_store(
    context: &ServerContext,
    command: &KeysCommand,
    config: &Config,
    stores: &Stores,
) -> anyhow::Result<Exit> {
    let key_store = stores.api_keys.as_ref();
    match command {
        KeysCommand::Create(args) => {
            let new_key = args.to_new_key(&with_stored_settings(config, stores).await.map_err(map_store_error)?)?;
            let key_bytes = match args.read_imported_key()? {
                Some(imported_key) => extract_random_bytes(&imported_key, &new_key.environment)
                    .ok_or_else(|| import_error(INVALID_SAME_AS_MESSAGE))?,
                None => random_key_bytes(),
            };
            let (secret, key) = new_key.generate(key_bytes, SystemClock.now());
            if key_store.find_key_by_hash(&key.hash).await.map_err(map_store_error)?.is_some() {
                return Err(import_error(KEY_EXISTS_MESSAGE).into());
            }
            key_store.create(key.clone()).await.map_err(map_store_error)?;
            print_created_key(context, &CreatedKey { key: secret, about: KeyView::new(&key) }, Some(config))
        }
        KeysCommand::List { .. } => {
            let records = key_store.list().await.map_err(map_store_error)?;
            print_key_list(context, &ApiKeyList::new(records.iter().map(KeyView::new), None))
        }
        KeysCommand::Revoke { id, .. } => {
            let not_found = || CommandError::new(Exit::Failed, "API key not found");
            let id = validate_key_id(id)?;
            let key_before_revoke =
                key_store.find_key_by_id(id).await.map_err(map_store_error)?.ok_or_else(not_found)?;
            key_store.revoke(id, SystemClock.now()).await.map_err(map_store_error)?;
            let key_after_revoke =
                key_store.find_key_by_id(id).await.map_err(map_store_error)?.ok_or_else(not_found)?;
            print_revoked_key(context, &KeyView::new(&key_after_revoke), key_before_revoke.revoked_at.is_some())
        }
    }
}

fn import_error(reason: &str) -> CommandError {
    CommandError::new(Exit::Usage, format!("--import: {reason}"))
}

/// Validates a key id, since it becomes part of a URL.
fn validate_key_id(id: &str) -> Result<&str, CommandError> {
    let is_valid = id.strip_prefix("key_").is_some_and(|rest| rest.bytes().all(|b| b.is_ascii_hexdigit()));
    if is_valid {
        Ok(id)
    } else {
        Err(CommandError::new(Exit::Usage, "expected an API key id (key_…); see `keys list`"))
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

/// Maps a JSON pointer into the request to the flag that set that field.
fn flag_for_pointer(pointer: &str) -> Option<String> {
    let flag = match pointer {
        "/name" => "--name",
        "/tenant" => "--tenant",
        "/environment" => "--env",
        "/same_as" => "--import",
        "/namespace" => "--namespace",
        _ if pointer.starts_with("/can") => "--permissions",
        _ => return None,
    };
    Some(flag.into())
}

impl CreateKeyArgs {
    fn validate(&self) -> Result<(), CommandError> {
        let names = [("--tenant", &self.tenant), ("--env", &self.environment), ("--namespace", &self.namespace)];
        for (flag, name) in names {
            if let Some(reason) = name.as_deref().and_then(name_error) {
                return Err(CommandError::new(Exit::Usage, format!("{flag}: {reason}")));
            }
        }
        let is_valid_name =
            |name: &String| (1..=MAX_NAME_CHARS).contains(&name.chars().count()) && !name.contains(char::is_control);
        if self.name.as_ref().is_some_and(|name| !is_valid_name(name)) {
            return Err(CommandError::new(
                Exit::Usage,
                format!("--name: must be one line of 1 to {MAX_NAME_CHARS} characters"),
            ));
        }
        Ok(())
    }

    fn permissions(&self) -> Vec<KeyPermission> {
        self.can.iter().copied().map(KeyPermission::from).collect()
    }

    /// Builds the request body. Omitted fields are inherited from the calling key.
    fn to_body(&self) -> Result<Value, CommandError> {
        let mut body = json!({ "can": self.permissions() });
        let fields = [
            ("name", &self.name),
            ("tenant", &self.tenant),
            ("environment", &self.environment),
            ("namespace", &self.namespace),
            ("same_as", &self.read_imported_key()?),
        ];
        for (field, value) in fields {
            if let Some(value) = value {
                body[field] = value.as_str().into();
            }
        }
        Ok(body)
    }

    /// Reads the key in the `--import` file, if one was given.
    fn read_imported_key(&self) -> Result<Option<String>, CommandError> {
        let Some(path) = &self.same_as else { return Ok(None) };
        let text = file::read(path, file::MAX_SMALL_FILE_BYTES).map_err(|error| import_error(&error.to_string()))?;
        Ok(Some(text.trim().to_owned()))
    }

    fn to_new_key(&self, config: &Config) -> Result<NewKey, CommandError> {
        let or_default = |value: &Option<String>, default: &str| value.clone().unwrap_or_else(|| default.to_owned());
        let environment = or_default(&self.environment, LIVE_ENVIRONMENT);
        let configured_environments: Vec<String> = config.environments.keys().cloned().collect();
        if let Some(reason) = environment_error(&environment, &configured_environments) {
            let known_environments =
                configured_environments.iter().map(String::as_str).chain([LIVE_ENVIRONMENT, TEST_ENVIRONMENT]);
            let suggestion = closest_match(&environment, known_environments)
                .map(|suggestion| format!("; did you mean {suggestion}?"))
                .unwrap_or_default();
            return Err(CommandError::new(Exit::Usage, format!("--env: {environment} {reason}{suggestion}")));
        }
        Ok(NewKey {
            name: self.name.clone(),
            tenant: or_default(&self.tenant, DEFAULT_TENANT),
            environment,
            namespace: or_default(&self.namespace, DEFAULT_NAMESPACE),
            permissions: self.permissions(),
        })
    }
}

/// Prints a newly created key. `config` is the installation's configuration, if known.
fn print_created_key(
    context: &ServerContext,
    created_key: &CreatedKey,
    config: Option<&Config>,
) -> anyhow::Result<Exit> {
    if context.output.format == Format::Json {
        print_json(created_key)?;
        return Ok(Exit::Ok);
    }
    let key_view = &created_key.about;
    let name_text = key_view.name.as_ref().map(|name| format!(" \"{name}\"")).unwrap_or_default();
    let can_send = key_view.can.contains(&KeyPermission::Send);
    let destination_text =
        if can_send { format!(" {}", describe_destination(&key_view.environment, config)) } else { String::new() };
    let permissions: Vec<&str> = key_view.can.iter().map(|permission| describe_permission(*permission)).collect();
    print(&format!(
        "{}\n\n{}{name_text}, for tenant {}, environment {}, namespace {}. The key is shown only once.\nIt can {}.{}\n",
        context.output.paint(Colour::Bold, &created_key.key),
        key_view.id,
        key_view.tenant,
        key_view.environment,
        key_view.namespace,
        permissions.join("; "),
        destination_text,
    ))?;
    Ok(Exit::Ok)
}

const fn describe_permission(permission: KeyPermission) -> &'static str {
    match permission {
        KeyPermission::Send => "send and cancel",
        KeyPermission::Read => "read, list and search",
        KeyPermission::Admin => "redrive, send again, resolve, create and revoke keys",
        KeyPermission::Templates => "save and publish templates",
    }
}

fn describe_destination(environment: &str, config: Option<&Config>) -> String {
    let allowlist = config.and_then(|config| config.environments.get(environment)).map(|settings| &settings.allow);
    let has_inbox = config.is_some_and(|config| config.inbox_environments().contains(environment));
    match allowlist {
        Some(None) if has_inbox => "Its inbox messages are delivered, and all others go to the outbox.".into(),
        _ if environment == TEST_ENVIRONMENT => "Its messages always go to the outbox.".into(),
        Some(None) => format!("Its messages go to the outbox; see [environments.{environment}]."),
        Some(Some(_)) => format!(
            "Its messages go to the recipients that [environments.{environment}] allows, and otherwise to the outbox."
        ),
        None if environment == LIVE_ENVIRONMENT => "Its messages go to real recipients.".into(),
        None => format!("[environments.{environment}] determines where its messages go."),
    }
}

fn print_revoked_key(context: &ServerContext, key: &KeyView, already_revoked: bool) -> anyhow::Result<Exit> {
    let revoked_at = key.revoked_at.clone().unwrap_or_default();
    match context.output.format {
        Format::Json => {
            print_json(&json!({ "id": key.id, "revoked": true, "revoked_at": revoked_at, "already": already_revoked }))?
        }
        Format::Table if already_revoked => print(&format!("{} was already revoked at {revoked_at}\n", key.id))?,
        Format::Table => print(&format!("{} is revoked and can no longer be used\n", key.id))?,
    }
    Ok(Exit::Ok)
}

fn print_key_list(context: &ServerContext, key_list: &ApiKeyList) -> anyhow::Result<Exit> {
    if context.output.format == Format::Json {
        print_json(key_list)?;
        return Ok(Exit::Ok);
    }
    let to_row = |key: &KeyView| {
        let permissions: Vec<&str> = key.can.iter().map(|permission| permission.name()).collect();
        let state = match (&key.revoked_at, key.operator) {
            (Some(revoked_at), _) => format!("revoked {revoked_at}"),
            (None, true) => "operator key".into(),
            (None, false) => String::new(),
        };
        vec![
            key.id.clone(),
            key.name.clone().unwrap_or_default(),
            key.tenant.clone(),
            key.environment.clone(),
            key.namespace.clone(),
            permissions.join(","),
            key.created_at.clone(),
            state,
        ]
    };
    let rows: Vec<Vec<String>> = key_list.data.iter().map(to_row).collect();
    print(&format_table(
        &context.output,
        &["ID", "NAME", "TENANT", "ENV", "NAMESPACE", "PERMISSIONS", "CREATED", "STATE"],
        &rows,
    ))?;
    Ok(Exit::Ok)
}
