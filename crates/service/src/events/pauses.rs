//! Pausing an event source: no node reads a paused source until it is resumed.

use belfry_core::crypto::vault::Document;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::{EventService, Result};

#[derive(Serialize, Deserialize)]
pub struct SourcePause {
    pub since: UnixMs,
    pub by: String,
}

impl Document for SourcePause {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

fn pause_key(owner: &Owner, source: &str) -> Key {
    owner.definition_key("source pause", &[source])
}

impl EventService {
    pub async fn source_pause(&self, owner: &Owner, source: &str) -> Result<Option<SourcePause>> {
        self.platform.vault.get(pause_key(owner, source)).await
    }

    pub async fn pause_source(&self, owner: &Owner, source: &str, by: &str) -> Result<()> {
        let pause = |stored: &mut Option<SourcePause>| {
            stored.get_or_insert(SourcePause { since: self.platform.clock.now(), by: by.into() });
        };
        self.platform.vault.update(pause_key(owner, source).into(), pause).await
    }

    pub async fn resume_source(&self, owner: &Owner, source: &str) -> Result<()> {
        self.platform.vault.remove(pause_key(owner, source).into()).await
    }
}
