//! Imports a file of profiles with the rules of `belfry recipients import`. The file is the request's body, and the
//! options are in the query string.

mod local_api;

use std::convert::Infallible;
use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use belfry_api::broadcasts::view::ConsentValueView;
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanSend};
use belfry_api::request::query::QueryParams;
use belfry_api::state::SharedApi;
use belfry_imports::profiles::Profiles;
use belfry_imports::sandboxed::{ReadError, read_profiles};
use belfry_imports::{FileCheck, Import, Target as _, check_file};
use belfry_request::fields::FieldProblem;
use belfry_service::broadcasts::file::to_field_problems;
use belfry_tables::{Item, MAX_WORKBOOK_BYTES, OPTION_NAMES, Options};
use futures::channel::mpsc;
use futures::{FutureExt as _, SinkExt as _, Stream, StreamExt as _, TryStreamExt as _, stream};
use serde_json::{Value, json};
use tokio::sync::{Semaphore, SemaphorePermit};

use self::local_api::{ImportError, LocalApi};
use crate::JsonResult;

/// Each import holds its file in memory, and has a process of its own.
static IMPORT_SLOTS: Semaphore = Semaphore::const_new(2);

/// An uploaded file, and how to read it.
struct Upload {
    api: SharedApi,
    tenant: String,
    file: Arc<[u8]>,
    options: Options,
    attributes: Vec<String>,
    app: Option<String>,
    _slot: SemaphorePermit<'static>,
}

fn file_problem(reason: String) -> Problem {
    Problem::invalid(vec![FieldProblem::new("/rows", reason)])
}

fn read_problem(error: ReadError) -> Problem {
    match error {
        ReadError::Table(error) => Problem::invalid(to_field_problems(error)),
        ReadError::Sandbox(error) if error.is_limit() => file_problem(format!("the file {error}; split it")),
        ReadError::Sandbox(_) => Problem::new(Code::Busy, "The file could not be read just now. Try again."),
    }
}

impl Upload {
    async fn receive(api: SharedApi, tenant: &str, request: Request) -> Result<Self, Problem> {
        let uri = request.uri().clone();
        let parameters = [OPTION_NAMES, &["attributes", "app"]].concat();
        let mut query = QueryParams::from_uri(&uri, &parameters);
        let mut options = Options::default();
        for name in OPTION_NAMES {
            if let Some(Err(detail)) = query.text(name).map(|value| options.set(name, value)) {
                query.add_problem(name, detail);
            }
        }
        // A column's name can contain a comma.
        let attributes =
            query.parsed("attributes", "must be a JSON list of names", |text| serde_json::from_str(text).ok());
        let app = query.text("app").map(str::to_owned);
        query.finish()?;
        let busy = |_| Problem::new(Code::Busy, "Other files are being imported. Try again in a moment.");
        let slot = IMPORT_SLOTS.try_acquire().map_err(busy)?;
        let file = Arc::from(&api.any_body(request, MAX_WORKBOOK_BYTES).await?.bytes[..]);
        let attributes = attributes.unwrap_or_default();
        let mut upload = Self { api, tenant: tenant.to_owned(), file, options, attributes, app, _slot: slot };
        upload.options.json_paths = upload.target().json_paths();
        Ok(upload)
    }

    fn target(&self) -> Profiles<'_> {
        Profiles { options: self.options.clone(), attributes: &self.attributes, app: self.app.as_deref() }
    }

    async fn items(&self) -> Result<impl Stream<Item = Result<Item, Problem>> + Send + use<>, Problem> {
        let sandbox = self.api.deps.services.loader.sandbox();
        let items = read_profiles(sandbox, &self.tenant, Arc::clone(&self.file), &self.options).await;
        Ok(items.map_err(read_problem)?.map_err(read_problem))
    }

    async fn check<'a>(&self, target: &Profiles<'a>) -> Result<FileCheck<Profiles<'a>>, Problem> {
        check_file(target, self.items().await?, &self.options, file_problem).await
    }

    /// Returns the last line of the response.
    async fn import(&self, local_api: &LocalApi, mut on_progress: impl FnMut(Value)) -> Result<Value, Problem> {
        let target = self.target();
        let file_check = self.check(&target).await?;
        let total = file_check.row_count;
        let items = self.items().await?.map_err(ImportError);
        let mut import = Import::new(local_api, &target, file_check);
        let result =
            import.send_file(items, &self.options, |rows| on_progress(json!({"done": rows, "of": total}))).await;
        Ok(json!({"report": import.into_report(), "error": result.err().map(|error| error.to_string())}))
    }
}

/// Says how the file would be read, and stores nothing.
pub(crate) async fn check(State(api): State<SharedApi>, auth: Authorized<CanSend>, request: Request) -> JsonResult {
    let upload = Upload::receive(api, &auth.caller.tenant, request).await?;
    let file_check = upload.check(&upload.target()).await?;
    let columns = file_check.columns.iter().map(|column| json!({"name": column.name, "field": column.field}));
    Ok(Json(json!({
        "rows": file_check.row_count,
        "hidden_rows": file_check.hidden_row_count,
        "columns": Value::from_iter(columns),
        "consent": Vec::from_iter(file_check.consent_values().into_iter().map(ConsentValueView::from)),
    })))
}

/// Responds with a line of JSON after each chunk of rows, and then with the report. The import stops if the browser
/// disconnects, and is safe to repeat.
pub(crate) async fn run(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Response, Problem> {
    let upload = Upload::receive(Arc::clone(&api), &auth.caller.tenant, request).await?;
    let local_api = LocalApi { api, caller: auth.caller, key: auth.key };
    let (mut sender, lines) = mpsc::channel(1);
    let import = async move {
        // Progress that a slow browser has no room for is dropped.
        let result = upload.import(&local_api, |line| drop(sender.try_send(line))).await;
        let last_line = result.unwrap_or_else(|problem| json!({"error": ImportError(problem).to_string()}));
        drop(sender.send(last_line).await);
    };
    let lines = stream::select(lines, import.boxed().into_stream().filter_map(|()| std::future::ready(None)));
    let headers = [(header::CONTENT_TYPE.as_str(), "application/x-ndjson"), ("x-accel-buffering", "no")];
    Ok((headers, Body::from_stream(lines.map(|line| Ok::<_, Infallible>(format!("{line}\n"))))).into_response())
}
