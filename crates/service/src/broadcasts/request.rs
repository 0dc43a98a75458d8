//! Parses a request to create a broadcast: its sending plan and its notification. Only the parts of the notification
//! that all rows share are validated here.

use std::time::Duration;

use belfry_core::text::duration::ConfigDuration;
use belfry_domain::UnixMs;
use belfry_domain::broadcast::{BroadcastPlan, InvalidRateError, LocalSendTime, Rate};
use belfry_domain::zone::{LocalTime, Zone};

use super::row::{AudienceRow, BroadcastContent, NOTIFICATION_MEMBER, PER_ROW_MEMBERS};
use crate::accept::Intake;
use crate::accept::brands::LoadedBrands;
use crate::accept::stored_recipients::{RequestContext, StoredRecipients};
use crate::accept::submission::{MAX_SCHEDULE_AHEAD, REQUEST_MEMBERS};
use crate::accept::templates::LoadedTemplates;
use crate::request::caller::Caller;
use crate::request::fields::{FieldProblem, ObjectReader, Problems, single_line};
use crate::request::json::{Node, parse};

pub const CREATE_REQUEST_MEMBERS: &[&str] = &["name", NOTIFICATION_MEMBER, "canary", "rate", "starts_at", "local_time"];
/// Maximum length of a broadcast's name, in characters.
pub const MAX_BROADCAST_NAME_CHARS: usize = 255;
/// Maximum number of rows in a canary, the trial batch that is sent before the rest of the audience.
const MAX_CANARY_ROWS: i64 = 1_000_000;
/// A placeholder recipient with an address of every kind, used for validation before any row exists.
const PLACEHOLDER_RECIPIENT: &str = r#"{"email":"anybody@example.com","phone":"+46701234567","webhook":"https://example.com/","chat":"anybody","devices":[{"kind":"apns","token":"00112233445566778899aabbccddeeff"},{"kind":"fcm","token":"anybody"},{"kind":"web_push","token":"anybody"},{"kind":"expo","token":"anybody"}]}"#;

/// A validated request to create a broadcast.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedBroadcastRequest {
    pub name: String,
    pub class: String,
    pub plan: BroadcastPlan,
}

/// # Errors
/// Every invalid field.
pub fn parse_create_request(
    intake: &Intake,
    (caller, brands, templates): (&Caller, &LoadedBrands, &LoadedTemplates),
    node: &Node<'_>,
    now: UnixMs,
) -> Result<ParsedBroadcastRequest, Vec<FieldProblem>> {
    let mut problems = Problems::default();
    let Some(object) = ObjectReader::open(node, "", CREATE_REQUEST_MEMBERS, &mut problems) else {
        return Err(problems.into_sorted());
    };
    for required_member in ["name", NOTIFICATION_MEMBER] {
        if !object.has(required_member) {
            problems.add(object.pointer_to(required_member), "is required");
        }
    }
    let name = object.text("name", single_line(MAX_BROADCAST_NAME_CHARS), &mut problems);
    let class = object
        .get(NOTIFICATION_MEMBER)
        .and_then(|node| validate_notification(intake, (caller, brands, templates), node, &mut problems));
    let canary = parse_canary(&object, &mut problems);
    let rate = parse_rate(&object, &mut problems);
    let starts_at = object.instant("starts_at", &mut problems);
    if starts_at.is_some_and(|at| at > now.plus(MAX_SCHEDULE_AHEAD)) {
        problems.add("/starts_at", "must be within 90 days from now");
    }
    let local_send_time = parse_local_time(&object, now, &mut problems);
    match (name, class) {
        (Some(name), Some(class)) if problems.is_empty() => Ok(ParsedBroadcastRequest {
            name,
            class,
            plan: BroadcastPlan { canary_rows: canary, rate, starts_at, local_send_time },
        }),
        _ => Err(problems.into_sorted()),
    }
}

/// Validates the parts of the notification that do not come from rows, and returns its class.
fn validate_notification(
    intake: &Intake,
    (caller, brands, templates): (&Caller, &LoadedBrands, &LoadedTemplates),
    node: &Node<'_>,
    problems: &mut Problems,
) -> Option<String> {
    let pointer = format!("/{NOTIFICATION_MEMBER}");
    let allowed_members: Vec<&str> =
        REQUEST_MEMBERS.iter().copied().filter(|name| !PER_ROW_MEMBERS.contains(name)).collect();
    let object = ObjectReader::open(node, &pointer, &allowed_members, problems)?;
    if node.member("data").is_some_and(|data| !data.raw.starts_with('{')) {
        problems.add(format!("{pointer}/data"), "must be an object");
        return None;
    }
    let content = BroadcastContent::from_notification(node, "none")?;
    let placeholder_row =
        AudienceRow { line: 0, id: "anybody".into(), to: PLACEHOLDER_RECIPIENT.into(), template_data: "{}".into() };
    let request = content.build_request(&placeholder_row, None);
    let request = parse(request.as_bytes()).ok()?;
    let no_recipients = StoredRecipients::default();
    let uses_template = object.has("template");
    for problem in intake.validate(RequestContext { caller, recipients: &no_recipients, brands, templates }, &request) {
        // Ignore errors in values that the rows will supply, since those are not known yet.
        let depends_on_row = problem.pointer.starts_with("/to")
            || (uses_template && ["/data", "/template"].iter().any(|prefix| problem.pointer.starts_with(prefix)));
        if !depends_on_row {
            problems.add(format!("{pointer}{}", problem.pointer), problem.detail);
        }
    }
    if uses_template
        && let Some(name) = object.text("template", single_line(128), problems)
        && let Err(problem) =
            templates.content_check(Some(&name), &*intake.deps.content_check).pin_template(&name, None)
    {
        problems.add(format!("{pointer}{}", problem.pointer), problem.detail);
    }
    if !uses_template && object.has("data") {
        problems.add(format!("{pointer}/data"), "is allowed only with template, not with inline content");
    }
    object.get("class").and_then(Node::text).map(str::to_owned)
}

fn parse_canary(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<u64> {
    let row_count = object.integer("canary", problems)?;
    if !(1..=MAX_CANARY_ROWS).contains(&row_count) {
        problems.add("/canary", "must be from 1 to 1000000 rows");
    }
    u64::try_from(row_count).ok()
}

fn parse_rate(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<Rate> {
    let rate = ObjectReader::open(object.get("rate")?, "/rate", &["rows", "per"], problems)?;
    if !rate.has("rows") {
        problems.add("/rate/rows", "is required");
    }
    let row_count = rate.integer("rows", problems)?;
    let period = match rate.text("per", single_line(32), problems) {
        Some(text) => {
            text.parse::<ConfigDuration>().map_err(|error| problems.add("/rate/per", error.to_string())).ok()?.0
        }
        None => Duration::from_secs(1),
    };
    Rate::new(u32::try_from(row_count).unwrap_or(0), period)
        .map_err(|InvalidRateError { key, problem }| problems.add(format!("/rate/{key}"), problem))
        .ok()
}

fn parse_local_time(object: &ObjectReader<'_, '_>, now: UnixMs, problems: &mut Problems) -> Option<LocalSendTime> {
    let local_time = ObjectReader::open(object.get("local_time")?, "/local_time", &["at", "zone"], problems)?;
    for required_member in ["at", "zone"] {
        if !local_time.has(required_member) {
            problems.add(local_time.pointer_to(required_member), "is required");
        }
    }
    let (at, zone) =
        (local_time.text("at", single_line(32), problems), local_time.text("zone", single_line(64), problems));
    let (at, zone) = (at?, zone?);
    let (is_valid_time, is_valid_zone) = (at.parse::<LocalTime>().is_ok(), zone.parse::<Zone>().is_ok());
    if !is_valid_time {
        problems.add("/local_time/at", "must be a date and time without an offset, such as 2026-12-24T09:00:00");
    }
    if !is_valid_zone {
        problems.add("/local_time/zone", "must be an IANA time zone such as Europe/Stockholm");
    }
    let local_time = LocalSendTime { local_time: at, fallback_zone: zone };
    // Leave a two-day margin, since the same local time can be about a day later in another time zone.
    if is_valid_time
        && is_valid_zone
        && local_time
            .resolve(None)
            .is_none_or(|at| at > now.plus(MAX_SCHEDULE_AHEAD - Duration::from_secs(2 * 24 * 3600)))
    {
        problems.add("/local_time/at", "must be within 88 days from now");
    }
    Some(local_time)
}
