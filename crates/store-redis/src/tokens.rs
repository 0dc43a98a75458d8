//! Index from a push token to the device that owns it. The device and the index entry are in different shards and are
//! written in sequence: write the device, write the index entry, remove the token's previous device, then record that
//! removal in the index. Each registration has a unique stamp and removes a device only if the device still has the
//! stamp that was read. A device that was registered again meanwhile is not removed, since its own registration updates
//! the index later.
//!
//! That index tells apart the spellings of a token and of its app. A second one lists the holders of all spellings.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::Device;
use belfry_core::store_rules::devices::hash_parts;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// Identifies where a device is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceLocation {
    /// Digest of the device's recipient.
    pub recipient_digest: [u8; 16],
    pub device_id: String,
}

impl DeviceLocation {
    pub fn new(owner: &Owner, recipient: &str, device: &str) -> Self {
        Self { recipient_digest: recipient_digest(owner, recipient), device_id: device.to_owned() }
    }

    /// Returns the device's field name in its recipient's hash.
    pub fn hash_field(&self) -> Vec<u8> {
        format!("d:{}", self.device_id).into_bytes()
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        format!("{}:{}", belfry_domain::hex(&self.recipient_digest), self.device_id).into_bytes()
    }

    fn parse(text: &str) -> Option<Self> {
        let (recipient, device) = text.split_once(':')?;
        let recipient = belfry_domain::decode_hex(recipient)?;
        Some(Self { recipient_digest: recipient, device_id: device.to_owned() })
    }
}

pub fn recipient_digest(owner: &Owner, recipient: &str) -> [u8; 16] {
    hash_parts(&[&owner.tenant, &owner.environment, recipient])
}

/// One registration of a device, identified by a unique stamp.
#[derive(Clone, Debug)]
pub struct Registration {
    pub location: DeviceLocation,
    pub stamp: String,
}

impl RedisStore {
    /// Returns the key of the index entry that records who owns the device's current token.
    pub(super) fn token_key(&self, owner: &Owner, device: &Device) -> Vec<u8> {
        let app = device.app.as_deref();
        self.key_names.device_token(&hash_parts(&[
            &owner.tenant,
            &owner.environment,
            device.kind.name(),
            if app.is_some() { "app" } else { "" },
            app.unwrap_or_default(),
            &device.token.hash,
        ]))
    }

    /// Returns the key of the list of devices with this device's kind and normalised token.
    pub(super) fn holders_key(&self, owner: &Owner, device: &Device) -> Vec<u8> {
        let token = device.normalized_token();
        self.key_names.device_token(&hash_parts(&[&owner.tenant, &owner.environment, device.kind.name(), &token]))
    }

    /// Adds `registration` to a list of holders, and returns the list.
    pub(super) async fn join_holders(&self, key: &[u8], registration: &Registration) -> Result<Vec<Registration>> {
        Ok(self.list_devices("join", key, registration).await?.unwrap_or_default())
    }

    /// Returns a list of holders without changing it.
    pub(super) async fn list_holders(&self, key: &[u8], asking: &DeviceLocation) -> Result<Vec<Registration>> {
        let registration = Registration { location: asking.clone(), stamp: String::new() };
        Ok(self.list_devices("list", key, &registration).await?.unwrap_or_default())
    }

    /// Removes a device from both indexes, before it is deleted or gets another token.
    pub(super) async fn unindex_device(
        &self,
        owner: &Owner,
        device: &Device,
        registration: &Registration,
    ) -> Result<()> {
        self.run_token_script("forget", &self.holders_key(owner, device), registration).await?;
        self.release_token(&self.token_key(owner, device), registration).await
    }

    /// Assigns the token to `registration` and returns the previous holders. Returns `None` if a reply was lost and
    /// another registration may have taken the token since.
    pub(super) async fn take_token(
        &self,
        key: &[u8],
        registration: &Registration,
    ) -> Result<Option<Vec<Registration>>> {
        self.list_devices("take", key, registration).await
    }

    async fn list_devices(
        &self,
        operation: &str,
        key: &[u8],
        registration: &Registration,
    ) -> Result<Option<Vec<Registration>>> {
        let mut reply = match self.run_token_script(operation, key, registration).await? {
            None | Some(Value::Nil | Value::Boolean(false)) => return Ok(None),
            Some(reply) => replies::into_list(reply)?.into_iter(),
        };
        let mut previous_holders = Vec::new();
        while let (Some(location), Some(stamp)) = (reply.next(), reply.next()) {
            let location =
                DeviceLocation::parse(&replies::into_string(location)?).ok_or_else(|| corrupt("a device location"))?;
            previous_holders.push(Registration { location, stamp: replies::into_string(stamp)? });
        }
        Ok(Some(previous_holders))
    }

    /// Releases the token if `registration` holds it.
    pub(super) async fn release_token(&self, key: &[u8], registration: &Registration) -> Result<()> {
        self.run_token_script("leave", key, registration).await.map(drop)
    }

    async fn run_token_script(
        &self,
        operation: &str,
        key: &[u8],
        registration: &Registration,
    ) -> Result<Option<Value>> {
        self.ensure_same_installation()?;
        let args = vec![
            operation.as_bytes().to_vec(),
            decimal_arg(0_u32),
            registration.location.encode(),
            registration.stamp.clone().into_bytes(),
        ];
        let keys = vec![key.to_vec()];
        let call =
            ScriptCall { script: &self.scripts.token, keys, args, wait_for: WaitFor::Executed, generation: None };
        // Redis truncates a script's reply at the first nil.
        Ok(replies::into_list(self.client.run(call).await?)?.into_iter().next())
    }
}
