//! `recipients block`, `unblock` and `blocked`.

use belfry_api::recipients::block::BlockView;
use clap::Args;
use serde_json::json;

use crate::CommandContext;
use crate::client::{Client, ServerArgs, path_segment};
use crate::exit::Exit;
use crate::topics::parse_id;

#[derive(Args)]
pub struct BlockArgs {
    /// The recipient's id
    #[arg(value_parser = parse_id)]
    recipient: String,
    #[command(flatten)]
    pub(super) server: ServerArgs,
}

impl BlockArgs {
    fn path(&self) -> String {
        format!("/v1/recipients/{}/block", path_segment(&self.recipient))
    }

    fn describe(&self, block: &BlockView) -> String {
        let id = &self.recipient;
        let Some(since) = &block.since else { return format!("{id} is not blocked.\n") };
        let reason = block.reason.as_ref().map(|reason| format!("Reason: {reason}\n")).unwrap_or_default();
        format!("{id} is blocked since {since}, and gets no message of any class.\n{reason}")
    }

    pub(super) async fn block(&self, context: &CommandContext, client: &Client, reason: &str) -> anyhow::Result<Exit> {
        let response = client.put(&self.path(), json!({"reason": reason}).to_string()).await?;
        let flag_for_pointer = |pointer: &str| (pointer == "/reason").then(|| "--reason".to_owned());
        response.error_for_status_with_flags(&flag_for_pointer)?.print(context, "a block", |block| self.describe(block))
    }

    pub(super) async fn unblock(&self, context: &CommandContext, client: &Client) -> anyhow::Result<Exit> {
        client.delete(&self.path()).await?.error_for_status()?;
        self.show(context, client).await
    }

    pub(super) async fn show(&self, context: &CommandContext, client: &Client) -> anyhow::Result<Exit> {
        client.get(&self.path()).await?.error_for_status()?.print(context, "a block", |block| self.describe(block))
    }
}
