//! The calls of `lua/recipient.lua`.

use std::collections::BTreeSet;

use belfry_core::loss_gate::ServerPin;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::Change;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{MAX_DEVICES, Profile, ProfileSwap, RecipientPage};
use belfry_core::stored;
use redis::Value;

use super::{RecipientHash, StampedDevice, encode_profile, index_member, parse_recipient_hash};
use crate::client::{RedisErrorKind, ScriptCall, WaitFor};
use crate::codec::layout::NAME_DIGEST_LEN;
use crate::codec::{Result, corrupt, reply};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg};
use crate::tokens::DeviceLocation;

/// A compare-and-set write of a device.
pub(super) struct DeviceWrite<'a> {
    pub recipient: &'a str,
    pub location: &'a DeviceLocation,
    /// Empty if the device must not exist.
    pub expected: &'a [u8],
    pub encoded: &'a [u8],
}

/// Result of a compare-and-set write of a device.
pub(super) enum DeviceWriteResult {
    Done,
    /// Another writer has changed the device since it was read.
    Conflict,
    TooManyDevices,
}

impl RedisStore {
    pub(super) async fn read_recipient_hash(&self, recipient: &[u8; NAME_DIGEST_LEN]) -> Result<RecipientHash> {
        let reply = self.run_recipient_op(&self.key_names.recipient(recipient), "whole", Vec::new()).await?;
        parse_recipient_hash(reply.ok_or_else(|| corrupt("a script reply"))?)
    }

    /// Appends up to `limit` recipients from one shard's index to `page`. Returns the last member scanned and the
    /// number scanned.
    pub(super) async fn scan_recipient_index(
        &self,
        index_key: &[u8],
        range_start: Vec<u8>,
        limit: usize,
        page: &mut RecipientPage,
    ) -> Result<(Vec<u8>, usize)> {
        let reply = self.run_recipient_op(index_key, "page", vec![range_start, decimal_arg(limit as u64)]).await?;
        let mut reply = replies::into_list(reply.ok_or_else(|| corrupt("a script reply"))?)?.into_iter();
        let last_member = replies::into_bytes(reply.next().ok_or_else(|| corrupt("a script reply"))?)?;
        let scanned_count = replies::parse_i64(&reply.next().ok_or_else(|| corrupt("a script reply"))?)?;
        while let (Some(member), Some(value)) = (reply.next(), reply.next()) {
            let (member, value) = (replies::into_bytes(member)?, replies::into_bytes(value)?);
            let name = member.get(NAME_DIGEST_LEN..).and_then(|name| std::str::from_utf8(name).ok());
            let name = name.ok_or_else(|| corrupt("a recipient's name"))?.to_owned();
            let profile = match value.as_slice() {
                b"" => Profile::default(),
                value => stored::decode("a recipient", value)?,
            };
            page.recipients.push((name, profile));
        }
        Ok((last_member, usize::try_from(scanned_count).unwrap_or(0)))
    }

    pub(super) async fn read_recipient_name(
        &self,
        owner: &Owner,
        digest: &[u8; NAME_DIGEST_LEN],
    ) -> Result<Option<String>> {
        let name = self.run_indexed_recipient_op(owner, &self.key_names.recipient(digest), "name", Vec::new()).await?;
        name.map(replies::into_string).transpose()
    }

    pub(super) async fn read_stamped_device(&self, location: &DeviceLocation) -> Result<Option<StampedDevice>> {
        let key = self.key_names.recipient(&location.recipient_digest);
        let field_value = self.run_recipient_op(&key, "one", vec![location.hash_field()]).await?;
        field_value.map(replies::into_optional_bytes).transpose()?.flatten().map(StampedDevice::decode).transpose()
    }

    pub(super) async fn compare_and_set_device(
        &self,
        (owner, recipient): (&Owner, &str),
        location: &DeviceLocation,
        expected: Option<&StampedDevice>,
        encoded: &[u8],
    ) -> Result<DeviceWriteResult> {
        let expected = expected.map(|stored| stored.encoded.as_slice()).unwrap_or_default();
        let write = DeviceWrite { recipient, location, expected, encoded };
        let shard = self.key_names.shard_of_digest(&location.recipient_digest);
        self.compare_and_set_devices(owner, shard, &[write]).await?.pop().ok_or_else(|| corrupt("a script reply"))
    }

    /// Writes devices of one shard's recipients in one call.
    pub(super) async fn compare_and_set_devices(
        &self,
        owner: &Owner,
        shard: u16,
        writes: &[DeviceWrite<'_>],
    ) -> Result<Vec<DeviceWriteResult>> {
        let mut keys = vec![self.key_names.recipients(shard, &hash_owner(owner))];
        let mut args = vec![decimal_arg(MAX_DEVICES as u64)];
        for DeviceWrite { recipient, location, expected, encoded } in writes {
            keys.push(self.key_names.recipient(&location.recipient_digest));
            args.extend([location.hash_field(), expected.to_vec(), encoded.to_vec(), recipient.as_bytes().to_vec()]);
        }
        let reply = self.run_recipient_script(keys, "devices", args).await?.ok_or_else(|| corrupt("a script reply"))?;
        let parse = |code| match replies::parse_i64(code)? {
            reply::DONE => Ok(DeviceWriteResult::Done),
            reply::CONFLICT => Ok(DeviceWriteResult::Conflict),
            reply::LIMIT_REACHED => Ok(DeviceWriteResult::TooManyDevices),
            _ => Err(corrupt("a script reply")),
        };
        replies::into_list(reply)?.iter().map(parse).collect()
    }

    /// Deletes the devices listed in `args` whose stamps still match. Returns false if a device remains because it was
    /// registered again under a new stamp.
    pub(super) async fn delete_stamped_devices(
        &self,
        owner: &Owner,
        key: &[u8],
        args: Vec<Vec<u8>>,
        change: Option<&Change>,
    ) -> Result<bool> {
        let operation = change.map_or_else(|| "drop".into(), |change| self.logged("drop", change));
        let remaining_count = self
            .run_indexed_recipient_op(owner, key, &operation, args)
            .await?
            .ok_or_else(|| corrupt("a script reply"))?;
        Ok(replies::parse_i64(&remaining_count)? == 0)
    }

    async fn run_recipient_op(&self, key: &[u8], operation: &str, args: Vec<Vec<u8>>) -> Result<Option<Value>> {
        self.run_recipient_script(vec![key.to_vec()], operation, args).await
    }

    /// Runs an operation on a recipient that also updates the owner's index in the same shard.
    pub(super) async fn run_indexed_recipient_op(
        &self,
        owner: &Owner,
        key: &[u8],
        operation: &str,
        args: Vec<Vec<u8>>,
    ) -> Result<Option<Value>> {
        let digest: [u8; NAME_DIGEST_LEN] =
            key[key.len() - NAME_DIGEST_LEN..].try_into().map_err(|_| corrupt("a name"))?;
        let index_key = self.key_names.recipients(self.key_names.shard_of_digest(&digest), &hash_owner(owner));
        self.run_recipient_script(vec![key.to_vec(), index_key], operation, args).await
    }

    pub(super) async fn swap_profile(&self, owner: &Owner, key: Vec<u8>, swap: ProfileSwap) -> Result<bool> {
        let mut expected = encode_profile(&swap.expected)?;
        // Another version may have encoded the same profile differently, which takes a second attempt.
        for _ in 0..2 {
            let args = vec![encode_profile(&swap.new)?, index_member(owner, &swap.recipient), expected];
            expected = match self.run_indexed_recipient_op(owner, &key, "swap", args).await? {
                Some(Value::Int(1)) => return Ok(true),
                reply => replies::into_bytes(reply.ok_or_else(|| corrupt("a script reply"))?)?,
            };
            if stored::decode::<Profile>("a recipient", &expected)? != swap.expected {
                break;
            }
        }
        Ok(false)
    }

    pub(super) async fn run_recipient_script(
        &self,
        keys: Vec<Vec<u8>>,
        operation: &str,
        args: Vec<Vec<u8>>,
    ) -> Result<Option<Value>> {
        self.ensure_same_installation()?;
        let mut all_args = vec![operation.as_bytes().to_vec()];
        all_args.extend(args);
        let script = &self.scripts.recipient;
        let call = ScriptCall { script, keys, args: all_args, wait_for: WaitFor::Executed, generation: None };
        // Redis truncates a script's reply at the first nil.
        Ok(replies::into_list(self.client.run(call).await?)?.into_iter().next())
    }

    /// Waits until the writes to these keys since `pin` meet the configured durability. Called once at the end,
    /// because waiting after each step would exceed the caller's timeout.
    pub(super) async fn wait_until_keys_durable(&self, pin: ServerPin<'_>, keys: Vec<Vec<u8>>) -> Result<()> {
        let shards: Option<BTreeSet<u16>> = keys.iter().map(|key| self.shard_beside(key)).collect();
        let shards = shards.ok_or_else(|| StoreError::from(RedisErrorKind::NoServer))?;
        // The sequence numbers reveal it if these writes are lost.
        let calls = shards.into_iter().map(|shard| self.advance_sequence(shard, WaitFor::Durable));
        pin.confirm(async { futures::future::try_join_all(calls).await.map(drop) }).await
    }
}
