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

fn path(id: &str) -> String {
    format!("/v1/recipients/{}/block", path_segment(id))
}

fn describe(id: &str, block: &BlockView) -> String {
    let Some(since) = &block.since else { return format!("{id} is not blocked.\n") };
    let reason = block.reason.as_ref().map(|reason| format!("Reason: {reason}\n")).unwrap_or_default();
    format!("{id} is blocked since {since}, and gets no message of any class.\n{reason}")
}

/// Mentions the recipient's block on stderr, if there is one.
pub(crate) async fn mention_block(client: &Client, id: &str) -> anyhow::Result<()> {
    let block: BlockView = client.get(&path(id)).await?.error_for_status()?.parse("a block")?;
    if block.blocked {
        eprint!("{}", describe(id, &block));
    }
    Ok(())
}

impl BlockArgs {
    pub(super) async fn block(&self, context: &CommandContext, client: &Client, reason: &str) -> anyhow::Result<Exit> {
        let response = client.put(&path(&self.recipient), json!({"reason": reason}).to_string()).await?;
        let flag_for_pointer = |pointer: &str| (pointer == "/reason").then(|| "--reason".to_owned());
        let response = response.error_for_status_with_flags(&flag_for_pointer)?;
        let profile = client.get(&format!("/v1/recipients/{}", path_segment(&self.recipient))).await;
        if profile.is_ok_and(|profile| profile.status == 404) {
            eprintln!("No recipient is stored with this id. The block applies anyway, so check the id for a typo.");
        }
        response.print(context, "a block", |block| describe(&self.recipient, block))
    }

    pub(super) async fn unblock(&self, context: &CommandContext, client: &Client) -> anyhow::Result<Exit> {
        client.delete(&path(&self.recipient)).await?.error_for_status()?;
        self.show(context, client).await
    }

    pub(super) async fn show(&self, context: &CommandContext, client: &Client) -> anyhow::Result<Exit> {
        client
            .get(&path(&self.recipient))
            .await?
            .error_for_status()?
            .print(context, "a block", |block| describe(&self.recipient, block))
    }
}
