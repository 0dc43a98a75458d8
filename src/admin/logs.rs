//! Lines for people, newest first: their keys fall with time, so that neither a page nor what is over needs a search.

use std::time::Duration;

use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::{Admin, Result, key};
use crate::ports::documents::Name;
use crate::ports::vault::Document;

#[derive(Clone, Copy, Debug)]
pub enum Log {
    Audit,
    /// Starts, reloads, pauses, circuits, failovers and notes.
    Marks,
    /// Requests to send that were answered 4xx.
    Refused,
}

impl Log {
    fn list(self) -> Key {
        key(
            "log",
            match self {
                Self::Audit => "audit",
                Self::Marks => "marks",
                Self::Refused => "refused",
            },
        )
    }

    const fn kept(self) -> Duration {
        Duration::from_secs(
            86_400
                * match self {
                    Self::Audit => 400,
                    Self::Marks => 90,
                    Self::Refused => 3,
                },
        )
    }

    fn place(self, at: UnixMs, nonce: u32) -> Name {
        let mut bytes = [0; 12];
        bytes[..8].copy_from_slice(&(!at.0).to_be_bytes());
        bytes[8..].copy_from_slice(&nonce.to_be_bytes());
        Name::listed(self.list(), Key::from_bytes(bytes))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Line {
    pub at: UnixMs,
    pub who: String,
    pub what: String,
    pub why: String,
    /// Of the answer, where there was one.
    pub status: Option<u16>,
    nonce: u32,
}

impl Document for Line {
    fn kept_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Admin {
    #[must_use]
    pub fn line(&self, who: &str, what: &str, why: &str) -> Line {
        let [who, what, why] = [who, what, why].map(|text| text.chars().take(1_000).collect());
        Line { at: self.ports.clock.now(), who, what, why, status: None, nonce: self.ports.dice.roll() as u32 }
    }

    /// The same line again takes the place of the first.
    pub async fn write(&self, log: Log, line: &Line) -> Result<()> {
        self.ports.vault.change(log.place(line.at, line.nonce), |kept| *kept = Some(line.clone())).await
    }

    pub async fn lines(&self, log: Log, after: Option<Key>) -> Result<(Vec<Line>, Option<Key>)> {
        self.ports.vault.page(log.list(), after, 100).await
    }

    /// A hundred of each that are over.
    pub(super) async fn sweep_logs(&self) -> Result<()> {
        for log in [Log::Audit, Log::Marks, Log::Refused] {
            let (vault, oldest) = (&self.ports.vault, log.place(self.ports.clock.now().minus(log.kept()), 0).key);
            let over = vault.documents.list_page(log.list(), Some(oldest), 100).await?;
            futures::future::try_join_all(over.into_iter().map(|key| vault.remove(Name::listed(log.list(), key))))
                .await?;
        }
        Ok(())
    }
}
