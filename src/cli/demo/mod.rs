//! The `demo` command: starts an in-process server, sends each template once and duplicates each request in ten ways
//! through the real API, then shows what was deduplicated and what was sent. Nothing leaves the machine.

use std::io::Write;

use anyhow::Context;
use belfry_cli::client::Client;
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Colour, Format, OutputStyle, print, print_json, should_colour_stderr};
use belfry_telemetry::start_logging;
use belfry_templates::{TemplateCatalog, TemplateError, TemplateOrigin};
use clap::Args;
use serde_json::{Value, json};

use super::ServerContext;
use crate::app::{StartOptions, start};
use crate::config::{Config, ConfigSources, LogConfig, LogFormat};
use intent::DemoIntent;
use scenarios::{DemoClient, DuplicateCounts, DuplicateScenario};

pub mod intent;
mod scenarios;

/// The built-in templates that the demo sends, besides those in the folder. Limited to four so that the results table
/// fits a terminal.
const DEMO_TEMPLATES: [&str; 4] = ["login_code", "order_shipped", "receipt", "weekly_digest"];

#[derive(Args)]
pub struct DemoArgs {
    /// Exit after printing the table, with code 1 if anything was sent twice
    #[arg(long)]
    once: bool,
    /// Port to listen on; 0 picks a free one
    #[arg(long, default_value_t = 0)]
    port: u16,
}

pub(super) async fn run(context: &ServerContext, args: &DemoArgs) -> anyhow::Result<Exit> {
    let templates_config = context.load_config()?.templates;
    // Use only the embedded defaults: the demo must never reach a real mail server.
    let mut config = Config::load(&ConfigSources::default())?;
    config.templates = templates_config;
    start_logging(&LogConfig { format: LogFormat::Pretty, level: "error".into() }, should_colour_stderr())?;
    let catalog =
        TemplateCatalog::load_with_built_in(&config.templates.path).map_err(|problems| template_error(&problems))?;
    let options = StartOptions { ephemeral: true, port: Some(args.port), ..StartOptions::default() };
    let server = start(config, options).await?;
    let api_key = server.first_api_key.clone().context("the server did not create an initial API key")?;
    let url = format!("http://{}", server.address);
    let demo_client = DemoClient { client: Client::new(&url, Some(api_key.clone())), address: server.address, api_key };
    let demo_result = run_scenarios(context.output, &demo_client, &catalog).await;
    let wait_result = if let (Ok(_), false) = (&demo_result, args.once) {
        serve_until_interrupted(context, &url, &demo_client.api_key).await
    } else {
        Ok(())
    };
    server.stop().await;
    wait_result?;
    let passed = demo_result?;
    Ok(if passed || !args.once { Exit::Ok } else { Exit::Failed })
}

fn template_error(problems: &[TemplateError]) -> anyhow::Error {
    let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
    anyhow::anyhow!("the templates do not compile:\n  {}", lines.join("\n  "))
}

async fn serve_until_interrupted(context: &ServerContext, url: &str, api_key: &str) -> anyhow::Result<()> {
    if context.output.format == Format::Table {
        print(&format!(
            "\nThe server is running; press Ctrl-C to stop.\n\n  Dashboard  {url}/admin\n  Outbox     \
             {url}/admin/outbox\n  API        {url}/v1\n  API key    {api_key}\n"
        ))?;
    }
    tokio::signal::ctrl_c().await.context("cannot listen for Ctrl-C")
}

/// Runs all scenarios. Returns whether every notification was sent exactly once and every duplicate was recognized.
async fn run_scenarios(
    output: OutputStyle,
    demo_client: &DemoClient,
    catalog: &TemplateCatalog,
) -> anyhow::Result<bool> {
    let is_shown = |name: &&str| DEMO_TEMPLATES.contains(name) || catalog.origin(name) != Some(TemplateOrigin::BuiltIn);
    let template_names: Vec<String> = catalog.names().filter(is_shown).map(str::to_owned).collect();
    let mut intents = Vec::new();
    for name in &template_names {
        if let Some(sample) = catalog.sample(name, None) {
            let mut intent = DemoIntent::new(name, sample);
            intent.notification_id = demo_client.send_original(&intent).await?;
            intents.push(intent);
        }
    }
    if intents.is_empty() {
        return Err(CommandError::new(Exit::Failed, "no template has a sample.json to show").into());
    }
    let mut table = DemoTable::new(output, &intents)?;
    for scenario in DuplicateScenario::ALL {
        table.begin_row(scenario)?;
        for intent in &intents {
            table.add_cell(scenario, scenario.send_duplicates(demo_client, intent).await?)?;
        }
        table.end_row()?;
    }
    let mut outcomes = Vec::new();
    for intent in &intents {
        outcomes.push(demo_client.fetch_outcome(intent).await?);
    }
    table.print_summary(&intents, &outcomes)
}

/// The outcome of one intent after all scenarios.
pub struct IntentOutcome {
    /// The number of messages in the outbox for the intent's address.
    pub message_count: usize,
    pub duplicate_count: u64,
    pub state: String,
}

/// The results table, printed cell by cell as results arrive.
struct DemoTable {
    output: OutputStyle,
    column_width: usize,
    results: Vec<(DuplicateScenario, Vec<DuplicateCounts>)>,
}

impl DemoTable {
    const LABEL_WIDTH: usize = 38;

    fn new(output: OutputStyle, intents: &[DemoIntent]) -> Result<Self, CommandError> {
        let column_width = intents.iter().map(|intent| intent.template.len()).max().unwrap_or(0).max(5) + 2;
        let table = Self { output, column_width, results: Vec::new() };
        let template_headings: String =
            intents.iter().map(|intent| format!("{:>column_width$}", intent.template)).collect();
        table.write(&output.paint(
            Colour::Faint,
            &format!("{:<1$}{template_headings}\n", "DUPLICATES DETECTED / SENT", Self::LABEL_WIDTH),
        ))?;
        Ok(table)
    }

    /// Prints `text`, except in JSON mode, which prints a single document at the end.
    fn write(&self, text: &str) -> Result<(), CommandError> {
        if self.output.format == Format::Json { Ok(()) } else { print(text) }
    }

    fn begin_row(&mut self, scenario: DuplicateScenario) -> Result<(), CommandError> {
        self.results.push((scenario, Vec::new()));
        self.write(&format!("{:<1$}", scenario.label(), Self::LABEL_WIDTH))
    }

    fn add_cell(&mut self, scenario: DuplicateScenario, counts: DuplicateCounts) -> Result<(), CommandError> {
        let text = format!("{:>1$}", format!("{}/{}", counts.detected, counts.sent), self.column_width);
        let colour = if counts.detected == counts.sent { Colour::Green } else { Colour::Red };
        assert!(self.results.last().is_some_and(|(last_scenario, _)| *last_scenario == scenario));
        if let Some((_, cells)) = self.results.last_mut() {
            cells.push(counts);
        }
        self.write(&self.output.paint(colour, &text))
    }

    fn end_row(&self) -> Result<(), CommandError> {
        self.write("\n")?;
        std::io::stdout().flush().map_err(|error| CommandError::new(Exit::Failed, error.to_string()))
    }

    /// Prints the totals, and returns whether every duplicate was detected and every intent was sent exactly once.
    fn print_summary(&self, intents: &[DemoIntent], outcomes: &[IntentOutcome]) -> anyhow::Result<bool> {
        let all_duplicates_detected =
            self.results.iter().flat_map(|(_, cells)| cells).all(|counts| counts.detected == counts.sent);
        let each_sent_once = outcomes.iter().all(|outcome| outcome.message_count == 1);
        if self.output.format == Format::Json {
            print_json(&self.to_json(intents, outcomes, all_duplicates_detected && each_sent_once))?;
            return Ok(all_duplicates_detected && each_sent_once);
        }
        let format_row = |label: &str, cells: &mut dyn Iterator<Item = String>| {
            let (width, label_width) = (self.column_width, Self::LABEL_WIDTH);
            let cells: String = cells.map(|cell| format!("{cell:>width$}")).collect();
            format!("{label:<label_width$}{cells}\n")
        };
        self.write("\n")?;
        self.write(&format_row(
            "duplicates recorded",
            &mut outcomes.iter().map(|outcome| outcome.duplicate_count.to_string()),
        ))?;
        self.write(&format_row("state", &mut outcomes.iter().map(|outcome| outcome.state.clone())))?;
        let sent_row =
            format_row("MESSAGES SENT", &mut outcomes.iter().map(|outcome| outcome.message_count.to_string()));
        self.write(&self.output.paint(Colour::Bold, &sent_row))?;
        let verdict = match (all_duplicates_detected, each_sent_once) {
            (true, true) => self.output.paint(Colour::Green, "Every notification was sent exactly once."),
            (false, true) => self.output.paint(Colour::Red, "A duplicate was not detected."),
            (_, false) => self.output.paint(Colour::Red, "Not every notification was sent exactly once."),
        };
        self.write(&format!("\n{verdict}\n"))?;
        Ok(all_duplicates_detected && each_sent_once)
    }

    fn to_json(&self, intents: &[DemoIntent], outcomes: &[IntentOutcome], passed: bool) -> Value {
        let scenarios_json: Vec<Value> = self
            .results
            .iter()
            .map(|(scenario, cells)| {
                let counts_by_template: serde_json::Map<String, Value> = intents
                    .iter()
                    .zip(cells)
                    .map(|(intent, counts)| {
                        (intent.template.clone(), json!({ "sent": counts.sent, "caught": counts.detected }))
                    })
                    .collect();
                json!({ "way": scenario.name(), "templates": counts_by_template })
            })
            .collect();
        let outcomes_json: Vec<Value> = intents
            .iter()
            .zip(outcomes)
            .map(|(intent, outcome)| {
                json!({ "template": intent.template, "notification": intent.notification_id, "messages": outcome.message_count,
                        "repeats": outcome.duplicate_count, "state": outcome.state })
            })
            .collect();
        json!({ "ok": passed, "ways": scenarios_json, "went_out": outcomes_json })
    }
}
