//! Parses a request to create a broadcast: its sending plan and its notification. Only the parts of the notification
//! that all rows share are validated here.

use std::time::Duration;

use belfry_accept::brands::LoadedBrands;
use belfry_accept::request::{AppSelection, NewNotification};
use belfry_accept::send_at::local_time_text;
use belfry_accept::send_window::MAX_SCHEDULE_AHEAD;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_accept::unreadable;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::UnixMs;
use belfry_domain::broadcast::{BroadcastPlan, InvalidRateError, LocalSendTime, Rate};
use belfry_domain::zone::LocalTime;
use belfry_request::caller::Caller;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{Node, RawJson, parse};
use belfry_request::object::{RequestObject as _, request};
use belfry_request::rules;
use belfry_request::schema::{self, Components, Kind, Object, PartialSchema as _, named_schema};
use belfry_request::warnings::Warnings;
use belfry_templates::people::People;
use serde::{Deserialize, Serialize};

use super::BroadcastService;
use super::row::{AudienceRow, BroadcastContent, NOTIFICATION_MEMBER, PER_ROW_MEMBERS};

/// Maximum length of a broadcast's name, in characters.
pub const MAX_BROADCAST_NAME_CHARS: usize = 255;
/// Maximum number of rows in a canary, the trial batch that is sent before the rest of the audience.
const MAX_CANARY_ROWS: usize = 1_000_000;
/// A placeholder recipient with an address of every kind, used for validation before any row exists.
const PLACEHOLDER_RECIPIENT: &str = r#"{"recipient":"anybody","email":"anybody@example.com","phone":"+46701234567","webhook":"https://example.com/","chat":"anybody","devices":[{"kind":"apns","token":"00112233445566778899aabbccddeeff"},{"kind":"fcm","token":"anybody"},{"kind":"web_push","token":"anybody"},{"kind":"expo","token":"anybody"}]}"#;

request! {
    /// The content and settings of a new broadcast.
    pub struct NewBroadcast<'a> {
        /// A display name.
        pub name: Option<String> = text(MAX_BROADCAST_NAME_CHARS).required().example("spring sale"),
        /// The notification that each row receives, without `to`, `unique`, `send_at` and `intent_at`. `data` applies to
        /// all rows; a row's own values take precedence. `group` defaults to the broadcast's id.
        pub notification: Option<RawJson<'a>> = raw(Kind::of::<BroadcastNotification>()).required(),
        /// The broadcast pauses automatically after this many rows, so that you can check the results.
        pub canary: Option<u64> =
            integer_in::<u64>(1..=MAX_CANARY_ROWS, "must be from 1 to 1000000 rows").doc_kind(Kind::Int32),
        /// Maximum rate. If omitted, rows are accepted as fast as they can be sent.
        pub rate: Option<Rate> = nested().then(validate_rate),
        /// Once the broadcast is started, no row is processed before this time. At most 90 days ahead.
        pub starts_at: Option<UnixMs> = timestamp(),
        /// Sends each row at this local time in the recipient's time zone.
        pub local_time: Option<BroadcastLocalTime> = nested::<BroadcastLocalTime>(),
        /// The same as `notification.partial`: a row without an address on some channels is sent on the others.
        pub partial: Option<bool> = boolean(),
    }

    /// A rate, in rows per period.
    #[derive(Debug, Serialize, Deserialize)]
    pub struct BroadcastRate {
        pub rows: Option<i64> = integer().required().doc_kind(Kind::Int32).doc_bounds(1..=1_000_000),
        /// The period, from `1s` to `1d`. Defaults to `1s`.
        pub per: Option<String> = text(32).doc_bounds(..).example("1m"),
    }

    /// A local time, with a default time zone for recipients whose zone is unknown.
    #[derive(Debug, Serialize, Deserialize)]
    pub struct BroadcastLocalTime {
        /// Date and time of day, without an offset.
        pub at: Option<String> = local_time_text().required(),
        /// IANA time zone for rows and stored recipients that have none.
        pub zone: Option<String> = text(64).required().doc_bounds(..=64).example("Europe/Stockholm"),
    }
}

named_schema!(BroadcastNotification = notification_schema);

/// Returns an outline of a notification's schema: types and lengths, without the fields that rows supply.
fn notification_schema(components: &mut Components) -> Object {
    let description = "The notification fields that are the same for all rows.";
    let mut object = schema::without(NewNotification::object_schema(components), PER_ROW_MEMBERS, description);
    for name in NewNotification::field_names_except(&["brand"]) {
        if let Some(property) = schema::property(&mut object, name) {
            property.description = None;
            property.pattern = None;
            property.examples.clear();
        }
    }
    object.properties.remove("digest");
    object.properties.extend(AppSelection::object_schema(components).properties);
    object.properties.insert("content".into(), Kind::Object.to_schema(components));
    object.properties.insert("channels".into(), Vec::<String>::schema());
    object
}

/// A validated request to create a broadcast.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedBroadcastRequest {
    pub name: String,
    pub class: String,
    pub plan: BroadcastPlan,
}

/// # Errors
/// Every invalid field.
pub async fn parse_create_request(
    service: &BroadcastService,
    (caller, brands, templates): (&Caller, &LoadedBrands, &LoadedTemplates),
    node: &Node<'_>,
    now: UnixMs,
    warnings: &mut Warnings,
) -> Result<ParsedBroadcastRequest, Vec<FieldProblem>> {
    let mut notification_problems = Problems::default();
    let class = match NewBroadcast::read_fields(node, &mut Problems::default()).notification {
        Some(notification) => {
            let notification = Node::from(notification);
            validate_notification(
                service,
                (caller, brands, templates),
                &notification,
                &mut notification_problems,
                warnings,
            )
            .await
        }
        None => None,
    };
    NewBroadcast::parse_with(node, |request, problems| {
        let NewBroadcast { name, notification: _, partial: _, canary, rate, starts_at, local_time } = request;
        for problem in notification_problems.into_sorted() {
            problems
                .permanent
                .push(FieldProblem { pointer: format!("/{NOTIFICATION_MEMBER}{}", problem.pointer), ..problem });
        }
        if starts_at.is_some_and(|at| at > now.plus(MAX_SCHEDULE_AHEAD)) {
            problems.add("/starts_at", "must be within 90 days from now");
        }
        let local_send_time = local_time.and_then(|local_time| validate_local_time(local_time, now, problems));
        let plan = BroadcastPlan { canary_rows: canary, rate, starts_at, local_send_time };
        Some(ParsedBroadcastRequest { name: name?, class: class?, plan })
    })
}

/// Validates the parts of the notification that do not come from rows, and returns its class.
async fn validate_notification(
    service: &BroadcastService,
    (caller, brands, templates): (&Caller, &LoadedBrands, &LoadedTemplates),
    node: &Node<'_>,
    problems: &mut Problems,
    warnings: &mut Warnings,
) -> Option<String> {
    let mut known_names = NewNotification::field_names_except(PER_ROW_MEMBERS);
    known_names.extend(AppSelection::field_names());
    AppSelection::read_known(node, &known_names, problems)?;
    // Problems of the other fields are found below, in the request for a placeholder row.
    let NewNotification { mut class, mut category, mut template, mut data, .. } =
        NewNotification::read_fields(node, &mut Problems::default());
    if data.is_present() {
        data.take(problems)?;
    }
    let mut content = BroadcastContent::from_notification(node, "none")?;
    // The placeholder's devices belong to no app.
    content.app = None;
    let placeholder_row = AudienceRow {
        line: 0,
        id: "anybody".into(),
        to: PLACEHOLDER_RECIPIENT.into(),
        template_data: "{}".into(),
        cell_values: None,
    };
    let request = content.build_request(&placeholder_row, None);
    let request = parse(request.as_bytes()).ok()?;
    let no_recipients = StoredRecipients::default();
    let uses_template = template.is_present();
    let context = RequestContext { caller, recipients: &no_recipients, brands, templates };
    let result = service.intake.validate(context, People::default(), &request).await;
    for problem in result.map(|found| warnings.merge(found)).err().unwrap_or_default() {
        // Ignore errors in values that the rows will supply, since those are not known yet.
        let depends_on_row = problem.pointer.starts_with("/to")
            || (uses_template && ["/data", "/template"].iter().any(|prefix| problem.pointer.starts_with(prefix)));
        if !depends_on_row {
            problems.permanent.push(problem);
        }
    }
    if let Some(name) = template.take(problems)
        && let Err(problem) =
            templates.content_check(Some(&name), &*service.loader.content_check).pin_template(&name, None)
    {
        problems.add(problem.pointer, problem.detail);
    }
    if !uses_template && data.is_present() {
        problems.add("/data", "is allowed only with template, not with inline content");
    }
    if class.is_present() || !problems.is_empty() {
        return class.take(&mut Problems::default());
    }
    let class = service.directory.resolve_category(&caller.owner(), None, &category.take(problems)?).await;
    class.unwrap_or_else(|_| Err(unreadable::category())).map_err(|problem| problems.permanent.push(problem)).ok()
}

fn validate_rate(BroadcastRate { rows, per }: BroadcastRate, problems: &mut Problems) -> Option<Rate> {
    let Some(row_count) = rows else {
        // A period is only judged together with a number of rows.
        problems.permanent.retain(|problem| problem.pointer != "/per");
        return None;
    };
    let period = problems.check("/per", per.as_deref().unwrap_or("1s").parse::<ConfigDuration>())?;
    Rate::new(u32::try_from(row_count).unwrap_or(0), period.0)
        .map_err(|InvalidRateError { key, problem }| problems.add(format!("/{key}"), problem))
        .ok()
}

fn validate_local_time(request: BroadcastLocalTime, now: UnixMs, problems: &mut Problems) -> Option<LocalSendTime> {
    let local_time = LocalSendTime { local_time: request.at?, fallback_zone: request.zone? };
    let is_valid_time = local_time.local_time.parse::<LocalTime>().is_ok();
    let is_valid_zone = rules::is_time_zone(&local_time.fallback_zone);
    if !is_valid_time {
        problems.add(
            "/local_time/at",
            "must be a date and time without an offset, as YYYY-MM-DDTHH:MM:SS, such as 2026-12-24T09:00:00",
        );
    }
    if !is_valid_zone {
        problems.add("/local_time/zone", rules::INVALID_ZONE_MESSAGE);
    }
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
