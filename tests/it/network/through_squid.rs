//! Belfry in a network whose only way out is Squid.

use std::time::Duration;

use belfry_test_support::apns_sim::provider_token::SimKey;
use belfry_test_support::apns_sim::{ApnsSim, ApnsSimOptions, START_TIME_SECS};
use belfry_test_support::ports::free_ports;
use belfry_test_support::wait::wait_until;
use reqwest::Method;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::receivers::Receivers;
use super::squid::{ENCODED_PASSWORD, PASSWORD, Squid};
use super::{assert_line, doctor, first_call, webhook_to};
use crate::cli::server_process::ServerProcess;
use crate::server::KEY;

const TIMEOUT: Duration = Duration::from_secs(60);
const WEBHOOKS: &str = "[channels.webhook]\nproviders = ['hooks']\n[providers.hooks]\nkind = 'webhook'\nallow_http = true\n\
    ca_file = 'root.pem'\nallow_networks = ['203.0.113.0/24']\nschedule = ['1s', '1s', '2s', '4s', '8s', '16s']\n";

/// A Belfry process. Its folder is that of the receivers, of which the first uses TLS and the second does not.
struct Node {
    process: ServerProcess,
    client: reqwest::blocking::Client,
}

fn start_receivers() -> Receivers {
    let receivers = Receivers::start(&[json!({"certificate": "provider"}), json!({})]);
    std::fs::write(receivers.path("password"), PASSWORD).unwrap();
    std::fs::write(receivers.path("secret"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    receivers
}

fn write_config(receivers: &Receivers, sections: &str) {
    std::fs::write(receivers.path("belfry.toml"), format!("http.listen = '127.0.0.1:0'\n{sections}")).unwrap();
}

impl Node {
    fn start(receivers: &Receivers, sections: &str, env: &[(&str, &str)]) -> Self {
        write_config(receivers, sections);
        let env = [env, &[("BELFRY_BOOTSTRAP_KEY", KEY)]].concat();
        let process = ServerProcess::start(receivers.dir.path(), &["--config", "belfry.toml"], &env);
        belfry_core::tls::crypto_provider().install_default().ok();
        Self { process, client: reqwest::blocking::Client::builder().no_proxy().build().unwrap() }
    }

    fn request(&self, method: Method, path: &str) -> reqwest::blocking::RequestBuilder {
        self.client.request(method, self.process.url() + path).bearer_auth(KEY)
    }

    fn get(&self, path: &str) -> Value {
        self.request(Method::GET, path).send().unwrap().json().unwrap()
    }

    /// Sends a notification, and returns its path and the result of its first call.
    fn send(&self, key: &str, body: &Value) -> (String, String) {
        let request = self.request(Method::POST, "/v1/notifications").header("idempotency-key", key);
        let response: Value = request.json(body).send().unwrap().json().unwrap();
        let path = format!("/v1/notifications/{}", response["id"].as_str().unwrap_or_else(|| panic!("{response}")));
        let call = wait_until("the first call has ended", TIMEOUT, || first_call(&self.get(&path)));
        (path, call)
    }

    fn register(&self, name: &str, url: &str) -> u16 {
        let request = self.request(Method::PUT, &format!("/v1/endpoints/{name}")).json(&json!({"url": url}));
        request.send().unwrap().status().as_u16()
    }

    fn send_webhook(&self, name: &str, url: &str) -> (String, String) {
        assert!(self.register(name, url) < 300, "{url}");
        self.send(name, &webhook_to("marketing", &format!("endpoint:{name}"), ""))
    }

    /// Stops the node, and returns its log, which must not have the proxy's password.
    fn stop(self) -> String {
        self.process.signal(Signal::TERM);
        let (_, log) = self.process.wait_for_exit();
        assert!(!log.is_empty() && !log.contains("s3cret"), "{log}");
        log
    }
}

#[test]
fn pushes_emails_webhooks_events_and_traces_go_through_the_proxy() {
    let squid = Squid::start();
    let receivers = start_receivers();
    let runtime = Runtime::new().unwrap();
    let key = SimKey::new("TEAM000001", "KEY0000001");
    let apns = runtime.block_on(ApnsSim::start(ApnsSimOptions::new(std::slice::from_ref(&key), &["com.example.shop"])));
    apns.advance_clock(Duration::from_secs(
        u64::try_from(jiff::Timestamp::now().as_second() - START_TIME_SECS).unwrap(),
    ));
    std::fs::write(receivers.path("apns.p8"), &key.pem).unwrap();
    std::fs::write(receivers.path("apns.pem"), &apns.tls().ca_pem).unwrap();
    let apns_url = apns.url().replace("127.0.0.1", "provider.test");
    let [https, http] = [0, 1].map(|index| format!("provider.test:{}", receivers.ports[index]));
    let config = format!(
        "[network]\nproxy = 'env'\nproxy_checks_addresses = true\n{WEBHOOKS}\
         [channels.apns]\nproviders = ['ios']\n[channels.email]\nproviders = ['mail']\n\
         [providers.ios]\nkind = 'apns'\ntopic = 'com.example.shop'\nteam_id = 'TEAM000001'\nkey_id = 'KEY0000001'\n\
         key_file = 'apns.p8'\nca_file = 'apns.pem'\nurl = '{apns_url}'\n\
         [providers.mail]\nkind = 'resend'\nfrom = 'shop@example.com'\napi_key_file = 'secret'\nca_file = 'root.pem'\n\
         url = 'https://{https}'\n\
         [transports.out]\nurl = 'https://{https}/events'\ncredentials_file = 'secret'\nca_file = 'root.pem'\n\
         [sinks.audit]\ntransport = 'out'\n[traces]\nendpoint = 'http://{http}'\nsample = 1.0\n"
    );
    let proxy = format!("http://ops:{ENCODED_PASSWORD}@127.0.0.1:{}", squid.port);
    let node = Node::start(&receivers, &config, &[("HTTPS_PROXY", &proxy), ("HTTP_PROXY", &proxy)]);
    let email =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "Hi", "text": "Hi"}});
    let device = json!({"kind": "apns", "token": "ab".repeat(32)});
    let push = json!({"class": "receipt", "to": {"devices": [device]}, "channels": ["apns"], "content": {"push": {"title": "Hi"}}});
    for (_, call) in [
        node.send("email", &email),
        node.send("push", &push),
        node.send_webhook("secure", &format!("https://{https}/secure")),
        node.send_webhook("plain", &format!("http://{http}/plain")),
    ] {
        assert!(call.starts_with("accepted"), "{call}");
    }
    assert_eq!(apns.accepted_count(), 1);
    let has_arrived = |path: &str, host: &str| receivers.requests().contains(&format!("{path} {host} None"));
    wait_until("a status event arrives", TIMEOUT, || has_arrived("/events", &https).then_some(()));
    // The proxy's promise to check addresses does not cover those that Belfry can see.
    assert_eq!(node.register("internal", "https://10.0.0.1/"), 422);
    let (_, call) = node.send_webhook("localhost", &format!("http://localhost:{}/internal", receivers.ports[1]));
    assert!(call.starts_with("refused blocked_by_policy"), "{call}");
    node.stop();
    for (path, host) in [("/emails", &https), ("/secure", &https), ("/plain", &http), ("/v1/traces", &http)] {
        assert!(has_arrived(path, host), "{path} {:?}", receivers.requests());
    }
    assert!(!receivers.requests().concat().contains("/internal"));
}

#[test]
fn a_failure_at_the_proxy_loses_no_message_and_counts_against_no_endpoint() {
    let [port] = free_ports();
    let receivers = start_receivers();
    let network = format!("[network]\nproxy = 'http://ops@127.0.0.1:{port}'\npassword_file = 'password'\n");
    let node = Node::start(&receivers, &format!("{network}proxy_checks_addresses = true\n{WEBHOOKS}"), &[]);
    let assert_healthy = |name: &str| {
        let endpoint = node.get(&format!("/v1/endpoints/{name}"));
        assert!(endpoint["id"] == name && endpoint["failing_since"].is_null() && endpoint["last_failure"].is_null());
    };
    let (path, call) = node.send_webhook("waits", &format!("https://provider.test:{}/waits", receivers.ports[0]));
    let proxy = format!("the proxy 127.0.0.1:{port}");
    assert!(call.starts_with(&format!("not_accepted unreachable: {proxy} is unreachable")), "{call}");
    assert_healthy("waits");

    // The node looks for new warnings every second, and the third call is two seconds after the first.
    let has_called_thrice = || node.get(&path)["deliveries"][0]["attempts"].as_u64().unwrap() >= 3;
    wait_until("the message is retried", TIMEOUT, || has_called_thrice().then_some(()));
    let squid = Squid::start_on(port);
    wait_until("the retry arrives", TIMEOUT, || {
        (node.get(&path)["deliveries"][0]["state"] == "accepted").then_some(())
    });
    assert_eq!(receivers.requests().len(), 1);
    let [closed_port] = free_ports();
    for (name, url, expected) in [
        (
            "denied",
            "https://203.0.113.7/".to_owned(),
            format!("not_accepted unreachable: {proxy} refused CONNECT with 403"),
        ),
        (
            "down",
            format!("https://provider.test:{closed_port}/"),
            format!("not_accepted unreachable: {proxy} refused CONNECT with 503"),
        ),
        (
            "plain",
            format!("http://provider.test:{closed_port}/"),
            format!("unknown provider_failed: {proxy} returned 503"),
        ),
        ("plain-denied", "http://denied.test/".to_owned(), format!("not_accepted unreachable: {proxy}, or the server")),
    ] {
        let (_, call) = node.send_webhook(name, &url);
        assert!(call.starts_with(&expected), "{call}");
        assert_healthy(name);
    }
    wait_until("Squid logs its refusal", TIMEOUT, || squid.log().contains("CONNECT 203.0.113.7:443 ops").then_some(()));
    let log = node.stop();
    assert_eq!(log.matches(&format!("{proxy} is unreachable")).count(), 1, "{log}");
}

#[test]
fn doctor_reaches_providers_queues_and_sign_on_through_the_proxy_and_names_a_wrong_login() {
    let squid = Squid::start();
    let receivers = start_receivers();
    let https = format!("provider.test:{}", receivers.ports[0]);
    let mut config = format!(
        "network.proxy = 'env'\nhttp.public_url = 'https://notify.example.com'\nchannels.email.providers = ['mail', 'ses']\n\
         [providers.mail]\nkind = 'resend'\nfrom = 'shop@example.com'\napi_key_file = 'secret'\nca_file = 'root.pem'\n\
         url = 'https://{https}'\n\
         [providers.ses]\nkind = 'ses'\nfrom = 'shop@example.com'\nregion = 'eu-west-1'\nurl = 'https://{https}'\n\
         [transports.queue]\nurl = 'sqs://AKID@{https}/123456789012?region=eu-west-1'\npassword_file = 'secret'\n\
         ca_file = 'root.pem'\n[sources.orders]\ntransport = 'queue'\nfrom = 'orders'\n\
         [routes.paid]\ntype = 'paid'\nclass = 'receipt'\ntemplate = 'login_code'\nto.email = '/data/email'\n"
    );
    if cfg!(feature = "oidc") {
        config += &format!(
            "[oidc]\nissuer = 'https://{https}'\nclient_id = 'b'\nca_file = 'root.pem'\nroles.admin = ['a']\n"
        );
    }
    write_config(&receivers, &config);
    let sts = format!("https://{https}/sts");
    let run_doctor = |password: &str| {
        let proxy = format!("ops:{password}@127.0.0.1:{}", squid.port);
        let aws = [
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "secret"),
            ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/belfry"),
            ("AWS_ENDPOINT_URL", &sts),
            ("SSL_CERT_FILE", "root.pem"),
        ];
        doctor(receivers.dir.path(), &[&aws[..], &[("https_proxy", &proxy)]].concat())
    };

    let report = run_doctor("wrong-s3cret");
    let proxy = format!("the proxy 127.0.0.1:{}", squid.port);
    assert_line(&report, "provider mail finding", &format!("{proxy} rejected the login (407)"));
    let mut others = vec!["provider ses finding", "source orders finding"];
    others.extend(cfg!(feature = "oidc").then_some("single sign-on finding"));
    others.iter().for_each(|check| assert_line(&report, check, &proxy));
    assert!(!report.contains("s3cret") && receivers.requests().is_empty(), "{report}");

    let report = run_doctor(ENCODED_PASSWORD);
    assert_line(&report, "proxy ok", "HTTPS requests go through");
    assert_line(&report, "provider mail ok", "is reachable");
    let requests = receivers.requests().join("\n");
    let mut paths = vec!["/sts", "/ "];
    paths.extend(cfg!(feature = "oidc").then_some("/.well-known/openid-configuration"));
    paths.iter().for_each(|path| assert_line(&requests, path, &https));
}
