//! Blocks every message to a recipient's id. The block is among their retained opt-outs, so it outlasts a deletion and
//! an erasure, and no write of preferences or profiles can lift it.

use belfry_core::ports::preferences::{Block, RecipientRef};

use super::{PreferenceService, Result};

impl PreferenceService {
    pub async fn get_block(&self, recipient: &RecipientRef) -> Result<Option<Block>> {
        Ok(self.retained(recipient).await?.block)
    }

    /// Blocks the recipient, and returns the block. An existing block keeps its start.
    pub async fn block(&self, recipient: &RecipientRef, actor: &str, reason: &str) -> Result<Block> {
        let since = self.get_block(recipient).await?.map_or_else(|| self.platform.clock.now(), |block| block.since);
        let block = Block { since, by: actor.to_owned(), reason: Some(reason.to_owned()) };
        self.update_retained(recipient, &|retained| retained.block = Some(block.clone())).await?;
        self.settle_former_addresses(recipient).await?;
        Ok(block)
    }

    pub async fn unblock(&self, recipient: &RecipientRef) -> Result<()> {
        self.update_retained(recipient, &|retained| retained.block = None).await?;
        self.settle_former_addresses(recipient).await.map(drop)
    }

    /// For an erasure, because a reason can describe the person.
    pub async fn erase_block_reason(&self, recipient: &RecipientRef) -> Result<()> {
        if self.get_block(recipient).await?.is_none() {
            return Ok(());
        }
        self.update_retained(recipient, &|retained| retained.block.iter_mut().for_each(|block| block.reason = None))
            .await
    }
}
