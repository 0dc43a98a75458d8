//! Leaves browsers out of a push that they would not display.

use belfry_core::message::{PushType, RenderedContent};
use belfry_domain::ChannelKind;
use belfry_domain::notification::ChannelSkipReason;
use belfry_request::fields::{FieldProblem, ProblemKind};

use crate::address_slot::AddressSlot;
use crate::submission::Submission;

/// Whether this is a web push that displays nothing. Safari unsubscribes a site after three of those.
pub(super) fn is_hidden_in_browser(slot: &AddressSlot, message: &RenderedContent) -> bool {
    slot.channel == ChannelKind::WebPush
        && matches!(message, RenderedContent::Push { settings, .. } if settings.push_type == PushType::Background)
}

/// Removes the browsers from a submission. If nothing is left, returns the problem of a recipient without a device.
pub(super) fn leave_out_browsers(submission: &mut Submission<'_>) -> Option<FieldProblem> {
    for index in (0..submission.slots.len()).rev() {
        if submission.slots[index].channel == ChannelKind::WebPush {
            submission.slots.remove(index);
            submission.content_hashes.remove(index);
            if index < submission.messages.len() {
                submission.messages.remove(index);
            }
        }
    }
    submission.skipped_channels.insert(ChannelKind::WebPush.name().to_owned(), ChannelSkipReason::Unsupported);
    let detail = "has only browsers, which get no push that displays nothing; give the push a title or a body";
    submission.slots.is_empty().then(|| FieldProblem::new("/to", detail).with_kind(ProblemKind::MissingAddress))
}
