//! Turns an event into one notification request, workflow trigger or cancellation per matching route. Pure functions,
//! without I/O.

use std::borrow::Cow;
use std::cell::OnceCell;

use belfry_accept::plan::parse_traceparent;
use belfry_core::brand;
use belfry_core::policy::event_routes::{EventRoute, RouteData, SourceRules, TimeFrom};
use belfry_core::policy::wildcard_match;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::ReceivedMessage;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::workflow::TriggerId;
use belfry_domain::{Notification, NotificationId, UnixMs, plural};
use belfry_request::fields::{FieldProblem, ProblemKind, summarize_problems};
use belfry_request::instant;
use belfry_request::json::{self, Node, Value};
use belfry_request::object::RequestObject as _;
use belfry_request::recipient::ProfileRequest;
use belfry_templates::conditions::evaluate_event_condition;
use belfry_templates::expression::ExpressionContext;
use serde_json::{Map, Value as Json, json};

use super::embedded_json::{expand_for_route, text_within};
use super::inbound::{missing_value_reason, non_text_kind, resolve_pointer, text_at, to_structured_json};
use super::misses::RouteResult;
use super::{EventOutcome, epoch};

/// The notification request that one route produces from an event.
pub struct RoutedEvent {
    pub route_name: String,
    pub id: NotificationId,
    /// The workflow name and trigger id, if the route names a workflow. The trigger id is used instead of `id`, and also
    /// identifies a cancellation.
    pub trigger: Option<(String, TriggerId)>,
    pub(super) is_cancellation: bool,
    pub(super) replaces: bool,
    pub(super) cancel_key: Option<String>,
    /// The entry point at which a duplicate of this event is detected.
    pub(super) entry_point: EntryPoint,
    /// JSON text of the event's type and data. These are equal in a duplicate, even if a relay changed other
    /// attributes.
    pub(super) fingerprint_json: String,
    pub(super) traceparent: Option<String>,
    pub(super) event_id: Option<String>,
    pub(super) time: Option<UnixMs>,
    pub(super) recipient: Option<String>,
    pub(super) brand: Option<String>,
    /// Something in the event that was ignored, and may be why the request is rejected.
    ignored_value: Option<String>,
    /// The request body, as `POST /v1/notifications` or the workflow's trigger or cancel route accepts it.
    pub request: Result<String, FieldProblem>,
}

impl RoutedEvent {
    pub(super) fn rejected(&self, problems: &[FieldProblem]) -> EventOutcome {
        let mut reasons = summarize_problems(problems, 5);
        reasons.extend(self.ignored_value.clone());
        EventOutcome::DeadLetter(format!("route {}: {}", self.route_name, reasons.join("; ")))
    }
}

/// Explains which routes applied to an event, even if it then failed.
#[derive(Default)]
pub(super) struct RoutingNotes {
    /// The event's type, if no route applied.
    pub unrouted_type: Option<String>,
    /// The routes for the event's type whose `if` was false.
    pub skipped_routes: Vec<String>,
    pub matched_routes: Vec<RouteResult>,
}

/// A CloudEvent in structured mode.
struct StructuredEvent<'a> {
    node: Node<'a>,
    variables: OnceCell<ExpressionContext>,
}

/// A route whose type matches an event, and whose condition is not false.
struct MatchedRoute<'r> {
    name: &'r str,
    route: &'r EventRoute,
    /// The event as the route reads it, if it reads into strings that hold JSON.
    expanded_json: Option<String>,
    /// Why the condition has no result.
    condition_problem: Option<FieldProblem>,
}

/// What all routes take from an event.
struct EventIdentity<'e> {
    owner: &'e Owner,
    source: &'e str,
    data_problem: Option<&'e str>,
    id: String,
    time: Option<UnixMs>,
    fingerprint_json: String,
    traceparent: Option<String>,
}

/// Applies every route whose type and condition match the event.
///
/// # Errors
/// The event's outcome if it produces no request. A reason never quotes the event.
pub fn route_event(
    message: &ReceivedMessage,
    source: &str,
    rules: &SourceRules,
    now: UnixMs,
) -> Result<Vec<RoutedEvent>, EventOutcome> {
    route_with_notes(message, source, rules, now, &mut RoutingNotes::default())
}

pub(super) fn route_with_notes(
    message: &ReceivedMessage,
    source: &str,
    rules: &SourceRules,
    now: UnixMs,
    notes: &mut RoutingNotes,
) -> Result<Vec<RoutedEvent>, EventOutcome> {
    check_before_parsing(message, rules)?;
    let inbound = to_structured_json(message, source, rules.plain_json.as_ref()).map_err(EventOutcome::DeadLetter)?;
    let event = StructuredEvent::parse(&inbound.json)?;
    let missing_value = |pointer: &str| {
        EventOutcome::DeadLetter(match (pointer, &inbound.id_problem, &inbound.data_problem) {
            ("/id", Some(problem), _) => problem.clone(),
            (_, _, Some(problem)) if pointer.starts_with("/data/") => problem.clone(),
            _ => missing_value_reason(&event.node, pointer),
        })
    };
    let optional_text = |pointer: &str| text_at(&event.node, pointer);
    let required_text = |pointer: &str| optional_text(pointer).ok_or_else(|| missing_value(pointer));
    let event_type = required_text("/type")?;
    let routes = matching_routes(&event.node, event_type, rules, notes);
    if routes.is_empty() {
        notes.unrouted_type = Some(shorten_type(event_type));
        return Err(EventOutcome::Unrouted);
    }
    let time = optional_text("/time").filter(|_| rules.time_from == TimeFrom::Event).map(parse_time).transpose();
    // An event without any time is skipped until `start_at` has come.
    if is_before_start(message.enqueued_at.or(time.clone().ok().flatten()).or(Some(now)), rules) {
        return Err(EventOutcome::BeforeStart);
    }
    if required_text("/specversion")? != "1.0" {
        return Err(EventOutcome::DeadLetter("the event's specversion is not 1.0".into()));
    }
    let event_source = required_text("/source")?;
    let id_pointer = rules.id_pointer.as_deref().unwrap_or("/id");
    let id = text_within(&event.node, id_pointer).ok_or_else(|| missing_value(id_pointer))?;
    let time = time?;
    let data = resolve_pointer(&event.node, "/data").map_or("null", |data| data.raw);
    let identity = EventIdentity {
        owner: &rules.owner,
        source: event_source,
        data_problem: inbound.data_problem.as_deref(),
        id,
        // Use the earlier time: a publisher's clock that runs ahead must not make a replay look new.
        time: time.into_iter().chain(message.enqueued_at).min().map(|time| time.min(now)),
        fingerprint_json: format!(r#"{{"type":{},"data":{data}}}"#, Json::from(event_type)),
        traceparent: optional_text("/traceparent")
            .or(message.attributes.get("traceparent").map(String::as_str))
            .and_then(parse_traceparent),
    };
    let mut routed_events = Vec::with_capacity(routes.len());
    for matched in &routes {
        routed_events.push(match &matched.expanded_json {
            Some(json) => matched.apply(&StructuredEvent::parse(json)?, &identity),
            None => matched.apply(&event, &identity),
        });
    }
    ensure_distinct_ids(routed_events)
}

/// Limits the length of an event's type, for display.
pub(super) fn shorten_type(event_type: &str) -> String {
    const MAX_BYTES: usize = 255;
    event_type[..event_type.floor_char_boundary(MAX_BYTES)].into()
}

fn parse_time(text: &str) -> Result<UnixMs, EventOutcome> {
    const REASON: &str = "the event's time is not an RFC 3339 timestamp or a Unix time; to ignore it, set \
        time_from = \"broker\" on the source";
    let time = instant::parse(text).or_else(|| epoch::parse(text)).or_else(|| epoch::parse_named_utc(text));
    time.ok_or_else(|| EventOutcome::DeadLetter(REASON.into()))
}

fn matching_routes<'r>(
    event: &Node<'_>,
    event_type: &str,
    rules: &'r SourceRules,
    notes: &mut RoutingNotes,
) -> Vec<MatchedRoute<'r>> {
    let mut routes = Vec::new();
    for (name, route) in rules.routes.iter().filter(|(_, route)| wildcard_match(&route.kind, event_type)) {
        let expanded_json = expand_for_route(event, route);
        let event_json = expanded_json.as_deref().unwrap_or(event.raw);
        let condition = route.condition.as_ref().map(|condition| evaluate_event_condition(condition, event_json));
        let condition_problem = match condition {
            Some(Ok(false)) => {
                notes.skipped_routes.push(name.clone());
                continue;
            }
            Some(Ok(true)) | None => None,
            Some(Err(error)) => Some(FieldProblem::new("/if", error.problem)),
        };
        // The category matters only if it decides the class.
        let category = route.category.as_ref().filter(|_| route.class.is_empty());
        let category = category.and_then(|_| StructuredEvent::parse(event_json).ok()?.evaluate_optional(category));
        notes.matched_routes.push(RouteResult::new(name, category));
        routes.push(MatchedRoute { name, route, expanded_json, condition_problem });
    }
    routes
}

impl MatchedRoute<'_> {
    fn apply(&self, event: &StructuredEvent<'_>, identity: &EventIdentity<'_>) -> RoutedEvent {
        let (name, route) = (self.name, self.route);
        let EventIdentity { owner: Owner { tenant, environment }, source, id: event_id, time, .. } = identity;
        let to_trigger = |workflow| (workflow, TriggerId::from_event(tenant, environment, source, event_id, name));
        let (id, entry_point) = match event.evaluate_optional(route.unique.as_ref()) {
            Some(unique) => {
                (NotificationId::from_unique_key(tenant, environment, &route.class, &unique), EntryPoint::Unique)
            }
            None => (NotificationId::from_event(tenant, environment, source, event_id, name), EntryPoint::Queue),
        };
        let request = self.condition_problem.clone().map_or_else(|| event.build_request(route, *time), Err);
        let omission =
            if request.is_ok() { event.ignored_address(route).or_else(|| event.omitted_data(route)) } else { None };
        RoutedEvent {
            route_name: name.to_owned(),
            id,
            trigger: route.workflow.clone().map(to_trigger),
            is_cancellation: route.cancel,
            replaces: route.replace,
            cancel_key: event.evaluate_optional(route.cancel_key.as_ref()),
            entry_point,
            fingerprint_json: identity.fingerprint_json.clone(),
            traceparent: identity.traceparent.clone(),
            event_id: (event_id.len() <= Notification::MAX_EVENT_ID_BYTES).then(|| event_id.clone()),
            time: *time,
            recipient: event.evaluate_optional(route.to.get("recipient")),
            brand: event.evaluate_optional(route.brand.as_ref()).and_then(|id| brand::parse_id(&id).ok()),
            ignored_value: identity.data_problem.map(str::to_owned).or(omission),
            request,
        }
    }
}

/// Rejects an event for which two routes produce the same id. Otherwise the second would be silently dropped as a
/// duplicate of the first.
fn ensure_distinct_ids(routed_events: Vec<RoutedEvent>) -> Result<Vec<RoutedEvent>, EventOutcome> {
    match routed_events.iter().find_map(|first| {
        Some((
            &first.route_name,
            &routed_events
                .iter()
                .find(|other| other.id == first.id && other.route_name != first.route_name)?
                .route_name,
        ))
    }) {
        Some((first, second)) => Err(EventOutcome::DeadLetter(format!(
            "routes {first} and {second} produce the same notification id; give each a different `unique`"
        ))),
        None => Ok(routed_events),
    }
}

/// Whether `at` is known and earlier than the source's `start_at`.
fn is_before_start(at: Option<UnixMs>, rules: &SourceRules) -> bool {
    at.is_some() && at < rules.start_at
}

fn check_before_parsing(message: &ReceivedMessage, rules: &SourceRules) -> Result<(), EventOutcome> {
    if message.is_tombstone {
        return Err(EventOutcome::Tombstone);
    }
    if is_before_start(message.enqueued_at, rules) {
        return Err(EventOutcome::BeforeStart);
    }
    // Checked before parsing, because parsing this event may be what crashed earlier nodes.
    if message.prior_deliveries >= rules.max_attempts.into() {
        return Err(EventOutcome::DeadLetter(format!(
            "the event was delivered {} and never acknowledged (max_deliver)",
            plural(message.prior_deliveries, "time", "times")
        )));
    }
    Ok(())
}

fn evaluation_problem(name: &str, expression: &str, reason: &str) -> FieldProblem {
    FieldProblem::new(format!("/{name}"), format!("cannot be evaluated from {expression}: {reason}"))
}

fn missing_field_problem(name: &str, expression: &str) -> FieldProblem {
    FieldProblem::new(format!("/{name}"), format!("requires {expression}, which is missing from the event"))
}

/// Returns the `id` and the profile fields of an object. Events have other consumers, so other members are ignored.
fn inline_person(node: &Node<'_>) -> Option<Json> {
    let id = text_at(node, "/id")?;
    let mut person: Map<String, Json> = serde_json::from_str(node.raw).ok()?;
    person.retain(|name, _| ProfileRequest::field_names().contains(&name.as_str()));
    person.insert("id".into(), id.into());
    // Protobuf's JSON writes a 64-bit integer as text. A `sequence` that is no integer is meant for another consumer.
    person.remove("sequence");
    if let Some(sequence) = text_at(node, "/sequence").and_then(|text| text.parse::<i64>().ok()) {
        person.insert("sequence".into(), sequence.into());
    }
    Some(person.into())
}

impl<'a> StructuredEvent<'a> {
    fn parse(text: &'a str) -> Result<Self, EventOutcome> {
        let too_deep = |_| EventOutcome::DeadLetter("the event is nested too deeply".into());
        Ok(Self { node: json::parse(text.as_bytes()).map_err(too_deep)?, variables: OnceCell::new() })
    }

    /// Evaluates a route expression: a template if it contains `{`, a JSON pointer if it starts with `/`, otherwise a
    /// literal.
    fn evaluate(&self, expression: &str) -> Result<Option<String>, String> {
        if expression.contains('{') {
            return self.variables.get_or_init(|| ExpressionContext::from_json(self.node.raw)).render(expression);
        }
        Ok(if expression.starts_with('/') { text_at(&self.node, expression) } else { Some(expression) }
            .map(str::to_owned))
    }

    fn evaluate_optional(&self, expression: Option<&String>) -> Option<String> {
        self.evaluate(expression?).ok()?
    }

    fn node_at(&self, expression: &str) -> Option<&Node<'a>> {
        (expression.starts_with('/') && !expression.contains('{')).then(|| resolve_pointer(&self.node, expression))?
    }

    /// Evaluates an expression to a list of ids or addresses: a pointer may lead to a list. A missing value is an empty list.
    fn evaluate_ids(&self, expression: &str, allows_people: bool) -> Result<Vec<Json>, String> {
        let person = |node: &Node<'_>| inline_person(node).filter(|_| allows_people);
        match self.node_at(expression) {
            // An item that is not an id becomes `null`, which trigger validation reports with its index.
            Some(Node { value: Value::List(items), .. }) => {
                Ok(items.iter().map(|item| person(item).unwrap_or_else(|| json!(text_at(item, "")))).collect())
            }
            Some(node) if let Some(person) = person(node) => Ok(vec![person]),
            _ => Ok(self.evaluate(expression)?.into_iter().map(Json::from).collect()),
        }
    }

    fn evaluate_list(&self, name: &str, expression: &str) -> Result<Vec<Json>, FieldProblem> {
        self.evaluate_ids(expression, name == "to/recipients")
            .map_err(|reason| evaluation_problem(name, expression, &reason))
    }

    /// Explains why an expression gave no text for the field `name`.
    fn no_text_problem(&self, name: &str, expression: &str) -> FieldProblem {
        // `{{ data.email }}` reads the same value as `/data/email`.
        let variable = expression.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
        let pointer = variable.map(|variable| format!("/{}", variable.trim().replace('.', "/")));
        let node = self.node_at(pointer.as_deref().unwrap_or(expression));
        let Some(kind) = node.and_then(non_text_kind) else { return missing_field_problem(name, expression) };
        let is_list = matches!(node, Some(Node { value: Value::List(_), .. }));
        let hint =
            if is_list && name.starts_with("to/") { "; a workflow route takes lists, in to.recipients" } else { "" };
        FieldProblem::new(format!("/{name}"), format!("requires text, but {expression} is {kind}{hint}"))
    }

    /// Describes an optional entry of `to` that was left out of the notification because its value is not text.
    fn ignored_address(&self, route: &EventRoute) -> Option<String> {
        if route.workflow.is_some() || route.to.len() == 1 {
            return None;
        }
        let (name, pointer) =
            route.to.iter().find(|(_, pointer)| self.node_at(pointer).and_then(non_text_kind).is_some())?;
        summarize_problems(&[self.no_text_problem(&format!("to/{name}"), pointer)], 1).pop()
    }

    /// Names the pointers of the route's `data` table at which the event has no value.
    fn omitted_data(&self, route: &EventRoute) -> Option<String> {
        let is_missing = |pointer: &&str| pointer.starts_with('/') && self.node_at(pointer).is_none();
        let missing = Vec::from_iter(route.data_fields()?.values().map(String::as_str).filter(is_missing));
        (!missing.is_empty()).then(|| format!("the event has no value at {}", missing.join(" or ")))
    }

    fn build_trigger(&self, route: &EventRoute) -> Result<Json, FieldProblem> {
        let mut body = json!({"to": {}});
        for (name, expression) in &route.to {
            body["to"][name.as_str()] = self.evaluate_list(&format!("to/{name}"), expression)?.into();
        }
        if let Some(expression) = &route.exclude {
            body["exclude"] = self.evaluate_list("exclude", expression)?.into();
        }
        Ok(body)
    }

    fn evaluate_field(&self, name: &str, expression: &str) -> Result<Option<String>, FieldProblem> {
        self.evaluate(expression).map_err(|reason| evaluation_problem(name, expression, &reason))
    }

    fn build_notification(&self, route: &EventRoute, time: Option<UnixMs>) -> Result<Json, FieldProblem> {
        let mut to = Map::new();
        for (name, expression) in &route.to {
            match self.evaluate_field("to", expression)? {
                Some(value) => drop(to.insert(name.clone(), value.into())),
                // The recipient id is required: without it, the recipient's preferences would be bypassed.
                None if matches!(name.as_str(), "recipient" | "app" | "activity") => {
                    return Err(self.no_text_problem(&format!("to/{name}"), expression));
                }
                None if route.to.len() == 1 => {
                    let problem = self.no_text_problem(&format!("to/{name}"), expression);
                    return Err(problem.with_kind(ProblemKind::MissingAddress));
                }
                // Not every recipient has every kind of address.
                None => {}
            }
        }
        let class = Some(&route.class).filter(|class| !class.is_empty());
        let mut body = json!({"class": class, "template": route.template, "to": to});
        if !route.channels.is_empty() {
            body["channels"] = json!(route.channels);
        }
        if let Some(time) = time {
            body["intent_at"] = instant::rfc3339(time).into();
        }
        Ok(body)
    }

    /// Evaluates one of a route's [`EventRoute::field_mappings`] to the value that the request has for it.
    fn field_value(&self, name: &str, expression: &str) -> Result<Json, FieldProblem> {
        if name == "actor"
            && let Some(actor) = self.node_at(expression).and_then(inline_person)
        {
            return Ok(actor);
        }
        let text = self.evaluate_field(name, expression)?.ok_or_else(|| self.no_text_problem(name, expression))?;
        // Text that cannot be converted stays as it is, and validation names the field.
        let converted = match name {
            "send_at" | "expires_at" => {
                epoch::parse(&text).or_else(|| epoch::parse_named_utc(&text)).map(|time| instant::rfc3339(time).into())
            }
            "sequence" | "version" => text
                .parse::<i64>()
                .ok()
                .or_else(|| Some(instant::parse(&text).or_else(|| epoch::parse_named_utc(&text))?.0))
                .map(Json::from),
            _ => None,
        };
        Ok(converted.unwrap_or_else(|| text.into()))
    }

    fn build_cancellation(&self, route: &EventRoute) -> Result<String, FieldProblem> {
        let mut body = json!({});
        for (name, expression) in route.field_mappings() {
            body[name] = self.field_value(name, expression)?;
        }
        if let Some(expression) = route.to.get("recipients") {
            body["recipients"] = self.evaluate_list("recipients", expression)?.into();
        }
        Ok(body.to_string())
    }

    /// Returns the request's `data` as JSON text. A missing field is omitted, since the template may not need it.
    fn build_data(&self, route: &EventRoute) -> Result<Cow<'a, str>, FieldProblem> {
        let fields = match &route.data {
            None => return Ok(resolve_pointer(&self.node, "/data").map_or("{}", |node| node.raw).into()),
            Some(RouteData::Pointer(pointer)) => {
                let node = resolve_pointer(&self.node, pointer);
                return Ok(node.ok_or_else(|| missing_field_problem("data", pointer))?.raw.into());
            }
            Some(RouteData::Fields(fields)) => fields,
        };
        let mut members = Vec::with_capacity(fields.len());
        for (name, expression) in fields {
            let value = match self.node_at(expression) {
                Some(node) => Some(node.raw.to_owned()),
                None => self.evaluate_field(&format!("data/{name}"), expression)?.map(|text| json!(text).to_string()),
            };
            members.extend(value.map(|value| format!("{}:{value}", json!(name))));
        }
        Ok(format!("{{{}}}", members.join(",")).into())
    }

    fn build_request(&self, route: &EventRoute, time: Option<UnixMs>) -> Result<String, FieldProblem> {
        if route.cancel {
            return self.build_cancellation(route);
        }
        let mut body =
            if route.workflow.is_some() { self.build_trigger(route)? } else { self.build_notification(route, time)? };
        if route.partial {
            body["partial"] = true.into();
        }
        if route.replace {
            body["replace"] = true.into();
        }
        // Copied as text, like the data, so that its numbers keep their digits.
        let mut metadata_member = String::new();
        for (name, expression) in route.field_mappings() {
            match name {
                "metadata" => {
                    let node = self.node_at(expression).ok_or_else(|| missing_field_problem(name, expression))?;
                    metadata_member = format!("\"metadata\":{},", node.raw);
                }
                "cc" | "bcc" => {
                    let addresses = self.evaluate_list(name, expression)?;
                    if !addresses.is_empty() {
                        let parent = if route.workflow.is_some() { &mut body } else { &mut body["content"] };
                        parent[name] = addresses.into();
                    }
                }
                _ => body[name] = self.field_value(name, expression)?,
            }
        }
        let data = self.build_data(route)?;
        Ok(format!("{{\"data\":{data},{metadata_member}{}", &body.to_string()[1..]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_events_person_keeps_only_profile_fields() {
        let user = json::parse(br#"{"id": 7, "name": "Ann", "is_admin": true}"#).unwrap();
        assert_eq!(inline_person(&user), Some(json!({"id": "7", "name": "Ann"})));
    }

    #[test]
    fn an_events_person_keeps_a_sequence_that_is_an_integer() {
        let kept = json!({"id": "7", "sequence": 12});
        let ignored = json!({"id": "7"});
        for (sequence, expected) in [("12", &kept), (r#""12""#, &kept), (r#""welcome""#, &ignored), ("1.5", &ignored)] {
            let user = format!(r#"{{"id": 7, "sequence": {sequence}}}"#);
            assert_eq!(inline_person(&json::parse(user.as_bytes()).unwrap()).as_ref(), Some(expected), "{sequence}");
        }
    }

    #[test]
    fn a_byte_order_mark_or_registry_prefix_does_not_change_the_fingerprint() {
        let rules = SourceRules {
            owner: Owner { tenant: "acme".into(), environment: "live".into() },
            start_at: None,
            max_attempts: 5,
            accepts_expired: false,
            id_pointer: None,
            time_from: Default::default(),
            plain_json: None,
            routes: [("all".to_owned(), EventRoute { kind: "*".into(), ..EventRoute::default() })].into(),
        };
        let route_body = |body: &str| {
            let attributes = [("specversion", "1.0"), ("type", "paid"), ("source", "shop"), ("id", "1")];
            let attributes = attributes.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            let received = ReceivedMessage { attributes, body: body.into(), ..ReceivedMessage::default() };
            route_event(&received, "shop", &rules, UnixMs(0)).unwrap().remove(0)
        };
        for body in ["\u{feff}{}", "\0\0\0\0\u{1}{}"] {
            assert_eq!(route_body(body).fingerprint_json, route_body("{}").fingerprint_json);
        }
        // An early release read such data as absent. The id is the same, so a repeat is a conflict and sends nothing.
        assert_eq!(route_body("\u{feff}{}").id, route_body("not JSON").id);
    }

    #[test]
    fn a_route_takes_its_brand_from_the_event() {
        let route = EventRoute { kind: "*".into(), brand: Some("/data/shop".into()), ..EventRoute::default() };
        let rules = SourceRules {
            owner: Owner { tenant: "acme".into(), environment: "live".into() },
            start_at: None,
            max_attempts: 5,
            accepts_expired: false,
            id_pointer: None,
            time_from: Default::default(),
            plain_json: None,
            routes: [("all".to_owned(), route)].into(),
        };
        let body = r#"{"specversion":"1.0","type":"paid","source":"shop","id":"1","data":{"shop":"north"}}"#;
        let received = ReceivedMessage { body: body.into(), ..ReceivedMessage::default() };
        let routed = route_event(&received, "shop", &rules, UnixMs(0)).unwrap().remove(0);
        assert_eq!(routed.brand.as_deref(), Some("north"));
        assert!(routed.request.unwrap().contains(r#""brand":"north""#));
    }
}
