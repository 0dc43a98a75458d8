//! Parses a notification's send time and expiry.

use belfry_domain::UnixMs;
use belfry_domain::zone::{LocalTime, Zone};

use super::submission::MAX_SCHEDULE_AHEAD;
use crate::request::fields::{FieldProblem, ObjectReader, Problems, single_line};
use crate::request::json::{Node, Value};

/// Members of a `send_at` that is a local time.
pub const LOCAL_TIME_MEMBERS: &[&str] = &["local", "fallback_zone"];

/// Reads `send_at` and `expires_at`. `zone` is the recipient's time zone, from the request or the stored profile.
pub(super) fn read_send_window(
    request: &ObjectReader<'_, '_>,
    (now, zone): (UnixMs, Option<&str>),
    problems: &mut Problems,
) -> (Option<UnixMs>, Option<UnixMs>) {
    let (send_at, pointer) = match request.get("send_at") {
        Some(node) if matches!(node.value, Value::Object(_)) => {
            (read_local_send_at(node, zone, problems), "/send_at/local")
        }
        _ => (request.instant("send_at", problems), "/send_at"),
    };
    let expires_at = request.instant("expires_at", problems);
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
fn read_local_send_at(node: &Node<'_>, zone: Option<&str>, problems: &mut Problems) -> Option<UnixMs> {
    let object = ObjectReader::open(node, "/send_at", LOCAL_TIME_MEMBERS, problems)?;
    let fallback_zone =
        object.text("fallback_zone", single_line(64), problems).and_then(|name| match name.parse::<Zone>() {
            Ok(zone) => Some(zone),
            Err(_) => {
                problems.add("/send_at/fallback_zone", "must be an IANA time zone such as Europe/Stockholm");
                None
            }
        });
    if !object.has("local") {
        problems.add("/send_at/local", "is required");
    }
    let local_time =
        object.text("local", single_line(32), problems).and_then(|text| match text.parse::<LocalTime>() {
            Ok(parsed) => Some(parsed),
            Err(_) => {
                let detail = "must be a valid date and time without an offset, such as 2026-12-24T09:00:00";
                problems.add("/send_at/local", detail);
                None
            }
        })?;
    // A stored recipient's time zone was validated when it was stored.
    let recipient_zone = zone.and_then(|name| name.parse().ok());
    let Some(zone) = recipient_zone.or(fallback_zone) else {
        if !object.has("fallback_zone") {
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
