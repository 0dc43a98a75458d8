//! The `topics` command: manages subscriptions and mutes, and notifies a topic's subscribers.

mod import;

use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use clap::{Args, Subcommand};
use serde_json::json;

use super::CommandContext;
use super::client::{Client, ServerArgs, path_segment};
use super::exit::Exit;
use super::paging::Listing;
use super::send::request::read_json_arg;
use super::terminal::{Format, json_cells, print, print_json, print_json_text};
use super::workflows::SharedTriggerArgs;

#[derive(Subcommand)]
pub enum TopicsCommand {
    /// List topics with their numbers of subscribers, or one recipient's topics
    List(ListArgs),
    /// Set a topic's title and brand
    Set(SetArgs),
    /// List a topic's subscribers
    Subscribers(SubscribersArgs),
    /// Subscribe recipients to a topic
    Add(ChangeArgs),
    /// Unsubscribe recipients from a topic
    Remove(ChangeArgs),
    /// Subscribe the recipients in a file; safe to repeat; exit code 3 if some rows are invalid
    Import(Box<import::ImportArgs>),
    /// Stop notifying a recipient through a topic, even if they are subscribed again
    Mute(MuteArgs),
    /// Undo a mute
    Unmute(MuteArgs),
    /// Unsubscribe everybody from a topic
    Delete(TopicArgs),
    /// Send one notification to each subscriber of a topic
    Send(Box<SendArgs>),
}

#[derive(Args)]
pub struct TopicArgs {
    /// The topic's name
    #[arg(value_parser = parse_id)]
    topic: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct ListArgs {
    /// List the topics that this recipient subscribes to or has muted
    #[arg(long, value_name = "ID", value_parser = parse_id)]
    recipient: Option<String>,
    /// Maximum number of results
    #[arg(long, default_value_t = 100)]
    limit: usize,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct SetArgs {
    #[command(flatten)]
    target: TopicArgs,
    /// What recipients see in place of the topic's name
    #[arg(long)]
    title: Option<String>,
    /// The brand whose tokens and hosted pages reach the topic
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// Remove the settings that are not given, instead of keeping them
    #[arg(long)]
    replace: bool,
}

#[derive(Args)]
pub struct SubscribersArgs {
    #[command(flatten)]
    target: TopicArgs,
    /// Maximum number of results
    #[arg(long, default_value_t = 100)]
    limit: usize,
}

#[derive(Args)]
pub struct ChangeArgs {
    #[command(flatten)]
    target: TopicArgs,
    /// Recipient ids, at most 1,000
    #[arg(required = true, value_parser = parse_id)]
    recipients: Vec<String>,
}

#[derive(Args)]
pub struct MuteArgs {
    #[command(flatten)]
    target: TopicArgs,
    /// The recipient's id
    #[arg(value_parser = parse_id)]
    recipient: String,
}

#[derive(Args)]
pub struct SendArgs {
    /// The topic's name
    #[arg(value_parser = parse_id)]
    topic: String,
    /// Notification class, such as transactional or marketing
    #[arg(long, required_unless_present = "category")]
    class: Option<String>,
    /// A stored category, which implies its class
    #[arg(long)]
    category: Option<String>,
    /// Name of the template to render
    #[arg(long, value_name = "NAME", required_unless_present = "content")]
    template: Option<String>,
    /// The message without a template, as the JSON of a request's `content`: text, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    content: Option<String>,
    /// Channel to send on; repeat for several; defaults to those of the class
    #[arg(long)]
    channel: Vec<String>,
    /// Send pushes only to the devices that are registered with this app
    #[arg(long)]
    app: Option<String>,
    #[command(flatten)]
    shared: SharedTriggerArgs,
}

/// Validates a topic name or recipient id.
///
/// # Errors
/// The text is not a valid id.
pub fn parse_id(text: &str) -> Result<String, &'static str> {
    match text {
        "." | ".." => Err("cannot be used in a URL"),
        _ if is_valid_id(text) => Ok(text.to_owned()),
        _ => Err(INVALID_ID_MESSAGE),
    }
}

impl TopicArgs {
    fn subscribers_path(&self) -> String {
        format!("/v1/topics/{}/subscribers", path_segment(&self.topic))
    }
}

pub async fn run(context: &CommandContext, command: &TopicsCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let connect = |server| Client::discover(server, &config);
    match command {
        TopicsCommand::List(args) => list(context, &connect(&args.server)?, args).await,
        TopicsCommand::Set(args) => set_details(context, &connect(&args.target.server)?, args).await,
        TopicsCommand::Subscribers(SubscribersArgs { target, limit }) => {
            let listing = Listing::fetch(&connect(&target.server)?, &target.subscribers_path(), *limit).await?;
            listing.print(context, "subscribers", &["RECIPIENT", "MUTED"], |item| {
                json_cells(item, &["recipient", "muted"])
            })
        }
        TopicsCommand::Add(args) => {
            change_subscribers(context, &connect(&args.target.server)?, args, ("add", "added")).await
        }
        TopicsCommand::Remove(args) => {
            change_subscribers(context, &connect(&args.target.server)?, args, ("remove", "removed")).await
        }
        TopicsCommand::Import(args) => {
            super::import::run(
                context,
                &connect(&args.target.server)?,
                &args.file,
                &args.target,
                &args.target.subscribers_path(),
            )
            .await
        }
        TopicsCommand::Mute(args) => set_muted(context, &connect(&args.target.server)?, args, true).await,
        TopicsCommand::Unmute(args) => set_muted(context, &connect(&args.target.server)?, args, false).await,
        TopicsCommand::Delete(args) => delete(context, &connect(&args.server)?, &args.topic).await,
        TopicsCommand::Send(args) => send(context, &connect(&args.shared.server)?, args).await,
    }
}

async fn list(context: &CommandContext, client: &Client, args: &ListArgs) -> anyhow::Result<Exit> {
    let (path, headers, fields): (String, &[&str], &[&str]) = match &args.recipient {
        Some(id) => (
            format!("/v1/recipients/{}/topics", path_segment(id)),
            &["TOPIC", "SUBSCRIBED", "MUTED", "BRAND", "TITLE"],
            &["topic", "subscribed", "muted", "brand", "title"],
        ),
        None => (
            "/v1/topics".to_owned(),
            &["TOPIC", "SUBSCRIBERS", "BRAND", "TITLE"],
            &["name", "subscribers", "brand", "title"],
        ),
    };
    Listing::fetch(client, &path, args.limit).await?.print(context, "topics", headers, |item| json_cells(item, fields))
}

async fn set_details(context: &CommandContext, client: &Client, args: &SetArgs) -> anyhow::Result<Exit> {
    let topic = &args.target.topic;
    let path = format!("/v1/topics/{}", path_segment(topic));
    let change = |stored: &serde_json::Value| {
        let title = args.title.as_deref().or(stored["title"].as_str());
        let brand = args.brand.as_deref().or(stored["brand"].as_str());
        json!({"title": title, "brand": brand})
    };
    let response = if args.replace {
        client.put(&path, change(&json!(null)).to_string()).await?
    } else {
        client.update(&path, change).await?
    };
    let response = response.error_for_status_with_flags(&|pointer| Some(pointer.replace('/', "--")))?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => print(&format!("{topic} saved\n"))?,
    }
    Ok(Exit::Ok)
}

/// Adds or removes subscribers. `request_field` lists them in the request; `response_field` counts the changes.
async fn change_subscribers(
    context: &CommandContext,
    client: &Client,
    args: &ChangeArgs,
    (request_field, response_field): (&str, &str),
) -> anyhow::Result<Exit> {
    let body = json!({request_field: args.recipients}).to_string();
    let recipient_for_pointer =
        |pointer: &str| args.recipients.get(pointer.rsplit('/').next()?.parse::<usize>().ok()?).cloned();
    let response = client.post(&args.target.subscribers_path(), None, body).await?;
    let response = response.error_for_status_with_flags(&recipient_for_pointer)?;
    match context.output.format {
        Format::Json => print_json_text(&response.text)?,
        Format::Table => {
            print(&format!("{}: {} {response_field}\n", args.target.topic, response.body[response_field]))?
        }
    }
    Ok(Exit::Ok)
}

async fn set_muted(context: &CommandContext, client: &Client, args: &MuteArgs, is_muted: bool) -> anyhow::Result<Exit> {
    let (topic, recipient) = (&args.target.topic, &args.recipient);
    let path = format!("/v1/recipients/{}/topics/{}/mute", path_segment(recipient), path_segment(topic));
    let response = if is_muted { client.put(&path, String::new()).await? } else { client.delete(&path).await? };
    response.error_for_status()?;
    match context.output.format {
        Format::Json => print_json(&json!({"topic": topic, "recipient": recipient, "muted": is_muted}))?,
        Format::Table => {
            print(&format!("{topic} is {} for {recipient}\n", if is_muted { "muted" } else { "not muted" }))?
        }
    }
    Ok(Exit::Ok)
}

async fn delete(context: &CommandContext, client: &Client, topic: &str) -> anyhow::Result<Exit> {
    let path = format!("/v1/topics/{}", path_segment(topic));
    let existed = client.delete_existing(&path).await?;
    match context.output.format {
        Format::Json => print_json(&json!({"name": topic, "deleted": existed}))?,
        Format::Table if existed => print(&format!("{topic} deleted\n"))?,
        Format::Table => print("no topic has this name; see `belfry topics list`\n")?,
    }
    Ok(client.exit_after_removal(existed))
}

async fn send(context: &CommandContext, client: &Client, args: &SendArgs) -> anyhow::Result<Exit> {
    let mut fields = json!({});
    for (name, value) in
        [("class", &args.class), ("category", &args.category), ("template", &args.template), ("app", &args.app)]
    {
        if let Some(value) = value {
            fields[name] = json!(value);
        }
    }
    if let Some(content) = &args.content {
        fields["content"] = serde_json::from_str(read_json_arg("--content", content)?.get())?;
    }
    if !args.channel.is_empty() {
        fields["channels"] = json!(args.channel);
    }
    args.shared
        .submit(context, client, &format!("/v1/topics/{}/notifications", path_segment(&args.topic)), fields)
        .await
}
