//! Storage for operator pauses. [`belfry_domain::pause`] decides what a pause applies to.

use std::fmt;
use std::str::FromStr;

use async_trait::async_trait;
use belfry_domain::key::{KeyKind, ParseIdError, derive_key};
use belfry_domain::pause::Pause;
use belfry_domain::{Delivery, Key, Notification, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::due::DueIndex;

/// Maximum number of pauses per installation; each is checked before every provider call.
pub const MAX_PAUSES: usize = 256;

/// A stored pause, with who set it and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseRecord {
    pub pause: Pause,
    /// Public id of the API key that last set the pause.
    #[serde(rename = "by")]
    pub set_by: String,
    /// The operator's free-text reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "why")]
    pub reason: Option<String>,
}

impl PauseRecord {
    /// Returns the id, derived from the target and the tenant (if any), so a later pause of the same target replaces
    /// the earlier one.
    #[must_use]
    pub fn id(&self) -> PauseId {
        let Pause { target, tenant, .. } = &self.pause;
        let target = target.to_stored();
        let parts = [target.kind(), target.name().unwrap_or(""), tenant.as_deref().unwrap_or("")];
        PauseId(derive_key(KeyKind::Pause, &parts.map(str::as_bytes)))
    }
}

/// A pause's id: `pau_` and 24 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PauseId(pub Key);

impl PauseId {
    pub const PREFIX: &'static str = "pau_";
}

impl fmt::Display for PauseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", Self::PREFIX, self.0)
    }
}

impl FromStr for PauseId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.strip_prefix(Self::PREFIX).ok_or(ParseIdError)?.parse().map(Self)
    }
}

/// The result of storing a pause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PutPauseResult {
    /// The pause as stored. `is_new` means that none with its id was in effect.
    Stored { pause: Box<PauseRecord>, is_new: bool },
    /// There are already [`MAX_PAUSES`] other pauses.
    TooMany,
}

/// A page of waiting deliveries.
#[derive(Clone, Debug, Default)]
pub struct WaitingPage {
    /// Each with its notification, if that was requested and is readable.
    pub deliveries: Vec<(Delivery, Option<Notification>)>,
    /// Opaque cursor for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

/// Stores pauses. Its [`DueIndex`] finds the deliveries to resume when one is lifted.
#[async_trait]
pub trait PauseStore: DueIndex {
    /// Stores a pause, replacing any with the same id. If the old pause was still in effect at the new pause's
    /// `since`, the old `since` is kept. Durable on return and idempotent.
    async fn save_pause(&self, record: &PauseRecord) -> Result<PutPauseResult, StoreError>;

    /// Removes the pause and returns it, if it exists. Durable on return.
    async fn remove_pause(&self, id: PauseId) -> Result<Option<PauseRecord>, StoreError>;

    /// Returns all pauses ordered by id, including expired ones. Sees all writes acknowledged before the call.
    async fn list_pauses(&self) -> Result<Vec<PauseRecord>, StoreError>;

    /// Removes the pauses that have expired at `now`. Each is returned to exactly one caller.
    async fn remove_expired_pauses(&self, now: UnixMs) -> Result<Vec<PauseRecord>, StoreError>;

    /// Returns up to `limit` (at most [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS)) waiting deliveries, each
    /// once if nothing changes between pages. An unknown cursor starts from the beginning.
    async fn list_waiting(
        &self,
        after: Option<&str>,
        limit: u16,
        with_notifications: bool,
    ) -> Result<WaitingPage, StoreError>;
}

#[cfg(test)]
mod tests {
    use belfry_domain::ChannelKind;
    use belfry_domain::pause::PauseTarget;

    use super::*;

    fn pause_record(target: PauseTarget) -> PauseRecord {
        let pause = Pause { target, tenant: None, since: UnixMs(1), until: None, forced: false };
        PauseRecord { pause, set_by: "key_1".into(), reason: None }
    }

    #[test]
    fn ids_are_derived_and_round_trip() {
        let record = pause_record(PauseTarget::Class("marketing".into()));
        let id = record.id();
        // Golden value: changing it orphans every stored pause.
        assert_eq!(id.to_string(), "pau_7a1c4799cf101b02ca532fba");
        assert_eq!(id.to_string().parse(), Ok(id));
        for malformed_id in
            ["", "pau_", "pau_00", &id.to_string()[4..], &format!("{id}0"), &id.to_string().to_uppercase()]
        {
            assert_eq!(malformed_id.parse::<PauseId>(), Err(ParseIdError), "{malformed_id}");
        }
        let later_pause = Pause { since: UnixMs(9), until: Some(UnixMs(10)), forced: true, ..record.pause.clone() };
        assert_eq!(PauseRecord { pause: later_pause, set_by: "key_2".into(), reason: Some("x".into()) }.id(), id);
        let tenant_pause = Pause { tenant: Some("acme".into()), ..record.pause.clone() };
        assert_ne!(PauseRecord { pause: tenant_pause, ..record.clone() }.id(), id);
        assert_ne!(pause_record(PauseTarget::Template("marketing".into())).id(), id);
    }

    #[test]
    fn workflow_pause_is_stored_as_a_template_pause_for_older_versions() {
        let record = pause_record(PauseTarget::Workflow("comment".into()));
        let as_template = pause_record(PauseTarget::Template("workflow:comment".into()));
        let json = serde_json::to_value(&record).unwrap();
        assert_eq!(json["pause"]["what"], "template");
        assert_eq!(json["pause"]["name"], "workflow:comment");
        assert_eq!(record.id(), as_template.id());
        assert_eq!(serde_json::from_value::<PauseRecord>(json).unwrap(), record);
    }

    #[test]
    fn pauses_round_trip_through_json() {
        let targets = [
            PauseTarget::All,
            PauseTarget::Channel(ChannelKind::WebPush),
            PauseTarget::Provider("main".into()),
            PauseTarget::Class("digest".into()),
            PauseTarget::Template("welcome".into()),
            PauseTarget::Group("\"ä\" \u{1f514}".into()),
        ];
        for target in targets {
            let record = pause_record(target);
            let json = serde_json::to_string(&record).unwrap();
            assert_eq!(serde_json::from_str::<PauseRecord>(&json).unwrap(), record, "{json}");
        }
    }
}
