//! Validates a request for one notification. The result is checked, typed and resolved, so nothing later reads the
//! caller's JSON again. A rejection lists every invalid field at once.

mod brand;
mod browsers;
mod categories;
mod provider_limits;
mod tracking;
mod validator;
pub(crate) mod warnings;

use belfry_core::brand::Brand;
use belfry_core::category::CategoryStore;
use belfry_core::message::RenderedContent;
use belfry_core::platform::Platform;
use belfry_core::policy::{Policy, Route};
use belfry_domain::device::SkippedDevice;
use belfry_domain::escalation::Escalation;
use belfry_domain::notification::{Collapse, SkippedChannels};
use belfry_domain::{ChannelKind, Class, NotificationId, UnixMs};
use belfry_request::json::Node;
use belfry_request::recipient::ParsedRecipient;
use belfry_request::warnings::Warnings;
use belfry_templates::RenderRules;
use belfry_templates::cells::Cells;
use belfry_templates::inputs::{ContentSource, RelayedHeaders, RenderInputs};
use belfry_templates::people::People;
use futures::future::BoxFuture;

pub(super) use self::validator::{find_problems, validate_in_any_region};
use crate::address_slot::AddressSlot;
use crate::content_check::ContentCheck;
use crate::links::{LinkContext, LinkSealer};
use crate::push;
use crate::refusal::Refusal;
use crate::stored_recipients::RequestContext;

/// Maximum number of deliveries per notification.
pub const MAX_DELIVERIES: usize = 50;

/// Everything that a request is validated against.
#[derive(Clone, Copy)]
pub struct ValidationContext<'a> {
    /// `None` for a login code, and for a request that is only checked. Neither is tracked.
    pub id: Option<NotificationId>,
    pub now: UnixMs,
    pub platform: &'a Platform,
    pub policy: &'a Policy,
    pub content_check: &'a dyn ContentCheck,
    pub request_context: RequestContext<'a>,
    pub link_sealer: &'a LinkSealer,
    pub categories: &'a CategoryStore,
    /// Whether the request is part of an accepted trigger or broadcast, which outlives its category.
    pub is_accepted_work: bool,
    /// Whether the request is a workflow's step, which chooses among its channels itself and has no caller to refuse.
    pub is_step: bool,
    /// Whether a release before 0.8 accepted that trigger or broadcast, which then renders as it did there.
    pub keeps_rules_v5: bool,
    /// Whether the request is only previewed, which leaves time to inspect its messages.
    pub is_preview: bool,
    /// Overrides the class's escalation.
    pub escalation: Option<&'a Escalation>,
    /// Present if the request's data comes from a row of a table.
    pub cells: Option<&'a Cells>,
    /// Replaces the request's `send_at` without changing its fingerprint.
    pub send_at: Option<UnixMs>,
    /// Replaces the request's `data` without changing its fingerprint.
    pub data: Option<&'a str>,
    /// The actors, and any recipient who takes the place of the stored one.
    pub people: Option<&'a People>,
    /// Present if the request is a copy of an email received over SMTP that keeps its headers.
    pub relayed: Option<&'a RelayedHeaders>,
}

impl<'a> ValidationContext<'a> {
    /// Validates one request.
    pub fn validate<'n>(self, node: &'n Node<'_>) -> BoxFuture<'n, Result<Submission<'a>, Refusal>>
    where
        'a: 'n,
    {
        Box::pin(validate_request(node, None, self))
    }

    /// Returns a context that checks content against the tenant's published version of the template, if there is one.
    fn for_template(self, name: Option<&str>) -> Self {
        Self { content_check: self.request_context.templates.content_check(name, self.content_check), ..self }
    }

    const fn render_rules(&self) -> RenderRules {
        if self.keeps_rules_v5 { RenderRules::V5 } else { RenderRules::CURRENT }
    }

    fn is_digest_class(&self, class: &Class) -> bool {
        self.policy.admission_rules(&class.name).digest.is_some()
    }

    /// Returns the inputs without their links.
    fn freeze(
        &self,
        recipient: ParsedRecipient,
        mut source: ContentSource,
        brand: Option<Box<Brand>>,
        slots: &[AddressSlot],
    ) -> RenderInputs {
        if let Some(inline) = source.inline_content_mut() {
            inline.whatsapp.take_if(|_| slots.iter().all(|slot| slot.channel != ChannelKind::WhatsApp));
            if inline.html.is_some() && inline.text.is_none() {
                inline.rules = RenderRules::CURRENT;
            }
        }
        let ParsedRecipient { mut to, locale, time_zone } = recipient;
        let push_format = push::freeze_selection(&mut to, slots);
        let used = source.template_ref().map(|template| self.content_check.people_used(template)).unwrap_or_default();
        let mut people = self.people.cloned().unwrap_or_default();
        if used.recipient && people.recipient.is_none() {
            people.recipient = to.recipient.as_ref().and_then(|id| self.request_context.recipients.person(id));
        }
        let people = people.retain_used(used, slots.iter().any(|slot| slot.channel == ChannelKind::Inbox));
        RenderInputs {
            people,
            to,
            source,
            locale,
            time_zone,
            links: None,
            code: None,
            push_format,
            tracking: None,
            brand,
        }
    }

    fn add_links(&self, class: &Class, category: Option<&str>, inputs: &mut RenderInputs, slots: &[AddressSlot]) {
        let link_context = LinkContext {
            id: self.id,
            caller: self.request_context.caller,
            class,
            category,
            inputs,
            slots,
            content_check: self.content_check,
            now: self.now,
        };
        inputs.links = self.link_sealer.create_links(self.policy, link_context);
    }
}

/// A validated request, ready to be planned.
#[derive(Debug)]
pub struct Submission<'a> {
    pub class: &'a Class,
    /// `None` if it is the class.
    pub category: Option<String>,
    pub inputs: RenderInputs,
    pub slots: Vec<AddressSlot>,
    /// The channels whose address came from the recipient's profile.
    pub profile_channels: Vec<ChannelKind>,
    /// The order in which channels are tried, if not all at once.
    pub escalation: Option<Escalation>,
    /// Stored devices that were skipped because nothing may be sent to them.
    pub skipped_devices: Vec<SkippedDevice>,
    pub skipped_channels: SkippedChannels,
    /// Per slot: hex SHA-256 of the message.
    pub content_hashes: Vec<String>,
    /// The messages of the first slots, as many as may be kept for their first attempt.
    pub messages: Vec<RenderedContent>,
    /// The providers that can send the message on each channel whose providers differ in that.
    pub capable_routes: Vec<(ChannelKind, Vec<Route>)>,
    /// The channels on which the message is a VoIP or push-to-talk call.
    pub call_channels: Vec<ChannelKind>,
    pub scope: Option<String>,
    pub reference: Option<String>,
    pub group: Option<String>,
    pub collapse: Option<Collapse>,
    /// The request's digest key. Only items with the same key share a digest.
    pub digest: Option<String>,
    pub send_at: Option<UnixMs>,
    pub expires_at: Option<UnixMs>,
    pub metadata: Option<String>,
    pub warnings: Warnings,
}

/// Validates one request. `extra_member` names a member that is allowed but is not part of the request (a batch item's
/// `key`).
///
/// # Errors
/// Every invalid field.
pub(super) async fn validate_request<'a>(
    node: &Node<'_>,
    extra_member: Option<&str>,
    context: ValidationContext<'a>,
) -> Result<Submission<'a>, Refusal> {
    if let Some(refusal) =
        crate::regions::other_region_refusal(&context.policy.regions, context.request_context.caller, node)
    {
        return Err(refusal);
    }
    // Boxed, because the future holds the whole parsed request, and would be copied with each caller's.
    Box::pin(async {
        let mut submission = validate_in_any_region(node, extra_member, context).await?;
        submission.inputs.tracking = tracking::decide(&submission, &context).await;
        Ok(submission)
    })
    .await
}
