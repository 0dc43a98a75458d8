//! The sets of problems (RFC 9457 error responses) that each kind of endpoint can return.

use std::collections::BTreeMap;

use utoipa::IntoResponses;
use utoipa::openapi::{RefOr, Response};

use super::responses::problem_responses;
use crate::problem::Code;

/// Declares a unit struct that adds the error responses for the given problem codes to an OpenAPI operation.
macro_rules! problem_set {
    ($(#[$doc:meta])* $name:ident = $($set:expr),+) => {
        $(#[$doc])*
        pub struct $name;

        impl IntoResponses for $name {
            fn responses() -> BTreeMap<String, RefOr<Response>> {
                problem_responses(&[$(&$set[..]),+].concat())
            }
        }
    };
}

const COMMON_CODES: [Code; 8] = [
    Code::BadParameter,
    Code::Unauthenticated,
    Code::Forbidden,
    Code::MethodNotAllowed,
    Code::NotAcceptable,
    Code::RateLimited,
    Code::Internal,
    Code::StoreUnavailable,
];
const BODY_CODES: [Code; 8] = [
    Code::InvalidJson,
    Code::BadBody,
    Code::RequestTimeout,
    Code::BodyTooLarge,
    Code::UnsupportedMediaType,
    Code::UnsupportedEncoding,
    Code::Invalid,
    Code::Busy,
];
const IDEMPOTENCY_CODES: [Code; 2] = [Code::MissingIdempotencyKey, Code::BadIdempotencyKey];

problem_set! {
    /// Problems of `POST /v1/notifications`.
    SendProblems = COMMON_CODES, BODY_CODES, IDEMPOTENCY_CODES, [Code::KeyReused, Code::OutsideDedupWindow]
}
problem_set! {
    /// Problems of requests with a body.
    BodyProblems = COMMON_CODES, BODY_CODES
}
problem_set! {
    /// Problems of requests that refer to a resource, such as a notification, by id.
    ReadProblems = COMMON_CODES, [Code::NotFound, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of requests that filter by query parameters.
    ListProblems = COMMON_CODES, [Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of requests whose path identifies a resource that does not have to exist, so there is no 404.
    PathIdProblems = COMMON_CODES, [Code::Invalid, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of requests whose path identifies a resource that must exist, such as a recipient or device.
    PathIdLookupProblems = COMMON_CODES, [Code::NotFound, Code::Invalid, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of registering a device.
    DeviceProblems = COMMON_CODES, BODY_CODES, [Code::TooManyDevices, Code::InvalidState]
}
problem_set! {
    /// Problems of adding a suppression.
    SuppressionProblems = COMMON_CODES, BODY_CODES, [Code::TooManySuppressions, Code::InvalidState]
}
problem_set! {
    /// Problems of creating a broadcast.
    NewBroadcastProblems = COMMON_CODES, BODY_CODES, IDEMPOTENCY_CODES, [Code::KeyReused, Code::TooManyBroadcasts]
}
problem_set! {
    /// Problems of uploading an audience.
    AudienceProblems =
        COMMON_CODES,
        [
            Code::BadBody,
            Code::RequestTimeout,
            Code::BodyTooLarge,
            Code::UnsupportedAudience,
            Code::UnsupportedEncoding,
            Code::Invalid,
            Code::Busy,
            Code::NotFound,
            Code::InvalidState
        ]
}
problem_set! {
    /// Problems of previewing a broadcast or playing a workflow.
    PreviewProblems = COMMON_CODES, BODY_CODES, [Code::NotFound, Code::InvalidState]
}
problem_set! {
    /// Problems of starting, pausing, resuming or aborting a broadcast.
    BroadcastProblems = COMMON_CODES, [Code::NotFound, Code::InvalidState, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of creating a pause.
    PauseProblems = COMMON_CODES, BODY_CODES, [Code::TooManyPauses]
}
problem_set! {
    /// Problems of storing a schedule.
    ScheduleProblems = COMMON_CODES, BODY_CODES, [Code::TooManySchedules]
}
problem_set! {
    /// Problems of storing a workflow.
    WorkflowProblems = COMMON_CODES, BODY_CODES, [Code::TooManyWorkflows, Code::InvalidState]
}
problem_set! {
    /// Problems of changing a workflow's draft or publishing it.
    WorkflowEditProblems = COMMON_CODES, BODY_CODES, [Code::VersionConflict, Code::TooManyWorkflows, Code::InvalidState]
}
problem_set!(PromotionProblems = COMMON_CODES, BODY_CODES, [Code::VersionConflict]);
problem_set! {
    /// Problems of deleting a resource that may be in use.
    DeleteProblems = COMMON_CODES, [Code::Invalid, Code::InvalidState, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of releasing or cancelling deliveries held after a restore.
    RestoreHoldProblems = COMMON_CODES, BODY_CODES, [Code::RestoreHoldConflict]
}
problem_set! {
    /// Problems of creating or rolling an API key.
    KeyProblems = COMMON_CODES, BODY_CODES, [Code::NotFound, Code::InvalidState]
}
problem_set! {
    /// Problems of re-encrypting the store.
    ReencryptProblems = COMMON_CODES, BODY_CODES, [Code::InvalidState]
}
problem_set! {
    /// Problems of the health endpoints.
    OpsProblems = [Code::BadParameter]
}
problem_set! {
    /// Problems of `GET /metrics`.
    MetricsProblems = COMMON_CODES
}
problem_set! {
    /// Problems of cancelling a notification or the runs of a workflow.
    CancelProblems = COMMON_CODES, BODY_CODES, [Code::NotFound]
}
problem_set! {
    /// Problems of redrive, send-again and resolve.
    DeliveryActionProblems =
        COMMON_CODES,
        BODY_CODES,
        IDEMPOTENCY_CODES,
        [Code::NotFound, Code::InvalidState, Code::SendNumberConflict, Code::ContentPurged, Code::KeyReused]
}

problem_set! {
    /// Problems of a provider's receipt callback.
    ReceiptProblems =
        [Code::MethodNotAllowed, Code::NotAcceptable, Code::Internal, Code::StoreUnavailable, Code::NotFound],
        [Code::Unverified, Code::Busy, Code::BadBody, Code::BodyTooLarge, Code::RequestTimeout, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of a device reporting that a message was seen.
    SeenProblems =
        [
            Code::BadParameter,
            Code::MethodNotAllowed,
            Code::NotAcceptable,
            Code::Internal,
            Code::StoreUnavailable,
            Code::NotFound,
            Code::InvalidState
        ],
        BODY_CODES
}

problem_set! {
    /// Problems of the recipient pages, other than their HTML error pages.
    PageProblems = [Code::MethodNotAllowed, Code::UnsupportedEncoding, Code::Internal]
}
problem_set! {
    /// Problems of the integration endpoints: Apprise, Alertmanager and Grafana.
    IntegrationProblems = COMMON_CODES,
        BODY_CODES,
        [Code::BadIdempotencyKey, Code::NotFound, Code::KeyReused, Code::PartlyRefused]
}
problem_set! {
    /// Problems of the login code endpoints.
    CodeProblems = COMMON_CODES,
        BODY_CODES,
        IDEMPOTENCY_CODES,
        [Code::KeyReused, Code::InvalidState, Code::TooManyCodes, Code::CodesLocked]
}
problem_set! {
    /// Problems of a webhook endpoint's key rotation or replay.
    EndpointProblems = COMMON_CODES,
        BODY_CODES,
        IDEMPOTENCY_CODES,
        [Code::KeyReused, Code::NotFound, Code::InvalidState]
}
problem_set! {
    /// Problems of the inbox endpoints.
    InboxProblems = COMMON_CODES, BODY_CODES, [Code::NotFound, Code::InvalidState]
}
problem_set! {
    /// Problems of actions on a redrive or a dead letter.
    DeadLetterProblems = COMMON_CODES, [Code::NotFound, Code::InvalidState, Code::UnsupportedEncoding]
}
problem_set! {
    /// Problems of creating a redrive.
    RedriveProblems = COMMON_CODES, BODY_CODES, IDEMPOTENCY_CODES, [Code::KeyReused, Code::InvalidState]
}
problem_set! {
    /// Problems of saving, publishing or previewing a template.
    TemplateProblems = COMMON_CODES, BODY_CODES, [Code::NotFound, Code::VersionConflict, Code::TooManyTemplates]
}
problem_set! {
    /// Problems of sending a test email.
    TemplateTestProblems = COMMON_CODES, BODY_CODES, IDEMPOTENCY_CODES, [Code::NotFound, Code::KeyReused]
}
problem_set! {
    /// Problems of triggering a workflow.
    TriggerProblems = COMMON_CODES, BODY_CODES, IDEMPOTENCY_CODES, [Code::NotFound, Code::KeyReused, Code::InvalidState]
}
problem_set! {
    /// Problems of notifying a topic.
    TopicNotificationProblems = COMMON_CODES, BODY_CODES, IDEMPOTENCY_CODES, [Code::KeyReused, Code::InvalidState]
}
problem_set! {
    /// For a request with a body that the state of the installation can rule out.
    ConflictProblems = COMMON_CODES, BODY_CODES, [Code::InvalidState]
}
problem_set!(ResetProblems = COMMON_CODES, [Code::InvalidState, Code::UnsupportedEncoding]);
problem_set!(SlackProblems = COMMON_CODES, BODY_CODES, [Code::NotFound, Code::InvalidState]);
problem_set! {
    /// The additional problem of a conditional write.
    PreconditionProblems = [Code::PreconditionFailed]
}
