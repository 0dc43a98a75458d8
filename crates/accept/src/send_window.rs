//! Parses a notification's send time and expiry.

use belfry_domain::UnixMs;
use belfry_domain::zone::{LocalTime, Zone};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Value;
use belfry_request::object::{RequestObject as _, request};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::{Kind, reference};
use utoipa::openapi::OneOfBuilder;

use super::request::NewNotification;
use super::submission::MAX_SCHEDULE_AHEAD;

pub enum SendAt {
    Moment(UnixMs),
    Local(LocalSendAt),
}

request! {
    /// A local time in the recipient's time zone: `to.time_zone`, or the stored recipient's.
    pub struct LocalSendAt {
        /// A date and time without an offset. A time skipped by a clock change means the moment of the change; one that
        /// occurs twice means its first occurrence.
        pub local: Option<LocalTime> = local_time_text().parse(parse_local_time).required(),
        /// The IANA time zone for recipients whose time zone is unknown. Without it, such recipients are rejected.
        pub fallback_zone: Option<String> = time_zone(),
    }
}

pub(super) fn send_at<'a>() -> Rule<impl Reader<'a, SendAt>> {
    let kind = Kind::Custom(|components| {
        let moment = Kind::Timestamp.to_schema(components);
        OneOfBuilder::new().item(moment).item(reference::<LocalSendAt>(components)).into()
    });
    rules::custom(kind, |node, problems| match node.value {
        Value::Object(_) => LocalSendAt::read_object(node, problems).map(SendAt::Local),
        _ => rules::timestamp().read(node, problems).map(SendAt::Moment),
    })
}

/// The text of a date and time without an offset.
pub fn local_time_text<'a>() -> Rule<impl Reader<'a, String>> {
    let pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}$";
    rules::text(32).doc_bounds(..).doc_pattern(pattern).example("2026-12-24T09:00:00")
}

fn parse_local_time(text: &str) -> Result<LocalTime, &'static str> {
    text.parse()
        .or(Err("must be a valid date and time without an offset, as YYYY-MM-DDTHH:MM:SS, such as 2026-12-24T09:00:00"))
}

/// Reads `send_at` and `expires_at`. `zone` is the recipient's time zone, from the request or the stored profile.
pub(super) fn read_send_window(
    request: &mut NewNotification<'_>,
    (now, zone): (UnixMs, Option<&str>),
    problems: &mut Problems,
) -> (Option<UnixMs>, Option<UnixMs>) {
    let (send_at, pointer) = match request.send_at.take(problems) {
        Some(SendAt::Local(local)) => (resolve_local_time(&local, zone, problems), "/send_at/local"),
        Some(SendAt::Moment(at)) => (Some(at), "/send_at"),
        None => (None, "/send_at"),
    };
    let expires_at = request.expires_at.take(problems);
    if send_at.is_some_and(|at| at > now.plus(MAX_SCHEDULE_AHEAD)) {
        problems.add_transient(FieldProblem::new(pointer, "must be within 90 days from now"));
    }
    match (send_at, expires_at) {
        (Some(send_time), Some(expiry)) if expiry <= send_time => {
            problems.add("/expires_at", "must be after send_at");
        }
        (_, Some(expiry)) if expiry <= now => {
            problems.add_transient(FieldProblem::new("/expires_at", "is in the past"));
        }
        _ => {}
    }
    (send_at, expires_at)
}

/// Converts a time in the recipient's time zone to an instant.
fn resolve_local_time(request: &LocalSendAt, zone: Option<&str>, problems: &mut Problems) -> Option<UnixMs> {
    let local_time = request.local?;
    // A stored recipient's time zone was validated when it was stored.
    let mut zone_names = zone.into_iter().chain(request.fallback_zone.as_deref());
    let Some(zone) = zone_names.find_map(|name| name.parse::<Zone>().ok()) else {
        if !problems.has_any_at("/send_at/fallback_zone") {
            let detail = "the recipient's time zone is unknown; set to.time_zone or send_at.fallback_zone";
            problems.add_transient(FieldProblem::new("/send_at/local", detail));
        }
        return None;
    };
    let send_at = zone.to_instant(local_time);
    if send_at.is_none() {
        problems.add("/send_at/local", "must be within 90 days from now");
    }
    send_at
}
