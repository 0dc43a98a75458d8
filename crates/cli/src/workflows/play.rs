//! `workflows test`: simulates a scenario and prints the messages and each run's steps.

use std::path::{Path, PathBuf};

use belfry_domain::UnixMs;
use belfry_domain::workflow::{Workflow, explain_run};
use belfry_request::instant::rfc3339;
use belfry_templates::TemplateCatalog;
use belfry_workflows::definitions::{load_file, read_document};
use belfry_workflows::scenario::{MAX_SCENARIO_BYTES, PlayedMessage, PlayedRun, Report, Scenario, play};
use clap::Args;
use serde_json::{Value, json};

use crate::exit::{CommandError, Exit};
use crate::terminal::{Colour, Format, OutputStyle, format_table, print, print_json};
use crate::{CliConfig, CommandContext};

#[derive(Args)]
pub struct TestArgs {
    /// A workflow's file, or the name of a workflow in the workflows folder
    workflow: PathBuf,
    /// The scenario's file; default: the file of the same name in the `scenarios` folder beside the workflow
    scenario: Option<PathBuf>,
    /// The templates folder; default: the configured one
    #[arg(long, value_name = "FOLDER")]
    templates: Option<PathBuf>,
    /// Also print each message as rendered
    #[arg(long)]
    show_messages: bool,
}

fn usage_error(problem: String) -> CommandError {
    CommandError::new(Exit::Usage, problem)
}

pub fn run(context: &CommandContext, args: &TestArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let is_file = args.workflow.components().count() > 1 || args.workflow.is_file();
    let path_in_workflows_folder =
        || config.workflows_path.join(format!("{}.toml", args.workflow.to_string_lossy().trim_end_matches(".toml")));
    let path = if is_file { args.workflow.clone() } else { path_in_workflows_folder() };
    let classes: Vec<&str> = config.channels_by_class.keys().map(String::as_str).collect();
    let workflow = load_file(&path, &classes).map_err(|problems| usage_error(problems.join("\n  ")))?;
    let default_scenario_path = || path.with_file_name("scenarios").join(path.file_name().unwrap_or_default());
    let scenario_path = args.scenario.clone().unwrap_or_else(default_scenario_path);
    let mut report = simulate_scenario_file(&workflow, &scenario_path, &config).map_err(usage_error)?;
    let templates = args.templates.as_ref().unwrap_or(&config.templates_path);
    let catalog = TemplateCatalog::load_with_built_in(templates).map_err(crate::templates::compile_error)?;
    report.render(&catalog, |name| config.channels_by_class.get(name).cloned().unwrap_or_default());
    match context.output.format {
        Format::Json => print_json(&report_json(&workflow, &report))?,
        Format::Table => print(&format_report(&context.output, &workflow, &report, args.show_messages))?,
    }
    Ok(if report.problems.is_empty() { Exit::Ok } else { Exit::Findings })
}

fn simulate_scenario_file(workflow: &Workflow, path: &Path, config: &CliConfig) -> Result<Report, String> {
    let in_file = |problem| format!("{}: {problem}", path.display());
    let mut scenario = Scenario::parse(&read_document(path, MAX_SCENARIO_BYTES)?).map_err(in_file)?;
    scenario.required_classes.clone_from(&config.required_classes);
    play(workflow, &scenario).map_err(in_file)
}

/// Formats a time in the recipient's time zone. Seconds are left out if they are zero.
fn format_local_time(workflow: &Workflow, time_zone: Option<&str>, at: UnixMs) -> String {
    let Some(local) = workflow.zone_for(time_zone).to_local_time(at) else { return rfc3339(at) };
    let text = local.to_string().replace('T', " ");
    text.strip_suffix(":00").unwrap_or(&text).to_owned()
}

fn zone_name<'a>(workflow: &'a Workflow, time_zone: Option<&'a str>) -> &'a str {
    time_zone.or(workflow.definition.zone.as_deref()).unwrap_or("UTC")
}

fn format_report(style: &OutputStyle, workflow: &Workflow, report: &Report, show_messages: bool) -> String {
    let rows: Vec<Vec<String>> = report.messages.iter().map(|message| message_row(workflow, message)).collect();
    let headers = ["LOCAL TIME", "ZONE", "RECIPIENT", "STEP", "CHANNELS", "TEMPLATE", "ITEMS"];
    let mut text = if rows.is_empty() { "no messages\n".to_owned() } else { format_table(style, &headers, &rows) };
    for PlayedRun { id, recipient, time_zone, trigger, state } in &report.runs {
        let origin = trigger.as_ref().map_or_else(|| format!("batch {id}"), |key| format!("trigger {key}"));
        text += &format!("\n{}\n", style.paint(Colour::Bold, &format!("{recipient}, {origin}")));
        for step in explain_run(workflow, state, &|at| format_local_time(workflow, time_zone.as_deref(), at)) {
            text += &format!("  {}\n", step.sentence);
        }
    }
    for message in report.messages.iter().filter(|_| show_messages) {
        let heading = style.paint(Colour::Bold, &format!("{} to {}", message.step, message.recipient));
        text += &format!("\n{heading}\n{}", message.rendered.as_deref().unwrap_or("not rendered\n"));
    }
    let notes = report.notes.iter().map(|note| format!("note: {note}\n"));
    let problems =
        report.problems.iter().map(|problem| format!("{} {problem}\n", style.paint(Colour::Red, "problem:")));
    let findings: String = notes.chain(problems).collect();
    format!("{text}\n{findings}{}", if report.problems.is_empty() { "no problems found\n" } else { "" })
}

fn message_row(workflow: &Workflow, message: &PlayedMessage) -> Vec<String> {
    let (send, time_zone) = (&message.send, message.time_zone.as_deref());
    vec![
        format_local_time(workflow, time_zone, message.at),
        zone_name(workflow, time_zone).to_owned(),
        message.recipient.clone(),
        message.step.clone(),
        if send.channels.is_empty() {
            format!("those of {}", send.category.as_ref().unwrap_or(&send.class))
        } else {
            send.channels.join(", ")
        },
        send.template.clone(),
        message.count.map_or_else(|| "-".to_owned(), |count| count.to_string()),
    ]
}

fn report_json(workflow: &Workflow, report: &Report) -> Value {
    let message_json = |message: &PlayedMessage| {
        json!({
            "at": rfc3339(message.at), "recipient": message.recipient, "step": message.step,
            "class": message.send.class, "category": message.send.category,
            "channels": message.send.channels, "template": message.send.template,
            "count": message.count, "data": message.data, "rendered": message.rendered,
        })
    };
    let run_json = |run: &PlayedRun| {
        let steps: Vec<Value> = explain_run(workflow, &run.state, &rfc3339)
            .into_iter()
            .map(|step| json!({ "name": step.name, "outcome": step.outcome, "explanation": step.sentence }))
            .collect();
        let outcome = run.state.end().map(|end| end.name());
        json!({ "id": run.id, "recipient": run.recipient, "trigger": run.trigger, "outcome": outcome, "steps": steps })
    };
    json!({
        "workflow": workflow.name,
        "version": workflow.version,
        "messages": report.messages.iter().map(message_json).collect::<Vec<_>>(),
        "runs": report.runs.iter().map(run_json).collect::<Vec<_>>(),
        "notes": report.notes,
        "problems": report.problems,
    })
}
