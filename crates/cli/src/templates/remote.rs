//! The commands that move templates between a folder and a server: `push`, `pull`, and `diff` without `--from`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use belfry_api::templates::view::TemplateView;
use belfry_templates::diff::diff_file;
use belfry_templates::files::SHARED;
use belfry_templates::{FilesByPath, NAME_RULE, is_valid_template_name, read_folder};
use clap::Args;
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::pulled::PulledFolder;
use crate::CommandContext;
use crate::client::{ApiResponse, Client, ServerArgs};
use crate::exit::{CommandError, Exit};
use crate::paging::Listing;
use crate::terminal::{Format, print, print_json};

#[derive(Args)]
pub struct PushArgs {
    /// The template names; default: all templates in the folder
    names: Vec<String>,
    /// The templates folder; default: templates.path in the configuration
    #[arg(long, value_name = "FOLDER")]
    pub(super) folder: Option<PathBuf>,
    /// Also make the versions live. Nothing is published if any template has an error
    #[arg(long)]
    publish: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct PullArgs {
    /// The template names, which may be those of folder or built-in templates; default: all published templates
    names: Vec<String>,
    /// The templates folder; default: templates.path in the configuration
    #[arg(long, value_name = "FOLDER")]
    pub(super) folder: Option<PathBuf>,
    /// Fetch the most recently saved versions instead of the live ones
    #[arg(long)]
    latest: bool,
    /// Replace or delete files in the folder that differ from the server's
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    server: ServerArgs,
}

fn connect(context: &CommandContext, server: &ServerArgs) -> anyhow::Result<Client> {
    Ok(Client::discover(server, &context.load_config()?)?)
}

fn check_name(name: &str) -> Result<(), CommandError> {
    if is_valid_template_name(name) {
        Ok(())
    } else {
        Err(CommandError::new(Exit::Usage, format!("`{name}`: {NAME_RULE}")))
    }
}

fn read_local_templates(folder: &Path) -> anyhow::Result<BTreeMap<String, FilesByPath>> {
    read_folder(folder).map_err(|problems| {
        let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
        anyhow!("the templates cannot be read:\n  {}", lines.join("\n  "))
    })
}

async fn fetch_template(client: &Client, name: &str, version: &str) -> Result<Option<TemplateView>, CommandError> {
    check_name(name)?;
    let path = format!("/v1/templates/{name}?version={version}");
    let response = client.retrying().get(&path).await?;
    if response.status == StatusCode::NOT_FOUND {
        return Ok(None);
    }
    response.error_for_status()?.parse("a template").map(Some)
}

/// Returns the names of the stored templates that have the given `version`, which is `live` or `latest`.
async fn fetch_stored_names(client: &Client, version: &str) -> Result<BTreeSet<String>, CommandError> {
    let listing = Listing::fetch(client, "/v1/templates?limit=200", usize::MAX).await?;
    let stored_templates = listing.items.iter().filter(|template| template[version].is_string());
    Ok(stored_templates.filter_map(|template| template["name"].as_str()).map(str::to_owned).collect())
}

/// Returns the body of a successful response, or an error that locates each problem as `name/file:line:column`.
fn body_or_template_errors(name: &str, response: ApiResponse) -> Result<Value, CommandError> {
    let errors = response.body["errors"].as_array().cloned().unwrap_or_default();
    let format_error = |error: &Value| {
        let location = error["file"].as_str().map(|file| format!("/{file}:{}:{}", error["line"], error["column"]));
        format!("\n  {name}{}: {}", location.unwrap_or_default(), error["detail"].as_str().unwrap_or_default())
    };
    response.error_for_status().map(|response| response.body).map_err(|error| {
        let message = match errors.is_empty() {
            true => format!("{name}: {}", error.message),
            false => errors.iter().map(format_error).fold(format!("{name} was rejected:"), |text, line| text + &line),
        };
        CommandError { message, ..error }
    })
}

pub async fn push(context: &CommandContext, folder: &Path, args: &PushArgs) -> anyhow::Result<Exit> {
    let mut templates = read_local_templates(folder)?;
    if let Some(name) = args.names.iter().find(|name| !templates.contains_key(*name)) {
        return Err(CommandError::new(Exit::Usage, format!("{} has no template `{name}`", folder.display())).into());
    }
    templates.retain(|name, _| args.names.is_empty() || args.names.contains(name));
    if templates.is_empty() {
        return Err(CommandError::new(Exit::Usage, format!("{} has no templates", folder.display())).into());
    }
    let client = connect(context, &args.server)?;
    let mut results = Vec::new();
    for (name, files) in &templates {
        let (path, body) = (format!("/v1/templates/{name}"), json!({ "files": files }).to_string());
        results.push(body_or_template_errors(name, client.retrying().put(&path, body).await?)?);
    }
    let has_errors = results.iter().any(|result| result["lint"].as_array().into_iter().flatten().any(is_error));
    let publishes = args.publish && !has_errors;
    for (name, result) in templates.keys().zip(&mut results) {
        let body = json!({"version": result["version"], "dry_run": !publishes}).to_string();
        let path = format!("/v1/templates/{name}/publish");
        let publication = body_or_template_errors(name, client.retrying().post(&path, None, body).await?)?;
        let is_unchanged = publication["previous"] == result["version"];
        result["state"] = json!(if is_unchanged {
            "unchanged"
        } else if publishes {
            "published"
        } else {
            "draft"
        });
        result["warnings"] = publication["warnings"].clone();
        if context.output.format == Format::Table {
            print(&format_push_result(name, result))?;
        }
    }
    match context.output.format {
        Format::Json => print_json(&json!({ "templates": results }))?,
        Format::Table if has_errors => print("Nothing was published, and the changes are drafts. Fix the errors.\n")?,
        Format::Table => {}
    }
    Ok(if has_errors { Exit::Findings } else { Exit::Ok })
}

/// A template without a sample cannot be checked, but may well work.
fn is_error(finding: &Value) -> bool {
    finding["level"] == "error" && finding["rule"] != "missing_sample"
}

fn format_push_result(name: &str, result: &Value) -> String {
    let as_text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut output = format!("{name}  {}  {}\n", as_text(&result["version"]), as_text(&result["state"]));
    for finding in result["lint"].as_array().into_iter().flatten().filter(|finding| finding["level"] != "info") {
        let level = if is_error(finding) { "error" } else { "warning" };
        let [file, message] = ["file", "message"].map(|field| as_text(&finding[field]));
        let line = if finding["line"] == 0 { String::new() } else { format!(":{}", finding["line"]) };
        output += &format!("  {level}: {file}{line}: {message}\n");
    }
    // Skip `sample_fails` warnings: the lint findings already report them.
    for warning in result["warnings"].as_array().into_iter().flatten().filter(|item| item["rule"] != "sample_fails") {
        output += &format!("  warning: {}\n", as_text(&warning["message"]));
    }
    output
}

pub async fn pull(context: &CommandContext, folder: &Path, args: &PullArgs) -> anyhow::Result<Exit> {
    let client = connect(context, &args.server)?;
    let version = if args.latest { "latest" } else { "live" };
    let names = match args.names.is_empty() {
        true => fetch_stored_names(&client, version).await?,
        false => args.names.iter().cloned().collect(),
    };
    let (mut pulled, mut versions) = (PulledFolder::default(), BTreeMap::new());
    for name in names {
        let template = fetch_template(&client, &name, version).await?;
        let template =
            template.ok_or_else(|| CommandError::new(Exit::Usage, format!("the server has no template `{name}`")))?;
        pulled.add(&name, template.files)?;
        versions.insert(name, template.version);
    }
    pulled.write(folder, args.force)?;
    match context.output.format {
        Format::Json => {
            let templates = versions.iter().map(|(name, version)| json!({"name": name, "version": version}));
            print_json(&json!({ "templates": Value::from_iter(templates) }))?;
        }
        Format::Table if versions.is_empty() => print("the server has no stored templates to pull\n")?,
        Format::Table => versions.iter().try_for_each(|(name, version)| print(&format!("{name}  {version}\n")))?,
    }
    Ok(Exit::Ok)
}

/// Shows how the folder's files differ from those that the server currently uses.
pub async fn diff(
    context: &CommandContext,
    folder: &Path,
    name: Option<&str>,
    server: &ServerArgs,
) -> anyhow::Result<Exit> {
    let (mut local_templates, client) = (read_local_templates(folder)?, connect(context, server)?);
    let published_names = fetch_stored_names(&client, "live").await?;
    let mut names: BTreeSet<String> = published_names.iter().chain(local_templates.keys()).cloned().collect();
    if let Some(name) = name {
        if !names.contains(name) {
            return Err(
                CommandError::new(Exit::Usage, format!("`{name}` is neither published nor in the folder")).into()
            );
        }
        names = [name.to_owned()].into();
    }
    let mut changes = Vec::new();
    for name in names {
        let mut new_files = local_templates.remove(&name).unwrap_or_default();
        let remote =
            fetch_template(&client, &name, if published_names.contains(&name) { "live" } else { "base" }).await?;
        // The server does not return the shared files of its own templates folder, so exclude them from the comparison.
        if remote.as_ref().is_some_and(|remote| remote.source != "stored") {
            new_files.retain(|path, _| !path.starts_with(SHARED));
        }
        let old_files = remote.map(|remote| remote.files).unwrap_or_default();
        for path in old_files.keys().chain(new_files.keys()).collect::<BTreeSet<_>>() {
            let (old, new) = (old_files.get(path).map(String::as_str), new_files.get(path).map(String::as_str));
            changes.extend(
                diff_file(["server", "folder"], &name, path, old, new).map(|diff| (name.clone(), path.clone(), diff)),
            );
        }
    }
    match context.output.format {
        Format::Json => {
            let change_objects =
                changes.iter().map(|(name, file, diff)| json!({"template": name, "file": file, "diff": diff}));
            print_json(&json!({ "changes": Value::from_iter(change_objects) }))?;
        }
        Format::Table if changes.is_empty() => print("no differences\n")?,
        Format::Table => changes.iter().try_for_each(|(_, _, diff)| print(diff))?,
    }
    Ok(if changes.is_empty() { Exit::Ok } else { Exit::Findings })
}
