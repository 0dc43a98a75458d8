//! The `explain ID` command: prints a human-readable timeline with one line per event.

use std::time::Duration;

use belfry_api::notifications::timeline::TimelineEntryView;
use belfry_api::notifications::view::{DeliveryView, NotificationView, SendingStep};
use belfry_domain::lane::is_outbox;
use belfry_domain::plural;
use clap::Args;
use jiff::Timestamp;

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::terminal::{Colour, OutputStyle};
use super::time_format::{api_time, format_duration, format_offset, format_time_with_offset};
use super::view::{describe_destination, describe_skipped_channels, describe_skipped_devices};
use super::workflows::{explain_run, explain_trigger};

#[derive(Args)]
pub struct ExplainArgs {
    /// Id of a notification (ntf_…), delivery (dlv_…), trigger (trg_…) or workflow run (run_…)
    id: String,
    /// For a trigger or run: the time zone of the steps' times, such as Europe/Stockholm; default: UTC
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, args: &ExplainArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    if let Ok(id) = args.id.parse() {
        return explain_trigger(context, &client, id, args.time_zone.as_deref()).await;
    }
    if let Ok(id) = args.id.parse() {
        return explain_run(context, &client, id, args.time_zone.as_deref()).await;
    }
    if !["ntf_", "dlv_"].iter().any(|prefix| args.id.starts_with(prefix)) {
        let message = "expected an id: ntf_, dlv_, trg_ or run_ followed by 24 hex digits; look one up with `belfry find` \
             or `belfry workflows runs --recipient ID`";
        return Err(CommandError::new(Exit::Usage, message).into());
    }
    let response = super::status::fetch_notification(&client, &args.id).await?;
    response.print(context, "a notification", |notification| format_notification(&context.output, notification))
}

fn format_notification(output: &OutputStyle, notification: &NotificationView) -> String {
    let mut text = format!(
        "{}  {}  {}\n",
        output.paint(Colour::Bold, &notification.id),
        notification.category.iter().fold(notification.class.clone(), |class, name| format!("{name} ({class})")),
        output.paint_state(notification.display_state.as_ref().unwrap_or(&notification.state))
    );
    let recipient_text = notification.recipient.as_ref().map(|name| format!(" for {name}")).unwrap_or_default();
    let template_text = notification
        .template
        .as_ref()
        .map(|template| format!(", rendered from {} ({})", template.name, template.locale))
        .unwrap_or_default();
    text.push_str(&format!("Received {}{recipient_text}{template_text}.", notification.created_at));
    text.push_str(&format!(" Expires {}.", notification.expires_at));
    match notification.repeats {
        0 => {}
        1 => text.push_str(" 1 duplicate request was detected and ignored."),
        count => text.push_str(&format!(" {count} duplicate requests were detected and ignored.")),
    }
    text.push_str(&format!(" Duplicates are detected until {}.", notification.remembered_until));
    if !notification.in_digests.is_empty() {
        text.push_str(&format!(" It is part of the digest {}.", notification.in_digests.join(" and ")));
    }
    if let Some(SendingStep { name, run, step, .. }) = &notification.workflow {
        text.push_str(&format!(" It was sent by the step {step} of the workflow {name}, in {run}."));
    }
    text.extend(describe_skipped_channels(notification).map(|sentence| format!(" {sentence}")));
    match notification.gathered.len() {
        0 => {}
        count => text.push_str(&format!(
            " It is a digest of {}, starting with {}.",
            plural(count, "notification", "notifications"),
            notification.gathered[0]
        )),
    }
    text.push('\n');
    for delivery in &notification.deliveries {
        text.push('\n');
        text.push_str(&format_delivery(output, delivery, api_time(&notification.created_at)));
    }
    if !notification.left_out.is_empty() {
        text.push('\n');
        text.push_str(&describe_skipped_devices(notification));
    }
    text
}

fn format_delivery(output: &OutputStyle, delivery: &DeliveryView, created_at: Timestamp) -> String {
    let destination_text = describe_destination(delivery);
    let destination_text =
        if destination_text.is_empty() { destination_text } else { format!(" to {destination_text}") };
    let mut text = format!(
        "{}{destination_text}  {}  {}\n",
        delivery.channel,
        output.paint_state(delivery.display_state.as_ref().unwrap_or(&delivery.state)),
        output.paint(Colour::Faint, &delivery.id)
    );
    text.push_str(&format!("  {}\n", delivery.reason));
    let timeline = delivery.timeline.as_deref().unwrap_or_default();
    let mut lines = Vec::new();
    for (index, entry) in timeline.iter().enumerate() {
        // The provider in use at this entry: the one that the next failover left, or else the current one.
        let provider =
            timeline[index..].iter().find_map(|later_entry| later_entry.from.as_ref()).unwrap_or(&delivery.provider);
        let provider_ref = delivery.provider_ref.as_deref().filter(|_| *provider == delivery.provider);
        let description = match entry.what.as_str() {
            "attempt" => describe_attempt(entry, provider, is_outbox(provider, provider_ref)),
            _ => describe_entry(entry, provider, created_at),
        };
        lines.push((api_time(&entry.at), description));
    }
    for (at, description) in [
        (&delivery.opened_at, "opened, by the recipient or a mail proxy"),
        (&delivery.clicked_at, "a link was clicked"),
        (&delivery.unsubscribed_at, "the recipient unsubscribed"),
    ] {
        if let Some(at) = at.as_deref().map(api_time) {
            lines.insert(lines.partition_point(|(earlier, _)| *earlier <= at), (at, description.to_owned()));
        }
    }
    for (at, description) in lines {
        text.push_str(&format!("  {:>10}  {description}\n", format_offset(created_at, at)));
    }
    if let Some(omitted_count) = delivery.timeline_left_out {
        let entries_text = plural(omitted_count, "entry was", "entries were");
        text.push_str(&format!("  {entries_text} omitted from the middle of the timeline.\n"));
    }
    text
}

fn describe_entry(entry: &TimelineEntryView, provider: &str, created_at: Timestamp) -> String {
    let prefixed_text = |prefix: &str| entry.text.as_ref().map(|text| format!("{prefix}{text}")).unwrap_or_default();
    let actor = || entry.by.clone().unwrap_or_else(|| "an unknown user".into());
    let field_text = |field: &Option<String>| field.clone().unwrap_or_else(|| "?".into());
    let worker_suffix = || entry.worker.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
    match entry.what.as_str() {
        "received" => format!("received, {}", describe_entry_point(entry.via.as_deref())),
        "lapsed" => {
            let send_status =
                if entry.may_have_sent == Some(true) { "the message may have been sent" } else { "nothing was sent" };
            format!("the lease of worker{} expired: {send_status}", worker_suffix())
        }
        "stale_report" => format!(
            "worker{} reported an outcome after losing its claim: {}{}",
            worker_suffix(),
            describe_outcome(&field_text(&entry.outcome), entry.why.as_deref()),
            prefixed_text(": ")
        ),
        "deferred" => {
            let until_text = entry
                .until
                .as_ref()
                .map(|until| format!(" until {}", format_time_with_offset(created_at, api_time(until))))
                .unwrap_or_default();
            let times_text = entry.times.map(|count| format!(", {count} times in a row")).unwrap_or_default();
            let reason = match &entry.cap {
                Some(cap) => format!("the cap \"{cap}\" has been reached"),
                None => describe_deferral(&field_text(&entry.deferred_for)).to_owned(),
            };
            format!("deferred{until_text}{times_text}: {reason}")
        }
        "cap_full" => {
            let cap = entry.cap.as_ref().map_or_else(|| "a cap".into(), |cap| format!("the cap \"{cap}\""));
            let until_text = entry
                .until
                .as_ref()
                .map(|until| format!(" before {}", format_time_with_offset(created_at, api_time(until))))
                .unwrap_or_default();
            format!("not sent: {cap} has been reached and has no capacity{until_text}")
        }
        "folded" => format!("part of the digest {}", field_text(&entry.into)),
        "looked_up" if entry.found == Some(true) => "provider lookup: the message was found".into(),
        "looked_up" => "provider lookup: the message was not found".into(),
        "escalated" => "escalated: the earlier channels were not sufficient".into(),
        "failed_over" => format!("failed over{}", prefixed_text(" ")),
        "readdressed" => "sent to a newer address, token or URL from here on".into(),
        "stop_asked" => format!("cancellation requested by {}{}", actor(), prefixed_text(": ")),
        "receipt" => format!("receipt from {provider}: {}{}", field_text(&entry.receipt), prefixed_text(", ")),
        "redriven" => format!("requeued by {}", actor()),
        "sent_again" => format!("sent again by {}: send {}", actor(), entry.send.unwrap_or_default()),
        "resolved" => format!("resolved as {} by {}{}", field_text(&entry.resolution), actor(), prefixed_text(": ")),
        "ended" => format!("ended: {}", field_text(&entry.state)),
        // A newer server may send event types that this client does not know.
        other => other.replace('_', " "),
    }
}

fn describe_attempt(entry: &TimelineEntryView, provider: &str, is_outbox: bool) -> String {
    let attempt_number = entry.attempt.unwrap_or_default();
    let send_text = entry
        .send
        .filter(|send_number| *send_number > 1)
        .map(|send_number| format!(" of send {send_number}"))
        .unwrap_or_default();
    let duration_text = entry
        .took_ms
        .filter(|ms| *ms > 0)
        .map(|ms| format!(" after {}", format_duration(Duration::from_millis(ms))))
        .unwrap_or_default();
    let outcome_name = entry.outcome.as_deref().unwrap_or("?");
    // A throttled attempt is not counted, so the next attempt has the same number.
    let not_counted_note = if outcome_name == "throttled" { " (not counted)" } else { "" };
    let detail = match (outcome_name, &entry.text) {
        ("accepted", _) | (_, None) => String::new(),
        (_, Some(text)) => format!(": {text}"),
    };
    let outcome = match outcome_name {
        "accepted" if is_outbox => "stored without sending",
        _ => describe_outcome(outcome_name, entry.why.as_deref()),
    };
    format!(
        "attempt {attempt_number}{send_text} through {provider}: {outcome}{duration_text}{not_counted_note}{detail}"
    )
}

fn describe_entry_point(via: Option<&str>) -> &'static str {
    match via {
        Some("queue") => "as an event from a queue",
        Some("smtp") => "by SMTP",
        Some("batch") => "in a batch",
        Some("broadcast") => "as a row of a broadcast",
        Some("workflow") => "from a workflow step",
        Some("unique") => "by its business key",
        _ => "over HTTP",
    }
}

fn describe_outcome<'a>(outcome: &'a str, reason: Option<&str>) -> &'a str {
    match outcome {
        // Every refusal that delays a message is recorded as `throttled`, even if no rate limit caused it.
        "throttled" => match reason {
            Some("credential_refused") => "credentials rejected",
            Some("quota_exceeded") => "quota used up",
            Some("account_refused") => "account refused",
            Some("sender_refused") => "sender refused",
            Some("policy_refused") => "refused",
            _ => "throttled",
        },
        "recipient_gone" => "rejected, the recipient no longer exists",
        "not_accepted" => "not accepted",
        "unknown" => "outcome unknown",
        other => other,
    }
}

fn describe_deferral(reason: &str) -> &str {
    match reason {
        "escalation" => "waiting to check whether the earlier channels are sufficient",
        "retry" => "waiting to retry",
        "budget" => "the lane's retry budget is exhausted",
        "pace" => "the provider's rate limit was reached",
        "cap" => "a frequency cap has been reached",
        "quiet_hours" => "the recipient's quiet hours",
        "breaker" => "the circuit breaker for the provider or service is open",
        "sender" => "the provider is refusing its sender or the account",
        "unconfigured" => "no provider is configured for it",
        "gathering" => "waiting for more notifications to send as one digest",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::outcome::ReasonCode;

    use super::*;
    use crate::terminal::Format;

    const PLAIN_OUTPUT: OutputStyle = OutputStyle { format: Format::Table, colour: false, width: None };

    #[test]
    fn devices_are_shown_by_name_and_skipped_ones_are_listed() {
        let json = r#"{"id":"ntf_000000000000000000000001","class":"receipt","state":"accepted","recipient":"user-42",
            "remembered_until":"2026-12-14T12:00:00.000Z","expires_at":"2026-11-30T12:00:00.000Z",
            "created_at":"2026-11-29T12:00:00.000Z","deliveries":[
            {"id":"dlv_000000000000000000000002","channel":"apns","address":"…78ad","state":"accepted","reason":"R.",
             "provider":"ios","device":{"id":"phone","app":"com.example.app","environment":"sandbox"},"timeline":[
            {"at":"2026-11-29T12:00:00Z","what":"readdressed"}]},
            {"id":"dlv_000000000000000000000003","channel":"fcm","address":"…1234","state":"accepted","reason":"R.",
             "device":{"app":"com.example.app"}}],
            "left_out":[{"device":"old","kind":"apns","why":"dead","since":"2026-11-28T10:00:00.000Z"},
             {"device":"watch","kind":"apns","why":"quarantined","since":"2026-11-28T11:00:00.000Z"}]}"#;
        let view: NotificationView = serde_json::from_str(json).unwrap();
        let expected = "\
ntf_000000000000000000000001  receipt  accepted
Received 2026-11-29T12:00:00.000Z for user-42. Expires 2026-11-30T12:00:00.000Z. Duplicates are detected until \
2026-12-14T12:00:00.000Z.

apns to phone (…78ad, com.example.app, sandbox)  accepted  dlv_000000000000000000000002
  R.
       +0 ms  sent to a newer address, token or URL from here on

fcm to …1234 (com.example.app)  accepted  dlv_000000000000000000000003
  R.

Not sent to old (apns): its token has been dead since 2026-11-28T10:00:00.000Z.
Not sent to watch (apns): its token has been quarantined since 2026-11-28T11:00:00.000Z, because the provider rejects it.
";
        assert_eq!(format_notification(&PLAIN_OUTPUT, &view), expected);
        let status_text = crate::status::format_notification(&PLAIN_OUTPUT, &view);
        assert!(
            status_text.starts_with("ntf_000000000000000000000001  receipt  accepted, for user-42\n"),
            "{status_text}"
        );
        assert!(status_text.contains("  phone (…78ad, com.example.app, sandbox)  ios  "), "{status_text}");
        assert!(status_text.ends_with("rejects it.\n"), "{status_text}");
    }

    #[test]
    fn account_and_sender_errors_are_not_called_throttling() {
        for (reason, expected) in [
            (ReasonCode::QuotaExceeded, "quota used up"),
            (ReasonCode::AccountRefused, "account refused"),
            (ReasonCode::SenderRefused, "sender refused"),
            (ReasonCode::PolicyRefused, "refused"),
            (ReasonCode::RateLimited, "throttled"),
        ] {
            assert_eq!(describe_outcome("throttled", Some(reason.name())), expected);
        }
    }

    #[test]
    fn timeline_entries_are_rendered_as_text() {
        let json = r#"{"id":"ntf_000000000000000000000001","class":"code","state":"accepted","repeats":2,
            "created_at":"2026-11-29T12:00:00.000Z","remembered_until":"2026-12-14T12:00:00.000Z",
            "expires_at":"2026-11-29T12:10:00.000Z","template":{"name":"login","version":"1","locale":"sv"},
            "deliveries":[{"id":"dlv_000000000000000000000002","notification":"ntf_000000000000000000000001",
            "channel":"email","slot":"to","address":"a…@example.com","state":"accepted","provider":"main","attempts":2,
            "reason":"The provider accepted it; delivery is not confirmed.","timeline_left_out":7,"timeline":[
            {"at":"2026-11-29T12:00:00Z","what":"received","via":"http"},
            {"at":"2026-11-29T12:00:00.005Z","what":"attempt","send":1,"attempt":1,"outcome":"throttled","why":"credential_refused",
             "text":"535 5.7.8 no","took_ms":1},
            {"at":"2026-11-29T12:00:00.012Z","what":"attempt","send":1,"attempt":1,"outcome":"unknown","why":"cut_after",
             "text":"the connection was cut","took_ms":1500},
            {"at":"2026-11-29T12:00:01Z","what":"deferred","until":"2026-11-29T12:01:05Z","deferred_for":"retry"},
            {"at":"2026-11-29T12:01:05Z","what":"deferred","until":"2026-11-29T12:01:35Z","deferred_for":"cap","cap":"hourly","times":7},
            {"at":"2026-11-29T12:02:00Z","what":"lapsed","worker":"w1","fence":3,"may_have_sent":false},
            {"at":"2026-12-01T13:02:03Z","what":"attempt","send":2,"attempt":1,"outcome":"accepted","why":"ok","text":"it was accepted","took_ms":20},
            {"at":"2026-12-01T13:02:03Z","what":"ended","state":"accepted"},
            {"at":"2026-11-29T11:59:00Z","what":"from_the_future"}]}]}"#;
        let view: NotificationView = serde_json::from_str(json).unwrap();
        let expected = "ntf_000000000000000000000001  code  accepted\nReceived 2026-11-29T12:00:00.000Z, rendered from login \
             (sv). Expires 2026-11-29T12:10:00.000Z. 2 duplicate requests were detected and ignored. Duplicates are \
             detected until 2026-12-14T12:00:00.000Z.\n\nemail to a…@example.com  accepted  \
             dlv_000000000000000000000002\n  The provider accepted it; delivery is not confirmed.\n       +0 \
             ms  received, over HTTP\n       +5 ms  attempt 1 through main: credentials rejected after 1 ms (not \
             counted): 535 5.7.8 no\n      +12 ms  attempt 1 through main: outcome unknown after 1.5 s: the \
             connection was cut\n      +1.0 s  deferred until 12:01:05.000Z (+1m 5s): waiting to retry\n      +1m \
             5s  deferred until 12:01:35.000Z (+1m 35s), 7 times in a row: the cap \"hourly\" has been reached\n      \
             +2m 0s  the lease of worker w1 expired: nothing was sent\n      +2d 1h  attempt 1 of send 2 \
             through main: accepted after 20 ms\n      +2d 1h  ended: accepted\n       +0 ms  from the future\n  7 \
             entries were omitted from the middle of the timeline.\n";
        assert_eq!(format_notification(&PLAIN_OUTPUT, &view), expected);
    }
}
