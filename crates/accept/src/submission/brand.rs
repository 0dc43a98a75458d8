//! Chooses the brand whose values are stored (frozen) with a notification.

use belfry_core::brand::Brand;
use belfry_directory::brands::UNKNOWN_BRAND;
use belfry_domain::ChannelKind;
use belfry_request::fields::{FieldProblem, Problems};

use crate::address_slot::AddressSlot;
use crate::request::NewNotification;
use crate::submission::ValidationContext;

/// Returns the brand to store with the notification, and checks its senders for the channels in `slots`. Problems that
/// depend on stored brands or on the configuration are marked transient, so that a retry of an accepted request is
/// still answered as a duplicate.
pub(super) fn read_brand(
    request: &mut NewNotification<'_>,
    context: ValidationContext<'_>,
    slots: &[AddressSlot],
    problems: &mut Problems,
) -> Option<Box<Brand>> {
    let id = match request.brand.is_present() {
        true => Some(request.brand.take(problems)?),
        false => None,
    };
    let Some(brand) = context.request_context.brands.get(id.as_deref()) else {
        if id.is_some() {
            problems.add_transient(FieldProblem::new("/brand", UNKNOWN_BRAND));
        }
        return None;
    };
    // Checked again here, because the operator may have withdrawn a sender since the brand was stored.
    let (senders, tenant) = (&context.policy.senders, &context.request_context.caller.tenant);
    let uses_channel = |channel: ChannelKind| slots.iter().any(|slot| slot.channel == channel);
    let sender_errors = [
        ("from", uses_channel(ChannelKind::Email).then(|| senders.email_error(tenant, brand)).flatten()),
        ("sms_from", uses_channel(ChannelKind::Sms).then(|| senders.sms_error(tenant, brand)).flatten()),
    ];
    for (field, error) in sender_errors.into_iter().filter_map(|(field, error)| Some((field, error?))) {
        let detail = format!("cannot be used: the `{field}` of brand {} {error}", brand.id);
        problems.add_transient(FieldProblem::new("/brand", detail));
    }
    Some(Box::new(brand.frozen()))
}
