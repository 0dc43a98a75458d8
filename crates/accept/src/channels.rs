//! Chooses a notification's channels: those named in the request, or else the first of its class's channels for which
//! there is an address. A channel that has no provider is skipped, unless the outbox may stand in for it.

use belfry_core::policy::Policy;
use belfry_domain::escalation::Escalation;
use belfry_domain::notification::{ChannelSkipReason, SkippedChannels};
use belfry_domain::{ChannelKind, Class};
use belfry_request::closed_sets::ALL_PUSH_CHANNELS;
use belfry_request::fields::{FieldProblem, ProblemKind, Problems};
use belfry_templates::inputs::Destinations;

use crate::request::NewNotification;
use crate::stored_recipients::StoredRecipients;

/// Whether the problem is that the recipient has no address on a channel.
#[must_use]
pub fn is_missing_address(problem: &FieldProblem) -> bool {
    problem.kind == Some(ProblemKind::MissingAddress)
}

/// Whether the problem is that a channel has no provider.
#[must_use]
pub fn is_missing_provider(problem: &FieldProblem) -> bool {
    problem.kind == Some(ProblemKind::NoProvider)
}

/// Returns the reason for which a workflow skips a channel, if the problem is a missing address or provider.
#[must_use]
pub fn unusable_channel_reason(problem: &FieldProblem) -> Option<ChannelSkipReason> {
    match problem.kind? {
        ProblemKind::MissingAddress => Some(ChannelSkipReason::NoAddress),
        ProblemKind::NoProvider => Some(ChannelSkipReason::NoProvider),
        _ => None,
    }
}

/// Returns the problem of a message whose channels have no provider.
#[must_use]
pub fn missing_provider(pointer: impl Into<String>, channels: &[ChannelKind]) -> FieldProblem {
    let names = Vec::from_iter(channels.iter().map(|channel| channel.name())).join(" or ");
    let detail = format!("needs a provider for {names}; add one, or use a test key to send to the outbox");
    FieldProblem::new(pointer, detail).with_kind(ProblemKind::NoProvider)
}

/// The addresses of a request, and what decides whether they can be sent to.
#[derive(Clone, Copy)]
pub struct Addressing<'a> {
    pub to: &'a Destinations,
    /// The stored recipients that the request names.
    pub recipients: &'a StoredRecipients,
    pub policy: &'a Policy,
    pub environment: &'a str,
    /// The channels whose providers would refuse this message.
    pub unsendable: &'a [ChannelKind],
    /// Whether a named channel without a provider is a problem, although another can be used.
    pub needs_named_channels: bool,
}

impl Addressing<'_> {
    fn lacks_provider(self, channel: ChannelKind) -> bool {
        self.unsendable.contains(&channel)
            || self.policy.requires_provider
                && (self.to.iter_slots(channel))
                    .any(|(_, address)| self.policy.lacks_provider(channel, self.environment, address))
    }

    fn can_send(self, channel: ChannelKind) -> bool {
        self.to.has_address(channel) && !self.lacks_provider(channel)
    }

    /// Returns those of `channels` that have an address and a provider, and reports a problem if there are none.
    fn usable_channels(self, channels: &[ChannelKind], problems: &mut Problems) -> Vec<ChannelKind> {
        let mut usable_channels = channels_with_address(channels, self.to, problems);
        let unserved = Vec::from_iter(usable_channels.extract_if(.., |channel| self.lacks_provider(*channel)));
        if usable_channels.is_empty() && !unserved.is_empty() {
            problems.add_transient(missing_provider("/channels", &unserved));
        }
        usable_channels
    }

    fn skipped_for_provider(self, channels: &[ChannelKind]) -> SkippedChannels {
        let unserved = channels.iter().filter(|channel| self.lacks_provider(**channel));
        unserved.map(|channel| (channel.name().to_owned(), self.unserved_reason(&[*channel]))).collect()
    }

    fn unserved_reason(self, channels: &[ChannelKind]) -> ChannelSkipReason {
        let is_unsendable = channels.iter().any(|channel| self.unsendable.contains(channel));
        if is_unsendable { ChannelSkipReason::Unsupported } else { ChannelSkipReason::NoProvider }
    }
}

#[derive(Debug, Default)]
pub struct ChannelSelection {
    pub channels: Vec<ChannelKind>,
    /// The selected channels, and those that were skipped because they had no address or no provider.
    pub considered: Vec<ChannelKind>,
    /// The named channels that `partial` has left out, and the channels that were passed over for lack of a provider.
    pub skipped: SkippedChannels,
}

impl ChannelSelection {
    /// Whether the request is served in full by some of these channels.
    pub(crate) fn needs_only(&self, channels: &[ChannelKind]) -> bool {
        !self.channels.is_empty()
            && self.skipped.is_empty()
            && self.channels.iter().all(|channel| channels.contains(channel))
    }
}

/// Selects the channels that the request names, else those of the escalation, else the class's first with an address.
pub fn select_channels(
    request: &mut NewNotification<'_>,
    class: Option<&Class>,
    escalation: Option<&Escalation>,
    addressing: Addressing<'_>,
    problems: &mut Problems,
) -> ChannelSelection {
    match (escalation, class) {
        _ if request.channels.is_present() => select_named_channels(request, addressing, problems),
        (Some(escalation), _) => {
            let considered: Vec<_> = escalation.channels().collect();
            ChannelSelection {
                channels: addressing.policy.served_channels(&addressing.usable_channels(&considered, problems)),
                skipped: addressing.skipped_for_provider(&considered),
                considered,
            }
        }
        (None, Some(class)) => select_first_usable(class, addressing, problems),
        (None, None) => ChannelSelection::default(),
    }
}

fn select_first_usable(class: &Class, addressing: Addressing<'_>, problems: &mut Problems) -> ChannelSelection {
    let Some(&selected_channel) = addressing.usable_channels(&class.channels, problems).first() else {
        return ChannelSelection::default();
    };
    // A class's `push` is stored as the list of push channels, and selects every device.
    let is_all_push = selected_channel.is_push()
        && class.channels.windows(ChannelKind::PUSH.len()).any(|run| run == ChannelKind::PUSH);
    let selected = if is_all_push { &ChannelKind::PUSH[..] } else { std::slice::from_ref(&selected_channel) };
    let skipped_channels = class.channels.iter().copied().take_while(|channel| !selected.contains(channel));
    let considered: Vec<_> = skipped_channels.chain(selected.iter().copied()).collect();
    ChannelSelection {
        channels: selected.iter().copied().filter(|channel| addressing.can_send(*channel)).collect(),
        skipped: addressing.skipped_for_provider(&considered),
        considered,
    }
}

/// Returns the channels for which `to` has an address, and reports a problem if there are none.
fn channels_with_address(
    class_channels: &[ChannelKind],
    to: &Destinations,
    problems: &mut Problems,
) -> Vec<ChannelKind> {
    let addressable_channels: Vec<_> =
        class_channels.iter().copied().filter(|channel| to.has_address(*channel)).collect();
    // Report a missing address only if the request's addresses could be parsed.
    if addressable_channels.is_empty() && problems.permanent.is_empty() {
        let names: Vec<_> = class_channels.iter().map(|channel| channel.name()).collect();
        let unnamed = ChannelKind::matching(|channel| channel.has_destinations() && to.has_address(channel)).next();
        let hint =
            unnamed.map(|channel| format!("; name the channel {channel} to use its address")).unwrap_or_default();
        let selection = crate::push::selection_hint(to, class_channels);
        let detail = format!("has no address for any channel of its class ({}){selection}{hint}", names.join(", "));
        problems.add_transient(FieldProblem::new("/to", detail).with_kind(ProblemKind::MissingAddress));
    }
    addressable_channels
}

fn select_named_channels(
    request: &mut NewNotification<'_>,
    addressing: Addressing<'_>,
    problems: &mut Problems,
) -> ChannelSelection {
    let to = addressing.to;
    let items = request.channels.take(problems).unwrap_or_default();
    let ChannelSelection { mut channels, mut considered, mut skipped } = ChannelSelection::default();
    let can_send_others = || items.iter().flatten().copied().flatten().any(|channel| addressing.can_send(*channel));
    let hint = || if can_send_others() { "; set `partial` to send on the other channels" } else { "" };
    for (index, requested_channels) in items.iter().enumerate().filter_map(|(index, item)| Some((index, (*item)?))) {
        let pointer = || format!("/channels/{index}");
        let addressable_channels = || requested_channels.iter().copied().filter(|channel| to.has_address(*channel));
        let usable_channels = || requested_channels.iter().copied().filter(|channel| addressing.can_send(*channel));
        let lacks_address = addressable_channels().next().is_none();
        let is_unusable = usable_channels().next().is_none();
        let may_skip = request.partial == Some(true) || !lacks_address && !addressing.needs_named_channels;
        if is_unusable && may_skip && can_send_others() {
            let name = if let [channel] = requested_channels { channel.name() } else { ALL_PUSH_CHANNELS };
            let reason = if lacks_address {
                ChannelSkipReason::NoAddress
            } else {
                addressing.unserved_reason(requested_channels)
            };
            skipped.insert(name.to_owned(), reason);
        } else if lacks_address && problems.permanent.iter().all(|problem| !problem.pointer.starts_with("/to")) {
            report_missing_address(pointer(), requested_channels, addressing, hint(), problems);
            // Select the channel anyway, so that its content is still validated.
            channels.extend(requested_channels.first());
        } else if is_unusable && !lacks_address {
            problems.add_transient(missing_provider(pointer(), &Vec::from_iter(addressable_channels())));
        } else if usable_channels().any(|channel| channels.contains(&channel)) {
            problems.add(pointer(), "names a channel twice");
        } else {
            channels.extend(usable_channels());
            // `push` reaches the devices whose kind has a provider.
            skipped.extend(addressing.skipped_for_provider(requested_channels));
        }
        considered.extend(requested_channels);
    }
    ChannelSelection { channels, considered, skipped }
}

/// Reports a channel without an address. For a stored recipient the problem is transient, since the profile can change.
fn report_missing_address(
    pointer: String,
    channels: &[ChannelKind],
    addressing: Addressing<'_>,
    hint: &str,
    problems: &mut Problems,
) {
    let to = addressing.to;
    let hint = [crate::push::selection_hint(to, channels), hint].concat();
    match &to.recipient {
        Some(id) => {
            let cause = if addressing.recipients.person(id).is_none() {
                "no recipient is stored with this id: it was never created, or it was deleted"
            } else if channels.iter().any(|channel| channel.has_destinations()) {
                "the stored recipient has no destination for it, or only ones for other brands"
            } else {
                "the stored recipient has no usable address for it"
            };
            let detail = format!("has no address in /to, and {cause}{hint}");
            problems.add_transient(FieldProblem::new(pointer, detail).with_kind(ProblemKind::MissingAddress));
        }
        None => problems.add_permanent(
            FieldProblem::new(pointer, format!("has no address in /to{hint}")).with_kind(ProblemKind::MissingAddress),
        ),
    }
}
