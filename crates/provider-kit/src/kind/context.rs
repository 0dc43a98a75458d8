//! The input and output of building a provider.

use std::any::Any;
use std::sync::Arc;

use belfry_core::crypto::vault::Vault;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::provider::Provider;
use belfry_inbox::Inboxes;
use parking_lot::Mutex;
use secrecy::SecretString;

/// The dependencies available to a provider when it is built, besides its own settings.
pub struct BuildContext<'a> {
    pub clock: Arc<dyn Clock>,
    pub retained_state: &'a RetainedState,
    /// Where the provider's service should post receipts; `None` without a public URL.
    pub callback_url: Option<String>,
    /// Encrypted storage and signing keys; `None` in a [standalone](Self::standalone) context.
    pub vault: Option<Arc<Vault>>,
    /// `None` in a [standalone](Self::standalone) context.
    pub inboxes: Option<Arc<Inboxes>>,
    /// The node's outbox; `None` in a [standalone](Self::standalone) context.
    pub outbox: Option<BuiltProvider>,
    /// Empty in a [standalone](Self::standalone) context.
    pub brand_senders: BrandSenders,
    /// The name and owner of each sink that is told when a connection is revoked.
    pub connection_sinks: Vec<(String, Owner)>,
}

/// The brands' email domains and SMS senders, from the `[senders.<name>]` sections.
#[derive(Clone, Debug, Default)]
pub struct BrandSenders {
    pub domain_keys: Vec<DomainKey>,
    /// Every SMS sender that some tenant's brands may use.
    pub sms: Vec<String>,
}

/// The DKIM key of a sending domain.
#[derive(Clone, Debug)]
pub struct DomainKey {
    /// The tenants whose email may be signed with it.
    pub tenants: Vec<String>,
    /// In lower-case ASCII.
    pub domain: String,
    pub selector: String,
    pub pem: SecretString,
}

impl<'a> BuildContext<'a> {
    /// Returns the context for alerts and `doctor`, which must work without the store.
    pub fn standalone(clock: Arc<dyn Clock>, retained_state: &'a RetainedState) -> Self {
        Self {
            clock,
            retained_state,
            callback_url: None,
            vault: None,
            inboxes: None,
            outbox: None,
            brand_senders: BrandSenders::default(),
            connection_sinks: Vec::new(),
        }
    }
}

/// A provider that is ready to send.
#[derive(Clone)]
pub struct BuiltProvider {
    pub adapter: Arc<dyn Provider>,
    /// Maximum number of concurrent calls on one node.
    pub concurrency: u16,
}

impl BuiltProvider {
    pub fn new(adapter: impl Provider, concurrency: u16) -> Self {
        Self { adapter: Arc::new(adapter), concurrency }
    }
}

/// State that survives a reload, which rebuilds every provider: one value per type, shared by all providers.
#[derive(Default)]
pub struct RetainedState {
    values: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

impl RetainedState {
    /// Returns the value of type `T`, creating it on first use.
    pub fn get_or_default<T: Any + Default + Send + Sync>(&self) -> Arc<T> {
        let mut values = self.values.lock();
        if let Some(value) = values.iter().find_map(|value| Arc::clone(value).downcast::<T>().ok()) {
            return value;
        }
        let value = Arc::new(T::default());
        values.push(value.clone());
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retained_state_holds_one_value_per_type() {
        let state = RetainedState::default();
        let first_string = state.get_or_default::<String>();
        assert_eq!(*state.get_or_default::<u8>(), 0);
        assert!(Arc::ptr_eq(&first_string, &state.get_or_default::<String>()));
    }
}
