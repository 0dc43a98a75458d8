//! The command-line interface: parses arguments, runs one command, prints its result and maps the outcome to an exit
//! code. The commands here need the whole configuration or the wiring in [`crate::app`]; the others are in
//! [`belfry_cli`].

use std::path::PathBuf;
use std::process::ExitCode;

use belfry_cli::exit::Exit;
use belfry_cli::terminal::{Format, OutputStyle};
use belfry_cli::{
    broadcast, build_runtime, cancel, categories, dead_letters, delivery_actions, explain, find, health, pauses,
    preferences, privacy, promote, recipients, schedules, send, settings, shadow, sources, status, suppressions,
    templates, terminal, topics, workflows,
};
use clap::{CommandFactory, FromArgMatches as _, Parser, Subcommand};

use crate::config::{CONVENTIONAL_CONFIG_FILE, Config, ConfigErrors, ConfigSources, FROM_ENV_VAR};

mod alerts;
mod check_config;
mod client_config;
pub mod demo;
pub mod doctor;
pub mod drill;
mod errors;
mod help;
mod init;
mod keys;
mod reconcile;
mod restored;
mod routes;
pub mod serve;
mod store;
mod store_access;
mod systemd;
mod vapid;
mod version;

/// Notification delivery: one intent, one effect, however often a request is duplicated
#[derive(Parser)]
#[command(name = "belfry", version, after_help = AFTER_HELP)]
pub struct Cli {
    /// Configuration file; default: ./belfry.toml, if it exists
    #[arg(long, global = true, env = "BELFRY_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Take PORT, REDIS_URL and DATABASE_URL from the environment, and treat empty variables as unset [env:
    /// BELFRY_FROM_ENV=true]
    #[arg(long, global = true)]
    from_env: bool,
    /// Output format; with json, errors are also printed to standard output as a problem object
    #[arg(long, global = true, value_enum, default_value = "table", value_name = "FORMAT")]
    output: Format,
    #[command(subcommand)]
    command: Command,
}

const AFTER_HELP: &str =
    "Exit codes: 0 ok, 1 failed, 2 usage, 3 findings, 75 retry later (the server is unavailable), 78 configuration.";

#[derive(Subcommand)]
enum Command {
    /// Write a starter belfry.toml and a templates folder
    Init(init::InitArgs),
    /// Start the server
    Serve(serve::ServeArgs),
    /// Send one notification and print the idempotency key that makes it safe to retry
    Send(Box<send::SendArgs>),
    /// Find notifications, newest first, by recipient, address, group, class, template, time, key and more
    Find(Box<find::FindArgs>),
    /// Cancel one notification, or all that match the filters
    Cancel(Box<cancel::CancelArgs>),
    /// Send one message to a large audience, read from a file
    #[command(subcommand)]
    Broadcast(broadcast::BroadcastCommand),
    /// Requeue a failed or parked delivery under the same send number
    Redrive(delivery_actions::RedriveArgs),
    /// Send a delivery's message again, as a new message
    SendAgain(delivery_actions::SendAgainArgs),
    /// Set the outcome of an unknown or parked delivery
    Resolve(delivery_actions::ResolveArgs),
    /// Show the status of a notification, or of the server if no id is given
    Status(status::StatusArgs),
    /// Show with reasons what happened to a notification, a trigger or a workflow run
    Explain(explain::ExplainArgs),
    /// Validate the configuration and show each effective value and its source
    CheckConfig,
    /// Check the configuration, store, disk, clock, providers and templates
    Doctor,
    /// Check whether a server is ready; for container health checks
    Health(health::HealthArgs),
    /// Manage providers, environments, classes and other settings of a running installation
    #[command(subcommand)]
    Settings(settings::SettingsCommand),
    /// Test alert delivery
    #[command(subcommand)]
    Alerts(alerts::AlertsCommand),
    /// Create, list and revoke API keys
    #[command(subcommand)]
    Keys(keys::KeysCommand),
    /// Show, release or cancel the deliveries held since the store was restored from a backup
    Restored(restored::RestoredArgs),
    /// Maintain the store
    #[command(subcommand)]
    Store(store::StoreCommand),
    /// Compare intents with their effects, using attempts, receipts and provider logs; exit code 3 on findings
    Reconcile(reconcile::ReconcileArgs),
    /// Erase one person: cancel pending deliveries, remove content and addresses; duplicates still send nothing
    Erase(privacy::EraseArgs),
    /// Print all data stored about one person, as JSON
    Export(privacy::ExportArgs),
    /// Pause and resume sending: everything, or a channel, provider, class, template or group, for one tenant or all
    #[command(subcommand)]
    Pauses(pauses::PausesCommand),
    /// Manage recurring notifications, scheduled in a time zone, and show their next runs
    #[command(subcommand)]
    Schedules(schedules::SchedulesCommand),
    /// List, show and import stored recipients
    #[command(subcommand)]
    Recipients(recipients::RecipientsCommand),
    /// Manage topics and their subscribers, and notify them
    #[command(subcommand)]
    Topics(topics::TopicsCommand),
    /// Define, test, trigger and cancel workflows, and follow their runs
    #[command(subcommand)]
    Workflows(workflows::WorkflowsCommand),
    /// Copy workflows, templates, categories and brands to another environment; exit code 3 on problems
    Promote(promote::PromoteArgs),
    /// Manage the categories that recipients can opt out of
    #[command(subcommand)]
    Categories(categories::CategoriesCommand),
    /// Manage a recipient's preferences and get a link to their preference page
    #[command(subcommand)]
    Preferences(preferences::PreferencesCommand),
    /// Manage addresses that are blocked for all messages or for a category
    #[command(subcommand)]
    Suppressions(suppressions::SuppressionsCommand),
    /// Show the lag of event source queues; pause and resume them
    #[command(subcommand)]
    Sources(sources::SourcesCommand),
    /// List and bulk-redrive rejected events and failed or parked deliveries
    #[command(subcommand)]
    DeadLetters(dead_letters::DeadLettersCommand),
    /// Test how queue events are routed to notifications
    #[command(subcommand)]
    Routes(routes::RoutesCommand),
    /// Run alongside an existing system without sending, and compare the results
    #[command(subcommand)]
    Shadow(shadow::ShadowCommand),
    /// List, create, validate and preview templates
    #[command(subcommand)]
    Templates(templates::TemplatesCommand),
    /// Generate the Web Push key and print its public key
    #[command(subcommand)]
    Vapid(vapid::VapidCommand),
    /// Start a server, send each template once, duplicate each request in ten ways, and show what was deduplicated
    Demo(demo::DemoArgs),
    /// Inject a fault at every hop, with each guard on and off, using temporary servers
    Drill(drill::DrillArgs),
    /// Print a completion script
    Completion {
        /// The shell that will run the script
        shell: clap_complete::Shell,
    },
    /// Print the version
    Version(version::VersionArgs),
    /// Run jobs for the server that started this process
    #[command(name = belfry_sandbox::child::SUBCOMMAND, hide = true)]
    Sandbox {
        /// Memory limit, in MiB
        memory_mib: u32,
    },
}

/// Configuration sources and output settings for the commands that need the whole configuration.
struct ServerContext {
    sources: ConfigSources,
    /// Whether `--config` or its variable names the file.
    is_file_named: bool,
    output: OutputStyle,
}

impl ServerContext {
    /// Loads the configuration, and applies its `[network]` to every HTTP client that this process builds.
    ///
    /// # Errors
    /// All configuration problems; they map to exit code 78.
    fn load_config(&self) -> Result<Config, ConfigErrors> {
        let config = Config::load(&self.sources)?;
        let config = if self.is_file_named { config } else { config.check_unnamed_file()? };
        config.network.to_network().install();
        Ok(config)
    }

    /// Returns the context for the commands of [`belfry_cli`].
    fn client_context(&self) -> belfry_cli::CommandContext {
        let sources = self.sources.clone();
        // The file may need secrets that only the server's environment has. A client does without one that nobody named.
        let without_file = (!self.is_file_named).then(|| ConfigSources { file: None, ..self.sources.clone() });
        let load_config = move || {
            let config = Config::load(&sources).or_else(|errors| {
                let Some(without_file) = &without_file else { return Err(errors) };
                Config::load(without_file)
                    .inspect(|_| eprintln!("belfry: ./{CONVENTIONAL_CONFIG_FILE} is not used: {errors}"))
            });
            Ok(config?.to_cli_config())
        };
        let named_file = self.sources.file.clone().filter(|_| self.is_file_named);
        belfry_cli::CommandContext::new(self.output, named_file, Box::new(load_config))
    }
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let mut sources = ConfigSources::from_environment(None);
    let cli = parse_command_line(&sources);
    let is_file_named = cli.config.is_some();
    sources.file = cli.config.or_else(|| Some(PathBuf::from(CONVENTIONAL_CONFIG_FILE)).filter(|path| path.is_file()));
    if cli.from_env {
        sources.env.insert(FROM_ENV_VAR.into(), "true".into());
    }
    let context = ServerContext { sources, is_file_named, output: OutputStyle::new(cli.output) };
    match run(&context, cli.command) {
        Ok(exit) => exit.into(),
        Err(error) => {
            if context.output.format == Format::Json
                && let Err(print_error) = terminal::print_json(&errors::to_problem_json(&error))
            {
                eprintln!("belfry: {print_error}");
            }
            eprintln!("belfry: {error:#}");
            errors::exit_code_for(&error).into()
        }
    }
}

fn parse_command_line(sources: &ConfigSources) -> Cli {
    let mut command = help::with_grouped_commands(Cli::command());
    // Whether empty variables count has to be known before the options that they supply are parsed.
    if sources.uses_platform_variables() || std::env::args_os().any(|arg| arg == "--from-env") {
        command = without_empty_variables(command, sources);
    }
    let matches = command.try_get_matches().unwrap_or_else(|error| help::with_better_suggestion(error).exit());
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

fn without_empty_variables(command: clap::Command, sources: &ConfigSources) -> clap::Command {
    let is_empty =
        |arg: &clap::Arg| arg.get_env().and_then(|name| sources.env.get(name.to_str()?)).is_some_and(String::is_empty);
    command
        .mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg })
        .mut_subcommands(|subcommand| without_empty_variables(subcommand, sources))
}

fn run(context: &ServerContext, command: Command) -> anyhow::Result<Exit> {
    let client = &context.client_context();
    match command {
        Command::Completion { shell: shell_kind } => {
            let mut script = Vec::new();
            clap_complete::generate(shell_kind, &mut Cli::command(), "belfry", &mut script);
            terminal::print(&String::from_utf8(script)?)?;
            Ok(Exit::Ok)
        }
        Command::Version(args) => version::run(context, args),
        Command::Sandbox { memory_mib } => Ok(crate::app::sandbox::run_child(memory_mib).map(|()| Exit::Ok)?),
        Command::Init(args) => init::run(context, &args),
        Command::CheckConfig => check_config::run(context),
        Command::Templates(command) => templates::run(client, &command),
        Command::Vapid(command) => vapid::run(context, &command),
        Command::Serve(args) => build_runtime()?.block_on(serve::run(context, &args)),
        Command::Send(args) => build_runtime()?.block_on(send::run(client, &args)),
        Command::Find(args) => build_runtime()?.block_on(find::run(client, &args)),
        Command::Cancel(args) => build_runtime()?.block_on(cancel::run(client, &args)),
        Command::Broadcast(command) => build_runtime()?.block_on(broadcast::run(client, &command)),
        Command::Redrive(args) => build_runtime()?.block_on(delivery_actions::redrive(client, &args)),
        Command::SendAgain(args) => build_runtime()?.block_on(delivery_actions::send_again(client, &args)),
        Command::Resolve(args) => build_runtime()?.block_on(delivery_actions::resolve(client, &args)),
        Command::Status(args) => build_runtime()?.block_on(status::run(client, &args)),
        Command::Explain(args) => build_runtime()?.block_on(explain::run(client, &args)),
        Command::Doctor => build_runtime()?.block_on(doctor::run(context)),
        Command::Health(args) => build_runtime()?.block_on(health::run(client, &args)),
        Command::Settings(command) => build_runtime()?.block_on(settings::run(client, &command)),
        Command::Alerts(command) => build_runtime()?.block_on(alerts::run(context, &command)),
        Command::Keys(command) => build_runtime()?.block_on(keys::run(context, command)),
        Command::Restored(args) => build_runtime()?.block_on(restored::run(context, &args)),
        Command::Store(command) => build_runtime()?.block_on(store::run(context, &command)),
        Command::Reconcile(args) => build_runtime()?.block_on(reconcile::run(context, &args)),
        Command::Erase(args) => build_runtime()?.block_on(privacy::erase(client, &args)),
        Command::Export(args) => build_runtime()?.block_on(privacy::export(client, &args)),
        Command::Schedules(command) => build_runtime()?.block_on(schedules::run(client, &command)),
        Command::Recipients(command) => build_runtime()?.block_on(recipients::run(client, &command)),
        Command::Topics(command) => build_runtime()?.block_on(topics::run(client, &command)),
        Command::Workflows(command) => build_runtime()?.block_on(workflows::run(client, &command)),
        Command::Promote(args) => build_runtime()?.block_on(promote::run(client, &args)),
        Command::Categories(command) => build_runtime()?.block_on(categories::run(client, &command)),
        Command::Preferences(command) => build_runtime()?.block_on(preferences::run(client, &command)),
        Command::Pauses(command) => build_runtime()?.block_on(pauses::run(client, &command)),
        Command::Suppressions(command) => build_runtime()?.block_on(suppressions::run(client, &command)),
        Command::Sources(command) => build_runtime()?.block_on(sources::run(client, &command)),
        Command::DeadLetters(command) => build_runtime()?.block_on(dead_letters::run(client, &command)),
        Command::Shadow(command) => build_runtime()?.block_on(shadow::run(client, &command)),
        Command::Routes(command) => build_runtime()?.block_on(routes::run(context, &command)),
        Command::Drill(args) => build_runtime()?.block_on(drill::run(context, &args)),
        Command::Demo(args) => build_runtime()?.block_on(demo::run(context, &args)),
    }
}
