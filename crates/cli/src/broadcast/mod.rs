//! The `broadcast` command: sends one message to a large audience, from file upload to completion.

mod file_report;
mod request;
mod results;
mod send;
mod view;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use belfry_api::broadcasts::view::{AudienceUploadView, BroadcastView, PreviewView};
use belfry_client::{Method, Page, Pager, Request};
use belfry_domain::BroadcastId;
use belfry_tables::RowQuestion;
use clap::{Args, Subcommand};
use parking_lot::Mutex;
use serde_json::json;

use super::CommandContext;
use super::client::{ApiResponse, Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::progress::Progress;
use super::table_file::{ROW_CHOICES, TableArgs, TableFile};
use super::terminal::{Format, print, print_json_text};
use request::CreateBroadcastArgs;
use results::print_with_results;
use send::SendBroadcastArgs;
use view::{SeenRows, add_preview_page, format_broadcast, format_list, format_preview, format_upload, preview_json};

const BROADCASTS_PATH: &str = "/v1/broadcasts";
/// Interval between status requests for a running broadcast.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Long enough for a file with millions of rows over a slow connection.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(6 * 3600);
const PROGRESS_UNIT: &str = "rows";

#[derive(Subcommand)]
pub enum BroadcastCommand {
    /// Create a broadcast, upload its file, preview it, confirm, start it and watch it until it ends
    Send(Box<SendBroadcastArgs>),
    /// Create a broadcast; it stays a draft until it has an audience and is started
    Create(Box<CreateBroadcastArgs>),
    /// Upload the audience from a file; safe to repeat
    Upload(Box<UploadArgs>),
    /// Preview the result without sending anything
    Preview(BroadcastIdArgs),
    /// Start a broadcast; safe to repeat
    Start(BroadcastIdArgs),
    /// Stop accepting rows until resumed; rows already accepted are still sent
    Pause(BroadcastIdArgs),
    /// Continue a broadcast that was paused manually or by its canary
    Resume(BroadcastIdArgs),
    /// Stop a broadcast permanently and delete its audience; rows already accepted are still sent
    Abort(BroadcastIdArgs),
    /// Show a broadcast's status, and how many messages were sent, are waiting and were missed
    Show {
        #[command(flatten)]
        args: BroadcastIdArgs,
        /// Count all messages, not only the latest 20,000
        #[arg(long)]
        all: bool,
    },
    /// Show progress until the broadcast finishes or pauses
    Watch(BroadcastIdArgs),
    /// List all broadcasts, newest first
    List {
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Args)]
pub struct UploadArgs {
    /// Broadcast id (brc_…)
    id: BroadcastId,
    #[command(flatten)]
    audience: AudienceArgs,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct AudienceArgs {
    /// A table with a header (id, email, …) as CSV or .xlsx, JSON records, or one address per line; may be gzipped
    #[arg(required_unless_present_any = ["recipients", "topic"])]
    file: Option<PathBuf>,
    /// Use the recipients stored on the server instead of a file
    #[arg(long, conflicts_with = "file")]
    recipients: bool,
    /// Use the current subscribers of this topic instead of a file
    #[arg(long, value_name = "NAME", conflicts_with_all = ["file", "recipients"])]
    topic: Option<String>,
    /// Only recipients with this attribute
    #[arg(long = "attribute", value_name = "NAME=VALUE", requires = "recipients")]
    attributes: Vec<String>,
    /// Only recipients who meet this condition, such as 'recipient.attributes.orders >= 3'
    #[arg(long = "if", value_name = "CONDITION", requires = "recipients", conflicts_with_all = ["file", "topic"])]
    condition: Option<String>,
    #[command(flatten)]
    table: TableArgs,
    /// Include or skip a row with an earlier row's id or address but other values; by default, a terminal asks and a
    /// script sends only the first
    #[arg(long, value_name = "CHOICE", value_parser = ROW_CHOICES)]
    conflicting_rows: Option<String>,
    /// Include or skip a row with an earlier row's address and message but another id; by default, a terminal asks and a
    /// script sends both
    #[arg(long, value_name = "CHOICE", value_parser = ROW_CHOICES)]
    duplicate_rows: Option<String>,
}

impl AudienceArgs {
    fn table_args(&self) -> TableArgs {
        let mut table = self.table.clone();
        table.row_choices.extend(self.conflicting_rows.clone().map(|choice| (RowQuestion::Conflicting, choice)));
        table.row_choices.extend(self.duplicate_rows.clone().map(|choice| (RowQuestion::Duplicate, choice)));
        table
    }
}

#[derive(Args)]
pub struct BroadcastIdArgs {
    /// Broadcast id (brc_…)
    id: BroadcastId,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, command: &BroadcastCommand) -> anyhow::Result<Exit> {
    let connect = |server: &ServerArgs| {
        Ok::<_, anyhow::Error>(BroadcastClient::new(Client::discover(server, &context.load_config()?)?))
    };
    match command {
        BroadcastCommand::Send(args) => send::run(context, &connect(args.server())?, args).await,
        BroadcastCommand::Create(args) => print_broadcast(context, &connect(args.server())?.create(args).await?),
        BroadcastCommand::Upload(args) => {
            let response = connect(&args.server)?.set_audience(args.id, &args.audience, true).await?;
            response.print(context, "an audience", format_upload)
        }
        BroadcastCommand::Preview(args) => {
            let preview = connect(&args.server)?.preview(args.id).await?;
            match context.output.format {
                Format::Json => print_json_text(&preview_json(&preview).to_string())?,
                Format::Table => print(&(file_report::format_columns(&preview.columns) + &format_preview(&preview)))?,
            }
            Ok(Exit::Ok)
        }
        BroadcastCommand::Start(args) => {
            print_broadcast(context, &connect(&args.server)?.post_action(args.id, "start").await?)
        }
        BroadcastCommand::Pause(args) => {
            print_broadcast(context, &connect(&args.server)?.post_action(args.id, "pause").await?)
        }
        BroadcastCommand::Resume(args) => {
            print_broadcast(context, &connect(&args.server)?.post_action(args.id, "resume").await?)
        }
        BroadcastCommand::Abort(args) => {
            print_broadcast(context, &connect(&args.server)?.post_action(args.id, "abort").await?)
        }
        BroadcastCommand::Show { args, all } => {
            let client = connect(&args.server)?;
            print_with_results(context, &client, &client.fetch(args.id).await?, *all).await?;
            Ok(Exit::Ok)
        }
        BroadcastCommand::Watch(args) => {
            let client = connect(&args.server)?;
            print_with_results(context, &client, &client.watch(args.id, |_| false).await?, false).await
        }
        BroadcastCommand::List { server } => {
            let response = connect(server)?.client.get(BROADCASTS_PATH).await?.error_for_status()?;
            response.print(context, "broadcasts", |page: &Page<_>| format_list(&context.output, &page.data))
        }
    }
}

fn print_broadcast(context: &CommandContext, response: &ApiResponse) -> anyhow::Result<Exit> {
    response.print(context, "a broadcast", format_broadcast)
}

fn audience_request(id: BroadcastId, query: &str) -> Request {
    Request::from_path(Method::PUT, &format!("{BROADCASTS_PATH}/{id}/audience{query}")).timeout(UPLOAD_TIMEOUT)
}

/// Client for the broadcast endpoints.
struct BroadcastClient {
    client: Client,
}

impl BroadcastClient {
    const fn new(client: Client) -> Self {
        Self { client }
    }

    async fn create(&self, args: &CreateBroadcastArgs) -> anyhow::Result<ApiResponse> {
        let (key, body) = (args.idempotency_key(), args.to_body()?.to_string());
        let response = self.client.retrying().post(BROADCASTS_PATH, Some(&key), body).await?;
        if response.body["code"] == "key_reused" {
            eprintln!(
                "A broadcast with this name has another message or other settings. Choose a new --name, or a new --key if you pass one."
            );
        }
        Ok(response.error_for_status_with_flags(&request::flag_for_pointer)?)
    }

    async fn fetch(&self, id: BroadcastId) -> Result<ApiResponse, CommandError> {
        let path = format!("{BROADCASTS_PATH}/{id}");
        self.client.retrying().get(&path).await?.error_for_status()
    }

    async fn post_action(&self, id: BroadcastId, action: &str) -> Result<ApiResponse, CommandError> {
        let path = format!("{BROADCASTS_PATH}/{id}/{action}");
        self.client.retrying().post(&path, None, String::new()).await?.error_for_status()
    }

    /// With `may_ask`, a terminal asks about unclear rows and consent values, and the file is uploaded again.
    async fn set_audience(
        &self,
        id: BroadcastId,
        audience: &AudienceArgs,
        may_ask: bool,
    ) -> Result<ApiResponse, CommandError> {
        if let Some(file) = &audience.file {
            let mut table = audience.table_args();
            loop {
                let response = self.upload(id, file, &table).await?;
                let upload: AudienceUploadView = response.parse("an audience")?;
                if !may_ask || !file_report::ask_next(&upload, &mut table)? {
                    return Ok(response);
                }
            }
        }
        let mut attributes = json!({});
        for attribute in &audience.attributes {
            let usage_error = || CommandError::new(Exit::Usage, "--attribute: expected NAME=VALUE, such as plan=pro");
            let (name, value) = attribute.split_once('=').ok_or_else(usage_error)?;
            attributes[name] = value.into();
        }
        let (mut selection, flag) = match &audience.topic {
            Some(topic) => (json!({ "topic": topic }), "--topic"),
            None => (json!({ "attributes": attributes }), "--attribute"),
        };
        if let Some(condition) = &audience.condition {
            selection["if"] = condition.as_str().into();
        }
        let response = self.client.call(&audience_request(id, "").json(&json!({ "recipients": selection }))).await?;
        response.error_for_status_with_flags(&|pointer| match pointer {
            "/recipients/if" => Some("--if".to_owned()),
            _ => pointer.starts_with("/recipients").then(|| flag.to_owned()),
        })
    }

    async fn upload(&self, id: BroadcastId, path: &Path, table_args: &TableArgs) -> Result<ApiResponse, CommandError> {
        let query = table_args.to_query()?;
        let TableFile { file, length, is_gzip, is_json } = TableFile::open(path)?;
        let encoding = if is_gzip { "gzip" } else { "identity" };
        // The server recognises the other formats by their content.
        let content_type = if is_json { "application/x-ndjson" } else { "text/csv" };
        let bytes_to_kib = |bytes: u64| usize::try_from(bytes.div_ceil(1024)).unwrap_or(usize::MAX);
        let progress = Arc::new(Mutex::new(Progress::new("KiB", Some(bytes_to_kib(length)))));
        let shared_progress = Arc::clone(&progress);
        let on_progress = move |bytes| shared_progress.lock().update(bytes_to_kib(bytes), None);
        let request =
            audience_request(id, &query).header("Content-Type", content_type).header("Content-Encoding", encoding);
        let response = self.client.upload(request, file, on_progress).await;
        progress.lock().finish();
        response?.error_for_status_with_flags(&|pointer| {
            let subject = match pointer {
                "/header" => "the header ",
                "/query/encoding" => "",
                _ => "the file ",
            };
            Some(subject.to_owned())
        })
    }

    /// Fetches all pages of the preview and sums them.
    async fn preview(&self, id: BroadcastId) -> Result<PreviewView, CommandError> {
        let broadcast: BroadcastView = self.fetch(id).await?.parse("a broadcast")?;
        let mut progress = Progress::new(PROGRESS_UNIT, broadcast.rows.and_then(|rows| usize::try_from(rows).ok()));
        let request =
            Request::from_path(Method::POST, &format!("{BROADCASTS_PATH}/{id}/preview")).json(&json!({"ids": true}));
        let mut pager = Pager::default();
        let mut preview = PreviewView::default();
        let mut seen_rows = SeenRows::default();
        while let Some(response) =
            self.client.next_page(&mut pager, &request, |_| None).await.inspect_err(|_| progress.finish())?
        {
            let mut page = response.parse("a preview").inspect_err(|_| progress.finish())?;
            seen_rows.count_repeats(&mut page);
            add_preview_page(&mut preview, page);
            progress.update(usize::try_from(preview.rows).unwrap_or(usize::MAX), None);
        }
        progress.finish();
        Ok(preview)
    }

    /// Polls until the broadcast is no longer running or `should_return` holds, and returns its last status.
    async fn watch(
        &self,
        id: BroadcastId,
        should_return: fn(&BroadcastView) -> bool,
    ) -> Result<ApiResponse, CommandError> {
        let mut progress = None::<Progress>;
        loop {
            let response = self.fetch(id).await;
            let response = response.inspect_err(|_| progress.iter_mut().for_each(Progress::finish))?;
            let broadcast: BroadcastView = response.parse("a broadcast")?;
            let total_rows = broadcast.rows.and_then(|rows| usize::try_from(rows).ok());
            let progress_bar = progress.get_or_insert_with(|| Progress::new(PROGRESS_UNIT, total_rows));
            progress_bar.update(usize::try_from(broadcast.progress.walked).unwrap_or(usize::MAX), None);
            if broadcast.state != "running" || should_return(&broadcast) {
                progress_bar.finish();
                return Ok(response);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
