//! The `workflows` command: manages definitions, tests them without a server, and triggers and follows runs.

mod definitions;
mod drafts;
mod events;
mod explain;
mod play;
mod runs;
mod triggers;

use clap::Subcommand;

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::Exit;
use definitions::{DeleteArgs, NameArgs, PushArgs, ShowArgs};
use runs::FailedRunAction;

pub use explain::{explain_run, explain_trigger};
pub use triggers::SharedTriggerArgs;

#[derive(Subcommand)]
pub enum WorkflowsCommand {
    /// List the stored workflows and those in the server's workflows folder
    List {
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Print a workflow's definition as TOML
    Show(ShowArgs),
    /// Validate a definition and store it as the workflow's current version
    Push(PushArgs),
    /// Publish a workflow's draft, or roll back to an earlier version
    Publish(drafts::PublishArgs),
    /// Make an earlier version live again; `versions` lists them
    #[command(mut_arg("version", |arg| arg.required(true).help("The version to make live")))]
    #[command(mut_arg("force", |arg| arg.hide(true)))]
    Rollback(drafts::PublishArgs),
    /// List a workflow's published versions
    Versions(NameArgs),
    /// Delete a stored workflow; runs that have started go on, unless you end them
    Delete(DeleteArgs),
    /// Play a workflow in virtual time and print who would get what and when; exit code 3 on problems
    Test(play::TestArgs),
    /// Start one run of a workflow for each recipient, and print the key that makes it safe to retry
    Trigger(Box<triggers::TriggerArgs>),
    /// Send an event that a recipient's runs wait for
    Event(events::EventArgs),
    /// Cancel the runs of the triggers that have a cancel key
    Cancel(triggers::CancelArgs),
    /// Show a workflow's live counts per step, or a trigger's progress
    Status(runs::StatusArgs),
    /// List a workflow's triggers, newest first
    Triggers(triggers::ListArgs),
    /// List the runs of a trigger or a recipient, or the failed runs
    Runs(runs::ListArgs),
    /// Make failed runs try their failed step again; exit code 3 if some were skipped
    Redrive(runs::FailedRunArgs),
    /// Give up on failed runs; exit code 3 if some were skipped
    Discard(runs::FailedRunArgs),
}

pub async fn run(context: &CommandContext, command: &WorkflowsCommand) -> anyhow::Result<Exit> {
    let connect = |server| Client::discover(server, &context.load_config()?).map_err(anyhow::Error::from);
    match command {
        WorkflowsCommand::List { server } => definitions::list(context, &connect(server)?).await,
        WorkflowsCommand::Show(args) => definitions::show(context, &connect(&args.workflow.server)?, args).await,
        WorkflowsCommand::Push(args) => definitions::push(context, &connect(&args.server)?, args).await,
        WorkflowsCommand::Publish(args) | WorkflowsCommand::Rollback(args) => {
            drafts::publish(context, &connect(&args.workflow.server)?, args).await
        }
        WorkflowsCommand::Versions(args) => drafts::versions(context, &connect(&args.server)?, &args.name).await,
        WorkflowsCommand::Delete(args) => definitions::delete(context, &connect(&args.workflow.server)?, args).await,
        WorkflowsCommand::Test(args) => play::run(context, args),
        WorkflowsCommand::Trigger(args) => triggers::trigger(context, &connect(&args.shared.server)?, args).await,
        WorkflowsCommand::Event(args) => events::send(context, &connect(&args.server)?, args).await,
        WorkflowsCommand::Cancel(args) => triggers::cancel(context, &connect(&args.server)?, args).await,
        WorkflowsCommand::Status(args) => runs::status(context, &connect(&args.server)?, args).await,
        WorkflowsCommand::Triggers(args) => triggers::list(context, &connect(&args.server)?, args).await,
        WorkflowsCommand::Runs(args) => runs::list(context, &connect(&args.server)?, args).await,
        WorkflowsCommand::Redrive(args) => {
            runs::apply_to_failed_runs(context, &connect(&args.server)?, args, FailedRunAction::Redrive).await
        }
        WorkflowsCommand::Discard(args) => {
            runs::apply_to_failed_runs(context, &connect(&args.server)?, args, FailedRunAction::Discard).await
        }
    }
}
