//! Encrypted copies of suppressions, by which an export can be imported although it has no addresses.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::links::SealingKey;
use super::secret::Secret;
use crate::ports::suppressions::SuppressionEntry;
use crate::stored;

/// Also keeps a spreadsheet from reading a token as a formula.
const PREFIX: &str = "spx_";

/// The key derives from the secret behind address hashes, so a token opens only where its hash matches the address.
pub struct SuppressionTokens(SealingKey);

impl SuppressionTokens {
    #[must_use]
    pub fn new(secret: &Secret, tenant: &str) -> Self {
        Self(SealingKey::new(&secret.hash(&[b"suppression export", tenant.as_bytes()])))
    }

    #[must_use]
    pub fn seal(&self, entry: &SuppressionEntry) -> Option<String> {
        let sealed = self.0.seal_bytes(serde_json::to_vec(entry).ok()?);
        Some(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(sealed)))
    }

    /// Returns `None` if the token is damaged, or from another tenant or installation.
    #[must_use]
    pub fn open(&self, token: &str) -> Option<SuppressionEntry> {
        let sealed = URL_SAFE_NO_PAD.decode(token.strip_prefix(PREFIX)?).ok()?;
        stored::decode("a suppression", &self.0.open_bytes(&sealed)?).ok()
    }
}
