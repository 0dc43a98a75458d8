//! The `pauses` command: lists, creates and lifts pauses set by operators.

use belfry_api::pauses::{PauseView, PauseWithCountView};
use belfry_client::Page;
use belfry_core::ports::pauses::PauseId;
use belfry_domain::pause::PAUSE_KINDS;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{ApiResponse, Client, ServerArgs, path_segment};
use super::exit::{CommandError, Exit};
use super::terminal::{Format, OutputStyle, format_table, print, print_json_text};

/// The only kind of pause that takes no name.
const KIND_ALL: &str = "all";
const PAUSES_PATH: &str = "/v1/pauses";
const COLUMNS: &[&str] = &["PAUSE", "TARGET", "TENANT", "HELD", "CREATED BY"];

#[derive(Subcommand)]
pub enum PausesCommand {
    /// List pauses and how many deliveries each one holds
    List {
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Create a pause; safe to repeat
    Add(AddArgs),
    /// Lift a pause and release what it held; safe to repeat
    Resume(ResumeArgs),
}

#[derive(Args)]
pub struct AddArgs {
    /// What to pause: all, channel, provider, class, template, group, key or workflow
    what: String,
    /// Name of the channel, provider, class, template, group, key or workflow
    name: Option<String>,
    /// Pause only for this tenant
    #[arg(long)]
    tenant: Option<String>,
    /// Lift the pause automatically at this time, such as 2026-12-24T18:00:00Z
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Also hold login codes and security alerts
    #[arg(long = "force")]
    forced: bool,
    /// Human-readable reason for the pause
    #[arg(long = "reason", value_name = "TEXT")]
    why: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct ResumeArgs {
    /// A pause id (pau_…), or what is paused: all, channel, provider, class, template, group, key or workflow
    what: String,
    /// Name of the channel, provider, class, template, group, key or workflow
    name: Option<String>,
    /// Lift this tenant's pause; without it, the pause that applies to all tenants
    #[arg(long)]
    tenant: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, command: &PausesCommand) -> anyhow::Result<Exit> {
    let client_for = |server: &ServerArgs| Ok::<_, anyhow::Error>(Client::discover(server, &context.load_config()?)?);
    match command {
        PausesCommand::List { server } => {
            let response = client_for(server)?.get(PAUSES_PATH).await?.error_for_status()?;
            response.print(context, "pauses", |page: &Page<_>| format_list(&context.output, &page.data))
        }
        PausesCommand::Add(args) => {
            let response = client_for(&args.server)?.post(PAUSES_PATH, None, args.to_body().to_string()).await?;
            print_added_pause(context, &response.error_for_status_with_flags(&flag_for_pointer)?)
        }
        PausesCommand::Resume(args) => resume(context, &client_for(&args.server)?, args).await,
    }
}

impl AddArgs {
    fn to_body(&self) -> Value {
        let mut body = json!({ "what": self.what });
        let fields = [("name", &self.name), ("tenant", &self.tenant), ("until", &self.until), ("why", &self.why)];
        for (field, value) in fields {
            if let Some(value) = value {
                body[field] = value.as_str().into();
            }
        }
        if self.forced {
            body["forced"] = true.into();
        }
        body
    }
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    match pointer.strip_prefix('/')? {
        "what" => Some("what to pause".into()),
        "name" => Some("the name".into()),
        "forced" => Some("--force".into()),
        "why" => Some("--reason".into()),
        flag @ ("tenant" | "until") => Some(format!("--{flag}")),
        _ => None,
    }
}

fn print_added_pause(context: &CommandContext, response: &ApiResponse) -> anyhow::Result<Exit> {
    if context.output.format == Format::Json {
        print_json_text(&response.text)?;
        return Ok(Exit::Ok);
    }
    let pause: PauseView = response.parse("a pause")?;
    let mut text = String::new();
    if response.status != reqwest::StatusCode::CREATED {
        text.push_str("This pause already exists.\n");
    }
    if !pause.lets_through.is_empty() {
        let classes = pause.lets_through.join(", ");
        text.push_str(&format!("Classes exempt from this pause (use --force to include them): {classes}\n"));
    }
    print(&format!("{}{text}", format_table(&context.output, COLUMNS, &[pause_row(&pause, String::new())])))?;
    Ok(Exit::Ok)
}

fn format_list(output: &OutputStyle, pauses: &[PauseWithCountView]) -> String {
    if pauses.is_empty() {
        return "nothing is paused\n".into();
    }
    let to_row = |PauseWithCountView { pause, held, held_at_least }: &PauseWithCountView| {
        pause_row(pause, if *held_at_least { format!("{held} or more") } else { held.to_string() })
    };
    format_table(output, COLUMNS, &Vec::from_iter(pauses.iter().map(to_row)))
}

fn pause_row(pause: &PauseView, held_text: String) -> Vec<String> {
    let name_suffix = pause.name.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
    let forced_note = if pause.forced { " (forced)" } else { "" };
    let until_text = pause.until.as_ref().map(|until| format!(", until {until}")).unwrap_or_default();
    let reason_text = pause.why.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    vec![
        pause.id.clone(),
        format!("{}{name_suffix}{forced_note}", pause.what),
        pause.tenant.clone().unwrap_or_else(|| "all".into()),
        held_text,
        format!("{} {}{until_text}{reason_text}", pause.by, pause.since),
    ]
}

/// Returns the target of each active pause, such as `channel sms`.
///
/// # Errors
/// The server is unavailable or refuses the key.
pub async fn active_targets(client: &Client) -> Result<Vec<String>, CommandError> {
    let pauses: Page<PauseView> = client.get(PAUSES_PATH).await?.error_for_status()?.parse("pauses")?;
    Ok(pauses.data.iter().map(to_resume_args).collect())
}

/// Formats the pause's target as arguments for `resume`.
fn to_resume_args(pause: &PauseView) -> String {
    let name_arg = pause.name.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
    let tenant_flag = pause.tenant.as_ref().map(|tenant| format!(" --tenant {tenant}")).unwrap_or_default();
    format!("{}{name_arg}{tenant_flag}", pause.what)
}

/// Formats the "no matching pause" message. It lists the active pauses, so that a typo does not look like success.
fn format_no_match(active_pauses: &[String]) -> String {
    let active_pauses_text =
        if active_pauses.is_empty() { String::new() } else { format!("; active pauses: {}", active_pauses.join(", ")) };
    format!("no matching pause{active_pauses_text}\n")
}

async fn resume(context: &CommandContext, client: &Client, args: &ResumeArgs) -> anyhow::Result<Exit> {
    if args.what.starts_with(PauseId::PREFIX) {
        let usage_error = |_| CommandError::new(Exit::Usage, "expected a pause id: pau_ followed by 24 hex digits");
        args.what.parse::<PauseId>().map_err(usage_error)?;
    } else {
        // Reject an invalid kind, which would otherwise be reported as not paused.
        match (PAUSE_KINDS.contains(&args.what.as_str()), args.what == KIND_ALL, &args.name) {
            (true, true, None) | (true, false, Some(_)) => {}
            (true, true, Some(_)) => return Err(CommandError::new(Exit::Usage, "`all` does not take a name").into()),
            (true, false, None) => {
                let message = format!("missing name: specify which {} to resume", args.what);
                return Err(CommandError::new(Exit::Usage, message).into());
            }
            (false, ..) => {
                let message = format!("what to resume: must be a pause id or one of {}", PAUSE_KINDS.join(", "));
                return Err(CommandError::new(Exit::Usage, message).into());
            }
        }
    }
    let pause_list: Page<PauseView> = client.get(PAUSES_PATH).await?.error_for_status()?.parse("pauses")?;
    let active_pauses = Vec::from_iter(pause_list.data.iter().map(to_resume_args));
    let is_target = |pause: &PauseView| {
        pause.id == args.what || pause.what == args.what && pause.name == args.name && pause.tenant == args.tenant
    };
    let pause_ids = Vec::from_iter(pause_list.data.into_iter().filter(is_target).map(|pause| pause.id));
    for id in &pause_ids {
        let id = path_segment(id);
        client.delete(&format!("{PAUSES_PATH}/{id}")).await?.error_for_status()?;
    }
    match context.output.format {
        Format::Json => print_json_text(&json!({ "resumed": pause_ids }).to_string())?,
        Format::Table if pause_ids.is_empty() => print(&format_no_match(&active_pauses))?,
        Format::Table => print(&pause_ids.iter().map(|id| format!("{id} removed\n")).collect::<String>())?,
    }
    Ok(client.exit_after_removal(!pause_ids.is_empty()))
}
