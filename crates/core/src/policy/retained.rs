//! The opt-outs and the block that outlast a recipient's address and their erasure. They are stored as a second
//! preference record, under a keyed hash of the recipient's id.

use belfry_domain::preferences::Preferences;
use belfry_domain::{UnixMs, hex};

use crate::crypto::secret::Secret;
use crate::ports::deliveries::Owner;
use crate::ports::preferences::{Block, PreferenceRecord, RecipientRef};

/// Maximum number of addresses whose unsubscribes follow one recipient.
const MAX_HASHES: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetainedOptOuts {
    /// Keyed hashes of the email addresses at which the recipient has unsubscribed, oldest first. The record of an
    /// address has the hashes of its former holders instead.
    pub address_hashes: Vec<String>,
    /// What a deletion or an erasure kept. It applies while the recipient has no preferences.
    pub preferences: Preferences,
    pub block: Option<Block>,
}

impl RetainedOptOuts {
    /// Returns the keyed hash by which opt-outs know a person. It outlasts their erasure.
    #[must_use]
    pub fn person_hash(secret: &Secret, RecipientRef { owner, recipient }: &RecipientRef) -> String {
        match recipient.strip_suffix('\t') {
            Some(hash) => hash.to_owned(),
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

    /// Whether the id is from [`Self::location_of_hash`].
    #[must_use]
    pub fn is_stand_in(id: &str) -> bool {
        id.ends_with('\t')
    }

    pub fn add_hash(&mut self, added: &str) {
        self.address_hashes.retain(|hash| hash != added);
        self.address_hashes.push(added.to_owned());
        self.address_hashes.drain(..self.address_hashes.len().saturating_sub(MAX_HASHES));
    }

    #[must_use]
    pub fn from_record(record: Option<PreferenceRecord>) -> Self {
        let Some(PreferenceRecord { preferences, set_by, block, .. }) = record else { return Self::default() };
        Self { address_hashes: set_by.split_whitespace().map(str::to_owned).collect(), preferences, block }
    }

    /// Returns `None` if there is nothing to store. The hashes go in `set_by`, because a new field would keep version
    /// 0.3 from replaying the change log.
    #[must_use]
    pub fn into_record(self, changed_at: UnixMs) -> Option<PreferenceRecord> {
        let set_by = self.address_hashes.join(" ");
        let has_content = self != Self::default();
        has_content.then_some(PreferenceRecord { preferences: self.preferences, changed_at, set_by, block: self.block })
    }
}
