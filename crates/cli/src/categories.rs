//! The `categories` command: manages what recipients can opt out of.

use belfry_client::Page;
use belfry_core::brand::parse_id;
use belfry_directory::views::CategoryView;
use belfry_domain::ChannelKind;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::Exit;
use super::terminal::{Format, OutputStyle, format_table, print, print_json_text};

const PATH: &str = "/v1/categories";

#[derive(Subcommand)]
pub enum CategoriesCommand {
    /// List the categories
    List(ServerArgs),
    /// Show one category
    Show(NameArgs),
    /// Create or change a category; safe to repeat
    Set(SetArgs),
    /// Delete a category, and keep its opt-outs; safe to repeat
    Delete(NameArgs),
}

#[derive(Args)]
pub struct NameArgs {
    /// The category's name, such as mentions
    #[arg(value_parser = parse_id)]
    name: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct SetArgs {
    /// The class that decides guarantee, priority and caps; it cannot change later
    #[arg(long)]
    class: String,
    /// What recipients see, such as en=Mentions; repeat for each language
    #[arg(long, value_name = "LANGUAGE=TEXT", value_parser = parse_title)]
    title: Vec<(String, String)>,
    /// The setting of recipients who have not chosen, such as email=off or all=on; may be repeated
    #[arg(long, value_name = "CHANNEL=on|off", value_parser = parse_default)]
    default: Vec<(String, bool)>,
    /// What recipients can choose from, such as instant,daily,weekly; the first is the default
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    frequencies: Vec<String>,
    /// What to track in its emails; by default, what the class tracks
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = ["clicks", "opens", "none"])]
    track: Option<Vec<String>>,
    /// Remove the settings that are not given, instead of keeping them
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    target: NameArgs,
}

impl SetArgs {
    /// Returns the request that stores these settings, and the others of the `stored` category.
    fn apply_to(&self, stored: &Value) -> Value {
        let mut body = json!({"class": self.class});
        for field in ["titles", "defaults", "frequencies", "track"] {
            if let Some(value) = stored.get(field).filter(|_| stored["class"] == self.class) {
                body[field] = value.clone();
            }
        }
        for (language, title) in &self.title {
            body["titles"][language.to_ascii_lowercase()] = json!(title);
        }
        for (channel, is_on) in &self.default {
            // The stored settings of the push channels would override `push`.
            if channel == "push"
                && let Some(defaults) = body["defaults"].as_object_mut()
            {
                defaults.retain(|name, _| ChannelKind::PUSH.iter().all(|push| push.name() != name));
            }
            body["defaults"][channel] = json!(is_on);
        }
        if !self.frequencies.is_empty() {
            body["frequencies"] = json!(self.frequencies);
        }
        if let Some(track) = &self.track {
            body["track"] = track.iter().filter(|name| *name != "none").cloned().collect();
        }
        body
    }
}

fn parse_title(text: &str) -> Result<(String, String), &'static str> {
    let (language, title) = text.split_once('=').ok_or("must look like en=Mentions")?;
    Ok((language.to_owned(), title.to_owned()))
}

fn parse_default(text: &str) -> Result<(String, bool), &'static str> {
    match text.split_once('=') {
        Some((channel, value @ ("on" | "off"))) => Ok((channel.to_owned(), value == "on")),
        _ => Err("must look like email=off or all=on"),
    }
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    Some(match pointer.split('/').nth(1)? {
        "path" => "the name ".into(),
        "titles" => "--title".into(),
        "defaults" => "--default".into(),
        field => format!("--{field}"),
    })
}

pub async fn run(context: &CommandContext, command: &CategoriesCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let response = match command {
        CategoriesCommand::List(server) => {
            let response = Client::discover(server, &config)?.get(PATH).await?.error_for_status()?;
            return response.print(context, "categories", |page: &Page<CategoryView>| {
                format_categories(&context.output, &page.data)
            });
        }
        CategoriesCommand::Show(NameArgs { name, server }) => {
            Client::discover(server, &config)?.get(&format!("{PATH}/{name}")).await?
        }
        CategoriesCommand::Set(args) => {
            let client = Client::discover(&args.target.server, &config)?;
            let path = format!("{PATH}/{}", args.target.name);
            if args.replace {
                client.put(&path, args.apply_to(&Value::Null).to_string()).await?
            } else {
                client.update(&path, |stored| args.apply_to(stored)).await?
            }
        }
        CategoriesCommand::Delete(NameArgs { name, server }) => {
            let client = Client::discover(server, &config)?;
            let existed = client.delete_existing(&format!("{PATH}/{name}")).await?;
            match context.output.format {
                Format::Json => print_json_text(&json!({ "deleted": existed.then_some(name) }).to_string())?,
                Format::Table if existed => print(&format!("Deleted the category {name}. Its opt-outs remain.\n"))?,
                Format::Table => print("No category has this name; see `belfry categories list`.\n")?,
            }
            return Ok(client.exit_after_removal(existed));
        }
    };
    response
        .error_for_status_with_flags(&flag_for_pointer)?
        .print(context, "a category", |category| format_categories(&context.output, std::slice::from_ref(category)))
}

fn format_categories(style: &OutputStyle, categories: &[CategoryView]) -> String {
    if categories.is_empty() {
        return "no categories found\n".into();
    }
    let to_row = |category: &CategoryView| {
        let titles = Vec::from_iter(category.titles.iter().map(|(language, title)| format!("{language}={title}")));
        let switches = json!(category.defaults);
        let to_text =
            |(channel, is_on): (&String, &Value)| format!("{channel}={}", if is_on == true { "on" } else { "off" });
        let defaults = Vec::from_iter(switches.as_object().into_iter().flatten().map(to_text));
        vec![
            category.name.clone(),
            category.class.clone(),
            defaults.join(", "),
            category.frequencies.join(", "),
            titles.join(", "),
        ]
    };
    let rows = Vec::from_iter(categories.iter().map(to_row));
    format_table(style, &["CATEGORY", "CLASS", "DEFAULTS", "FREQUENCIES", "TITLES"], &rows)
}
