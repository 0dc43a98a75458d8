//! Parses the authentication and custom headers of an endpoint. Errors never include the values.

use std::collections::BTreeMap;

use belfry_core::message::webhook_headers::{MAX_HEADERS, MAX_VALUE_LEN, parse_name, validate_value};
use belfry_domain::endpoint::{CredentialsError, CredentialsUpdate, EndpointAuth};
use belfry_service::request::fields::{FieldProblem, ObjectReader, Problems, read_text, single_line};
use belfry_service::request::json::Node;

/// Maximum characters in a user name or password.
const MAX_CREDENTIAL_CHARS: usize = 512;

pub(super) fn parse(request: &ObjectReader<'_, '_>, problems: &mut Problems) -> CredentialsUpdate {
    CredentialsUpdate {
        auth: request.get("auth").and_then(|node| parse_auth(node, problems)),
        headers: request.get("headers").and_then(|node| parse_headers(node, problems)),
    }
}

fn parse_auth(node: &Node<'_>, problems: &mut Problems) -> Option<EndpointAuth> {
    let kind = ObjectReader::open_any(node, "/auth", problems)?.required_text("kind", single_line(16), problems)?;
    match kind.as_str() {
        "none" => ObjectReader::open(node, "/auth", &["kind"], problems).map(|_| EndpointAuth::None),
        "basic" => {
            parse_basic(&ObjectReader::open(node, "/auth", &["kind", "username", "password"], problems)?, problems)
        }
        "bearer" => parse_bearer(&ObjectReader::open(node, "/auth", &["kind", "token"], problems)?, problems),
        _ => {
            problems.add("/auth/kind", "must be basic, bearer or none");
            None
        }
    }
}

/// Parses Basic credentials. The password may be empty or absent, because some receivers take an API key as the user
/// name.
fn parse_basic(auth: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<EndpointAuth> {
    let username = auth.required_text("username", single_line(MAX_CREDENTIAL_CHARS), problems);
    if username.as_ref().is_some_and(|name| name.contains(':')) {
        problems.add("/auth/username", "must not contain a colon");
    }
    let password = match auth.get("password").filter(|node| node.text() != Some("")) {
        Some(node) => read_text(node, "/auth/password", single_line(MAX_CREDENTIAL_CHARS), problems)?,
        None => String::new(),
    };
    Some(EndpointAuth::Basic { username: username?, password })
}

fn parse_bearer(auth: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<EndpointAuth> {
    let token = auth.required_text("token", single_line(MAX_VALUE_LEN), problems)?;
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        problems.add("/auth/token", "must contain only visible ASCII characters; omit the word Bearer");
    }
    Some(EndpointAuth::Bearer { token })
}

fn parse_headers(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    let object = ObjectReader::open_any(node, "/headers", problems)?;
    let header_count = object.members().count();
    if header_count > MAX_HEADERS {
        problems.add("/headers", format!("must contain at most {MAX_HEADERS} headers, got {header_count}"));
        return None;
    }
    let mut headers = BTreeMap::new();
    for (name, node) in object.members() {
        let pointer = object.pointer_to(name);
        let Some(value) = read_text(node, &pointer, single_line(MAX_VALUE_LEN), problems) else { continue };
        match validate_value(&value).and_then(|()| parse_name(name)) {
            Ok(name) if headers.contains_key(&name) => {
                problems.add(pointer, "is given twice; header names are case-insensitive");
            }
            Ok(name) => {
                headers.insert(name, value);
            }
            Err(detail) => problems.add(pointer, detail),
        }
    }
    Some(headers)
}

pub(super) fn to_problem(error: CredentialsError) -> FieldProblem {
    match error {
        CredentialsError::UrlChangedWithoutAuth => FieldProblem::new(
            "/auth",
            "is required when `url` changes: give the credentials for the new URL, or the kind none to remove them",
        ),
        CredentialsError::UrlChangedWithoutHeaders => FieldProblem::new(
            "/headers",
            "is required when `url` changes: give the headers for the new URL, or {} to remove them",
        ),
        CredentialsError::ConflictingAuthorization => FieldProblem::new(
            "/auth",
            "conflicts with the custom Authorization header; an endpoint can have only one of the two",
        ),
    }
}
