//! Makes an import's calls within this process, as the signed-in user.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderValue, Method, header};
use belfry_api::preferences::access::PreferenceAccess;
use belfry_api::problem::{Code, Problem};
use belfry_api::recipients::RecipientView;
use belfry_api::request::body::{MAX_BODY_BYTES, parse_json};
use belfry_api::state::SharedApi;
use belfry_core::ports::api_keys::ApiKey;
use belfry_imports::api::{Call, CallFailure, ImportApi};
use belfry_request::caller::Caller;
use serde_json::{Value, json};

pub(super) struct LocalApi {
    pub api: SharedApi,
    pub caller: Arc<Caller>,
    pub key: Arc<ApiKey>,
}

pub(super) struct ImportError(pub Problem);

impl fmt::Display for ImportError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.errors.first() {
            Some(error) => out.write_str(format!("{} {}", error.pointer.trim_start_matches('/'), error.detail).trim()),
            None => out.write_str(&self.0.detail),
        }
    }
}

impl LocalApi {
    async fn post(&self, path: &str, body: &Value) -> Result<Value, Problem> {
        let route = belfry_api::routes::find(&Method::POST, path).ok_or_else(Problem::not_found)?;
        let mut request = Request::new(Body::from(body.to_string()));
        request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        request.extensions_mut().insert(ApiKey::clone(&self.key));
        let (mut parts, body) = route.run(&self.api, request).await.into_parts();
        if let Some(problem) = parts.extensions.remove::<Problem>() {
            return Err(problem);
        }
        let json = to_bytes(body, MAX_BODY_BYTES).await.ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        json.ok_or_else(|| Problem::new(Code::Internal, "The result of an import's step could not be read."))
    }

    async fn call_once(&self, call: &Call<'_>) -> Result<Value, Problem> {
        let api = &self.api;
        let owner = self.caller.owner();
        match call {
            Call::StoreItems(body) => self.post("/v1/recipients", body).await,
            Call::Suppress(body) => self.post("/v1/suppressions", body).await,
            Call::ReadRecipient(id) => {
                let stored = api.call_store("recipient", api.directory.recipients.get_recipient(&owner, id)).await?;
                Ok(json!(RecipientView::new(api, &owner, (*id).to_owned(), &stored.ok_or_else(Problem::not_found)?)))
            }
            Call::UpdatePreferences { recipient, changes } => {
                api.check_recipient_region(&self.caller, recipient)?;
                let access = PreferenceAccess::new(owner, Some(self.key.id.clone()), (*recipient).to_owned(), None);
                access.update(api, &parse_json(changes.to_string().as_bytes())?, &[]).await.map(|()| Value::Null)
            }
        }
    }
}

impl ImportApi for LocalApi {
    type Error = ImportError;

    async fn call(&self, call: Call<'_>) -> Result<Value, CallFailure<ImportError>> {
        let mut result = self.call_once(&call).await;
        while let Err(Problem { code: Code::RateLimited, retry_after_secs, .. }) = result {
            tokio::time::sleep(Duration::from_secs(retry_after_secs)).await;
            result = self.call_once(&call).await;
        }
        result.map_err(|problem| {
            let errors = problem.errors.iter().map(|error| json!({"pointer": error.pointer, "detail": error.detail}));
            let document = json!({"errors": Value::from_iter(errors)});
            CallFailure { status: Some(problem.code.status()), problem: document, error: ImportError(problem) }
        })
    }
}
