//! Filters shared by search, list and bulk cancellation. Addresses, recipients and keys must not appear in URLs, so the
//! list endpoint does not offer those filters.

use std::collections::HashSet;

use belfry_accept::plan::{derive_notification_id, idempotency_key_error};
use belfry_core::ports::search::{MAX_QUERY_IDS, NamedRecipient, SearchQuery};
use belfry_domain::delivery::StateName;
use belfry_domain::{ChannelKind, NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::fields::Problems;
use belfry_request::object::{Field, request};
use belfry_request::rules::{Reader, Rule};
use belfry_request::schema::Object;
use belfry_request::{address, instant, phone, rules};

use crate::annotations::closed_sets;
use crate::request::query::{QueryParams, decode_cursor};
use crate::state::Api;

request! {
    /// Selects the notifications to cancel. At least one filter is required, and all must match.
    pub struct Filter {
        /// A complete email address, phone number, token or other address.
        pub address: Option<String> = text(4096).ensure(|value| !address::is_masked(value), address::MASKED_MESSAGE),
        /// Your own name for the recipient, as given in the request. The recipient does not have to be stored.
        pub recipient: Option<String> = text(255),
        pub reference: Option<String> = text(255),
        pub group: Option<String> = text(255),
        /// The name of the workflow that sent the notification, or `@topic` for topic notifications.
        pub workflow: Option<String> = text(64),
        pub class: Option<String> = text(64),
        /// A class's name matches its notifications without a category.
        pub category: Option<String> = text(64),
        /// A brand's id. `default` also matches notifications without a brand.
        pub brand: Option<String> = text(64),
        /// A template's name.
        pub template: Option<String> = text(128),
        /// A template version, as it appears in responses.
        pub template_version: Option<String> = text(128),
        /// Accepted at or after this time.
        pub accepted_from: Option<UnixMs> = timestamp(),
        /// Accepted before this time.
        pub accepted_until: Option<UnixMs> = timestamp(),
        /// Excludes notifications of these classes.
        // An empty list would satisfy a bulk cancellation's requirement of at least one filter.
        pub except_classes: Vec<String> = non_empty_list(64, text(64), "must contain 1 to 64 class names"),
        /// Public name of the API key that made the request, or the name of an event source.
        pub asked_by: Option<String> = text(255),
        /// Id of the event that the notification was created from.
        pub event_id: Option<String> = text(255),
        /// The 32 hex digits in the request's `traceparent`.
        pub trace_id: Option<String> = text(255),
        /// The provider's own id for one of the notification's deliveries.
        pub provider_ref: Option<String> = text(255),
        /// Idempotency keys or batch item keys in your API key's namespace. Results are in this order.
        pub keys: Field<Vec<String>> = key_list(text(255).parse(parse_idempotency_key)),
        /// Business keys; requires `class`. Results are in this order. Cannot be combined with `keys`.
        pub unique: Field<Vec<String>> = key_list(text(255)),
        /// The notification's state.
        pub state: Option<StateName> = text(32)
            .parse(|name| name.parse::<StateName>().map_err(|_| invalid_state_message()))
            .doc_as::<closed_sets::State>(),
        /// Matches notifications that have a delivery on this channel.
        pub channel: Option<ChannelKind> = text(32)
            .parse(|name| name.parse::<ChannelKind>().map_err(|_| invalid_channel_message()))
            .doc_as::<closed_sets::Channel>(),
    } => require_one_filter;
}

const fn require_one_filter(schema: &mut Object) {
    schema.min_properties = Some(1);
}

fn key_list<'a>(key: Rule<impl Reader<'a, String>>) -> Rule<impl Reader<'a, Vec<String>>> {
    rules::non_empty_list(MAX_QUERY_IDS, key, format!("must contain 1 to {MAX_QUERY_IDS} items"))
}

fn parse_idempotency_key(key: &str) -> Result<String, &'static str> {
    idempotency_key_error(key).map_or_else(|| Ok(key.to_owned()), Err)
}

impl Filter {
    /// Returns the hashes of the other spellings of `address`, under which records may also be stored. Excludes the
    /// hash in the query itself.
    pub fn address_variant_hashes(&self, api: &Api) -> Vec<String> {
        let Some(text) = &self.address else { return Vec::new() };
        address::all_hashes_inferring_channel(&api.platform.secret, text).split_off(1)
    }

    /// Returns the query for the first page.
    pub(super) fn into_query(mut self, api: &Api, caller: &Caller, problems: &mut Problems) -> SearchQuery {
        let owner = caller.owner();
        let secret = &api.platform.secret;
        let ids = self.take_ids(caller, problems);
        if self.accepted_from.zip(self.accepted_until).is_some_and(|(from, until)| from >= until) {
            problems.add("/accepted_until", INVERTED_RANGE_MESSAGE);
        }
        let to_recipient = |name: String| NamedRecipient { hash: address::recipient_hash(secret, &owner, &name), name };
        SearchQuery {
            address_hash: self.address.map(|text| address::hash_inferring_channel(secret, &phone::normalize(&text))),
            recipient: self.recipient.map(to_recipient),
            excluded_classes: self.except_classes,
            requested_by: self.asked_by,
            reference: self.reference,
            state: self.state,
            class: self.class,
            category: self.category,
            brand: self.brand,
            channel: self.channel,
            group: self.group,
            workflow: self.workflow,
            event_id: self.event_id,
            trace_id: self.trace_id,
            provider_ref: self.provider_ref,
            template: self.template,
            template_version: self.template_version,
            accepted_from: self.accepted_from,
            accepted_until: self.accepted_until,
            ids,
            ..SearchQuery::for_owner(owner)
        }
    }

    /// Returns the distinct notification ids that `keys` or `unique` refer to.
    fn take_ids(&mut self, caller: &Caller, problems: &mut Problems) -> Option<Vec<NotificationId>> {
        let keys = match (self.keys.is_present(), self.unique.is_present()) {
            (false, false) => return None,
            (true, true) => {
                let detail = "cannot be combined with `keys`: a notification is identified by one or the other";
                problems.add("/unique", detail);
                return None;
            }
            (true, false) => self.keys.take(problems),
            (false, true) => {
                if self.class.is_none() {
                    let detail =
                        "requires `class`: the same value in another class identifies a different notification";
                    problems.add("/unique", detail);
                }
                self.unique.take(problems)
            }
        };
        let class = self.class.as_deref().filter(|_| self.unique.is_present());
        let to_id = |key: &String| derive_notification_id(caller, key, class.map(|class| (class, key.as_str())));
        let mut seen_ids = HashSet::new();
        Some(keys.iter().flatten().map(to_id).filter(|id| seen_ids.insert(*id)).collect())
    }
}

/// Parses the body's `cursor` into the position to continue after.
pub(super) fn parse_cursor(cursor: Option<String>, query: &SearchQuery, problems: &mut Problems) -> Option<u64> {
    let position = decode_cursor(&cursor?);
    let max_position = query.ids.as_ref().map_or(u64::MAX, |ids| ids.len() as u64);
    if position.is_none_or(|offset| offset > max_position) {
        problems.add("/cursor", "must be a `next_cursor` returned by this endpoint for the same filters");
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
        category: params.bounded_text("category", 64),
        brand: params.bounded_text("brand", 64),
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
