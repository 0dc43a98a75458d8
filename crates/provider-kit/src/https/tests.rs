//! Tests against minimal plain-text servers on loopback. TLS and GOAWAY are covered by the APNs tests.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use belfry_core::network::{Network, Proxy};
use belfry_domain::outcome::OutcomeKind;
use http::Method;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

use super::*;
use crate::setting::SettingValue;

const LONG_TIMEOUT: Duration = Duration::from_secs(60);
const SHORT_TIMEOUT: Duration = Duration::from_millis(300);

fn settings() -> HttpsSettings {
    HttpsSettings {
        extra_roots: None,
        identity: None,
        protocol: HttpProtocol::Any,
        address_policy: AddressPolicy::Any,
        network: Arc::default(),
        max_connections: 4,
        max_streams: 100,
        max_origins: 8,
        connect_timeout: LONG_TIMEOUT,
        response_timeout: LONG_TIMEOUT,
        body_timeout: LONG_TIMEOUT,
        max_body_bytes: 1000,
        keepalive_interval: LONG_TIMEOUT,
        keepalive_timeout: LONG_TIMEOUT,
        idle_timeout: LONG_TIMEOUT,
    }
}

fn client(settings: HttpsSettings) -> HttpsClient {
    HttpsClient::new(settings).unwrap()
}

/// What the mock server does after reading a request.
#[derive(Clone, Copy)]
enum ServerAction {
    Respond(&'static str),
    /// Writes the response and closes the connection.
    RespondAndClose(&'static str),
    Close,
    Hang,
}

const RESPOND_OK: ServerAction = ServerAction::Respond("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nX-A: b\r\n\r\nok");

/// An HTTP/1.1 server that performs its scripted actions in order and then repeats the last one forever.
struct ScriptedServer {
    address: SocketAddr,
    connections: Arc<AtomicUsize>,
    requests: Arc<Mutex<Vec<String>>>,
    /// Notified whenever a connection has been closed on both sides.
    disconnected: Arc<Notify>,
    _tasks: JoinSet<()>,
}

impl ScriptedServer {
    async fn start(script: &'static [ServerAction]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (connections, requests) = (Arc::new(AtomicUsize::new(0)), Arc::new(Mutex::new(Vec::new())));
        let disconnected = Arc::new(Notify::new());
        let mut tasks = JoinSet::new();
        let (connection_count, request_log, on_disconnect) =
            (connections.clone(), requests.clone(), disconnected.clone());
        tasks.spawn(async move {
            let mut sessions = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                connection_count.fetch_add(1, Ordering::SeqCst);
                let (request_log, on_disconnect) = (request_log.clone(), on_disconnect.clone());
                sessions.spawn(async move {
                    serve(stream, script, &request_log).await;
                    on_disconnect.notify_one();
                });
            }
        });
        Self { address, connections, requests, disconnected, _tasks: tasks }
    }

    fn connection_count(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().clone()
    }

    fn url(&self) -> String {
        format!("http://{}/a?b=c", self.address)
    }
}

async fn serve(mut stream: TcpStream, script: &[ServerAction], request_log: &Mutex<Vec<String>>) {
    while let Some(request) = read_request(&mut stream).await {
        let index = {
            let mut request_log = request_log.lock();
            request_log.push(request);
            request_log.len() - 1
        };
        match script[index.min(script.len() - 1)] {
            ServerAction::Respond(text) => stream.write_all(text.as_bytes()).await.unwrap(),
            ServerAction::RespondAndClose(text) => {
                stream.write_all(text.as_bytes()).await.unwrap();
                break;
            }
            ServerAction::Close => break,
            ServerAction::Hang => std::future::pending().await,
        }
    }
    // Shut down, then wait until the client has closed its side too.
    stream.shutdown().await.unwrap_or_default();
    while stream.read_u8().await.is_ok() {}
}

/// Reads one request, including its body.
async fn read_request(stream: &mut TcpStream) -> Option<String> {
    let mut buffer = Vec::new();
    loop {
        buffer.push(stream.read_u8().await.ok()?);
        if buffer.ends_with(b"\r\n\r\n") {
            let head = String::from_utf8_lossy(&buffer).to_ascii_lowercase();
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
            stream.read_exact(&mut body).await.ok()?;
            buffer.extend(body);
            return Some(String::from_utf8_lossy(&buffer).into_owned());
        }
    }
}

async fn post_hello(client: &HttpsClient, url: &str) -> Result<HttpsResponse, HttpsError> {
    let request = Request::builder().method(Method::POST).uri(url).body(Bytes::from_static(b"hello")).unwrap();
    client.send(request, &|| Ok(())).await
}

fn response_body(result: Result<HttpsResponse, HttpsError>) -> Option<Bytes> {
    result.unwrap().body
}

#[tokio::test]
async fn falls_back_to_http_1() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(settings());
    let response = post_hello(&client, &server.url()).await.unwrap();
    assert_eq!((response.status, response.headers["x-a"].as_bytes()), (StatusCode::OK, &b"b"[..]));
    assert_eq!(response.body.as_deref(), Some(&b"ok"[..]));
    assert_eq!(response_body(post_hello(&client, &server.url()).await).as_deref(), Some(&b"ok"[..]));
    assert_eq!(server.connection_count(), 1);
    let [first_request, _] = server.requests().try_into().unwrap();
    let expected = format!("POST /a?b=c HTTP/1.1\r\ncontent-length: 5\r\nhost: {}\r\n\r\nhello", server.address);
    assert_eq!(first_request, expected);
}

#[tokio::test]
async fn concurrent_http_1_requests_each_use_their_own_connection() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(HttpsSettings { max_connections: 3, ..settings() });
    let responses =
        futures::future::join_all((0..20).map(|_| async { post_hello(&client, &server.url()).await })).await;
    assert_eq!(responses.into_iter().filter_map(response_body).count(), 20);
    assert!(server.connection_count() <= 3, "{}", server.connection_count());
}

#[tokio::test]
async fn closed_idle_connection_does_not_fail_the_next_request() {
    let server = ScriptedServer::start(&[
        ServerAction::RespondAndClose("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"),
        RESPOND_OK,
    ])
    .await;
    let client = client(settings());
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    server.disconnected.notified().await;
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    assert_eq!((server.connection_count(), server.requests().len()), (2, 2));
}

#[tokio::test]
async fn a_request_that_was_read_is_never_sent_again() {
    let server = ScriptedServer::start(&[
        ServerAction::Close,
        ServerAction::RespondAndClose("HTTP/1."),
        ServerAction::RespondAndClose("rubbish\r\n\r\n"),
        RESPOND_OK,
    ])
    .await;
    let client = client(settings());
    for _ in 0..3 {
        assert_eq!(
            post_hello(&client, &server.url()).await.unwrap_err(),
            HttpsError::Unknown { code: ReasonCode::CutAfter }
        );
    }
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    assert_eq!(server.requests().len(), 4);
}

#[tokio::test]
async fn response_timeout_is_unknown_and_discards_the_connection() {
    let server = ScriptedServer::start(&[ServerAction::Hang, RESPOND_OK]).await;
    let client = client(HttpsSettings { response_timeout: SHORT_TIMEOUT, ..settings() });
    assert_eq!(
        post_hello(&client, &server.url()).await.unwrap_err(),
        HttpsError::Unknown { code: ReasonCode::TimedOutAfter }
    );
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    assert_eq!(server.connection_count(), 2);
}

#[tokio::test]
async fn keepalive_does_not_close_an_http_1_connection_during_a_request() {
    let server = ScriptedServer::start(&[ServerAction::Hang]).await;
    let keepalive_interval = Duration::from_millis(10);
    let client = client(HttpsSettings { keepalive_interval, response_timeout: SHORT_TIMEOUT, ..settings() });
    // The request lasts until its own deadline instead of being cut off.
    let result = post_hello(&client, &server.url()).await;
    assert_eq!(result.unwrap_err(), HttpsError::Unknown { code: ReasonCode::TimedOutAfter });
}

#[tokio::test]
async fn incomplete_response_has_a_status_and_no_body() {
    const STALLED: ServerAction = ServerAction::Respond("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf");
    const TRUNCATED: ServerAction = ServerAction::RespondAndClose("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf");
    const OVERSIZED: ServerAction =
        ServerAction::Respond("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3e9\r\n");
    let server = ScriptedServer::start(&[STALLED, TRUNCATED, OVERSIZED, RESPOND_OK]).await;
    let client = client(HttpsSettings { body_timeout: SHORT_TIMEOUT, ..settings() });
    for _ in 0..3 {
        let response = post_hello(&client, &server.url()).await.unwrap();
        assert_eq!((response.status, response.body), (StatusCode::OK, None));
    }
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    assert_eq!(server.connection_count(), 4, "a connection with a partial response must not be reused");
}

#[tokio::test]
async fn response_body_size_is_limited() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    for (max_body_bytes, expects_body) in [(2, true), (1, false)] {
        let client = client(HttpsSettings { max_body_bytes, ..settings() });
        assert_eq!(response_body(post_hello(&client, &server.url()).await).is_some(), expects_body);
    }
}

#[tokio::test]
async fn internal_hosts_are_not_called() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(HttpsSettings { address_policy: AddressPolicy::PublicOnly, ..settings() });
    for host in ["127.0.0.1", "localhost", "[::1]", "127.1"] {
        let error = post_hello(&client, &format!("https://{host}:{}/", server.address.port())).await.unwrap_err();
        assert_eq!(error, HttpsError::InternalAddress, "{host}");
    }
    // Over plain http, only a host that is literally loopback gets as far as DNS resolution.
    for (host, is_reported_as_internal) in [("127.0.0.1", true), ("localhost", true), ("[::1]", true), ("127.1", false)]
    {
        let error = post_hello(&client, &format!("http://{host}:{}/", server.address.port())).await.unwrap_err();
        assert_eq!(error == HttpsError::InternalAddress, is_reported_as_internal, "{host}: {error:?}");
    }
    assert_eq!(server.connection_count(), 0);
}

#[tokio::test]
async fn least_recently_used_origin_is_evicted() {
    let (first_server, second_server, third_server) = (
        ScriptedServer::start(&[RESPOND_OK]).await,
        ScriptedServer::start(&[RESPOND_OK]).await,
        ScriptedServer::start(&[RESPOND_OK]).await,
    );
    let client = client(HttpsSettings { max_origins: 2, ..settings() });
    for server in [&first_server, &second_server, &first_server, &third_server, &first_server, &second_server] {
        assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    }
    assert_eq!(
        (first_server.connection_count(), second_server.connection_count(), third_server.connection_count()),
        (1, 2, 1)
    );
    assert_eq!(format!("{client:?}"), "Https(2 origins)");
    second_server.disconnected.notified().await;
}

#[tokio::test]
async fn connection_idle_too_long_is_not_reused() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(HttpsSettings { idle_timeout: Duration::from_nanos(1), ..settings() });
    for _ in 0..3 {
        assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    }
    assert_eq!(server.connection_count(), 3);
}

#[tokio::test]
async fn idle_connection_closes_by_itself() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(HttpsSettings { keepalive_interval: SHORT_TIMEOUT, idle_timeout: SHORT_TIMEOUT, ..settings() });
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    server.disconnected.notified().await;
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    assert_eq!(server.connection_count(), 2);
}

#[tokio::test]
async fn dropping_the_last_client_closes_its_connections() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(settings());
    let cloned_client = client.clone();
    assert!(response_body(post_hello(&client, &server.url()).await).is_some());
    drop(client);
    assert!(response_body(post_hello(&cloned_client, &server.url()).await).is_some());
    assert_eq!(server.connection_count(), 1);
    drop(cloned_client);
    server.disconnected.notified().await;
}

#[tokio::test]
async fn expired_lease_connects_but_sends_nothing() {
    let server = ScriptedServer::start(&[RESPOND_OK]).await;
    let client = client(settings());
    let request = Request::builder().uri(server.url()).body(Bytes::new()).unwrap();
    assert_eq!(client.send(request, &|| Err(LeaseLostError)).await.unwrap_err(), HttpsError::LeaseLost);
    assert_eq!(server.requests(), [""; 0]);
}

#[tokio::test]
async fn http_2_works_with_prior_knowledge() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        let mut connection = h2::server::handshake(stream).await.unwrap();
        while let Some(Ok((request, mut respond))) = connection.accept().await {
            assert_eq!(request.headers()["content-length"], "5");
            respond.send_response(http::Response::new(()), true).unwrap();
        }
    });
    let client = client(HttpsSettings { protocol: HttpProtocol::Http2, ..settings() });
    assert_eq!(response_body(post_hello(&client, &url).await), Some(Bytes::new()));
}

#[test]
fn invalid_tls_settings_name_their_key() {
    let error_key = |settings| HttpsClient::new(settings).err().map(|error| error.key);
    let setting = |key, text: &str| SettingValue { key, text: text.into() };
    let identity = |chain: &str, key_pem: &str| ClientIdentity {
        chain: setting("certificate", chain),
        key: setting("key_file", key_pem),
    };
    assert_eq!(error_key(settings()), None);
    assert_eq!(error_key(HttpsSettings { extra_roots: Some(setting("ca", "nothing")), ..settings() }), Some("ca"));
    let self_signed = rcgen::generate_simple_self_signed(["client.test".to_owned()]).unwrap();
    let (chain, private_key) = (self_signed.cert.pem(), self_signed.signing_key.serialize_pem());
    let other_key = rcgen::KeyPair::generate().unwrap().serialize_pem();
    for (identity, expected) in [
        (identity(&chain, &private_key), None),
        (identity("", &private_key), Some("certificate")),
        (identity(&chain, "x"), Some("key_file")),
        (identity(&chain, &other_key), Some("certificate")),
    ] {
        assert_eq!(error_key(HttpsSettings { identity: Some(identity), ..settings() }), expected);
    }
}

/// Resolves every name to one address from the documentation range, which only a mock proxy is ever asked for.
#[derive(Debug)]
struct FixedResolver;

#[async_trait::async_trait]
impl Resolver for FixedResolver {
    async fn resolve(&self, _host: &str, port: u16) -> std::io::Result<Vec<SocketAddr>> {
        Ok(vec![SocketAddr::from(([203, 0, 113, 7], port))])
    }
}

/// Returns a webhook's client whose proxy is `proxy`, with the login `ops:s3cret`.
fn proxied_client(proxy: &ScriptedServer, proxy_checks_addresses: bool) -> HttpsClient {
    let proxy = Proxy::parse(&format!("ops:s3cret@{}", proxy.address), None).ok();
    let network =
        Network { https_proxy: proxy.clone(), http_proxy: proxy, proxy_checks_addresses, ..Network::default() };
    let allowed_networks = vec!["203.0.113.0/24".parse().unwrap()];
    let egress = EgressPolicy { allowed_networks, allow_plain_http: true, resolver: Arc::new(FixedResolver) };
    let address_policy = AddressPolicy::Egress(Arc::new(egress));
    client(HttpsSettings {
        network: Arc::new(network),
        address_policy,
        connect_timeout: SHORT_TIMEOUT * 5,
        ..settings()
    })
}

const PROXY_LOGIN: &str = "Basic b3BzOnMzY3JldA==";

#[tokio::test]
async fn a_tunnel_leads_to_the_checked_address_and_does_not_carry_the_proxys_login() {
    let proxy = ScriptedServer::start(&[ServerAction::Respond("HTTP/1.0 200 OK\r\n\r\n"), RESPOND_OK]).await;
    assert!(response_body(post_hello(&proxied_client(&proxy, false), "http://hooks.test/a").await).is_some());
    let connect = format!(
        "CONNECT 203.0.113.7:80 HTTP/1.1\r\nHost: 203.0.113.7:80\r\nProxy-Authorization: {PROXY_LOGIN}\r\n\r\n"
    );
    assert_eq!(proxy.requests(), [&connect, "POST /a HTTP/1.1\r\ncontent-length: 5\r\nhost: hooks.test\r\n\r\nhello"]);
}

#[tokio::test]
async fn a_tunnel_that_does_not_open_is_not_sent_and_names_the_proxy() {
    const SCRIPT: [ServerAction; 6] = [
        ServerAction::Respond("HTTP/1.1 407 Login\r\nContent-Length: 2\r\n\r\nno"),
        ServerAction::Respond("HTTP/1.1 403 Forbidden\r\nContent-Length: 99\r\n\r\n"),
        ServerAction::RespondAndClose("HTTP/1.0 502 Bad Gateway\r\n\r\n"),
        ServerAction::RespondAndClose("SSH-2.0\r\n\r\n"),
        ServerAction::Close,
        ServerAction::Hang,
    ];
    let proxy = ScriptedServer::start(&SCRIPT).await;
    let client = proxied_client(&proxy, true);
    for cause in
        ["rejected the login", "refused CONNECT with 403", "refused CONNECT with 502", "gave no", "gave no", "did not"]
    {
        let error = post_hello(&client, "https://hooks.test/a").await.unwrap_err();
        let expected = format!("the proxy {} {cause}", proxy.address);
        assert!(matches!(&error, HttpsError::ProxyRefused { detail } if detail.starts_with(&expected)), "{error:?}");
        assert!(matches!(error.to_outcome(), Outcome::NotAccepted { .. }));
    }
    assert_eq!(proxy.requests().iter().filter(|request| request.starts_with("CONNECT hooks.test:443 ")).count(), 6);
}

#[tokio::test]
async fn a_gateway_error_for_forwarded_http_may_follow_a_delivery() {
    const SCRIPT: [ServerAction; 5] = [
        RESPOND_OK,
        ServerAction::Respond("HTTP/1.1 407 Login\r\nContent-Length: 0\r\n\r\n"),
        ServerAction::Respond("HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n"),
        ServerAction::Respond("HTTP/1.1 503 Unavailable\r\nContent-Length: 0\r\n\r\n"),
        ServerAction::Close,
    ];
    let proxy = ScriptedServer::start(&SCRIPT).await;
    let client = proxied_client(&proxy, true);
    assert!(response_body(post_hello(&client, "http://hooks.test:8080/a?b").await).is_some());
    for expected in [OutcomeKind::NotAccepted, OutcomeKind::Unknown, OutcomeKind::Unknown, OutcomeKind::Unknown] {
        assert_eq!(post_hello(&client, "http://hooks.test:8080/a?b").await.unwrap_err().to_outcome().kind(), expected);
    }
    let request = format!(
        "POST http://hooks.test:8080/a?b HTTP/1.1\r\ncontent-length: 5\r\nhost: hooks.test:8080\r\n\
         proxy-authorization: {PROXY_LOGIN}\r\n\r\nhello"
    );
    assert_eq!(proxy.requests(), [request.as_str(); 5]);
}
