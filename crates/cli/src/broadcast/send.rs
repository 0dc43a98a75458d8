//! The `broadcast send` command: runs all steps and asks for confirmation before starting. If interrupted, the same
//! command resumes.

use std::io::{IsTerminal as _, stderr, stdin};

use belfry_api::broadcasts::AUDIENCE_SCHEMA;
use belfry_api::broadcasts::view::{AudienceUploadView, BroadcastView};
use clap::Args;
use jiff::Timestamp;

use super::super::CommandContext;
use super::super::client::{ServerArgs, shell_quote};
use super::super::exit::{CommandError, Exit};
use super::super::table_file::fingerprint;
use super::super::terminal::ask_yes_no;
use super::request::CreateBroadcastArgs;
use super::results::print_with_results;
use super::view::{format_preview, format_row_problem, format_upload};
use super::{AudienceArgs, BroadcastClient};

#[derive(Args)]
pub struct SendBroadcastArgs {
    #[command(flatten)]
    audience: AudienceArgs,
    #[command(flatten)]
    new: CreateBroadcastArgs,
    /// Start without asking for confirmation, unless the file's quoting is damaged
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
            let question =
                if preview.ids_are_recipients { "Start without these people's preferences?" } else { "Start?" };
            confirm(question, &format!("belfry broadcast start {id}{common_flags}"))?;
        }
        client.post_action(id, "start").await?;
    } else if broadcast.state != "aborted" {
        let file =
            args.audience.file.as_ref().map_or_else(|| "FILE".into(), |path| shell_quote(&path.to_string_lossy()));
        let file_flags = args.audience.table_args().to_flags();
        let commands = format!(
            "belfry broadcast upload {id} {file}{file_flags}{common_flags} && belfry broadcast start {id}{common_flags}"
        );
        if has_other_file(&client.fetch(id).await?.parse("a broadcast")?, &args.audience)? {
            let message = format!(
                "this file was not sent: {id}, created at {}, has the same name and was started with another audience. \
                 To send the file, choose a new --name, or a new --key if you pass one. To add only its new rows, run: \
                 {commands}",
                broadcast.created_at
            );
            return Err(CommandError::new(Exit::Usage, message).into());
        }
        eprintln!(
            "The broadcast was already started, so the audience was not uploaded again, and no changed file \
             option was applied. To send the rows that were left out, run: {commands}"
        );
    }
    let response =
        if args.no_wait { client.fetch(id).await? } else { client.watch(id, is_too_slow_for_a_script).await? };
    let exit = print_with_results(context, client, &response, false).await?;
    Ok(if response.body["state"] == "aborted" { Exit::Failed } else { exit })
}

/// A provider's rate limit can spread a broadcast over days. A script still waits for a canary, which it must resume.
fn is_too_slow_for_a_script(broadcast: &BroadcastView) -> bool {
    let unsuppressed_count = broadcast.progress.walked - broadcast.progress.suppressed;
    let awaits_canary = broadcast.canary.is_some_and(|canary| unsuppressed_count < canary);
    broadcast.rate_limited_by.is_some() && !awaits_canary && !stderr().is_terminal()
}

/// Whether the command names a file with other rows than the broadcast was started with.
fn has_other_file(broadcast: &BroadcastView, audience: &AudienceArgs) -> Result<bool, CommandError> {
    // A script may have removed its file before it retries.
    let Some(path) = audience.file.as_ref().filter(|path| path.exists()) else { return Ok(false) };
    if let Some(uploaded) = &broadcast.file_fingerprint {
        return Ok(
            fingerprint(path, &AUDIENCE_SCHEMA, &audience.table.to_options()?)?.to_text(&broadcast.id) != *uploaded
        );
    }
    // Version 0.5 stored no fingerprint, so only the file's age can tell.
    let modified_at =
        path.metadata().and_then(|file| file.modified()).ok().and_then(|time| Timestamp::try_from(time).ok());
    let ended_at = broadcast.ended_at.as_ref().and_then(|time| time.parse::<Timestamp>().ok());
    Ok(ended_at.is_some() && modified_at > ended_at)
}

/// Asks whether to start, and fails unless the answer is yes.
fn confirm(question: &str, start_command: &str) -> anyhow::Result<()> {
    if !(stdin().is_terminal() && stderr().is_terminal()) {
        let message = format!("the broadcast was not started: add --yes, or run {start_command}");
        return Err(CommandError::new(Exit::Usage, message).into());
    }
    if ask_yes_no(question)? {
        return Ok(());
    }
    let message = format!("the broadcast was not started; to start it, run: {start_command}");
    Err(CommandError::new(Exit::Failed, message).into())
}
