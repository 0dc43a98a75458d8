//! The rules for `to.app`, `to.activity` and `badge_from`.

use belfry_core::message::{PushType, RenderedContent};
use belfry_domain::ChannelKind;
use belfry_request::fields::FieldProblem;
use belfry_templates::inputs::Destinations;
use belfry_templates::push::PushFormat;

use crate::address_slot::AddressSlot;
use crate::push_types::TokenSelection;

/// Applies `to.app`, `to.activity` and the push type to the devices that the request itself lists.
pub(crate) fn with_selected_devices(mut to: Destinations, tokens: &mut TokenSelection) -> Destinations {
    let mut devices = std::mem::take(&mut to.devices);
    devices.retain(|device| to.selects_device(device.app.as_deref(), device.activity.as_deref()));
    tokens.retain(&mut devices, |device| (device.kind, device.push_type));
    // Only a stored device's type is compared again before the call.
    devices.iter_mut().filter(|device| device.id.is_none()).for_each(|device| device.push_type = None);
    Destinations { devices, ..to }
}

/// Returns the push format to store. A notification without push stores only the app of its inbox message.
pub(crate) fn freeze_selection(to: &mut Destinations, slots: &[AddressSlot]) -> PushFormat {
    if !slots.iter().any(|slot| slot.channel.is_push()) {
        to.devices.retain(|device| device.activity.is_none());
        to.app.take_if(|_| slots.iter().all(|slot| slot.channel != ChannelKind::Inbox));
        to.activity = None;
        if to.app.is_some() { PushFormat::V3 } else { PushFormat::default() }
    } else {
        PushFormat::V3
    }
}

/// Returns a hint for a missing device, if `to.app` or `to.activity` may have filtered it out.
pub(crate) fn selection_hint(to: &Destinations, channels: &[ChannelKind]) -> &'static str {
    match (&to.app, &to.activity) {
        _ if !channels.iter().any(|channel| channel.is_push()) => "",
        (None, None) => "",
        (Some(_), None) => "; no live device has the `app` in /to/app",
        (None, Some(_)) => "; no live device has the `activity` in /to/activity",
        (Some(_), Some(_)) => "; no live device has both the `app` and the `activity` in /to",
    }
}

/// Returns why this message cannot go to `to`, if it is a push that cannot.
pub(crate) fn check_addressing(to: &Destinations, message: &RenderedContent) -> Option<FieldProblem> {
    let RenderedContent::Push { settings, .. } = message else { return None };
    if to.activity.is_some() && settings.push_type != PushType::LiveActivity {
        return Some(FieldProblem::new("/to/activity", "requires a push whose `apns.push_type` is `liveactivity`"));
    }
    (settings.has_unread_badge && to.recipient.is_none())
        .then(|| FieldProblem::new("/to/recipient", "is required for a push with `badge_from`"))
}
