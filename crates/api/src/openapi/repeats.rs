//! Documents how an operation treats repeats.

use utoipa::openapi::path::{Operation, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{ObjectBuilder, Type};
use utoipa::openapi::{RefOr, Required};

use crate::annotations::responses::{problem_responses, text_header};
use crate::problem::Code;
use crate::repeats::{Repeat, Replay};

pub(super) fn describe(operation: &mut Operation, repeat: &Repeat) {
    operation.extensions.get_or_insert_default().insert("x-repeat".into(), repeat.name().into());
    let Repeat::Recorded(recording) = repeat else { return };
    let description = match recording.replay {
        Replay::Stored => "A repeat with the same key changes nothing, and gets the first response.",
        Replay::Read(_) | Replay::Rerun => "A repeat with the same key changes nothing, and gets the current state.",
    };
    let parameter = ParameterBuilder::new()
        .name("Idempotency-Key")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some(description))
        .schema(Some(ObjectBuilder::new().schema_type(Type::String)));
    operation.parameters.get_or_insert_default().push(parameter.build().into());
    let responses = &mut operation.responses.responses;
    for (_, response) in responses.iter_mut().filter(|(status, _)| status.starts_with('2')) {
        if let RefOr::T(response) = response {
            response.headers.insert("Idempotency-Replayed".into(), RefOr::T(text_header("`true` for a repeat.")));
        }
    }
    for (status, response) in problem_responses(&[Code::VersionConflict]) {
        responses.entry(status).or_insert(response);
    }
}
