//! `vapid generate`, `vapid import` and `vapid public`: manage the key that browser push subscriptions are bound to.

use std::fs::OpenOptions;
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Format, print, print_json};
use belfry_core::text::file;
use clap::Subcommand;
use secrecy::ExposeSecret as _;
use serde::Deserialize;
use serde_json::json;

use super::ServerContext;
use crate::app::vapid;
use crate::app::vapid::GeneratedKey;

#[derive(Subcommand)]
pub enum VapidCommand {
    /// Generate a web push key; do this once, because each subscription is bound to the key it was created with
    Generate {
        /// The file to create; an existing file is never overwritten
        #[arg(long, value_name = "FILE", default_value = "vapid.pem")]
        out: PathBuf,
    },
    /// Import a key generated elsewhere, so that its subscriptions keep working
    Import {
        /// `{"publicKey": "…", "privateKey": "…"}`, as written by npm's web-push
        #[arg(value_name = "JSON_FILE")]
        from: PathBuf,
        /// The file to create; an existing file is never overwritten
        #[arg(long, value_name = "FILE", default_value = "vapid.pem")]
        out: PathBuf,
    },
    /// Print the public key that browsers subscribe with (applicationServerKey)
    Public {
        /// A key file created by `vapid generate`
        file: PathBuf,
    },
}

pub fn run(context: &ServerContext, command: &VapidCommand) -> anyhow::Result<Exit> {
    match command {
        VapidCommand::Generate { out } => write_key(context, &vapid::generate(), out),
        VapidCommand::Import { from, out } => write_key(context, &import_key(from)?, out),
        VapidCommand::Public { file } => print_public_key(context, file),
    }
}

/// A key pair in the JSON format of npm's web-push.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NpmKeyPair {
    public_key: String,
    private_key: String,
}

fn import_key(json_path: &Path) -> anyhow::Result<GeneratedKey> {
    let usage_error = |reason: String| CommandError::new(Exit::Usage, format!("{} {reason}", json_path.display()));
    let text = file::read(json_path, file::MAX_SMALL_FILE_BYTES)
        .map_err(|error| usage_error(format!("cannot be read: {error}")))?;
    // Errors never quote the file, because it holds a secret.
    let invalid_format_message = "must contain {\"publicKey\": \"…\", \"privateKey\": \"…\"}";
    let key_pair: NpmKeyPair =
        serde_json::from_str(&text).map_err(|_| usage_error(invalid_format_message.to_owned()))?;
    let invalid_key_message =
        "does not contain a valid P-256 key pair: expected matching keys of 32 and 65 bytes in base64url";
    Ok(vapid::import(&key_pair.private_key, &key_pair.public_key)
        .map_err(|_| usage_error(invalid_key_message.to_owned()))?)
}

fn write_key(context: &ServerContext, key: &GeneratedKey, out_path: &Path) -> anyhow::Result<Exit> {
    // Never overwrite a file: losing a key loses every subscription created with it.
    let open_result = OpenOptions::new().write(true).create_new(true).mode(0o600).open(out_path);
    let result = open_result.and_then(|mut file| {
        file.write_all(key.pem.expose_secret().as_bytes())?;
        file.sync_all()
    });
    if let Err(error) = result {
        let message = match error.kind() {
            ErrorKind::AlreadyExists => format!(
                "{} already exists; overwriting it would invalidate the subscriptions created with its key. Use \
                 `belfry vapid public` to print its public key, or --out to write to another file",
                out_path.display()
            ),
            _ => format!("{} cannot be written: {error}", out_path.display()),
        };
        return Err(CommandError::new(Exit::Usage, message).into());
    }
    match context.output.format {
        Format::Json => print_json(&json!({ "file": out_path, "public_key": key.public_key }))?,
        Format::Table => print(&format!(
            "Wrote {file}. Back it up: without it, you cannot send to any subscription created with this \
             key.\n\nPublic key, for pushManager.subscribe({{ applicationServerKey }}):\n\n  {public}\n\nAdd to the \
             configuration:\n\n  [providers.web]\n  kind = \"web_push\"\n  vapid_key_file = \"{file}\"\n  subject \
             = \"mailto:ops@example.com\"\n\n  [channels.web_push]\n  providers = [\"web\"]\n",
            file = out_path.display(),
            public = key.public_key
        ))?,
    }
    Ok(Exit::Ok)
}

fn print_public_key(context: &ServerContext, file: &Path) -> anyhow::Result<Exit> {
    let usage_error = |reason: String| CommandError::new(Exit::Usage, format!("{} {reason}", file.display()));
    let pem = file::read(file, file::MAX_SMALL_FILE_BYTES)
        .map_err(|error| usage_error(format!("cannot be read: {error}")))?;
    let public_key = vapid::public_key_from_pem(&pem).map_err(|error| usage_error(error.to_string()))?;
    match context.output.format {
        Format::Json => print_json(&json!({ "file": file, "public_key": public_key }))?,
        Format::Table => print(&format!("{public_key}\n"))?,
    }
    Ok(Exit::Ok)
}
