//! The door for providers' callbacks.

use std::collections::BTreeSet;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use futures::{StreamExt as _, TryStreamExt as _, stream};

use super::api::{Api, Shared};
use super::notifications::Id;
use super::openapi::ReceiptProblems;
use super::problem::{Code, Problem};
use crate::ports::StoreError;
use crate::ports::callback::{Callback, Told, Unverified};
use crate::ports::deliveries::Owner;

/// Read before anything is verified. The longest SMS that somebody can answer with takes a quarter of it.
const MOST_BODY: usize = 64 * 1024;
/// Owners that are looked after at once.
const AT_ONCE: usize = 32;

/// Take a provider's callback
///
/// For the provider itself: it needs no API key, but the provider's own signature. Body and query are as the provider
/// has them. Durable before it is answered; receipts are safe to repeat, in any order. Of a STOP and a START
/// the one counts that comes last.
#[utoipa::path(
    post,
    path = "/v1/receipts/{provider}",
    tag = "deliveries",
    operation_id = "receipt",
    params(("provider" = String, Path, description = "Its name in the configuration.")),
    responses((status = 204, description = "It is on record, or says nothing that is kept."), ReceiptProblems),
    security(())
)]
pub async fn receive(
    State(api): State<Shared>,
    Id(provider): Id<String>,
    request: Request,
) -> Result<StatusCode, Problem> {
    let (uri, headers, intake) = (request.uri().clone(), request.headers().clone(), &api.deps.intake);
    let read = api.any_body(request, MOST_BODY).await?;
    let callback = Callback { query: uri.query(), headers: &headers, body: &read.bytes };
    let unverified = |Unverified| {
        Problem::new(
            Code::Unverified,
            "No provider of this name has signed it. Is http.public_url the address that was called?",
        )
    };
    match intake.verify(&provider, &callback).map_err(unverified)? {
        Told::Report(report) => api.stored("apply", intake.reported(&provider, report)).await?,
        Told::Stop { ref number, ref senders } => {
            let stop = |owner| async move { intake.stop_senders(&owner, number, senders).await };
            api.stored("suppress", for_every_owner(&api, stop)).await?;
        }
        Told::Start { ref number, ref senders } => {
            let start = |owner| async move { intake.start_senders(&owner, number, senders).await };
            api.stored("suppress", for_every_owner(&api, start)).await?;
        }
        Told::Nothing => {}
    }
    Ok(StatusCode::NO_CONTENT)
}

/// An answer to a number names no tenant, and senders are everybody's.
async fn for_every_owner<F>(api: &Api, each: impl Fn(Owner) -> F) -> Result<(), StoreError>
where
    F: Future<Output = Result<(), StoreError>>,
{
    let keys = api.deps.api_keys.list().await?.into_iter().chain(api.deps.bootstrap.clone());
    let names: BTreeSet<(String, String)> = keys.map(|key| (key.tenant, key.environment)).collect();
    let owners = stream::iter(names).map(|(tenant, environment)| Ok(Owner { tenant, environment }));
    owners.try_for_each_concurrent(AT_ONCE, each).await
}
