//! The holders of an address are the stored recipients who have it. In a class with `unsubscribe`, their opt-outs also
//! stop a message that is sent to the address alone.

use async_trait::async_trait;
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

#[async_trait]
pub trait HolderSource: Send + Sync + 'static {
    /// Returns the delivery's email address or phone number, if the message names no recipient for it. `inputs` are the
    /// notification's render inputs.
    fn address_sent_alone(&self, delivery: &Delivery, notification: &Notification, inputs: &str)
    -> Option<HeldAddress>;

    /// Returns the ids of each address's holders, in order. If there are none but a guest, it adds stand-ins for its
    /// former holders.
    async fn find_holders(&self, addresses: &[HeldAddress]) -> Vec<Result<Vec<String>, StoreError>>;
}
