//! Renders a delivery that has followed its recipient's profile. The stored inputs stay as they were accepted.

use belfry_domain::Delivery;

use crate::inputs::{ContentSource, RenderInputs};

impl RenderInputs {
    /// Replaces the address and the links with those that the delivery has followed the profile to, if it has.
    pub fn apply_new_address(&mut self, delivery: &Delivery) {
        let Some(new_address) = delivery.followed_address() else { return };
        let address = match delivery.channel.uses_phone() {
            true => self.to.phone.as_mut(),
            false => self.to.email.as_mut().map(|mailbox| &mut mailbox.email),
        };
        if let Some(address) = address {
            new_address.clone_into(&mut address.0);
        }
        let new_token = delivery.new_address.as_ref().and_then(|new| new.link_token.as_ref());
        let token = self.links.as_mut().and_then(|links| links.tokens.get_mut(&delivery.slot));
        let Some((token, new_token)) = token.zip(new_token) else { return };
        if let ContentSource::Inline(inline) = &mut self.source {
            // The unsubscribe footer is part of the content.
            for body in inline.text.iter_mut().chain(&mut inline.html) {
                *body = body.replace(token.as_str(), new_token);
            }
        }
        token.clone_from(new_token);
    }
}
