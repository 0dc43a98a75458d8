//! The opt-outs and the block that outlast a recipient's address and their erasure. They are stored as a second
//! preference record, under a keyed hash of the recipient's id.

use belfry_domain::preferences::Preferences;
use belfry_domain::{Key, UnixMs, hex};

use crate::crypto::secret::Secret;
use crate::ports::deliveries::Owner;
use crate::ports::preferences::{Block, PreferenceRecord, RecipientRef};

/// Maximum length of each of a recipient's two lists of addresses.
pub const MAX_HASHES: usize = 16;
/// Marks a former address in the stored list. Version 0.7 keeps such an entry, and finds no unsubscribe for it.
const FORMER_PREFIX: &str = "@";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetainedOptOuts {
    /// Keyed hashes of the email addresses at which the recipient has unsubscribed, oldest first.
    pub address_hashes: Vec<String>,
    /// Keyed hashes of the addresses that list the recipient as a former holder, oldest first.
    pub former_addresses: Vec<String>,
    /// What an erasure kept. It applies while the recipient has no preferences.
    pub preferences: Preferences,
    pub block: Option<Block>,
}

impl RetainedOptOuts {
    /// Returns the keyed hash by which opt-outs know a person. It outlasts their erasure.
    #[must_use]
    pub fn person_hash(secret: &Secret, RecipientRef { owner, recipient }: &RecipientRef) -> String {
        match recipient.strip_suffix('\t') {
            Some(hashes) => hashes.split_once('\t').map_or(hashes, |(person, _)| person).to_owned(),
            None => hex(&secret.hash(&["opt-outs", &owner.tenant, recipient].map(str::as_bytes))[..16]),
        }
    }

    /// Returns the name of the recipient's record.
    #[must_use]
    pub fn location(secret: &Secret, recipient: &RecipientRef) -> RecipientRef {
        Self::location_of_hash(&recipient.owner, Self::person_hash(secret, recipient))
    }

    /// The name has a control character, so it is nobody's id. It can stand in for the id of a person whose hash alone
    /// is known.
    #[must_use]
    pub fn location_of_hash(owner: &Owner, hash: String) -> RecipientRef {
        RecipientRef { owner: owner.clone(), recipient: hash + "\t" }
    }

    /// Returns a stand-in that shares the person's retained record. Its own record has the exceptions at the address.
    #[must_use]
    pub fn former_holder(owner: &Owner, person_hash: &str, address_hash: &str) -> RecipientRef {
        Self::location_of_hash(owner, format!("{person_hash}\t{address_hash}"))
    }

    /// Returns a stand-in for whoever had the id and the address before the id got other addresses.
    #[must_use]
    pub fn detached_holder(secret: &Secret, recipient: &RecipientRef, address_hash: &str) -> RecipientRef {
        let person = Self::person_hash(secret, recipient);
        let hash = hex(&secret.hash(&["detached holder", &person, address_hash].map(str::as_bytes))[..16]);
        Self::location_of_hash(&recipient.owner, hash)
    }

    /// Whether the person, who has these preferences, has any opt-out or a block.
    #[must_use]
    pub fn stops_messages(&self, preferences: &Preferences) -> bool {
        self.block.is_some() || !self.address_hashes.is_empty() || preferences.has_opt_outs()
    }

    /// The oldest makes room.
    pub fn add_hash(&mut self, added: &str) {
        self.address_hashes.retain(|hash| hash != added);
        self.address_hashes.push(added.to_owned());
        self.address_hashes.drain(..self.address_hashes.len().saturating_sub(MAX_HASHES));
    }

    /// Makes no room, because the oldest addresses must first stop listing the recipient.
    pub fn add_former_addresses(&mut self, added: &[String]) {
        self.former_addresses.retain(|hash| !added.contains(hash));
        self.former_addresses.extend_from_slice(added);
    }

    #[must_use]
    pub fn from_record(record: Option<PreferenceRecord>) -> Self {
        let Some(PreferenceRecord { preferences, set_by, block, .. }) = record else { return Self::default() };
        let mut retained = Self { preferences, block, ..Self::default() };
        for entry in set_by.split_whitespace() {
            match entry.strip_prefix(FORMER_PREFIX) {
                Some(hash) => retained.former_addresses.push(hash.to_owned()),
                None => retained.address_hashes.push(entry.to_owned()),
            }
        }
        retained
    }

    /// Returns `None` if there is nothing to store. The hashes go in `set_by`, because a new field would keep version
    /// 0.3 from replaying the change log. Former addresses come first, because version 0.7 shortens the list there.
    #[must_use]
    pub fn into_record(self, changed_at: UnixMs) -> Option<PreferenceRecord> {
        let has_content = self != Self::default();
        let former = self.former_addresses.iter().map(|hash| format!("{FORMER_PREFIX}{hash}"));
        let set_by = Vec::from_iter(former.chain(self.address_hashes)).join(" ");
        has_content.then_some(PreferenceRecord { preferences: self.preferences, changed_at, set_by, block: self.block })
    }
}

/// Leads to a person's records without their id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// See [`RetainedOptOuts::person_hash`].
    pub person: String,
    /// The key of their preferences is a plain hash of their id, so it is masked with a keyed one.
    masked_key: Key,
}

impl Link {
    #[must_use]
    pub fn to(secret: &Secret, recipient: &RecipientRef) -> Self {
        let person = RetainedOptOuts::person_hash(secret, recipient);
        Self { masked_key: toggle_mask(secret, &recipient.owner, &person, recipient.preferences_key()), person }
    }

    #[must_use]
    pub fn preferences_key(&self, secret: &Secret, owner: &Owner) -> Key {
        toggle_mask(secret, owner, &self.person, self.masked_key)
    }

    /// Returns the links in an address's record.
    #[must_use]
    pub fn list(record: Option<&PreferenceRecord>) -> Vec<Self> {
        let parse = |entry: &str| {
            let (person, masked_key) = entry.split_once(':')?;
            Some(Self { person: person.to_owned(), masked_key: masked_key.parse().ok()? })
        };
        record.iter().flat_map(|record| record.set_by.split_whitespace()).filter_map(parse).collect()
    }

    /// Returns the `set_by` of an address's record.
    #[must_use]
    pub fn join(links: &[Self]) -> String {
        Vec::from_iter(links.iter().map(|link| format!("{}:{}", link.person, link.masked_key))).join(" ")
    }
}

fn toggle_mask(secret: &Secret, owner: &Owner, person_hash: &str, key: Key) -> Key {
    let mask = secret.hash(&["preferences key", &owner.environment, person_hash].map(str::as_bytes));
    Key::from_bytes(std::array::from_fn(|index| key.as_bytes()[index] ^ mask[index]))
}
