//! `workflows event`.

use belfry_domain::plural;
use belfry_domain::workflow::parse_event_name;
use clap::Args;
use serde::Serialize;
use serde_json::value::RawValue;

use super::definitions::triggered_workflow_path;
use super::triggers::post_with_key;
use crate::CommandContext;
use crate::client::{Client, ServerArgs};
use crate::exit::Exit;
use crate::send::request::read_json_arg;
use crate::topics::parse_id;

#[derive(Args)]
pub struct EventArgs {
    /// The workflow's name
    name: String,
    /// The event that a `wait_for` step names
    #[arg(value_parser = parse_event_name)]
    event: String,
    /// The recipient whose runs get the event
    #[arg(long, value_name = "ID", value_parser = parse_id)]
    recipient: String,
    /// The event's data as JSON: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    data: Option<String>,
    /// Count only for the triggers with this cancel key
    #[arg(long, value_name = "KEY")]
    cancel_key: Option<String>,
    /// Idempotency-Key; pass the key of an earlier call to retry that call
    #[arg(long)]
    key: Option<String>,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Serialize)]
struct EventBody<'a> {
    event: &'a str,
    recipient: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cancel_key: Option<&'a str>,
}

pub async fn send(context: &CommandContext, client: &Client, args: &EventArgs) -> anyhow::Result<Exit> {
    let body = serde_json::to_string(&EventBody {
        event: &args.event,
        recipient: &args.recipient,
        data: args.data.as_deref().map(|data| read_json_arg("--data", data)).transpose()?,
        cancel_key: args.cancel_key.as_deref(),
    })?;
    let path = format!("{}/events", triggered_workflow_path(&args.name)?);
    post_with_key(context, client, &path, args.key.as_ref(), body, |receipt, is_duplicate| {
        let triggers = plural(receipt["triggers"].as_u64().unwrap_or(0), "trigger", "triggers");
        let hint = if receipt["triggers"] == 0 { ": the recipient has no run, or its wait is over" } else { "" };
        format!("{}; the event counts for {triggers}{hint}\n", if is_duplicate { "duplicate" } else { "accepted" })
    })
    .await
}
