//! Dashboard endpoints for recipients. They take a recipient's id in the body, because it may be an address.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_admin::recipients::RecipientSearch;
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::preferences::access::PreferenceAccess;
use belfry_api::problem::Problem;
use belfry_api::recipients::destinations::DestinationView;
use belfry_api::recipients::{RecipientPath, RecipientView};
use belfry_api::request::auth::{Authorized, CanRead, CanReadOrSend};
use belfry_api::state::{Api, SharedApi};
use belfry_api::suppressions::SuppressionView;
use belfry_api::topics::view::RecipientTopicView;
use belfry_api::workflows::run_view::WorkflowRunList;
use belfry_api::workflows::runs;
use belfry_core::message::Address;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::recipients::Profile;
use belfry_core::ports::search::{NamedRecipient, SearchQuery};
use belfry_core::ports::suppressions::{Addressee, supports_suppression};
use belfry_core::ports::topics::MAX_TOPIC_PAGE_SIZE;
use belfry_domain::ChannelKind;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::request;
use belfry_request::schema::Kind;
use belfry_request::{address, phone, rules};
use serde_json::{Value, json};

use crate::{AdminExtension, JsonResult, recipient_links};

/// Number of a recipient's latest notifications whose addresses are checked for suppressions.
const MAX_NOTIFICATIONS_TO_CHECK: u16 = 20;

request! {
    struct RecipientLookup {
        recipient: Option<String> = text(255).required(),
        /// The workspace whose preferences to show.
        brand: Option<String> = brand_id(),
    }

    struct RecipientQuery {
        query: Option<String> = custom(Kind::String, read_search_text),
        cursor: Option<String> = text(4_096),
        reveal: Option<bool> = boolean(),
    }
}

/// An empty search box lists everybody.
fn read_search_text(node: &Node<'_>, problems: &mut Problems) -> Option<String> {
    if node.text().is_some_and(|text| text.trim().is_empty()) { None } else { rules::text(255).read(node, problems) }
}

pub(crate) async fn parse_recipient_id(api: &Api, request: Request) -> Result<String, Problem> {
    api.parse_fields(request, |RecipientLookup { recipient, .. }, _| recipient).await
}

fn named_recipient(api: &Api, owner: &Owner, name: String) -> NamedRecipient {
    NamedRecipient { hash: address::recipient_hash(&api.platform.secret, owner, &name), name }
}

/// Returns no term for text that is neither an email address nor a phone number.
fn address_terms(text: &str) -> Vec<String> {
    match address::parse_phone(text) {
        Ok(number) => phone::spellings(&number.0),
        Err(_) => Vec::from_iter(text.contains('@').then(|| text.to_lowercase())),
    }
}

/// Whether `id` is stored as a recipient's id, or used as one in a notification.
pub(crate) async fn is_known(api: &Api, owner: &Owner, id: &str) -> Result<bool, Problem> {
    if api.call_store("recipient", api.directory.recipients.get_recipient(owner, id)).await?.is_some() {
        return Ok(true);
    }
    let recipient = Some(named_recipient(api, owner, id.to_owned()));
    let query = SearchQuery { recipient, limit: 1, ..SearchQuery::for_owner(owner.clone()) };
    Ok(!api.call_store("search", api.deps.deliveries.search(query)).await?.records.is_empty())
}

/// Whether `id` is an email address or phone number that is no recipient's id. Nothing would read its preferences.
async fn is_unknown_address(api: &Api, owner: &Owner, id: &str) -> Result<bool, Problem> {
    let is_address = address::parse_email(id).is_ok() || address::parse_phone(id).is_ok();
    Ok(is_address && !is_known(api, owner, id).await?)
}

pub(crate) async fn reject_unknown_address(api: &Api, owner: &Owner, id: &str) -> Result<(), Problem> {
    if is_unknown_address(api, owner, id).await? {
        let detail = "is an address and not a recipient's id, so this would affect no message; use \
                      \"Stop email to this address\", or a suppression";
        return Err(Problem::invalid(vec![FieldProblem::new("/recipient", detail)]));
    }
    Ok(())
}

pub(crate) async fn list(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    request: Request,
) -> JsonResult {
    let RecipientQuery { query: text, cursor, reveal } =
        api.parse_fields(request, |query: RecipientQuery, _| Some(query)).await?;
    let owner = auth.caller.owner();
    let reveals_addresses = reveal == Some(true) && session.permissions.contains(&DashboardPermission::Operate);
    if reveals_addresses {
        api.call_store("audit", admin.audit_view(&session.name, &owner, "recipients' addresses")).await?;
    }
    let search = text.as_deref().map(str::trim).map(|text| RecipientSearch {
        recipient: named_recipient(&api, &owner, text.to_owned()),
        address_hashes: address::all_hashes_inferring_channel(&api.platform.secret, text),
        address_terms: address_terms(text),
        matches_partial_addresses: reveals_addresses,
    });
    let page = api.call_store("recipient", admin.find_recipients(&owner, search.as_ref(), cursor)).await?;
    let rows = Value::from_iter(
        page.recipients.into_iter().map(|(id, profile)| to_row(&api, &owner, &id, profile, reveals_addresses)),
    );
    Ok(Json(json!({"data": rows, "next_cursor": page.next_cursor, "revealed": reveals_addresses})))
}

pub(crate) fn to_row(api: &Api, owner: &Owner, id: &str, profile: Option<Profile>, reveals_addresses: bool) -> Value {
    let format_address =
        |channel, value: Address| if reveals_addresses { value.0 } else { address::mask(channel, &value) };
    let is_stored = profile.is_some();
    let profile = profile.unwrap_or_default();
    let identity = api.platform.vault.readable_identity(owner, id, &profile);
    let Profile { email, phone, locale, time_zone, .. } = profile;
    let mailbox_name = email.as_ref().and_then(|mailbox| mailbox.name.clone()).filter(|_| reveals_addresses);
    json!({
        "id": id,
        "link": recipient_links::seal(api, owner, id),
        "stored": is_stored,
        "name": identity.name.or(mailbox_name),
        "avatar_url": identity.avatar_url,
        "email": email.map(|mailbox| format_address(ChannelKind::Email, mailbox.email)),
        "phone": phone.map(|number| format_address(ChannelKind::Sms, number)),
        "locale": locale,
        "time_zone": time_zone,
    })
}

/// Returns a recipient's profile, block, devices, destinations, preferences, topics and suppressions, with masked addresses.
pub(crate) async fn read(api: State<SharedApi>, auth: Authorized<CanReadOrSend>, request: Request) -> JsonResult {
    let (id, brand) =
        api.parse_fields(request, |RecipientLookup { recipient, brand }, _| Some((recipient?, brand))).await?;
    let owner = auth.caller.owner();
    let stored = api.call_store("recipient", api.directory.recipients.get_recipient(&owner, &id)).await?;
    let person = RecipientRef { owner: owner.clone(), recipient: id.clone() };
    let topics =
        api.directory.topic_details.list_for_recipient(&*api.deps.topics, &person, None, None, MAX_TOPIC_PAGE_SIZE);
    let topics = api.call_store("list_recipient_topics", topics).await?;
    let suppressions = find_suppressions(&api, &owner, &id, stored.as_ref().map(|stored| &stored.profile)).await?;
    let stored = stored.map(|stored| RecipientView::new(&api, &owner, id.clone(), &stored));
    let preferences =
        PreferenceAccess::new(owner.clone(), Some(auth.key.id.clone()), id.clone(), brand).view(&api).await?;
    let destinations = api.call_store("destination", api.directory.destinations.list(&owner, &id)).await?;
    let preferences_apply = !is_unknown_address(&api, &owner, &id).await?;
    let topic_views = Vec::from_iter(topics.items.into_iter().map(RecipientTopicView::from));
    Ok(Json(json!({
        "link": recipient_links::seal(&api, &owner, &id),
        "stored": stored,
        "block": belfry_api::recipients::block::describe(&api, &person).await?,
        "destinations": DestinationView::load(&api, &owner, destinations).await?,
        "preferences": preferences,
        "preferences_apply": preferences_apply,
        "topics": {"data": topic_views, "has_more": topics.next_cursor.is_some()},
        "suppressions": suppressions,
    })))
}

/// Returns the active suppressions of a recipient's stored addresses and of the addresses in their latest
/// notifications. An id that is not stored may itself be an address.
async fn find_suppressions(
    api: &Api,
    owner: &Owner,
    id: &str,
    profile: Option<&Profile>,
) -> Result<Vec<SuppressionView>, Problem> {
    let recipient = Some(named_recipient(api, owner, id.to_owned()));
    let query = SearchQuery { recipient, limit: MAX_NOTIFICATIONS_TO_CHECK, ..SearchQuery::for_owner(owner.clone()) };
    let mut addresses = BTreeSet::new();
    for record in api.call_store("search", api.deps.deliveries.search(query)).await?.records {
        let recipient_deliveries = record.deliveries.iter().filter(|delivery| {
            supports_suppression(delivery.channel) && delivery.recipient_id(&record.notification).is_some()
        });
        addresses.extend(recipient_deliveries.map(|delivery| (delivery.channel, delivery.address_hash.clone())));
    }
    let email = profile.map_or_else(|| address::parse_email(id).ok(), |profile| Some(profile.email.clone()?.email));
    let number = profile.map_or_else(|| address::parse_phone(id).ok(), |profile| profile.phone.clone());
    let phone = ChannelKind::matching(ChannelKind::uses_phone).filter_map(|channel| Some((channel, number.as_ref()?)));
    for (channel, value) in email.iter().map(|email| (ChannelKind::Email, email)).chain(phone) {
        let hashes = address::all_hashes(&api.platform.secret, channel, &value.0);
        addresses.extend(hashes.into_iter().map(|hash| (channel, hash)));
    }
    if addresses.is_empty() {
        return Ok(Vec::new());
    }
    let to_addressee = |(channel, address_hash)| Addressee { owner: owner.clone(), channel, address_hash };
    let lookup = api.directory.suppressions.store.find_suppressions(addresses.into_iter().map(to_addressee).collect());
    let entries =
        api.call_store("suppressions", async { lookup.await.into_iter().collect::<Result<Vec<_>, _>>() }).await?;
    let now = api.deps.clock.now();
    let active_entries = entries.into_iter().flatten().filter(|entry| !entry.is_expired(now));
    Ok(active_entries.map(|entry| SuppressionView::new(owner, entry)).collect())
}

pub(crate) async fn list_runs(
    api: State<SharedApi>,
    auth: Authorized<CanRead>,
    request: Request,
) -> Result<Json<WorkflowRunList>, Problem> {
    let uri = request.uri().clone();
    let id = parse_recipient_id(&api, request).await?;
    runs::list_for_recipient(api, auth, RecipientPath(id), uri).await
}

/// Returns a recipient's unmasked email address and phone number. Device tokens are secrets and are never shown.
pub(crate) async fn reveal_addresses(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    request: Request,
) -> JsonResult {
    let id = parse_recipient_id(&api, request).await?;
    let stored = api.call_store("recipient", api.directory.recipients.get_recipient(&auth.caller.owner(), &id)).await?;
    let profile = stored.ok_or_else(Problem::not_found)?.profile;
    Ok(Json(
        json!({"email": profile.email.map(|address| address.email.0), "phone": profile.phone.map(|address| address.0)}),
    ))
}
