//! Warns about a trigger whose audience cannot pass a provider's rate limit before its messages expire. Every doubt is
//! decided in the limit's favour, so that the warning is true.

use belfry_core::policy::Policy;
use belfry_core::policy::routing::RouteSubject;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::workflow::{PossibleSend, Workflow};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::instant;
use belfry_request::warnings::{WarningCode, Warnings};

use super::accept::Triggers;
use super::record::{Program, TriggerContent};
use super::request::TriggerRequest;
use crate::warnings::possible_channels;

/// The most messages that a channel's providers allow before the messages expire.
struct Capacity {
    channel: ChannelKind,
    max_calls: u64,
}

impl Triggers {
    pub(super) async fn warn_if_rate_limit_is_too_low(
        &self,
        owner: &Owner,
        (workflow, sends): (&Workflow, &[PossibleSend<'_>]),
        content: &TriggerContent,
        TriggerRequest { audience, start_at, .. }: &TriggerRequest,
        warnings: &mut Warnings,
    ) {
        let policy = (self.policy)();
        if audience.only_recipient().is_some() || policy.providers.values().all(|provider| provider.pace.is_none()) {
            return;
        }
        let is_for_everyone = |send: &&PossibleSend<'_>| {
            workflow.step(send.step).is_some_and(|step| step.condition.is_none() && step.arms.0.is_empty())
        };
        let now = start_at.unwrap_or_else(|| self.clock.now());
        let capacities =
            sends.iter().filter(is_for_everyone).filter_map(|send| capacity(&policy, owner, content, send, now));
        let Some(Capacity { channel, max_calls }) = capacities.min_by_key(|capacity| capacity.max_calls) else {
            return;
        };
        // People can be in several topics, so only the largest counts. A failed read costs only the warning.
        let mut people = audience.recipients.len() as u64;
        for topic in &audience.topics {
            people = people.max(self.fan_outs.topics.count_subscribers(owner, topic).await.unwrap_or(0));
        }
        people = people.saturating_sub(audience.excluded.len() as u64);
        if people > max_calls {
            let message = format!(
                "The audience has {people} people, but the rate limit of the {channel} provider allows at most \
                 {max_calls} messages before they expire. Raise its rate_limit, or the expiry."
            );
            warnings.add(WarningCode::RateLimitTooLow, message);
        }
    }
}

/// Returns the lowest capacity among the step's channels, or `None` if none of them is limited.
fn capacity(
    policy: &Policy,
    owner: &Owner,
    content: &TriggerContent,
    &PossibleSend { send, expires_at, .. }: &PossibleSend<'_>,
    now: UnixMs,
) -> Option<Capacity> {
    let topic_time = |name: &str| match &content.program {
        Program::Notification(notification) => instant::parse(notification.members.get(name)?.trim_matches('"')),
        Program::Workflow { .. } | Program::Test(_) => None,
    };
    let start = topic_time("send_at").unwrap_or(now).max(now);
    let class_end = start.plus(policy.classes.get(&send.class)?.expiry);
    let end = expires_at.or_else(|| topic_time("expires_at")).map_or(class_end, |end| end.min(class_end));
    let mut channels = possible_channels(send, policy);
    if send.channels.is_empty() {
        // The others are fallbacks.
        channels.truncate(1);
    }
    // It is not known how many people have a device on each platform.
    channels.retain(|channel| !channel.is_push() && policy.may_send(*channel, &owner.environment, ""));
    let subject = RouteSubject { class: &send.class, tenant: &owner.tenant, brand: content.brand_id() };
    let capacity_of = |channel: ChannelKind| {
        let routes = Some(policy.route_providers(channel, subject)).filter(|routes| !routes.is_empty())?;
        let plans = routes.iter().map(|route| policy.providers.get(&route.provider)?.pace.as_ref());
        let max_calls = plans.map(|plan| Some(plan?.max_calls(start, end))).sum::<Option<u64>>()?;
        Some(Capacity { channel, max_calls })
    };
    channels.into_iter().filter_map(capacity_of).min_by_key(|capacity| capacity.max_calls)
}
