//! The holders of an address are the stored recipients who have it. In a class with `unsubscribe`, their opt-outs also
//! stop a message that is sent to the address alone.

use async_trait::async_trait;
use belfry_domain::preferences::Preferences;
use belfry_domain::{Delivery, Notification};

use crate::message::Address;
use crate::ports::StoreError;
use crate::ports::deliveries::Owner;

/// An email address or phone number whose holders decide about a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldAddress {
    pub owner: Owner,
    pub address: Address,
}

/// Someone whose opt-outs apply to an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// For a former holder, this is a [stand-in](super::retained::RetainedOptOuts::former_holder).
    pub id: String,
    /// For a former holder, the preferences that decide at this address.
    pub former: Option<Box<Preferences>>,
}

#[async_trait]
pub trait HolderSource: Send + Sync + 'static {
    /// Returns the delivery's email address or phone number, if the message names no recipient for it. `inputs` are the
    /// notification's render inputs.
    fn address_sent_alone(&self, delivery: &Delivery, notification: &Notification, inputs: &str)
    -> Option<HeldAddress>;

    /// Returns each address's holders, in order. If there are none but a guest, it adds the former holders.
    async fn find_holders(&self, addresses: &[HeldAddress]) -> Vec<Result<Vec<Holder>, StoreError>>;
}
