//! Streaming audience upload. Only a few chunks are in memory at a time, however large the file is.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, Uri, header};
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::text::strip_bom;
use belfry_domain::BroadcastId;
use belfry_service::broadcasts::stored_audience::{RecipientFilter, RecipientsAudience};
use belfry_service::broadcasts::upload::{AudienceUpload, UploadError, UploadSummary};
use belfry_tables::{OPTION_NAMES, Options};

use super::broadcast_error_problem;
use super::view::AudienceUploadView;
use crate::annotations::AudienceProblems;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, is_json, parse_json};
use crate::request::path::Id;
use crate::request::query::QueryParams;
use crate::request::upload::StreamedBody;
use crate::state::{Api, SharedApi};

/// The query parameters of an upload.
pub const UPLOAD_PARAMETERS: &[&str] = OPTION_NAMES;
/// The first bytes of an .xlsx workbook, which is a ZIP file.
const ZIP_SIGNATURE: &[u8] = b"PK\x03\x04";
/// Memory reserved for a batch of rows from the process that reads a workbook.
const WORKBOOK_READER_BYTES: usize = 24 * 1024 * 1024;
/// Media types of JSON records.
const JSON_MEDIA_TYPES: &[&str] =
    &["application/json", "application/x-ndjson", "application/ndjson", "application/jsonl"];
/// Media types accepted for delimited text and workbooks. The format is detected from the content, because Windows
/// labels CSV as an Excel workbook.
const TABLE_MEDIA_TYPES: &[&str] = &[
    "text/csv",
    "text/plain",
    "text/tab-separated-values",
    "application/csv",
    "application/octet-stream",
    "application/vnd.ms-excel",
    "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
];
/// Maximum number of bytes read ahead to find the first non-whitespace character of a JSON body.
const MAX_PEEK_BYTES: usize = 1024;

/// Upload an audience
///
/// Upload a file of up to millions of rows: delimited text, an .xlsx workbook, JSON lines,
/// a JSON array, or one address per line. It replaces the current audience once the upload is complete; until
/// then the current audience remains, and an interrupted upload is discarded. Rows that cannot be parsed are skipped
/// and reported by line number. So are rows that have opted out, or whose consent is not understood: `consent` lists
/// each value of the columns that look like consent, with its effect.
///
/// If the body is a JSON object with `recipients`, the audience is the recipients that are stored at the time of the
/// request, each with its name as the row id. Recipients stored later are not included.
/// `recipients.if` narrows them with a condition, and the broadcast's `selecting` shows the progress meanwhile.
/// With `recipients.topic`, it is those who subscribe to the topic at that time. Those who have muted it are left out,
/// unless the class is required.
///
/// The same file may be uploaded again, even after some of its rows were sent: rows are recognised by their ids. Once
/// the class's deduplication window has passed since the first start, an upload gets 409.
#[utoipa::path(
    put,
    path = "/v1/broadcasts/{id}/audience",
    tag = "broadcasts",
    operation_id = "upload_audience",
    params(
        ("id" = String, Path, description = "The broadcast ID (`brc_…`)."),
        ("map" = Option<String>, Query, description = "Overrides how columns are understood: `COLUMN=FIELD`, separated by commas. `FIELD` is `id`, a member of `to`, a template variable, or `ignore`."),
        ("encoding" = Option<String>, Query, description = "The file's encoding, such as `windows-1250`, if it is not UTF-8 and has no byte order mark. A file with bytes that are not valid in its encoding is rejected."),
        ("sheet" = Option<String>, Query, description = "The sheet of a workbook. Defaults to the first visible one that has a header."),
        ("country" = Option<String>, Query, description = "The country of phone numbers without a country code, such as `SE`, or `international` for numbers that lack only the plus."),
        ("decimal" = Option<String>, Query, description = "The decimal mark of numbers such as `1.200`: `point` or `comma`."),
        ("date_order" = Option<String>, Query, description = "The order of dates such as `03/04/2027`: `dmy` or `mdy`."),
        ("consent" = Option<String>, Query, description = "What the values of consent columns mean: `COLUMN:VALUE=subscribed` or `COLUMN:VALUE=unsubscribed`, separated by commas. `*` stands for every value that is not understood, or for every consent column. `COLUMN` alone marks a column as consent."),
        ("hidden_rows" = Option<String>, Query, description = "`include` or `skip` the rows that a workbook hides. By default they are included, with a warning."),
        ("conflicting_rows" = Option<String>, Query, description = "`include` or `skip` a row that has an earlier row's id, or its address if there are no ids, but other values. By default it is not sent, with a warning."),
        ("duplicate_rows" = Option<String>, Query, description = "`include` or `skip` a row that has an earlier row's address and message, but another id. By default it is sent, with a warning.")
    ),
    request_body(content(
        (String = "text/csv", example = "id,email,first_name\n7,ann@example.com,Ann\n"),
        (RecipientsAudience = "application/json"),
        (String = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
        (String = "application/x-ndjson", example = "{\"id\":\"7\",\"to\":{\"email\":\"ann@example.com\"},\"data\":{\"first_name\":\"Ann\"}}\n")
    ), description = "The audience. A row can be at most 32 KiB, and a workbook at most 16 MiB."),
    responses(
        (status = 200, description = "The upload is now the broadcast's audience.", body = AudienceUploadView),
        AudienceProblems
    ),
    security(("key" = []))
)]
pub async fn upload(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    Id(id): Id<BroadcastId>,
    request: Request,
) -> Result<Json<AudienceUploadView>, Problem> {
    let owner = auth.caller.owner();
    let options = read_options(request.uri(), request.headers())?;
    let has_json_content_type = is_json(request.headers());
    let mut body = api.streamed_body(request)?;
    if has_json_content_type && !starts_with_array(&mut body).await? {
        return use_stored_recipients(&api, &owner, id, body).await;
    }
    let start_result = api.deps.broadcasts.upload(&owner, id, options);
    let start_result = with_timeout(&api, start_result).await?.map_err(|error| upload_problem(&api, error))?;
    let mut audience_upload = start_result.ok_or_else(Problem::not_found)?;
    match stream_upload(&api, &mut audience_upload, body).await {
        Ok(summary) => Ok(Json(AudienceUploadView::new(summary, api.deps.clock.now()))),
        Err(problem) => {
            // If this cleanup fails too, the partial upload is removed when the next upload begins.
            drop(with_timeout(&api, audience_upload.abort()).await);
            Err(problem)
        }
    }
}

/// Sets the audience to the recipients that are stored at the time of the request.
async fn use_stored_recipients(
    api: &Api,
    owner: &Owner,
    id: BroadcastId,
    mut body: StreamedBody,
) -> Result<Json<AudienceUploadView>, Problem> {
    let bytes = body.read_to_end(MAX_BODY_BYTES).await?;
    let filter = RecipientFilter::parse(&parse_json(&bytes)?).map_err(Problem::invalid)?;
    let summary = api
        .deps
        .broadcasts
        .upload_stored_recipients(owner, id, &filter, &*api.deps.topics)
        .await
        .map_err(|error| upload_problem(api, error))?;
    let summary = summary.ok_or_else(Problem::not_found)?;
    Ok(Json(AudienceUploadView::new(summary, api.deps.clock.now())))
}

async fn stream_upload(
    api: &Api,
    audience_upload: &mut AudienceUpload<'_>,
    mut body: StreamedBody,
) -> Result<UploadSummary, Problem> {
    let to_problem = |error| upload_problem(api, error);
    let (is_workbook, mut received_bytes) = (body.peek(ZIP_SIGNATURE.len()).await?.starts_with(ZIP_SIGNATURE), 0);
    while let Some(bytes) = body.next_chunk().await? {
        if is_workbook {
            // A workbook cannot be streamed, so reserve memory to buffer the whole file.
            received_bytes += bytes.len();
            body.reserve(WORKBOOK_READER_BYTES + received_bytes)?;
        }
        with_timeout(api, audience_upload.push(&bytes)).await?.map_err(to_problem)?;
        body.reserve(audience_upload.tracked_bytes())?;
    }
    audience_upload.end_file().await.map_err(to_problem)?;
    while with_timeout(api, audience_upload.store_remaining_batch()).await?.map_err(to_problem)? {
        body.reserve(audience_upload.tracked_bytes())?;
    }
    with_timeout(api, audience_upload.complete()).await?.map_err(to_problem)
}

/// Whether a JSON body is an array of rows rather than a selection of recipients. Only peeks, so none of the body is
/// consumed.
async fn starts_with_array(body: &mut StreamedBody) -> Result<bool, Problem> {
    Ok(strip_bom(body.peek(MAX_PEEK_BYTES).await?).trim_ascii_start().starts_with(b"["))
}

/// Runs one upload step with a timeout. A step writes at most a few chunks, so a store that takes longer counts as
/// unavailable.
async fn with_timeout<T>(api: &Api, call: impl Future<Output = T> + Send) -> Result<T, Problem> {
    let timeout_problem = |_| upload_problem(api, UploadError::Store(StoreError::Unavailable("timed out".into())));
    tokio::time::timeout(api.deps.limits.body_deadline, call).await.map_err(timeout_problem)
}

fn upload_problem(api: &Api, error: UploadError) -> Problem {
    match error {
        UploadError::Refused(reason) => broadcast_error_problem(reason),
        UploadError::File(problems) => Problem::invalid(problems),
        UploadError::Busy => Problem::new(Code::Busy, "Other workbooks are being read. Upload the same file again."),
        UploadError::SandboxUnavailable => {
            Problem::new(Code::Busy, "No sandbox process is available for the condition. Send the request again.")
        }
        UploadError::Store(StoreError::Corrupt(_)) => {
            Problem::new(Code::Internal, "The store contains unreadable data. An operator must investigate.")
        }
        UploadError::Store(store_error) => {
            api.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "put_rows", error: store_error });
            Problem::new(Code::StoreUnavailable, "The store is unavailable. Upload the same file again.")
        }
    }
}

fn read_options(uri: &Uri, headers: &HeaderMap) -> Result<Options, Problem> {
    let content_type =
        headers.get(header::CONTENT_TYPE).and_then(|content_type| content_type.to_str().ok()).unwrap_or_default();
    let media_type = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    let mut options = Options::default();
    options.is_json = JSON_MEDIA_TYPES.contains(&media_type.as_str());
    if !options.is_json && !TABLE_MEDIA_TYPES.contains(&media_type.as_str()) {
        let detail = "Send the file with `Content-Type: text/csv`, `application/x-ndjson`, `application/json` or \
                      `application/octet-stream`.";
        return Err(Problem::new(Code::UnsupportedAudience, detail));
    }
    let mut query = QueryParams::from_uri(uri, UPLOAD_PARAMETERS);
    for name in UPLOAD_PARAMETERS {
        if let Some(Err(detail)) = query.text(name).map(|value| options.set(name, value)) {
            query.add_problem(name, detail);
        }
    }
    query.finish().map(|()| options)
}
