//! Chooses a notification's channels: those named in the request, or else the first of its class's channels for which
//! there is an address.

use belfry_core::policy::Policy;
use belfry_domain::escalation::Escalation;
use belfry_domain::{ChannelKind, Class};
use belfry_request::closed_sets::ALL_PUSH_CHANNELS;
use belfry_request::fields::{FieldProblem, ProblemKind, Problems};
use belfry_request::json::RawJson;
use belfry_request::rules::{Reader, Rule};
use belfry_request::{closed_sets, rules};
use belfry_templates::inputs::Destinations;

use super::request::NewNotification;

/// Whether the problem is that the recipient has no address on a channel.
#[must_use]
pub fn is_missing_address(problem: &FieldProblem) -> bool {
    problem.kind == Some(ProblemKind::MissingAddress)
}

#[derive(Debug, Default)]
pub struct ChannelSelection {
    pub channels: Vec<ChannelKind>,
    /// The selected channels, and those that were skipped because they had no address or no provider.
    pub considered: Vec<ChannelKind>,
}

/// Selects the channels that the request names, else those of the escalation, else the class's first with an address.
pub fn select_channels(
    request: &mut NewNotification<'_>,
    class: Option<&Class>,
    (escalation, policy): (Option<&Escalation>, &Policy),
    to: &Destinations,
    problems: &mut Problems,
) -> ChannelSelection {
    match (escalation, class) {
        _ if request.channels.is_present() => select_named_channels(request, to, problems),
        (Some(escalation), _) => {
            let considered: Vec<_> = escalation.channels().collect();
            ChannelSelection {
                channels: policy.served_channels(&channels_with_address(&considered, to, problems)),
                considered,
            }
        }
        (None, Some(class)) => select_first_with_address(class, to, problems),
        (None, None) => ChannelSelection::default(),
    }
}

fn select_first_with_address(class: &Class, to: &Destinations, problems: &mut Problems) -> ChannelSelection {
    let Some(&selected_channel) = channels_with_address(&class.channels, to, problems).first() else {
        return ChannelSelection::default();
    };
    let skipped_channels = class.channels.iter().copied().take_while(|channel| *channel != selected_channel);
    ChannelSelection {
        channels: vec![selected_channel],
        considered: skipped_channels.chain([selected_channel]).collect(),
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
        let detail = format!("has no address for any channel of its class ({}){hint}", names.join(", "));
        problems.add_transient(FieldProblem::new("/to", detail).with_kind(ProblemKind::MissingAddress));
    }
    addressable_channels
}

fn select_named_channels(
    request: &mut NewNotification<'_>,
    to: &Destinations,
    problems: &mut Problems,
) -> ChannelSelection {
    let items = request.channels.take(problems).unwrap_or_default();
    let ChannelSelection { mut channels, mut considered } = ChannelSelection::default();
    for (index, requested_channels) in rules::valid_items(items) {
        let pointer = || format!("/channels/{index}");
        let addressable_channels = || requested_channels.iter().copied().filter(|channel| to.has_address(*channel));
        if addressable_channels().next().is_none()
            && problems.permanent.iter().all(|problem| !problem.pointer.starts_with("/to"))
        {
            report_missing_address(pointer(), requested_channels, to, problems);
            // Select the channel anyway, so that its content is still validated.
            channels.extend(requested_channels.first());
        } else if addressable_channels().any(|channel| channels.contains(&channel)) {
            problems.add(pointer(), "names a channel twice");
        } else {
            channels.extend(addressable_channels());
        }
        considered.extend(requested_channels);
    }
    ChannelSelection { channels, considered }
}

/// Reports a channel without an address. For a stored recipient the problem is transient, since the profile can change.
fn report_missing_address(pointer: String, channels: &[ChannelKind], to: &Destinations, problems: &mut Problems) {
    match to.recipient {
        Some(_) => {
            let missing = if channels.iter().any(|channel| channel.has_destinations()) {
                "destination for it, or only ones for other brands"
            } else {
                "usable address for it"
            };
            let detail = format!("has no address in /to, and the stored recipient has no {missing}");
            problems.add_transient(FieldProblem::new(pointer, detail).with_kind(ProblemKind::MissingAddress));
        }
        None => problems
            .add_permanent(FieldProblem::new(pointer, "has no address in /to").with_kind(ProblemKind::MissingAddress)),
    }
}

/// A request's `channels`, with `item` as the rule for each.
pub fn channel_list<'a, T>(item: Rule<impl Reader<'a, T>>) -> Rule<impl Reader<'a, Vec<Option<T>>>> {
    rules::sparse_list(ChannelKind::ALL.len() + 1, item).then(|items, problems| {
        if items.is_empty() {
            problems.add("", "must name at least one channel, or be omitted");
        }
        Some(items)
    })
}

pub(super) fn named_channels<'a>() -> Rule<impl Reader<'a, Vec<Option<&'static [ChannelKind]>>>> {
    channel_list(rules::identifier(parse_channel))
        .doc_as::<closed_sets::ChannelAsked>()
        .doc_bounds(1..=ChannelKind::ALL.len())
}

/// Parses one entry of `channels`. Returns a list because `push` expands to every push channel.
pub fn parse_channel(name: &str) -> Result<&'static [ChannelKind], String> {
    if name == ALL_PUSH_CHANNELS {
        return Ok(&ChannelKind::PUSH);
    }
    ChannelKind::ALL.iter().find(|channel| channel.name() == name).map(std::slice::from_ref).ok_or_else(|| {
        let names: Vec<_> = ChannelKind::ALL.iter().map(|channel| channel.name()).collect();
        format!("must be one of {} or {ALL_PUSH_CHANNELS}", names.join(", "))
    })
}

/// Returns a channel that version 0.2 lacks, if the `notification` of a broadcast or schedule names one or has content
/// for one.
#[must_use]
pub fn find_newer_channel(request: RawJson<'_>) -> Option<&'static str> {
    let notification = request.member("notification")?;
    ChannelKind::find_newer(ChannelKind::matching(|channel| {
        let is_named = |list: RawJson<'_>| list.items().any(|item| item.text().as_deref() == Some(channel.name()));
        notification.member("channels").is_some_and(is_named)
            || notification.member("content").and_then(|content| content.member(channel.name())).is_some()
    }))
}
