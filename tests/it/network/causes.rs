//! The timeline, an endpoint's `last_failure` and `doctor` name the cause of a failed connection.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use belfry_test_support::ports::closed_address;
use belfry_test_support::programs::node;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::receivers::Receivers;
use super::{assert_line, doctor, first_call, webhook_to};
use crate::regions::config_errors;
use crate::server::LiveServer;

fn start_server(receivers: &Receivers, extra_keys: &str) -> LiveServer {
    let config = format!(
        "[channels.webhook]\nproviders = ['p']\n[providers.p]\nkind = 'webhook'\nschedule = ['1h']\n\
         allow_networks = ['127.0.0.0/8', '::1/128']\nca_file = '{}'\n{extra_keys}",
        receivers.path("root.pem")
    );
    LiveServer::start(Runtime::new().unwrap(), &config, &[])
}

/// Registers `url` as the endpoint `name`, sends it an at-most-once message, and returns the result of the call.
fn call(server: &LiveServer, name: &str, url: &str, payload: &str) -> String {
    server.put(&format!("/v1/endpoints/{name}"), &json!({"url": url}));
    let id = server.send(name, &webhook_to("marketing", &format!("endpoint:{name}"), payload));
    let has_called = |delivery: &Value| first_call(&json!({"deliveries": [delivery]})).is_some();
    first_call(&server.wait_for_deliveries(&id, "the call has ended", has_called)).unwrap()
}

#[test]
fn each_failure_to_connect_has_its_own_cause() {
    let cases = [
        (json!({"certificate": "expired"}), "tls_failed: the certificate has expired; renew it"),
        (json!({"certificate": "misnamed"}), "tls_failed: the certificate does not list the host"),
        (
            json!({"certificate": "incomplete"}),
            "tls_failed: the certificate is not trusted, and came without an intermediate",
        ),
        (json!({"certificate": "untrusted"}), "tls_failed: the certificate is not trusted; put it or its CA"),
        (json!({"certificate": "version-1"}), "tls_failed: the certificate is X.509 version 1"),
        (json!({}), "tls_failed: the server does not use TLS on this port"),
    ];
    let receivers = Receivers::start(&cases.clone().map(|(server, _)| server));
    let urls = receivers.ports.iter().map(|port| format!("https://localhost:{port}"));
    let mut cases = Vec::from_iter(urls.zip(cases.map(|(_, expected)| expected)));
    cases.push((format!("https://{}", closed_address()), "unreachable: the connection was refused"));
    // A label of over 63 characters fails in the resolver, which then asks no DNS server.
    cases.push((format!("https://{}.invalid", "a".repeat(64)), "unreachable: the host name could not be resolved"));
    let server = start_server(&receivers, "");
    let mut providers = "channels.email.providers = []\n".to_owned();
    for (index, (url, expected)) in cases.iter().enumerate() {
        let call = call(&server, &format!("e{index}"), url, "");
        assert!(call.starts_with(&format!("not_accepted {expected}")), "{call}");
        let failure = &server.get(&format!("/v1/endpoints/e{index}"))["last_failure"];
        assert!(call.ends_with(failure["text"].as_str().unwrap()), "{failure}");
        providers += &format!(
            "[providers.p{index}]\nkind = 'resend'\nfrom = 'shop@example.com'\nurl = '{url}'\nca_file = 'root.pem'\n\
             api_key_file = 'api-key'\n"
        );
    }
    std::fs::write(receivers.path("api-key"), "re_key").unwrap();
    std::fs::write(receivers.path("belfry.toml"), providers).unwrap();
    let report = doctor(receivers.dir.path(), &[]);
    for (index, (_, expected)) in cases.iter().enumerate() {
        assert_line(&report, &format!("provider p{index} finding"), expected.split_once(": ").unwrap().1);
    }
    assert_eq!(receivers.requests(), [""; 0]);
}

fn receivers_that_require_a_client_certificate() -> Receivers {
    Receivers::start(&[
        json!({"certificate": "valid", "clients": "root"}),
        json!({"certificate": "valid", "clients": "root", "tls_1_2": true}),
        json!({"certificate": "valid", "clients": "other-root"}),
    ])
}

#[test]
fn a_receiver_that_requires_a_client_certificate_has_not_got_the_message() {
    let receivers = receivers_that_require_a_client_certificate();
    let server = start_server(&receivers, "");
    // The rejection races with the request in TLS 1.3, and a large request can fail while it is written.
    for (index, size) in [1, 60_000].repeat(8).into_iter().enumerate() {
        let url = format!("https://localhost:{}", receivers.ports[index / 2 % 2]);
        let call = call(&server, &format!("e{index}"), &url, &"x".repeat(size));
        assert!(
            call.starts_with("not_accepted tls_failed") && call.contains("requires a client certificate"),
            "{call}"
        );
    }
    assert_eq!(receivers.requests(), [""; 0]);
}

#[test]
fn a_webhook_provider_presents_its_client_certificate() {
    let receivers = receivers_that_require_a_client_certificate();
    let [certificate, key] = ["client.pem", "client.key"].map(|name| receivers.path(name));
    let keys = format!("client_certificate_file = '{certificate}'\nclient_key_file = '{key}'\n");
    let server = start_server(&receivers, &keys);
    let calls = [0, 1, 2]
        .map(|index| call(&server, &format!("e{index}"), &format!("https://localhost:{}", receivers.ports[index]), ""));
    assert!(calls[..2].iter().all(|call| call.starts_with("accepted")), "{calls:?}");
    assert_eq!(calls[2], "not_accepted tls_failed: the server requires a client certificate from a CA that it trusts");
    assert_eq!(receivers.requests().len(), 2);

    let provider = "[providers.p]\nkind = 'webhook'\n";
    std::fs::write(receivers.path("belfry.toml"), format!("{provider}{keys}")).unwrap();
    assert_line(&doctor(receivers.dir.path(), &[]), "provider p ok", "the certificate is valid until 2100-01-01");
    let errors = config_errors(&format!("{provider}client_certificate_file = '{certificate}'"));
    assert!(
        errors.contains("providers.p.client_key_file: is required when client_certificate_file is set"),
        "{errors}"
    );
    let errors = config_errors(&format!("{provider}{}", keys.replace("client.key", "valid.key")));
    assert!(errors.contains("client_certificate_file: does not start with the certificate that matches"), "{errors}");
}

/// Trusts only clients of another CA, prints its port, and exits when its standard input closes.
const NODE_RECEIVER: &str = "
const read = (name) => require('fs').readFileSync(name);
const tls = { cert: read('valid.pem'), key: read('valid.key'), ca: read('other-root.pem'), requestCert: true };
const server = require('https').createServer(tls, (_, response) => response.end());
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
process.stdin.on('end', () => process.exit()).resume();";

#[test]
fn a_receiver_that_rejects_the_client_certificate_without_an_alert_has_not_got_the_message() {
    let certificates = Receivers::start(&[]);
    let mut command = node(NODE_RECEIVER);
    command.current_dir(certificates.dir.path()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut receiver = command.spawn().unwrap();
    let port = BufReader::new(receiver.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let [certificate, key] = ["client.pem", "client.key"].map(|name| certificates.path(name));
    // The long timeout gives a slow machine the time to close the connection.
    let keys = format!("client_certificate_file = '{certificate}'\nclient_key_file = '{key}'\ntimeouts.connect = '1h'");
    let call = call(&start_server(&certificates, &keys), "node", &format!("https://localhost:{port}"), "");
    receiver.wait().unwrap();
    assert!(call.starts_with("not_accepted tls_failed") && call.contains("the client certificate"), "{call}");
}
