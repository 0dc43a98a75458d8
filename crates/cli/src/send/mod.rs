//! The `send` command: sends one notification through the API. The idempotency key is printed whenever a retry makes
//! sense, so that the command can be repeated without sending a duplicate.

pub(super) mod request;
pub(super) mod texts;

use std::time::Duration;

use belfry_api::notifications::view::NotificationView;
use clap::Args;
use request::{build_body, flag_for_pointer};
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{ApiResponse, Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::terminal::{Colour, Format, OutputStyle, print, print_json};

#[derive(Args)]
pub struct SendArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Idempotency-Key; pass the key of an earlier call to retry that call
    #[arg(long)]
    key: Option<String>,
    /// The request as JSON: a file, or - for standard input; the flags below override its fields
    #[arg(long, value_name = "FILE")]
    json: Option<String>,
    /// Notification class: code, security, receipt, transactional, digest, marketing, or your own
    #[arg(long)]
    class: Option<String>,
    /// Category that recipients can opt out of; it implies its class
    #[arg(long)]
    category: Option<String>,
    /// Email address
    #[arg(long, value_name = "EMAIL")]
    to: Option<String>,
    /// Phone number: + and up to 15 digits
    #[arg(long)]
    phone: Option<String>,
    /// Your id for the recipient; their stored details fill in whatever the request omits
    #[arg(long, value_name = "ID")]
    recipient: Option<String>,
    /// Kind of a device that is not stored: apns, fcm, web_push or expo; its token comes from --token-file
    #[arg(long, value_name = "KIND", requires = "token_file")]
    device: Option<String>,
    /// File with the device's secret token, or - for standard input; for web_push, the subscription as JSON
    #[arg(long, value_name = "FILE", requires = "device")]
    token_file: Option<String>,
    /// The device's app, if there are several
    #[arg(long, requires = "device")]
    app: Option<String>,
    /// Environment of an apns device: production or sandbox
    #[arg(long, value_name = "ENVIRONMENT", requires = "device")]
    app_environment: Option<String>,
    /// The only type of push that an apns device's token gets, such as voip
    #[arg(long, value_name = "TYPE", requires = "device")]
    device_push_type: Option<String>,
    /// Language tag of the recipient, such as de-AT
    #[arg(long)]
    locale: Option<String>,
    /// Time zone of the recipient, such as Europe/Stockholm
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Name of the template to render
    #[arg(long, value_name = "NAME")]
    template: Option<String>,
    /// The template's data as JSON: text, @FILE, or - for standard input
    #[arg(long = "data", value_name = "JSON")]
    fields: Option<String>,
    /// Subject of an email without a template
    #[arg(long)]
    subject: Option<String>,
    #[command(flatten)]
    texts: texts::TextArgs,
    /// WhatsApp message as JSON, with --channel whatsapp: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    whatsapp: Option<String>,
    /// Chat address, such as telegram:12345, with --channel chat and --text; pass a secret URL through --json
    #[arg(long, value_name = "ADDRESS")]
    chat: Option<String>,
    /// Webhook address, such as endpoint:acme, with --channel webhook and --payload
    #[arg(long, value_name = "ADDRESS")]
    webhook: Option<String>,
    /// Body of a webhook as JSON: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    payload: Option<String>,
    /// Title of a push without a template
    #[arg(long)]
    title: Option<String>,
    /// Text of a push without a template
    #[arg(long)]
    body: Option<String>,
    /// Link that a push opens
    #[arg(long, value_name = "URL")]
    link: Option<String>,
    /// Other push fields as JSON: text, @FILE, or - for standard input; the flags above override them
    #[arg(long, value_name = "JSON")]
    push: Option<String>,
    /// Channel to use, or push for all devices; may be repeated
    #[arg(long = "channel", value_name = "CHANNEL")]
    channels: Vec<String>,
    /// Skip the channels on which a recipient has no address, and send on the others
    #[arg(long)]
    partial: bool,
    /// What the notification is about, such as order:42
    #[arg(long)]
    scope: Option<String>,
    /// ID of the brand to send with; default: the brand named default, if any
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// Your own reference, for finding the notification
    #[arg(long)]
    reference: Option<String>,
    /// Group for finding and cancelling notifications together
    #[arg(long)]
    group: Option<String>,
    /// For a class with digests: notifications with the same key are batched together
    #[arg(long, value_name = "KEY")]
    digest: Option<String>,
    /// Business key that identifies a duplicate under any Idempotency-Key
    #[arg(long)]
    unique: Option<String>,
    /// Later notifications with the same key replace earlier ones on the device
    #[arg(long, value_name = "KEY")]
    collapse: Option<String>,
    /// With --collapse: an older unsent notification to the same address is superseded
    #[arg(long, value_name = "NUMBER", requires = "collapse")]
    collapse_version: Option<i64>,
    /// Wait up to this many seconds (30 without a number) until it is sent, fails or is deferred
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "30")]
    wait: Option<u32>,
    /// RFC 3339 time before which nothing is sent; without an offset, the recipient's local time
    #[arg(long, value_name = "TIME")]
    send_at: Option<String>,
    /// RFC 3339 time after which nothing is sent
    #[arg(long, value_name = "TIME")]
    expires_at: Option<String>,
}

pub async fn run(context: &CommandContext, args: &SendArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let body = build_body(args)?;
    let (key, is_generated) = match args.key.as_ref().or(args.server.idempotency_key.as_ref()) {
        Some(key) => (key.clone(), false),
        None => (generate_idempotency_key(), true),
    };
    let print_key = || {
        if is_generated && context.output.format == Format::Table {
            eprintln!("Idempotency-Key: {key}   (retry safely with --key {key})");
        }
    };
    let pending_response = client.post("/v1/notifications", Some(&key), body);
    tokio::pin!(pending_response);
    let response = match tokio::time::timeout(SLOW_CALL_THRESHOLD, &mut pending_response).await {
        Ok(response) => response.inspect(|response| {
            if response.status.is_success() {
                print_key()
            }
        }),
        // The call is slow. Print the key now, since a user who aborts needs it to retry.
        Err(_) => {
            print_key();
            pending_response.await
        }
    };
    let response =
        response.and_then(|response| response.error_for_status_with_flags(&|pointer| flag_for_pointer(args, pointer)));
    let response = response.map_err(|error| match error.exit {
        Exit::RetryLater => CommandError { message: format!("{error}\nRetry safely with --key {key}"), ..error },
        _ => error,
    })?;
    let outcome = match (args.wait, response.body["id"].as_str()) {
        (Some(seconds), Some(id)) => Some(wait_for_outcome(&client, id, seconds).await),
        _ => None,
    };
    print_result(context, &key, &response, outcome)
}

/// How long a call may take before the idempotency key is printed early.
const SLOW_CALL_THRESHOLD: Duration = Duration::from_secs(1);

/// Polls for the outcome for up to `timeout_secs`. Returns the latest record and the exit code.
async fn wait_for_outcome(client: &Client, id: &str, timeout_secs: u32) -> Result<(ApiResponse, Exit), CommandError> {
    let mut poll_interval = Duration::from_millis(20);
    let mut time_left = Duration::from_secs(timeout_secs.into());
    loop {
        let response = super::status::fetch_notification(client, id).await?;
        let mut deliveries = response.body["deliveries"].as_array().into_iter().flatten();
        let is_in_progress = deliveries.any(|delivery| delivery["state"] == "queued" || delivery["state"] == "sending");
        let exit = match response.body["state"].as_str().unwrap_or_default() {
            _ if is_in_progress => None,
            "scheduled" | "deferred" | "accepted" | "delivered" => Some(Exit::Ok),
            // Only a dead device bounced, and the recipient was reached.
            "bounced" if response.body["display_state"].is_string() => Some(Exit::Ok),
            _ => Some(Exit::Failed),
        };
        match exit {
            Some(exit) => return Ok((response, exit)),
            None if time_left.is_zero() => return Ok((response, Exit::RetryLater)),
            None => {}
        }
        let sleep_time = poll_interval.min(time_left);
        tokio::time::sleep(sleep_time).await;
        time_left -= sleep_time;
        poll_interval = (poll_interval * 2).min(Duration::from_millis(500));
    }
}

fn print_result(
    context: &CommandContext,
    key: &str,
    accept_response: &ApiResponse,
    outcome: Option<Result<(ApiResponse, Exit), CommandError>>,
) -> anyhow::Result<Exit> {
    let (latest_response, exit) = match &outcome {
        Some(Ok((latest_response, exit))) => (latest_response, *exit),
        // The notification was accepted; only the polling failed.
        Some(Err(error)) => {
            eprintln!("belfry: the notification was accepted, but its status could not be read: {error}");
            (accept_response, error.exit)
        }
        None if accept_response.body["state"] == "suppressed" => (accept_response, Exit::Failed),
        None => (accept_response, Exit::Ok),
    };
    if context.output.format == Format::Json {
        print_json(&json!({ "key": key, "replayed": accept_response.replayed, "notification": latest_response.body }))?;
        return Ok(exit);
    }
    let is_replayed = accept_response.replayed;
    let text = match latest_response.parse::<NotificationView>("a notification") {
        Ok(view) => {
            let note = "Duplicate request: this is the original response, and nothing new was sent.\n";
            super::status::format_notification(&context.output, &view) + if is_replayed { note } else { "" }
        }
        Err(error) => format_tombstone_response(&context.output, &latest_response.body, is_replayed).ok_or(error)?,
    };
    let in_progress_note = if exit == Exit::RetryLater { "Delivery is still in progress.\n" } else { "" };
    print(&format!("{text}{in_progress_note}"))?;
    Ok(exit)
}

/// Formats the response for a notification of which only the tombstone remains. Returns `None` for any other body.
fn format_tombstone_response(style: &OutputStyle, body: &Value, is_replayed: bool) -> Option<String> {
    let (id, state, until) = (body["id"].as_str()?, body["state"].as_str()?, body["remembered_until"].as_str()?);
    let duplicate_note = if is_replayed { "Duplicate request: nothing new was sent.\n" } else { "" };
    Some(format!(
        "{}  {}\n{duplicate_note}No details: the record has expired or was erased, or the history database is \
         unavailable.\nDuplicates are recognised until {until}.\n",
        style.paint(Colour::Bold, id),
        style.paint_state(state)
    ))
}

/// Generates a unique idempotency key from 128 random bits.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "client code is never simulated")]
#[expect(clippy::expect_used, reason = "a key that is not random could collide with another")]
pub fn generate_idempotency_key() -> String {
    let random_u64 = || getrandom::u64().expect("the system random source failed");
    format!("cli-{:016x}{:016x}", random_u64(), random_u64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tombstone_response_is_explained() {
        let style = OutputStyle { format: Format::Table, colour: false, width: None };
        let body = json!({"id": "ntf_1", "state": "delivered", "remembered_until": "2030-01-01T00:00:00Z"});
        let text = format_tombstone_response(&style, &body, true).unwrap();
        assert!(text.starts_with("ntf_1  delivered\nDuplicate request: nothing new was sent.\nNo details"), "{text}");
        assert!(text.ends_with("until 2030-01-01T00:00:00Z.\n"), "{text}");
        assert_eq!(format_tombstone_response(&style, &json!({"id": "ntf_1"}), true), None);
    }

    #[test]
    fn generated_keys_are_unique() {
        assert_ne!(generate_idempotency_key(), generate_idempotency_key());
        assert_eq!(generate_idempotency_key().len(), 36);
    }
}
