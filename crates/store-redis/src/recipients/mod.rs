//! Stored recipients: one hash each, sharded by recipient and excluded from the shard's delivery sequence and failover
//! recovery. Values are modified in Rust and written with compare-and-set.

mod device_import;
pub(crate) mod lookups;
mod script_calls;
mod token_holders;

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use belfry_core::policy::Route;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::Change;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::recipients::{
    DeadToken, DeadTokensPage, Device, DeviceRef, HolderPage, IMPORTED_AT, ImportDeviceResult, MAX_RECIPIENT_PAGE_SIZE,
    NewDevice, Profile, ProfileSwap, Recipient, RecipientPage, RecipientStore, RegisterDeviceResult, TokenHolder,
};
use belfry_core::store_rules::devices::{self, TokenInvalidation};
use belfry_core::stored;
use belfry_domain::{ChannelKind, UnixMs};
use futures::future::join_all;
use redis::Value;

use self::lookups::RecipientLookup;
use self::script_calls::DeviceWriteResult;
use crate::codec::layout::NAME_DIGEST_LEN;
use crate::codec::{Result, corrupt, parse_shard_cursor};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::RedisStore;
use crate::tokens::{DeviceLocation, Registration, recipient_digest};

/// Maximum number of attempts to update a device that is being modified concurrently.
const MAX_CAS_ATTEMPTS: usize = 16;

pub(super) const PROFILE_FIELD: &[u8] = b"p";
const DEVICE_FIELD_PREFIX: &str = "d:";

/// A device as stored in its hash field.
pub(super) struct StampedDevice {
    /// Unique id of the device's latest registration. Deletes compare it to detect a newer registration.
    stamp: String,
    device: Device,
    encoded: Vec<u8>,
}

impl StampedDevice {
    fn decode(encoded: Vec<u8>) -> Result<Self> {
        let parts = std::str::from_utf8(&encoded).ok().and_then(|encoded| encoded.split_once(' '));
        let (stamp, body) = parts.ok_or_else(|| corrupt("a device"))?;
        let device = stored::decode("a device", body.as_bytes())?;
        Ok(Self { stamp: stamp.to_owned(), device, encoded })
    }

    pub(super) fn encode(stamp: &str, device: &Device) -> Result<Vec<u8>> {
        let mut encoded = format!("{stamp} ").into_bytes();
        serde_json::to_writer(&mut encoded, device)
            .map_err(|_| StoreError::Corrupt("cannot serialize a device".into()))?;
        Ok(encoded)
    }
}

/// Builds a recipient's entry in the owner's index: the recipient's digest followed by its name.
pub(super) fn index_member(owner: &Owner, recipient: &str) -> Vec<u8> {
    [recipient_digest(owner, recipient).as_slice(), recipient.as_bytes()].concat()
}

fn contention_error() -> StoreError {
    StoreError::Unavailable("too many concurrent updates to this device".into())
}

/// A recipient's profile and devices. The profile is not decoded, so that it can be deleted whichever version wrote it.
type RecipientHash = (Option<Vec<u8>>, Vec<StampedDevice>);

fn parse_recipient_hash(hash: Value) -> Result<RecipientHash> {
    let (mut profile, mut devices) = (None, Vec::new());
    for [field, value] in replies::into_rows::<2>(hash)? {
        let (field, value) = (replies::into_bytes(field)?, replies::into_bytes(value)?);
        if field == PROFILE_FIELD {
            profile = Some(value);
        } else if field.starts_with(DEVICE_FIELD_PREFIX.as_bytes()) {
            devices.push(StampedDevice::decode(value)?);
        }
    }
    Ok((profile, devices))
}

fn to_recipient((profile, stamped): RecipientHash) -> Result<Option<Recipient>> {
    if profile.is_none() && stamped.is_empty() {
        return Ok(None);
    }
    let profile: Option<Profile> = profile.map(|json| stored::decode("a recipient", &json)).transpose()?;
    let mut devices: Vec<Device> = stamped.into_iter().map(|stamped| stamped.device).collect();
    devices.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(Some(Recipient { profile: profile.unwrap_or_default(), devices }))
}

fn encode_profile(profile: &Profile) -> Result<Vec<u8>> {
    serde_json::to_vec(profile).map_err(|_| StoreError::Corrupt("cannot serialize a profile".into()))
}

#[async_trait]
impl RecipientStore for RedisStore {
    async fn put_profile(&self, owner: &Owner, recipient: &str, profile: &Profile) -> Result<()> {
        let pin = self.loss_gate.pin_servers();
        let key = self.key_names.recipient(&recipient_digest(owner, recipient));
        let args = vec![encode_profile(profile)?, index_member(owner, recipient)];
        self.run_indexed_recipient_op(owner, &key, "profile", args).await?;
        self.wait_until_keys_durable(pin, vec![key]).await
    }

    async fn swap_profiles(&self, owner: &Owner, swaps: Vec<ProfileSwap>) -> Result<Vec<bool>> {
        let pin = self.loss_gate.pin_servers();
        let mut key_by_shard = BTreeMap::new();
        let mut calls = Vec::new();
        for swap in swaps {
            let digest = recipient_digest(owner, &swap.recipient);
            let key = self.key_names.recipient(&digest);
            key_by_shard.insert(self.key_names.shard_of_digest(&digest), key.clone());
            calls.push(self.swap_profile(owner, key, swap));
        }
        let results = futures::future::try_join_all(calls).await?;
        self.wait_until_keys_durable(pin, key_by_shard.into_values().collect()).await?;
        Ok(results)
    }

    async fn get_recipient(&self, owner: &Owner, recipient: &str) -> Result<Option<Recipient>> {
        let lookup = RecipientLookup { digest: recipient_digest(owner, recipient), field: None };
        to_recipient(parse_recipient_hash(self.look_up_recipient(lookup).await?)?)
    }

    async fn get_recipients(&self, owner: &Owner, recipients: &[String]) -> Result<Vec<Option<Recipient>>> {
        // A page is a batch already, and must not delay the lookups of single sends.
        if let [recipient] = recipients {
            return Ok(vec![self.get_recipient(owner, recipient).await?]);
        }
        let mut by_shard: BTreeMap<u16, (Vec<usize>, Vec<Vec<u8>>)> = BTreeMap::new();
        for (index, recipient) in recipients.iter().enumerate() {
            let digest = recipient_digest(owner, recipient);
            let (indices, keys) = by_shard.entry(self.key_names.shard_of_digest(&digest)).or_default();
            indices.push(index);
            keys.push(self.key_names.recipient(&digest));
        }
        let (indices, keys): (Vec<_>, Vec<_>) = by_shard.into_values().unzip();
        let calls: Vec<_> = keys.into_iter().map(|keys| self.run_recipient_script(keys, "each", Vec::new())).collect();
        let mut results = vec![None; recipients.len()];
        for (indices, reply) in indices.into_iter().zip(join_all(calls).await) {
            let hashes = replies::into_list(reply?.ok_or_else(|| corrupt("a script reply"))?)?;
            for (index, hash) in indices.into_iter().zip(hashes) {
                results[index] = to_recipient(parse_recipient_hash(hash)?)?;
            }
        }
        Ok(results)
    }

    async fn wait_until_recipients_durable(&self, owner: &Owner, recipients: &[&str]) -> Result<()> {
        let shard_of = |recipient: &&str| self.key_names.shard_of_digest(&recipient_digest(owner, recipient));
        self.wait_until_shards_durable(BTreeSet::from_iter(recipients.iter().map(shard_of))).await
    }

    async fn list_recipients(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<RecipientPage> {
        let owner_hash = hash_owner(owner);
        let limit = usize::from(limit.clamp(1, MAX_RECIPIENT_PAGE_SIZE));
        // An erasure saves its cursor, which must start over after a copy to another shard count. No name has a zero
        // byte, so this suffix does not change where the next page starts. Cursors from before 0.3 lack it.
        let [high, low] = self.key_names.shard_count().to_be_bytes();
        let suffix = [0, high, low];
        let is_copy = self.known_markers.lock().contains_key(&Marker::Copied);
        let is_valid = |(_, member): &(u16, Vec<u8>)| {
            member.get(NAME_DIGEST_LEN..).is_some_and(|name| name.ends_with(&suffix) || !is_copy && !name.contains(&0))
        };
        let (first_shard, mut after) = after
            .and_then(parse_shard_cursor)
            .filter(is_valid)
            .map_or((0, None), |(shard, member)| (shard, Some(member)));
        let mut page = RecipientPage::default();
        for shard in first_shard..self.key_names.shard_count() {
            let remaining_count = limit - page.recipients.len();
            let range_start = after.take().map_or_else(|| b"-".to_vec(), |member| [b"(".as_slice(), &member].concat());
            let (last_member, scanned_count) = self
                .scan_recipient_index(
                    &self.key_names.recipients(shard, &owner_hash),
                    range_start,
                    remaining_count,
                    &mut page,
                )
                .await?;
            if scanned_count >= remaining_count || page.recipients.len() >= limit {
                page.next_cursor =
                    Some(format!("{shard}.{}", belfry_domain::hex(&[&last_member[..], &suffix].concat())));
                return Ok(page);
            }
        }
        Ok(page)
    }

    async fn find_by_address(&self, owner: &Owner, term: &str, after: Option<&str>) -> Result<HolderPage> {
        Ok(self.address_holders(owner, &[term.to_owned()], after).await?.pop().unwrap_or_default())
    }

    async fn find_by_addresses(&self, owner: &Owner, terms: &[String]) -> Result<Vec<HolderPage>> {
        self.address_holders(owner, terms, None).await
    }

    async fn index_addresses(&self, owner: &Owner, recipients: &[String]) -> Result<()> {
        self.backfill_addresses(owner, recipients).await
    }

    async fn remove_recipient(&self, owner: &Owner, recipient: &str) -> Result<bool> {
        let pin = self.loss_gate.pin_servers();
        let change = Change::RecipientRemoved { owner: owner.clone(), recipient: recipient.into() };
        self.unsubscribe_from_all(owner, recipient).await?;
        let digest = recipient_digest(owner, recipient);
        let key = self.key_names.recipient(&digest);
        let mut existed = false;
        for _ in 0..MAX_CAS_ATTEMPTS {
            let (profile, stamped_devices) = self.read_recipient_hash(&digest).await?;
            existed |= profile.is_some() || !stamped_devices.is_empty();
            let mut args = vec![b"1".to_vec()];
            let mut tokens_to_release = Vec::with_capacity(stamped_devices.len());
            for StampedDevice { stamp, device, .. } in stamped_devices {
                let location = DeviceLocation { recipient_digest: digest, device_id: device.id.clone() };
                args.extend([location.hash_field(), stamp.clone().into_bytes()]);
                tokens_to_release.push((device, Registration { location, stamp }));
            }
            // Release the tokens before deleting the recipient. A crash in between then leaves devices that a retry
            // finds again, and never a token index entry of a deleted recipient.
            futures::future::try_join_all(
                tokens_to_release.iter().map(|(device, registration)| self.unindex_device(owner, device, registration)),
            )
            .await?;
            if self.delete_stamped_devices(owner, &key, args, Some(&change)).await? {
                self.wait_until_keys_durable(pin, vec![key]).await?;
                return Ok(existed);
            }
        }
        Err(contention_error())
    }

    async fn register_device(
        &self,
        owner: &Owner,
        recipient: &str,
        device: &NewDevice,
        now: UnixMs,
    ) -> Result<RegisterDeviceResult> {
        let pin = self.loss_gate.pin_servers();
        let location = DeviceLocation::new(owner, recipient, &device.id);
        for _ in 0..MAX_CAS_ATTEMPTS {
            let previous = self.read_stamped_device(&location).await?;
            let updated_device =
                devices::apply_registration(previous.as_ref().map(|stored| &stored.device), device, now);
            let token_key = self.token_key(owner, &updated_device);
            if let Some(previous) = &previous {
                let previous_token_key = self.token_key(owner, &previous.device);
                if previous_token_key != token_key {
                    let registration = Registration { location: location.clone(), stamp: previous.stamp.clone() };
                    self.unindex_device(owner, &previous.device, &registration).await?;
                }
            }
            let registration = Registration { location: location.clone(), stamp: self.new_registration_stamp() };
            let encoded = StampedDevice::encode(&registration.stamp, &updated_device)?;
            match self.compare_and_set_device((owner, recipient), &location, previous.as_ref(), &encoded).await? {
                DeviceWriteResult::Done => {}
                DeviceWriteResult::Conflict => continue,
                DeviceWriteResult::TooManyDevices if self.make_room(owner, location.recipient_digest).await? => {
                    continue;
                }
                DeviceWriteResult::TooManyDevices => return Ok(RegisterDeviceResult::TooMany),
            }
            if self.transfer_token(pin, owner, &token_key, &registration).await? {
                return Ok(RegisterDeviceResult::Stored(Box::new(updated_device)));
            }
        }
        Err(contention_error())
    }

    async fn deduplicate_token(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        routes: &[Route],
    ) -> Result<Option<UnixMs>> {
        let pin = self.loss_gate.pin_servers();
        let location = DeviceLocation::new(owner, &device_ref.recipient, &device_ref.device);
        let Some(StampedDevice { stamp, device, .. }) = self.read_stamped_device(&location).await? else {
            return Ok(None);
        };
        let (lost_at, written_keys) =
            self.evict_other_holders(owner, &device, &Registration { location, stamp }, routes).await?;
        self.wait_until_keys_durable(pin, written_keys).await?;
        Ok(lost_at)
    }

    async fn import_devices(
        &self,
        owner: &Owner,
        devices: Vec<(String, NewDevice)>,
        routes: &BTreeMap<ChannelKind, Vec<Route>>,
    ) -> Result<Vec<ImportDeviceResult>> {
        self.import_all_devices(owner, &devices, routes).await
    }

    async fn other_token_holders(
        &self,
        owner: &Owner,
        recipient: &str,
        device: &NewDevice,
    ) -> Result<Vec<TokenHolder>> {
        let location = DeviceLocation::new(owner, recipient, &device.id);
        let device = devices::apply_registration(None, device, IMPORTED_AT);
        let mut holders = Vec::new();
        for (holder, stored) in self.read_holders(owner, &device, &location).await? {
            let name =
                self.read_recipient_name(owner, &holder.recipient_digest).await?.filter(|name| name != recipient);
            holders.extend(name.map(|recipient| TokenHolder { recipient, device: stored.device }));
        }
        Ok(holders)
    }

    async fn remove_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<bool> {
        let pin = self.loss_gate.pin_servers();
        let change = Change::DeviceRemoved {
            owner: owner.clone(),
            recipient: device_ref.recipient.clone(),
            device: device_ref.device.clone(),
        };
        let location = DeviceLocation::new(owner, &device_ref.recipient, &device_ref.device);
        let key = self.key_names.recipient(&location.recipient_digest);
        for _ in 0..MAX_CAS_ATTEMPTS {
            let Some(StampedDevice { stamp, device, .. }) = self.read_stamped_device(&location).await? else {
                // An earlier call whose reply was lost may have removed the device, so wait until that is durable.
                self.wait_until_keys_durable(pin, vec![key]).await?;
                return Ok(false);
            };
            let registration = Registration { location: location.clone(), stamp };
            self.unindex_device(owner, &device, &registration).await?;
            let args = vec![b"0".to_vec(), location.hash_field(), registration.stamp.into_bytes()];
            if self.delete_stamped_devices(owner, &key, args, Some(&change)).await? {
                self.wait_until_keys_durable(pin, vec![key]).await?;
                return Ok(true);
            }
        }
        Err(contention_error())
    }

    async fn get_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<Option<Device>> {
        let location = DeviceLocation::new(owner, &device_ref.recipient, &device_ref.device);
        let lookup = RecipientLookup { digest: location.recipient_digest, field: Some(location.hash_field()) };
        let encoded = replies::into_bytes(self.look_up_recipient(lookup).await?)?;
        Ok(if encoded.is_empty() { None } else { Some(StampedDevice::decode(encoded)?.device) })
    }

    async fn invalidate_token(&self, owner: &Owner, report: &DeadToken) -> Result<bool> {
        let pin = self.loss_gate.pin_servers();
        let mut written_keys = self.insert_dead_token(owner, report).await?;
        let invalidate = |device| match devices::apply_invalidation(device, report) {
            TokenInvalidation::Changed(device) => (Some(*device), true),
            TokenInvalidation::AlreadyApplied => (None, true),
            TokenInvalidation::Unchanged => (None, false),
        };
        let was_applied = self.update_reported_device(owner, report, invalidate).await?;
        written_keys.extend(self.reported_recipient_key(owner, report));
        self.wait_until_keys_durable(pin, written_keys).await?;
        Ok(was_applied)
    }

    async fn reactivate_device(&self, owner: &Owner, report: &DeadToken) -> Result<()> {
        let pin = self.loss_gate.pin_servers();
        self.update_reported_device(owner, report, |device| (devices::revert_invalidation(device, report), true))
            .await?;
        self.wait_until_keys_durable(pin, self.reported_recipient_key(owner, report).into_iter().collect()).await
    }

    async fn restore_token(&self, owner: &Owner, report: &DeadToken) -> Result<()> {
        let pin = self.loss_gate.pin_servers();
        let mut written_keys = self.delete_dead_token(owner, report).await?;
        self.update_reported_device(owner, report, |device| (devices::revert_invalidation(device, report), true))
            .await?;
        written_keys.extend(self.reported_recipient_key(owner, report));
        self.wait_until_keys_durable(pin, written_keys).await
    }

    async fn list_dead_tokens(
        &self,
        owner: &Owner,
        since: UnixMs,
        after: Option<&str>,
        limit: u16,
    ) -> Result<DeadTokensPage> {
        self.read_dead_token_page(owner, devices::dead_tokens_start_key(since, after), limit).await
    }
}

impl RedisStore {
    /// Generates a registration id that is unique across all nodes.
    fn new_registration_stamp(&self) -> String {
        format!("{:x}.{:x}", self.allocate_positions(1), self.instance_id)
    }

    /// Applies `change` to the device that `report` names. `change` returns the device to write, if any, and whether
    /// the report applies to the device. Returns that boolean, or false if there is no such device.
    async fn update_reported_device(
        &self,
        owner: &Owner,
        report: &DeadToken,
        change: impl Fn(Device) -> (Option<Device>, bool) + Send,
    ) -> Result<bool> {
        let (Some(recipient), Some(device)) = (&report.recipient, &report.device) else { return Ok(false) };
        let location = DeviceLocation::new(owner, recipient, device);
        for _ in 0..MAX_CAS_ATTEMPTS {
            let Some(previous) = self.read_stamped_device(&location).await? else { return Ok(false) };
            let (updated_device, was_applied) = change(previous.device.clone());
            let Some(updated_device) = updated_device else { return Ok(was_applied) };
            let encoded = StampedDevice::encode(&previous.stamp, &updated_device)?;
            if matches!(
                self.compare_and_set_device((owner, recipient), &location, Some(&previous), &encoded).await?,
                DeviceWriteResult::Done
            ) {
                return Ok(was_applied);
            }
        }
        Err(contention_error())
    }

    fn reported_recipient_key(&self, owner: &Owner, report: &DeadToken) -> Option<Vec<u8>> {
        let recipient = report.recipient.as_ref()?;
        Some(self.key_names.recipient(&recipient_digest(owner, recipient)))
    }
}
