//! The `templates` commands.

mod list;
mod new;
mod pulled;
mod remote;

use std::path::PathBuf;

use anyhow::anyhow;
use belfry_directory::recipients::preview::PreviewPeople;
use belfry_request::fields::summarize_problems;
use belfry_request::object::RequestObject as _;
use belfry_templates::diff::{PartChange, diff};
use belfry_templates::lint::{LintFinding, LintLevel, lint, lint_catalog};
use belfry_templates::people::People;
use belfry_templates::preview::{PreviewError, PreviewOptions, omits_unsubscribe, preview};
use belfry_templates::{TemplateCatalog, TemplateError};
use clap::{Args, Subcommand};
use serde_json::json;

use super::client::ServerArgs;
use super::exit::{CommandError, Exit};
use super::send::request::read_json_arg;
use super::terminal::{Colour, Format, OutputStyle, format_table, print, print_json};
use super::{CommandContext, build_runtime};

#[derive(Subcommand)]
pub enum TemplatesCommand {
    /// List the available templates: those in the templates folder and the built-in ones
    List,
    /// Create a template in the templates folder
    New(new::NewArgs),
    /// Check for wording that misleads if a message arrives twice, missing parts, and errors
    Lint {
        /// The templates folder; default: templates.path in the configuration
        folder: Option<PathBuf>,
    },
    /// Render a template with its sample data
    Preview(PreviewArgs),
    /// Compare a folder's files with a server's, or the rendered samples of two folders
    Diff(DiffArgs),
    /// Save the folder's templates on a server, as drafts unless --publish is given
    Push(remote::PushArgs),
    /// Write a server's stored templates to the folder
    Pull(remote::PullArgs),
}

#[derive(Args)]
pub struct PreviewArgs {
    /// The template name
    name: String,
    /// The recipient's language tag; default: the template's own language
    #[arg(long)]
    locale: Option<String>,
    #[command(flatten)]
    input: PreviewInputArgs,
    /// Write each part to a file in this folder
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
}

#[derive(Args)]
pub struct DiffArgs {
    /// The template name; default: all templates
    name: Option<String>,
    /// The folder with the old templates; default: compare the files with those that the server sends
    #[arg(long, value_name = "FOLDER")]
    from: Option<PathBuf>,
    /// The folder with the new templates; default: templates.path in the configuration
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
    /// The recipient's language tag; default: every available language
    #[arg(long)]
    locale: Option<String>,
    #[command(flatten)]
    input: PreviewInputArgs,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct PreviewInputArgs {
    /// The recipient's time zone, such as Europe/Stockholm; default: unknown, with times shown in UTC
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Template data as JSON: inline text, @FILE, or - for standard input; default: the sample data
    #[arg(long = "data", value_name = "JSON")]
    fields: Option<String>,
    /// A JSON object with `recipient`, `actor` or `actors`: inline text or @FILE; default: sample people
    #[arg(long, value_name = "JSON")]
    people: Option<String>,
}

fn read_people(argument: &str) -> anyhow::Result<Option<People>> {
    let text = read_json_arg("--people", argument)?;
    let invalid = |detail: &str| CommandError::new(Exit::Usage, format!("--people: {detail}"));
    let node = belfry_request::json::parse(text.get().as_bytes()).map_err(|_| invalid("is not valid JSON"))?;
    let people = PreviewPeople::parse_with(&node, |people, _| Some(people.into_people()));
    Ok(people.map_err(|problems| invalid(&summarize_problems(&problems, 5).join("; ")))?)
}

impl PreviewInputArgs {
    fn to_preview_options(&self, locale: Option<&String>) -> anyhow::Result<PreviewOptions> {
        let data = self.fields.as_deref().map(|data| read_json_arg("--data", data)).transpose()?;
        let people = self.people.as_deref().map(read_people).transpose()?.flatten();
        Ok(PreviewOptions {
            locale: locale.cloned(),
            time_zone: self.time_zone.clone(),
            data,
            people,
            omits_unsubscribe: false,
        })
    }
}

fn usage_error(problem: &PreviewError) -> anyhow::Error {
    CommandError::new(Exit::Usage, problem.to_string()).into()
}

pub fn run(context: &CommandContext, command: &TemplatesCommand) -> anyhow::Result<Exit> {
    let resolve_folder = |folder_arg: &Option<PathBuf>| -> anyhow::Result<PathBuf> {
        folder_arg.clone().map_or_else(|| Ok(context.load_config()?.templates_path), Ok)
    };
    let load_catalog = |folder: PathBuf| TemplateCatalog::load_with_built_in(&folder).map_err(compile_error);
    match command {
        TemplatesCommand::List => list::run(context, &load_catalog(resolve_folder(&None)?)?),
        TemplatesCommand::New(args) => new::run(context, &resolve_folder(&None)?, args),
        TemplatesCommand::Lint { folder: folder_arg } => {
            let folder = resolve_folder(folder_arg)?;
            let classes = context.load_config()?.class_pages;
            let findings = match (folder_arg, TemplateCatalog::is_missing_default_dir(&folder)) {
                // Without a custom templates folder, lint the built-in templates.
                (None, true) => lint_catalog(&TemplateCatalog::built_in().map_err(compile_error)?, &classes),
                _ => lint(&folder, &classes),
            };
            print_findings(context, &findings)
        }
        TemplatesCommand::Preview(args) => print_preview(context, &load_catalog(resolve_folder(&None)?)?, args),
        TemplatesCommand::Diff(args) => match &args.from {
            Some(from) => {
                print_diff(context, &load_catalog(from.clone())?, &load_catalog(resolve_folder(&args.to)?)?, args)
            }
            None if args.locale.is_some() || args.input.time_zone.is_some() || args.input.fields.is_some() => {
                Err(CommandError::new(Exit::Usage, "--locale, --time-zone and --data require --from").into())
            }
            None => build_runtime()?.block_on(remote::diff(
                context,
                &resolve_folder(&args.to)?,
                args.name.as_deref(),
                &args.server,
            )),
        },
        TemplatesCommand::Push(args) => {
            build_runtime()?.block_on(remote::push(context, &resolve_folder(&args.folder)?, args))
        }
        TemplatesCommand::Pull(args) => {
            build_runtime()?.block_on(remote::pull(context, &resolve_folder(&args.folder)?, args))
        }
    }
}

pub(super) fn compile_error(problems: Vec<TemplateError>) -> anyhow::Error {
    let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
    anyhow!("the templates do not compile:\n  {}", lines.join("\n  "))
}

fn print_findings(context: &CommandContext, findings: &[LintFinding]) -> anyhow::Result<Exit> {
    match context.output.format {
        Format::Json => print_json(&json!({ "findings": findings.iter().map(finding_to_json).collect::<Vec<_>>() }))?,
        Format::Table if findings.is_empty() => print("no problems found\n")?,
        Format::Table => {
            let format_level = |level: LintLevel| match level {
                LintLevel::Info => context.output.paint(Colour::Faint, "info"),
                LintLevel::Warning => context.output.paint(Colour::Yellow, "warning"),
                LintLevel::Error => context.output.paint(Colour::Red, "error"),
            };
            let rows: Vec<Vec<String>> = findings
                .iter()
                .map(|finding| {
                    vec![
                        format_level(finding.level),
                        finding_location(finding),
                        finding.rule.to_owned(),
                        finding.message.clone(),
                    ]
                })
                .collect();
            print(&format_table(&context.output, &["LEVEL", "LOCATION", "RULE", "MESSAGE"], &rows))?;
        }
    }
    Ok(if has_warnings_or_errors(findings) { Exit::Findings } else { Exit::Ok })
}

fn unknown_template_error(problem: &str, catalog: &TemplateCatalog) -> anyhow::Error {
    let template_names: Vec<&str> = catalog.names().collect();
    CommandError::new(Exit::Usage, format!("{problem}; available templates: {}", template_names.join(", "))).into()
}

fn print_diff(
    context: &CommandContext,
    old_catalog: &TemplateCatalog,
    new_catalog: &TemplateCatalog,
    args: &DiffArgs,
) -> anyhow::Result<Exit> {
    if let Some(name) =
        args.name.as_deref().filter(|name| old_catalog.meta(name).is_none() && new_catalog.meta(name).is_none())
    {
        return Err(unknown_template_error(&format!("template `{name}` does not exist in either folder"), new_catalog));
    }
    let input = args.input.to_preview_options(args.locale.as_ref())?;
    let changes =
        diff(old_catalog, new_catalog, args.name.as_deref(), &input).map_err(|problem| usage_error(&problem))?;
    match context.output.format {
        Format::Json => print_json(&json!({
            "cut": changes.truncated,
            "changes": changes.list.iter().map(change_to_json).collect::<Vec<_>>(),
        }))?,
        Format::Table if changes.list.is_empty() => print("no differences\n")?,
        Format::Table => {
            for change in &changes.list {
                print(&format_change(&context.output, change))?;
            }
            if changes.truncated {
                print("… and more\n")?;
            }
        }
    }
    Ok(if changes.list.is_empty() { Exit::Ok } else { Exit::Findings })
}

/// Formats one change in `diff` style, under a heading that names its template, locale, channel and part.
fn format_change(style: &OutputStyle, change: &PartChange) -> String {
    let qualifiers = [change.locale.clone(), change.channel.map(|channel| channel.to_string())];
    let qualifiers: Vec<String> = qualifiers.into_iter().flatten().collect();
    let qualifiers = if qualifiers.is_empty() { String::new() } else { format!(", {}", qualifiers.join(", ")) };
    let mut text = style
        .paint(Colour::Bold, &format!("== {}{qualifiers}: {} {}", change.template, change.part, change.kind))
        + "\n";
    for line in change.diff.lines() {
        text += &match line.as_bytes().first() {
            Some(b'+') => style.paint(Colour::Green, line),
            Some(b'-') => style.paint(Colour::Red, line),
            Some(b'@') => style.paint(Colour::Faint, line),
            _ => line.to_owned(),
        };
        text.push('\n');
    }
    text
}

fn change_to_json(change: &PartChange) -> serde_json::Value {
    json!({
        "template": change.template, "locale": change.locale, "channel": change.channel.map(|channel| channel.to_string()),
        "part": change.part, "kind": change.kind, "diff": change.diff,
    })
}

/// Whether any finding is a warning or an error. Informational findings do not fail a build.
pub fn has_warnings_or_errors(findings: &[LintFinding]) -> bool {
    findings.iter().any(|finding| finding.level > LintLevel::Info)
}

fn finding_location(finding: &LintFinding) -> String {
    let line = if finding.line > 0 { format!(":{}", finding.line) } else { String::new() };
    match (finding.template.as_str(), finding.file.as_str()) {
        // The finding's message already names the folder.
        ("", "") => "-".to_owned(),
        ("", file) => file.to_owned(),
        (template, "") => template.to_owned(),
        (template, file) => format!("{template}/{file}{line}"),
    }
}

fn finding_to_json(finding: &LintFinding) -> serde_json::Value {
    json!({
        "template": finding.template, "file": finding.file, "line": finding.line,
        "rule": finding.rule, "level": finding.level.to_string(), "message": finding.message,
    })
}

fn print_preview(context: &CommandContext, catalog: &TemplateCatalog, args: &PreviewArgs) -> anyhow::Result<Exit> {
    let omits_unsubscribe =
        omits_unsubscribe(catalog, &args.name, &Default::default(), &context.load_config()?.class_pages);
    let input = PreviewOptions { omits_unsubscribe, ..args.input.to_preview_options(args.locale.as_ref())? };
    let rendered = preview(catalog, &args.name, &input, args.out.as_deref());
    let rendered = rendered.map_err(|problem| match problem {
        PreviewError::UnknownTemplate(_) => unknown_template_error(&problem.to_string(), catalog),
        PreviewError::InvalidOptions(_) => usage_error(&problem),
        problem => anyhow::Error::from(problem),
    })?;
    match context.output.format {
        Format::Table => {
            print(&rendered.terminal_output)?;
            for file in &rendered.files {
                print(&format!("wrote {}\n", file.display()))?;
            }
        }
        Format::Json => print_json(&json!({
            "template": rendered.template, "screen": rendered.terminal_output, "files": rendered.files,
            "problems": rendered.problems.iter().map(ToString::to_string).collect::<Vec<_>>(),
        }))?,
    }
    Ok(if rendered.problems.is_empty() { Exit::Ok } else { Exit::Findings })
}
