//! The `schedules` command: manages recurring notifications.

mod timeline;

use std::path::PathBuf;
use std::time::Duration;

use belfry_api::schedules::view::{ScheduleView, ScheduledSummary};
use belfry_client::{Method, Page, Pager, Request};
use belfry_core::ports::clock::Clock as _;
use belfry_core::system::SystemClock;
use belfry_core::text::file;
use belfry_core::text::schedule_name::{INVALID_NAME_MESSAGE, is_valid_name};
use belfry_domain::plural;
use clap::{Args, Subcommand, ValueEnum};
use jiff::Timestamp;
use serde_json::json;

use super::CommandContext;
use super::client::{ApiResponse, Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::terminal::{Colour, Format, OutputStyle, format_table, print, print_json_text};
use super::time_format::{api_time, format_duration};

const SCHEDULES_PATH: &str = "/v1/schedules";

#[derive(Subcommand)]
pub enum SchedulesCommand {
    /// List all schedules, each with its next run and the outcome of its last
    List {
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Show a schedule with a timeline of its next runs
    Show(ScheduleNameArgs),
    /// Create or replace a schedule; safe to repeat
    Set(Box<SetArgs>),
    /// Pause a schedule; safe to repeat
    Pause(ScheduleNameArgs),
    /// Resume a schedule from its next run; safe to repeat
    Resume(ScheduleNameArgs),
    /// Remove a schedule; safe to repeat
    Remove(ScheduleNameArgs),
}

#[derive(Args)]
pub struct ScheduleNameArgs {
    /// Schedule name
    name: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct SetArgs {
    /// Schedule name: lower-case letters, digits, `.`, `_` and `-`
    name: String,
    /// Cron expression, such as "0 9 * * mon-fri", or "0 9 L * *" for the last day of each month
    #[arg(long, value_name = "EXPRESSION")]
    cron: String,
    /// IANA time zone of the cron expression, such as Europe/Stockholm
    #[arg(long, value_name = "ZONE")]
    time_zone: String,
    /// JSON file with the notification, in the format of POST /v1/notifications
    #[arg(long, value_name = "FILE", required_unless_present = "workflow", conflicts_with = "workflow")]
    notification: Option<PathBuf>,
    /// Send the notification, which then has no `to`, to the subscribers of this topic
    #[arg(long, value_name = "NAME", conflicts_with = "workflow")]
    topic: Option<String>,
    /// Trigger this workflow instead of sending a notification
    #[arg(long, value_name = "NAME", requires = "trigger")]
    workflow: Option<String>,
    /// JSON file with the workflow's trigger: its `to`, `data` and other fields
    #[arg(long, value_name = "FILE", requires = "workflow")]
    trigger: Option<PathBuf>,
    /// What to do with runs that were missed because no node was running; the default is latest
    #[arg(long, value_enum)]
    missed: Option<MissedPolicyArg>,
    /// With catch-up: how many of the most recent missed runs to make up
    #[arg(long = "max-catch-up", value_name = "NUMBER")]
    most: Option<u16>,
    /// The last time at which the schedule may run, such as 2026-12-24T18:00:00Z
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Only validate the schedule and show its next runs
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Clone, Copy, ValueEnum)]
enum MissedPolicyArg {
    Latest,
    Skip,
    CatchUp,
}

pub async fn run(context: &CommandContext, command: &SchedulesCommand) -> anyhow::Result<Exit> {
    let client_for = |server| Client::discover(server, &context.load_config()?).map_err(anyhow::Error::from);
    match command {
        SchedulesCommand::List { server } => list(context, &client_for(server)?).await,
        SchedulesCommand::Show(args) => {
            let path = schedule_path(&args.name)?;
            print_schedule(context, &client_for(&args.server)?.get(&path).await?.error_for_status()?)
        }
        SchedulesCommand::Set(args) => {
            let path = schedule_path(&args.name)?;
            if args.dry_run {
                eprintln!("Dry run: nothing is saved.");
            }
            let path = if args.dry_run { format!("{path}?dry_run=true") } else { path };
            let body = args.to_body()?;
            let response = client_for(&args.server)?.put(&path, body).await?;
            print_schedule(context, &response.error_for_status_with_flags(&flag_for_pointer)?)
        }
        SchedulesCommand::Pause(args) => post_action(context, &client_for(&args.server)?, &args.name, "pause").await,
        SchedulesCommand::Resume(args) => post_action(context, &client_for(&args.server)?, &args.name, "resume").await,
        SchedulesCommand::Remove(args) => {
            let (client, path) = (client_for(&args.server)?, schedule_path(&args.name)?);
            let existed = client.delete_existing(&path).await?;
            match context.output.format {
                Format::Json => print_json_text(&json!({ "removed": existed.then_some(&args.name) }).to_string())?,
                Format::Table if existed => print(&format!("{} removed; it will not run again\n", args.name))?,
                Format::Table => print("No schedule has this name; see `belfry schedules list`\n")?,
            }
            Ok(client.exit_after_removal(existed))
        }
    }
}

async fn post_action(context: &CommandContext, client: &Client, name: &str, action: &str) -> anyhow::Result<Exit> {
    let path = schedule_path(name)?;
    print_schedule(context, &client.post(&format!("{path}/{action}"), None, "{}".into()).await?.error_for_status()?)
}

/// Validates the schedule name, since it becomes part of a URL, and returns the API path.
fn schedule_path(name: &str) -> Result<String, CommandError> {
    if is_valid_name(name) {
        Ok(format!("{SCHEDULES_PATH}/{name}"))
    } else {
        Err(CommandError::new(Exit::Usage, format!("the name {INVALID_NAME_MESSAGE}")))
    }
}

impl SetArgs {
    fn to_body(&self) -> Result<String, CommandError> {
        let (body_field, path) = match (&self.trigger, &self.notification) {
            (Some(path), _) => ("trigger", path),
            (None, Some(path)) => ("notification", path),
            (None, None) => return Err(CommandError::new(Exit::Usage, "--notification or --workflow is required")),
        };
        let file_error =
            |reason: String| CommandError::new(Exit::Usage, format!("--{body_field} {}: {reason}", path.display()));
        let text = file::read(path, file::MAX_SMALL_FILE_BYTES).map_err(|error| file_error(error.to_string()))?;
        // Keep the JSON exactly as written: a webhook payload is sent byte for byte.
        let file_json: Box<serde_json::value::RawValue> =
            serde_json::from_str(&text).map_err(|error| file_error(format!("is not valid JSON: {error}")))?;
        let mut other_fields = json!({ "cron": self.cron, "time_zone": self.time_zone });
        for (field, value) in [("until", &self.until), ("topic", &self.topic), ("workflow", &self.workflow)] {
            if let Some(value) = value {
                other_fields[field] = value.as_str().into();
            }
        }
        match (self.missed, self.most) {
            (None, None) => {}
            (Some(MissedPolicyArg::Latest), None) => other_fields["missed"] = json!({ "policy": "latest" }),
            (Some(MissedPolicyArg::Skip), None) => other_fields["missed"] = json!({ "policy": "skip" }),
            (Some(MissedPolicyArg::CatchUp), Some(max_runs)) => {
                other_fields["missed"] = json!({ "policy": "catch_up", "most": max_runs })
            }
            (_, Some(_)) | (Some(MissedPolicyArg::CatchUp), None) => {
                let message = "--missed catch-up and --max-catch-up must be used together";
                return Err(CommandError::new(Exit::Usage, message));
            }
        }
        let other_fields = other_fields.to_string();
        Ok(format!("{{\"{body_field}\":{file_json},{}", &other_fields[1..]))
    }
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    Some(match pointer {
        "/cron" => "--cron".into(),
        "/time_zone" => "--time-zone".into(),
        "/until" => "--until".into(),
        "/topic" => "--topic".into(),
        "/workflow" => "--workflow".into(),
        _ if pointer.starts_with("/trigger") => format!("--trigger, at {}", pointer.strip_prefix("/trigger")?),
        "/missed/most" => "--max-catch-up".into(),
        _ => format!("--notification, at {}", pointer.strip_prefix("/notification")?),
    })
}

async fn list(context: &CommandContext, client: &Client) -> anyhow::Result<Exit> {
    let request = Request::from_path(Method::GET, SCHEDULES_PATH);
    let mut pager = Pager::default();
    let mut schedules = Vec::new();
    let mut raw_schedules = Vec::new();
    while let Some(response) = client.next_page(&mut pager, &request, |_| None).await? {
        schedules.extend(response.parse::<Page<ScheduleView>>("schedules")?.data);
        raw_schedules.extend_from_slice(response.items());
    }
    match context.output.format {
        Format::Json => print_json_text(&json!({ "data": raw_schedules }).to_string())?,
        Format::Table => print(&format_list(&context.output, &schedules, now()))?,
    }
    Ok(Exit::Ok)
}

fn print_schedule(context: &CommandContext, response: &ApiResponse) -> anyhow::Result<Exit> {
    response.print(context, "a schedule", |schedule| format_schedule(&context.output, schedule, now()))
}

fn now() -> Timestamp {
    Timestamp::from_millisecond(SystemClock.now().0).unwrap_or_default()
}

fn format_time_until(now: Timestamp, at: Timestamp) -> String {
    match Duration::try_from(at.duration_since(now)) {
        Ok(time_until) => format!("in {}", format_duration(time_until)),
        Err(_) => "now".into(),
    }
}

fn format_list(output: &OutputStyle, schedules: &[ScheduleView], now: Timestamp) -> String {
    if schedules.is_empty() {
        return "there are no schedules\n".into();
    }
    let to_row = |schedule: &ScheduleView| {
        let next_run_text = schedule
            .next_runs
            .first()
            .map(|run| format!("{} ({})", run.local, format_time_until(now, api_time(&run.at))));
        let last_run_text =
            schedule.last_run.as_ref().map(|last_run| format!("{} {}", last_run.outcome, last_run.due_at));
        let notification_labels = match &schedule.notification.workflow {
            Some(workflow) => [Some("workflow".to_owned()), Some(workflow.clone())],
            None => [
                schedule.notification.category.clone().or_else(|| Some(schedule.notification.class.clone())),
                schedule.notification.template.clone(),
            ],
        };
        vec![
            schedule.name.clone(),
            colour_state(output, &schedule.state),
            schedule.cron.clone(),
            schedule.time_zone.clone(),
            next_run_text.unwrap_or_default(),
            last_run_text.unwrap_or_default(),
            notification_labels.into_iter().flatten().collect::<Vec<_>>().join(" "),
        ]
    };
    let rows: Vec<Vec<String>> = schedules.iter().map(to_row).collect();
    format_table(output, &["SCHEDULE", "STATE", "CRON", "ZONE", "NEXT RUN (LOCAL)", "LAST RUN", "SENDS"], &rows)
}

fn colour_state(output: &OutputStyle, state: &str) -> String {
    match state {
        "active" => output.paint(Colour::Green, state),
        "paused" => output.paint(Colour::Yellow, state),
        _ => output.paint(Colour::Faint, state),
    }
}

fn format_schedule(output: &OutputStyle, schedule: &ScheduleView, now: Timestamp) -> String {
    let name = output.paint(Colour::Bold, &schedule.name);
    let mut text =
        format!("{name}  {}  {}  {}\n", colour_state(output, &schedule.state), schedule.cron, schedule.time_zone);
    let recipient_text = schedule.notification.recipient.as_ref().map(|name| format!(" to {name}")).unwrap_or_default();
    let template_text = schedule
        .notification
        .template
        .as_ref()
        .map(|template| format!(", rendered from {template}"))
        .unwrap_or_default();
    let ScheduledSummary { class, category, topic, workflow, .. } = &schedule.notification;
    let class = category.as_ref().unwrap_or(class);
    text.push_str(&match (workflow, topic) {
        (Some(workflow), _) => format!("Triggers the workflow {workflow}."),
        (None, Some(topic)) => format!("Sends {class}{template_text} to the topic {topic}."),
        (None, None) => format!("Sends {class}{template_text}{recipient_text}."),
    });
    if let Some(until) = &schedule.until {
        text.push_str(&format!(" Runs until {until}."));
    }
    match (schedule.missed.policy.as_deref(), schedule.missed.most) {
        (Some("catch_up"), Some(max_runs)) => {
            text.push_str(&format!(" Catches up on at most {}.", plural(max_runs, "missed run", "missed runs")));
        }
        (Some("latest"), _) => text.push_str(" The latest missed run is sent until it expires."),
        _ => text.push_str(" Missed runs are skipped."),
    }
    if schedule.missed_runs > 0 {
        text.push_str(&format!(" {} skipped so far.", schedule.missed_runs));
    }
    text.push('\n');
    if let (Some(since), Some(by)) = (&schedule.paused_since, &schedule.paused_by) {
        text.push_str(&format!("Paused since {since} by {by}.\n"));
    }
    text.push_str(&format_last_run(schedule));
    let runs: Vec<(Timestamp, String)> =
        schedule.next_runs.iter().map(|run| (api_time(&run.at), run.local.clone())).collect();
    if !runs.is_empty() {
        text.push('\n');
        text.push_str(&timeline::format_timeline(output, &runs, now));
    }
    text
}

fn format_last_run(schedule: &ScheduleView) -> String {
    let Some(last_run) = &schedule.last_run else { return "It has not run yet.\n".into() };
    let due_at_text = &last_run.due_at;
    match last_run.notification.as_ref().map(|notification| &notification.id).or(last_run.trigger.as_ref()) {
        Some(id) => format!("Last run {due_at_text}: {id} ({}).\n", last_run.outcome),
        None => {
            let errors = last_run.errors.iter().map(|error| format!("  {} {}\n", error.pointer, error.detail));
            format!("Last run {due_at_text}: {}.\n{}", last_run.outcome, errors.collect::<String>())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_schedule() -> ScheduleView {
        let schedule_json = json!({
            "name": "weekly-report", "state": "active", "cron": "30 2 * * *", "time_zone": "America/New_York",
            "missed": {"policy": "catch_up", "most": 3},
            "notification": {"class": "digest", "template": "report", "recipient": "ann"},
            "next_runs": [
                {"at": "2026-03-07T07:30:00.000Z", "local": "2026-03-07T02:30:00"},
                {"at": "2026-03-08T07:00:00.000Z", "local": "2026-03-08T03:00:00"},
            ],
            "last_run": {"due_at": "2026-03-06T07:30:00.000Z", "at": "2026-03-06T07:30:00.010Z", "outcome": "refused",
                "errors": [{"pointer": "/notification/template", "detail": "is no template"}]},
            "missed_runs": 2,
            "created_at": "2026-03-01T00:00:00.000Z", "changed_at": "2026-03-01T00:00:00.000Z", "changed_by": "key_1",
        });
        serde_json::from_value(schedule_json).unwrap()
    }

    #[test]
    fn schedule_shows_next_runs_and_why_the_last_was_rejected() {
        let output = OutputStyle { format: Format::Table, colour: false, width: None };
        let text = format_schedule(&output, &sample_schedule(), "2026-03-06T19:30:00Z".parse().unwrap());
        for expected in [
            "weekly-report  active  30 2 * * *  America/New_York\n",
            "Sends digest, rendered from report to ann. Catches up on at most 3 missed runs. 2 skipped so far.\n",
            "Last run 2026-03-06T07:30:00.000Z: refused.\n  /notification/template is no template\n",
            "Sat 2026-03-07 02:30:00  in 12h 0m\n",
            "Sun 2026-03-08 03:00:00  in 1d 11h\n",
        ] {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
        let list_text = format_list(&output, &[sample_schedule()], "2026-03-06T19:30:00Z".parse().unwrap());
        assert!(
            list_text.contains("2026-03-07T02:30:00 (in 12h 0m)") && list_text.contains("digest report"),
            "{list_text}"
        );
    }

    #[test]
    fn names_that_would_alter_the_url_are_rejected() {
        assert_eq!(schedule_path("a.b_c-1").unwrap(), "/v1/schedules/a.b_c-1");
        for invalid_name in ["", ".", "..", "a/b", "A", "a b", "ä", "-a", &"a".repeat(65)] {
            assert!(schedule_path(invalid_name).is_err(), "{invalid_name}");
        }
    }
}
