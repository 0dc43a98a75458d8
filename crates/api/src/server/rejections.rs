//! Tells the dashboard why an API key's request was rejected. Nothing of the body is kept.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, header};
use axum::response::Response;
use belfry_admin::rejections::Rejection;
use belfry_directory::recipients::tokens::is_recipient_token;
use belfry_request::fields::FieldProblem;

use crate::key_format;
use crate::problem::{Code, Problem, RejectedItems};
use crate::request::auth::api_key_in;
use crate::request::headers::{IDEMPOTENCY_KEY, idempotency_key};
use crate::routes::Route;
use crate::state::Api;

const KEPT_HEADERS: [HeaderName; 2] = [header::AUTHORIZATION, HeaderName::from_static(IDEMPOTENCY_KEY)];
const MAX_POINTERS_PER_CAUSE: usize = 5;

/// What identifies a request, kept because the handler consumes it.
pub(super) struct RequestIdentity {
    method: Method,
    /// The values of [`KEPT_HEADERS`].
    headers: [Option<HeaderValue>; 2],
}

impl RequestIdentity {
    pub fn new(request: &Request) -> Self {
        let headers = KEPT_HEADERS.map(|name| request.headers().get(name).cloned());
        Self { method: request.method().clone(), headers }
    }

    pub async fn record_rejections(self, api: &Api, uri: &Uri, route: Option<&Route>, mut problems: RejectedItems) {
        let headers = HeaderMap::from_iter(
            KEPT_HEADERS.into_iter().zip(self.headers).filter_map(|(name, value)| Some((name, value?))),
        );
        let (Some(admin), Some(token)) = (&api.admin, api_key_in(&headers, uri)) else { return };
        problems.0.retain(|(_, problem)| problem.code.status().is_client_error());
        if problems.0.is_empty() || is_recipient_token(&token) {
            return;
        }
        let is_key_valid =
            problems.0[0].1.code != Code::Unauthenticated && api.authenticate_token(&token).await.is_ok();
        let key_id = if is_key_valid || key_format::is_well_formed(&token) {
            key_format::public_id(&key_format::hash(&token))
        } else {
            "a malformed key".to_owned()
        };
        let method = super::observe::method_name(&self.method);
        let route_name = format!("{method} {}", route.map_or("(unknown path)", |route| &route.path));
        let request_key = idempotency_key(&headers).unwrap_or_default();
        for (item_key, problem) in &problems.0 {
            let mut labels = vec![&*request_key, item_key, problem.reference.as_deref().unwrap_or_default()];
            labels.retain(|label| !label.is_empty());
            let (reason, status) = (describe(problem), problem.code.status().as_u16());
            let cause = &cause_of(&reason);
            admin.record_rejection(&Rejection {
                key_id: &key_id,
                is_key_valid,
                route: &route_name,
                status,
                reason: &reason,
                cause,
                labels: &labels,
            });
        }
        if is_key_valid && route.is_some_and(|route| route.is_send) {
            admin.count_rejected_send();
        }
    }
}

impl RejectedItems {
    /// Returns the request's own problem, or else those of its items.
    pub(super) fn take(response: &mut Response) -> Option<Self> {
        let own = response.extensions().get::<Problem>().map(|problem| Self(vec![(String::new(), problem.clone())]));
        own.or_else(|| response.extensions_mut().remove())
    }
}

/// Says each cause once, after the fields that have it.
fn describe(problem: &Problem) -> String {
    let mut causes: Vec<(&str, Vec<&str>)> = Vec::new();
    for FieldProblem { pointer, detail, .. } in &problem.errors {
        // An unknown field is reported by its name, for which a caller may have used an address.
        let pointer = if pointer.contains(['@', '+']) { "(a field)" } else { pointer };
        match causes.iter_mut().find(|(known, _)| known == detail) {
            Some((_, pointers)) => pointers.push(pointer),
            None => causes.push((detail, vec![pointer])),
        }
    }
    let mut text = problem.detail.clone();
    for (detail, pointers) in causes {
        let listed = pointers[..pointers.len().min(MAX_POINTERS_PER_CAUSE)].join(", ");
        let rest = pointers.len().saturating_sub(MAX_POINTERS_PER_CAUSE);
        let rest = if rest > 0 { format!(" and {rest} more") } else { String::new() };
        let subject = if listed.is_empty() { "The request".to_owned() } else { listed + &rest };
        text += &format!(" {subject}: {detail}.");
    }
    text
}

/// Leaves out ids, times, sizes and indexes, which all have a digit.
fn cause_of(reason: &str) -> String {
    reason.split([' ', '/']).filter(|word| !word.contains(|character: char| character.is_ascii_digit())).collect()
}
