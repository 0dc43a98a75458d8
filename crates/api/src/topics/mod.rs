//! Endpoints for topics, their subscribers, and recipients' mutes.

pub mod request;
pub mod view;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::topics::TopicPage;
use belfry_directory::brands::UNKNOWN_BRAND;
use belfry_directory::topic_details::TopicDetails;
use belfry_request::fields::FieldProblem;
use belfry_request::warnings::{WarningCode, Warnings};
use belfry_workflows::topics::{SubscriberChangesRequest, has_topic, read_subscriber_changes};

use self::request::{NewTopicDetails, RecipientTopicPath, TopicPager, TopicPath, decode_name_cursor};
use self::view::{RecipientTopicList, SubscriberList, SubscribersChanged, TopicList, TopicView};
use crate::annotations::{
    BodyProblems, ConflictProblems, Identifier, ListProblems, PathIdLookupProblems, PathIdProblems,
    PreconditionProblems,
};
use crate::paging::{NOT_FROM_RESPONSE, Pager};
use crate::precondition::{Precondition, Tagged, etag_header};
use crate::problem::{Code, Problem};
use crate::recipients::RecipientPath;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::body::{MAX_BODY_BYTES, MAX_SMALL_BODY_BYTES, parse_json};
use crate::request::recipient_auth::{KeyOrToken, OwnTopics};
use crate::state::{Api, SharedApi};
use crate::warnings::WarningHeaders;

/// Add and remove subscribers
///
/// Creates the topic with its first subscriber and deletes it with its last. Idempotent. After an error the request may
/// be partly applied; send it again.
#[utoipa::path(
    post,
    path = "/v1/topics/{topic}/subscribers",
    tag = "topics",
    operation_id = "update_subscribers",
    params(("topic" = Identifier, Path, description = "The topic's name.")),
    request_body = SubscriberChangesRequest,
    responses((status = 200, description = "The changes were stored.", body = SubscribersChanged), BodyProblems),
    security(("key" = []))
)]
pub(crate) async fn update_subscribers(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    TopicPath(topic): TopicPath,
    request: Request,
) -> Result<Json<SubscribersChanged>, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let (owner, policy) = (auth.caller.owner(), (api.deps.policy)());
    let changes =
        read_subscriber_changes(&parse_json(&body.bytes)?, &owner.tenant, &policy.regions).map_err(Problem::invalid)?;
    let counts =
        api.call_store("update_subscribers", api.deps.topics.update_subscribers(&owner, &topic, &changes)).await?;
    Ok(Json(SubscribersChanged { added: counts.added, removed: counts.removed }))
}

/// List topics
///
/// Lists the topics that have subscribers, by name. Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/topics",
    tag = "topics",
    operation_id = "list_topics",
    params(TopicPager),
    responses((status = 200, description = "A page of topics.", body = TopicList), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list_topics(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<TopicList>, Problem> {
    let owner = auth.caller.owner();
    let Pager { after, limit } = TopicPager::from_uri(&uri, NOT_FROM_RESPONSE, decode_name_cursor)?;
    let list_future = api.deps.topics.list_topics(&owner, after.as_deref(), limit);
    let TopicPage { items, next_cursor } = api.call_store("list_topics", list_future).await?;
    let names: Vec<&str> = items.iter().map(|topic| topic.name.as_str()).collect();
    let details = api.call_store("topic_details", api.directory.topic_details.get_all(&owner, &names)).await?;
    Ok(Json(TopicPage { items: items.into_iter().zip(details).collect(), next_cursor }.into()))
}

/// Get a topic
///
/// Returns the number of subscribers. A topic without subscribers, title and brand does not exist.
/// Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/topics/{topic}",
    tag = "topics",
    operation_id = "get_topic",
    params(("topic" = Identifier, Path, description = "The topic's name.")),
    responses((status = 200, description = "The topic.", body = TopicView, headers(("ETag" = String))), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn get_topic(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    TopicPath(topic): TopicPath,
) -> Result<Tagged<TopicView>, Problem> {
    let owner = auth.caller.owner();
    let subscribers = api.call_store("count_subscribers", api.deps.topics.count_subscribers(&owner, &topic)).await?;
    let details = api.call_store("topic_details", api.directory.topic_details.get(&owner, &topic)).await?;
    if subscribers == 0 && details.is_empty() {
        return Err(Problem::not_found());
    }
    Ok((
        etag_header(&details),
        Json(TopicView { name: topic, title: details.title, brand: details.brand, subscribers }),
    ))
}

/// Answers a repeated `PUT`, also for a topic that has neither details nor subscribers.
pub(crate) async fn read_written(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    TopicPath(topic): TopicPath,
) -> Result<Json<TopicView>, Problem> {
    let owner = auth.caller.owner();
    let subscribers = api.call_store("count_subscribers", api.deps.topics.count_subscribers(&owner, &topic)).await?;
    let details = api.call_store("topic_details", api.directory.topic_details.get(&owner, &topic)).await?;
    Ok(Json(TopicView { name: topic, title: details.title, brand: details.brand, subscribers }))
}

/// Set a topic's title and brand
///
/// Replaces both, and leaves the subscribers as they are. Idempotent.
#[utoipa::path(
    put,
    path = "/v1/topics/{topic}",
    tag = "topics",
    operation_id = "put_topic",
    params(Precondition, ("topic" = Identifier, Path, description = "The topic's name.")),
    request_body = NewTopicDetails,
    responses((status = 200, description = "The topic.", body = TopicView), ConflictProblems, PreconditionProblems),
    security(("key" = []))
)]
pub(crate) async fn put_topic(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    TopicPath(topic): TopicPath,
    request: Request,
) -> Result<(WarningHeaders, Json<TopicView>), Problem> {
    let owner = auth.caller.owner();
    let precondition = Precondition::from_headers(request.headers());
    let body = api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let details = body.parse(|NewTopicDetails { title, brand }, _| Some(TopicDetails { title, brand }))?;
    // Unlike the parsed field, the source text tells `null` from an omitted brand.
    let names_brand = body.json()?.source().member("brand").is_some();
    if let Some(brand) = &details.brand
        && api.call_store("brand", api.directory.brands.get(&owner, brand)).await?.is_none()
    {
        return Err(Problem::invalid(vec![FieldProblem::new("/brand", UNKNOWN_BRAND)]));
    }
    // A topic without details is found only while it has subscribers.
    let is_expected = |stored: &TopicDetails| {
        precondition.allows(Some(stored), &details) || stored.is_empty() && precondition.allows(None, &details)
    };
    let put = api.directory.topic_details.put_if(&owner, &topic, &details, is_expected);
    let previous = api.call_store("topic_details", put).await?.ok_or_else(Precondition::failure)?;
    let mut warnings = Warnings::default();
    if let Some(brand) = previous.brand.filter(|_| !names_brand) {
        let message = format!(
            "The request omits `brand`, which removed the topic from the brand {brand}, so opt-outs in that workspace \
             no longer apply. Send it again with `brand`, or with null to remove the brand on purpose."
        );
        warnings.add(WarningCode::TopicBrandRemoved, message);
    }
    let subscribers = api.call_store("count_subscribers", api.deps.topics.count_subscribers(&owner, &topic)).await?;
    Ok((
        WarningHeaders(warnings),
        Json(TopicView { name: topic, title: details.title, brand: details.brand, subscribers }),
    ))
}

/// Delete a topic
///
/// Unsubscribes everybody at once, whatever the topic's size, and removes its title and brand. Recipients' mutes are
/// kept. Idempotent.
#[utoipa::path(
    delete,
    path = "/v1/topics/{topic}",
    tag = "topics",
    operation_id = "delete_topic",
    params(("topic" = Identifier, Path, description = "The topic's name.")),
    responses((status = 204, description = "The topic was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn delete_topic(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    TopicPath(topic): TopicPath,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    api.call_store("delete_topic", api.deps.topics.delete_topic(&owner, &topic)).await?;
    api.call_store("topic_details", api.directory.topic_details.put(&owner, &topic, &TopicDetails::default())).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List a topic's subscribers
///
/// Lists subscribers by ID, including those who have muted the topic. The list of an unknown topic is empty. Requires a
/// key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/topics/{topic}/subscribers",
    tag = "topics",
    operation_id = "list_subscribers",
    params(
        ("topic" = Identifier, Path, description = "The topic's name."),
        TopicPager
    ),
    responses((status = 200, description = "A page of subscribers.", body = SubscriberList), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn list_subscribers(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    TopicPath(topic): TopicPath,
    uri: Uri,
) -> Result<Json<SubscriberList>, Problem> {
    let owner = auth.caller.owner();
    let Pager { after, limit } = TopicPager::from_uri(&uri, NOT_FROM_RESPONSE, decode_name_cursor)?;
    let list_future = api.deps.topics.list_subscribers(&owner, &topic, after.as_deref(), limit);
    Ok(Json(api.call_store("list_subscribers", list_future).await?.into()))
}

/// List a recipient's topics
///
/// Lists the topics that the recipient subscribes to or has muted, by name. Requires a key with `read` or `send`, or
/// the recipient's token with `topics`.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/topics",
    tag = "topics",
    operation_id = "list_recipient_topics",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        TopicPager
    ),
    responses((status = 200, description = "A page of topics.", body = RecipientTopicList), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn list_recipient_topics(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanReadOrSend, OwnTopics>,
    RecipientPath(recipient_id): RecipientPath,
    uri: Uri,
) -> Result<Json<RecipientTopicList>, Problem> {
    let recipient = RecipientRef { owner: auth.owner, recipient: recipient_id };
    let Pager { after, limit } = TopicPager::from_uri(&uri, NOT_FROM_RESPONSE, decode_name_cursor)?;
    let details = &api.directory.topic_details;
    let list_future =
        details.list_for_recipient(&*api.deps.topics, &recipient, auth.brand.as_deref(), after.as_deref(), limit);
    Ok(Json(api.call_store("list_recipient_topics", list_future).await?.into()))
}

/// Mute a topic
///
/// The recipient is no longer notified through this topic, even if they are subscribed again later. They do not have to
/// be a subscriber. Idempotent. Also accepts the recipient's token with `topics`, for the topics in their list.
#[utoipa::path(
    put,
    path = "/v1/recipients/{id}/topics/{topic}/mute",
    tag = "topics",
    operation_id = "mute_topic",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        ("topic" = Identifier, Path, description = "The topic's name.")
    ),
    responses((status = 204, description = "The topic is muted."), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn mute(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnTopics>,
    RecipientTopicPath { recipient, topic }: RecipientTopicPath,
) -> Result<StatusCode, Problem> {
    let (store, owner) = (&*api.deps.topics, &auth.owner);
    // A recipient's token may only mute topics in the recipient's own list; otherwise its holder could store an
    // unlimited number of mutes.
    if auth.key_id.is_none()
        && !(can_reach(&api, &auth, &topic).await?
            && api.call_store("mute_topic", has_topic(store, owner, &recipient, &topic)).await?)
    {
        return Err(Problem::new(Code::NotFound, "The recipient does not subscribe to this topic."));
    }
    api.call_store("mute_topic", api.directory.reset_index.add(owner, &recipient)).await?;
    api.call_store("mute_topic", store.set_topic_muted(owner, &recipient, &topic, true)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Unmute a topic
///
/// Does not subscribe the recipient. Idempotent. Also accepts the recipient's token with `topics`.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}/topics/{topic}/mute",
    tag = "topics",
    operation_id = "unmute_topic",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        ("topic" = Identifier, Path, description = "The topic's name.")
    ),
    responses((status = 204, description = "The topic is not muted."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn unmute(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnTopics>,
    RecipientTopicPath { recipient, topic }: RecipientTopicPath,
) -> Result<StatusCode, Problem> {
    if can_reach(&api, &auth, &topic).await? {
        api.call_store("unmute_topic", api.deps.topics.set_topic_muted(&auth.owner, &recipient, &topic, false)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Leave a topic
///
/// Unsubscribes the recipient and keeps their mute, if any. Idempotent. Also accepts the recipient's token with
/// `topics`; only an API key can subscribe them again.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}/topics/{topic}",
    tag = "topics",
    operation_id = "leave_topic",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        ("topic" = Identifier, Path, description = "The topic's name.")
    ),
    responses((status = 204, description = "The recipient is not subscribed."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn leave(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnTopics>,
    RecipientTopicPath { recipient, topic }: RecipientTopicPath,
) -> Result<StatusCode, Problem> {
    let changes = belfry_core::ports::topics::SubscriberChanges { add: Vec::new(), remove: vec![recipient] };
    if can_reach(&api, &auth, &topic).await? {
        api.call_store("update_subscribers", api.deps.topics.update_subscribers(&auth.owner, &topic, &changes)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Whether the topic is within the brand of the caller's token. Any other is treated like one that does not exist.
async fn can_reach(api: &Api, auth: &KeyOrToken<CanSend, OwnTopics>, topic: &str) -> Result<bool, Problem> {
    let read = api.directory.topic_details.get(&auth.owner, topic);
    Ok(auth.brand.is_none() || api.call_store("topic_details", read).await?.is_visible_to(auth.brand.as_deref()))
}
