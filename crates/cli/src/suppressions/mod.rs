//! `suppressions`: manages the addresses that must not receive certain messages. Addresses are sent in the request body
//! and are never printed in full.

mod batch;
mod import;
mod kinds;
mod report;
mod rows;
mod screening;
mod survey;

use belfry_api::suppressions::SuppressionView;
use belfry_client::{Method, Page, Pager, Request};
use belfry_core::ports::suppressions::SuppressionId;
use belfry_tables::values::phone;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::client::{ApiResponse, Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::terminal::{Format, OutputStyle, format_table, print, print_json_text};
use super::{CommandContext, csv};

const SUPPRESSIONS_PATH: &str = "/v1/suppressions";
/// Number of suppressions that an export requests per page.
const EXPORT_PAGE_SIZE: usize = 500;

#[derive(Subcommand)]
pub enum SuppressionsCommand {
    /// Show suppressions, newest first
    List {
        /// Maximum number of suppressions to show, up to 500
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=500))]
        limit: u16,
        /// Cursor for the next page, as printed below the previous page
        #[arg(long)]
        cursor: Option<String>,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Show the suppressions that currently block messages to an address
    Check {
        #[command(flatten)]
        addressee: AddressArgs,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Suppress an address; safe to repeat
    Add(AddArgs),
    /// Remove one suppression, or all that currently block messages to an address
    Remove {
        /// A suppression id (sup_…) or an address
        what: String,
        /// Channel of the address, when an address is given; default: sms for a phone number, otherwise email
        #[arg(long)]
        channel: Option<String>,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Suppress all addresses in a file; safe to repeat
    Import(import::ImportArgs),
    /// Print all suppressions as CSV; addresses are masked, because full addresses are not stored
    Export {
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Args)]
pub struct AddressArgs {
    /// Full address on the channel, such as an email address or a phone number
    address: String,
    /// email, sms, webhook, chat or whatsapp; default: sms for a phone number, otherwise email
    #[arg(long)]
    channel: Option<String>,
}

#[derive(Args)]
pub struct AddArgs {
    #[command(flatten)]
    addressee: AddressArgs,
    /// manual, hard_bounce, complaint or unsubscribe; default: manual
    #[arg(long)]
    kind: Option<String>,
    /// Suppress only messages of this category or class
    #[arg(long)]
    category: Option<String>,
    /// Suppress only messages of this workspace
    #[arg(long, value_name = "ID")]
    brand: Option<String>,
    /// When the suppression expires, such as 2026-12-24T18:00:00Z
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// A free-text note for operators
    #[arg(long)]
    note: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, command: &SuppressionsCommand) -> anyhow::Result<Exit> {
    let client_for = |server: &ServerArgs| Ok::<_, anyhow::Error>(Client::discover(server, &context.load_config()?)?);
    match command {
        SuppressionsCommand::List { limit, cursor, server } => {
            let response = fetch_page(&client_for(server)?, (*limit).into(), cursor.as_deref()).await?;
            print_page(context, &response)?;
        }
        SuppressionsCommand::Check { addressee, server } => {
            let response = client_for(server)?
                .post(&format!("{SUPPRESSIONS_PATH}/check"), None, addressee.to_request_body().to_string())
                .await?;
            print_page(context, &response.error_for_status_with_flags(&flag_for_pointer)?)?;
        }
        SuppressionsCommand::Add(args) => {
            let response =
                client_for(&args.server)?.post(SUPPRESSIONS_PATH, None, args.to_request_body().to_string()).await?;
            let response = response.error_for_status_with_flags(&flag_for_pointer)?;
            let already_existed = response.status != reqwest::StatusCode::CREATED;
            let note = if already_existed { "This suppression already exists.\n" } else { "" };
            response.print(context, "a suppression", |suppression| {
                format_page(&context.output, std::slice::from_ref(suppression), None) + note
            })?;
        }
        SuppressionsCommand::Remove { what, channel, server } => {
            let client = client_for(server)?;
            return remove(context, &client, what, channel_for(what, channel.as_deref())).await;
        }
        SuppressionsCommand::Import(args) => return import::run(context, args, &client_for(args.server())?).await,
        SuppressionsCommand::Export { server } => export(&client_for(server)?).await?,
    }
    Ok(Exit::Ok)
}

impl AddressArgs {
    fn to_request_body(&self) -> Value {
        json!({ "channel": channel_for(&self.address, self.channel.as_deref()), "address": self.address })
    }
}

/// Returns the channel given with `--channel`, or else infers it from the address's format, as `import` does.
fn channel_for<'a>(address: &str, channel_flag: Option<&'a str>) -> &'a str {
    let is_phone_number = phone::is_international(address) || phone::is_national(address);
    channel_flag.unwrap_or(if is_phone_number { "sms" } else { "email" })
}

impl AddArgs {
    fn to_request_body(&self) -> Value {
        let mut request_body = self.addressee.to_request_body();
        let optional_fields = [
            ("kind", &self.kind),
            ("category", &self.category),
            ("brand", &self.brand),
            ("until", &self.until),
            ("note", &self.note),
        ];
        for (field, value) in optional_fields {
            if let Some(value) = value {
                request_body[field] = value.as_str().into();
            }
        }
        request_body
    }
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    let name = pointer.strip_prefix('/')?;
    match name {
        "address" => Some("the address".into()),
        "channel" | "kind" | "category" | "brand" | "until" | "note" => Some(format!("--{name}")),
        "query/cursor" => Some("--cursor".into()),
        _ => None,
    }
}

async fn fetch_page(client: &Client, limit: usize, cursor: Option<&str>) -> Result<ApiResponse, CommandError> {
    let is_valid_cursor = |cursor: &&str| cursor.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let cursor_param = match cursor {
        Some(cursor) if !is_valid_cursor(&cursor) => {
            return Err(CommandError::new(
                Exit::Usage,
                "--cursor: invalid cursor; use the one printed below the previous page",
            ));
        }
        Some(cursor) => format!("&cursor={cursor}"),
        None => String::new(),
    };
    let path = format!("{SUPPRESSIONS_PATH}?limit={limit}{cursor_param}");
    client.retrying().get(&path).await?.error_for_status_with_flags(&flag_for_pointer)
}

fn print_page(context: &CommandContext, response: &ApiResponse) -> anyhow::Result<Exit> {
    response.print(context, "suppressions", |page: &Page<SuppressionView>| {
        format_page(&context.output, &page.data, page.next_cursor.as_deref())
    })
}

pub(super) fn format_scope(category: Option<&str>, brand: Option<&str>) -> String {
    let category = category.unwrap_or("all");
    brand.map_or_else(|| category.to_owned(), |brand| format!("{category} in {brand}"))
}

fn format_page(style: &OutputStyle, suppressions: &[SuppressionView], cursor: Option<&str>) -> String {
    if suppressions.is_empty() {
        return "no suppressions found\n".into();
    }
    let to_row = |suppression: &SuppressionView| {
        let until = suppression.until.as_ref().map(|until| format!(", until {until}")).unwrap_or_default();
        let mut scope = format_scope(suppression.category.as_deref(), suppression.brand.as_deref());
        for exception in &suppression.except {
            scope += &format!(", not {}", format_scope(Some(&exception.category), exception.brand.as_deref()));
        }
        let note = suppression.note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
        let source = format!("{} {}{until}{note}", suppression.origin, suppression.since);
        vec![
            suppression.id.clone(),
            suppression.channel.clone(),
            suppression.address.clone(),
            suppression.kind.clone(),
            scope,
            source,
        ]
    };
    let rows: Vec<Vec<String>> = suppressions.iter().map(to_row).collect();
    let mut text = format_table(style, &["SUPPRESSION", "CHANNEL", "ADDRESS", "KIND", "CLASS", "SOURCE"], &rows);
    if let Some(cursor) = cursor {
        text.push_str(&format!("More results: run the command again with --cursor {cursor}\n"));
    }
    text
}

async fn remove(context: &CommandContext, client: &Client, id_or_address: &str, channel: &str) -> anyhow::Result<Exit> {
    let ids = if id_or_address.starts_with(SuppressionId::PREFIX) && !id_or_address.contains('@') {
        let id: SuppressionId = id_or_address
            .parse()
            .map_err(|_| CommandError::new(Exit::Usage, "expected a suppression id: sup_ followed by 48 hex digits"))?;
        vec![id.to_string()]
    } else if client.idempotency_key.is_some() {
        let message = "--idempotency-key needs a suppression's id, because a repeat would find an address's later ones";
        return Err(CommandError::new(Exit::Usage, message).into());
    } else {
        let body = json!({ "channel": channel, "address": id_or_address }).to_string();
        let response = client
            .post(&format!("{SUPPRESSIONS_PATH}/check"), None, body)
            .await?
            .error_for_status_with_flags(&flag_for_pointer)?;
        response
            .parse::<Page<SuppressionView>>("suppressions")?
            .data
            .into_iter()
            .map(|suppression| suppression.id)
            .collect()
    };
    for id in &ids {
        // Validate the id, because it becomes part of a URL.
        let id: SuppressionId =
            id.parse().map_err(|_| CommandError::new(Exit::Failed, "the server returned an invalid suppression id"))?;
        client.delete(&format!("{SUPPRESSIONS_PATH}/{id}")).await?.error_for_status()?;
    }
    match context.output.format {
        Format::Json => print_json_text(&json!({ "lifted": ids }).to_string())?,
        Format::Table if ids.is_empty() => print("the address is not suppressed\n")?,
        Format::Table => print(&ids.iter().map(|id| format!("{id} removed\n")).collect::<String>())?,
    }
    Ok(Exit::Ok)
}

async fn export(client: &Client) -> anyhow::Result<()> {
    print("id,channel,address,kind,category,sender,since,until,origin,note,brand,restore_token\n")?;
    let request = Request::from_path(Method::GET, SUPPRESSIONS_PATH).query("limit", EXPORT_PAGE_SIZE);
    let mut pager = Pager::default();
    while let Some(response) = client.next_page(&mut pager, &request, flag_for_pointer).await? {
        for suppression in response.parse::<Page<SuppressionView>>("suppressions")?.data {
            let or_empty = |value: Option<String>| value.unwrap_or_default();
            let row = [
                suppression.id,
                suppression.channel,
                suppression.address,
                suppression.kind,
                or_empty(suppression.category),
                or_empty(suppression.sender),
                suppression.since,
                or_empty(suppression.until),
                suppression.origin,
                or_empty(suppression.note),
                or_empty(suppression.brand),
                or_empty(suppression.restore_token),
            ];
            print(&csv::format_row(&row))?;
        }
    }
    Ok(())
}
