//! Parses a request's `send_at`.

use belfry_domain::UnixMs;
use belfry_domain::zone::LocalTime;
use belfry_request::json::Value;
use belfry_request::object::{RequestObject as _, request};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::{Kind, reference};
use utoipa::openapi::OneOfBuilder;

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
