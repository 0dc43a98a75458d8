//! Lets support staff stop email to an address, and see beforehand what will still be sent.

use axum::Json;
use axum::extract::{Request, State};
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanReadOrSend, CanSend};
use belfry_api::state::{Api, SharedApi};
use belfry_api::suppressions::stop_email::{self, EmailStop};
use belfry_core::message::Address;
use belfry_core::ports::deliveries::Owner;
use belfry_request::address;
use belfry_request::fields::FieldProblem;
use belfry_request::object::request;

request! {
    struct StopTarget {
        /// Stands for the recipient's stored address, which support staff cannot see.
        recipient: Option<String> = text(255),
        address: Option<String> = text(2048),
    }
}

fn invalid(pointer: &str, detail: &'static str) -> Problem {
    Problem::invalid(vec![FieldProblem::new(pointer, detail)])
}

async fn read_address(api: &Api, owner: &Owner, request: Request) -> Result<Address, Problem> {
    let target = api.parse_fields(request, |target: StopTarget, _| Some(target)).await?;
    match (target.recipient, target.address) {
        (None, Some(text)) => address::parse_mailbox(text.trim())
            .map(|mailbox| mailbox.email)
            .map_err(|detail| invalid("/address", detail)),
        (Some(id), None) => {
            let stored = api.call_store("recipient", api.directory.recipients.get_recipient(owner, &id)).await?;
            let mailbox = stored.and_then(|stored| stored.profile.email);
            let email = mailbox.map(|mailbox| mailbox.email).or_else(|| address::parse_email(&id).ok());
            email.ok_or_else(|| invalid("/recipient", "has no stored email address; give `address` instead"))
        }
        _ => Err(invalid("", "must have either `recipient` or `address`")),
    }
}

pub(crate) async fn preview(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    request: Request,
) -> Result<Json<EmailStop>, Problem> {
    let owner = auth.caller.owner();
    let email = read_address(&api, &owner, request).await?;
    stop_email::describe(&api, &owner, email).await.map(Json)
}

pub(crate) async fn stop(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<EmailStop>, Problem> {
    let owner = auth.caller.owner();
    let email = read_address(&api, &owner, request).await?;
    stop_email::stop(&api, &owner, &auth.key.id, email).await.map(Json)
}
