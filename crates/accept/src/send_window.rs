//! Resolves and checks a notification's send time and expiry.

use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_domain::zone::Zone;
use belfry_request::fields::{FieldProblem, Problems};

use crate::request::NewNotification;
use crate::send_at::{LocalSendAt, SendAt};

/// How far in the future `send_at` may be.
pub const MAX_SCHEDULE_AHEAD: Duration = Duration::from_secs(90 * 24 * 3600);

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
