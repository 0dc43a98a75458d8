//! Parses the authentication and custom headers of an endpoint. Errors never include the values.

use std::collections::BTreeMap;

use belfry_core::message::webhook_headers::{MAX_HEADERS, MAX_VALUE_LEN, parse_name, validate_value};
use belfry_domain::endpoint::{CredentialsError, EndpointAuth};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{Node, child_pointer};
use belfry_request::object::{Field, RequestObject as _, check_fields, members, request, require_object};
use belfry_request::schema::Kind;
use belfry_request::{closed_sets, rules};

/// Maximum characters in a user name or password.
const MAX_CREDENTIAL_CHARS: usize = 512;

request! {
    /// How Belfry authenticates to the receiver. The values are never returned.
    pub(super) struct NewEndpointAuth {
        pub kind: Option<String> = text(16).required().doc_as::<closed_sets::EndpointAuthKind>(),
        /// Required for `basic`.
        pub username: Field<String> = text(MAX_CREDENTIAL_CHARS)
            .ensure(|name| !name.contains(':'), "must not contain a colon")
            .doc_bounds(..=MAX_CREDENTIAL_CHARS),
        /// Optional for `basic`.
        pub password: Field<String> = custom(Kind::String, read_password).doc_bounds(..=MAX_CREDENTIAL_CHARS),
        /// Required for `bearer`.
        pub token: Field<String> = text(MAX_VALUE_LEN)
            .ensure(is_visible_ascii, "must contain only visible ASCII characters; omit the word Bearer")
            .doc_bounds(..=MAX_VALUE_LEN),
    }
}

/// Reads `auth`, whose `kind` decides which other fields it has.
pub(super) fn read_auth(node: &Node<'_>, problems: &mut Problems) -> Option<EndpointAuth> {
    require_object(node, problems)?;
    let mut auth = NewEndpointAuth::read_fields(node, problems);
    match auth.kind?.as_str() {
        "none" => check_fields(node, &["kind"], problems).map(|()| EndpointAuth::None),
        "basic" => {
            check_fields(node, &["kind", "username", "password"], problems)?;
            let password = auth.password.take(problems).unwrap_or_default();
            Some(EndpointAuth::Basic { username: auth.username.take_required(problems)?, password })
        }
        "bearer" => {
            check_fields(node, &["kind", "token"], problems)?;
            Some(EndpointAuth::Bearer { token: auth.token.take_required(problems)? })
        }
        _ => problems.check("/kind", Err("must be basic, bearer or none")),
    }
}

/// The password may be empty or absent, because some receivers take an API key as the user name.
fn read_password(node: &Node<'_>, problems: &mut Problems) -> Option<String> {
    if node.text() == Some("") { Some(String::new()) } else { rules::text(MAX_CREDENTIAL_CHARS).read(node, problems) }
}

fn is_visible_ascii(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
}

pub(super) fn read_headers(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    require_object(node, problems)?;
    let header_count = members(node).count();
    if header_count > MAX_HEADERS {
        problems.add("", format!("must contain at most {MAX_HEADERS} headers, got {header_count}"));
        return None;
    }
    let mut headers = BTreeMap::new();
    for (name, node) in members(node) {
        let pointer = child_pointer("", name);
        let Some(value) = problems.within(name, |problems| rules::text(MAX_VALUE_LEN).read(node, problems)) else {
            continue;
        };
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
