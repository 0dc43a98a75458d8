//! The `broadcast send` command: runs all steps and asks for confirmation before starting. If interrupted, the same
//! command resumes.

use std::io::{IsTerminal as _, stderr, stdin};

use belfry_api::broadcasts::view::{AudienceUploadView, BroadcastView};
use clap::Args;

use super::super::CommandContext;
use super::super::client::ServerArgs;
use super::super::exit::{CommandError, Exit};
use super::super::terminal::ask_yes_no;
use super::print_broadcast;
use super::request::CreateBroadcastArgs;
use super::view::{format_preview, format_row_problem, format_upload};
use super::{AudienceArgs, BroadcastClient};

#[derive(Args)]
pub struct SendBroadcastArgs {
    #[command(flatten)]
    audience: AudienceArgs,
    #[command(flatten)]
    new: CreateBroadcastArgs,
    /// Start without asking for confirmation, unless the file's encoding or quoting is damaged
    #[arg(long)]
    yes: bool,
    /// Start the broadcast and do not wait for it to finish
    #[arg(long)]
    no_wait: bool,
}

impl SendBroadcastArgs {
    pub const fn server(&self) -> &ServerArgs {
        self.new.server()
    }
}

pub(super) async fn run(
    context: &CommandContext,
    client: &BroadcastClient,
    args: &SendBroadcastArgs,
) -> anyhow::Result<Exit> {
    let broadcast: BroadcastView = client.create(&args.new).await?.parse("a broadcast")?;
    let id = broadcast.id.parse().map_err(|_| anyhow::anyhow!("the server returned an invalid broadcast id"))?;
    let common_flags = format!("{}{}", context.config_flag(), args.server().to_flags());
    // A running or finished broadcast already has its audience, so it is not uploaded again.
    if ["draft", "ready"].contains(&broadcast.state.as_str()) {
        let upload_response: AudienceUploadView =
            client.set_audience(id, &args.audience, !args.yes).await?.parse("an audience")?;
        eprint!("{}", format_upload(&upload_response));
        if let Some(damage) = upload_response.damage.as_ref().filter(|_| args.yes) {
            let message = format!(
                "the broadcast was not started: the file is damaged\n{}Fix the file, or to send the other rows, run: \
                 belfry broadcast start {id}{common_flags}",
                format_row_problem(damage)
            );
            return Err(CommandError::new(Exit::Usage, message).into());
        }
        if upload_response.broadcast.rows.is_none() {
            return Err(CommandError::new(Exit::Usage, "the broadcast was not started: the audience is empty").into());
        }
        let preview = client.preview(id).await?;
        eprint!("{}", format_preview(&preview));
        if preview.sendable == 0 {
            return Err(CommandError::new(Exit::Failed, "the broadcast was not started: no rows would be sent").into());
        }
        if !args.yes {
            confirm(&format!("belfry broadcast start {id}{common_flags}"))?;
        }
        client.post_action(id, "start").await?;
    } else if broadcast.state != "aborted" {
        eprintln!(
            "The broadcast was already started, so the audience was not uploaded again. To change the audience, \
             run belfry broadcast upload {id} FILE{common_flags}, then start it."
        );
    }
    let response = if args.no_wait { client.fetch(id).await? } else { client.watch(id).await? };
    let exit = print_broadcast(context, &response)?;
    Ok(if response.body["state"] == "aborted" { Exit::Failed } else { exit })
}

/// Asks whether to start, and fails unless the answer is yes.
fn confirm(start_command: &str) -> anyhow::Result<()> {
    if !(stdin().is_terminal() && stderr().is_terminal()) {
        let message = format!("the broadcast was not started: add --yes, or run {start_command}");
        return Err(CommandError::new(Exit::Usage, message).into());
    }
    if ask_yes_no("Start?")? {
        return Ok(());
    }
    let message = format!("the broadcast was not started; to start it, run: {start_command}");
    Err(CommandError::new(Exit::Failed, message).into())
}
