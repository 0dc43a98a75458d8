//! Finds content that a provider cannot send, so that the request is refused instead of failing later.

use belfry_core::message::sms::count_sms_segments;
use belfry_core::message::{Address, RenderedContent};
use belfry_core::policy::Route;
use belfry_core::policy::routing::RouteSubject;
use belfry_core::slack::{ADDRESS_PREFIX, MAX_TEXT_CHARS};
use belfry_request::fields::{FieldProblem, ProblemKind};
use belfry_templates::inputs::RenderInputs;

use crate::address_slot::AddressSlot;
use crate::submission::ValidationContext;

/// In either encoding, an SMS segment holds at least this many bytes of the text's UTF-8.
const MIN_SEGMENT_BYTES: usize = 67;

/// Finds an SMS that exceeds `max_segments`, and a number that no provider's `countries` allows. A workflow's step is
/// left to fail as a delivery, so that its run goes on to any fallback. A sample's number says nothing.
pub(super) fn find_unsendable(
    context: &ValidationContext<'_>,
    class: &str,
    inputs: &RenderInputs,
    (slot, message): (&AddressSlot, &RenderedContent),
    is_sample: bool,
) -> Option<FieldProblem> {
    if !slot.channel.uses_phone() || context.is_step {
        return None;
    }
    let (policy, caller) = (context.policy, context.request_context.caller);
    let brand = inputs.brand.as_ref().map(|brand| brand.id.as_str());
    let routes = policy.route_providers(slot.channel, RouteSubject { class, tenant: &caller.tenant, brand });
    let adapters = || routes.iter().filter_map(|route| Some(&policy.providers.get(&route.provider)?.adapter));
    let refuse =
        |pointer, detail| Some(FieldProblem::new(pointer, detail).with_kind(ProblemKind::Unsendable(slot.channel)));
    // All providers of a route have the same limit.
    if let RenderedContent::Sms { text, .. } = message
        && let Some(limit) = adapters().find_map(|adapter| adapter.max_sms_segments()).map(usize::from)
        && text.len() > limit * MIN_SEGMENT_BYTES
        && let count = count_sms_segments(text)
        && count > limit
    {
        let detail = format!(
            "needs {count} SMS segments, and the provider allows {limit}. Shorten it, or raise max_segments. A single curly \
             quote or emoji reduces every segment from 153 characters to 67"
        );
        return refuse(if inputs.source.template_ref().is_some() { "/template" } else { "/content" }, detail);
    }
    let refusal_count = adapters().filter(|adapter| !adapter.allows_country(&slot.address)).count();
    let is_refused = !routes.is_empty() && refusal_count == routes.len();
    if is_refused && !is_sample && policy.may_send(slot.channel, &caller.environment, &slot.address.0) {
        let detail = format!("is invalid, or in a country that no provider for {} lists in `countries`", slot.channel);
        return refuse("/to/phone", detail);
    }
    None
}

/// Checks that every provider on the message's route can send the message, because weighted routing or failover may
/// choose any of them. An email for the outbox has no such limits. If they differ by content or country, one provider is
/// enough, and the capable ones are returned.
pub(super) fn check_content(
    context: &ValidationContext<'_>,
    class: &str,
    inputs: &RenderInputs,
    slot: &AddressSlot,
    message: &RenderedContent,
) -> Result<Vec<Route>, FieldProblem> {
    let pointer = if inputs.source.template_ref().is_some() { "/template" } else { "/content" };
    let refuse = |detail: String| Err(FieldProblem::new(pointer, detail));
    if !slot.channel.fails_over() {
        return slack_text_error(message, &slot.address).map_or(Ok(Vec::new()), refuse);
    }
    let (policy, caller) = (context.policy, context.request_context.caller);
    let brand = inputs.brand.as_ref().map(|brand| brand.id.as_str());
    let routes = policy.route_providers(slot.channel, RouteSubject { class, tenant: &caller.tenant, brand });
    if policy.links.is_unreachable
        && has_own_link(inputs, slot, message)
        && policy.may_send(slot.channel, &caller.environment, &slot.address.0)
        && routes.iter().any(|route| !policy.is_outbox(&route.provider))
    {
        let detail = "needs a link that recipients can open, but http.public_url is not set; run `belfry settings set \
                      http.public_url https://notify.example.com` with this server's URL";
        return Err(FieldProblem::new("", detail));
    }
    let capable = if policy.differ_in_capability(slot.channel, routes) {
        policy.capable_routes(routes, message, &slot.address)
    } else {
        Vec::new()
    };
    let used_routes = if capable.is_empty() { routes } else { &capable };
    let detail = used_routes.iter().find_map(|Route { provider, .. }| {
        let adapter = &policy.providers.get(provider)?.adapter;
        Some(match adapter.unsupported_content(message, &slot.address) {
            Some(reason) => format!("is not supported by provider {provider}: {reason}"),
            // The cached provider templates may be stale, and a workflow's step or a broadcast's row has no caller who
            // could retry.
            None if context.is_accepted_work => return None,
            None => {
                format!("does not fit the template at provider {provider}: {}", adapter.template_mismatch(message)?)
            }
        })
    });
    detail
        .filter(|_| slot.channel.uses_phone() || policy.may_send(slot.channel, &caller.environment, &slot.address.0))
        .map_or(Ok(capable), refuse)
}

/// Whether the message is an email with a link to its recipient's unsubscribe or preferences page.
fn has_own_link(inputs: &RenderInputs, slot: &AddressSlot, message: &RenderedContent) -> bool {
    let RenderedContent::Email(email) = message else { return false };
    let Some(token) = inputs.links.as_ref().and_then(|links| links.tokens.get(&slot.name)) else { return false };
    let headers = email.headers.iter().map(|(_, value)| value);
    headers.chain([&email.text]).chain(&email.html).any(|text| text.contains(token))
}

/// Returns an error message if the message is for Slack, which would refuse or truncate its text.
fn slack_text_error(message: &RenderedContent, address: &Address) -> Option<String> {
    let RenderedContent::Chat { text, .. } = message else { return None };
    (address.0.starts_with(ADDRESS_PREFIX) && !(1..=MAX_TEXT_CHARS).contains(&text.trim().chars().count()))
        .then(|| format!("must have a text of 1 to {MAX_TEXT_CHARS} characters for Slack"))
}
