//! `status ID`: shows the state of a notification and its deliveries or, without an id, the server's readiness and
//! the required messages that were missed.

use std::time::Duration;

use belfry_api::health::{Check, Readiness};
use belfry_api::missed::{MissedGroup, MissedMessages};
use belfry_api::notifications::view::{DeliveryView, NotificationView};
use clap::Args;

use super::CommandContext;
use super::client::{ApiResponse, Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::slack_connections::describe_revoked;
use super::terminal::{Colour, Format, OutputStyle, format_wrapping_table, print, print_json, wrap_text};
use super::view::{describe_destination, describe_skipped_channels, describe_skipped_devices};
use crate::CliConfig;

const SLACK_SCAN_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Args)]
pub struct StatusArgs {
    /// A notification id (ntf_…) or the id of one of its deliveries (dlv_…); omit to show the server's status
    id: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, args: &StatusArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let client = Client::discover(&args.server, &config)?;
    let Some(id) = &args.id else { return print_server_status(context, &config, &client).await };
    let response = fetch_notification(&client, id).await?;
    response.print(context, "a notification", |notification| format_notification(&context.output, notification))
}

async fn print_server_status(context: &CommandContext, config: &CliConfig, client: &Client) -> anyhow::Result<Exit> {
    let response = client.get("/readyz?verbose").await?;
    let readiness: Readiness = response.parse("a readiness report")?;
    let exit = if readiness.ready { Exit::Ok } else { Exit::RetryLater };
    let missed = if readiness.ready { Some(fetch_missed(client).await) } else { None };
    if context.output.format == Format::Json {
        let mut report = response.body;
        if let Some(Ok(missed)) = &missed {
            report["missed"] = serde_json::to_value(&missed.data)?;
        }
        print_json(&report)?;
        return Ok(exit);
    }
    let style = &context.output;
    let (label, colour) = if readiness.ready { ("ready", Colour::Green) } else { ("not ready", Colour::Red) };
    let roles = readiness.roles.unwrap_or_default();
    let roles = if roles.is_empty() { String::new() } else { format!("  as {}", roles.join(", ")) };
    let to_row =
        |check: &Check| vec![check.name.clone(), if check.ok { "ok" } else { "no" }.into(), check.detail.to_string()];
    let rows: Vec<Vec<String>> = readiness.checks.iter().flatten().map(to_row).collect();
    print(&format!(
        "{}  {}{roles}\n{}{}\n",
        style.paint(Colour::Bold, client.base_url()),
        style.paint(colour, label),
        format_wrapping_table(style, &["CHECK", "OK", "DETAIL"], &rows),
        wrap_text(&readiness.durability.unwrap_or_default(), style.width, 0)
    ))?;
    match missed {
        Some(Ok(missed)) => print(&format_missed(style, &missed.data))?,
        Some(Err(error)) => print(&format!("Missed messages were not checked: {error}\n"))?,
        None => {}
    }
    if readiness.ready && config.has_slack_app {
        match describe_revoked(client, SLACK_SCAN_TIMEOUT).await {
            Ok(None) => {}
            Ok(Some(warning)) => print(&format!("Slack {warning}\n"))?,
            Err(error) => print(&format!("Slack connections were not checked: {error}\n"))?,
        }
    }
    Ok(exit)
}

async fn fetch_missed(client: &Client) -> anyhow::Result<MissedMessages> {
    Ok(client.get("/v1/missed").await?.error_for_status()?.parse("the counts of missed messages")?)
}

fn format_missed(style: &OutputStyle, groups: &[MissedGroup]) -> String {
    if groups.is_empty() {
        return "No required message was missed in the last 24 hours.\n".into();
    }
    let total: u64 = groups.iter().map(|group| group.count).sum();
    let mut text =
        format!("\n{}\n", style.paint(Colour::Red, &format!("Required messages missed in the last 24 hours: {total}")));
    for group in groups {
        let MissedGroup { count, class, cause, description, .. } = group;
        let note = if group.state.is_none() && group.last_id.is_some() && *count > 1 { "  # the latest" } else { "" };
        text +=
            &format!("  {count} in {class}: {description} ({cause})\n    belfry {}{note}\n", command_to_inspect(group));
    }
    text
}

/// Returns the command that lists a group's misses, or shows the latest.
fn command_to_inspect(group: &MissedGroup) -> String {
    match (&group.state, &group.last_id) {
        // The outbox has accepted these, and a search by state would also list everything that was really sent.
        (Some(state), _) if state == "accepted" => format!("find --class {} --missed", group.class),
        (Some(state), _) => format!("find --class {} --state {state}", group.class),
        (None, Some(id)) if id.starts_with("trg_") => format!("workflows runs {id} --not-reached"),
        (None, Some(id)) if id.starts_with("brc_") => format!("broadcast show {id}"),
        (None, Some(id)) => format!("explain {id}"),
        (None, None) if group.cause.starts_with("schedule_") => "schedules list".into(),
        (None, None) if group.cause.starts_with("event_") => "dead-letters list".into(),
        (None, None) => "schedules list; belfry dead-letters list".into(),
    }
}

/// Fetches a notification by its own id or by the id of one of its deliveries.
///
/// # Errors
/// The id is malformed, the notification cannot be retrieved, or the server is unavailable.
pub async fn fetch_notification(client: &Client, id: &str) -> Result<ApiResponse, CommandError> {
    let path = if id.parse::<belfry_domain::NotificationId>().is_ok() {
        format!("/v1/notifications/{id}")
    } else if id.parse::<belfry_domain::DeliveryId>().is_ok() {
        format!("/v1/deliveries/{id}")
    } else if id.starts_with("trg_") || id.starts_with("run_") {
        return Err(CommandError::new(Exit::Usage, "this is a workflow's trigger or run; use `belfry explain`"));
    } else {
        let message = "expected an id: ntf_ (notification) or dlv_ (delivery) followed by 24 hex digits; use `belfry find` \
             to look one up";
        return Err(CommandError::new(Exit::Usage, message));
    };
    client.get(&path).await?.error_for_status()
}

/// Formats a notification as a heading and a table with one row per delivery.
#[must_use]
pub fn format_notification(style: &OutputStyle, notification: &NotificationView) -> String {
    let duplicates_note = match notification.repeats {
        0 => String::new(),
        1 => ", 1 duplicate detected".into(),
        count => format!(", {count} duplicates detected"),
    };
    let recipient_note = notification.recipient.as_ref().map(|name| format!(", for {name}")).unwrap_or_default();
    let state = style.paint_state(notification.display_state.as_ref().unwrap_or(&notification.state));
    let mut text = format!(
        "{}  {}  {state}{recipient_note}{duplicates_note}\n",
        style.paint(Colour::Bold, &notification.id),
        notification.class
    );
    // The response to a send request does not name a provider yet.
    let has_providers = notification.deliveries.iter().any(|delivery| !delivery.provider.is_empty());
    let has_devices = notification.deliveries.iter().any(|delivery| delivery.device.is_some());
    let to_row = |delivery: &DeliveryView| {
        let mut row = vec![delivery.id.clone(), delivery.channel.clone()];
        row.extend(has_devices.then(|| describe_destination(delivery)));
        row.extend(has_providers.then(|| delivery.provider.clone()));
        row.extend([
            style.paint_state(delivery.display_state.as_ref().unwrap_or(&delivery.state)),
            delivery.reason.clone(),
        ]);
        row
    };
    let rows: Vec<Vec<String>> = notification.deliveries.iter().map(to_row).collect();
    let columns = [
        ("DELIVERY", true),
        ("CHANNEL", true),
        ("TO", has_devices),
        ("PROVIDER", has_providers),
        ("STATE", true),
        ("REASON", true),
    ];
    let headers: Vec<&str> = columns.iter().filter(|(_, is_shown)| *is_shown).map(|(name, _)| *name).collect();
    text.push_str(&format_wrapping_table(style, &headers, &rows));
    text.extend(describe_skipped_channels(notification).map(|sentence| sentence + "\n"));
    text.push_str(&describe_skipped_devices(notification));
    text
}
