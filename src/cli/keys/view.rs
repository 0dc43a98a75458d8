//! Prints API keys.

use std::collections::BTreeSet;

use belfry_api::api_keys::{ApiKeyList, CreatedKey, KeyView};
use belfry_api::key_format::{LIVE_ENVIRONMENT, TEST_ENVIRONMENT};
use belfry_cli::exit::Exit;
use belfry_cli::terminal::{Colour, Format, format_table, print, print_json};
use belfry_core::ports::api_keys::{KeyLimits, KeyPermission};
use belfry_core::ports::clock::Clock;
use belfry_core::system::SystemClock;
use belfry_core::text::duration::ConfigDuration;
use belfry_request::instant;
use serde_json::json;

use super::RollKeyArgs;
use crate::cli::ServerContext;
use crate::config::Config;

/// Prints a newly created key. `config` is the installation's configuration, if known.
pub(super) fn print_created_key(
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
    let destination = can_send.then(|| describe_destination(&key_view.environment, config));
    let abilities = key_view.can.iter().map(|permission| describe_permission(*permission, key_view.only.is_some()));
    let abilities: String = abilities.map(|text| format!("  - {text}\n")).collect();
    let limits = key_view.only.as_ref().map(|only| format!("It is restricted to {}.", describe_limits(only)));
    let expiry = key_view.expires_at.as_ref().map(|at| format!("It expires at {at}."));
    let notes: String = limits.into_iter().chain(expiry).chain(destination).map(|note| note + "\n").collect();
    print(&format!(
        "{}\n\n{}{name_text}, for tenant {}, environment {}, namespace {}. The key is shown only once.\nIt can:\n{abilities}{notes}",
        context.output.paint(Colour::Bold, &created_key.key),
        key_view.id,
        key_view.tenant,
        key_view.environment,
        key_view.namespace,
    ))?;
    Ok(Exit::Ok)
}

pub(super) fn print_rolled_key(
    context: &ServerContext,
    new_key: &CreatedKey,
    args: &RollKeyArgs,
    config: Option<&Config>,
) -> anyhow::Result<Exit> {
    print_created_key(context, new_key, config)?;
    if context.output.format == Format::Table {
        print(&format!("The old key, {}, works for at most {} more.\n", args.id, ConfigDuration(args.overlap)))?;
    }
    Ok(Exit::Ok)
}

const fn describe_permission(permission: KeyPermission, is_restricted: bool) -> &'static str {
    match (permission, is_restricted) {
        (KeyPermission::Send, true) => "send notifications, and trigger and cancel workflows",
        (KeyPermission::Send, false) => {
            "send and cancel anything, request and check anyone's login codes, change profiles and preferences, and \
             lift blocks and suppressions (--restricted allows less)"
        }
        (KeyPermission::Read, true) => "read the state of messages and triggers, and engagement",
        (KeyPermission::Read, false) => "read and search messages' states, and read profiles, inboxes and the outbox",
        (KeyPermission::Admin, _) => "export and erase people, create and revoke keys, redrive, send again and resolve",
        (KeyPermission::Templates, true) => "change and publish templates, but a built-in one only if the key names it",
        (KeyPermission::Templates, false) => "change and publish all templates, workflows, brands and categories",
    }
}

fn describe_limits(only: &KeyLimits) -> String {
    let join = |names: &BTreeSet<String>| Vec::from_iter(names.iter().map(String::as_str)).join(",");
    let classes = only
        .classes
        .as_ref()
        .map_or("classes that are not sensitive".into(), |names| format!("classes {}", join(names)));
    classes + &only.templates.as_ref().map(|names| format!(" and templates {}", join(names))).unwrap_or_default()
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

pub(super) fn print_revoked_key(context: &ServerContext, key: &KeyView, already_revoked: bool) -> anyhow::Result<Exit> {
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

pub(super) fn print_key_list(context: &ServerContext, key_list: &ApiKeyList) -> anyhow::Result<Exit> {
    if context.output.format == Format::Json {
        print_json(key_list)?;
        return Ok(Exit::Ok);
    }
    let to_row = |key: &KeyView| {
        let permissions: Vec<&str> = key.can.iter().map(|permission| permission.name()).collect();
        let state = match (&key.revoked_at, &key.expires_at) {
            (Some(at), _) => Some(format!("revoked {at}")),
            (None, Some(at)) if instant::parse(at) <= Some(SystemClock.now()) => Some(format!("expired {at}")),
            (None, at) => at.as_ref().map(|at| format!("expires {at}")),
        };
        let kind = key.only.as_ref().map(|only| format!("only {}", describe_limits(only)));
        let kind = kind.or_else(|| (key.operator && key.revoked_at.is_none()).then(|| "operator key".into()));
        vec![
            key.id.clone(),
            key.name.clone().unwrap_or_default(),
            key.tenant.clone(),
            key.environment.clone(),
            key.namespace.clone(),
            permissions.join(","),
            key.created_at.clone(),
            key.last_used_at.clone().unwrap_or_default(),
            Vec::from_iter(state.into_iter().chain(kind)).join("; "),
        ]
    };
    let rows: Vec<Vec<String>> = key_list.data.iter().map(to_row).collect();
    print(&format_table(
        &context.output,
        &["ID", "NAME", "TENANT", "ENV", "NAMESPACE", "PERMISSIONS", "CREATED", "LAST USED", "STATE"],
        &rows,
    ))?;
    Ok(Exit::Ok)
}
