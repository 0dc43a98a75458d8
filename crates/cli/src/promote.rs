//! The `promote` command: shows how two environments differ, then copies the differences.

use std::io::{IsTerminal as _, stdin};

use belfry_domain::plural;
use belfry_promotions::view::Promotion;
use clap::Args;
use serde_json::json;

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::terminal::{Format, ask_yes_no, format_table, print, print_json_text};

#[derive(Args)]
pub struct PromoteArgs {
    /// The environment to copy from, such as staging
    #[arg(long, value_name = "ENVIRONMENT")]
    from: String,
    /// The environment to change, such as live
    #[arg(long, value_name = "ENVIRONMENT")]
    to: String,
    /// Copy only this brand; repeatable, and adds to --workflow and --template
    #[arg(long = "brand", value_name = "ID")]
    brands: Vec<String>,
    /// Copy only this workflow, with its templates and categories; repeatable
    #[arg(long = "workflow", value_name = "NAME")]
    workflows: Option<Vec<String>>,
    /// Copy only this template; repeatable, and adds to --workflow
    #[arg(long = "template", value_name = "NAME")]
    templates: Option<Vec<String>>,
    /// Show the differences and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, args: &PromoteArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?.retrying();
    let is_table = context.output.format == Format::Table;
    // To the API, brands are an addition to everything unless a list is given.
    let workflows = args.workflows.clone().or_else(|| (!args.brands.is_empty()).then(Vec::new));
    let mut request = json!({
        "from": args.from, "to": args.to, "brands": args.brands, "workflows": workflows, "templates": args.templates,
    });
    let mut response = client.post("/v1/promotions/preview", None, request.to_string()).await?.error_for_status()?;
    let preview: Promotion = response.parse("a promotion")?;
    let count = preview.changes.iter().filter(|change| change.action != "unchanged").count();
    let changes = plural(count, "change", "changes");
    if is_table {
        print(&format_preview(context, &preview, &args.to))?;
    }
    let result = if !preview.problems.is_empty() {
        "nothing was promoted".to_owned()
    } else if count == 0 {
        format!("{} is up to date", args.to)
    } else if args.dry_run {
        format!("{changes} would be promoted to {}", args.to)
    } else {
        if !(args.yes || is_table && stdin().is_terminal()) {
            return Err(CommandError::new(Exit::Usage, "nothing was promoted; confirm with --yes").into());
        }
        if !args.yes && !ask_yes_no(&format!("Promote {changes} to {}?", args.to))? {
            return Err(CommandError::new(Exit::Failed, "nothing was promoted").into());
        }
        // A repeat has another plan, with which the server would take it for a new request.
        if !(args.yes && client.idempotency_key.is_some()) {
            request["expected"] = json!(preview.plan);
        }
        response = client.post("/v1/promotions", None, request.to_string()).await?.error_for_status()?;
        format!("promoted {changes} to {}", args.to)
    };
    if is_table { print(&format!("{result}\n")) } else { print_json_text(&response.text) }?;
    Ok(if preview.problems.is_empty() { Exit::Ok } else { Exit::Findings })
}

fn format_preview(context: &CommandContext, preview: &Promotion, target: &str) -> String {
    let diffs = preview.changes.iter().flat_map(|change| change.diff.chars());
    // An escape sequence in a template could hide a change from the reviewer.
    let mut text: String =
        diffs.map(|c| if c.is_control() && !"\n\t".contains(c) { char::REPLACEMENT_CHARACTER } else { c }).collect();
    let changes =
        preview.changes.iter().map(|change| vec![change.kind.clone(), change.name.clone(), change.action.clone()]);
    let kept = preview
        .only_in_target
        .iter()
        .map(|item| vec![item.kind.clone(), item.name.clone(), format!("keep (only in {target})")]);
    let rows = Vec::from_iter(changes.chain(kept));
    if !rows.is_empty() {
        text += if text.is_empty() { "" } else { "\n" };
        text += &format_table(&context.output, &["KIND", "NAME", "ACTION"], &rows);
    }
    text.extend(preview.warnings.iter().map(|warning| format!("warning: {warning}\n")));
    text.extend(preview.problems.iter().map(|problem| format!("problem: {problem}\n")));
    text
}
