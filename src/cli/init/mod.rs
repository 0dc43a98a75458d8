//! The `init` command: writes a starter configuration and a templates folder. It never overwrites a file.

mod provider;

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use belfry_cli::client::shell_quote;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Format, print, print_json};
use belfry_domain::ChannelKind;
use belfry_templates::scaffold::{ScaffoldError, create_template};
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;

use self::provider::{KEY_PREFIX, ProviderSection};
use super::ServerContext;
use crate::config::{CONVENTIONAL_CONFIG_FILE, Config, ConfigErrors, ConfigSources, Origin};

/// The configuration, with `{provider}` in place of the provider's sections.
const STARTER_CONFIG: &str = include_str!("../../../config/starter.toml.in");
const STARTER_TEMPLATE: &str = "welcome";
const EXAMPLE_SENDER: &str = "Belfry <no-reply@example.com>";

#[derive(Args)]
pub struct InitArgs {
    /// Send email through this SMTP server, such as smtp://127.0.0.1:1025; default: keep messages in the test outbox
    #[arg(long, value_name = "URL")]
    smtp: Option<String>,
    /// File with the password of the user in the SMTP URL
    #[arg(long, value_name = "FILE", requires = "smtp")]
    password_file: Option<String>,
    /// Send through a provider of this kind; settings that are not given get example values
    #[arg(long, value_name = "KIND", conflicts_with = "smtp")]
    #[arg(value_parser = PossibleValuesParser::new(provider::kind_names()))]
    provider: Option<String>,
    /// File with the provider's API key, token or client secret
    #[arg(long, value_name = "FILE", requires = "provider")]
    secret_file: Option<String>,
    /// A text setting of the provider, such as region=eu-west-1; can be repeated
    #[arg(long = "set", value_name = "KEY=VALUE", requires = "provider", value_parser = provider::parse_setting)]
    settings: Vec<(String, String)>,
    /// The sender of email
    #[arg(long, value_name = "ADDRESS", default_value = EXAMPLE_SENDER)]
    from: String,
    /// Keep finished notifications, workflow runs and inboxes in this Postgres database; omit the password
    #[arg(long, value_name = "URL")]
    history: Option<String>,
}

pub fn run(context: &ServerContext, args: &InitArgs) -> anyhow::Result<Exit> {
    let section = ProviderSection::from_args(args)?;
    let path = context.sources.file.clone().unwrap_or_else(|| PathBuf::from(CONVENTIONAL_CONFIG_FILE));
    fs::File::create_new(&path).map_err(|error| {
        let problem = match error.kind() {
            ErrorKind::AlreadyExists => "already exists; edit it, or name a new file with --config".to_owned(),
            _ => format!("cannot be created: {error}"),
        };
        CommandError::new(Exit::Failed, format!("{} {problem}", path.display()))
    })?;
    let is_provider_enabled = args.smtp.is_some() || args.provider.is_some();
    let template_files = write_config(context, &path, &section, is_provider_enabled, args.history.as_deref())
        .and_then(|templates_path| create_starter_template(&templates_path))
        .inspect_err(|_| {
            // Remove the new configuration file, so that the command can be run again with corrected flags.
            fs::remove_file(&path).ok();
        })?;
    print_result(context, args, &path, &template_files, is_provider_enabled.then_some(&section))?;
    Ok(Exit::Ok)
}

/// Writes and validates the configuration. The provider's section is commented out unless `is_provider_enabled`.
/// Returns the path of the templates folder.
fn write_config(
    context: &ServerContext,
    path: &Path,
    section: &ProviderSection,
    is_provider_enabled: bool,
    history_url: Option<&str>,
) -> anyhow::Result<PathBuf> {
    let sources = ConfigSources { file: Some(path.to_owned()), ..context.sources.clone() };
    let history_section = history_url
        .map(|url| format!("\n[history]\nurl = {}\nrecords = true\n", toml::Value::from(url)))
        .unwrap_or_default();
    let write = |provider_text: &str| {
        fs::write(path, STARTER_CONFIG.replacen("{provider}", provider_text, 1) + &history_section)
            .with_context(|| format!("cannot write {}", path.display()))
    };
    let provider_text = section.to_toml();
    if is_provider_enabled {
        write(&provider_text)?;
        match Config::load(&sources) {
            Ok(config) => return Ok(config.templates.path),
            Err(errors) => check_only_examples_are_invalid(errors, section)?,
        }
    }
    let commented_lines: Vec<String> =
        provider_text.lines().map(|line| format!("# {line}").trim_end().to_owned()).collect();
    write(&commented_lines.join("\n"))?;
    // The provider's section is commented out here, so ignore its environment variables, which alone would define an
    // incomplete provider.
    let mut sources = sources;
    sources.env.retain(|name, _| !is_provider_enabled || !name.starts_with("BELFRY__PROVIDERS__MAIN__"));
    let templates_path = Config::load(&sources)?.templates.path;
    if is_provider_enabled {
        write(&provider_text)?;
    }
    Ok(templates_path)
}

/// Ignores problems with example values, such as a secret file that does not exist yet. Any other problem in the
/// provider's section is reported under the flag that caused it.
fn check_only_examples_are_invalid(mut errors: ConfigErrors, section: &ProviderSection) -> anyhow::Result<()> {
    let example_keys = section.example_keys();
    errors.problems.retain(|problem| !example_keys.contains(&problem.key));
    let flag_problems = errors.problems.iter().filter(|problem| !matches!(problem.origin, Origin::Env(_)));
    let lines: Vec<String> = flag_problems
        .filter_map(|problem| {
            Some(format!("{}: {}", section.flag_for(problem.key.strip_prefix(KEY_PREFIX)?), problem.message))
        })
        .collect();
    if !lines.is_empty() {
        return Err(CommandError::new(Exit::Usage, lines.join("\n")).into());
    }
    if errors.problems.is_empty() { Ok(()) } else { Err(errors.into()) }
}

/// Creates the starter template unless it already exists, and returns the files written.
fn create_starter_template(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    match create_template(dir, STARTER_TEMPLATE, None) {
        Err(ScaffoldError::AlreadyExists(_)) => Ok(Vec::new()),
        create_result => Ok(create_result?),
    }
}

fn print_result(
    context: &ServerContext,
    args: &InitArgs,
    config_path: &Path,
    template_files: &[PathBuf],
    section: Option<&ProviderSection>,
) -> Result<(), CommandError> {
    let example_keys = section.map(ProviderSection::example_keys).unwrap_or_default();
    if context.output.format == Format::Json {
        return print_json(
            &json!({ "config": config_path, "template_files": template_files, "example_keys": example_keys }),
        );
    }
    let template_dir = template_files.first().and_then(|file| file.parent());
    let template_text = template_dir.map(|dir| format!(" and {}/", dir.display())).unwrap_or_default();
    let config_flag = format!("--config {}", shell_quote(&config_path.to_string_lossy()));
    print(&format!("Created {}{template_text}\n\n", config_path.display()))?;
    if !example_keys.is_empty() {
        print(&format!("Replace the example values of these keys:\n\n  {}\n\n", example_keys.join("\n  ")))?;
    }
    if let Some(section) = section.filter(|_| args.provider.is_some()) {
        if section.has_example_sender() {
            print(&format!("Set {KEY_PREFIX}from to an address that your provider lets you send from.\n\n"))?;
        }
        print(&format!("Check the credentials:\n\n  belfry doctor {config_flag}\n\n"))?;
    }
    let (message_kind, send_flags) = match section.map_or(ChannelKind::Email, |section| section.channel) {
        ChannelKind::Email => {
            ("an email", format!("--to ada@example.com --template {STARTER_TEMPLATE} --data '{{\"name\":\"Ada\"}}'"))
        }
        channel => ("a push", format!("--device {channel} --token-file token.txt --channel push --title Hello")),
    };
    print(&format!(
        "Start the server:\n\n  belfry serve {config_flag}\n\n\
         Then send {message_kind} from a second terminal in this folder:\n\n  \
         belfry send --class transactional {send_flags} --wait\n"
    ))
}
