//! Filters shared by search, list and bulk cancellation. Addresses, recipients and keys must not appear in URLs, so the
//! list endpoint does not offer those filters.

use belfry_core::ports::search::{MAX_QUERY_IDS, NamedRecipient, SearchQuery};
use belfry_domain::delivery::StateName;
use belfry_domain::{ChannelKind, NotificationId};
use belfry_service::accept::plan::{derive_notification_id, idempotency_key_error};
use belfry_service::request::caller::Caller;
use belfry_service::request::fields::{ObjectReader, Problems, read_text, single_line};
use belfry_service::request::{address, instant, phone};
use utoipa::ToSchema;

use crate::openapi::closed_sets;
use crate::request::query::{QueryParams, decode_cursor};
use crate::state::Api;

/// The filters that a request body may contain.
pub const BODY_FILTERS: &[&str] = &[
    "address",
    "recipient",
    "reference",
    "group",
    "workflow",
    "class",
    "template",
    "template_version",
    "accepted_from",
    "accepted_until",
    "except_classes",
    "asked_by",
    "event_id",
    "trace_id",
    "provider_ref",
    "keys",
    "unique",
    "state",
    "channel",
];

/// Search filters. A notification must match all that are given.
#[derive(ToSchema)]
pub struct Search {
    /// A complete email address, phone number, token or other address.
    #[schema(min_length = 1, max_length = 4096, nullable = false, required = false)]
    pub address: Option<String>,
    /// Your own name for the recipient, as given in the request. The recipient does not have to be stored.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub recipient: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub reference: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub group: Option<String>,
    /// The name of the workflow that sent the notification, or `@topic` for topic notifications.
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub workflow: Option<String>,
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub class: Option<String>,
    /// A template's name.
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub template: Option<String>,
    /// A template version, as it appears in responses.
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub template_version: Option<String>,
    /// Accepted at or after this time.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub accepted_from: Option<String>,
    /// Accepted before this time.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub accepted_until: Option<String>,
    /// Excludes notifications of these classes.
    #[schema(min_items = 1, max_items = 64, nullable = false, required = false)]
    pub except_classes: Option<Vec<String>>,
    /// Public name of the API key that made the request, or the name of an event source.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub asked_by: Option<String>,
    /// Id of the event that the notification was created from.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub event_id: Option<String>,
    /// The 32 hex digits in the request's `traceparent`.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub trace_id: Option<String>,
    /// The provider's own id for one of the notification's deliveries.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub provider_ref: Option<String>,
    /// Idempotency keys or batch item keys in your API key's namespace. Results are in this order.
    #[schema(min_items = 1, max_items = 1000, nullable = false, required = false)]
    pub keys: Option<Vec<String>>,
    /// Business keys; requires `class`. Results are in this order. Cannot be combined with `keys`.
    #[schema(min_items = 1, max_items = 1000, nullable = false, required = false)]
    pub unique: Option<Vec<String>>,
    /// The notification's state.
    #[schema(nullable = false, required = false)]
    pub state: Option<closed_sets::State>,
    /// Matches notifications that have a delivery on this channel.
    #[schema(nullable = false, required = false)]
    pub channel: Option<closed_sets::Channel>,
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub cursor: Option<String>,
    #[schema(minimum = 1, maximum = 100, nullable = false, required = false)]
    pub limit: Option<i64>,
}

/// Selects the notifications to cancel. At least one filter is required, and all must match.
#[derive(ToSchema)]
#[schema(min_properties = 1)]
pub struct Filter {
    /// A complete email address, phone number, token or other address.
    #[schema(min_length = 1, max_length = 4096, nullable = false, required = false)]
    pub address: Option<String>,
    /// Your own name for the recipient, as given in the request. The recipient does not have to be stored.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub recipient: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub reference: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub group: Option<String>,
    /// The name of the workflow that sent the notification, or `@topic` for topic notifications. If this is the only
    /// filter, the workflow's unfinished runs are cancelled too.
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub workflow: Option<String>,
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub class: Option<String>,
    /// A template's name.
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub template: Option<String>,
    /// A template version, as it appears in responses.
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub template_version: Option<String>,
    /// Accepted at or after this time.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub accepted_from: Option<String>,
    /// Accepted before this time.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub accepted_until: Option<String>,
    /// Excludes notifications of these classes.
    #[schema(min_items = 1, max_items = 64, nullable = false, required = false)]
    pub except_classes: Option<Vec<String>>,
    /// Public name of the API key that made the request, or the name of an event source.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub asked_by: Option<String>,
    /// Id of the event that the notification was created from.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub event_id: Option<String>,
    /// The 32 hex digits in the request's `traceparent`.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub trace_id: Option<String>,
    /// The provider's own id for one of the notification's deliveries.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub provider_ref: Option<String>,
    /// Idempotency keys or batch item keys in your API key's namespace. Results are in this order.
    #[schema(min_items = 1, max_items = 1000, nullable = false, required = false)]
    pub keys: Option<Vec<String>>,
    /// Business keys; requires `class`. Results are in this order. Cannot be combined with `keys`.
    #[schema(min_items = 1, max_items = 1000, nullable = false, required = false)]
    pub unique: Option<Vec<String>>,
    /// The notification's state.
    #[schema(nullable = false, required = false)]
    pub state: Option<closed_sets::State>,
    /// Matches notifications that have a delivery on this channel.
    #[schema(nullable = false, required = false)]
    pub channel: Option<closed_sets::Channel>,
}

/// Returns the hashes of the other spellings of the `address` filter's value, under which records may also be stored.
/// Excludes the hash in the query itself.
pub fn address_variant_hashes(api: &Api, filters: &ObjectReader<'_, '_>) -> Vec<String> {
    let Some(text) = filters.get("address").and_then(|node| node.text()) else { return Vec::new() };
    address::all_hashes_inferring_channel(api.deps.intake.secret(), text).split_off(1)
}

/// Parses the filters of a request body into a query for the first page.
pub(super) fn parse_body(
    api: &Api,
    caller: &Caller,
    object: &ObjectReader<'_, '_>,
    problems: &mut Problems,
) -> SearchQuery {
    let (owner, secret) = (caller.owner(), api.deps.intake.secret());
    let mut text_field = |name: &str, max_len: usize| object.text(name, single_line(max_len), problems);
    let (reference, class, group) = (text_field("reference", 255), text_field("class", 64), text_field("group", 255));
    let (template, template_version) = (text_field("template", 128), text_field("template_version", 128));
    let workflow = text_field("workflow", 64);
    let address_hash =
        text_field("address", 4096).map(|text| address::hash_inferring_channel(secret, &phone::normalize(&text)));
    let recipient = text_field("recipient", 255)
        .map(|name| NamedRecipient { hash: address::recipient_hash(secret, &owner, &name), name });
    let [asked_by, event_id, trace_id, provider_ref] =
        ["asked_by", "event_id", "trace_id", "provider_ref"].map(|name| text_field(name, 255));
    let state = text_field("state", 32).map(|text| text.parse::<StateName>().ok());
    let channel = text_field("channel", 32).map(|text| text.parse::<ChannelKind>().ok());
    for (name, detail, is_valid) in [
        ("state", invalid_state_message(), state.map(|parsed| parsed.is_some())),
        ("channel", invalid_channel_message(), channel.map(|parsed| parsed.is_some())),
    ] {
        if is_valid == Some(false) {
            problems.add(object.pointer_to(name), detail);
        }
    }
    let ids = parse_ids(caller, class.as_deref(), object, problems);
    let accepted_range = ["accepted_from", "accepted_until"].map(|name| object.instant(name, problems));
    if let [Some(from), Some(until)] = accepted_range
        && from >= until
    {
        problems.add(object.pointer_to("accepted_until"), INVERTED_RANGE_MESSAGE);
    }
    SearchQuery {
        reference,
        state: state.flatten(),
        class,
        channel: channel.flatten(),
        group,
        workflow,
        address_hash,
        recipient,
        excluded_classes: parse_except_classes(object, problems),
        requested_by: asked_by,
        event_id,
        trace_id,
        provider_ref,
        template,
        template_version,
        accepted_from: accepted_range[0],
        accepted_until: accepted_range[1],
        ids,
        ..SearchQuery::for_owner(owner)
    }
}

fn parse_except_classes(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Vec<String> {
    let items = object.list("except_classes", 64, problems);
    // Reject an empty list: it would satisfy a bulk cancellation's requirement of at least one filter.
    if items.is_empty() && object.has("except_classes") {
        problems.add(object.pointer_to("except_classes"), "must contain 1 to 64 class names");
    }
    items.into_iter().filter_map(|(pointer, node)| read_text(node, &pointer, single_line(64), problems)).collect()
}

/// Returns the distinct notification ids that `keys` or `unique` refer to.
fn parse_ids(
    caller: &Caller,
    class: Option<&str>,
    object: &ObjectReader<'_, '_>,
    problems: &mut Problems,
) -> Option<Vec<NotificationId>> {
    if object.has("keys") && object.has("unique") {
        problems.add(
            object.pointer_to("unique"),
            "cannot be combined with `keys`: a notification is identified by one or the other",
        );
        return None;
    }
    if object.has("unique") && class.is_none() {
        problems.add(
            object.pointer_to("unique"),
            "requires `class`: the same value in another class identifies a different notification",
        );
    }
    let field_name = ["keys", "unique"].into_iter().find(|field_name| object.has(field_name))?;
    let items = object.list(field_name, MAX_QUERY_IDS, problems);
    if items.is_empty() {
        problems.add(object.pointer_to(field_name), format!("must contain 1 to {MAX_QUERY_IDS} items"));
    }
    let mut distinct_ids = Vec::with_capacity(items.len());
    let mut seen_ids = std::collections::HashSet::new();
    for (pointer, node) in items {
        let Some(key) = read_text(node, &pointer, single_line(255), problems) else { continue };
        if let Some(detail) = idempotency_key_error(&key).filter(|_| field_name == "keys") {
            problems.add(pointer, detail);
            continue;
        }
        let business_key = class.filter(|_| field_name == "unique").map(|class| (class, key.as_str()));
        let id = derive_notification_id(caller, &key, business_key);
        if seen_ids.insert(id) {
            distinct_ids.push(id);
        }
    }
    Some(distinct_ids)
}

/// Parses the body's `cursor` into the position to continue after.
pub(super) fn parse_cursor(object: &ObjectReader<'_, '_>, query: &SearchQuery, problems: &mut Problems) -> Option<u64> {
    let position = decode_cursor(&object.text("cursor", single_line(64), problems)?);
    let max_position = query.ids.as_ref().map_or(u64::MAX, |ids| ids.len() as u64);
    if position.is_none_or(|offset| offset > max_position) {
        problems
            .add(object.pointer_to("cursor"), "must be a `next_cursor` returned by this endpoint for the same filters");
    }
    position
}

/// Parses the filters in a list request's query parameters.
pub(super) fn parse_params(caller: &Caller, params: &mut QueryParams) -> SearchQuery {
    let mut parse_time = |name: &str| {
        let detail = instant::error_detail(params.text(name).unwrap_or_default());
        params.parsed(name, detail, instant::parse)
    };
    let accepted_range = [parse_time("accepted_from"), parse_time("accepted_until")];
    if let [Some(from), Some(until)] = accepted_range {
        params.parsed("accepted_until", INVERTED_RANGE_MESSAGE, |_| (from < until).then_some(()));
    }
    SearchQuery {
        reference: params.bounded_text("reference", 255),
        state: params.parsed("state", &invalid_state_message(), |text| text.parse::<StateName>().ok()),
        class: params.bounded_text("class", 64),
        channel: params.parsed("channel", &invalid_channel_message(), |text| text.parse::<ChannelKind>().ok()),
        group: params.bounded_text("group", 255),
        workflow: params.bounded_text("workflow", 64),
        template: params.bounded_text("template", 128),
        template_version: params.bounded_text("template_version", 128),
        accepted_from: accepted_range[0],
        accepted_until: accepted_range[1],
        ..SearchQuery::for_owner(caller.owner())
    }
}

const INVERTED_RANGE_MESSAGE: &str = "must be later than `accepted_from`";

fn invalid_state_message() -> String {
    format!("must be one of {}", StateName::ALL.iter().map(|state| state.name()).collect::<Vec<_>>().join(", "))
}

fn invalid_channel_message() -> String {
    format!("must be one of {}", ChannelKind::ALL.iter().map(|channel| channel.name()).collect::<Vec<_>>().join(", "))
}
