//! Gives each token one device, and evicts the devices that lose a token or make room.

use belfry_core::loss_gate::ServerPin;
use belfry_core::policy::Route;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{Device, MAX_DEVICES};
use belfry_core::store_rules::devices;
use belfry_domain::UnixMs;

use super::StampedDevice;
use crate::codec::Result;
use crate::codec::layout::NAME_DIGEST_LEN;
use crate::store::RedisStore;
use crate::tokens::{DeviceLocation, Registration};

impl RedisStore {
    /// Returns the other stored devices that are listed with this device's kind and normalised token.
    pub(super) async fn read_holders(
        &self,
        owner: &Owner,
        device: &Device,
        location: &DeviceLocation,
    ) -> Result<Vec<(DeviceLocation, StampedDevice)>> {
        let key = self.holders_key(owner, device);
        let mut holders = Vec::new();
        for listed in self.list_holders(&key, location).await? {
            if listed.location == *location {
                continue;
            }
            let stored = self.read_stamped_device(&listed.location).await?;
            holders.extend(
                stored
                    .filter(|stored| self.holders_key(owner, &stored.device) == key)
                    .map(|stored| (listed.location, stored)),
            );
        }
        Ok(holders)
    }

    /// Lists a stored device as a holder of its token, and removes the holders that have lost the token. Returns when this
    /// device lost it, if it did, and the keys that were written.
    pub(super) async fn evict_other_holders(
        &self,
        owner: &Owner,
        device: &Device,
        registration: &Registration,
        routes: &[Route],
    ) -> Result<(Option<UnixMs>, Vec<Vec<u8>>)> {
        let key = self.holders_key(owner, device);
        let mut listed_holders = self.join_holders(&key, registration).await?;
        listed_holders.sort_by_key(|listed| listed.location.encode());
        let mut holders = Vec::new();
        for listed in listed_holders {
            match self.read_stamped_device(&listed.location).await? {
                Some(stored) if self.holders_key(owner, &stored.device) == key => {
                    holders.push((listed.location, stored))
                }
                _ => self.release_token(&key, &listed).await?,
            }
        }
        let mut written_keys = vec![key];
        let mut lost_at = None;
        for (holder, stored) in &holders {
            let taken_at =
                devices::token_taken_at(&stored.device, holders.iter().map(|(_, other)| &other.device), routes);
            if taken_at.is_some() {
                self.evict_device(owner, holder.recipient_digest, stored).await?;
                written_keys.push(self.key_names.recipient(&holder.recipient_digest));
            }
            if *holder == registration.location {
                lost_at = taken_at;
            }
        }
        Ok((lost_at, written_keys))
    }

    /// Removes a dead device or a Live Activity if the recipient is at the limit. Returns whether there may be room now.
    pub(super) async fn make_room(&self, owner: &Owner, recipient_digest: [u8; NAME_DIGEST_LEN]) -> Result<bool> {
        let (_, stored) = self.read_recipient_hash(&recipient_digest).await?;
        if stored.len() >= MAX_DEVICES {
            let Some(index) = devices::device_to_evict(stored.iter().map(|stored| &stored.device)) else {
                return Ok(false);
            };
            self.evict_device(owner, recipient_digest, &stored[index]).await?;
        }
        Ok(true)
    }

    /// Removes a device unless it has registered again. The indexes follow, so that a retry still finds the device.
    async fn evict_device(
        &self,
        owner: &Owner,
        recipient_digest: [u8; NAME_DIGEST_LEN],
        stored: &StampedDevice,
    ) -> Result<()> {
        let location = DeviceLocation { recipient_digest, device_id: stored.device.id.clone() };
        let args = vec![b"0".to_vec(), location.hash_field(), stored.stamp.clone().into_bytes()];
        self.delete_stamped_devices(owner, &self.key_names.recipient(&recipient_digest), args, None).await?;
        let registration = Registration { location, stamp: stored.stamp.clone() };
        self.release_token(&self.token_key(owner, &stored.device), &registration).await?;
        self.release_token(&self.holders_key(owner, &stored.device), &registration).await
    }

    /// Assigns the token to a registration whose device is already written, and removes the token's previous devices.
    /// Returns false if ownership cannot be determined and the registration must start over.
    pub(super) async fn transfer_token(
        &self,
        pin: ServerPin<'_>,
        owner: &Owner,
        token_key: &[u8],
        registration: &Registration,
    ) -> Result<bool> {
        let Some(previous_holders) = self.take_token(token_key, registration).await? else { return Ok(false) };
        let mut written_keys =
            vec![self.key_names.recipient(&registration.location.recipient_digest), token_key.to_vec()];
        for holder in previous_holders {
            let key = self.key_names.recipient(&holder.location.recipient_digest);
            let args = vec![b"0".to_vec(), holder.location.hash_field(), holder.stamp.clone().into_bytes()];
            // Delete the previous device only if its stamp is unchanged. Otherwise it has been registered again, and
            // that registration updates the token index itself.
            self.delete_stamped_devices(owner, &key, args, None).await?;
            self.release_token(token_key, &holder).await?;
            written_keys.push(key);
        }
        self.wait_until_keys_durable(pin, written_keys).await?;
        Ok(true)
    }
}
