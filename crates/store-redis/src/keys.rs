//! Redis key names. All keys of a shard share its hash tag in braces, so a Cluster keeps them in one slot.

use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::broadcasts::ChunkId;
use belfry_core::ports::deliveries::Owner;
use belfry_core::store_rules::devices::hash_parts;
use belfry_domain::{BroadcastId, DeliveryId, Key, NotificationId, sha256};

use crate::arg_list::ArgList;
use crate::wipe::escape_glob;

const SEQUENCE_NAME: &[u8] = b"seq";

/// Returns the digest that identifies an owner in key names.
pub(crate) fn hash_owner(owner: &Owner) -> [u8; 16] {
    hash_parts(&[&owner.tenant, &owner.environment])
}

/// Builds the key names of one installation.
#[derive(Clone, Debug)]
pub struct KeyNames {
    prefix: String,
    shard_count: u16,
    /// The start of each shard's key names.
    shard_prefixes: Vec<String>,
    wake_channel: String,
}

impl KeyNames {
    #[must_use]
    pub fn new(prefix: String, shard_count: u16) -> Self {
        let shard_prefixes = (0..shard_count).map(|shard| format!("{prefix}:{{{shard}}}:")).collect();
        Self { wake_channel: format!("{prefix}:wake"), prefix, shard_count, shard_prefixes }
    }

    #[must_use]
    pub const fn shard_count(&self) -> u16 {
        self.shard_count
    }

    /// Returns the shard of an id, from its first two bytes. A delivery shares those with its notification.
    #[must_use]
    pub fn shard_of(&self, id: &Key) -> u16 {
        let [high, low, ..] = *id.as_bytes();
        u16::from_be_bytes([high, low]) % self.shard_count
    }

    /// Returns the shard of a string, evenly distributed by hash.
    #[must_use]
    pub fn shard_of_text(&self, text: &str) -> u16 {
        let hash = sha256(text.as_bytes());
        u16::from_be_bytes([hash[0], hash[1]]) % self.shard_count
    }

    /// Key of the shard's sequence counter. It is the first key of every call, and scripts derive all other key names
    /// from it.
    #[must_use]
    pub fn sequence(&self, shard: u16) -> Vec<u8> {
        self.key_in_shard(shard, SEQUENCE_NAME)
    }

    #[must_use]
    pub fn notification(&self, id: NotificationId) -> Vec<u8> {
        self.key_with_id(b"n", &id.0)
    }

    #[must_use]
    pub fn delivery(&self, id: DeliveryId) -> Vec<u8> {
        self.key_with_id(b"d", &id.0)
    }

    /// Key of a recipient, by a digest of the owner and the recipient's name.
    #[must_use]
    pub fn recipient(&self, digest: &[u8; 16]) -> Vec<u8> {
        self.digest_key(b"rcp", digest)
    }

    /// Key of an owner's recipient list in a shard, which holds each recipient's digest and name.
    #[must_use]
    pub fn recipients(&self, shard: u16, owner_digest: &[u8; 16]) -> Vec<u8> {
        self.key_in_shard(shard, &[b"rcps".as_slice(), owner_digest].concat())
    }

    /// Key that maps a push token to the device that owns it, by a digest of owner, kind, app and token.
    #[must_use]
    pub fn device_token(&self, digest: &[u8; 16]) -> Vec<u8> {
        self.digest_key(b"tok", digest)
    }

    /// Key of an attachment's content, in the shard of the notifications that refer to it.
    #[must_use]
    pub fn attachment(&self, shard: u16, id: &AttachmentId) -> Vec<u8> {
        self.key_in_shard(shard, &[b"att".as_slice(), id.as_bytes()].concat())
    }

    /// Key of a cap's ledger: the sorted set of reservations that count against the cap.
    #[must_use]
    pub fn ledger(&self, ledger: &Key) -> Vec<u8> {
        self.key_with_id(b"cap", ledger)
    }

    /// Keys of an owner's dead tokens in a shard: the sorted index and the hash of reports.
    #[must_use]
    pub fn dead_tokens(&self, shard: u16, owner_digest: &[u8; 16]) -> Vec<Vec<u8>> {
        let key = |name: &[u8]| self.key_in_shard(shard, &[name, owner_digest].concat());
        vec![key(b"dead"), key(b"said")]
    }

    /// Key of the suppressions of one address.
    #[must_use]
    pub fn address_suppressions(&self, address: &Key) -> Vec<u8> {
        self.key_with_id(b"sup", address)
    }

    /// Key of an owner's suppression list in a shard.
    #[must_use]
    pub fn suppressions(&self, shard: u16, owner_digest: &[u8; 16]) -> Vec<u8> {
        self.key_in_shard(shard, &[b"sups".as_slice(), owner_digest].concat())
    }

    /// Key of an encrypted document, or of a list of them.
    #[must_use]
    pub fn document(&self, key: &Key) -> Vec<u8> {
        self.key_with_id(b"vault", key)
    }

    /// Glob pattern for the [`Self::document`] keys of one shard, or of all.
    #[must_use]
    pub fn document_pattern(&self, shard: Option<u16>) -> Vec<u8> {
        self.id_pattern(shard, "vault", size_of::<Key>())
    }

    /// Like [`Self::document_pattern`], for recipients.
    #[must_use]
    pub fn recipient_pattern(&self, shard: Option<u16>) -> Vec<u8> {
        self.id_pattern(shard, "rcp", crate::codec::layout::NAME_DIGEST_LEN)
    }

    fn id_pattern(&self, shard: Option<u16>, kind: &str, id_len: usize) -> Vec<u8> {
        let shard = shard.map_or_else(|| "[0-9]*".to_owned(), |shard| shard.to_string());
        format!("{}:{{{shard}}}:{kind}{}", escape_glob(&self.prefix), "?".repeat(id_len)).into_bytes()
    }

    /// Key of a recipient's preferences.
    #[must_use]
    pub fn preferences(&self, recipient: &Key) -> Vec<u8> {
        self.key_with_id(b"pref", recipient)
    }

    /// Key of the digest slots sorted by due time. The script derives its other key names from it.
    #[must_use]
    pub fn digest_slots(&self, shard: u16) -> Vec<u8> {
        self.key_in_shard(shard, b"gd")
    }

    /// Prefix of the keys of a shard's topics, subscriptions and mutes. The script derives their names from it.
    #[must_use]
    pub fn topics(&self, shard: u16) -> Vec<u8> {
        self.key_in_shard(shard, b"tp:")
    }

    /// Prefix of the keys of a shard's workflow records, queues, lists and counters. Scripts derive their names from
    /// it.
    #[must_use]
    pub fn workflows(&self, shard: u16) -> Vec<u8> {
        self.key_in_shard(shard, b"wf:")
    }

    /// Key of an owner's broadcasts.
    #[must_use]
    pub fn broadcasts(&self, owner_digest: &[u8; 16]) -> Vec<u8> {
        self.digest_key(b"bro", owner_digest)
    }

    /// Key of a broadcast's content, in the same shard as its owner's broadcasts.
    #[must_use]
    pub fn broadcast_content(&self, owner_digest: &[u8; 16], id: BroadcastId) -> Vec<u8> {
        self.key_in_shard(
            self.shard_of_digest(owner_digest),
            &[b"brs".as_slice(), owner_digest, id.0.as_bytes()].concat(),
        )
    }

    /// Key of the list of a shard's broadcasts that still need processing.
    #[must_use]
    pub fn active_broadcasts(&self, shard: u16) -> Vec<u8> {
        self.key_in_shard(shard, b"walks")
    }

    /// Key of a chunk of audience rows.
    #[must_use]
    pub fn audience_chunk(&self, chunk_id: ChunkId) -> Vec<u8> {
        let upload_and_chunk = [chunk_id.upload_number.to_be_bytes(), chunk_id.chunk_index.to_be_bytes()].concat();
        self.key_in_shard(
            self.shard_of_chunk(chunk_id),
            &[b"brw", chunk_id.broadcast.0.as_bytes().as_slice(), &upload_and_chunk].concat(),
        )
    }

    /// Returns the shard of a chunk. A broadcast's chunks are spread evenly over all shards.
    #[must_use]
    pub fn shard_of_chunk(&self, chunk_id: ChunkId) -> u16 {
        let first_shard = u32::from(self.shard_of(&chunk_id.broadcast.0));
        u16::try_from((first_shard + chunk_id.chunk_index % u32::from(self.shard_count)) % u32::from(self.shard_count))
            .unwrap_or(0)
    }

    #[must_use]
    pub fn shard_of_digest(&self, digest: &[u8; 16]) -> u16 {
        u16::from_be_bytes([digest[0], digest[1]]) % self.shard_count
    }

    fn digest_key(&self, key_prefix: &[u8], digest: &[u8; 16]) -> Vec<u8> {
        self.key_in_shard(self.shard_of_digest(digest), &[key_prefix, digest].concat())
    }

    /// The pub/sub channel that notifies workers that something may be due.
    #[must_use]
    pub fn wake_channel(&self) -> &str {
        &self.wake_channel
    }

    /// Key of data that belongs to the whole installation.
    #[must_use]
    pub fn installation(&self, name: &str) -> Vec<u8> {
        format!("{}:{{i}}:{name}", self.prefix).into_bytes()
    }

    /// Key of schedule data. All schedules share one slot so that there is a single due order; they are few compared
    /// with the notifications they send.
    #[must_use]
    pub fn schedules(&self, name: &[u8]) -> Vec<u8> {
        let mut key = format!("{}:{{s}}:", self.prefix).into_bytes();
        key.extend(name);
        key
    }

    pub(super) fn push_sequence(&self, shard: u16, keys: &mut ArgList) {
        keys.push_joined(&[self.shard_prefixes[usize::from(shard)].as_bytes(), SEQUENCE_NAME]);
    }

    pub(super) fn push_notification(&self, id: NotificationId, keys: &mut ArgList) {
        keys.push_joined(&self.key_parts(b"n", &id.0));
    }

    pub(super) fn push_delivery(&self, id: DeliveryId, keys: &mut ArgList) {
        keys.push_joined(&self.key_parts(b"d", &id.0));
    }

    /// Returns the key of an id, in the id's shard.
    pub(super) fn key_with_id(&self, kind: &[u8], id: &Key) -> Vec<u8> {
        self.key_parts(kind, id).concat()
    }

    fn key_parts<'a>(&'a self, kind: &'a [u8], id: &'a Key) -> [&'a [u8]; 3] {
        [self.shard_prefixes[usize::from(self.shard_of(id))].as_bytes(), kind, id.as_bytes()]
    }

    pub(super) fn key_in_shard(&self, shard: u16, name: &[u8]) -> Vec<u8> {
        [self.shard_prefixes[usize::from(shard)].as_bytes(), name].concat()
    }
}
