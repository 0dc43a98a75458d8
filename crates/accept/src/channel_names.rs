//! Parses a request's `channels`.

use belfry_domain::ChannelKind;
use belfry_request::closed_sets::ALL_PUSH_CHANNELS;
use belfry_request::rules::{Reader, Rule};
use belfry_request::{closed_sets, rules};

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
