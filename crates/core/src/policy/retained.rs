//! The opt-outs and the block that outlast a recipient's address and their erasure. They are stored as a second
//! preference record, under a keyed hash of the recipient's id.

use belfry_domain::preferences::Preferences;
use belfry_domain::{UnixMs, hex};

use crate::crypto::secret::Secret;
use crate::ports::preferences::{Block, PreferenceRecord, RecipientRef};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetainedOptOuts {
    /// Keyed hashes of the email addresses at which the recipient has unsubscribed, oldest first.
    pub address_hashes: Vec<String>,
    /// What an erasure kept. It applies while the recipient has no preferences.
    pub preferences: Preferences,
    pub block: Option<Block>,
}

impl RetainedOptOuts {
    /// Returns the name of the recipient's record. It has a control character, so it is nobody's id.
    #[must_use]
    pub fn location(secret: &Secret, recipient: &RecipientRef) -> RecipientRef {
        let RecipientRef { owner, recipient } = recipient;
        let hash = secret.hash(&["opt-outs", &owner.tenant, recipient].map(str::as_bytes));
        RecipientRef { owner: owner.clone(), recipient: hex(&hash[..16]) + "\t" }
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
