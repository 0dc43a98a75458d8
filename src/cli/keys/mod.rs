//! The `keys` command: manages API keys through the API while a server has the store open, otherwise directly in the
//! store.

mod store;
mod view;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use belfry_api::api_keys::roll::parse_overlap;
use belfry_api::api_keys::{ApiKeyList, CreatedKey};
use belfry_api::key_format::{
    LIVE_ENVIRONMENT, MAX_NAME_CHARS, NewKey, TEST_ENVIRONMENT, environment_error, name_error,
};
use belfry_cli::client::{Client, ServerArgs};
use belfry_cli::exit::{CommandError, Exit};
use belfry_core::ports::api_keys::{KeyLimits, KeyPermission};
use belfry_core::ports::clock::Clock;
use belfry_core::system::SystemClock;
use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::file;
use belfry_domain::UnixMs;
use belfry_request::instant::{self, rfc3339};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};

use self::view::{print_created_key, print_key_list, print_revoked_key, print_rolled_key};
use super::ServerContext;
use super::store_access::StoreAccess;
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
    /// Replace a key with a new one that has the same rights; the old one expires after an overlap
    Roll(RollKeyArgs),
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
    #[arg(long = "permissions", value_name = "PERMISSIONS")]
    #[arg(value_enum, value_delimiter = ',', default_value = "send,read")]
    can: Vec<PermissionArg>,
    /// Callers in the same namespace share their Idempotency-Keys; defaults to "main" or, through the API, to the
    /// calling key's namespace. A restricted key gets its own
    #[arg(long)]
    namespace: Option<String>,
    /// Limit the key to sending, states and templates: it writes no profile, reads no content and uses no sensitive
    /// class unless --classes names it
    #[arg(long)]
    restricted: bool,
    /// Restrict the key to these classes, such as marketing or code
    #[arg(long, value_delimiter = ',', value_parser = NonEmptyStringValueParser::new())]
    classes: Option<Vec<String>>,
    /// Restrict the key to these templates
    #[arg(long, value_delimiter = ',', value_parser = NonEmptyStringValueParser::new())]
    templates: Option<Vec<String>>,
    /// When the key stops working: a time such as 2027-07-01T00:00:00Z, or a duration such as 90d
    #[arg(long, value_name = "TIME", value_parser = parse_expiry)]
    expires: Option<UnixMs>,
    /// File containing a key created in another region, to make the same key valid here
    #[arg(long = "import", value_name = "FILE")]
    same_as: Option<PathBuf>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct RollKeyArgs {
    /// The key's public name: key_…
    id: String,
    /// How long the old key keeps working
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_overlap)]
    overlap: Duration,
    /// When the new key stops working: a time or a duration; by default, it has the old key's lifetime
    #[arg(long, value_name = "TIME", value_parser = parse_expiry)]
    expires: Option<UnixMs>,
    /// File containing the key that this roll created in another region, to make the same key valid here
    #[arg(long = "import", value_name = "FILE")]
    same_as: Option<PathBuf>,
    #[command(flatten)]
    server: ServerArgs,
}

fn parse_expiry(text: &str) -> Result<UnixMs, &'static str> {
    let after_duration = || Some(SystemClock.now().plus(text.parse::<ConfigDuration>().ok()?.0));
    instant::parse(text)
        .or_else(after_duration)
        .ok_or("must be a time such as 2027-07-01T00:00:00Z, or a duration such as 90d")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum PermissionArg {
    /// Send and cancel; unless restricted, also login codes, profiles, preferences, blocks and suppressions
    Send,
    /// Read the state of messages; unless restricted, also profiles, inboxes and the outbox
    Read,
    /// Export and erase people; create and revoke keys; redrive, send again and resolve
    Admin,
    /// Change and publish templates; unless restricted, also workflows, brands and categories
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
            Self::Create(CreateKeyArgs { server, .. }) | Self::Roll(RollKeyArgs { server, .. }) => server,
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
            let result = store::run(context, &command, &config, &stores).await;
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
        KeysCommand::Roll(args) => {
            let body = json!({
                "overlap": ConfigDuration(args.overlap).to_string(),
                "expires_at": args.expires.map(rfc3339),
                "same_as": read_imported_key(args.same_as.as_deref())?,
            });
            let path = format!("/v1/keys/{}/roll", validate_key_id(&args.id)?);
            let response = client.post(&path, None, body.to_string()).await?;
            let new_key: CreatedKey = response.error_for_status_with_flags(&flag_for_pointer)?.parse("an API key")?;
            print_rolled_key(context, &new_key, args, None)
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

/// Reads the key in the `--import` file, if one was given.
fn read_imported_key(path: Option<&Path>) -> Result<Option<String>, CommandError> {
    let Some(path) = path else { return Ok(None) };
    let text = file::read(path, file::MAX_SMALL_FILE_BYTES).map_err(|error| import_error(&error.to_string()))?;
    Ok(Some(text.trim().to_owned()))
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

/// Maps a JSON pointer into the request to the flag that set that field.
fn flag_for_pointer(pointer: &str) -> Option<String> {
    let flag = match pointer {
        "/name" => "--name",
        "/tenant" => "--tenant",
        "/environment" => "--env",
        "/same_as" => "--import",
        "/namespace" => "--namespace",
        "/expires_at" => "--expires",
        _ if pointer.starts_with("/only/classes") => "--classes",
        _ if pointer.starts_with("/only/templates") => "--templates",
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
        if let Some(only) = self.limits() {
            body["only"] = json!(only);
        }
        let fields = [
            ("name", &self.name),
            ("tenant", &self.tenant),
            ("environment", &self.environment),
            ("namespace", &self.namespace),
            ("expires_at", &self.expires.map(rfc3339)),
            ("same_as", &read_imported_key(self.same_as.as_deref())?),
        ];
        for (field, value) in fields {
            if let Some(value) = value {
                body[field] = value.as_str().into();
            }
        }
        Ok(body)
    }

    fn limits(&self) -> Option<KeyLimits> {
        let [classes, templates] = [&self.classes, &self.templates].map(|names| names.clone().map(BTreeSet::from_iter));
        Some(KeyLimits { classes, templates }).filter(|only| self.restricted || *only != KeyLimits::default())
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
            namespace: self.namespace.clone().or_else(|| self.limits().is_none().then(|| DEFAULT_NAMESPACE.into())),
            permissions: self.permissions(),
            only: self.limits(),
            expires_at: self.expires,
        })
    }
}
