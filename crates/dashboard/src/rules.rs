//! Dashboard endpoints that show which rules are delaying a delivery and how much of each cap a recipient has used.

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_admin::Admin;
use belfry_admin::users::Session;
use belfry_api::notifications::view::WaitContext;
use belfry_api::notifications::wait_context;
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::caps::CapLimit;
use belfry_core::ports::deliveries::Owner;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::caps::{Cap, CapDimension, required_reservations};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::subject::CallSubject;
use belfry_domain::{ChannelKind, Delivery, DeliveryId, Notification, NotificationId, UnixMs, plural};
use belfry_request::address;
use belfry_request::object::request;
use belfry_service::pauses::describe_pause_target;
use belfry_templates::inputs::RenderInputs;
use futures::future::try_join_all;
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::own_tests::{is_own_test, is_sensitive};
use crate::{AdminExtension, JsonResult};

/// Maximum number of deliveries whose caps are checked in one request.
const MAX_DELIVERIES: usize = 20;

/// A rule that is delaying a delivery.
#[derive(Serialize)]
struct BlockingRule {
    rule: &'static str,
    name: Option<String>,
    /// When the rule stops applying. `None` if it has to be lifted manually.
    opens: Option<UnixMs>,
}

/// Current usage of one cap for one recipient, scope or number prefix. `of` describes that subject, `then` is the
/// action taken when the cap is full, `places` is the number of reservations in use, and `opens` is when one is next
/// available.
#[derive(Serialize)]
struct CapUsage {
    cap: String,
    of: String,
    limit: u32,
    window: String,
    then: &'static str,
    places: u32,
    opens: Option<UnixMs>,
    /// One of the deliveries that the cap applies to.
    delivery: DeliveryId,
}

async fn load_inputs(api: &Api, id: NotificationId) -> Result<Option<RenderInputs>, Problem> {
    let inputs_json = api.call_store("read", api.deps.deliveries.get_inputs(id)).await?;
    Ok(inputs_json.and_then(|inputs_json| serde_json::from_str(&inputs_json).ok()))
}

/// Returns the caps that apply to a delivery, each with the [`CapLimit`] that identifies its usage ledger. Caps on a
/// number prefix need `phone_number`.
fn applicable_caps(
    api: &Api,
    (delivery, notification): (&Delivery, &Notification),
    phone_number: Option<&str>,
) -> Vec<(Cap, CapLimit)> {
    let policy = (api.deps.policy)();
    let (Some(class), Some(caps)) = (policy.classes.get(&delivery.class), policy.caps.get(&delivery.class)) else {
        return Vec::new();
    };
    let matches_delivery = |phone_number: &&str| {
        address::all_hashes(&api.platform.secret, ChannelKind::Sms, phone_number).contains(&delivery.address_hash)
    };
    let subject = CallSubject {
        phone_number: phone_number.filter(matches_delivery),
        ..CallSubject::from_delivery(delivery, notification, class)
    };
    required_reservations(caps, &subject)
        .iter()
        .map(|reservation| (reservation.cap.clone(), CapLimit::from_reservation(reservation)))
        .collect()
}

/// Returns details of a notification that the public API omits: its duplicate requests, and each delivery's lease and
/// blocking rules.
pub(crate) async fn notification_details(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    Id(id): Id<NotificationId>,
) -> JsonResult {
    let record = api.call_store("read", api.deps.deliveries.read(&auth.caller.owner(), id)).await?;
    let record = record.ok_or_else(Problem::not_found)?;
    let own_test = is_own_test(&api, &session, &auth.caller, &record);
    let sensitive = is_sensitive(&api, &record.notification);
    let NotificationRecord { notification, deliveries, .. } = record;
    let duplicates = api.call_store("read", admin.deps.support.list_duplicates(id)).await?;
    let inputs =
        if deliveries.iter().any(|delivery| delivery.state.is_waiting()) { load_inputs(&api, id).await? } else { None };
    let (view_context, mut details_by_delivery) = (wait_context(&api).await, Map::new());
    for delivery in &deliveries {
        let rules = if delivery.state.is_waiting() {
            blocking_rules(&api, &admin, (delivery, &notification), inputs.as_ref(), &view_context).await?
        } else {
            Vec::new()
        };
        details_by_delivery
            .insert(delivery.id.to_string(), json!({"lease_ms": delivery.lease.as_millis(), "waits": rules}));
    }
    let duplicates = Value::from_iter(
        duplicates
            .iter()
            .map(|duplicate| json!({"at": duplicate.at, "hop": duplicate.entry_point, "by": duplicate.requested_by})),
    );
    Ok(Json(
        json!({"repeats": duplicates, "deliveries": details_by_delivery, "own_test": own_test, "sensitive": sensitive}),
    ))
}

async fn blocking_rules(
    api: &Api,
    admin: &Admin,
    (delivery, notification): (&Delivery, &Notification),
    inputs: Option<&RenderInputs>,
    view_context: &WaitContext,
) -> Result<Vec<BlockingRule>, Problem> {
    let (policy, now, mut rules) = ((api.deps.policy)(), view_context.now, Vec::new());
    let mut add_rule = |rule, name, lifts_at| rules.push(BlockingRule { rule, name, opens: lifts_at });
    if delivery.is_on_hold(view_context.restored_at) {
        add_rule("restore", None, None);
    }
    // Each rule is evaluated at the earliest time that the rules before it allow.
    let mut earliest_send_at = now;
    if let Some((rule, until)) = delivery.intrinsic_wait().filter(|(_, until)| *until > now) {
        add_rule(rule, None, Some(until));
        earliest_send_at = until;
    }
    for stored_pause in view_context.pauses.matching_pauses(delivery, Some(notification), earliest_send_at) {
        add_rule("pause", Some(describe_pause_target(&stored_pause.pause.target, true)), stored_pause.pause.until);
        earliest_send_at = earliest_send_at.max(stored_pause.pause.until.unwrap_or(earliest_send_at));
    }
    let phone_number = inputs.and_then(|inputs| inputs.to.phone.as_ref()).map(|phone_number| phone_number.0.as_str());
    let phone_number = delivery.followed_address().filter(|_| delivery.channel.uses_phone()).or(phone_number);
    for (cap, ledger) in applicable_caps(api, (delivery, notification), phone_number) {
        if let Some(lifts_at) = api
            .call_store("caps", admin.deps.support.cap_usage(ledger))
            .await?
            .available_at
            .filter(|at| *at > earliest_send_at)
        {
            add_rule("cap", Some(cap.name), Some(lifts_at));
            earliest_send_at = lifts_at;
        }
    }
    // Check quiet hours last, because they apply to the time at which all other waits have ended.
    let zone = inputs.and_then(|inputs| inputs.time_zone.as_deref());
    let lifts_at = policy
        .admission_rules(&delivery.class)
        .quiet_hours
        .as_ref()
        .map(|hours| hours.next_allowed_at(earliest_send_at, zone));
    if lifts_at.is_some_and(|lifts_at| lifts_at > earliest_send_at) {
        add_rule("quiet_hours", zone.map(str::to_owned), lifts_at);
    }
    Ok(rules)
}

request! {
    struct CapQuery {
        /// The deliveries whose caps to check. Other ids are ignored.
        deliveries: Vec<DeliveryId> = list(MAX_DELIVERIES, text(64).then(|id, _| id.parse::<DeliveryId>().ok())),
        /// The phone number that the user searched for, because a login code's number is purged with its content.
        address: Option<String> = text(4_096).then(|text, _| Some(address::parse_phone(&text).ok()?.0)),
        /// The name of a cap.
        name: Option<String> = text(64),
    }
}

impl CapQuery {
    /// Returns the caps that apply to the deliveries, listing each ledger once.
    async fn distinct_caps(&self, api: &Api, owner: &Owner) -> Result<Vec<(CapUsage, CapLimit)>, Problem> {
        let reads = self.deliveries.iter().map(|id| api.deps.deliveries.read_by_delivery(owner, *id));
        let mut usages: Vec<(CapUsage, CapLimit)> = Vec::new();
        for record in api.call_store("read", try_join_all(reads)).await?.iter().flatten() {
            let notification = &record.notification;
            for delivery in record.deliveries.iter().filter(|delivery| self.deliveries.contains(&delivery.id)) {
                let sms_inputs =
                    if delivery.channel.uses_phone() { load_inputs(api, notification.id).await? } else { None };
                let phone_number = sms_inputs
                    .and_then(|stored| stored.to.phone)
                    .map(|stored| stored.0)
                    .or_else(|| self.address.clone());
                for (cap, ledger) in applicable_caps(api, (delivery, notification), phone_number.as_deref()) {
                    if usages.iter().all(|(_, seen_ledger)| *seen_ledger != ledger) {
                        usages.push((CapUsage::new(cap, delivery, notification), ledger));
                    }
                }
            }
        }
        Ok(usages)
    }
}

impl CapUsage {
    fn new(cap: Cap, delivery: &Delivery, notification: &Notification) -> Self {
        let subject = match cap.dimension {
            CapDimension::Recipient if delivery.recipient_id(notification).is_some() => "this recipient".into(),
            CapDimension::Recipient | CapDimension::Address => delivery.address_mask.clone(),
            CapDimension::Scope => format!("the scope {}", notification.scope.as_deref().unwrap_or_default()),
            CapDimension::Prefix { digits } => {
                format!("all numbers with the first {} of {}", plural(digits, "digit", "digits"), delivery.address_mask)
            }
        };
        let (window, then) = (ConfigDuration(cap.window).to_string(), cap.when_full.name());
        Self {
            cap: cap.name,
            of: subject,
            limit: cap.limit,
            window,
            then,
            places: 0,
            opens: None,
            delivery: delivery.id,
        }
    }
}

pub(crate) async fn list_cap_usage(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    request: Request,
) -> JsonResult {
    let query = api.parse_fields(request, |query: CapQuery, _| Some(query)).await?;
    let usages = query.distinct_caps(&api, &auth.caller.owner()).await?;
    let lookups = try_join_all(usages.iter().map(|(_, ledger)| admin.deps.support.cap_usage(*ledger)));
    let current_usages = api.call_store("caps", lookups).await?;
    let usages_with_counts = usages.into_iter().zip(current_usages).map(|((usage, _), current)| CapUsage {
        places: current.reservation_count,
        opens: current.available_at,
        ..usage
    });
    Ok(Json(json!({"data": Vec::from_iter(usages_with_counts)})))
}

/// Frees capacity for one more call under the named cap.
pub(crate) async fn lift_cap(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    request: Request,
) -> Result<(), Problem> {
    let query = api.parse_fields(request, |query: CapQuery, _| Some(query)).await?;
    let usages = query.distinct_caps(&api, &auth.caller.owner()).await?;
    let (_, ledger) =
        usages.iter().find(|(usage, _)| Some(&usage.cap) == query.name.as_ref()).ok_or_else(Problem::not_found)?;
    api.call_store("caps", admin.deps.support.lift_cap_once(*ledger)).await
}
