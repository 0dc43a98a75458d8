//! The `preferences` command: lets support staff view and change a recipient's preferences.
//!
//! In the API, `every` holds the per-channel choices that apply to all classes, and `categories` those for a single
//! class.

use std::collections::{BTreeMap, BTreeSet};

use belfry_api::preferences::PreferencesLink;
use belfry_api::preferences::view::BlockingSuppression;
use belfry_client::{Method, Request};
use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_directory::preferences::request::QuietHours;
use clap::{Args, Subcommand, ValueEnum};
use serde::Deserialize;
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::suppressions::format_scope;
use super::terminal::{Colour, Format, OutputStyle, format_table, print, print_json_text};

#[derive(Subcommand)]
pub enum PreferencesCommand {
    /// Show a recipient's effective setting for every category and class, marking those set explicitly
    Show(RecipientArgs),
    /// Turn a category or class on or off for a recipient; safe to repeat
    Set(SetArgs),
    /// Turn a whole class off, even where the recipient has opted in, or restore what was there; safe to repeat
    SetClass {
        #[command(flatten)]
        target: RecipientArgs,
        /// A class, such as marketing
        class: String,
        /// `on` restores the earlier settings
        #[arg(value_parser = ["on", "off"])]
        to: String,
    },
    /// Choose how often a recipient gets a category
    Frequency {
        #[command(flatten)]
        target: RecipientArgs,
        /// A category or class
        category: String,
        /// The recipient's choice; `default` removes it
        #[arg(value_parser = ["instant", "daily", "weekly", "default"])]
        to: String,
    },
    /// Undo an unsubscribe from one category at the recipient's request, and record their consent
    Resubscribe {
        #[command(flatten)]
        target: RecipientArgs,
        /// A category or class
        category: String,
        /// A channel, such as email
        channel: String,
    },
    /// Set or remove a recipient's own quiet hours
    QuietHours {
        #[command(flatten)]
        target: RecipientArgs,
        /// A period such as 22:00-07:00, or `off`
        period: String,
        /// IANA time zone; default: the recipient's
        #[arg(long, value_name = "ZONE")]
        time_zone: Option<String>,
    },
    /// Create a link to the recipient's preference page; anyone with the link can change the preferences
    Link(LinkArgs),
    /// Delete a recipient's preferences; safe to repeat
    Delete(RecipientArgs),
}

#[derive(Args)]
pub struct RecipientArgs {
    /// Your id for the recipient, as in `to.recipient`
    recipient: String,
    /// A workspace; default: the general settings
    #[arg(long, value_name = "ID", value_parser = belfry_core::brand::parse_id)]
    brand: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct SetArgs {
    #[command(flatten)]
    target: RecipientArgs,
    /// A category, a class, or `every`
    category: String,
    /// A channel, `push` for all push channels, or `all`
    channel: String,
    /// The recipient's choice; `default` removes it
    to: PreferenceSwitch,
    /// For a class, change only its messages without a category, as its switch on a screen does
    #[arg(long)]
    row_only: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum PreferenceSwitch {
    On,
    Off,
    Default,
}

#[derive(Args)]
pub struct LinkArgs {
    /// Your id for the recipient, as in `to.recipient`
    recipient: String,
    /// The page's language, such as de-AT
    #[arg(long)]
    locale: Option<String>,
    /// ID of the brand that the page shows; default: the brand named default, if any
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// When the link expires, such as 2026-12-24T18:00:00Z; defaults to one day from now
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

/// Channels are map keys here, unlike in the server's view, so that a channel that only a newer server knows is shown.
#[derive(Deserialize)]
struct PreferencesResponse {
    recipient: String,
    every: BTreeMap<String, bool>,
    categories: BTreeMap<String, BTreeMap<String, bool>>,
    row_only: BTreeMap<String, BTreeMap<String, Value>>,
    changed_at: Option<String>,
    changed_by: Option<String>,
    effective_quiet_hours: Option<QuietHours>,
    workspaces: Vec<String>,
    effective: Vec<EffectivePreference>,
}

#[derive(Deserialize)]
struct EffectivePreference {
    category: String,
    required: bool,
    class: Option<String>,
    frequency: Option<String>,
    suppressions: Vec<BlockingSuppression>,
    channels: BTreeMap<String, bool>,
}

pub async fn run(context: &CommandContext, command: &PreferencesCommand) -> anyhow::Result<Exit> {
    let (server, recipient, workspace) = match command {
        PreferencesCommand::Show(target)
        | PreferencesCommand::Delete(target)
        | PreferencesCommand::Set(SetArgs { target, .. })
        | PreferencesCommand::SetClass { target, .. }
        | PreferencesCommand::Frequency { target, .. }
        | PreferencesCommand::Resubscribe { target, .. }
        | PreferencesCommand::QuietHours { target, .. } => (&target.server, &target.recipient, target.brand.as_ref()),
        PreferencesCommand::Link(args) => (&args.server, &args.recipient, None),
    };
    let query = workspace.map(|id| format!("?brand={id}")).unwrap_or_default();
    let path = preferences_path(recipient)? + &query;
    let client = Client::discover(server, &context.load_config()?)?;
    let to_text = |preferences: &PreferencesResponse| format_preferences(&context.output, preferences);
    let get = async || client.get(&path).await?.error_for_status_with_flags(&argument_for_pointer);
    let patch = async |body: Value| {
        let response = client.call(&Request::from_path(Method::PATCH, &path).json(&body)).await?;
        response.error_for_status_with_flags(&argument_for_pointer)?.print(context, "preferences", to_text)
    };
    match command {
        PreferencesCommand::SetClass { class, to, .. } => patch(json!({"class_enabled": {class: to == "on"}})).await,
        PreferencesCommand::Frequency { category, to, .. } => {
            patch(json!({"frequency": {category: (to != "default").then_some(to)}})).await
        }
        PreferencesCommand::QuietHours { period, time_zone, .. } => {
            let (start, end) = period.split_once('-').unwrap_or((period, ""));
            let hours = (period != "off").then(|| json!({"start": start, "end": end, "time_zone": time_zone}));
            patch(json!({"quiet_hours": hours})).await
        }
        PreferencesCommand::Show(_) => {
            let response = get().await?;
            super::recipients::block::mention_block(&client, recipient).await?;
            response.print(context, "preferences", to_text)
        }
        PreferencesCommand::Set(args) => {
            let response = client.call(&Request::from_path(Method::PATCH, &path).json(&args.to_patch())).await?;
            response.error_for_status_with_flags(&|_| args.argument_label())?.print(context, "preferences", to_text)
        }
        PreferencesCommand::Resubscribe { category, channel, .. } => {
            let path = format!("{}/resubscribe{query}", preferences_path(recipient)?);
            let response =
                client.post(&path, None, json!({"category": category, "channel": channel}).to_string()).await?;
            let note =
                if workspace.is_none() { "An unsubscribe in one workspace is undone only with --brand.\n" } else { "" };
            let with_note = |preferences: &PreferencesResponse| to_text(preferences) + note;
            response.error_for_status_with_flags(&argument_for_pointer)?.print(context, "preferences", with_note)
        }
        PreferencesCommand::Link(args) => create_link(context, &client, &path, args).await,
        PreferencesCommand::Delete(_) => {
            // Unlike the deletion, this refuses a brand that does not exist.
            client.get(&path).await?.error_for_status_with_flags(&argument_for_pointer)?;
            client.delete(&path).await?.error_for_status()?;
            match context.output.format {
                Format::Json => print_json_text(&json!({ "forgotten": recipient }).to_string())?,
                Format::Table => print(&format!("Deleted the preferences of {recipient}.\n"))?,
            }
            Ok(Exit::Ok)
        }
    }
}

async fn create_link(context: &CommandContext, client: &Client, path: &str, args: &LinkArgs) -> anyhow::Result<Exit> {
    let mut body = json!({});
    for (field, value) in [("locale", &args.locale), ("until", &args.until), ("brand", &args.brand)] {
        if let Some(value) = value {
            body[field] = value.as_str().into();
        }
    }
    let response = client.post(&format!("{path}/link"), None, body.to_string()).await?;
    let flag_for_pointer = |pointer: &str| Some(format!("--{}", pointer.strip_prefix('/')?));
    let response = response.error_for_status_with_flags(&flag_for_pointer)?;
    response.print(context, "a link", |PreferencesLink { url, until }| {
        format!("{url}\nValid until {until}. Share it only with {}: it requires no login.\n", args.recipient)
    })
}

fn argument_for_pointer(pointer: &str) -> Option<String> {
    Some(match pointer {
        "/query/brand" => "--brand".into(),
        "/quiet_hours/time_zone" => "--time-zone".into(),
        _ => pointer.rsplit('/').next()?.into(),
    })
}

impl SetArgs {
    fn to_patch(&self) -> Value {
        let category = Some(&self.category).filter(|name| *name != "every");
        let switches = match self.to {
            PreferenceSwitch::On => json!({&self.channel: true}),
            PreferenceSwitch::Off => json!({&self.channel: false}),
            PreferenceSwitch::Default => return json!({"unset": [{"category": category, "channel": self.channel}]}),
        };
        if self.row_only {
            return json!({"row_only": {&self.category: switches}});
        }
        category.map_or_else(|| json!({"every": switches}), |name| json!({"categories": {name: switches}}))
    }

    /// Returns the arguments to name in a validation error, in place of the API's JSON pointer.
    fn argument_label(&self) -> Option<String> {
        Some(format!("{} {}", self.category, self.channel))
    }
}

/// Validates the recipient id, since it becomes part of a URL, and returns the API path.
fn preferences_path(recipient: &str) -> Result<String, CommandError> {
    if !is_valid_id(recipient) {
        return Err(CommandError::new(Exit::Usage, format!("the recipient id {INVALID_ID_MESSAGE}")));
    }
    if recipient.bytes().all(|byte| byte == b'.') {
        return Err(CommandError::new(
            Exit::Usage,
            "the recipient id must not consist only of dots, which a URL treats as a relative path",
        ));
    }
    Ok(format!("/v1/preferences/{}", super::client::path_segment(recipient)))
}

/// Formats a table with one row per class and one column for each channel that any class uses.
fn format_preferences(output: &OutputStyle, preferences: &PreferencesResponse) -> String {
    let channels: BTreeSet<&String> =
        preferences.effective.iter().flat_map(|effective| effective.channels.keys()).collect();
    let headings: Vec<String> = channels.iter().map(|channel| channel.to_uppercase()).collect();
    let headings: Vec<&str> = ["CLASS"].into_iter().chain(headings.iter().map(String::as_str)).collect();
    let to_row = |effective: &EffectivePreference| {
        let class_label = if effective.required {
            format!("{} (always sent)", effective.category)
        } else if let Some(frequency) = effective.frequency.as_ref().filter(|frequency| *frequency != "instant") {
            format!("{} ({frequency})", effective.category)
        } else {
            effective.category.clone()
        };
        let cells = channels.iter().map(|channel| format_cell(output, preferences, effective, channel));
        std::iter::once(class_label).chain(cells).collect()
    };
    let rows: Vec<Vec<String>> = preferences.effective.iter().map(to_row).collect();
    let last_change_text = match (&preferences.changed_at, &preferences.changed_by) {
        (Some(at), Some(changed_by)) if changed_by == "page" => {
            format!("changed {at} on the recipient's preference page")
        }
        (Some(at), Some(changed_by)) => format!("changed {at} by {changed_by}"),
        _ => "no preferences set; showing the defaults".into(),
    };
    let legend = format_notes(preferences);
    format!("{}: {last_change_text}\n\n{}\n{legend}\n", preferences.recipient, format_table(output, &headings, &rows))
}

fn format_notes(preferences: &PreferencesResponse) -> String {
    let mut lines = vec!["* set by or for the recipient; all other values are inherited or defaults.".to_owned()];
    if let Some(QuietHours { start: Some(start), end: Some(end), time_zone: Some(zone) }) =
        &preferences.effective_quiet_hours
    {
        lines.push(format!("Quiet hours: {start}-{end} {zone}"));
    }
    let suppressions = preferences.effective.iter().flat_map(|effective| &effective.suppressions);
    lines.extend(BTreeSet::from_iter(suppressions.map(
        |BlockingSuppression { channel, kind, since, brand, category, .. }| {
            format!(
                "Suppressed on {channel}: {} ({kind}, since {since})",
                format_scope(category.as_deref(), brand.as_deref())
            )
        },
    )));
    for (name, row) in &preferences.row_only {
        let describe = |(channel, value): (&String, &Value)| {
            value.as_bool().map(|is_on| format!("{channel} {}", if is_on { "on" } else { "off" }))
        };
        lines.push(format!("For the row {name} only: {}", Vec::from_iter(row.iter().filter_map(describe)).join(", ")));
    }
    if !preferences.workspaces.is_empty() {
        lines.push(format!("Workspaces with their own settings (--brand): {}", preferences.workspaces.join(", ")));
    }
    lines.join("\n")
}

fn format_cell(
    output: &OutputStyle,
    preferences: &PreferencesResponse,
    effective: &EffectivePreference,
    channel: &str,
) -> String {
    let Some(is_enabled) = effective.channels.get(channel) else { return String::new() };
    if effective.suppressions.iter().any(|suppression| suppression.channel == channel) {
        return output.paint(Colour::Red, "suppressed");
    }
    let has_choice = |channel_choices: &BTreeMap<String, bool>| {
        channel_choices.contains_key(channel) || channel_choices.contains_key("all")
    };
    // A class's row-only setting is not its categories' own.
    let applies = |name: &&String| {
        **name == effective.category || preferences.row_only.get(*name).is_none_or(|row| !row.contains_key(channel))
    };
    let is_explicit = !effective.required
        && (has_choice(&preferences.every)
            || effective
                .class
                .iter()
                .chain([&effective.category])
                .filter(applies)
                .filter_map(|name| preferences.categories.get(name))
                .any(has_choice));
    let (colour, label) = if *is_enabled { (Colour::Green, "on") } else { (Colour::Red, "off") };
    output.paint(colour, &format!("{label}{}", if is_explicit { "*" } else { "" }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recipient_ids_that_would_alter_the_url_are_rejected() {
        assert_eq!(preferences_path("user:7@x").unwrap(), "/v1/preferences/user%3A7%40x");
        assert_eq!(preferences_path("å'#").unwrap(), "/v1/preferences/%C3%A5%27%23");
        for invalid_id in ["", ".", "..", "a%2Fb", "a?b", "a b", "%2e"] {
            assert!(preferences_path(invalid_id).is_err(), "{invalid_id}");
        }
        assert!(preferences_path(&"a".repeat(255)).is_ok() && preferences_path(&"a".repeat(256)).is_err());
    }
}
