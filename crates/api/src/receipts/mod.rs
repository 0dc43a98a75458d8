//! The endpoint for provider callbacks.

use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use belfry_core::ports::callback::{Callback, CallbackEvent, InboundMessage, UnverifiedCallbackError};
use belfry_core::ports::mail_receipts::{MailReceipt, MailReceiptError, ReceiptEvent, ReceiptOutcome, ReceiptPayload};
use belfry_service::receipts::opt_outs::{OptOutService, SmsKeyword};
use futures::{StreamExt as _, TryStreamExt as _, stream};

use crate::annotations::ReceiptProblems;
use crate::problem::{Code, Problem};
use crate::request::path::Id;
use crate::state::{Api, SharedApi};

/// Maximum body size in bytes. It is small because the body is read before its signature is verified. A callback with
/// the longest SMS reply uses a quarter of this limit.
const MAX_BODY_BYTES: usize = 64 * 1024;
/// Maximum body size in bytes for email providers: SendGrid's batches are up to 768 KiB.
const MAX_EMAIL_BODY_BYTES: usize = 1024 * 1024;
/// Maximum number of events processed concurrently.
const MAX_CONCURRENT_EVENTS: usize = 32;

/// Receive a provider callback
///
/// Called by the provider, which authenticates with its own signature instead of an API key. The body and query use the
/// provider's format. The callback is stored durably before the response is sent. Receipts may be duplicated and may
/// arrive in any order; between a STOP and a START, the later one wins. A bounce or complaint that came
/// back by email is posted unchanged with `Content-Type: message/rfc822`; the signed marker that Belfry put in the
/// original email serves as the signature.
#[utoipa::path(
    post,
    path = "/v1/receipts/{provider}",
    tag = "deliveries",
    operation_id = "receipt",
    params(("provider" = String, Path, description = "The provider's name in the configuration.")),
    responses(
        (
            status = 200,
            description = "Same as 204. Returned to email providers and Meta, which may treat only 200 as success."
        ),
        (status = 204, description = "The callback was recorded, or contained nothing to store."),
        ReceiptProblems
    ),
    security(())
)]
pub async fn receive(
    State(api): State<SharedApi>,
    Id(provider): Id<String>,
    request: Request,
) -> Result<StatusCode, Problem> {
    let (uri, headers, service) = (request.uri().clone(), request.headers().clone(), &api.features.receipts);
    let adapter = (api.deps.policy)().providers.get(&provider).map(|provider_config| provider_config.adapter.clone());
    let email_receipts = adapter.as_ref().and_then(|adapter| adapter.mail_receipts());
    let max_bytes = adapter.as_ref().and_then(|adapter| adapter.max_batch_bytes()).unwrap_or(MAX_BODY_BYTES);
    let body = api.any_body(request, email_receipts.map_or(max_bytes, |_| MAX_EMAIL_BODY_BYTES)).await?;
    let callback = Callback { query: uri.query(), headers: &headers, body: &body.bytes };
    if let Some(receipts) = email_receipts {
        let payload = receipts.parse(&callback, api.deps.clock.now()).await;
        return handle_email_callback(&api, &provider, payload).await.map(|()| StatusCode::OK);
    }
    match service.verify_callback(&provider, &callback).map_err(unverified_problem)? {
        CallbackEvent::Batch(events) => {
            handle_events(&api, &provider, events).await?;
            // The numbers of one Meta app share its URL and secret, and each provider reads its own events.
            let policy = (api.deps.policy)();
            for (name, other) in &policy.providers {
                if *name != provider
                    && other.adapter.shares_callback_url()
                    && let Ok(CallbackEvent::Batch(events)) = other.adapter.parse_callback(&callback)
                {
                    handle_events(&api, name, events).await?;
                }
            }
            Ok(StatusCode::OK)
        }
        event => handle_events(&api, &provider, vec![event]).await.map(|()| StatusCode::NO_CONTENT),
    }
}

/// Verify a callback URL
///
/// Called by Meta when the URL is registered for WhatsApp. Returns `hub.challenge` if `hub.verify_token` is the
/// provider's `verify_token`.
#[utoipa::path(
    get,
    path = "/v1/receipts/{provider}",
    tag = "deliveries",
    operation_id = "receipt_challenge",
    params(("provider" = String, Path, description = "The provider's name in the configuration.")),
    responses((status = 200, description = "The challenge.", body = String, content_type = "text/plain"), ReceiptProblems),
    security(())
)]
pub async fn answer_challenge(
    State(api): State<SharedApi>,
    Id(provider): Id<String>,
    uri: Uri,
) -> Result<String, Problem> {
    let policy = (api.deps.policy)();
    let answer = policy.providers.get(&provider).and_then(|provider| provider.adapter.answer_challenge(uri.query()?));
    answer.ok_or_else(|| Problem::new(Code::Unverified, "No provider with this name has this verify token."))
}

/// Applies STOP and START in order, and then stores reports and texts concurrently. If that fails partway, the
/// provider's retry completes it.
async fn handle_events(api: &Api, provider: &str, events: Vec<CallbackEvent>) -> Result<(), Problem> {
    for event in &events {
        match event {
            CallbackEvent::Stop(reply) => apply_keyword(api, provider, reply, SmsKeyword::Stop).await?,
            CallbackEvent::Start(reply) => apply_keyword(api, provider, reply, SmsKeyword::Start).await?,
            _ => {}
        }
    }
    let store = |event: CallbackEvent| store_event(api, provider, event);
    stream::iter(events).map(Ok).try_for_each_concurrent(MAX_CONCURRENT_EVENTS, store).await
}

async fn store_event(api: &Api, provider: &str, event: CallbackEvent) -> Result<(), Problem> {
    let service = &api.features.receipts;
    let (reply, keyword) = match event {
        CallbackEvent::Report(report) => {
            return api.call_store("apply", service.record_provider_report(provider, report)).await;
        }
        CallbackEvent::Read(report) => return api.call_store("apply", service.record_read(provider, report)).await,
        CallbackEvent::Batch(_) | CallbackEvent::Ignored => return Ok(()),
        // A keyword such as YES or CANCEL may also answer a question.
        CallbackEvent::Stop(reply) => (reply, Some("stop")),
        CallbackEvent::Start(reply) => (reply, Some("start")),
        CallbackEvent::Reply(reply) => (reply, None),
    };
    api.call_store("replies", service.replies.receive(provider, &reply, keyword)).await
}

fn unverified_problem(_: UnverifiedCallbackError) -> Problem {
    Problem::new(
        Code::Unverified,
        "The callback is not signed by a provider with this name. Check that the provider's secret or token matches \
         the one configured here, and that http.public_url is the address that was called. A posted email needs \
         Content-Type: message/rfc822, and must contain the mark (X-Belfry-Mark) of an email that Belfry sent.",
    )
}

/// Applies an email provider's callback. If a batch fails partway, the provider's retry completes it.
async fn handle_email_callback(
    api: &Api,
    provider: &str,
    payload: Result<ReceiptPayload, MailReceiptError>,
) -> Result<(), Problem> {
    let service = &api.features.receipts;
    let reject = |reason| {
        service.emit_receipt_event(provider, ReceiptEvent::Rejected(reason));
        match reason {
            MailReceiptError::Unverified => unverified_problem(UnverifiedCallbackError),
            MailReceiptError::Unreadable(expected) => Problem::new(Code::BadBody, format!("Expected {expected}.")),
            MailReceiptError::ProviderUnavailable => {
                Problem::new(Code::Busy, "SNS could not be reached to verify the callback. Send it again.")
            }
        }
    };
    match payload.map_err(reject)? {
        ReceiptPayload::Subscribed => service.emit_receipt_event(provider, ReceiptEvent::Subscribed),
        ReceiptPayload::Unmatchable(fix) => service.emit_receipt_event(provider, ReceiptEvent::Unmatchable(fix)),
        ReceiptPayload::Mail(receipt) => {
            if api.call_store("apply", service.record_mail_receipt(provider, &receipt)).await?
                == ReceiptOutcome::Unmarked
            {
                return Err(unverified_problem(UnverifiedCallbackError));
            }
        }
        ReceiptPayload::Events(events, single_use_token) => {
            if let Some(single_use_token) = single_use_token
                && !api.call_store("apply", service.is_first_use(&single_use_token)).await?
            {
                return Err(reject(MailReceiptError::Unverified));
            }
            let apply_receipt = |receipt: MailReceipt| async move {
                api.call_store("apply", service.record_mail_receipt(provider, &receipt)).await.map(drop)
            };
            stream::iter(events).map(Ok).try_for_each_concurrent(MAX_CONCURRENT_EVENTS, apply_receipt).await?;
        }
    }
    Ok(())
}

/// Handles a STOP or START reply. Succeeds once the reply is stored; a stored reply is applied even if this
/// request is interrupted.
async fn apply_keyword(api: &Api, provider: &str, reply: &InboundMessage, keyword: SmsKeyword) -> Result<(), Problem> {
    let service = OptOutService::new(api.features.receipts.clone(), api.deps.api_keys.clone());
    for number in api.call_store("suppress", service.find_numbers(provider, reply)).await? {
        let mut recorded = None;
        // Checks again afterwards, because a newer reply may have been recorded just before this one.
        loop {
            let newest = api.call_store("suppress", service.newest_keyword(&number, reply, keyword)).await?;
            if recorded.replace(newest) == Some(newest) {
                break;
            }
            if let Some(replies) =
                api.call_store("suppress", service.record_reply(&number, &reply.senders, newest)).await?
            {
                service.apply(replies).await;
            }
        }
    }
    Ok(())
}
