//! Hashes login codes and voids two kinds: those that went to an address or a device which has since left the profile,
//! and those from before the live store went back, which may have been used since.
//!
//! A code's time says whether it is that old. If the clock was set back, a new code can have the time of an old one, so
//! its hash then includes the loss.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::last_loss::LastLoss;
use belfry_core::loss_gate::{GatedRead, Sending};
use belfry_core::platform::Platform;
use belfry_core::policy::removals::Removals;
use belfry_core::ports::StoreError;
use belfry_domain::login_code::LoginCodeState;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, Key, UnixMs};
use belfry_request::caller::Caller;
use futures::future::try_join_all;

use super::{CODE_CLASS, CodeScope, OtpService};

pub(super) struct CodeValidity<'a> {
    platform: &'a Platform,
    document_key: Key,
    read: GatedRead<'a>,
    last_loss: Option<LastLoss>,
    removals: Removals,
    /// When the latest code was sent to a device that the recipient no longer has, or when they were erased.
    void_until: Option<UnixMs>,
}

impl<'a> CodeValidity<'a> {
    /// Call this before reading the document.
    pub async fn load(service: &'a OtpService, caller: &Caller, scope: &CodeScope) -> Result<Self, StoreError> {
        let platform = &*service.platform;
        let read = platform.loss_gate.begin_read();
        let owner = caller.owner();
        let document_key = scope.document_key(caller);
        let removals_key = Removals::key(&platform.secret, &owner, &scope.recipient);
        let (removals, state) =
            tokio::join!(platform.vault.get(removals_key), platform.vault.get::<LoginCodeState>(document_key));
        let removals: Removals = removals.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default();
        let ids = Vec::from_iter(state?.iter().flat_map(LoginCodeState::notifications));
        let deliveries = service.deliveries.without_history();
        let records = try_join_all(ids.into_iter().map(|id| deliveries.read(&owner, id))).await?;
        let erased_at = match records.iter().any(Option::is_none) {
            true => service.loader.recipients.erased_at(&owner, &scope.recipient).await?,
            false => None,
        };
        let has_device =
            |record: &NotificationRecord| record.deliveries.iter().any(|own| own.stored_device_id().is_some());
        let mut pushes = Vec::from_iter(records.into_iter().flatten().filter(has_device));
        if !pushes.is_empty() {
            let stored = service.loader.recipients.get_recipient(&owner, &scope.recipient).await?.unwrap_or_default();
            pushes.retain(|record| removals.has_lost_address_of(record, &stored.devices));
        }
        let void_until = pushes.iter().map(|record| record.notification.created_at).chain(erased_at).max();
        // The reads above may have revealed it.
        let last_loss = platform.loss_gate.last_loss();
        Ok(Self { platform, document_key, read, last_loss, removals, void_until })
    }

    fn hash(&self, label: &str, text: &str) -> Key {
        let hash = self.platform.secret.hash(&[label.as_bytes(), self.document_key.as_bytes(), text.as_bytes()]);
        Key::from_bytes(std::array::from_fn(|index| hash[index]))
    }

    pub fn hash_of_binding(&self, text: &str) -> Key {
        self.hash("code binding", text)
    }

    fn mac(&self, digits: &str, binding: Option<Key>, loss: Option<LastLoss>) -> Key {
        let bound = binding.map(|binding| format!(" for {binding}")).unwrap_or_default();
        let after = loss.map(|loss| format!(" after {}", loss.until.0)).unwrap_or_default();
        self.hash(&format!("code{bound}{after}"), digits)
    }

    pub fn mac_of_new_code(&self, digits: &str, binding: Option<Key>, now: UnixMs) -> Key {
        self.mac(digits, binding, self.last_loss.filter(|loss| loss.may_affect(now)))
    }

    pub fn mac_of_guess(&self, digits: &str, binding: Option<Key>, state: &LoginCodeState) -> Key {
        let mac_with_loss = self.last_loss.map(|loss| self.mac(digits, binding, Some(loss)));
        mac_with_loss.filter(|mac| state.has_code(*mac)).unwrap_or_else(|| self.mac(digits, binding, None))
    }

    fn lifetime(&self) -> Duration {
        let policy = (self.platform.policy)();
        let class_expiry = policy.classes.get(CODE_CLASS).map(|class| class.expiry);
        class_expiry.into_iter().fold(policy.login_code_rules.validity, Ord::min)
    }

    /// Voids each code if an address that it may have gone to has left the profile since it was issued. That includes
    /// `next_addresses`, or a resend to one of them would deliver a code that its check refuses.
    pub fn void_misdirected_codes(&self, state: &mut LoginCodeState, next_addresses: &BTreeMap<ChannelKind, String>) {
        let lifetime = self.lifetime();
        let hashes = Vec::from_iter(state.address_hashes().chain(next_addresses.values()).cloned());
        state.void_codes(|code| {
            let issued_at = code.expires_at.minus(lifetime);
            Some(issued_at) <= self.void_until
                || hashes.iter().any(|hash| self.removals.block_reason(hash, issued_at).is_some())
        });
    }

    /// Fails until it is known whether the store has gone back. If Postgres takes too long to say, older codes are void.
    pub fn void_lost_codes(&self, state: &mut LoginCodeState) -> Result<(), StoreError> {
        self.read.verify()?;
        let lifetime = self.lifetime();
        let unverified = match self.platform.loss_gate.sending() {
            Sending::DueAfter(returned_at) => {
                Some(LastLoss { until: UnixMs(i64::MAX), returned_at, detected_at: self.platform.clock.now() })
            }
            _ => None,
        };
        state.void_codes(|code| {
            let issued_at = code.expires_at.minus(lifetime);
            let is_lost = |loss: LastLoss| {
                loss.may_affect(issued_at) && code.mac != self.mac(&code.digits, code.binding, Some(loss))
            };
            self.last_loss.into_iter().chain(unverified).any(is_lost)
        });
        Ok(())
    }
}
