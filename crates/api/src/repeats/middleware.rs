//! Runs a handler once per idempotency key, and answers the repeats.

use std::sync::{Arc, OnceLock};

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use belfry_request::canonical::to_canonical_json;
use percent_encoding::percent_decode_str;

use super::attempt::{KeyedAttempt, RequestAttempt};
use super::receipts::{Answer, RecordedRequest, RecordedRequestKey};
use super::requester::KeyScope;
use super::{Recording, Replay};
use crate::handler::ErasedHandler;
use crate::problem::{Code, Problem};
use crate::request::body::parse_json;
use crate::request::headers::{IDEMPOTENCY_KEY, idempotency_key, mark_replayed};
use crate::state::{Api, SharedApi};

/// Whether the request has an idempotency key. A dry run does not use one up.
pub(crate) fn needs_receipt(request: &Request) -> bool {
    let is_dry_run = request.uri().query().is_some_and(|query| query.split('&').any(|pair| pair == "dry_run=true"));
    request.headers().get(IDEMPOTENCY_KEY).is_some_and(|key| !key.is_empty()) && !is_dry_run
}

/// A success is returned only once its receipt is durable. An error is not recorded, so the request can be retried.
pub(crate) async fn run_once(
    api: SharedApi,
    recording: &Recording,
    handler: &ErasedHandler,
    request: Request,
) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    let requester = (recording.authenticate)(&mut parts, &api).await?;
    let body = api.any_body(Request::from_parts(parts.clone(), body), recording.max_body_bytes).await?;
    parts.headers.remove(header::CONTENT_ENCODING);
    let key = receipt_key(&api, &requester, &parts, &body.bytes);
    let busy = || Problem::new(Code::Busy, "A request with this Idempotency-Key is still in progress.");
    let turn = api.platform.vault.update_lock(key.request).acquire_owned();
    let _turn = tokio::time::timeout(api.deps.limits.store_deadline, turn).await.map_err(|_| busy())?;
    let receipt = key.read(&api).await?;
    let mut request = Request::from_parts(parts, Body::from(body.bytes.to_vec()));
    // The handler reserves the body's memory again.
    drop(body);
    let attempt = Arc::new(KeyedAttempt { key, is_repeat: receipt.is_some(), body_override: OnceLock::new() });
    if let Some(answer) = receipt.and_then(|receipt| receipt.answer) {
        // The first attempt may have given up before its write was durable.
        store_answer(&api, &attempt.key, &answer).await?;
        return Ok(replay(api, &recording.replay, answer, request).await);
    }
    request.extensions_mut().insert(RequestAttempt(Some(Arc::clone(&attempt))));
    let response = handler(request, Arc::clone(&api)).await;
    if response.status().is_success() {
        record(&api, &recording.replay, &attempt, response).await
    } else {
        Ok(response)
    }
}

/// Ignores the differences between clients in percent-encoding and in the layout of JSON.
fn receipt_key(api: &Api, requester: &KeyScope, parts: &Parts, body: &[u8]) -> RecordedRequestKey {
    // No value is refused, because the key is optional here and the write may be an opt-out.
    let key = idempotency_key(&parts.headers)
        .map_or_else(|_| parts.headers[IDEMPOTENCY_KEY].as_bytes().to_vec(), String::into_bytes);
    let json = parse_json(if body.is_empty() { b"{}" } else { body }).map(|node| to_canonical_json(&node));
    let target = parts.uri.path().split('/').chain([parts.uri.query().unwrap_or_default()]);
    let target: Vec<Vec<u8>> = target.map(|part| percent_decode_str(part).collect()).collect();
    let mut request = vec![parts.method.as_str().as_bytes(), json.as_ref().map_or(body, String::as_bytes)];
    request.extend(target.iter().map(Vec::as_slice));
    RecordedRequestKey::new(api, requester, &key, &request)
}

async fn record(
    api: &Api,
    replay: &Replay,
    attempt: &KeyedAttempt,
    mut response: Response,
) -> Result<Response, Problem> {
    let body = match (replay, attempt.body_override.get()) {
        (Replay::Rerun, _) if attempt.is_repeat => {
            mark_replayed(&mut response);
            return Ok(response);
        }
        (Replay::Rerun, _) | (_, Some(None)) => return Ok(response),
        (Replay::Read(_), _) => String::new(),
        (Replay::Stored, Some(Some(summary))) => summary.clone(),
        (Replay::Stored, None) => {
            let bytes = to_bytes(std::mem::take(response.body_mut()), usize::MAX).await;
            let bytes = bytes.map_err(|_| Problem::new(Code::Internal, "The response could not be recorded."))?;
            *response.body_mut() = bytes.clone().into();
            String::from_utf8_lossy(&bytes).into_owned()
        }
    };
    store_answer(api, &attempt.key, &Answer { status: response.status().as_u16(), body }).await?;
    Ok(response)
}

async fn store_answer(api: &Api, key: &RecordedRequestKey, answer: &Answer) -> Result<(), Problem> {
    let finish = |receipt: &mut RecordedRequest| {
        receipt.selections.clear();
        receipt.answer.get_or_insert_with(|| answer.clone());
    };
    key.update(api, &finish).await.map(drop)
}

async fn replay(api: SharedApi, replay: &Replay, answer: Answer, request: Request) -> Response {
    let mut response = match replay {
        Replay::Read(read) => read(request, api).await,
        _ if answer.body.is_empty() => Response::default(),
        _ => ([(header::CONTENT_TYPE, "application/json")], answer.body).into_response(),
    };
    if response.status().is_success() {
        *response.status_mut() = StatusCode::from_u16(answer.status).unwrap_or_default();
        mark_replayed(&mut response);
    }
    response
}
