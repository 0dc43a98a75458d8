//! Microsoft Graph: compared with Microsoft's own libraries, and against scripted replies.

use std::collections::BTreeMap;

use belfry_core::message::EmailMessage;
use belfry_domain::ReasonCode;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::mail::{leased_call, mailbox, outgoing_email, plain_email};
use belfry_test_support::programs::{node, python, stdout_of};
use serde_json::{Value, json};

use super::cases::graph;
use super::configuration::assert_invalid;
use super::full_email;

/// Prints the request that the Graph SDK makes for an email as MIME. The last middleware replaces the network.
const GRAPH_SDK: &str = r"
const { Client, AuthenticationHandler } = require('@microsoft/microsoft-graph-client');
const [mailbox, token, content] = process.argv.slice(1);
const capture = {
  async execute(context) {
    const { method, headers, body } = context.options;
    const line = `${method} ${new URL(context.request).pathname}`;
    console.log(JSON.stringify([line, headers['Content-Type'], headers.Authorization, body.toString()]));
    context.response = new Response(null, { status: 202 });
  },
};
const middleware = [new AuthenticationHandler({ getAccessToken: async () => token }), capture];
Client.initWithMiddleware({ middleware, baseUrl: 'https://graph.test', customHosts: new Set(['graph.test']) })
  .api(`/users/${mailbox}/sendMail`).header('Content-Type', 'text/plain').post(Buffer.from(content));
";

/// Prints the form with which MSAL requests a token. Two functions replace the network.
const MSAL: &str = "
import json, sys, types, msal
client_id, secret, scope = sys.argv[1:]
def reply(body):
    return types.SimpleNamespace(status_code=200, text=json.dumps(body), headers={}, raise_for_status=lambda: None)
def get(url, **_):
    base = 'https://login.test/t'
    return reply({'authorization_endpoint': base + '/a', 'token_endpoint': base + '/token', 'issuer': base + '/v2.0'})
def post(url, data, **_):
    # `client_info` only asks for an account id for MSAL's cache.
    print(json.dumps({name: value for name, value in data.items() if name != 'client_info'}))
    return reply({'access_token': 'token', 'token_type': 'Bearer', 'expires_in': 3600})
msal.ConfidentialClientApplication(
    client_id, secret, authority='https://login.test/t', instance_discovery=False,
    http_client=types.SimpleNamespace(get=get, post=post),
).acquire_token_for_client([scope])
";

fn token_endpoint(tokens: &[&str]) -> ApiStub {
    ApiStub::start(
        tokens.iter().map(|token| ApiReply::json(200, &json!({"access_token": token, "token_type": "Bearer"}))),
    )
}

fn oauth2_overrides(endpoint: &ApiStub) -> Value {
    json!({"oauth2": {"token_url": endpoint.url, "client_id": "app", "client_secret": "s+&=~"}})
}

#[tokio::test]
async fn the_requests_equal_those_of_msal_and_the_graph_sdk() {
    let (token_stub, api) = (token_endpoint(&["first"]), ApiStub::start([graph().accepted]));
    graph()
        .section(&api.url, &oauth2_overrides(&token_stub))
        .provider()
        .send(&outgoing_email(full_email()), &leased_call())
        .await;

    let form: BTreeMap<String, String> =
        form_urlencoded::parse(token_stub.only_request().body.as_bytes()).into_owned().collect();
    let msal_form = stdout_of(python(MSAL).args(["app", "s+&=~"]).arg(format!("{}/.default", api.url)));
    assert_eq!(json!(form), serde_json::from_str::<Value>(&msal_form).unwrap());

    let request = api.only_request();
    let sdk_request = stdout_of(node(GRAPH_SDK).args(["shop@example.com", "first"]).arg(&request.body));
    assert_eq!(
        json!([request.request_line, request.header("content-type"), request.header("authorization"), request.body]),
        serde_json::from_str::<Value>(&sdk_request).unwrap()
    );
}

#[tokio::test]
async fn the_token_is_reused_until_graph_refuses_it() {
    let token_stub = token_endpoint(&["first", "second"]);
    let refusal = ApiReply::json(401, &json!({"error": {"code": "InvalidAuthenticationToken", "message": "first"}}));
    let api = ApiStub::start([graph().accepted, refusal, graph().accepted]);
    let provider = graph().section(&api.url, &oauth2_overrides(&token_stub)).provider();
    for expected in [ReasonCode::Ok, ReasonCode::CredentialRefused, ReasonCode::Ok] {
        let outcome = provider.send(&outgoing_email(plain_email()), &leased_call()).await;
        assert_eq!(outcome.reason().code, expected);
        assert!(!format!("{outcome:?}").contains("first"));
    }
    let requests = api.requests();
    let sent_tokens: Vec<_> = requests.iter().map(|request| request.header("authorization").unwrap()).collect();
    assert_eq!(sent_tokens, ["Bearer first", "Bearer first", "Bearer second"]);
}

#[tokio::test]
async fn the_sending_mailbox_comes_from_the_configuration_not_the_from_header() {
    let outgoing = outgoing_email(EmailMessage { from: Some(mailbox("ceo@example.com")), ..plain_email() });
    assert_eq!(graph().request_for(&outgoing).await.request_line, "POST /v1.0/users/shop@example.com/sendMail");
    let api = ApiStub::start([graph().accepted]);
    graph()
        .section(&api.url, &json!({"mailbox": "a#b/c@example.com"}))
        .provider()
        .send(&outgoing, &leased_call())
        .await;
    assert_eq!(api.only_request().request_line, "POST /v1.0/users/a%23b%2Fc@example.com/sendMail");
}

#[tokio::test]
async fn a_probe_needs_no_permission_to_read_the_user() {
    for (status, code, is_ok) in [
        (200, "", true),
        (403, "Authorization_RequestDenied", true),
        (401, "InvalidAuthenticationToken", false),
        (404, "Request_ResourceNotFound", false),
    ] {
        let api = ApiStub::start([ApiReply::json(status, &json!({"error": {"code": code}}))]);
        assert_eq!(graph().probe(&api.url, &json!({})).await.is_ok(), is_ok, "{code}");
        assert_eq!(api.only_request().request_line, "GET /v1.0/users/shop@example.com");
    }
}

#[tokio::test]
async fn a_refused_client_secret_is_reported_and_nothing_is_sent() {
    let token_stub =
        ApiStub::start([ApiReply::json(401, &json!({"error": "invalid_client", "error_codes": [7_000_222]}))]);
    let api = ApiStub::start([graph().accepted]);
    let problem = graph().probe(&api.url, &oauth2_overrides(&token_stub)).await.unwrap_err();
    assert!(problem.ends_with("invalid_client AADSTS7000222"), "{problem}");
    let provider = graph().section(&api.url, &oauth2_overrides(&token_stub)).provider();
    let outcome = provider.send(&outgoing_email(plain_email()), &leased_call()).await;
    assert_eq!(outcome.reason().code, ReasonCode::CredentialRefused);
    assert!(api.requests().is_empty());
}

#[test]
fn an_invalid_setting_is_reported_by_key() {
    fn client_settings(token_url: &str, client_id: &str, secret: Option<&str>) -> Value {
        json!({"oauth2": {"token_url": token_url, "client_id": client_id, "client_secret": secret}})
    }
    for (overrides, key) in [
        (client_settings("http://login.example.com", "app", Some("hunter2")), "oauth2.token_url"),
        (client_settings("https://login.example.com", "", Some("hunter2")), "oauth2.client_id"),
        (client_settings("https://login.example.com", "app", None), "oauth2.client_secret_file"),
        (json!({"mailbox": "Shop <shop@example.com>"}), "mailbox"),
        (json!({"mailbox": "me"}), "mailbox"),
    ] {
        assert_invalid(&graph(), &overrides, key);
    }
}
