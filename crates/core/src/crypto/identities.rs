//! Encrypts the name and avatar inside a profile. The ciphertext is the first member of the profile's JSON, so key
//! rotation can find and replace it without decoding the rest.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::vault::Vault;
use crate::person::Identity;
use crate::ports::StoreError;
use crate::ports::deliveries::Owner;
use crate::ports::recipients::Profile;
use crate::stored;

const PROFILE_START: &str = r#"{"identity":""#;

/// Returns the ciphertext in a stored profile, if it has any.
#[must_use]
pub fn ciphertext_in_profile(json: &[u8]) -> Option<Vec<u8>> {
    let encoded = json.strip_prefix(PROFILE_START.as_bytes())?.split(|byte| *byte == b'"').next()?;
    URL_SAFE_NO_PAD.decode(encoded).ok().filter(|ciphertext| !ciphertext.is_empty())
}

/// Returns how a stored profile with this ciphertext begins.
#[must_use]
pub fn profile_prefix(ciphertext: &[u8]) -> String {
    format!("{PROFILE_START}{}\"", URL_SAFE_NO_PAD.encode(ciphertext))
}

impl Vault {
    /// Returns the value of [`Profile::identity`].
    #[must_use]
    pub fn seal_identity(&self, owner: &Owner, id: &str, identity: &Identity) -> Option<String> {
        let json = serde_json::to_vec(identity).ok().filter(|_| *identity != Identity::default())?;
        Some(URL_SAFE_NO_PAD.encode(self.seal_record(owner.document_key("identity", &[id]), &json)))
    }

    pub fn open_identity(&self, owner: &Owner, id: &str, profile: &Profile) -> Result<Identity, StoreError> {
        let Some(encoded) = profile.identity.as_ref().filter(|encoded| !encoded.is_empty()) else {
            return Ok(Identity::default());
        };
        let ciphertext = URL_SAFE_NO_PAD.decode(encoded).unwrap_or_default();
        stored::decode("a recipient", &self.open_record(owner.document_key("identity", &[id]), &ciphertext)?)
    }

    /// Like [`Self::open_identity`], but an unreadable name counts as absent, so that a lost key stops no message.
    #[must_use]
    pub fn readable_identity(&self, owner: &Owner, id: &str, profile: &Profile) -> Identity {
        self.open_identity(owner, id, profile).unwrap_or_default()
    }
}
