//! Turns the server's responses into output, error messages and exit codes.

use belfry_api::workflows::RUNS_REMAINING;
use belfry_client::{Answer, FieldProblem, Problem};
use reqwest::StatusCode;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::hints;
use crate::CommandContext;
use crate::exit::{CommandError, Exit};
use crate::terminal::{Format, print, print_json_text};

/// An HTTP response with any status.
#[derive(Debug)]
pub struct ApiResponse {
    pub status: StatusCode,
    problem: Option<Problem>,
    /// Whether the response had `Idempotency-Replayed: true`.
    pub replayed: bool,
    pub(super) etag: Option<String>,
    /// The `Runs-Remaining` of a deleted workflow.
    pub runs_remaining: Option<u64>,
    pub body: Value,
    /// The raw response body.
    pub text: String,
}

pub(super) fn status_of(answer: &Answer) -> StatusCode {
    StatusCode::from_u16(answer.status).unwrap_or(StatusCode::BAD_GATEWAY)
}

impl TryFrom<Answer> for ApiResponse {
    type Error = CommandError;

    /// Refuses a successful HTML response, such as a proxy's sign-in page, which would pass for an empty result.
    fn try_from(answer: Answer) -> Result<Self, CommandError> {
        let is_html =
            answer.headers.get("content-type").is_some_and(|value| value.as_bytes().starts_with(b"text/html"));
        if is_html && status_of(&answer).is_success() {
            return Err(CommandError::new(Exit::Failed, "the server's response is a web page; is it a Belfry server?"));
        }
        Ok(Self {
            status: status_of(&answer),
            problem: answer.problem(),
            replayed: answer.replayed(),
            etag: answer.headers.get("etag").and_then(|value| value.to_str().ok()).map(str::to_owned),
            runs_remaining: answer.headers.get(RUNS_REMAINING).and_then(|value| value.to_str().ok()?.parse().ok()),
            body: answer.json().unwrap_or_default(),
            text: String::from_utf8_lossy(&answer.body).into_owned(),
        })
    }
}

impl ApiResponse {
    /// Returns the response if its status is 2xx.
    ///
    /// # Errors
    /// The server's error response as text, with the exit code for its status.
    pub fn error_for_status(self) -> Result<Self, CommandError> {
        self.error_for_status_with_flags(&|_| None)
    }

    /// Like [`Self::error_for_status`], but reports invalid request fields by the flag that `flag_for_pointer` maps
    /// them to.
    ///
    /// # Errors
    /// Same as [`Self::error_for_status`].
    pub fn error_for_status_with_flags(
        self,
        flag_for_pointer: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, CommandError> {
        let Some(problem) = &self.problem else { return Ok(self) };
        let exit = match self.status {
            StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_GATEWAY
            | StatusCode::GATEWAY_TIMEOUT
            | StatusCode::REQUEST_TIMEOUT => Exit::RetryLater,
            // Invalid input is a usage error, whether the CLI or the server detects it.
            StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY => Exit::Usage,
            _ => Exit::Failed,
        };
        let message = format_problem(problem, flag_for_pointer);
        Err(CommandError { exit, message, problem: Some(self.body).filter(Value::is_object) })
    }

    /// Deserializes the body; `description` names the expected content in the error message.
    ///
    /// # Errors
    /// The body does not match `T`.
    pub fn parse<T: DeserializeOwned>(&self, description: &str) -> Result<T, CommandError> {
        serde_json::from_str(&self.text).map_err(|_| {
            CommandError::new(
                Exit::Failed,
                format!("the server's response cannot be parsed as {description}; is it a Belfry server?"),
            )
        })
    }

    /// Prints the body unchanged in JSON mode. Otherwise parses it as [`Self::parse`] does and prints it with `to_text`.
    pub fn print<T: DeserializeOwned>(
        &self,
        context: &CommandContext,
        description: &str,
        to_text: impl FnOnce(&T) -> String,
    ) -> anyhow::Result<Exit> {
        match context.output.format {
            Format::Json => print_json_text(&self.text)?,
            Format::Table => print(&to_text(&self.parse(description)?))?,
        }
        Ok(Exit::Ok)
    }
}

/// Formats a problem as text, with one line per invalid field.
fn format_problem(problem: &Problem, flag_for_pointer: &dyn Fn(&str) -> Option<String>) -> String {
    let title = match problem.status {
        _ if !problem.title.is_empty() => problem.title.as_str(),
        300..400 => "the server redirected the request; give the final URL with --server",
        502 | 504 => "a proxy got no response from the server",
        _ => "the server rejected the request",
    };
    let mut text = format!("{}: {title}", problem.status);
    if !problem.detail.is_empty() {
        text.push_str(&format!(". {}", problem.detail));
    }
    for FieldProblem { pointer, detail } in &problem.errors {
        let location = flag_for_pointer(pointer).unwrap_or_else(|| pointer.to_owned());
        // A label that ends in a space forms one sentence with the detail, so it gets no colon.
        let location = if location.is_empty() || location.ends_with(' ') { location } else { format!("{location}: ") };
        text.push_str(&format!("\n  {location}{detail}"));
    }
    text + &hints::advice_for_problem(problem)
}
