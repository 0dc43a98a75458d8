//! Imports devices. A token's holders are read before the write, so that a token in use is not shared even briefly, and
//! again after it, for a registration in between. New devices share these three calls with the others of their shard.

use std::collections::BTreeMap;

use belfry_core::policy::Route;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::recipients::{Device, IMPORTED_AT, ImportDeviceResult, NewDevice};
use belfry_core::store_rules::devices;
use belfry_domain::ChannelKind;
use futures::future::try_join_all;

use super::StampedDevice;
use super::script_calls::{DeviceWrite, DeviceWriteResult};
use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::codec::layout::NAME_DIGEST_LEN;
use crate::replies;
use crate::store::RedisStore;
use crate::tokens::{DeviceLocation, Registration};

struct DeviceImport<'a> {
    recipient: &'a str,
    device: Device,
    routes: &'a [Route],
    registration: Registration,
    recipient_key: Vec<u8>,
    holders_key: Vec<u8>,
    /// The length of the list of holders when it was last read.
    holder_count: i64,
    /// The stored value to replace, or empty.
    expected: Vec<u8>,
    /// The value to write, if any.
    encoded: Option<Vec<u8>>,
    /// Whether `device` is stored under `registration`, by this import or an earlier one.
    is_stored: bool,
    result: ImportDeviceResult,
}

impl DeviceImport<'_> {
    /// Takes over from an earlier import, which may have been interrupted after its write.
    fn resume(&mut self, stored: StampedDevice) {
        self.is_stored = stored.device.is_imported()
            && stored.device.token.hash == self.device.token.hash
            && stored.device.kind == self.device.kind;
        self.registration.stamp = stored.stamp;
        self.device = stored.device;
        self.expected = stored.encoded;
    }
}

/// The imports of one call.
type Batch<'b, 'a> = Vec<&'b mut DeviceImport<'a>>;

impl RedisStore {
    pub(super) async fn import_all_devices(
        &self,
        owner: &Owner,
        devices: &[(String, NewDevice)],
        routes: &BTreeMap<ChannelKind, Vec<Route>>,
    ) -> Result<Vec<ImportDeviceResult>> {
        let pin = self.loss_gate.pin_servers();
        let mut imports = Vec::with_capacity(devices.len());
        for (recipient, device) in devices {
            imports.push(self.new_import(
                owner,
                recipient,
                device,
                routes.get(&device.kind).map_or(&[], Vec::as_slice),
            )?);
        }
        let batches = self.batch_by_shard(&mut imports, |import| Some(&import.holders_key));
        try_join_all(Vec::from_iter(batches.into_iter().map(|batch| self.check_tokens(owner, batch)))).await?;
        let batches =
            self.batch_by_shard(&mut imports, |import| import.encoded.as_ref().and(Some(&import.recipient_key)));
        try_join_all(Vec::from_iter(batches.into_iter().map(|batch| self.write_devices(owner, batch)))).await?;
        let batches = self.batch_by_shard(&mut imports, |import| import.is_stored.then_some(&import.holders_key));
        let joins = Vec::from_iter(batches.into_iter().map(|batch| self.join_tokens(owner, batch)));
        let written_keys = try_join_all(joins).await?.into_iter().flatten();
        let key_by_shard = BTreeMap::from_iter(written_keys.map(|key| (self.shard_of_key(&key), key)));
        self.wait_until_keys_durable(pin, key_by_shard.into_values().collect()).await?;
        Ok(imports.iter().map(|import| import.result).collect())
    }

    fn new_import<'a>(
        &self,
        owner: &Owner,
        recipient: &'a str,
        device: &NewDevice,
        routes: &'a [Route],
    ) -> Result<DeviceImport<'a>> {
        let location = DeviceLocation::new(owner, recipient, &device.id);
        let device = devices::apply_registration(None, device, IMPORTED_AT);
        let stamp = self.new_registration_stamp();
        Ok(DeviceImport {
            recipient,
            routes,
            recipient_key: self.key_names.recipient(&location.recipient_digest),
            holders_key: self.holders_key(owner, &device),
            holder_count: 0,
            expected: Vec::new(),
            encoded: Some(StampedDevice::encode(&stamp, &device)?),
            is_stored: false,
            result: ImportDeviceResult::Known,
            registration: Registration { location, stamp },
            device,
        })
    }

    /// The key of a recipient or a token ends with the digest that decides its shard.
    fn shard_of_key(&self, key: &[u8]) -> u16 {
        key.last_chunk::<NAME_DIGEST_LEN>().map_or(0, |digest| self.key_names.shard_of_digest(digest))
    }

    /// Groups the imports for which `key_of` returns a key.
    fn batch_by_shard<'b, 'a>(
        &self,
        imports: &'b mut [DeviceImport<'a>],
        key_of: impl for<'i> Fn(&'i DeviceImport<'a>) -> Option<&'i Vec<u8>>,
    ) -> Vec<Batch<'b, 'a>> {
        let mut batches = Vec::new();
        let mut open_batches = BTreeMap::<u16, Batch<'b, 'a>>::new();
        for import in imports {
            let Some(key) = key_of(import) else { continue };
            let batch = open_batches.entry(self.shard_of_key(key)).or_default();
            if batch.len() == MAX_BATCH_ITEMS {
                batches.push(std::mem::take(batch));
            }
            batch.push(import);
        }
        batches.extend(open_batches.into_values());
        batches
    }

    /// Sets each import's `holder_count`. `args` are those of `count_holders.lua`.
    async fn count_holders(&self, batch: &mut Batch<'_, '_>, args: Vec<Vec<u8>>) -> Result<()> {
        self.ensure_same_installation()?;
        let keys = batch.iter().map(|import| import.holders_key.clone()).collect();
        let script = &self.scripts.count_holders;
        let reply =
            self.client.run(ScriptCall { script, keys, args, wait_for: WaitFor::Executed, generation: None }).await?;
        for (import, count) in batch.iter_mut().zip(replies::into_list(reply)?) {
            import.holder_count = replies::parse_i64(&count)?;
        }
        Ok(())
    }

    async fn check_tokens(&self, owner: &Owner, mut batch: Batch<'_, '_>) -> Result<()> {
        self.count_holders(&mut batch, Vec::new()).await?;
        batch.retain(|import| import.holder_count > 0);
        try_join_all(Vec::from_iter(batch.into_iter().map(|import| self.check_stored(owner, import)))).await.map(drop)
    }

    /// Decides what to write for a device whose token or id is in use.
    async fn check_stored(&self, owner: &Owner, import: &mut DeviceImport<'_>) -> Result<()> {
        let holders = self.read_holders(owner, &import.device, &import.registration.location).await?;
        let is_free =
            !holders.iter().any(|(_, holder)| devices::share_provider(&import.device, &holder.device, import.routes));
        let Some(stored) = self.read_stamped_device(&import.registration.location).await? else {
            import.encoded.take_if(|_| !is_free);
            return Ok(());
        };
        let updated = devices::apply_reimport(&stored.device, &import.device).filter(|_| is_free);
        import.encoded = updated.map(|device| StampedDevice::encode(&stored.stamp, &device)).transpose()?;
        import.resume(stored);
        if import.encoded.is_some() {
            // A store copy has indexed it under its former app.
            self.release_token(&self.token_key(owner, &import.device), &import.registration).await?;
        }
        Ok(())
    }

    async fn write_devices(&self, owner: &Owner, batch: Batch<'_, '_>) -> Result<()> {
        let mut conflicts = self.try_writes(owner, batch).await?;
        try_join_all(Vec::from_iter(conflicts.iter_mut().map(|import| self.check_stored(owner, import)))).await?;
        conflicts.retain(|import| import.encoded.is_some());
        // After a second conflict, the concurrent writer wins.
        self.try_writes(owner, conflicts).await.map(drop)
    }

    /// Returns the imports whose stored value was not the expected one.
    async fn try_writes<'b, 'a>(&self, owner: &Owner, batch: Batch<'b, 'a>) -> Result<Batch<'b, 'a>> {
        let Some(first) = batch.first() else { return Ok(batch) };
        let writes = Vec::from_iter(batch.iter().map(|import| DeviceWrite {
            recipient: import.recipient,
            location: &import.registration.location,
            expected: &import.expected,
            encoded: import.encoded.as_deref().unwrap_or_default(),
        }));
        let results = self.compare_and_set_devices(owner, self.shard_of_key(&first.recipient_key), &writes).await?;
        let mut conflicts = Vec::new();
        for (import, result) in batch.into_iter().zip(results) {
            import.is_stored = matches!(result, DeviceWriteResult::Done);
            match result {
                DeviceWriteResult::Done if import.expected.is_empty() => import.result = ImportDeviceResult::Added,
                DeviceWriteResult::Done => import.result = ImportDeviceResult::Updated,
                DeviceWriteResult::TooManyDevices => import.result = ImportDeviceResult::TooMany,
                DeviceWriteResult::Conflict => conflicts.push(import),
            }
        }
        Ok(conflicts)
    }

    /// Lists the stored devices as holders of their tokens, and returns the keys to wait for.
    async fn join_tokens(&self, owner: &Owner, mut batch: Batch<'_, '_>) -> Result<Vec<Vec<u8>>> {
        let mut args = Vec::new();
        let mut written_keys = Vec::new();
        for import in &batch {
            args.extend([import.registration.location.encode(), import.registration.stamp.clone().into_bytes()]);
            written_keys.extend([import.recipient_key.clone(), import.holders_key.clone()]);
        }
        self.count_holders(&mut batch, args).await?;
        batch.retain(|import| import.holder_count > 1);
        let evictions = Vec::from_iter(
            batch
                .iter()
                .map(|import| self.evict_other_holders(owner, &import.device, &import.registration, import.routes)),
        );
        for ((lost_at, keys), import) in try_join_all(evictions).await?.into_iter().zip(batch) {
            written_keys.extend(keys);
            if lost_at.is_some() {
                import.result = ImportDeviceResult::Known;
            }
        }
        Ok(written_keys)
    }
}
