//! `workflows trigger`, `cancel` and `triggers`, and the flags that `topics send` shares with them.

use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use belfry_client::{Method, Request, WorkflowCancellation};
use belfry_core::message::mail::MAX_ATTACHMENT_BYTES;
use belfry_core::text::file;
use belfry_domain::plural;
use belfry_templates::media_type_from_name;
use clap::{ArgGroup, Args};
use serde::Serialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::definitions::{triggered_workflow_path, workflow_path};
use super::explain::describe_invalid_profiles;
use crate::CommandContext;
use crate::client::{Client, ServerArgs, shell_quote};
use crate::exit::{CommandError, Exit};
use crate::paging::Listing;
use crate::send::generate_idempotency_key;
use crate::send::request::read_json_arg;
use crate::terminal::{Format, json_cells, print, print_json};
use crate::topics::parse_id;

/// The flags of every kind of trigger.
#[derive(Args)]
pub struct SharedTriggerArgs {
    /// Idempotency-Key; pass the key of an earlier call to retry that call
    #[arg(long)]
    key: Option<String>,
    /// The templates' data as JSON: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    data: Option<String>,
    /// The recipient who caused the event, and is not notified of it: an id, or a JSON object with `id` and profile fields
    #[arg(long, value_name = "ID", value_parser = parse_person)]
    actor: Option<serde_json::Value>,
    /// Another recipient to leave out; repeat for several
    #[arg(long, value_name = "ID")]
    exclude: Vec<String>,
    /// Id of the stored brand to send under
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// Your own reference, for finding the notifications
    #[arg(long)]
    reference: Option<String>,
    /// Group for finding and cancelling the notifications together
    #[arg(long)]
    group: Option<String>,
    /// What the notifications are about, such as order:42; used by caps
    #[arg(long)]
    scope: Option<String>,
    /// The notifications' metadata as a JSON object: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    metadata: Option<String>,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args)]
#[command(group(ArgGroup::new("audience").required(true).multiple(true)))]
pub struct TriggerArgs {
    /// The workflow's name
    name: String,
    /// Start a run for each subscriber of this topic; repeat for several
    #[arg(long, group = "audience", value_parser = parse_id)]
    topic: Vec<String>,
    /// Start a run for this recipient, an id or a JSON object with `id` and profile fields; repeat for several
    #[arg(long, group = "audience", value_name = "ID", value_parser = parse_person)]
    recipient: Vec<serde_json::Value>,
    /// Your name for cancelling the runs later
    #[arg(long, value_name = "KEY")]
    cancel_key: Option<String>,
    /// Cancel the earlier triggers with this cancel key, and their unsent messages
    #[arg(long, requires = "cancel_key")]
    replace: bool,
    /// Order by this number instead of by arrival: a trigger that arrives after a higher one sends nothing
    #[arg(long, value_name = "NUMBER", requires = "replace", allow_negative_numbers = true)]
    sequence: Option<i64>,
    /// Start the runs, and read the topics, at this time, such as 2027-03-30T09:00:00Z
    #[arg(long, value_name = "TIME")]
    start_at: Option<String>,
    /// Send a copy of the one recipient's emails to this address; repeat for several
    #[arg(long, value_name = "ADDRESS")]
    cc: Vec<String>,
    /// Like --cc, but the emails do not show the address
    #[arg(long, value_name = "ADDRESS")]
    bcc: Vec<String>,
    /// Attach this file to the emails; repeat for several
    #[arg(long, value_name = "FILE")]
    attach: Vec<PathBuf>,
    /// Skip the recipients whose profile is invalid, and start the others' runs
    #[arg(long)]
    partial: bool,
    #[command(flatten)]
    pub shared: SharedTriggerArgs,
}

#[derive(Args)]
pub struct CancelArgs {
    /// The workflow's name
    name: String,
    /// The cancel key that the triggers were given
    cancel_key: String,
    /// Cancel only this recipient's runs; repeat for several
    #[arg(long, value_name = "ID", value_parser = parse_id)]
    recipient: Vec<String>,
    /// Cancel the triggers with the same or a lower sequence, even those that arrive later, and spare higher ones
    #[arg(long, value_name = "NUMBER", conflicts_with = "recipient", allow_negative_numbers = true)]
    sequence: Option<i64>,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args)]
pub struct ListArgs {
    /// The workflow's name, or @topic for topic notifications
    name: String,
    /// List only the triggers with this cancel key that were not replaced
    #[arg(long, value_name = "KEY")]
    cancel_key: Option<String>,
    /// Maximum number of results
    #[arg(long, default_value_t = 50)]
    limit: usize,
    #[command(flatten)]
    pub server: ServerArgs,
}

/// A request body. `data` stays text, so that its numbers keep their precision.
#[derive(Serialize)]
struct TriggerBody<'a, T> {
    #[serde(flatten)]
    own_fields: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    actor: Option<&'a serde_json::Value>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    exclude: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    brand: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    scope: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Box<RawValue>>,
}

fn parse_person(text: &str) -> Result<serde_json::Value, &'static str> {
    if text.starts_with('{') { text.parse().map_err(|_| "is not valid JSON") } else { parse_id(text).map(Into::into) }
}

/// Maps a JSON pointer into a request to the flag that set that field.
fn flag_for_pointer(pointer: &str) -> Option<String> {
    let (field, rest) = pointer.strip_prefix('/').map(|path| path.split_once('/').unwrap_or((path, "")))?;
    match field {
        "data" | "content" => Some(format!("--{field} {rest}").trim_end().to_owned()),
        "actor" | "exclude" | "brand" | "class" | "category" | "template" => Some(format!("--{field}")),
        "reference" | "group" | "scope" | "metadata" | "cc" | "bcc" | "sequence" => Some(format!("--{field}")),
        "start_at" => Some("--start-at".into()),
        "attachments" => Some("--attach".into()),
        "channels" => Some("--channel".into()),
        "cancel_key" => Some("the cancel key".into()),
        _ => None,
    }
}

impl SharedTriggerArgs {
    /// Posts a trigger built from these flags and the command-specific `own_fields`, and prints the result.
    ///
    /// # Errors
    /// A flag is invalid, or the server is unavailable or refuses the request.
    pub async fn submit(
        &self,
        context: &CommandContext,
        client: &Client,
        path: &str,
        own_fields: impl Serialize,
    ) -> anyhow::Result<Exit> {
        let body = serde_json::to_string(&TriggerBody {
            own_fields,
            data: self.data.as_deref().map(|data| read_json_arg("--data", data)).transpose()?,
            actor: self.actor.as_ref(),
            exclude: &self.exclude,
            brand: self.brand.as_deref(),
            reference: self.reference.as_deref(),
            group: self.group.as_deref(),
            scope: self.scope.as_deref(),
            metadata: self.metadata.as_deref().map(|metadata| read_json_arg("--metadata", metadata)).transpose()?,
        })?;
        post_with_key(context, client, path, self.key.as_ref(), body, |receipt, is_duplicate| {
            let result = if is_duplicate {
                "duplicate; nothing new was started"
            } else if receipt["superseded"] == true {
                "superseded; it sends nothing, because a newer trigger or cancellation arrived first"
            } else {
                "accepted; follow it with `belfry explain`"
            };
            let start = receipt["start_at"].as_str().map(|at| format!("Start: {at}.\n")).unwrap_or_default();
            format!(
                "{}  {result}\n{start}{}",
                json_cells(receipt, &["id"]).concat(),
                describe_invalid_profiles(receipt)
            )
        })
        .await
    }
}

/// Posts `body` under the given or a new idempotency key. `describe` gets the response, and whether it is a replay.
pub(super) async fn post_with_key(
    context: &CommandContext,
    client: &Client,
    path: &str,
    given_key: Option<&String>,
    body: String,
    describe: fn(&serde_json::Value, bool) -> String,
) -> anyhow::Result<Exit> {
    let given_key = given_key.or(client.idempotency_key.as_ref());
    let key = given_key.cloned().unwrap_or_else(generate_idempotency_key);
    // Printed before the call, because a user who aborts it needs the key to retry.
    if given_key.is_none() && context.output.format == Format::Table {
        eprintln!("Idempotency-Key: {key}   (retry safely with --key {key})");
    }
    let response = client.post(path, Some(&key), body).await;
    let response = response.and_then(|response| response.error_for_status_with_flags(&flag_for_pointer));
    let mut response = response.map_err(|error| match error.exit {
        Exit::RetryLater => {
            CommandError { message: format!("{error}\nRetry safely with --key {}", shell_quote(&key)), ..error }
        }
        _ => error,
    })?;
    match context.output.format {
        Format::Json => {
            if let Some(response_fields) = response.body.as_object_mut() {
                response_fields
                    .extend([("key".to_owned(), json!(key)), ("replayed".to_owned(), json!(response.replayed))]);
            }
            print_json(&response.body)?;
        }
        Format::Table => print(&describe(&response.body, response.replayed))?,
    }
    Ok(Exit::Ok)
}

pub async fn trigger(context: &CommandContext, client: &Client, args: &TriggerArgs) -> anyhow::Result<Exit> {
    let mut fields = json!({"to": {}});
    for (name, ids) in [("topics", json!(args.topic)), ("recipients", json!(args.recipient))] {
        if ids != json!([]) {
            fields["to"][name] = ids;
        }
    }
    if let Some(cancel_key) = &args.cancel_key {
        fields["cancel_key"] = json!(cancel_key);
    }
    if args.replace {
        fields["replace"] = true.into();
    }
    if let Some(sequence) = args.sequence {
        fields["sequence"] = sequence.into();
    }
    if let Some(start_at) = &args.start_at {
        fields["start_at"] = json!(start_at);
    }
    for (name, addresses) in [("cc", &args.cc), ("bcc", &args.bcc)] {
        if !addresses.is_empty() {
            fields[name] = json!(addresses);
        }
    }
    if args.partial {
        fields["partial"] = true.into();
    }
    if !args.attach.is_empty() {
        fields["attachments"] = args.attach.iter().map(|path| read_attachment(path)).collect::<Result<_, _>>()?;
    }
    args.shared.submit(context, client, &format!("{}/trigger", workflow_path(&args.name)?), fields).await
}

fn read_attachment(path: &Path) -> Result<serde_json::Value, CommandError> {
    let content = file::read_bytes(path, MAX_ATTACHMENT_BYTES as u64).map_err(|error| {
        CommandError::new(Exit::Usage, format!("--attach: cannot read {}: {error}", path.display()))
    })?;
    let filename = path.file_name().unwrap_or_default().to_string_lossy();
    let content_type = media_type_from_name(&filename).unwrap_or("application/octet-stream");
    Ok(json!({"filename": filename, "content_type": content_type, "base64": BASE64_STANDARD.encode(content)}))
}

pub async fn cancel(context: &CommandContext, client: &Client, args: &CancelArgs) -> anyhow::Result<Exit> {
    let mut body = json!({"cancel_key": args.cancel_key});
    if !args.recipient.is_empty() {
        body["recipients"] = json!(args.recipient);
    }
    if let Some(sequence) = args.sequence {
        body["sequence"] = sequence.into();
    }
    let path = format!("{}/cancel", workflow_path(&args.name)?);
    let response = client.post(&path, None, body.to_string()).await?.error_for_status_with_flags(&flag_for_pointer)?;
    response.print(context, "a cancellation", |counts: &WorkflowCancellation| match args.sequence {
        Some(sequence) if counts.triggers == 0 => {
            format!("No trigger matched. One that arrives later with a sequence up to {sequence} sends nothing.\n")
        }
        _ => describe_cancellation(counts),
    })
}

fn describe_cancellation(counts: &WorkflowCancellation) -> String {
    if counts.triggers == 0 {
        return "Nothing was cancelled: none of the workflow's triggers has this cancel key.\n".into();
    }
    let mut text = format!(
        "{} matched: {} cancelled, {} removed from open batches.\n",
        plural(counts.triggers, "trigger", "triggers"),
        plural(counts.runs_cancelled, "run", "runs"),
        plural(counts.batch_items_removed, "item", "items")
    );
    for (count, singular, plural_form, remark) in [
        (counts.unfinished_fan_outs, "trigger", "triggers", "had yet to create runs; those are covered too"),
        (counts.runs_pending, "run", "runs", "will be ended in the background; a send in progress may complete"),
        (counts.runs_already_ended, "run", "runs", "had already ended"),
        (counts.messages_cancelled, "unsent message is", "unsent messages are", "cancelled"),
        (counts.messages_in_flight, "message is", "messages are", "in flight, and will not be retried"),
        (counts.messages_already_sent, "message", "messages", "may already have arrived"),
    ] {
        if count > 0 {
            text.push_str(&format!("{} {remark}.\n", plural(count, singular, plural_form)));
        }
    }
    text
}

pub async fn list(context: &CommandContext, client: &Client, args: &ListArgs) -> anyhow::Result<Exit> {
    let path = format!("{}/triggers", triggered_workflow_path(&args.name)?);
    let mut request = Request::from_path(Method::GET, &path);
    if let Some(cancel_key) = &args.cancel_key {
        request = request.query("cancel_key", cancel_key);
    }
    let flag_for_query = |pointer: &str| (pointer == "/query/cancel_key").then(|| "--cancel-key".to_owned());
    Listing::fetch_with_flags(client, &request, args.limit, flag_for_query).await?.print(
        context,
        "triggers",
        &["ID", "CREATED", "VERSION", "SEQUENCE"],
        |item| json_cells(item, &["id", "created_at", "version", "sequence"]),
    )
}
