//! Reads and checks the fields of a request, and collects the problems of all of them.

use std::collections::{BTreeMap, HashSet};

use belfry_core::message::{Address, Mailbox, PushType, RenderedContent};
use belfry_core::policy::Route;
use belfry_domain::escalation::Escalation;
use belfry_domain::notification::Collapse;
use belfry_domain::{ChannelKind, Class, Priority};
use belfry_request::address;
use belfry_request::fields::{FieldProblem, ProblemKind, Problems};
use belfry_request::json::{Node, RawJson};
use belfry_request::object::RequestObject as _;
use belfry_request::recipient::ParsedRecipient;
use belfry_request::warnings::Warnings;
use belfry_sandbox::{Purpose, Requester};
use belfry_templates::RenderRules;
use belfry_templates::cells::Cells;
use belfry_templates::inputs::{ContentSource, DEVICE_SLOT_PREFIX, Destinations, InlineMessage, RenderInputs};
use serde_json::value::RawValue;

use super::brand::read_brand;
use super::{MAX_DELIVERIES, Submission, ValidationContext, browsers, categories, provider_limits, warnings};
use crate::address_slot::{AddressSlot, device_scope, slot_pointer};
use crate::inline::{self, ParsedContent};
use crate::push_types::{TokenSelection, rendered_push_type};
use crate::refusal::Refusal;
use crate::request::NewNotification;
use crate::stored_recipients::channels_left_to_profile;
use crate::{channels, digest_items, push, recent_renders, send_window, unreadable};

/// Validates one request, regardless of the region it belongs to.
pub(crate) async fn validate_in_any_region<'a>(
    node: &Node<'_>,
    extra_member: Option<&str>,
    context: ValidationContext<'a>,
) -> Result<Submission<'a>, Refusal> {
    validate(node, extra_member, context, Hashing::Required).await
}

/// Returns the warnings or problems of a request that will not be stored, regardless of the region it belongs to.
pub(crate) async fn find_problems(
    node: &Node<'_>,
    context: ValidationContext<'_>,
) -> Result<Warnings, Vec<FieldProblem>> {
    let result = validate(node, None, context, Hashing::Skipped).await;
    result.map(|submission| submission.warnings).map_err(|refusal| refusal.errors)
}

/// Whether to compute the messages' hashes.
#[derive(Clone, Copy)]
enum Hashing {
    Required,
    /// Each hash is left empty, so the submission must not be stored.
    Skipped,
}

/// Validates the request again without each channel that turns out to be unsendable, so that another one is used.
async fn validate<'a>(
    node: &Node<'_>,
    extra_member: Option<&str>,
    context: ValidationContext<'a>,
    hashing: Hashing,
) -> Result<Submission<'a>, Refusal> {
    let mut unsendable = Vec::new();
    let mut first_refusal = None;
    loop {
        let refusal = match validate_for_push_type(node, extra_member, context, hashing, &unsendable).await {
            Err(refusal) if !refusal.errors.iter().any(FieldProblem::is_retryable) => refusal,
            result => return result,
        };
        let channel = refusal.errors.iter().find_map(|problem| match problem.kind? {
            ProblemKind::Unsendable(channel) => Some(channel),
            _ => None,
        });
        let refusal = first_refusal.unwrap_or(refusal);
        let Some(channel) = channel.filter(|channel| !unsendable.contains(channel)) else { return Err(refusal) };
        unsendable.push(channel);
        first_refusal = Some(refusal);
    }
}

/// Validates the request until its devices are those for its push type. Rendering does not depend on the devices, so
/// the type is corrected at most twice.
async fn validate_for_push_type<'a>(
    node: &Node<'_>,
    extra_member: Option<&str>,
    context: ValidationContext<'a>,
    hashing: Hashing,
    unsendable: &[ChannelKind],
) -> Result<Submission<'a>, Refusal> {
    let mut tokens = TokenSelection::for_request(node.source());
    // A failed render leaves the push type unknown. Validating again as an alert would hide the failure behind a
    // missing address.
    let is_render_failure = |problem: &FieldProblem| problem.is_retryable() || problem.missing_variable.is_some();
    loop {
        match (validate_once(node, extra_member, context, hashing, unsendable, &mut tokens).await, tokens.corrected()) {
            (Err(refusal), Some(_)) if refusal.errors.iter().any(is_render_failure) => return Err(refusal),
            (_, Some(corrected)) => tokens = corrected,
            (Err(mut refusal), None) if tokens.depends_on_type => {
                for problem in refusal.errors.iter_mut().filter(|problem| channels::is_missing_address(problem)) {
                    problem.detail += "; a device with a `push_type` gets only pushes of that type";
                }
                return Err(refusal);
            }
            (result, None) => return result,
        }
    }
}

#[expect(clippy::too_many_lines, reason = "keeps the order of the checks in one place")]
async fn validate_once<'a>(
    node: &Node<'_>,
    extra_member: Option<&str>,
    context: ValidationContext<'a>,
    hashing: Hashing,
    unsendable: &[ChannelKind],
    tokens: &mut TokenSelection,
) -> Result<Submission<'a>, Refusal> {
    let mut problems = Problems::default();
    let Some(request) = read_request(node, extra_member, &mut problems) else {
        return Err(to_refusal(problems, false, false));
    };
    let context = context.for_template(node.member("template").and_then(Node::text));
    let mut validator = RequestValidator::new(request, node, context, problems);
    validator.inline_push_type = tokens.inline_type;
    let (class, category) = validator.read_class().await;
    let is_digest_class = class.is_some_and(|class| context.is_digest_class(class));
    let mut parsed_to = validator.request.to.take().map(ParsedRecipient::from).unwrap_or_default();
    let safe_channels = context.request_context.recipients.channels_safe_from_loss(&parsed_to.to);
    let mut profile_channels = channels_left_to_profile(&parsed_to.to);
    let mut skipped_devices = context.request_context.recipients.fill_from_profile(&mut parsed_to, tokens);
    let ParsedRecipient { to, locale, time_zone } = parsed_to;
    let names_recipient = to.recipient.is_some();
    let (source, (cc, bcc)) = validator.read_source(locale.as_deref(), is_digest_class);
    let mut to = without_copies_to_recipient(push::with_selected_devices(Destinations { cc, bcc, ..to }, tokens));
    let escalation = validator.resolve_escalation(class);
    let selection = validator.select_channels(class, escalation.as_ref(), unsendable, &mut to).await;
    if safe_channels.is_some_and(|channels| !selection.needs_only(&channels)) {
        return Err(Refusal { too_old: false, transient: true, errors: vec![unreadable::profile()] });
    }
    // No channel counts as considered if the class's channels have no address.
    tokens.depends_on_type &= selection.considered.is_empty() || selection.considered.contains(&ChannelKind::Apns);
    skipped_devices.retain(|device| selection.considered.contains(&device.channel));
    profile_channels.retain(|channel| selection.channels.contains(channel));
    let slots = validator.build_slots(&selection.channels, &to, source.as_ref());
    validator.check_sender(source.as_ref(), &slots);
    let brand = read_brand(&mut validator.request, context, &slots, &mut validator.problems);
    let scope = validator.request.scope.take(&mut validator.problems);
    let reference = validator.request.reference.take(&mut validator.problems);
    let group = validator.request.group.take(&mut validator.problems);
    validator.request.unique.take(&mut validator.problems);
    let collapse = validator.read_collapse();
    let RequestValidator { request, problems, .. } = &mut validator;
    let digest = digest_items::read_digest_key(request, node, class, is_digest_class, problems);
    let (send_at, expires_at) = send_window::read_send_window(request, (context.now, time_zone.as_deref()), problems);
    let metadata = request.metadata.take(problems);
    let is_too_old = validator.check_too_old(class);
    if let (Some(class), Some(mut source), true) = (class, source, validator.problems.is_empty()) {
        if source.template_ref().is_some() {
            source.set_template_rules(context.render_rules());
        }
        let mut inputs = context.freeze(ParsedRecipient { to, locale, time_zone }, source, brand, &slots);
        context.add_links(class, category.as_deref(), &mut inputs, &slots);
        let hashes = validator.render_messages(class, &inputs, &slots, is_digest_class, hashing).await;
        tokens.rendered_type = validator.push_types.get(&ChannelKind::Apns).copied();
        if let Some(hashes) = hashes {
            return validator.finish(Submission {
                class,
                category,
                inputs,
                slots,
                profile_channels,
                escalation,
                skipped_devices,
                skipped_channels: selection.skipped,
                content_hashes: hashes,
                messages: Vec::new(),
                capable_routes: Vec::new(),
                call_channels: Vec::new(),
                scope,
                reference,
                group,
                collapse,
                digest,
                send_at: context.send_at.or(send_at),
                expires_at,
                metadata,
                warnings: Warnings::default(),
            });
        }
    }
    Err(to_refusal(validator.problems, is_too_old, names_recipient))
}

/// Drops a Cc or Bcc that is the recipient's own address. The caller may not know that address, and the email arrives
/// there anyway.
fn without_copies_to_recipient(mut to: Destinations) -> Destinations {
    let Some(recipient) = to.email.as_ref().filter(|_| !to.cc.is_empty() || !to.bcc.is_empty()) else { return to };
    let own_address = address::normalize(ChannelKind::Email, &recipient.email.0);
    for copies in [&mut to.cc, &mut to.bcc] {
        copies.retain(|copy| address::normalize(ChannelKind::Email, &copy.email.0) != own_address);
    }
    to
}

fn read_request<'a>(
    node: &Node<'a>,
    extra_member: Option<&str>,
    problems: &mut Problems,
) -> Option<NewNotification<'a>> {
    let extended_names = extra_member.map(|name| [NewNotification::field_names(), &[name]].concat());
    NewNotification::read_known(node, extended_names.as_deref().unwrap_or(NewNotification::field_names()), problems)
}

/// Builds the refusal. If the request names a stored recipient, the refusal is transient, because the errors may be
/// caused by that recipient's current data.
fn to_refusal(problems: Problems, too_old: bool, names_recipient: bool) -> Refusal {
    let transient = problems.permanent.is_empty();
    let too_old = too_old && transient && problems.transient.len() == 1;
    Refusal { too_old, transient: transient || names_recipient, errors: problems.into_sorted() }
}

struct RequestValidator<'c, 'n, 'a> {
    request: NewNotification<'a>,
    node: &'n Node<'a>,
    context: ValidationContext<'c>,
    problems: Problems,
    messages: Vec<RenderedContent>,
    capable_routes: Vec<(ChannelKind, Vec<Route>)>,
    is_hidden_in_browsers: bool,
    push_types: BTreeMap<ChannelKind, PushType>,
    /// The `apns.push_type` of inline content, which is known even if the recipient has no Apple device.
    inline_push_type: Option<PushType>,
    warnings: Warnings,
}

impl<'c, 'n, 'a> RequestValidator<'c, 'n, 'a> {
    fn new(
        request: NewNotification<'a>,
        node: &'n Node<'a>,
        context: ValidationContext<'c>,
        problems: Problems,
    ) -> Self {
        Self {
            request,
            node,
            context,
            problems,
            capable_routes: Vec::new(),
            messages: Vec::new(),
            is_hidden_in_browsers: false,
            push_types: BTreeMap::new(),
            inline_push_type: None,
            warnings: Warnings::default(),
        }
    }

    /// Applies what rendering has found to a valid request.
    fn finish(self, mut submission: Submission<'c>) -> Result<Submission<'c>, Refusal> {
        submission.messages = self.messages;
        submission.capable_routes = self.capable_routes;
        submission.warnings = self.warnings;
        if self.push_types.values().copied().chain(self.inline_push_type).any(PushType::is_call) {
            submission.call_channels =
                submission.slots.iter().map(|slot| slot.channel).filter(|channel| channel.is_push()).collect();
        }
        // The trigger's response or the broadcast's preview has already reported these.
        if !self.context.is_accepted_work {
            warnings::check_class(&mut submission);
            warnings::check_placeholders(&submission.inputs.source, &mut submission.warnings);
        }
        if self.is_hidden_in_browsers
            && let Some(problem) = browsers::leave_out_browsers(&mut submission)
        {
            return Err(Refusal { too_old: false, transient: true, errors: vec![problem] });
        }
        Ok(submission)
    }

    /// Returns the class, and the category if it is not the class.
    async fn read_class(&mut self) -> (Option<&'c Class>, Option<String>) {
        let names = categories::read_class_and_category(&mut self.request, self.context, &mut self.problems).await;
        let Some((name, category)) = names else { return (None, None) };
        if self.is_held(&name, &[]) {
            return (None, category);
        }
        let class = self.context.policy.classes.get(&name);
        if class.is_none() {
            let class_names: Vec<_> = self.context.policy.classes.keys().map(String::as_str).collect();
            let detail = format!("is not a configured class; must be one of {}", class_names.join(", "));
            self.problems.add_transient(FieldProblem::new("/class", detail));
        }
        (class, category)
    }

    /// Whether the request must wait for a stored setting. If so, adds that as a problem.
    fn is_held(&mut self, class: &str, channels: &[ChannelKind]) -> bool {
        let environment = &self.context.request_context.caller.environment;
        let is_held = self.context.policy.held.includes(class, environment, channels.iter().copied());
        if is_held {
            self.problems.add_transient(unreadable::settings());
        }
        is_held
    }

    /// Selects the channels, and adds the stored recipient's destinations for them to `to`.
    async fn select_channels(
        &mut self,
        class: Option<&Class>,
        escalation: Option<&Escalation>,
        unsendable: &[ChannelKind],
        to: &mut Destinations,
    ) -> channels::ChannelSelection {
        let recipients = self.context.request_context.recipients;
        if let Some(destinations) = &recipients.destinations
            && let Err(problem) =
                destinations.fill(to, self.node, class, escalation, recipients.destinations_as_of).await
        {
            self.problems.add_transient(problem);
            return channels::ChannelSelection::default();
        }
        let environment = &self.context.request_context.caller.environment;
        let recipients = self.context.request_context.recipients;
        let addressing = channels::Addressing {
            to,
            recipients,
            policy: self.context.policy,
            environment,
            unsendable,
            needs_named_channels: self.context.is_step,
        };
        let selection = channels::select_channels(&mut self.request, class, escalation, addressing, &mut self.problems);
        if class.is_some_and(|class| self.is_held(&class.name, &selection.channels)) {
            return channels::ChannelSelection::default();
        }
        to.stored.retain(|stored| selection.channels.contains(&stored.channel));
        selection
    }

    /// Renders the message for every slot and returns the hashes, or records why it cannot be rendered or sent.
    async fn render_messages(
        &mut self,
        class: &Class,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        is_digest_class: bool,
        hashing: Hashing,
    ) -> Option<Vec<String>> {
        let context = self.context;
        let tenant = &context.request_context.caller.tenant;
        let requester = Requester { tenant, purpose: Purpose::Accept, is_urgent: class.priority == Priority::High };
        let renderer = context.content_check;
        let mut unsupported_problem = None::<FieldProblem>;
        let mut message_bytes = 0;
        let mut inspect = |index: usize, message: RenderedContent| {
            self.is_hidden_in_browsers |= browsers::is_hidden_in_browser(&slots[index], &message);
            let channel = slots[index].channel;
            self.push_types.extend(rendered_push_type(channel, &message).map(|push_type| (channel, push_type)));
            unsupported_problem = unsupported_problem.take().or_else(|| push::check_addressing(&inputs.to, &message));
            unsupported_problem = unsupported_problem.take().or_else(|| {
                let is_sample = matches!(hashing, Hashing::Skipped);
                provider_limits::find_unsendable(&context, &class.name, inputs, (&slots[index], &message), is_sample)
            });
            if unsupported_problem.is_none() {
                match provider_limits::check_content(&context, &class.name, inputs, &slots[index], &message) {
                    Ok(routes) if routes.is_empty() => {}
                    Ok(routes) => self.capable_routes.push((channel, routes)),
                    Err(problem) => unsupported_problem = Some(problem),
                }
            }
            warnings::check_reply_to(&message, &mut self.warnings);
            message_bytes += recent_renders::estimated_bytes(&message);
            if (context.is_preview || message_bytes <= recent_renders::MAX_NOTIFICATION_BYTES)
                && index == self.messages.len()
            {
                self.messages.push(message);
            }
        };
        let rendered = match (&context.request_context.templates.render_cache, hashing) {
            (Some(cache), _) => cache.render_and_hash(renderer, requester, inputs, slots, &mut inspect).await,
            (None, Hashing::Required) => renderer.render_and_hash(requester, inputs, slots, &mut inspect).await,
            (None, Hashing::Skipped) => {
                let result = renderer.render_slots(requester, inputs, slots, &mut inspect).await;
                result.map(|()| vec![String::new(); slots.len()])
            }
        };
        match unsupported_problem.map_or(rendered, |problem| Err(vec![problem])) {
            Ok(hashes) => Some(hashes),
            Err(render_problems) => {
                for problem in render_problems {
                    let problem = if is_digest_class { digest_items::to_request_problem(problem) } else { problem };
                    self.problems.add_transient(problem);
                }
                None
            }
        }
    }

    /// Returns the escalation to use. A request that names its channels gets all of them at once instead.
    fn resolve_escalation(&self, class: Option<&Class>) -> Option<Escalation> {
        let class_escalation = self.context.policy.admission_rules(&class?.name).escalation.as_ref();
        self.context.escalation.or(class_escalation).filter(|_| !self.request.channels.is_present()).cloned()
    }

    /// Reads the message's source (template or inline content), with its Cc and Bcc.
    fn read_source(
        &mut self,
        locale: Option<&str>,
        is_digest_class: bool,
    ) -> (Option<ContentSource>, (Vec<Mailbox>, Vec<Mailbox>)) {
        let no_cc_or_bcc = (Vec::new(), Vec::new());
        match (self.request.template.is_present(), self.node.member("content")) {
            (true, Some(node)) => {
                let ParsedContent { inline, cc, bcc } =
                    inline::read_envelope(&mut self.request.content, node, &mut self.problems);
                (self.read_template(locale, Some(Box::new(inline)), is_digest_class), (cc, bcc))
            }
            (false, None) => {
                self.problems.add("", "must have template or content");
                (None, no_cc_or_bcc)
            }
            (true, None) => (self.read_template(locale, None, is_digest_class), no_cc_or_bcc),
            (false, Some(_)) => {
                if self.request.data.is_present() {
                    self.problems.add("/data", "is allowed only with template, not with inline content");
                }
                let ParsedContent { inline, cc, bcc } =
                    self.request.content.take(&mut self.problems).unwrap_or_default();
                let relayed = self.context.relayed.cloned().map(Box::new);
                (Some(ContentSource::Inline(Box::new(InlineMessage { relayed, ..inline }))), (cc, bcc))
            }
        }
    }

    fn read_template(
        &mut self,
        locale: Option<&str>,
        envelope: Option<Box<InlineMessage>>,
        is_digest_class: bool,
    ) -> Option<ContentSource> {
        let data = &mut self.request.data;
        let raw_data = if data.is_present() { data.take(&mut self.problems).map(RawJson::as_str) } else { Some("{}") };
        let raw_data = raw_data.map(|own| self.context.data.unwrap_or(own));
        let template_name = self.request.template.take(&mut self.problems)?;
        match self.context.content_check.pin_template(&template_name, locale) {
            Ok(template) => {
                let data = if is_digest_class {
                    digest_items::single_item_digest_data(raw_data?, self.context.now)
                } else {
                    raw_data?.to_owned()
                };
                let data = RawValue::from_string(data).ok()?;
                let cells = self.context.cells.cloned();
                let cells = if is_digest_class { Cells::for_digest(vec![cells]) } else { cells }.map(Box::new);
                Some(ContentSource::Template { template, data, envelope, cells, rules: RenderRules::CURRENT })
            }
            Err(problem) => {
                self.problems.add_transient(problem);
                None
            }
        }
    }

    /// Returns one slot per distinct address on `channels`, and reports missing content and unroutable devices.
    fn build_slots(
        &mut self,
        channels: &[ChannelKind],
        to: &Destinations,
        source: Option<&ContentSource>,
    ) -> Vec<AddressSlot> {
        let mut slots: Vec<AddressSlot> = Vec::new();
        for &channel in channels {
            for (name, address) in to.iter_slots(channel) {
                slots.push(AddressSlot { channel, name: name.into_owned(), address: Address(address.to_owned()) });
            }
            if let Some(ContentSource::Inline(content)) = source
                && let Some((pointer, detail)) = inline::find_missing_part(content, channel)
                && !self.problems.has_any_at(pointer)
                // A text that was refused is not also missing.
                && (pointer != "/content" || !["/content/text", "/content/html"].iter().any(|at| self.problems.has_any_at(at)))
            {
                // Transient for webhooks: a request with `"webhook": null` may have been accepted earlier, and its
                // retry must still be recognized as a duplicate.
                match channel {
                    ChannelKind::Webhook => self.problems.add_transient(FieldProblem::new(pointer, detail)),
                    _ => self.problems.add(pointer, detail),
                }
            }
        }
        if slots.len() > MAX_DELIVERIES {
            let detail = format!("must result in at most {MAX_DELIVERIES} deliveries, got {}", slots.len());
            self.problems.add("/to", detail);
        }
        self.check_device_routes(to, &slots);
        self.deduplicate_slots(slots)
    }

    /// Refuses an email from another tenant's domain. The only other source of a sender is the brand.
    fn check_sender(&mut self, source: Option<&ContentSource>, slots: &[AddressSlot]) {
        let tenant = &self.context.request_context.caller.tenant;
        let from = source.and_then(|source| source.inline_content()?.from.as_ref());
        let sender = self.context.relayed.and_then(|relayed| relayed.original.sender.as_ref());
        for (pointer, mailbox) in [("/content/from", from), ("/content/sender", sender)] {
            if let Some(mailbox) = mailbox
                && slots.iter().any(|slot| slot.channel == ChannelKind::Email)
                && self.context.policy.senders.belongs_to_other_tenant(tenant, mailbox)
            {
                let detail = "is on a domain that the operator has assigned to other tenants (senders.<name>.tenants)";
                self.problems.add_transient(FieldProblem::new(pointer, detail));
            }
        }
    }

    /// Keeps one slot per address, and reports duplicates. Stored devices with the same token are not reported, since
    /// the caller can neither see nor fix them.
    fn deduplicate_slots(&mut self, slots: Vec<AddressSlot>) -> Vec<AddressSlot> {
        if slots.len() < 2 {
            return slots;
        }
        let mut seen_addresses = HashSet::new();
        let mut unique_slots = Vec::with_capacity(slots.len());
        for slot in slots {
            if seen_addresses.insert((slot.channel, address::normalize(slot.channel, &slot.address.0).into_owned())) {
                unique_slots.push(slot);
            } else if !slot.name.starts_with(DEVICE_SLOT_PREFIX) {
                self.problems.add(slot_pointer(&slot), "duplicates another address in this notification");
            }
        }
        unique_slots
    }

    /// Checks that some provider serves the app of each device given in the request. A delivery to a stored device
    /// instead waits until such a provider is configured.
    fn check_device_routes(&mut self, to: &Destinations, slots: &[AddressSlot]) {
        let environment = &self.context.request_context.caller.environment;
        for slot in slots {
            let Some(device) = to.device(&slot.name).filter(|device| device.id.is_none()) else { continue };
            let route = self.context.policy.route(slot.channel, environment, &slot.address.0, device_scope(device));
            if route.is_err() {
                let detail =
                    format!("belongs to an app or environment that no provider in channels.{} serves", slot.channel);
                self.problems.add_transient(FieldProblem::new(slot_pointer(slot), detail));
            }
        }
    }

    fn read_collapse(&mut self) -> Option<Collapse> {
        let version = self.request.version.take(&mut self.problems);
        let key = self.request.collapse.take(&mut self.problems);
        if self.request.version.is_present() && !self.request.collapse.is_present() {
            self.problems.add("/version", "is allowed only together with collapse");
        }
        let caller = self.context.request_context.caller;
        key.map(|key| Collapse { key, version }.within(caller.only.as_ref().map(|_| caller.namespace.as_str())))
    }

    /// Rejects an intent older than the deduplication window, so that it is never mistaken for a new one. Returns
    /// whether it is too old.
    fn check_too_old(&mut self, class: Option<&Class>) -> bool {
        let intent_at = self.request.intent_at.take(&mut self.problems);
        let is_too_old = match (intent_at, class) {
            (Some(at), Some(class)) => self.context.now.since(at) > class.dedup_window,
            _ => false,
        };
        if is_too_old {
            let detail =
                "is older than the deduplication window, so it is no longer known whether this request is a duplicate";
            self.problems.add_transient(FieldProblem::new("/intent_at", detail));
        }
        is_too_old
    }
}
